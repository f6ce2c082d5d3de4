//! Applies a pool file to the database.
//!
//! At a start and on SIGHUP, zones are visited only if their pool has changed. `ordain pool update` always visits
//! them. The removal of deleted zones from a target that joins or returns starts within about ten seconds.
//!
//! Invariants:
//! - Only differences are written: unchanged rows keep their IDs, and only primary zones whose NS set changes are
//!   updated, in bounded batches.
//! - The pool change and each batch record the remaining work, so a producer can resume after a crash.
//! - Each transaction checks the updater's fencing token. Without tokens, a batch rolls back if the pool version has
//!   changed, so zones end up with the NS set of the last update.

use futures::future::BoxFuture;
use ordain_config::files::pool_file::{CatalogSpec, PoolSpec};
use ordain_domain::ids::{AlsoNotifyId, NameserverId, NsRecordId, PoolId, ZoneId};
use ordain_domain::pool::{AlsoNotify, Nameserver, NsRecord, Pool, joining};
use ordain_domain::time::Timestamp;
use ordain_domain::zone::ZoneKind;
use ordain_runtime::clock::Clock;
use ordain_store::repo::delegations::parents_among;
use ordain_store::repo::{fences, pool_work, pools, zones};
use ordain_store::{Store, StoreError, Tx};
use thiserror::Error;

use super::catalog;
pub use crate::actors::central::notifications::Notices;
use crate::actors::central::writer::{ZoneWriter, ns_addresses};
use crate::actors::central::{delegations, publishing};

/// Zones per transaction.
const BATCH_SIZE: u32 = 100;
/// Name of the resource that fences pool updates.
const UPDATE_FENCE: &str = "pools";

#[derive(Debug, Error)]
pub enum PoolUpdateError {
    /// The file gives an existing pool a different ID.
    #[error("pool {name} exists with the id {existing}, not {wanted}")]
    IdMismatch { name: String, existing: PoolId, wanted: PoolId },
    /// A pool to be deleted still has zones.
    #[error("pool {name} still has {}", ordain_domain::zone::count_text(.zones))]
    NotEmpty { name: String, zones: u64 },
    /// Zones need at least one NS record.
    #[error("pool {name} would have zones without any NS record")]
    NoNsRecords { name: String },
    /// A new NS name is in a hosted zone that has no address for it, as after a typo.
    #[error("pool {name} would have a name server that resolvers cannot find: {cause}")]
    NoAddress { name: String, cause: String },
    /// The name of a new catalog zone is in use.
    #[error("cannot create the catalog zone {name}: a zone or TSIG key of that name exists")]
    Catalog { name: String },
    /// A concurrent update changed the pool and is now responsible for its zones.
    #[error("pool {name} was modified concurrently")]
    Overtaken { name: String },
    #[error(transparent)]
    Store(#[from] StoreError),
}

#[derive(Debug, Clone)]
pub struct Options {
    /// Report the changes without making them.
    pub dry_run: bool,
    /// Delete pools that are not in the file.
    pub delete_absent: bool,
    /// ID of the default pool. While unused, it is given to a new pool that specifies no ID.
    pub default_pool: PoolId,
    /// Fencing token of the cluster lock, if there is a coordinator.
    pub token: Option<u64>,
    /// Emits the pool notifications.
    pub notices: Notices,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            dry_run: false,
            delete_absent: false,
            default_pool: PoolId::DEFAULT,
            token: None,
            notices: Notices::default(),
        }
    }
}

/// A change that was made, or would be in a dry run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    Created(Pool),
    /// A modified pool.
    Updated {
        /// The pool after the update.
        pool: Pool,
        /// Zones whose NS set was updated.
        zones: Vec<ZoneId>,
    },
    Deleted(Pool),
}

/// Applies `specs` and returns the changes. Unchanged pools are omitted.
///
/// # Errors
/// A pool whose spec cannot be applied is left unchanged. Earlier pools in the file stay updated.
pub async fn apply(
    store: &Store,
    clock: Clock,
    specs: &[PoolSpec],
    options: Options,
) -> Result<Vec<Change>, PoolUpdateError> {
    apply_boxed(store, clock, specs, options).await
}

