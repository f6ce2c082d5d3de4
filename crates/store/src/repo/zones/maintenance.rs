//! Multi-zone queries for periodic tasks, the change feed and operators.
//!
//! Invariants:
//! - A zone is lagging exactly when its latest generation has not been propagated.
//! - Each publish or deletion gets a feed position greater than all those visible to its transaction, even if the clock
//!   goes back.

use std::collections::HashSet;
use std::ops::RangeInclusive;

use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::{PoolId, ZoneId};
use ordain_domain::service::periodic::shard::Shard;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::Zone;
use ordain_domain::zone::generation::Generation;
use uuid::Uuid;

use super::super::shards;
use super::NEXT_FEED_POSITION;
use super::row::{self, COLUMNS, FROM};
use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::published::WITHHELD;
use crate::sql::Query;
use crate::table::statement;
use crate::value::args;

/// Zones per locking query.
const MAX_LOCKED_AT_ONCE: usize = 1024;

/// A zone whose latest generation has not reached the name servers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lagging {
    pub zone: Zone,
    /// Retries so far for this generation.
    pub attempts: u32,
    /// When the next attempt was due.
    pub due: Timestamp,
}

/// Returns the lagging zones in these shards whose next attempt is due, most overdue first. Excludes secondary zones
/// that await their first transfer.
///
/// A change is due immediately, so pass an earlier `due_by` to leave time for the first attempt. An attempt scheduled
/// after `latest` is attributed to clock skew and also counts as due.
pub async fn lagging(
    tx: &mut dyn Tx,
    ranges: &[RangeInclusive<Shard>],
    due_by: Timestamp,
    latest: Timestamp,
    limit: u32,
) -> Result<Vec<Lagging>, StoreError> {
    let mut query = Query::new(&format!(
        "SELECT {COLUMNS}, z.attempts, z.next_attempt_at FROM {FROM} WHERE z.deleted = '0' \
         AND z.status <> 'ACTIVE' AND z.propagated_generation < z.generation \
         AND NOT (z.kind = 'SECONDARY' AND z.transferred_at IS NULL AND z.action <> 'DELETE') AND (z.next_attempt_at <= "
    ));
    query.bind(due_by).push(" OR z.next_attempt_at > ").bind(latest).push(")");
    shards::and_in(&mut query, "z.shard", ranges);
    // A recheck makes all zones due at the same time. A second sort key would have each call read and sort them all.
    query.push(" ORDER BY z.next_attempt_at LIMIT ").bind(limit);
    let rows = tx.rows(query.sql, query.args).await?;
    let lagging = |mut row| {
        let zone = row::read(&mut row)?;
        Ok(Lagging { zone, attempts: row.number("attempts")?, due: row.time("next_attempt_at")? })
    };
    rows.into_iter().map(lagging).collect()
}

/// Sets the attempt count and next attempt time of a lagging zone, without changing its version. A newer change resets
/// the count.
pub async fn schedule(
    tx: &mut dyn Tx,
    zone: ZoneId,
    attempts: u32,
    next: Timestamp,
) -> Result<(), StoreError> {
    tx.run(SCHEDULE, args![attempts, next, zone]).await?;
    Ok(())
}

const SCHEDULE: &str = "UPDATE zones SET attempts = $1, next_attempt_at = $2 WHERE id = $3";

/// Like [`schedule`] for several zones, without waiting for a lock. Returns those that it skipped.
pub async fn schedule_free(
    tx: &mut dyn Tx,
    zones: &[(ZoneId, u32, Timestamp)],
) -> Result<Vec<(ZoneId, u32, Timestamp)>, StoreError> {
    let mut rows = Vec::new();
    let mut skipped = Vec::new();
    for zones in zones.chunks(MAX_LOCKED_AT_ONCE) {
        let mut query = Query::new("SELECT z.id FROM zones z WHERE z.id IN ");
        query
            .bind_set(zones.iter().map(|(id, ..)| (*id).into()).collect())
            .push(tx.dialect().for_update_if_free());
        let free = tx.rows(query.sql, query.args).await?.into_iter().map(|mut row| row.id("id"));
        let mut free = free.collect::<Result<HashSet<ZoneId>, _>>()?;
        for &(id, attempts, next) in zones {
            match free.remove(&id) {
                true => rows.push(args![attempts, next, id]),
                false => skipped.push((id, attempts, next)),
            }
        }
    }
    tx.update_each(SCHEDULE, 0, rows, "zone").await?;
    Ok(skipped)
}

