//! The statements that only a migration from Designate needs.
//!
//! Invariant: the caller makes all that write in one transaction, while no service uses the database.

use ordain_domain::dns::tsig_key::TsigKey;
use ordain_domain::ids::{PoolId, ZoneId};
use ordain_domain::service::periodic::shard::Shard;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::Zone;
use ordain_domain::zone::generation::Generation;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::ledger;
use crate::repo::versions::without_ixfr;
use crate::value::args;

/// The tables that a migration replaces. Their dependent rows are deleted with them.
const REPLACED: [&str; 7] = ["zones", "pools", "tsig_keys", "tlds", "blacklists", "quotas", "tasks"];

/// Counts the services that have sent a heartbeat since `since` and have not stopped.
pub async fn running_services(tx: &mut dyn Tx, since: Timestamp) -> Result<u64, StoreError> {
    let sql = "SELECT count(*) AS n FROM service_statuses WHERE status IN ('UP', 'WARNING') AND heartbeated_at >= $1";
    tx.count(sql, args![since]).await
}

/// Returns the id and name of each primary and secondary zone.
pub async fn zone_names(tx: &mut dyn Tx) -> Result<Vec<(ZoneId, String)>, StoreError> {
    let sql = "SELECT id, name FROM zones WHERE deleted = '0' AND kind <> 'CATALOG' ORDER BY name";
    let rows = tx.rows(sql, args![]).await?;
    rows.into_iter().map(|mut row| Ok((row.id("id")?, row.text("name")?))).collect()
}

/// Returns the name of a zone that Ordain has changed or deleted since it was written in `generation`.
pub async fn changed_zone(tx: &mut dyn Tx, generation: Generation) -> Result<Option<String>, StoreError> {
    let sql = "SELECT name FROM zones WHERE generation > $1 AND (kind = 'PRIMARY' OR deleted <> '0') LIMIT 1";
    tx.row(sql, args![generation]).await?.map(|mut row| row.text("name")).transpose()
}

/// Returns the tables that [`clear`] would delete rows from, with their numbers of rows.
pub async fn replaced_rows(tx: &mut dyn Tx) -> Result<Vec<(&'static str, u64)>, StoreError> {
    let mut found = Vec::new();
    for table in REPLACED {
        found.push((table, tx.count(format!("SELECT count(*) AS n FROM {table}"), args![]).await?));
    }
    found.retain(|(_, rows)| *rows > 0);
    Ok(found)
}

/// Deletes everything that a migration writes.
pub async fn clear(tx: &mut dyn Tx) -> Result<(), StoreError> {
    for table in REPLACED.into_iter().chain(["tombstones"]) {
        tx.run(format!("DELETE FROM {table}"), args![]).await?;
    }
    // These have not ended: the migration writes them again, with the same ids.
    ledger::run_triggers(tx).await?;
    tx.run("DELETE FROM ledger WHERE kind IN ('shares', 'zone_transfer_requests')", args![]).await.map(drop)
}

/// Deletes a zone with its recordsets, and leaves no tombstone.
pub async fn erase_zone(tx: &mut dyn Tx, zone: ZoneId) -> Result<(), StoreError> {
    tx.run("DELETE FROM zones WHERE id = $1", args![zone]).await?;
    tx.run("DELETE FROM tombstones WHERE id = $1", args![zone]).await.map(drop)
}

/// Sets the columns of a pool that a pool file cannot express.
pub async fn set_pool_history(
    tx: &mut dyn Tx,
    pool: PoolId,
    project: Option<&str>,
    version: u64,
    (created_at, updated_at): (Timestamp, Option<Timestamp>),
) -> Result<(), StoreError> {
    let sql =
        "UPDATE pools SET project_id = $2, version = $3, created_at = $4, updated_at = $5 WHERE id = $1";
    tx.run(sql, args![pool, project, version, created_at, updated_at]).await.map(drop)
}

/// Sets the column that inserting a key leaves NULL.
pub async fn set_key_updated_at(tx: &mut dyn Tx, key: &TsigKey) -> Result<(), StoreError> {
    tx.run("UPDATE tsig_keys SET updated_at = $2 WHERE id = $1", args![key.id, key.updated_at])
        .await
        .map(drop)
}

/// Saves the columns of a zone that depend on its recordsets, for a zone that had to be inserted before them.
pub async fn complete_zone(tx: &mut dyn Tx, zone: &Zone) -> Result<(), StoreError> {
    let sql = "UPDATE zones SET serial = $2, action = $3, status = $4, propagated_generation = $5, \
               recordset_count = $6, record_count = $7, refresh = $8, retry = $9, expire = $10, minimum = $11 \
               WHERE id = $1";
    let (progress, timers) = (zone.progress, zone.timers);
    let args = args![
        zone.id,
        zone.serial,
        progress.action.as_str(),
        progress.status.as_str(),
        progress.propagated,
        zone.recordset_count,
        zone.record_count,
        timers.refresh,
        timers.retry,
        timers.expire,
        timers.minimum,
    ];
    tx.run(sql, args).await.map(drop)
}

/// Records each zone's serial as a version that is no IXFR base, because a name server's copy came from Designate.
pub async fn record_versions(tx: &mut dyn Tx, zones: &[&Zone], now: Timestamp) -> Result<(), StoreError> {
    let row = |zone: &&Zone| args![zone.id, zone.serial, without_ixfr(zone.progress.generation), now];
    let columns = &["zone_id", "serial", "generation", "published_at"];
    tx.insert_all("zone_versions", columns, zones.iter().map(row).collect()).await
}

/// Makes a refresh of a secondary zone due. Its expire timer starts now.
pub async fn schedule_refresh(
    tx: &mut dyn Tx,
    zone: ZoneId,
    forced: bool,
    now: Timestamp,
) -> Result<(), StoreError> {
    let sql = "INSERT INTO zone_refreshes (zone_id, shard, due_at, forced, attempts, checked_at) \
               VALUES ($1, $2, $3, $4, 0, $3)";
    tx.defer(sql, args![zone, Shard::of(zone), now, forced]).await
}

/// Records that all zones so far came from Designate.
pub async fn record_end(tx: &mut dyn Tx) -> Result<(), StoreError> {
    super::deployment::ensure_id(tx).await?;
    // Designate's own times, because the clock of this host may be ahead.
    tx.run("UPDATE deployment SET migrated_at = (SELECT MAX(created_at) FROM zones)", args![]).await.map(drop)
}

/// Returns true if the zone came from Designate.
pub async fn has_zone(tx: &mut dyn Tx, zone: ZoneId) -> Result<bool, StoreError> {
    let sql = "SELECT 1 AS n FROM zones z, deployment d WHERE z.id = $1 AND z.created_at <= d.migrated_at";
    Ok(tx.row(sql, args![zone]).await?.is_some())
}
