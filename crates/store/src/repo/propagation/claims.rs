//! Zone claims, which record the worker that propagates a zone to the name servers.
//!
//! Invariants: a zone has at most one claim. Each new claim has a greater fencing token, so work that is still running
//! under an older claim can be detected.

use ordain_domain::ids::{InstanceId, ZoneId};
use ordain_domain::time::Timestamp;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::sql::{Query, insert_many};
use crate::value::{Value, args};

/// Claims a zone until `expires` and returns the fencing token, or `None` if another worker has an unexpired claim.
/// Fails with [`StoreError::Reference`] if the zone does not exist.
pub async fn take(
    tx: &mut dyn Tx,
    zone: ZoneId,
    worker: InstanceId,
    now: Timestamp,
    expires: Timestamp,
) -> Result<Option<u64>, StoreError> {
    let sql = "INSERT INTO zone_claims (zone_id, worker, fence, expires_at) VALUES ($1, $2, 1, $3) \
               ON CONFLICT (zone_id) DO UPDATE SET worker = excluded.worker, fence = zone_claims.fence + 1, \
               expires_at = excluded.expires_at \
               WHERE zone_claims.expires_at <= $4 OR zone_claims.worker = excluded.worker RETURNING fence";
    let row = tx.row(sql, args![zone, worker, expires, now]).await?;
    row.map(|mut row| row.number("fence")).transpose()
}

/// Claims zones until `expires` with a deferred statement. The caller must have locked the zones and checked that no
/// other worker claims them.
///
/// # Errors
/// [`StoreError::Reference`] if a zone does not exist, [`StoreError::Retry`] if another worker has a claim. Either may
/// surface only at commit.
pub async fn hold(
    tx: &mut dyn Tx,
    zones: &[ZoneId],
    worker: InstanceId,
    now: Timestamp,
    expires: Timestamp,
) -> Result<(), StoreError> {
    let insert = "INSERT INTO zone_claims (expires_at, zone_id, worker, fence) VALUES";
    let rows = zones.iter().map(|zone| args![expires, *zone, worker, 1_i64]);
    for mut query in insert_many(insert, rows) {
        let claims = query.args.len() / 4;
        query.push(
            " ON CONFLICT (zone_id) DO UPDATE SET worker = excluded.worker, fence = zone_claims.fence + 1, \
             expires_at = excluded.expires_at WHERE zone_claims.worker = excluded.worker OR zone_claims.expires_at <= ",
        );
        query.bind(now);
        tx.defer_checked_rows(query.sql, query.args, claims, "claim").await?;
    }
    Ok(())
}

/// Expires the claims on `zones`, regardless of their holder, with a deferred statement.
pub async fn release(tx: &mut dyn Tx, zones: &[ZoneId], now: Timestamp) -> Result<(), StoreError> {
    if zones.is_empty() {
        return Ok(());
    }
    let mut query = Query { args: args![now], ..Query::default() };
    query.push("UPDATE zone_claims SET expires_at = $1 WHERE expires_at > $1 AND zone_id IN ");
    query.bind_set(zones.iter().copied().map(Value::from).collect());
    tx.defer(query.sql, query.args).await
}

/// Returns the worker that has an unexpired claim on the zone.
pub async fn holder(tx: &mut dyn Tx, zone: ZoneId, now: Timestamp) -> Result<Option<InstanceId>, StoreError> {
    let sql = "SELECT worker FROM zone_claims WHERE zone_id = $1 AND expires_at > $2";
    tx.row(sql, args![zone, now]).await?.map(|mut row| row.id("worker")).transpose()
}

/// Claims a zone until `expires`, overriding any existing claim, and returns the fencing token. Fails with
/// [`StoreError::Reference`] if the zone does not exist.
pub async fn take_over(
    tx: &mut dyn Tx,
    zone: ZoneId,
    worker: InstanceId,
    expires: Timestamp,
) -> Result<u64, StoreError> {
    let sql = "INSERT INTO zone_claims (zone_id, worker, fence, expires_at) VALUES ($1, $2, 1, $3) \
               ON CONFLICT (zone_id) DO UPDATE SET worker = excluded.worker, fence = zone_claims.fence + 1, \
               expires_at = excluded.expires_at RETURNING fence";
    match tx.row(sql, args![zone, worker, expires]).await? {
        Some(mut row) => row.number("fence"),
        None => Err(StoreError::corrupt("fence", "no row")),
    }
}
