//! Refresh schedule of secondary zones.
//!
//! Invariants:
//! - A secondary zone has a due time from the moment it is created.
//! - A process postpones the due time before it polls the masters, so that another one retries if it fails to finish.
//! - A due time that another process has set in the meantime is not overwritten.

use std::collections::HashMap;
use std::ops::RangeInclusive;

use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::ZoneId;
use ordain_domain::service::periodic::shard::Shard;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::SoaTimers;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::shards;
use crate::sql::Query;
use crate::value::args;

/// The refresh state of a secondary zone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Refresh {
    /// When to poll the masters next.
    pub due_at: Timestamp,
    /// Transfer the zone regardless of the masters' serial.
    pub forced: bool,
    /// Failed attempts since the last successful one.
    pub attempts: u32,
    /// The time of the last successful SOA query or transfer.
    pub checked_at: Option<Timestamp>,
    /// The zone has expired and is no longer served.
    pub expired: bool,
}

/// Schedules an immediate refresh. With `forced`, the zone is transferred regardless of the masters' serial.
pub async fn ask(tx: &mut dyn Tx, zone: ZoneId, forced: bool, now: Timestamp) -> Result<(), StoreError> {
    let sql = "INSERT INTO zone_refreshes (zone_id, shard, due_at, forced, attempts) VALUES ($1, $2, $3, $4, 0) \
               ON CONFLICT (zone_id) DO UPDATE SET due_at = excluded.due_at, attempts = 0, \
               forced = zone_refreshes.forced OR excluded.forced";
    tx.run(sql, args![zone, Shard::of(zone), now, forced]).await?;
    Ok(())
}

/// Returns a zone's refresh state, or `None` if it has no schedule.
pub async fn get(tx: &mut dyn Tx, zone: ZoneId) -> Result<Option<Refresh>, StoreError> {
    let sql = "SELECT due_at, forced, attempts, checked_at, expired FROM zone_refreshes WHERE zone_id = $1";
    let Some(mut row) = tx.row(sql, args![zone]).await? else { return Ok(None) };
    Ok(Some(Refresh {
        due_at: row.time("due_at")?,
        forced: row.bool("forced")?,
        attempts: row.number("attempts")?,
        checked_at: row.time_opt("checked_at")?,
        expired: row.bool("expired")?,
    }))
}

/// The last time that a master confirmed a secondary zone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Contact {
    /// `None` before the first transfer.
    pub at: Option<Timestamp>,
    /// A refresh has failed since.
    pub is_failing: bool,
    pub timers: SoaTimers,
}

const CONTACTS: &str = "SELECT f.zone_id, f.checked_at, f.attempts, z.transferred_at, z.refresh, z.retry, z.expire, \
    z.minimum FROM zone_refreshes f CROSS JOIN zones z WHERE z.id = f.zone_id AND z.kind = 'SECONDARY'";

/// Returns the last contacts of the secondary zones among these, of which there must be at least one.
pub async fn last_contacts(
    tx: &mut dyn Tx,
    zones: &[ZoneId],
) -> Result<HashMap<ZoneId, Contact>, StoreError> {
    let mut query = Query::new(CONTACTS);
    query.push(" AND f.zone_id IN ").bind_list(zones.iter().copied());
    contacts(tx, query).await
}

/// Like [`last_contacts`], for all secondary zones.
pub async fn all_contacts(tx: &mut dyn Tx) -> Result<HashMap<ZoneId, Contact>, StoreError> {
    let mut query = Query::new(CONTACTS);
    query.push(" AND z.deleted = '0'");
    contacts(tx, query).await
}

async fn contacts(tx: &mut dyn Tx, query: Query) -> Result<HashMap<ZoneId, Contact>, StoreError> {
    let mut contacts = HashMap::new();
    for mut row in tx.rows(query.sql, query.args).await? {
        let timers = SoaTimers {
            refresh: row.number("refresh")?,
            retry: row.number("retry")?,
            expire: row.number("expire")?,
            minimum: row.number("minimum")?,
        };
        let at = row.time_opt("checked_at")?.or(row.time_opt("transferred_at")?);
        contacts.insert(row.id("zone_id")?, Contact { at, is_failing: row.int("attempts")? > 0, timers });
    }
    Ok(contacts)
}

