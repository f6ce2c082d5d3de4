//! Follows the pools, whose names and targets decide what unsigned requests see.
//!
//! Invariants: reads are serialized, so an older one never replaces a newer one. A pool is logged once each time it
//! becomes hidden.

use std::sync::Arc;

use tokio::sync::Mutex;

use crate::dns::authority::zone_table::ZoneTable;
use crate::domain::pool::visibility::{PoolSummary, Visibility};
use crate::store::repo::admin::tsig_keys;
use crate::store::repo::pools;
use crate::store::{Store, StoreError};

#[derive(Debug, Default)]
pub(super) struct PoolWatcher(Mutex<()>);

impl PoolWatcher {
    /// Reads the pools, and updates the table's filter if they changed.
    pub(super) async fn refresh(&self, store: &Store, zone_table: &ZoneTable) -> Result<(), StoreError> {
        let _serialized = self.0.lock().await;
        let found = store.read(|tx| Box::pin(pools::summaries(tx))).await?;
        let old = zone_table.filter().visibility();
        if old.pools() == found.as_slice() {
            return Ok(());
        }
        let new = Arc::new(old.with_pools(found));
        zone_table.filter().set_visibility(Arc::clone(&new));
        log_changes(store, &old, &new).await
    }
}

async fn log_changes(store: &Store, old: &Visibility, new: &Visibility) -> Result<(), StoreError> {
    let is_visible = |pool: &&PoolSummary| new.rank(pool.id).is_some();
    let (visible, hidden): (Vec<_>, Vec<_>) = new.pools().iter().partition(is_visible);
    let names: Vec<&str> = visible.iter().map(|pool| pool.name.as_str()).collect();
    tracing::info!(pools = ?names, "pools served to unsigned requests");
    for entry in new.unmatched() {
        tracing::warn!(entry, "[mdns] pools names a pool that does not exist");
    }
    for pool in hidden {
        let (id, name) = (pool.id, pool.name.as_str());
        if old.rank(id).is_none() && !old.is_undecided(id) {
            continue;
        }
        if store.read(|tx| Box::pin(tsig_keys::pool_has_one(tx, id))).await? {
            tracing::info!(
                pool = name,
                "pool is hidden from unsigned requests; its name servers must sign with its TSIG key, unless \
                 you add it to [mdns] pools"
            );
        } else {
            tracing::warn!(
                pool = name,
                "pool is hidden from unsigned requests and has no TSIG key, so its name servers cannot \
                 transfer its zones from this mdns; give them a key of scope POOL, or add the pool to \
                 [mdns] pools"
            );
        }
    }
    Ok(())
}
