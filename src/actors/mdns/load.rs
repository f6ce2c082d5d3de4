//! Loads published zones into memory.
//!
//! Invariants:
//! - Loads of one zone are serialized and each reads one snapshot, so memory never moves to an older version.
//! - A version enters memory only once it is durable, so that a power cut takes back no serial that was served.
//! - A zone that cannot be served is not in memory.
//! - After a restore, an equal serial and generation prove nothing about the zones that were loaded before.
//! - The cost of an update is proportional to the change, not to the zone.
//! - Lock order: the zone lock is taken before a permit, never while holding one.

use std::collections::hash_map::Entry;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use futures::stream::{StreamExt as _, TryStreamExt as _};
use ordain_domain::dns::name::Name;
use ordain_domain::ids::ZoneId;
use ordain_domain::zone::generation::Generation;
use ordain_store::repo::published::{self, PublishedZone};
use ordain_store::{Store, StoreError, Tx};
use parking_lot::Mutex;
use tokio::sync::{Mutex as AsyncMutex, Semaphore};

use super::batched_loads::{InitialLoads, UpdateLoads};
use super::build::build_zone;
use super::changed_zones::{Change, ChangedZones};
use super::comparison::{Comparison, LoadMethod, compare, compare_and_read};
use super::ixfr_cache::IxfrCache;
use super::pools::{PoolRule, PoolWatcher};
use super::read;
use crate::dns::authority::zone_table::ZoneTable;
use crate::dns::wire::QName;
use crate::dns::zone::{StoredZone, ZoneData};

const MAX_CONCURRENT_LOADS: usize = 4;
/// Background loads take fewer than all permits, so that some are left for the zones that queries wait for.
const MAX_BACKGROUND_LOADS: usize = 2;
/// Number of striped zone locks.
const LOCK_STRIPES: usize = 256;
/// Zones per batched read, and the most recordsets that a zone in a batch may have.
pub(super) const MAX_BATCH_SIZE: usize = 250;
pub(super) const MAX_BATCHED_RECORDSETS: u32 = 5000;
const MIN_BATCH_SIZE: usize = 4;
/// Larger changes are not read together with those of other zones.
const MAX_BATCHED_ENTRIES: u64 = 256;

#[derive(Debug)]
pub(super) struct Loader {
    store: Store,
    zone_table: Arc<ZoneTable>,
    /// False to load only the SOA records.
    whole: bool,
    /// Striped by zone id. Each lock counts the loads done under it.
    zone_locks: Box<[AsyncMutex<u64>]>,
    permits: Semaphore,
    ixfr_cache: Arc<IxfrCache>,
    counts: Mutex<LoadCounts>,
    initial_loads: InitialLoads,
    update_loads: UpdateLoads,
    /// The zones that were loaded before the last restore or recheck.
    distrusted: Mutex<HashSet<ZoneId>>,
    /// The zones that come from the local copy, and are not read from the database.
    held: Mutex<HashSet<ZoneId>>,
    pools: PoolWatcher,
    changed: ChangedZones,
}

/// Number of zone loads, by method.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct LoadCounts {
    pub(super) in_full: u64,
    pub(super) by_journal: u64,
    pub(super) batched: u64,
    /// Reads that updated zones together. Those zones also count in `by_journal`.
    pub(super) update_batches: u64,
}

/// The version for which a zone is loaded.
#[derive(Debug, Clone)]
pub(super) enum Wanted {
    /// Whatever the database has now.
    Latest,
    AtLeast(Generation),
    Exactly(PublishedZone),
}

/// A zone whose in-memory version differs from the published one.
#[derive(Debug)]
pub(super) struct Stale {
    pub(super) id: ZoneId,
    published: Option<PublishedZone>,
}

