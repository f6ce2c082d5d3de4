//! The SQL of all schema migrations, for both engines.
//!
//! The files are listed by hand, because refinery's macro needs about 50 more crates built for the compiler's own use.

use refinery_core::{Error, Migration, Runner};

struct Files {
    /// The name without `.sql`. It is part of the checksum that the database stores.
    name: &'static str,
    sqlite: &'static str,
    postgres: &'static str,
}

macro_rules! files {
    ($($name:literal,)+) => {
        &[$(Files {
            name: $name,
            sqlite: include_str!(concat!("../../../migrations/sqlite/", $name, ".sql")),
            postgres: include_str!(concat!("../../../migrations/postgres/", $name, ".sql")),
        }),+]
    };
}

/// In the order of their versions, which count from 1.
const ALL: &[Files] = files![
    "V0001__init",
    "V0002__outbox_and_outcomes",
    "V0003__transfers_and_refreshes",
    "V0004__static_tokens",
    "V0005__work_left",
    "V0006__secondary_zones",
    "V0007__who_changed",
    "V0008__pool_projects",
    "V0009__task_orders",
    "V0010__zones_under_way",
    "V0011__outbox_by_priority",
    "V0012__sink_resources",
    "V0013__import_reports_and_tombstones",
    "V0014__catalogs_and_problems",
    "V0015__update_keys",
    "V0016__indexed_lists",
    "V0017__dnssec",
    "V0018__serial_checks",
    "V0019__fewer_indexes",
    "V0020__managed_in_journal",
    "V0021__signing_times",
    "V0022__deleted_zones",
    "V0023__secret_keys",
    "V0024__deployment",
    "V0025__api_tokens",
    "V0026__aliases",
    "V0027__powerdns_zones",
    "V0028__extra_ns",
    "V0029__creators_and_transfers",
    "V0030__safe_repair",
    "V0031__alarms_and_backups",
    "V0032__master_keys",
    "V0033__parent_verdicts",
    "V0034__former_sets_in_journal",
    "V0035__recordsets_to_owners",
    "V0036__keys_of_tokens",
    "V0037__lowered_ttls",
    "V0038__recordset_sources",
    "V0039__recovery",
    "V0040__ledger",
    "V0041__saved_versions",
    "V0042__unserved_changes",
    "V0043__record_targets",
    "V0044__known_copy",
    "V0045__offers_of_tokens",
];

/// The latest schema version in this build.
pub(super) fn latest() -> u32 {
    u32::try_from(ALL.len()).unwrap_or(u32::MAX)
}

/// The SQL of each version for SQLite.
pub(super) fn sqlite_scripts() -> impl Iterator<Item = (i32, &'static str)> {
    (1..).zip(ALL.iter().map(|files| files.sqlite))
}

/// The names of the tables that any version creates on PostgreSQL.
pub(crate) fn postgres_tables() -> impl Iterator<Item = &'static str> {
    let statements = ALL.iter().flat_map(|files| files.postgres.split("CREATE TABLE ").skip(1));
    statements.filter_map(|statement| statement.split_whitespace().next())
}

pub(super) fn sqlite_runner() -> Result<Runner, Error> {
    runner(|files| files.sqlite)
}

pub(super) fn postgres_runner() -> Result<Runner, Error> {
    runner(|files| files.postgres)
}

fn runner(sql: fn(&Files) -> &'static str) -> Result<Runner, Error> {
    let migrations = ALL.iter().map(|files| Migration::unapplied(files.name, sql(files)));
    Ok(Runner::new(&migrations.collect::<Result<Vec<_>, _>>()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn list_has_the_files_of_both_engines_in_order() {
        for (engine, runner) in [("sqlite", sqlite_runner()), ("postgres", postgres_runner())] {
            let folder = format!("{}/../../migrations/{engine}", env!("CARGO_MANIFEST_DIR"));
            let (found, runner) = (refinery_core::load_sql_migrations(&folder).unwrap(), runner.unwrap());
            assert_eq!(
                std::fs::read_dir(folder).unwrap().count(),
                ALL.len(),
                "list each file of {engine} in ALL"
            );
            // Equal migrations have the same version, name and checksum.
            assert_eq!(runner.get_migrations(), &found);
            assert!(found.iter().map(Migration::version).eq(sqlite_scripts().map(|(version, _)| version)));
        }
    }
}
