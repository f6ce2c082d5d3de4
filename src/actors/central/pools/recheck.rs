//! Schedules a pool's zones for verification on its name servers, for example after one was reinstalled or after the
//! database went back in time unnoticed.
//!
//! Invariant: records do not change.

use std::time::Duration;

use ordain_domain::ids::{PoolId, ZoneId};
use ordain_domain::time::Timestamp;
use ordain_domain::zone::serial_check::{Cause, serials_to_skip};
use ordain_store::repo::admin::statuses;
use ordain_store::repo::{serial_checks, zones};
use ordain_store::{Store, StoreError, Tx};

use crate::actors::central::repair::serials;

/// Zones per transaction.
const BATCH_SIZE: u32 = 500;

/// Makes all zones of the pool due for recovery, which adds them to name servers that lack them and publishes above
/// servers that are ahead. No zone gets a new serial before its servers were asked. Returns the count.
///
/// # Errors
/// If the database fails. Some zones may already be scheduled.
pub async fn recheck(store: &Store, pool: PoolId) -> Result<u64, StoreError> {
    schedule(store, pool, None, None).await
}

/// Like [`recheck`], but new serials also skip those that can have been used since the database was last in use.
///
/// # Errors
/// See [`recheck`].
#[doc(hidden)]
pub async fn recheck_at(store: &Store, pool: PoolId, now: Timestamp) -> Result<u64, StoreError> {
    schedule(store, pool, Some(now), None).await
}

/// Like [`recheck`], but every primary zone also gets a new serial, which the servers transfer whole.
///
/// # Errors
/// See [`recheck`].
pub async fn retransfer(store: &Store, pool: PoolId, now: Timestamp) -> Result<u64, StoreError> {
    schedule(store, pool, Some(now), Some(now)).await
}

async fn schedule(
    store: &Store,
    pool: PoolId,
    now: Option<Timestamp>,
    renew_at: Option<Timestamp>,
) -> Result<u64, StoreError> {
    let lost = match now {
        Some(now) => store.read(|tx| Box::pin(statuses::time_unused(tx, now))).await?,
        None => Duration::ZERO,
    };
    let pools = [pool];
    store
        .transact(|tx| Box::pin(serial_checks::begin_round(tx, &pools, serials_to_skip(false, lost))))
        .await?;
    let (mut after, mut due) = (None, 0);
    loop {
        let batch = store.read(|tx| Box::pin(zones::in_pool(tx, pool, after, BATCH_SIZE))).await?;
        let Some(last) = batch.last().copied() else { return Ok(due) };
        due += store.transact(|tx| Box::pin(repair(tx, &batch, renew_at))).await?;
        after = Some(last);
    }
}

/// Has these zones propagated again. With `renew_at`, the servers also transfer them whole. Returns the count.
pub(crate) async fn repair(
    tx: &mut dyn Tx,
    ids: &[ZoneId],
    renew_at: Option<Timestamp>,
) -> Result<u64, StoreError> {
    if let Some(now) = renew_at {
        for id in ids {
            let Some((mut zone, check)) = serial_checks::lock(tx, *id).await? else { continue };
            serials::apply(tx, &mut zone, check, Cause::Forced, now).await?;
        }
    }
    zones::propagate_again(tx, ids).await
}
