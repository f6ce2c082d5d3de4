//! Keeps a world off a database that someone else uses, such as that of a production file. A world would migrate its
//! schema, replace its default pool, and let tests change its zones.

use ordain_domain::pool::Pool;
use ordain_store::repo::pools;
use ordain_store::{Store, StoreError};

use super::net::MDNS_HOST;

pub(super) const FOREIGN_ZONES: &str = "the database has pools or zones that no test world has made, and was left unchanged; \
    remove database.url from the world's configuration, or name an empty database";

/// True if a zone is in a pool that no world has defined, or only such pools have targets.
/// Only a world's targets have its mdns as their master.
pub(super) async fn has_foreign_zones(store: &Store) -> Result<bool, StoreError> {
    if store.schema_version().await?.is_none() {
        return Ok(false);
    }
    let with_zones = store.read(|tx| Box::pin(pools::with_zones(tx))).await?;
    let pools = store.read(|tx| Box::pin(pools::list(tx))).await?;
    let is_of_world = |pool: &&Pool| {
        pool.targets.iter().flat_map(|target| &target.masters).any(|master| master.host == MDNS_HOST)
    };
    let own = Vec::from_iter(pools.iter().filter(is_of_world).map(|pool| pool.id));
    let has_targets = pools.iter().any(|pool| !pool.targets.is_empty());
    Ok(own.is_empty() && has_targets || with_zones.iter().any(|pool| !own.contains(pool)))
}
