//! Keeps the version of each pool that was read last, so that publishing need not read it again.

use std::collections::HashMap;
use std::sync::Arc;

use ordain_domain::dns::name::Name;
use ordain_domain::ids::{PoolId, ZoneId};
use ordain_domain::pool::Pool;
use ordain_store::repo::{catalogs, former_sources, pools};
use ordain_store::{StoreError, Tx};
use parking_lot::Mutex;

use crate::actors::central::api::work::PoolVersion;

/// The cache is cleared when it is full.
const MAX_CACHED_POOLS: usize = 1024;

#[derive(Debug, Default)]
pub(super) struct PoolCache(Mutex<HashMap<PoolId, Arc<CachedPool>>>);

/// One version of a pool, with the id and name of its catalog zone.
#[derive(Debug)]
pub(super) struct CachedPool {
    pub(super) pool: Pool,
    pub(super) catalog: Option<(ZoneId, Name)>,
}

impl CachedPool {
    pub(super) const fn version(&self) -> PoolVersion {
        (self.pool.created_at, self.pool.version)
    }
}

impl PoolCache {
    /// Returns a pool, from the cache if that has the given version.
    pub(super) async fn get(
        &self,
        tx: &mut dyn Tx,
        id: PoolId,
        version: Option<PoolVersion>,
    ) -> Result<Option<Arc<CachedPool>>, StoreError> {
        let cached = self.0.lock().get(&id).filter(|one| Some(one.version()) == version).cloned();
        if cached.is_some() {
            return Ok(cached);
        }
        let Some(pool) = pools::get(tx, id).await? else { return Ok(None) };
        let pool = former_sources::adopted_by(tx, pool).await?;
        let pool = Arc::new(CachedPool { pool, catalog: catalogs::of_pool(tx, id).await? });
        let mut cache = self.0.lock();
        if cache.len() >= MAX_CACHED_POOLS {
            cache.clear();
        }
        cache.insert(id, Arc::clone(&pool));
        Ok(Some(pool))
    }
}