impl Loader {
    pub(super) fn new(store: Store, zone_table: Arc<ZoneTable>, whole: bool, pools: PoolRule) -> Self {
        Self {
            store,
            zone_table,
            whole,
            zone_locks: (0..LOCK_STRIPES).map(|_| AsyncMutex::new(0)).collect(),
            permits: Semaphore::new(MAX_CONCURRENT_LOADS),
            ixfr_cache: Arc::default(),
            counts: Mutex::default(),
            initial_loads: InitialLoads::default(),
            update_loads: UpdateLoads::default(),
            distrusted: Mutex::default(),
            held: Mutex::default(),
            pools: PoolWatcher::new(pools),
            changed: ChangedZones::default(),
        }
    }

    pub(super) const fn store(&self) -> &Store {
        &self.store
    }

    pub(super) const fn zone_table(&self) -> &Arc<ZoneTable> {
        &self.zone_table
    }

    pub(super) const fn ixfr_cache(&self) -> &Arc<IxfrCache> {
        &self.ixfr_cache
    }

    pub(super) const fn changed(&self) -> &ChangedZones {
        &self.changed
    }

    pub(super) const fn is_whole(&self) -> bool {
        self.whole
    }

    /// Has each zone in memory read in full at its next check. It is served until then.
    pub(super) fn distrust_all(&self) {
        *self.distrusted.lock() = self.zone_table.ids().into_iter().collect();
    }

    /// Like [`Self::distrust_all`], for those of these zones that are in memory.
    pub(super) fn distrust(&self, ids: &[ZoneId]) {
        self.distrusted.lock().extend(ids.iter().filter(|id| self.zone_table.is_loaded(**id)));
    }

    pub(super) fn is_trusted(&self, id: ZoneId) -> bool {
        !self.distrusted.lock().contains(&id)
    }

    pub(super) const fn held(&self) -> &Mutex<HashSet<ZoneId>> {
        &self.held
    }

    pub(super) fn is_held(&self, id: ZoneId) -> bool {
        self.held.lock().contains(&id)
    }

    /// Serves this version of the local copy, whatever the database has, until the zone leaves [`Self::held`].
    pub(super) async fn hold(&self, zone: ZoneData) {
        let version = zone.version();
        let Some(zone_lock) = self.zone_lock(version.id) else { return };
        let mut loads = zone_lock.lock().await;
        *loads += 1;
        self.held.lock().insert(version.id);
        self.ixfr_cache.set(version.id, None);
        self.zone_table.missing().set(version.id, version.pool_id, &version.origin, false);
        self.zone_table.store(StoredZone::compact(zone));
    }

    /// Updates which pools unsigned requests see.
    pub(super) async fn refresh_pools(&self) -> Result<(), StoreError> {
        self.pools.refresh(&self.store, &self.zone_table).await
    }

    #[cfg(test)]
    pub(super) fn counts(&self) -> LoadCounts {
        *self.counts.lock()
    }

    #[cfg(test)]
    pub(super) async fn load(self: &Arc<Self>, id: ZoneId) -> Result<(), StoreError> {
        self.load_since(id, None).await
    }

    /// Loads a zone, unless memory already has generation `published` or a newer one.
    pub(super) async fn load_since(
        self: &Arc<Self>,
        id: ZoneId,
        published: Option<Generation>,
    ) -> Result<(), StoreError> {
        self.load_wanted(id, published.map_or(Wanted::Latest, Wanted::AtLeast)).await
    }

    /// Loads a stale zone, unless memory has caught up in the meantime. An evicted zone is left to the request
    /// that needs it, which loads it within its own share.
    pub(super) async fn load_stale(self: &Arc<Self>, stale: &Stale) -> Result<(), StoreError> {
        if let Some(zone) = stale.published.as_ref().filter(|zone| !zone.withheld)
            && self.zone_table.is_evicted(zone.id)
            && let Some(zone_lock) = self.zone_lock(zone.id)
        {
            let mut loads = zone_lock.lock().await;
            if self.zone_table.is_evicted(zone.id) && !self.is_held(zone.id) {
                // Raising the count makes a batch that was read earlier discard its older version of this zone.
                *loads += 1;
                self.zone_table.list(zone.id, zone.pool_id, &zone.name);
                return Ok(());
            }
        }
        self.load_wanted(stale.id, stale.published.clone().map_or(Wanted::Latest, Wanted::Exactly)).await
    }

