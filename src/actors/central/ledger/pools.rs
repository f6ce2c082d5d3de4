//! Enforces a fact about a pool: its definition, its catalog zone, and the pool files that were applied.
//!
//! Invariant: only the pool changes here. A producer then gives its zones their NS records, as after any pool update.

use ordain_config::files::pool_file::CatalogSpec;
use ordain_domain::ids::{PoolId, ProjectId};
use ordain_domain::pool::Pool;
use ordain_domain::pool::catalog::timers;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::serial_check::POOL_VERSION_GAP;
use ordain_store::Tx;
use ordain_store::repo::admin::migrated;
use ordain_store::repo::ledger::Fact;
use ordain_store::repo::ledger::states::{self, Catalog, StoredPool};
use ordain_store::repo::{catalogs, pool_work, pools, zones};

use super::Failure;
use crate::actors::central::pools::apply::{self, Options, PoolUpdateError};
use crate::actors::central::pools::catalog;

impl From<PoolUpdateError> for Failure {
    fn from(error: PoolUpdateError) -> Self {
        match error {
            PoolUpdateError::Store(error) => error.into(),
            other => Self::Refused(other.to_string()),
        }
    }
}

pub(super) async fn put(tx: &mut dyn Tx, fact: &Fact, now: Timestamp) -> Result<Option<String>, Failure> {
    let id = PoolId::from(fact.subject.id);
    zones::hold_pools(tx).await?;
    let old = pools::get(tx, id).await?;
    let Some(stored) = fact.state::<StoredPool>()? else { return delete(tx, old, now).await };
    let wanted = stored.open(tx.vault())?;
    apply::put(tx, &wanted, None, now, &Options::default()).await?;
    if old.is_none() {
        // Running workers know the pool by a version that must not be used again.
        let version = wanted.version.saturating_add(POOL_VERSION_GAP.into());
        let project = wanted.project_id.as_ref().map(ProjectId::as_str);
        migrated::set_pool_history(tx, id, project, version, (wanted.created_at, Some(now))).await?;
    }
    if states::catalog(tx, id).await? != stored.catalog {
        put_catalog(tx, id, stored.catalog.as_ref(), now).await?;
        pools::restart_rollout(tx, id, now).await?;
    }
    stored.put_definitions(tx).await?;
    let Some((_, version)) = pools::version(tx, id).await? else { return Ok(None) };
    pool_work::hand_over(tx, id, version, now).await?;
    let is_changed = old.is_none_or(|old| old.version != version);
    Ok(is_changed.then(|| format!("the pool {} keeps its newest definition", wanted.name)))
}

async fn delete(tx: &mut dyn Tx, pool: Option<Pool>, now: Timestamp) -> Result<Option<String>, Failure> {
    let Some(pool) = pool else { return Ok(None) };
    if zones::count_in_pool(tx, pool.id).await? > 0 {
        return Ok(Some(format!("the deleted pool {} is back, because it has zones again", pool.name)));
    }
    catalog::delete(tx, pool.id, now).await?;
    pools::delete(tx, pool.id).await?;
    Ok(Some(format!("the pool {} stays deleted", pool.name)))
}

/// The catalog's TSIG key has a fact of its own, so only the attribute that names it is written here.
async fn put_catalog(
    tx: &mut dyn Tx,
    pool: PoolId,
    wanted: Option<&Catalog>,
    now: Timestamp,
) -> Result<(), Failure> {
    let Some(wanted) = wanted else {
        catalog::delete(tx, pool, now).await?;
        return Ok(());
    };
    let is_new = catalogs::of_pool(tx, pool).await?.is_none_or(|(_, name)| name != wanted.name);
    if is_new {
        let (fqdn, refresh) = (wanted.name.clone(), Some(wanted.refresh));
        catalog::put(tx, pool, &CatalogSpec { fqdn, refresh, tsig_key: None, tsig_algorithm: None }, now)
            .await?;
    }
    let Some((id, _)) = catalogs::of_pool(tx, pool).await? else { return Ok(()) };
    let Some(mut zone) = zones::lock(tx, id).await? else { return Ok(()) };
    zone.attributes.clone_from(&wanted.attributes);
    // A new catalog without members must not change, or it would replace the one that the servers hold.
    if !is_new {
        zone.timers = timers(Some(wanted.refresh));
        zone.progress = zone.progress.changed();
    }
    Ok(zones::update(tx, &mut zone, now).await?)
}