/// Boxed, so that a calling crate does not compile it again.
#[inline(never)]
fn apply_boxed<'a>(
    store: &'a Store,
    clock: Clock,
    specs: &'a [PoolSpec],
    options: Options,
) -> BoxFuture<'a, Result<Vec<Change>, PoolUpdateError>> {
    Box::pin(apply_visiting(store, clock, specs, options, Visit::Always))
}

/// When the zones of a pool are compared with its NS set, which takes time in proportion to their number.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Visit {
    Always,
    /// Only if the pool has changed, now or in an update that was interrupted.
    AfterChange,
}

/// Like [`apply`].
pub(crate) async fn apply_visiting(
    store: &Store,
    clock: Clock,
    specs: &[PoolSpec],
    options: Options,
    visit: Visit,
) -> Result<Vec<Change>, PoolUpdateError> {
    let mentioned = |pool: &Pool| specs.iter().any(|s| s.id == Some(pool.id) || s.name == pool.name);
    let mut absent = Vec::new();
    if options.delete_absent {
        absent = store.read(|tx| Box::pin(pools::list(tx))).await?;
        absent.retain(|pool| !mentioned(pool));
        // Fail before changing anything.
        for pool in &absent {
            store.read(|tx| Box::pin(expect_empty(tx, pool))).await?;
        }
    }
    let mut changes = Vec::new();
    for spec in specs {
        changes.extend(apply_one(store, clock, spec, &options, visit).await?);
    }
    for pool in absent {
        let now = clock.now();
        store.transact(|tx| Box::pin(delete(tx, &pool, &options, now))).await?;
        changes.push(Change::Deleted(pool));
    }
    Ok(changes)
}

async fn apply_one(
    store: &Store,
    clock: Clock,
    spec: &PoolSpec,
    options: &Options,
    visit: Visit,
) -> Result<Option<Change>, PoolUpdateError> {
    let now = clock.now();
    let (old, has_default) = store.read(|tx| Box::pin(find(tx, spec, options.default_pool))).await?;
    let new_id = if has_default { PoolId::random() } else { options.default_pool };
    let wanted = merge(spec, old.as_ref(), new_id, now);
    let catalog = spec.catalog_zone.as_ref();
    if let Some(old) = &old
        && let Some(found) =
            store.read(|tx| Box::pin(ns_addresses::new_without_address(tx, old, &wanted))).await?
    {
        return Err(PoolUpdateError::NoAddress { name: wanted.name, cause: found.to_string() });
    }
    if options.dry_run {
        store.read(|tx| Box::pin(expect_ns_records(tx, &wanted))).await?;
        let same_catalog = match catalog {
            Some(catalog) => store.read(|tx| Box::pin(catalog::is_current(tx, wanted.id, catalog))).await?,
            None => true,
        };
        return Ok(match old {
            None => Some(Change::Created(wanted)),
            Some(old) if same_catalog && same(&old, &wanted) => None,
            Some(_) => Some(Change::Updated { pool: wanted, zones: Vec::new() }),
        });
    }
    let pool = store.transact(|tx| Box::pin(put(tx, &wanted, catalog, now, options))).await?;
    if catalog.is_some() && old.as_ref().is_some_and(|old| old.version != pool.version) {
        // Zones that were deleted while the catalog was being created could not take themselves out of it.
        store.transact(|tx| Box::pin(publishing::catalog::reconcile(tx, pool.id, now))).await?;
    }
    let fence = Fence { resource: UPDATE_FENCE, token: options.token };
    let visits = visit == Visit::Always
        || old.is_none()
        || store.read(|tx| Box::pin(pool_work::is_unfinished(tx, pool.id, pool.version))).await?;
    let zones = if visits {
        sync_ns_records(store, clock, &pool, fence, None, usize::MAX).await?
    } else {
        Vec::new()
    };
    Ok(match old {
        None => Some(Change::Created(pool)),
        Some(old) if old.version == pool.version && zones.is_empty() => None,
        Some(_) => Some(Change::Updated { pool, zones }),
    })
}

