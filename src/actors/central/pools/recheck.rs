//! Schedules a pool's zones for verification on its name servers, for example after one was reinstalled.
//!
//! Invariants: records and serials do not change. Zones that are already propagating are skipped.

use crate::domain::ids::PoolId;
use crate::store::repo::zones;
use crate::store::{Store, StoreError};

/// Zones per transaction.
const BATCH_SIZE: u32 = 500;

/// Makes the pool's ACTIVE zones due for recovery, which adds them to name servers that lack them. Returns the count.
///
/// # Errors
/// If the database fails. Some zones may already be scheduled.
pub async fn recheck(store: &Store, pool: PoolId) -> Result<u64, StoreError> {
    let (mut after, mut due) = (None, 0);
    loop {
        let batch = store.read(|tx| Box::pin(zones::in_pool(tx, pool, after, BATCH_SIZE))).await?;
        let Some(last) = batch.last().copied() else { return Ok(due) };
        due += store.transact(|tx| Box::pin(zones::doubt(tx, &batch))).await?;
        after = Some(last);
    }
}
