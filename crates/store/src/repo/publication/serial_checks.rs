//! Stores what restores and rechecks require of each zone's next serial.
//!
//! A round is one row per pool, so it takes effect at once for any number of zones. A zone gets its own row only when
//! it is published again.
//!
//! Invariant: a zone's row changes only under the zone's lock.

use std::collections::HashMap;

use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::{PoolId, ZoneId};
use ordain_domain::rng;
use ordain_domain::zone::Zone;
use ordain_domain::zone::serial_check::{POOL_VERSION_GAP, Raises, SerialCheck};

use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::{BoundQuery, zones};
use crate::row::Row;
use crate::sql::Query;
use crate::value::{Value, args};

/// The columns that [`read`] decodes, and the joins that they need on the zones `z`.
pub(super) const COLUMNS: &str = "pc.round AS pool_round, pc.newest_zone, zc.round AS zone_round, zc.base_serial, \
     zc.floor_serial, zc.raises, zc.raises_since, CASE WHEN pc.round <> COALESCE(zc.round, 0) THEN \
     (SELECT skipped FROM check_rounds WHERE round = pc.round) - \
     COALESCE((SELECT skipped FROM check_rounds WHERE round = zc.round), 0) END AS gap, \
     (SELECT 1 FROM key_holds kh WHERE kh.zone_id = z.id AND NOT kh.is_confirmed) IS NOT NULL \
     OR (SELECT 1 FROM recovered_zones rz WHERE rz.zone_id = z.id AND outcome IN ('failed', 'unsaved') \
     AND NOT is_dismissed LIMIT 1) IS NOT NULL AS is_held";
pub(super) const JOINS: &str =
    "LEFT JOIN pool_checks pc ON pc.pool_id = z.pool_id LEFT JOIN zone_checks zc ON zc.zone_id = z.id";

pub(super) fn read(zone: &Zone, row: &mut Row) -> Result<SerialCheck, StoreError> {
    let round = row.int_opt("pool_round")?;
    let is_covered = row.time_opt("newest_zone")?.is_some_and(|newest| zone.created_at <= newest);
    let is_held = row.bool("is_held")?;
    let is_due = is_held || is_covered && row.int_opt("zone_round")? != round;
    let gap = u32::try_from(row.int_opt("gap")?.unwrap_or(0).max(0)).unwrap_or(u32::MAX);
    let mut check = SerialCheck { round, is_due, is_held, gap, ..SerialCheck::default() };
    if let Some(base) = row.int_opt("base_serial")? {
        let floor = Serial::new(row.number("floor_serial")?);
        check.floor = (base == i64::from(zone.serial.number())).then_some(floor);
        check.raises = Raises { count: row.number("raises")?, since: row.time("raises_since")? };
    }
    Ok(check)
}

fn query(ids: &[ZoneId]) -> BoundQuery {
    let mut query = Query::new(&format!("SELECT z.id, {COLUMNS} FROM zones z {JOINS} WHERE z.id IN "));
    query.bind_set(ids.iter().copied().map(Value::from).collect());
    (query.sql.into(), query.args)
}

/// Returns the state of a zone that was read in this transaction.
pub async fn of_zone(tx: &mut dyn Tx, zone: &Zone) -> Result<SerialCheck, StoreError> {
    let (sql, args) = query(&[zone.id]);
    tx.row(sql, args).await?.map_or(Ok(SerialCheck::default()), |mut row| read(zone, &mut row))
}

/// Like [`zones::lock`], with the zone's state.
pub async fn lock(tx: &mut dyn Tx, id: ZoneId) -> Result<Option<(Zone, SerialCheck)>, StoreError> {
    let lock = tx.dialect().for_update();
    Ok(lock_all(tx, lock, &[id]).await?.pop())
}

/// Like [`zones::lock_free`], with each zone's state.
pub async fn lock_free(tx: &mut dyn Tx, ids: &[ZoneId]) -> Result<Vec<(Zone, SerialCheck)>, StoreError> {
    let lock = tx.dialect().for_update_if_free();
    lock_all(tx, lock, ids).await
}

async fn lock_all(
    tx: &mut dyn Tx,
    lock: &str,
    ids: &[ZoneId],
) -> Result<Vec<(Zone, SerialCheck)>, StoreError> {
    let mut results = tx.query_all(vec![zones::lock_all_query(lock, ids), query(ids)]).await?.into_iter();
    let locked = results.next().unwrap_or_default();
    let checks = results.flatten().map(|mut row| Ok((row.id("id")?, row)));
    let mut checks = checks.collect::<Result<HashMap<ZoneId, Row>, StoreError>>()?;
    let with_check = |row| {
        let zone = zones::read(row)?;
        let row = checks.get_mut(&zone.id).ok_or_else(|| StoreError::corrupt("id", "no row"))?;
        let check = read(&zone, row)?;
        Ok((zone, check))
    };
    locked.into_iter().map(with_check).collect()
}

/// Saves the state of a locked zone whose servers were asked.
pub async fn put(tx: &mut dyn Tx, zone: &Zone, check: SerialCheck) -> Result<(), StoreError> {
    let sql = "INSERT INTO zone_checks (zone_id, round, base_serial, floor_serial, raises, raises_since) \
               VALUES ($1, $2, $3, $4, $5, $6) ON CONFLICT (zone_id) DO UPDATE SET round = excluded.round, \
               base_serial = excluded.base_serial, floor_serial = excluded.floor_serial, raises = excluded.raises, \
               raises_since = excluded.raises_since";
    let floor = check.floor.unwrap_or(zone.serial);
    let Raises { count, since } = check.raises;
    tx.defer(sql, args![zone.id, check.round, zone.serial, floor, count, since]).await
}

/// Starts a round for each of these pools that exists. Each zone's next serial skips `serials`.
pub async fn begin_round(tx: &mut dyn Tx, pools: &[PoolId], serials: u32) -> Result<(), StoreError> {
    let before = tx.count("SELECT COALESCE(MAX(skipped), 0) AS n FROM check_rounds", args![]).await?;
    // A counter would repeat itself after the next restore.
    let round = rng::random::<i64>();
    let sql = "INSERT INTO check_rounds (round, skipped) VALUES ($1, $2)";
    tx.run(sql, args![round, before.saturating_add(serials.into())]).await?;
    for &pool in pools {
        let skip = args![POOL_VERSION_GAP, pool];
        if tx.run("UPDATE pools SET version = version + $1 WHERE id = $2", skip.clone()).await? == 0 {
            continue;
        }
        tx.run("UPDATE pool_work SET version = version + $1 WHERE pool_id = $2", skip).await?;
        let sql = "INSERT INTO pool_checks (pool_id, round, newest_zone) \
                   VALUES ($1, $2, (SELECT COALESCE(MAX(created_at), 0) FROM zones WHERE deleted = '0')) \
                   ON CONFLICT (pool_id) DO UPDATE SET round = excluded.round, newest_zone = excluded.newest_zone";
        tx.run(sql, args![pool, round]).await?;
    }
    Ok(())
}