/// Returns the existing pool that matches `spec`, and whether the default pool exists.
async fn find(
    tx: &mut dyn Tx,
    spec: &PoolSpec,
    default_pool: PoolId,
) -> Result<(Option<Pool>, bool), PoolUpdateError> {
    let has_default = pools::get(tx, default_pool).await?.is_some();
    if let Some(id) = spec.id
        && let Some(pool) = pools::get(tx, id).await?
    {
        return Ok((Some(pool), has_default));
    }
    let named = pools::get_by_name(tx, &spec.name).await?;
    match (named, spec.id) {
        (Some(pool), Some(wanted)) => {
            Err(PoolUpdateError::IdMismatch { name: pool.name, existing: pool.id, wanted })
        }
        (named, _) => Ok((named, has_default)),
    }
}

/// The fence that each transaction checks.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Fence {
    pub(crate) resource: &'static str,
    pub(crate) token: Option<u64>,
}

impl Fence {
    /// No fencing.
    pub(crate) const NONE: Self = Self { resource: UPDATE_FENCE, token: None };

    /// Fails if the token is stale.
    pub(super) async fn claim(self, tx: &mut dyn Tx) -> Result<(), StoreError> {
        match self.token {
            Some(token) => fences::claim(tx, self.resource, token).await,
            None => Ok(()),
        }
    }
}

pub(crate) async fn put(
    tx: &mut dyn Tx,
    wanted: &Pool,
    catalog: Option<&CatalogSpec>,
    now: Timestamp,
    options: &Options,
) -> Result<Pool, PoolUpdateError> {
    Fence { resource: UPDATE_FENCE, token: options.token }.claim(tx).await?;
    expect_ns_records(tx, wanted).await?;
    let before = pools::get(tx, wanted.id).await?;
    let mut pool = pools::put(tx, wanted, now).await?;
    if let Some(catalog) = catalog
        && !catalog::is_current(tx, pool.id, catalog).await?
    {
        // Block zone creation, so that a new catalog cannot miss a zone.
        zones::hold_pools(tx).await?;
        catalog::put(tx, pool.id, catalog, now).await?;
        pools::restart_rollout(tx, pool.id, now).await?;
        pool = pools::get(tx, pool.id).await?.unwrap_or(pool);
    }
    match before {
        None => options.notices.emit_pool_event(tx, "dns.pool.create", None, &pool, now).await?,
        Some(before) if before.version == pool.version => {}
        Some(before) => {
            options.notices.emit_pool_event(tx, "dns.pool.update", Some(&before), &pool, now).await?;
        }
    }
    Ok(pool)
}

/// Rejects a pool that has zones but no NS records.
async fn expect_ns_records(tx: &mut dyn Tx, wanted: &Pool) -> Result<(), PoolUpdateError> {
    if wanted.ns_records.is_empty() && zones::count_in_pool(tx, wanted.id).await? > 0 {
        return Err(PoolUpdateError::NoNsRecords { name: wanted.name.clone() });
    }
    Ok(())
}

async fn expect_empty(tx: &mut dyn Tx, pool: &Pool) -> Result<(), PoolUpdateError> {
    match zones::count_in_pool(tx, pool.id).await? {
        0 => Ok(()),
        zones => Err(PoolUpdateError::NotEmpty { name: pool.name.clone(), zones }),
    }
}

async fn delete(
    tx: &mut dyn Tx,
    pool: &Pool,
    options: &Options,
    now: Timestamp,
) -> Result<(), PoolUpdateError> {
    zones::hold_pools(tx).await?;
    expect_empty(tx, pool).await?;
    if !options.dry_run {
        Fence { resource: UPDATE_FENCE, token: options.token }.claim(tx).await?;
        catalog::delete(tx, pool.id, now).await?;
        pools::delete(tx, pool.id).await?;
        options.notices.emit_pool_event(tx, "dns.pool.delete", None, pool, now).await?;
    }
    Ok(())
}