    /// Returns true if memory has the wanted version, so that nothing needs to be read.
    pub(super) fn has(&self, id: ZoneId, wanted: &Wanted) -> bool {
        match wanted {
            Wanted::Latest => false,
            Wanted::AtLeast(generation) => {
                self.zone_table.version(id).is_some_and(|version| version.generation >= *generation)
                    && self.is_trusted(id)
            }
            Wanted::Exactly(zone) => self.is_current(zone),
        }
    }

    async fn load_wanted(self: &Arc<Self>, id: ZoneId, wanted: Wanted) -> Result<(), StoreError> {
        let is_done = self.has(id, &wanted)
            || match self.zone_table.is_loaded(id) {
                true => self.whole && self.update_loads.load(self, id, wanted.clone()).await,
                false => self.initial_loads.load(self, id).await?,
            };
        if is_done || self.has(id, &wanted) {
            // A batch of initial loads records nothing, because most of those only fill the cache.
            self.changed.record_unless_known(id);
            return Ok(());
        }
        // Another load may complete it while this one waits for the zone lock.
        self.load_single(id, || self.has(id, &wanted)).await
    }

    pub(super) async fn load_single(
        &self,
        id: ZoneId,
        is_done: impl Fn() -> bool + Send,
    ) -> Result<(), StoreError> {
        let mut zone_lock = match self.zone_lock(id) {
            Some(zone_lock) => Some(zone_lock.lock().await),
            None => None,
        };
        if is_done() || self.is_held(id) {
            return Ok(());
        }
        if let Some(loads) = zone_lock.as_deref_mut() {
            *loads += 1;
        }
        let _permit = self.permits.acquire().await;
        let is_trusted = self.is_trusted(id);
        let known = self.zone_table.zone(id).filter(|_| is_trusted);
        let seen =
            self.store.read(|tx| Box::pin(compare_and_read(tx, id, known.as_deref(), self.whole))).await?;
        self.store.wait_for_syncs().await;
        self.apply(id, seen);
        if !is_trusted {
            self.distrusted.lock().remove(&id);
        }
        Ok(())
    }

    /// Updates zones from their journals, with one read. Returns those that are now current. It leaves out a zone whose
    /// lock is taken, so that it waits for no large load.
    pub(super) async fn update_batch(&self, ids: BTreeSet<ZoneId>) -> Result<BTreeSet<ZoneId>, StoreError> {
        let (mut zone_locks, mut known) = (HashMap::new(), Vec::new());
        for id in ids {
            if let Entry::Vacant(stripe) = zone_locks.entry(stripe_of(id)) {
                let Some(Ok(loads)) = self.zone_lock(id).map(AsyncMutex::try_lock) else { continue };
                **stripe.insert(loads) += 1;
            }
            known.extend(self.zone_table.zone(id).filter(|_| self.is_trusted(id) && !self.is_held(id)));
        }
        let mut updated = BTreeSet::new();
        if known.is_empty() {
            return Ok(updated);
        }
        let _permit = self.permits.acquire().await;
        let versions =
            known.iter().map(|zone| zone.version()).map(|old| (old.id, old.serial, old.generation));
        let versions = &versions.collect::<Vec<_>>();
        let renewals =
            self.store.read(|tx| Box::pin(published::since_all(tx, versions, MAX_BATCHED_ENTRIES))).await?;
        self.store.wait_for_syncs().await;
        self.counts.lock().update_batches += 1;
        for (zone, renewal) in known.iter().zip(renewals) {
            if let Some(seen) = compare(zone, renewal, self.whole) {
                self.apply(zone.version().id, seen);
                updated.insert(zone.version().id);
            }
        }
        Ok(updated)
    }

