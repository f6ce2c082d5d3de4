//! Schema migrations, with one set of files per engine.
//!
//! Invariants:
//! - A released migration never changes, because its checksum is stored in the database.
//! - Both engines use the same migration numbers and names.
//! - A migration and its history row are committed together, so an interrupted run can be repeated.
//!
//! Pending migrations share one transaction on SQLite, and in a new PostgreSQL database. A migration must give both
//! engines the same names, and leave an empty database empty, because `ordain db copy` depends on both. A table
//! that triggers fill belongs in `DERIVED_TABLES` of `copy.rs`, so that it is not copied.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use refinery_core::{Runner, Target};
use rusqlite::{Connection, OpenFlags};
use tokio_postgres::Client;

use super::error::StoreError;
use super::migration_files::{latest, postgres_runner, sqlite_runner, sqlite_scripts};
use super::repo::fences;

/// Key of the PostgreSQL advisory lock held during migration.
const MIGRATION_LOCK_KEY: i64 = 8_029_462_309_906_120_705;
/// Timeout for acquiring the migration lock and for each migration statement.
const MIGRATION_TIMEOUT_MS: &str = "600000";

/// The resource name under which migration fencing tokens are stored.
const FENCE_RESOURCE: &str = "schema";

/// Releases up to this schema version committed a SQLite migration before its history row. Each of these migrations
/// changes the schema, so the schema shows whether it ran. That need not hold for later ones.
const LAST_NON_ATOMIC_VERSION: i32 = 17;

/// Refuses a database that another application created, before anything is written to it. `tables` are its tables.
fn expect_own(tables: &[String], is_migrated: bool) -> Result<(), StoreError> {
    let has = |name: &str| tables.iter().any(|table| table == name);
    let reason = if is_migrated {
        return Ok(());
    } else if (has("alembic_version") || has("migrate_version") || has("records")) && has("recordsets") {
        "this is a database of OpenStack Designate".to_owned()
    } else if let Some(table) =
        ["pools", "zones", "recordsets", "quotas", "tasks"].into_iter().find(|name| has(name))
    {
        format!(
            "this database belongs to another application: it has a table {table} that Ordain did not create"
        )
    } else {
        return Ok(());
    };
    let advice = "Ordain needs a database of its own, and has not changed this one";
    Err(StoreError::Migration { reason: format!("{reason}; {advice}") })
}

/// Checks an existing SQLite file before it is opened for writing, which would change its journal mode. Errors in
/// reading it are left to that step.
pub(super) fn expect_own_sqlite(path: &Path) -> Result<(), StoreError> {
    let connection = Connection::open_with_flags(path, OpenFlags::SQLITE_OPEN_READ_ONLY);
    connection.map_or(Ok(()), |connection| expect_own_connection(&connection))
}

/// Like [`expect_own_sqlite`], for a file that is open.
pub(super) fn expect_own_connection(connection: &Connection) -> Result<(), StoreError> {
    let read = || {
        let mut statement = connection.prepare("SELECT name FROM sqlite_master WHERE type = 'table'")?;
        let tables = statement.query_map([], |row| row.get(0))?.collect::<Result<Vec<String>, _>>()?;
        let is_migrated =
            connection.query_row("SELECT 1 FROM refinery_schema_history", [], |_| Ok(())).is_ok()
                || unrecorded_migration(connection).is_ok_and(|version| version.is_some());
        Ok::<_, rusqlite::Error>((tables, is_migrated))
    };
    read().map_or(Ok(()), |(tables, is_migrated)| expect_own(&tables, is_migrated))
}

