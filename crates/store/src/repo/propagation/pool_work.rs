//! Tracks the rollout of a pool change (NS set or targets) to the pool's zones.
//!
//! Invariants:
//! - A pool has a row from the transaction that changes it until a transaction finds no zones left to update.
//! - Progress for an older pool version never overwrites progress for a newer one.

use std::time::Duration;

use ordain_domain::ids::{PoolId, ZoneId};
use ordain_domain::time::Timestamp;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::value::args;

/// How long after its last transaction the process that changed a pool keeps the rollout, before a producer takes over.
pub const TAKEOVER_DELAY: Duration = Duration::from_secs(15);

/// An unfinished rollout.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Work {
    pub pool: PoolId,
    /// The pool version being rolled out.
    pub version: u64,
    /// The last zone that has been processed.
    pub after: Option<ZoneId>,
}

/// Starts or restarts the rollout for a pool.
pub(crate) async fn begin(
    tx: &mut dyn Tx,
    pool: PoolId,
    version: u64,
    now: Timestamp,
) -> Result<(), StoreError> {
    let sql = "INSERT INTO pool_work (pool_id, version, after_zone, due_at) VALUES ($1, $2, NULL, $3) \
               ON CONFLICT (pool_id) DO UPDATE SET version = excluded.version, after_zone = NULL, \
               due_at = excluded.due_at";
    tx.run(sql, args![pool, version, now.plus(TAKEOVER_DELAY)]).await?;
    Ok(())
}

/// Leaves the rollout of this pool version to a producer, which need not wait for it.
pub async fn hand_over(
    tx: &mut dyn Tx,
    pool: PoolId,
    version: u64,
    now: Timestamp,
) -> Result<(), StoreError> {
    tx.run("UPDATE pool_work SET due_at = $1 WHERE pool_id = $2 AND version = $3", args![now, pool, version])
        .await
        .map(drop)
}

/// True if the rollout of this pool version is unfinished.
pub async fn is_unfinished(tx: &mut dyn Tx, pool: PoolId, version: u64) -> Result<bool, StoreError> {
    let sql = "SELECT 1 AS n FROM pool_work WHERE pool_id = $1 AND version = $2";
    Ok(tx.row(sql, args![pool, version]).await?.is_some())
}

/// Carries an unfinished rollout over to a pool version with the same NS set and targets.
pub(crate) async fn keep(tx: &mut dyn Tx, pool: PoolId, version: u64) -> Result<(), StoreError> {
    tx.run("UPDATE pool_work SET version = $1 WHERE pool_id = $2", args![version, pool]).await?;
    Ok(())
}

/// Records the last processed zone, and the time at which another process may take over.
pub async fn advance(
    tx: &mut dyn Tx,
    pool: PoolId,
    version: u64,
    after: ZoneId,
    due_at: Timestamp,
) -> Result<(), StoreError> {
    let sql = "UPDATE pool_work SET after_zone = $1, due_at = $2 WHERE pool_id = $3 AND version = $4";
    tx.run(sql, args![after, due_at, pool, version]).await?;
    Ok(())
}

/// Marks the rollout of this pool version as complete.
pub async fn end(tx: &mut dyn Tx, pool: PoolId, version: u64) -> Result<(), StoreError> {
    tx.run("DELETE FROM pool_work WHERE pool_id = $1 AND version = $2", args![pool, version]).await?;
    Ok(())
}

/// Returns the most overdue rollout, if any.
pub async fn due(tx: &mut dyn Tx, now: Timestamp) -> Result<Option<Work>, StoreError> {
    let sql = "SELECT pool_id, version, after_zone FROM pool_work WHERE due_at <= $1 ORDER BY due_at, pool_id LIMIT 1";
    let row = tx.row(sql, args![now]).await?;
    row.map(|mut row| {
        Ok(Work {
            pool: row.id("pool_id")?,
            version: row.number("version")?,
            after: row.id_opt("after_zone")?,
        })
    })
    .transpose()
}
