//! Having the zones of a pool looked for on its name servers, as one may have been set up anew.
//!
//! Invariants: nothing that DNS shows changes, nor any serial; zones that are under way anyway are left alone.

use crate::domain::ids::PoolId;
use crate::store::repo::zones;
use crate::store::{Store, StoreError};

/// Zones of one transaction.
const BATCH: u32 = 500;

/// Makes the zones of a pool that are ACTIVE due for recovery, which gives them to the name servers that lack them. Says how many
/// they are.
///
/// # Errors
/// If the database fails; some may be due by then.
pub async fn recheck(store: &Store, pool: PoolId) -> Result<u64, StoreError> {
    let (mut after, mut due) = (None, 0);
    loop {
        let batch = store.read(|tx| Box::pin(zones::in_pool(tx, pool, after, BATCH))).await?;
        let Some(last) = batch.last().copied() else { return Ok(due) };
        due += store.transact(|tx| Box::pin(zones::doubt(tx, &batch))).await?;
        after = Some(last);
    }
}