/// Migrates a SQLite database to the latest version, in one transaction.
pub(super) fn sqlite(connection: &mut Connection, token: Option<u64>) -> Result<(), StoreError> {
    let sqlite_error = |e: rusqlite::Error| StoreError::Migration { reason: e.to_string() };
    let claim = |connection: &Connection, token: u64| {
        let changed =
            connection.execute(fences::CLAIM, (FENCE_RESOURCE, token.cast_signed())).map_err(sqlite_error)?;
        if changed == 0 { Err(fenced()) } else { Ok(()) }
    };
    if let Some(token) = token {
        let fences = "SELECT name FROM sqlite_master WHERE type = 'table' AND name = 'fences'";
        if connection.prepare(fences).and_then(|mut s| s.exists([])).map_err(sqlite_error)? {
            claim(connection, token)?;
        }
    }
    let run = |connection: &mut Connection, target| {
        sqlite_runner()
            .and_then(|runner| runner.set_grouped(true).set_target(target).run(connection))
            .map_err(|e| migration_error(&e))
    };
    if let Err(error) = run(connection, Target::Latest) {
        let Ok(Some(version)) = unrecorded_migration(connection) else { return Err(error) };
        run(connection, Target::FakeVersion(version))?;
        tracing::warn!(version, "added the missing history row of an interrupted schema migration");
        run(connection, Target::Latest)?;
    }
    token.map_or(Ok(()), |token| claim(connection, token))
}

/// The tables that both engines have at `version`. Those of a later release are unknown, so the list is empty.
pub(super) fn table_names(version: u32) -> rusqlite::Result<Vec<String>> {
    let reference = Connection::open_in_memory()?;
    if version <= latest() {
        sqlite_scripts().take(version as usize).try_for_each(|(_, sql)| reference.execute_batch(sql))?;
    }
    let sql = "SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT GLOB 'sqlite_*'";
    reference.prepare(sql)?.query_map([], |row| row.get(0))?.collect()
}

/// Creates the schema of `version` in an empty SQLite database.
pub(super) fn sqlite_up_to(connection: &mut Connection, version: u32) -> Result<(), StoreError> {
    let runner = up_to(sqlite_runner(), version)?;
    runner.run(connection).map(drop).map_err(|error| migration_error(&error))
}

/// Creates the schema of `version` where PostgreSQL has none.
pub(super) async fn postgres_up_to(client: &mut Client, version: u32) -> Result<(), StoreError> {
    let runner = up_to(postgres_runner(), version)?;
    runner.run_async(client).await.map(drop).map_err(|error| migration_error(&error))
}

fn up_to(runner: Result<Runner, refinery_core::Error>, version: u32) -> Result<Runner, StoreError> {
    let runner = runner.map_err(|error| migration_error(&error))?;
    Ok(runner.set_grouped(true).set_target(Target::Version(version.cast_signed())))
}

/// Finds a migration that an earlier release committed without its history row: the schema is exactly that of the
/// version after the last recorded one. Objects whose names no migration uses, such as an operator's index, are ignored.
fn unrecorded_migration(connection: &Connection) -> Result<Option<i32>, rusqlite::Error> {
    let next = "SELECT COALESCE(MAX(version), 0) + 1 FROM refinery_schema_history";
    let next: i32 = connection.query_row(next, [], |row| row.get(0))?;
    if next > LAST_NON_ATOMIC_VERSION {
        return Ok(None);
    }
    let (reference, mut names, mut expected) = (Connection::open_in_memory()?, BTreeSet::new(), None);
    for (version, sql) in sqlite_scripts() {
        reference.execute_batch(sql)?;
        let schema = sqlite_schema(&reference)?;
        names.extend(schema.keys().cloned());
        if version == next {
            expected = Some(schema);
        }
    }
    let mut found = sqlite_schema(connection)?;
    found.retain(|name, _| names.contains(name));
    Ok((Some(found) == expected).then_some(next))
}

/// The definition of each table, index and trigger, by name.
fn sqlite_schema(connection: &Connection) -> Result<BTreeMap<String, String>, rusqlite::Error> {
    let mut objects =
        connection.prepare("SELECT name, sql FROM sqlite_master WHERE name NOT GLOB 'sqlite_*'")?;
    objects.query_map([], |row| Ok((row.get(0)?, row.get(1)?)))?.collect()
}

fn fenced() -> StoreError {
    StoreError::Fenced { resource: FENCE_RESOURCE.to_owned() }
}

/// The last version applied to a SQLite database.
pub(super) fn sqlite_version(connection: &mut Connection) -> Result<Option<u32>, StoreError> {
    let history = "SELECT name FROM sqlite_master WHERE type = 'table' AND name = 'refinery_schema_history'";
    let migrated = connection.prepare(history).and_then(|mut s| s.exists([]));
    if !migrated.map_err(|e| StoreError::Migration { reason: e.to_string() })? {
        return Ok(None);
    }
    let last = Runner::new(&[]).get_last_applied_migration(connection);
    Ok(last.map_err(|e| migration_error(&e))?.and_then(|m| u32::try_from(m.version()).ok()))
}