/// Overlays `spec` on the stored pool.
pub(crate) fn merge(spec: &PoolSpec, old: Option<&Pool>, new_id: PoolId, now: Timestamp) -> Pool {
    let id = old.map(|pool| pool.id).or(spec.id).unwrap_or(new_id);
    let base = old.map_or_else(|| Pool::empty(id, spec.name.clone(), now), joining::declared);
    // These IDs apply only to new rows; existing rows keep theirs.
    let declared = Pool {
        name: spec.name.clone(),
        description: spec.description.clone().or(base.description),
        attributes: spec.attributes.clone().unwrap_or(base.attributes),
        ns_records: spec.ns_records.as_ref().map_or(base.ns_records, |list| {
            let new = |ns: &ordain_config::files::pool_file::NsRecordSpec| NsRecord {
                id: NsRecordId::random(),
                hostname: ns.hostname.clone(),
                priority: ns.priority,
            };
            list.iter().map(new).collect()
        }),
        nameservers: spec.nameservers.as_ref().map_or(base.nameservers, |list| {
            let new = |ns: &ordain_config::files::pool_file::NameserverSpec| Nameserver {
                id: NameserverId::random(),
                at: ns.at.clone(),
                tsigkey_id: ns.tsigkey_id,
            };
            list.iter().map(new).collect()
        }),
        targets: spec.targets.as_ref().map_or(base.targets, |list| {
            list.iter().map(ordain_config::files::pool_file::TargetSpec::to_target).collect()
        }),
        also_notifies: spec.also_notifies.as_ref().map_or(base.also_notifies, |list| {
            list.iter().map(|at| AlsoNotify { id: AlsoNotifyId::random(), at: at.clone() }).collect()
        }),
        ..base
    };
    joining::withheld(declared, old)
}

/// Whether two pools are equal apart from IDs, versions, timestamps and any order that is not stored.
pub(crate) fn same(old: &Pool, wanted: &Pool) -> bool {
    let spec = |pool: &Pool| {
        let parts = Pool {
            id: PoolId::DEFAULT,
            version: 0,
            created_at: Timestamp::default(),
            updated_at: None,
            ..pool.clone()
        };
        ordain_config::files::pool_text::print(&[pools::in_order(parts)])
    };
    spec(old) == spec(wanted)
}

/// Writes the pool's NS set to its primary zones, starting past `after`, in at most `max_batches` transactions.
/// Returns the zones that changed.
pub(crate) async fn sync_ns_records(
    store: &Store,
    clock: Clock,
    pool: &Pool,
    fence: Fence,
    mut after: Option<ZoneId>,
    max_batches: usize,
) -> Result<Vec<ZoneId>, PoolUpdateError> {
    let mut changed = Vec::new();
    for _ in 0..max_batches {
        let batch = store.read(|tx| Box::pin(zones::in_pool(tx, pool.id, after, BATCH_SIZE))).await?;
        let now = clock.now();
        changed.extend(store.transact(|tx| Box::pin(sync_batch(tx, pool, &batch, now, fence))).await?);
        let Some(last) = batch.last() else { break };
        after = Some(*last);
    }
    Ok(changed)
}

async fn sync_batch(
    tx: &mut dyn Tx,
    pool: &Pool,
    batch: &[ZoneId],
    now: Timestamp,
    fence: Fence,
) -> Result<Vec<ZoneId>, PoolUpdateError> {
    fence.claim(tx).await?;
    if pool_work::is_unfinished(tx, pool.id, pool.version).await? {
        // The pool may have new name servers, which lack these zones or hold copies from elsewhere. The change may
        // also be what the zones in ERROR are waiting for.
        zones::propagate_again(tx, batch).await?;
    }
    let mut changed = Vec::new();
    for id in batch {
        let Some(zone) = zones::lock(tx, *id).await? else { continue };
        if zone.kind != ZoneKind::Primary || zone.progress.is_deleting() {
            continue;
        }
        let mut writer = ZoneWriter::new(zone);
        if writer.change(now).put_pool_ns(tx, pool).await? {
            let zone = writer.save(tx, now).await?;
            // There is no worker to wake from here, so make the zone due for recovery immediately.
            zones::schedule(tx, zone.id, 0, Timestamp::default()).await?;
            changed.push(zone.id);
        }
    }
    for parent in parents_among(tx, batch).await? {
        delegations::update_within(tx, parent, now).await?;
    }
    match batch.last() {
        Some(last) => {
            let due_at =
                if fence.resource == UPDATE_FENCE { now.plus(pool_work::TAKEOVER_DELAY) } else { now };
            pool_work::advance(tx, pool.id, pool.version, *last, due_at).await?;
        }
        None => pool_work::end(tx, pool.id, pool.version).await?,
    }
    // Check last: an update from before the zones were locked is seen here, and a later one revisits them.
    match pools::version(tx, pool.id).await? {
        Some((_, version)) if version == pool.version => Ok(changed),
        _ => Err(PoolUpdateError::Overtaken { name: pool.name.clone() }),
    }
}
