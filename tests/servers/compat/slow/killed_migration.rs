//! Kills `ordain db migrate` throughout the SQLite migration from each released schema.

use std::process::Stdio;

use ordain_store::Store;
use tokio::time::Instant;

use crate::compat::interrupted::{Database, FIXTURE_VERSION, LAST_NON_ATOMIC_VERSION};

/// Kills while the migration writes.
const KILLS: u64 = 150;
/// Further kills, spread over the command's running time, which includes its checkpoint.
const TIMED_KILLS: u32 = 30;

fn assert_starts_after_kills(version: u32) {
    let released = Database::released(version);
    // The newest schema has no migration to interrupt.
    if version < Store::latest_version() {
        released.assert_survives_kills(KILLS);
    }
    let (migrated, start) = (released.copy(), Instant::now());
    migrated.migrate();
    let (duration, expected) = (start.elapsed(), migrated.summary());
    for kill in 1..=TIMED_KILLS {
        let database = released.copy();
        let mut migration = database.command(&["migrate"]).stdout(Stdio::null()).spawn().unwrap();
        std::thread::sleep(duration * kill / TIMED_KILLS);
        migration.kill().unwrap();
        migration.wait().unwrap();
        database.start();
        assert_eq!(database.summary(), expected);
    }
}

#[test]
fn database_of_schema_11_starts_after_every_kill() {
    assert_starts_after_kills(FIXTURE_VERSION);
}

#[test]
fn database_of_schema_17_starts_after_every_kill() {
    assert_starts_after_kills(LAST_NON_ATOMIC_VERSION);
}

#[test]
fn database_of_schema_28_starts_after_every_kill() {
    assert_starts_after_kills(28);
}

#[test]
fn database_of_schema_31_starts_after_every_kill() {
    assert_starts_after_kills(31);
}

#[test]
fn database_of_schema_32_starts_after_every_kill() {
    assert_starts_after_kills(32);
}

#[test]
fn database_of_schema_33_starts_after_every_kill() {
    assert_starts_after_kills(33);
}

#[test]
fn database_of_schema_35_starts_after_every_kill() {
    assert_starts_after_kills(35);
}