/// Migrates a PostgreSQL database to the latest version. The caller must close the connection afterwards to release the
/// advisory lock that serializes migrations. The fencing token is checked under that lock.
pub(super) async fn postgres(client: &mut Client, token: Option<u64>) -> Result<(), StoreError> {
    let settings =
        format!("SET statement_timeout = {MIGRATION_TIMEOUT_MS}; SET lock_timeout = {MIGRATION_TIMEOUT_MS}");
    client.batch_execute(&settings).await.map_err(|e| postgres_error(&e))?;
    let encoding = client.query_one("SHOW server_encoding", &[]).await.map_err(|e| postgres_error(&e))?;
    let encoding: String = encoding.try_get(0).map_err(|e| postgres_error(&e))?;
    if encoding != "UTF8" {
        let reason = format!("database encoding must be UTF8, but is {encoding}");
        return Err(StoreError::Migration { reason });
    }
    client
        .query_one("SELECT pg_advisory_lock($1)", &[&MIGRATION_LOCK_KEY])
        .await
        .map_err(|e| postgres_error(&e))?;
    let is_new = postgres_version(client).await?.is_none();
    if let Some(token) = token {
        let fences = client.query_one("SELECT to_regclass('fences') IS NOT NULL", &[]).await;
        if fences.and_then(|row| row.try_get(0)).map_err(|e| postgres_error(&e))? {
            claim(client, token).await?;
        }
    }
    // An upgrade commits each migration separately, because running processes wait for its table locks.
    let runner = postgres_runner().map_err(|e| migration_error(&e))?;
    runner.set_grouped(is_new).run_async(client).await.map_err(|e| migration_error(&e))?;
    match token {
        Some(token) => claim(client, token).await,
        None => Ok(()),
    }
}

async fn claim(client: &Client, token: u64) -> Result<(), StoreError> {
    let changed = client.execute(fences::CLAIM, &[&FENCE_RESOURCE, &token.cast_signed()]).await;
    if changed.map_err(|e| postgres_error(&e))? == 0 { Err(fenced()) } else { Ok(()) }
}

/// The last version applied to a PostgreSQL database. Fails if the database belongs to another application.
pub(super) async fn postgres_version(client: &Client) -> Result<Option<u32>, StoreError> {
    if let Some(version) = last_applied(client).await? {
        return Ok(Some(version));
    }
    let tables = "SELECT tablename::text FROM pg_tables WHERE schemaname = current_schema()";
    let rows = client.query(tables, &[]).await.map_err(|e| postgres_error(&e))?;
    let tables: Vec<String> = rows.iter().filter_map(|row| row.try_get(0).ok()).collect();
    // Another process may have migrated the database in the meantime.
    let version = last_applied(client).await?;
    expect_own(&tables, version.is_some()).map(|()| version)
}

async fn last_applied(client: &Client) -> Result<Option<u32>, StoreError> {
    let history = "SELECT to_regclass('refinery_schema_history') IS NOT NULL";
    let row = client.query_one(history, &[]).await.map_err(|e| postgres_error(&e))?;
    if !row.try_get(0).map_err(|e| postgres_error(&e))? {
        return Ok(None);
    }
    let last = "SELECT MAX(version) FROM refinery_schema_history";
    let row = client.query_one(last, &[]).await.map_err(|e| postgres_error(&e))?;
    let last: Option<i32> = row.try_get(0).map_err(|e| postgres_error(&e))?;
    Ok(last.and_then(|version| u32::try_from(version).ok()))
}

fn postgres_error(error: &tokio_postgres::Error) -> StoreError {
    match super::driver::failure(error) {
        StoreError::Statement { reason } => StoreError::Migration { reason },
        other => other,
    }
}

fn migration_error(error: &refinery_core::Error) -> StoreError {
    // Connection and server errors may be transient. Errors in the migrations themselves are not.
    if let refinery_core::error::Kind::Connection(_, cause) = error.kind()
        && let Some(cause) = cause.downcast_ref::<tokio_postgres::Error>()
    {
        return postgres_error(cause);
    }
    StoreError::Migration { reason: error.to_string() }
}
