//! Checks the database: the login, the server's version, the schema version, the rights, and the keys of its secrets.

use std::io::ErrorKind;
use std::path::Path;

use ordain_config::{DatabaseUrl, PostgresUrl, Settings};
use ordain_domain::service::guards::identity::empty_replacement_finding;
use ordain_domain::service::problems::check::Check;
use ordain_store::driver::SqliteDriver;
use ordain_store::rights::{Rights, ServerVersion};
use ordain_store::{Store, Vault, key_check};

use super::{Process, Report, fail_over, limited, with_causes};
use crate::deployment::comparison::own_user;
use crate::deployment::served_database::{self, ServedDatabase};
use crate::deployment::{ServiceName, connect};

const CHECK: Check = Check::Database;
const SECRETS: Check = Check::Secrets;
/// Tables that a finding names.
const MAX_TABLES: usize = 3;

/// Also returns the store, if it is readable and has the current schema.
pub(super) async fn check(settings: &Settings, services: &[ServiceName]) -> (Report, Option<Store>) {
    if !services.iter().any(|service| service.needs_database()) {
        return (Report::skipped(CHECK, "only central and mdns use it"), None);
    }
    let checked = match &settings.database.url {
        DatabaseUrl::SqliteMemory => Err(Report::skipped(CHECK, "it is in the memory of its process")),
        DatabaseUrl::SqliteFile(path) => sqlite(settings, path).await,
        DatabaseUrl::Postgres(url) => postgres(settings, url, services.contains(&ServiceName::Central)).await,
    };
    checked.map_or_else(|report| (report, None), |(report, store)| (report, Some(store)))
}

pub(super) async fn check_keys(process: &Process<'_>) -> Report {
    let Some(store) = &process.store else {
        return match process.services.iter().any(|service| service.needs_database()) {
            true => Report::skipped(SECRETS, "the database has not been read"),
            false => Report::default(),
        };
    };
    let problems = match limited(key_check::check_keys(store)).await {
        Ok(problems) => problems,
        Err(error) => return Report::unanswered(SECRETS, format!("they could not all be read: {error}")),
    };
    let report: Report = problems.into_iter().map(Report::from).collect();
    if process.settings.secrets.keys.is_empty() {
        return report
            .or_passed(SECRETS, "there are no [secrets] keys, so the database's secrets are not encrypted");
    }
    report.or_passed(SECRETS, "[secrets] keys agree with the database")
}

async fn sqlite(settings: &Settings, path: &Path) -> Result<(Report, Store), Report> {
    let place = format!("sqlite:{}", path.display());
    let fix = "correct [database] url, or run this as the user of the services, who must own the file";
    let failed = |error: String| Report::problem(CHECK, format!("{place}: {error}"), fix);
    // Opening for writing changes nothing. It comes first, because closing a file drops the process's locks on it.
    match std::fs::OpenOptions::new().write(true).open(path).map(drop) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Err(outdated(settings, &place, None)),
        opened => opened.map_err(|error| failed(error.to_string()))?,
    }
    let driver = limited(SqliteDriver::open_read_only(path)).await.map_err(failed)?;
    let keys = settings.secrets.keys.iter().map(|key| (key.name.clone(), key.octets));
    let store = Store::new(driver).with_vault(Vault::new(keys));
    let version = limited(store.schema_version()).await.map_err(failed)?;
    Ok((expect_current(settings, &place, version)?, store))
}

async fn postgres(settings: &Settings, url: &PostgresUrl, writes: bool) -> Result<(Report, Store), Report> {
    let failed = |error: String| Report::problem(CHECK, format!("{url}: {error}"), fix_for(&error));
    let store = connect::open_database(settings, !writes).await.map_err(with_causes).map_err(failed)?;
    let version = limited(store.schema_version()).await.map_err(failed)?;
    let server = limited(ServerVersion::of(&store)).await.map_err(failed)?;
    if let Some((problem, fix)) = server.refusal() {
        return Err(Report::problem(CHECK, format!("{url}: {problem}"), fix));
    }
    let remark = server.remark().map(|remark| Report::skipped(CHECK, remark)).unwrap_or_default();
    let rights = limited(Rights::of(&store)).await.map_err(failed)?;
    let contents = limited(served_database::read(&store)).await.ok();
    let served = ServedDatabase::load(settings).id;
    if contents.zip(served).is_some_and(|(found, served)| found.is_empty_replacement_of(&served)) {
        let finding = empty_replacement_finding(&own_user(settings).location, store.is_remote());
        return Err(finding.into());
    }
    let fail_over = fail_over::check(&store, &rights.role).await;
    match expect_usable(settings, url, writes, version, &rights) {
        Ok(report) => Ok((Report::from_iter([report, remark, fail_over]), store)),
        Err(report) => Err(Report::from_iter([report, remark, fail_over])),
    }
}