    /// Changes memory to what was read. The caller has held the zone's lock since before the read.
    fn apply(&self, id: ZoneId, seen: Comparison) {
        match seen {
            Comparison::Unchanged => {}
            Comparison::NotServed(zone) => {
                // The zone is marked as missing before it is removed. Otherwise a parent zone would briefly return
                // NXDOMAIN for its names.
                if let Some(zone) = &zone {
                    self.zone_table.missing().set(id, zone.pool_id, &zone.name, zone.missing);
                }
                self.ixfr_cache.set(id, None);
                if self.zone_table.remove(id) {
                    tracing::debug!(zone_id = %id, "zone withdrawn");
                }
                match zone {
                    Some(zone) => self.changed.record(id, Change::of(zone.withheld, zone.missing)),
                    None => self.changed.record_unless_known(id),
                }
            }
            Comparison::Changed(zone, method) => {
                let version = zone.version();
                tracing::debug!(zone = %version.origin, serial = %version.serial, records = zone.records(), "zone loaded");
                let cached_change = match method {
                    LoadMethod::InFull => {
                        self.counts.lock().in_full += 1;
                        None
                    }
                    LoadMethod::ByJournal(cached_change) => {
                        self.counts.lock().by_journal += 1;
                        cached_change
                    }
                };
                self.ixfr_cache.set(id, cached_change);
                self.zone_table.store(StoredZone::compact(*zone));
                self.changed.record(id, Change::Published);
            }
        }
    }

    /// Updates the zones that are in memory, and loads the others, small ones in batches, while the cache has room.
    pub(super) async fn load_all(&self, ids: Vec<ZoneId>) -> Result<(), StoreError> {
        let (known, mut new): (Vec<_>, Vec<_>) =
            ids.into_iter().partition(|id| self.zone_table.is_loaded(*id));
        let updates = futures::stream::iter(known.into_iter().map(|id| self.load_single(id, || false)));
        updates.buffer_unordered(MAX_CONCURRENT_LOADS).try_collect::<()>().await?;
        if new.len() >= MIN_BATCH_SIZE {
            let batches: Vec<Vec<ZoneId>> = new.chunks(MAX_BATCH_SIZE).map(<[_]>::to_vec).collect();
            let batches = batches.into_iter().take_while(|_| self.zone_table.has_room());
            let batches = futures::stream::iter(batches.map(|batch| self.load_batch(batch)));
            new = batches.buffer_unordered(MAX_BACKGROUND_LOADS).try_concat().await?;
        }
        let is_full = |id| !self.zone_table.has_room() && !self.zone_table.is_loaded(id);
        let loads =
            futures::stream::iter(new.into_iter().map(|id| self.load_single(id, move || is_full(id))));
        loads.buffer_unordered(MAX_BACKGROUND_LOADS).try_collect::<()>().await
    }

    /// Loads zones with one read. Returns those that must be loaded individually.
    pub(super) async fn load_batch(&self, ids: Vec<ZoneId>) -> Result<Vec<ZoneId>, StoreError> {
        // The zones are pinned against eviction. Otherwise a newer version could be loaded and evicted during this
        // read, and the older one would then take its place unnoticed.
        let _pinned = self.zone_table.pin(ids.clone());
        let mut before = HashMap::with_capacity(ids.len());
        for id in &ids {
            if let Some(zone_lock) = self.zone_lock(*id) {
                before.insert(*id, *zone_lock.lock().await);
            }
        }
        let wanted = ids.as_slice();
        let permit = self.permits.acquire().await;
        let found =
            self.store.read(|tx| Box::pin(published::small(tx, wanted, MAX_BATCHED_RECORDSETS))).await?;
        // Lock order: holders of a zone lock wait for permits, so release the permit first.
        drop(permit);
        self.store.wait_for_syncs().await;
        let mut rest: BTreeSet<ZoneId> = ids.into_iter().collect();
        for (zone, sets) in found {
            let id = zone.id;
            let Some(data) = build_zone(zone, sets, self.whole) else { continue };
            let Some(zone_lock) = self.zone_lock(id) else { continue };
            let loads = zone_lock.lock().await;
            // A concurrent load may have seen a newer version or a withdrawal.
            if before.get(&id) == Some(&*loads) && !self.zone_table.is_loaded(id) && !self.is_held(id) {
                self.ixfr_cache.set(id, None);
                self.zone_table.store(StoredZone::compact(data));
                self.counts.lock().batched += 1;
                rest.remove(&id);
            }
        }
        Ok(rest.into_iter().collect())
    }

