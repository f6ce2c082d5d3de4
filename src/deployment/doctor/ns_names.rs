//! Checks that the names in each pool's NS records have addresses: in Ordain's own zones, or else for a resolver. Those
//! in its own zones must be among the addresses that the pool lists.
//!
//! Invariant: the system's resolver is asked only if the configuration names none.

use std::net::IpAddr;

use ordain_config::Settings;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::pool::survey::PoolSurvey;
use ordain_domain::pool::{Pool, ns_addresses};
use ordain_domain::service::problems::check::Check;

use super::{Process, Report, all, limited, resolve};
use crate::actors::central::ns_addresses::in_own_zones;
use crate::deployment::native_pool;
use crate::dns::client::{AddressClient, SocketExchange};

const CHECK: Check = Check::NsNames;

pub(super) async fn check(process: &Process<'_>, surveys: &[PoolSurvey]) -> Report {
    let pools = surveys.iter().map(|survey| &survey.pool);
    all(pools.flat_map(|pool| pool.ns_records.iter().map(move |ns| check_name(process, pool, &ns.hostname))))
        .await
}

/// Checks only the names outside the deployment's zones. Its findings cover the others.
pub(super) async fn check_elsewhere(process: &Process<'_>, pool: &Pool) -> Report {
    let mut report = Report::default();
    let Some(store) = &process.store else { return report };
    for ns in &pool.ns_records {
        if matches!(limited(store.read(|tx| Box::pin(in_own_zones(tx, pool, &ns.hostname)))).await, Ok(None))
        {
            report.add(check_name(process, pool, &ns.hostname).await);
        }
    }
    report
}

async fn check_name(process: &Process<'_>, pool: &Pool, name: &Name) -> Report {
    let place = format!("pool {}, NS {name}", pool.name);
    if name.as_str() == native_pool::NAMESERVER {
        return Report::skipped(CHECK, format!("{place} is a placeholder; a pool file sets real names"));
    }
    let Some(store) = &process.store else {
        return Report::skipped(
            CHECK,
            format!("{place} may be in a zone of the database, which has not been read"),
        );
    };
    let rename = "change `ns_records` in the pool file";
    match limited(store.read(|tx| Box::pin(in_own_zones(tx, pool, name)))).await {
        Ok(Some((zone, served))) if !served.is_empty() => {
            let listed = ns_addresses::listed(pool).remove(&name.key()).unwrap_or_else(|| served.clone());
            let Some(problem) = ns_addresses::mismatch(&served, &listed) else {
                return Report::passed(CHECK, format!("{place} has an address in the zone {zone}"));
            };
            let has_wrong_ipv4 = served.difference(&listed).any(IpAddr::is_ipv4);
            let kind = if has_wrong_ipv4 { RecordType::A } else { RecordType::Aaaa };
            Report::problem(
                CHECK,
                format!("{place} is in the zone {zone}, and {problem}"),
                ns_addresses::correction(&zone, name, kind, &listed),
            )
        }
        Ok(Some((zone, _))) => Report::problem(
            CHECK,
            format!("{place} has no A or AAAA record in the zone {zone}"),
            format!("run `{}`, or {rename}", ns_addresses::adding_address(&zone, name)),
        ),
        Ok(None) => match look_up(process.settings, name).await {
            Ok(()) => Report::passed(CHECK, format!("{place} has an address")),
            Err(error) => Report::problem(
                CHECK,
                format!("{place} is in no zone of this deployment, and does not resolve: {error}"),
                format!("give it an A or AAAA record where its zone is hosted, or {rename}"),
            ),
        },
        Err(error) => Report::unanswered(CHECK, format!("{place}: {error}")),
    }
}

/// Fails with the cause if `name` has no address.
async fn look_up(settings: &Settings, name: &Name) -> Result<(), String> {
    let lists = [&settings.delegation.resolvers, &settings.dnssec.resolvers, &settings.alias.resolvers];
    let Some(configured) = lists.into_iter().find(|list| !list.is_empty()) else {
        return resolve(name.as_str()).await.map(drop);
    };
    let resolvers = Vec::from_iter(configured.iter().map(|at| HostPort::new(at.ip().to_string(), at.port())));
    let lookup = AddressClient::default().look_up(&SocketExchange::default(), &resolvers, name).await;
    let lookup = lookup.ok_or("no socket is available for the query")?;
    let mut cause = String::from("it has no A or AAAA record");
    for answer in [lookup.a, lookup.aaaa] {
        match answer {
            Ok(answer) if answer.addresses.is_empty() => {}
            Ok(_) => return Ok(()),
            Err(error) => cause = error,
        }
    }
    Err(format!("{cause} (asked {})", Vec::from_iter(configured.iter().map(ToString::to_string)).join(", ")))
}