/// A change feed entry, which reports that a zone's published state changed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Published {
    pub id: ZoneId,
    pub name: Name,
    pub pool_id: PoolId,
    /// The currently published serial.
    pub serial: Serial,
    /// The zone is deleted or [withheld](crate::repo::published::PublishedZone::withheld).
    pub withdrawn: bool,
    /// The zone is withheld only until the next transfer from its masters, or until it is signed.
    pub missing: bool,
    /// The zone is a secondary one that has expired.
    pub expired: bool,
    /// The feed position, to use as the cursor for the next read.
    pub position: i64,
}

/// Returns the feed entries after the cursor (`position`, `zone`), in order. Start at `i64::MIN`. Zones can share a
/// position, and each zone appears once, at its latest change. An entry can become visible after later ones, so readers
/// should overlap their reads.
///
/// Also returns each entry's published generation. That of a secondary zone can change under the same serial.
pub async fn feed_page(
    tx: &mut dyn Tx,
    position: i64,
    zone: ZoneId,
    limit: u32,
) -> Result<(Vec<Published>, Vec<Generation>), StoreError> {
    tx.expect_one();
    let sql = format!(
        "SELECT id, name, pool_id, serial, published_generation, (deleted <> '0' OR {WITHHELD}) AS withdrawn, \
         (deleted = '0' AND action <> 'DELETE' AND {WITHHELD}) AS missing, feed_at, \
         (kind = 'SECONDARY' AND EXISTS (SELECT 1 FROM zone_refreshes f WHERE f.zone_id = zones.id AND f.expired)) \
         AS expired \
         FROM zones WHERE feed_at >= $1 AND (feed_at > $1 OR id > $2) AND (deleted = '0' OR deleted_at IS NOT NULL) \
         ORDER BY feed_at, id LIMIT $3"
    );
    let published = |mut row: crate::Row| {
        let entry = Published {
            id: row.id("id")?,
            name: row.name("name")?,
            pool_id: row.id("pool_id")?,
            serial: Serial::new(row.number("serial")?),
            withdrawn: row.bool("withdrawn")?,
            missing: row.bool("missing")?,
            expired: row.bool("expired")?,
            position: row.int("feed_at")?,
        };
        Ok((entry, row.generation("published_generation")?))
    };
    tx.rows(sql, args![position, zone, limit]).await?.into_iter().map(published).collect()
}

/// Adds a feed entry for a zone that was withheld or released without a new serial.
pub async fn append_to_feed(tx: &mut dyn Tx, zone: ZoneId, now: Timestamp) -> Result<(), StoreError> {
    let sql = format!("UPDATE zones SET feed_at = {NEXT_FEED_POSITION} WHERE id = $2");
    tx.run(sql, args![now, zone]).await?;
    Ok(())
}

/// Returns up to `limit` zones in these shards that were deleted before `before`, oldest first.
pub async fn purgeable(
    tx: &mut dyn Tx,
    before: Timestamp,
    ranges: &[RangeInclusive<Shard>],
    limit: u32,
) -> Result<Vec<ZoneId>, StoreError> {
    let mut query = Query::new("SELECT id FROM zones WHERE deleted <> '0' AND deleted_at < ");
    query.bind(before);
    shards::and_in(&mut query, "shard", ranges);
    query.push(" ORDER BY deleted_at, id LIMIT ").bind(limit);
    tx.rows(query.sql, query.args).await?.into_iter().map(|mut row| row.id("id")).collect()
}

/// Deletes up to `limit` recordsets, journal entries and signed names of a deleted zone, and returns their number. The
/// zone can then no longer be undeleted.
pub async fn empty(tx: &mut dyn Tx, zone: ZoneId, limit: u64) -> Result<u64, StoreError> {
    // This also locks the row, so an undeletion either commits first or sees the count.
    let begin = "UPDATE zones SET recordset_count = 0 WHERE id = $1 AND deleted <> '0'";
    if tx.run(begin, args![zone]).await? == 0 {
        return Ok(0);
    }
    let of_deleted = "zone_id = (SELECT z.id FROM zones z WHERE z.id = $1 AND z.deleted <> '0')";
    let sets = format!(
        "DELETE FROM recordsets WHERE id IN (SELECT r.id FROM recordsets r WHERE r.{of_deleted} LIMIT $2)"
    );
    let sets = tx.run(sets, args![zone, limit]).await?;
    let entries = format!(
        "DELETE FROM zone_journal WHERE zone_id = $1 AND (generation, seq) IN (SELECT j.generation, j.seq \
         FROM zone_journal j WHERE j.{of_deleted} ORDER BY j.generation, j.seq LIMIT $2)"
    );
    let deleted = sets + tx.run(entries, args![zone, limit.saturating_sub(sets)]).await?;
    let owners = format!(
        "DELETE FROM dnssec_owners WHERE zone_id = $1 AND place IN (SELECT o.place FROM dnssec_owners o \
         WHERE o.{of_deleted} LIMIT $2)"
    );
    Ok(deleted + tx.run(owners, args![zone, limit.saturating_sub(deleted)]).await?)
}