    fn zone_lock(&self, id: ZoneId) -> Option<&AsyncMutex<u64>> {
        self.zone_locks.get(stripe_of(id))
    }

    /// Returns, for each name, the stale zones that affect its answer.
    pub(super) async fn stale(&self, names: &[QName]) -> Result<Vec<Vec<Stale>>, StoreError> {
        let visibility = &self.zone_table.filter().visibility();
        let (stale, has_new_pool) = self
            .store
            .read(|tx| {
                Box::pin(async move {
                    let read: Vec<Option<Name>> = names
                        .iter()
                        .map(|name| Name::from_wire(name.key()).ok().map(|(name, _)| name))
                        .collect();
                    let valid: Vec<Name> = read.iter().flatten().cloned().collect();
                    tx.expect_one();
                    let found = published::find_all(tx, &valid).await?;
                    let has_new_pool =
                        found.iter().flatten().any(|zone| visibility.is_undecided(zone.pool_id));
                    let mut found = found.into_iter();
                    let published =
                        read.iter().map(|name| name.as_ref().and_then(|_| found.next()).unwrap_or_default());
                    let names = names.iter().zip(published).collect();
                    Ok::<_, StoreError>((self.stale_of(tx, names).await?, has_new_pool))
                })
            })
            .await?;
        // A worker may poll for the first zone of a pool before the follower has seen the pool.
        if has_new_pool {
            self.refresh_pools().await?;
        }
        Ok(stale)
    }

    /// Returns, for each name, the stale zones among those published at it and the enclosing zones in memory.
    async fn stale_of(
        &self,
        tx: &mut dyn Tx,
        names: Vec<(&QName, Vec<PublishedZone>)>,
    ) -> Result<Vec<Vec<Stale>>, StoreError> {
        // A negative answer carries the enclosing zone's serial, and that zone may have been deleted.
        let enclosing = |(qname, published): &(&QName, Vec<PublishedZone>)| {
            let mut ids = self.zone_table.enclosing_per_pool(qname);
            ids.retain(|id| !published.iter().any(|zone| zone.id == *id));
            ids
        };
        let enclosing: Vec<Vec<ZoneId>> = names.iter().map(enclosing).collect();
        let found = published::by_ids(tx, &enclosing.iter().flatten().copied().collect()).await?;
        let stale = names.into_iter().zip(enclosing).map(|((_, published), enclosing)| {
            let named = published.into_iter().map(|zone| Stale { id: zone.id, published: Some(zone) });
            let above = enclosing.into_iter().map(|id| Stale { id, published: found.get(&id).cloned() });
            let is_current =
                |stale: &Stale| stale.published.as_ref().is_some_and(|zone| self.is_current(zone));
            named.chain(above).filter(|stale| !is_current(stale) && !self.is_held(stale.id)).collect()
        });
        Ok(stale.collect())
    }

    /// Returns true if memory has exactly the published version, or nothing if the zone must not be served.
    pub(super) fn is_current(&self, zone: &PublishedZone) -> bool {
        self.zone_table.version(zone.id) == read::version(zone.clone()) && self.is_trusted(zone.id)
    }
}

fn stripe_of(id: ZoneId) -> usize {
    usize::try_from(id.uuid().as_u128() % LOCK_STRIPES as u128).unwrap_or(0)
}