/// Returns up to `limit` secondary zones in these shards that are due, most overdue first.
pub async fn due(
    tx: &mut dyn Tx,
    ranges: &[RangeInclusive<Shard>],
    now: Timestamp,
    limit: u32,
) -> Result<Vec<ZoneId>, StoreError> {
    // CROSS JOIN makes SQLite start from the due rows instead of scanning all secondary zones.
    let mut query = Query::new(
        "SELECT f.zone_id FROM zone_refreshes f CROSS JOIN zones z WHERE z.id = f.zone_id AND z.deleted = '0' \
         AND z.kind = 'SECONDARY' AND z.action <> 'DELETE' AND f.due_at <= ",
    );
    query.bind(now);
    shards::and_in(&mut query, "f.shard", ranges);
    query.push(" ORDER BY f.due_at, f.zone_id LIMIT ").bind(limit);
    tx.rows(query.sql, query.args).await?.into_iter().map(|mut row| row.id("zone_id")).collect()
}

/// Postpones the due time of zones whose refresh is starting. They are retried at `until` if it does not finish.
pub async fn hold(tx: &mut dyn Tx, zones: &[ZoneId], until: Timestamp) -> Result<(), StoreError> {
    if zones.is_empty() {
        return Ok(());
    }
    let mut query = Query::new("UPDATE zone_refreshes SET due_at = ");
    query.bind(until).push(" WHERE zone_id IN ").bind_list(zones.iter().copied());
    tx.run(query.sql, query.args).await?;
    Ok(())
}

/// Moves the due time of a running refresh from `held` to `until`. Returns false if it has been changed in the
/// meantime.
pub async fn extend_lease(
    tx: &mut dyn Tx,
    zone: ZoneId,
    held: Timestamp,
    until: Timestamp,
) -> Result<bool, StoreError> {
    let sql = "UPDATE zone_refreshes SET due_at = $3 WHERE zone_id = $1 AND due_at = $2";
    Ok(tx.run(sql, args![zone, held, until]).await? > 0)
}

/// Deletes the versions whose serials are ahead of `serial` (RFC 1982), after the masters went back to it.
pub async fn forget_versions_above(tx: &mut dyn Tx, zone: ZoneId, serial: Serial) -> Result<(), StoreError> {
    let sql = "DELETE FROM zone_versions WHERE zone_id = $1 \
               AND (serial - $2 + 4294967296) % 4294967296 BETWEEN 1 AND 2147483648";
    tx.defer(sql, args![zone, serial]).await
}

/// Saves a zone's refresh state.
pub async fn put(tx: &mut dyn Tx, zone: ZoneId, refresh: &Refresh) -> Result<(), StoreError> {
    let sql = "UPDATE zone_refreshes SET due_at = $2, forced = $3, attempts = $4, checked_at = $5, expired = $6 \
               WHERE zone_id = $1";
    let Refresh { due_at, forced, attempts, checked_at, expired } = *refresh;
    tx.run(sql, args![zone, due_at, forced, attempts, checked_at, expired]).await?;
    Ok(())
}

/// Returns the name and the masters of each secondary zone that has data. It works on the schema of every release.
pub async fn masters_of_transferred_zones(tx: &mut dyn Tx) -> Result<Vec<(Name, Vec<HostPort>)>, StoreError> {
    let sql = "SELECT name, masters FROM zones WHERE deleted = '0' AND kind = 'SECONDARY' \
               AND transferred_at IS NOT NULL AND action <> 'DELETE' ORDER BY name";
    let rows = tx.rows(sql, args![]).await?;
    rows.into_iter().map(|mut row| Ok((row.name("name")?, row.json("masters")?))).collect()
}