/// Removes a deleted zone's row and all dependent rows, and reparents its children. Has no effect on a live zone.
pub async fn purge(tx: &mut dyn Tx, zone: ZoneId) -> Result<(), StoreError> {
    let sql = "DELETE FROM zones WHERE id = $1 AND deleted <> '0' RETURNING parent_id";
    if let Some(mut row) = tx.row(sql, args![zone]).await? {
        let grandparent: Option<ZoneId> = row.id_opt("parent_id")?;
        tx.run("UPDATE zones SET parent_id = $1 WHERE parent_id = $2", args![grandparent, zone]).await?;
    }
    Ok(())
}

/// Returns up to `limit` zones in these shards after `after`, ordered by id.
pub async fn in_shards(
    tx: &mut dyn Tx,
    ranges: &[RangeInclusive<Shard>],
    after: Option<ZoneId>,
    limit: u32,
) -> Result<Vec<Zone>, StoreError> {
    // CASE keeps the planners from choosing an index of live zones, which they would have to sort. With a
    // concatenation instead, PostgreSQL would expect few matches, and scan the whole table for each page.
    const PAGE: &str = statement!(
        "SELECT ",
        COLUMNS,
        " FROM ",
        FROM,
        " WHERE CASE WHEN z.deleted = '0' THEN TRUE ELSE FALSE END AND z.id BETWEEN $1 AND $2 \
         ORDER BY z.id LIMIT $3"
    );
    let mut ranges = ranges.to_vec();
    ranges.sort_unstable_by_key(|range| *range.start());
    let mut found: Vec<Zone> = Vec::new();
    for range in &ranges {
        let left = u64::from(limit).saturating_sub(found.len() as u64);
        if left == 0 {
            break;
        }
        let after = found.last().map(|zone| zone.id).or(after);
        let Some((first, last)) = id_bounds(range, after) else { continue };
        for read in tx.rows(PAGE, args![first, last, left]).await? {
            found.push(row::zone(read)?);
        }
    }
    Ok(found)
}

/// The lowest and the highest id in these shards that can follow `after`. A shard is the first 12 bits of an id.
fn id_bounds(range: &RangeInclusive<Shard>, after: Option<ZoneId>) -> Option<(Uuid, Uuid)> {
    let next = after.map_or(Some(0), |id| id.uuid().as_u128().checked_add(1))?;
    let first = next.max(u128::from(range.start().number()) << 116);
    let last = (u128::from(range.end().number()) << 116) | (u128::MAX >> 12);
    (first <= last).then_some((Uuid::from_u128(first), Uuid::from_u128(last)))
}

/// Returns up to `limit` zone ids of a pool after `after`, in order.
pub async fn in_pool(
    tx: &mut dyn Tx,
    pool: PoolId,
    after: Option<ZoneId>,
    limit: u32,
) -> Result<Vec<ZoneId>, StoreError> {
    let mut query = Query::new("SELECT id FROM zones WHERE deleted = '0' AND pool_id = ");
    query.bind(pool);
    if let Some(after) = after {
        query.push(" AND id > ").bind(after);
    }
    query.push(" ORDER BY id LIMIT ").bind(limit);
    tx.rows(query.sql, query.args).await?.into_iter().map(|mut row| row.id("id")).collect()
}

/// Sets ACTIVE zones back to PENDING, so that their latest change is propagated again. Returns the number changed.
pub async fn mark_pending(tx: &mut dyn Tx, zones: &[ZoneId]) -> Result<u64, StoreError> {
    let mut query = Query::new(
        "UPDATE zones SET propagated_generation = generation - 1, action = 'UPDATE', status = 'PENDING', attempts = 0, \
         next_attempt_at = 0, version = version + 1 WHERE deleted = '0' AND status = 'ACTIVE' AND id IN ",
    );
    query.bind_list(zones.iter().copied());
    tx.run(query.sql, query.args).await
}