fn expect_usable(
    settings: &Settings,
    url: &PostgresUrl,
    writes: bool,
    version: Option<u32>,
    rights: &Rights,
) -> Result<Report, Report> {
    let role = &rights.role;
    if rights.encoding != "UTF8" {
        let problem = format!("{url} has the encoding {}", rights.encoding);
        return Err(Report::problem(CHECK, problem, "create the database again, with ENCODING 'UTF8'"));
    }
    if version < Some(Store::latest_version()) && settings.database.migrate && !rights.may_migrate {
        return Err(Report::problem(
            CHECK,
            format!("{url}: the schema must be migrated, but the role {role} may not create or alter tables"),
            format!(
                "make {role} the owner of the database and its tables, and run `GRANT CREATE ON SCHEMA public TO \
                 {role}` if another role owns that schema; or run `ordain db migrate` as the owner"
            ),
        ));
    }
    let report = expect_current(settings, &url.to_string(), version)?;
    let unwritable = rights.unwritable_tables.iter().filter(|_| writes);
    let closed: Vec<&str> = rights.unreadable_tables.iter().chain(unwritable).map(String::as_str).collect();
    if closed.is_empty() {
        return Ok(report);
    }
    let needed = if writes { "SELECT, INSERT, UPDATE, DELETE" } else { "SELECT" };
    let some = closed.iter().take(MAX_TABLES).copied().collect::<Vec<_>>().join(", ");
    Err(Report::problem(
        CHECK,
        format!("{url}: the role {role} lacks privileges on {} table(s), such as {some}", closed.len()),
        format!("as their owner, run `GRANT {needed} ON ALL TABLES IN SCHEMA public TO {role}`"),
    ))
}

/// Chooses by the SQLSTATE in the server's message.
fn fix_for(error: &str) -> &'static str {
    if error.contains("(28P01)") || error.contains("password missing") {
        "correct the user and the password in [database] url, or in ORDAIN__DATABASE__URL"
    } else if error.contains("(28000)") {
        "create the role, or admit it and this host in pg_hba.conf"
    } else if error.contains("(3D000)") {
        "create the database, or correct its name in [database] url"
    } else if error.contains("(42501)") {
        "make the role the owner of the database and its tables, and run `GRANT CREATE ON SCHEMA public` for it"
    } else if error.contains("(53300)") {
        "raise `max_connections` above the sum of [database] pool_size of all processes, or lower those"
    } else if error.contains("timed out") || error.contains("no answer within") {
        "start PostgreSQL, or correct [database] url; behind PgBouncer, raise `default_pool_size` above the sum of \
         [database] pool_size of all processes"
    } else {
        "start PostgreSQL, or correct [database] url"
    }
}

fn expect_current(settings: &Settings, place: &str, version: Option<u32>) -> Result<Report, Report> {
    let latest = Store::latest_version();
    match version {
        Some(found) if found == latest => {
            Ok(Report::passed(CHECK, format!("{place} has schema version {found}, and the rights suffice")))
        }
        Some(found) if found > latest => Err(Report::problem(
            CHECK,
            format!("{place} has schema version {found}, but this release supports only {latest}"),
            "install the release that migrated it",
        )),
        _ => Err(outdated(settings, place, version)),
    }
}

fn outdated(settings: &Settings, place: &str, version: Option<u32>) -> Report {
    let state = match version {
        Some(found) => format!("{place} has schema version {found}, not {}", Store::latest_version()),
        None => format!("{place} has no schema yet"),
    };
    if settings.database.migrate {
        Report::skipped(CHECK, format!("{state}; the process will migrate it when it starts"))
    } else {
        Report::problem(CHECK, format!("{state}, and [database] migrate is off"), "run `ordain db migrate`")
    }
}
