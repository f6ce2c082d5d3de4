//! Checks that a host can find PostgreSQL while Ordain is down.
//!
//! Without a local copy, the built-in name server needs the database to start. If only that server knows the database's
//! address, no host can start once all have stopped.

use ordain_config::DatabaseUrl;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::PoolId;
use ordain_domain::pool::survey::PoolSurvey;
use ordain_domain::service::problems::check::Check;
use ordain_store::driver::PostgresDriver;
use ordain_store::repo::{recordsets, zones};
use ordain_store::{StoreError, Tx};

use super::{Process, Report, limited};
use crate::deployment::served_database::copy_place;

const CHECK: Check = Check::Database;
const FIX: &str = "on every host, add that name to /etc/hosts, or use its address in [database] url";

pub(super) async fn check(process: &Process<'_>, surveys: &[PoolSurvey]) -> Report {
    let mut report = Report::default();
    let (Some(store), DatabaseUrl::Postgres(url)) = (&process.store, &process.settings.database.url) else {
        return report;
    };
    if copy_place(process.settings).is_some() {
        return report;
    }
    let pools = surveys.iter().map(|survey| &survey.pool);
    let native = pools.filter(|pool| pool.targets.iter().all(|target| target.driver == "native"));
    let native: Vec<PoolId> = native.map(|pool| pool.id).collect();
    let hosts_file = std::fs::read_to_string("/etc/hosts").unwrap_or_default();
    for host in PostgresDriver::hosts_to_resolve(url.secret()) {
        let Some(name) = name_in_dns(&host, &hosts_file) else { continue };
        match limited(store.read(|tx| Box::pin(is_served(tx, &native, &name)))).await {
            Ok(true) => {
                let problem = format!(
                    "Ordain itself serves the database's name {host}, so no host can start once all have stopped"
                );
                report.add(Report::problem(CHECK, problem, FIX));
            }
            Ok(false) => {}
            Err(error) => return Report::unanswered(CHECK, format!("{host}: {error}")),
        }
    }
    report
}

/// The name that the system asks DNS for, unless `host` is an address or the hosts file has it.
fn name_in_dns(host: &str, hosts_file: &str) -> Option<Name> {
    let entries = hosts_file.lines().filter_map(|line| line.split('#').next());
    let is_listed = entries.flat_map(str::split_whitespace).any(|word| word.eq_ignore_ascii_case(host));
    if is_listed || host.parse::<std::net::IpAddr>().is_ok() {
        return None;
    }
    Name::parse(&format!("{}.", host.trim_end_matches('.'))).ok()
}

/// True if a zone of these pools leads from `name` to an address. A name without such a record comes from another
/// source, such as an internal resolver.
async fn is_served(tx: &mut dyn Tx, pools: &[PoolId], name: &Name) -> Result<bool, StoreError> {
    let around = zones::enclosing(tx, name).await?;
    for zone in around {
        if zone.progress.is_deleting() || !pools.contains(&zone.pool_id) {
            continue;
        }
        for kind in [RecordType::A, RecordType::Aaaa, RecordType::Cname] {
            if recordsets::by_name_type(tx, zone.id, name, kind).await?.is_some() {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_and_names_of_the_hosts_file_need_no_dns() {
        let hosts_file = "192.0.2.31\tdb1 DB1.example.org # db2.example.org\n";
        for (host, expected) in [
            ("db1.example.org", None),
            ("192.0.2.32", None),
            ("2001:db8::32", None),
            ("db2.example.org", Some("db2.example.org.")),
            // The system does not find a name with a final dot in the hosts file.
            ("db1.example.org.", Some("db1.example.org.")),
        ] {
            assert_eq!(name_in_dns(host, hosts_file).as_ref().map(Name::as_str), expected, "{host}");
        }
    }
}
