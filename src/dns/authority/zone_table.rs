//! The directory of all served zones, and the cache of those that are in memory.
//!
//! The directory knows a zone only by its id and a keyed 64-bit hash of its name. A hash collision costs one needless
//! load, because a loaded zone's name is compared.
//!
//! `eviction` keeps the cache within its limit. A lookup skips the zones outside the request's TSIG scope or, if the
//! request is unsigned, outside the visible pools (`domain::pool::visibility`).
//!
//! Invariants:
//! - A reader sees a zone before or after a change, never in between. An evicted zone stays in the directory, so its
//!   parent never answers for it.
//! - The last version put is served, so callers must order their updates.
//! - Among the zones of one name that a request sees, the best ranked pool's is served, or else the one with the
//!   lowest id.
//! - Only large zones, pinned ones and the one stored last can take the cache over its limit.
//! - Lock order: the index, then one shard. Queries take only a shard.
//!
//! A zone counts 96 bytes in the directory. A loaded zone of up to 64 names and 512 records counts about 200 bytes,
//! plus 9 per name, 9 per recordset and 2 per record. A larger one counts about 650, plus 112 per name, 56 per
//! recordset and 2 per record. Names and record data come on top. Loaded zones always get at least a quarter of
//! `max_memory`.

mod eviction;

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::hash::{BuildHasher as _, Hasher as _, RandomState};
use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use ordain_domain::dns::name::Name;
use ordain_domain::ids::{PoolId, ZoneId};
use ordain_domain::pool::visibility::Visibility;
use parking_lot::{Mutex, MutexGuard, RwLock};
use uuid::Uuid;

use self::eviction::LargeZone;
use super::pool_filter::PoolFilter;
use super::unavailable::Missing;
use crate::dns::tsig::Scope;
use crate::dns::wire::QName;
use crate::dns::zone::{StoredZone, ZoneData, ZoneVersion};

/// Names are spread over this many locks, so that writers rarely block readers.
const SHARDS: usize = 256;
/// Bytes per zone in the directory, and in addition per loaded zone.
const LISTED_MEMORY: usize = 96;
const LOADED_MEMORY: usize = 128;

/// Zones by the hash of their name and their id; `None` if not loaded.
type Zones = BTreeMap<(u64, ZoneId), Option<Arc<Cached>>>;
type Shard = RwLock<Zones>;

/// The served zones.
#[derive(Debug)]
pub struct ZoneTable {
    by_name: Box<[Shard]>,
    index: Mutex<Index>,
    /// A bit for each label count that a zone's name has had. Other suffixes of a name need no lookup.
    depths: AtomicU64,
    is_listed: AtomicBool,
    max_memory: usize,
    missing: Missing,
    filter: PoolFilter,
    hasher: RandomState,
}

#[derive(Debug, Default)]
struct Index {
    hashes: BTreeMap<ZoneId, u64>,
    loaded: BTreeSet<ZoneId>,
    /// Of the loaded zones.
    memory: usize,
    large: BTreeMap<ZoneId, LargeZone>,
    pins: HashMap<ZoneId, usize>,
    newest: Option<ZoneId>,
    /// The zone that eviction examined last.
    hand: Option<ZoneId>,
}

/// A loaded zone.
#[derive(Debug)]
pub(crate) struct Cached {
    zone: StoredZone,
    /// Queried since eviction last examined it.
    is_used: AtomicBool,
}

impl Deref for Cached {
    type Target = StoredZone;

    fn deref(&self) -> &StoredZone {
        &self.zone
    }
}

/// Protects zones from eviction until it is dropped.
#[derive(Debug)]
pub(crate) struct Pinned<'c> {
    zone_table: &'c ZoneTable,
    ids: Vec<ZoneId>,
}

/// A table without a memory limit, whose zones are all [put](ZoneTable::put) into it.
impl Default for ZoneTable {
    fn default() -> Self {
        Self { is_listed: AtomicBool::new(true), ..Self::bounded(usize::MAX, Visibility::all()) }
    }
}

impl ZoneTable {
    /// A table of at most `max_memory` bytes, whose directory is incomplete until [`Self::finish_listing`].
    pub(crate) fn bounded(max_memory: usize, visibility: Visibility) -> Self {
        Self {
            by_name: (0..SHARDS).map(|_| RwLock::default()).collect(),
            index: Mutex::default(),
            depths: AtomicU64::new(0),
            is_listed: AtomicBool::new(false),
            max_memory,
            missing: Missing::default(),
            filter: PoolFilter::new(visibility),
            hasher: RandomState::new(),
        }
    }

    /// The zones that are unavailable.
    #[must_use]
    pub const fn missing(&self) -> &Missing {
        &self.missing
    }

    pub(crate) const fn filter(&self) -> &PoolFilter {
        &self.filter
    }

    /// The closest zone that encloses `name`, if it is in memory.
    #[must_use]
    pub fn enclosing(&self, name: &QName) -> Option<Arc<ZoneData>> {
        self.enclosing_in(name, None)
    }

    /// The closest zone in `scope` that encloses `name`, if it is in memory.
    #[must_use]
    pub fn enclosing_in(&self, name: &QName, scope: Option<Scope>) -> Option<Arc<ZoneData>> {
        self.deepest(name, name.labels(), scope).ok()??.unpacked()
    }

    /// Like [`Self::enclosing_in`], but never a zone called `name` itself: the parent's side of a zone cut.
    #[must_use]
    pub fn above(&self, name: &QName, scope: Option<Scope>) -> Option<Arc<ZoneData>> {
        self.deepest(name, name.labels().checked_sub(1)?, scope).ok()??.unpacked()
    }

    /// The closest zone in `scope` that encloses the last `labels` labels of `name`. The error is a zone that must be
    /// loaded to tell.
    pub(crate) fn deepest(
        &self,
        name: &QName,
        labels: usize,
        scope: Option<Scope>,
    ) -> Result<Option<Arc<Cached>>, ZoneId> {
        self.suffixes(name, labels)
            .map(|key| self.exactly(key, scope))
            .find_map(Result::transpose)
            .transpose()
    }

    /// The keys of the last `labels` labels of `name` and of their ancestors that can be zones, longest first.
    fn suffixes<'n>(&self, name: &'n QName, labels: usize) -> impl Iterator<Item = &'n [u8]> + use<'n> {
        let depths = self.depths.load(Ordering::Acquire);
        (0..=labels)
            .rev()
            .filter(move |labels| depths & depth_bit(*labels) != 0)
            .map(|labels| name.last(labels))
    }

    /// The zone of exactly this name, given as a key.
    fn exactly(&self, key: &[u8], scope: Option<Scope>) -> Result<Option<Arc<Cached>>, ZoneId> {
        let hash = self.hash(key);
        let Some(shard) = self.shard(hash).map(RwLock::read) else { return Ok(None) };
        let mut best: Option<(&Arc<Cached>, usize)> = None;
        for (id, pool, zone) in self.same_name_zones(&shard, hash) {
            let Some(rank) = self.filter.rank(scope, id, pool) else { continue };
            let zone = zone.ok_or(id)?;
            // An unused zone of the same name would be evicted, only to be loaded again by the next query.
            if !zone.is_used.load(Ordering::Relaxed) {
                zone.is_used.store(true, Ordering::Relaxed);
            }
            // A zone whose recovery has failed may be listed beside the older zone that it has replaced.
            let replaces =
                |(_, its_pool, serial)| pool == its_pool && zone.identity().2.is_newer_than(serial);
            if zone.view().origin_key() == key
                && best.is_none_or(|(old, other)| rank < other || (rank == other && replaces(old.identity())))
            {
                best = Some((zone, rank));
            }
        }
        // Another pool's copy must not stand in for an expired zone, or name servers would transfer it.
        let is_outranked = |rank| {
            let is_better = |id, pool| self.filter.rank(scope, id, pool).is_some_and(|other| other < rank);
            rank > 0 && self.missing.any_named(key, is_better)
        };
        Ok(best.filter(|(_, rank)| !is_outranked(*rank)).map(|(zone, _)| Arc::clone(zone)))
    }

    /// The zones whose name has this hash, with their pools, and their content if it is loaded.
    fn same_name_zones<'z>(
        &'z self,
        zones: &'z Zones,
        hash: u64,
    ) -> impl Iterator<Item = (ZoneId, PoolId, Option<&'z Arc<Cached>>)> {
        let found = zones.range((hash, Uuid::nil().into())..).take_while(move |(at, _)| at.0 == hash);
        found.map(|((_, id), zone)| match zone {
            Some(zone) => (*id, zone.identity().1, Some(zone)),
            None => (*id, self.filter.pool_of(*id), None),
        })
    }

    /// For each pool, the closest zone in memory that encloses `name`.
    pub(crate) fn enclosing_per_pool(&self, name: &QName) -> Vec<ZoneId> {
        let mut found: Vec<(ZoneId, PoolId, bool)> = Vec::new();
        for key in self.suffixes(name, name.labels()) {
            let hash = self.hash(key);
            let Some(shard) = self.shard(hash).map(RwLock::read) else { continue };
            for (id, pool, zone) in self.same_name_zones(&shard, hash) {
                if !found.iter().any(|(_, other, _)| *other == pool) {
                    found.push((id, pool, zone.is_some()));
                }
            }
        }
        found.into_iter().filter(|(.., is_loaded)| *is_loaded).map(|(id, ..)| id).collect()
    }

    /// The pool of a zone called `name`, if unsigned requests see no zone of that name.
    pub(crate) fn hidden_pool(&self, name: &QName) -> Option<PoolId> {
        let hash = self.hash(name.key());
        let shard = self.shard(hash)?.read();
        let mut hidden = None;
        for (id, pool, _) in self.same_name_zones(&shard, hash) {
            if self.filter.rank(None, id, pool).is_some() {
                return None;
            }
            hidden = Some(pool);
        }
        hidden
    }

    /// The version of a zone that is in memory.
    #[must_use]
    pub fn zone(&self, id: ZoneId) -> Option<Arc<ZoneData>> {
        self.cached(id)?.unpacked()
    }

    /// Like [`Self::zone`], without its records.
    pub(crate) fn version(&self, id: ZoneId) -> Option<ZoneVersion> {
        self.cached(id)?.version()
    }

    pub(crate) fn cached(&self, id: ZoneId) -> Option<Arc<Cached>> {
        let hash = *self.index.lock().hashes.get(&id)?;
        self.shard(hash)?.read().get(&(hash, id))?.clone()
    }

    pub(crate) fn is_loaded(&self, id: ZoneId) -> bool {
        self.index.lock().loaded.contains(&id)
    }

    /// True if a zone is in the directory, but not in memory.
    pub(crate) fn is_evicted(&self, id: ZoneId) -> bool {
        let index = self.index.lock();
        index.hashes.contains_key(&id) && !index.loaded.contains(&id)
    }

    /// The zones in memory, in ascending order.
    #[must_use]
    pub fn ids(&self) -> Vec<ZoneId> {
        self.index.lock().loaded.iter().copied().collect()
    }

    /// The number of zones in memory.
    #[must_use]
    pub fn len(&self) -> usize {
        self.index.lock().loaded.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The number of zones in the directory.
    pub(crate) fn listed(&self) -> usize {
        self.index.lock().hashes.len()
    }

    /// An estimate of the bytes that the directory and the loaded zones take.
    pub(crate) fn memory(&self) -> usize {
        let index = self.index.lock();
        index.memory + self.directory_memory(&index)
    }

    /// True while zones should be loaded ahead of their first query. The last 5 % are left for zones to grow.
    pub(crate) fn has_room(&self) -> bool {
        let index = self.index.lock();
        index.memory < self.budget(&index) / 20 * 19
    }

    /// True once every zone is in the directory, so that a name without an enclosing entry is not ours.
    pub(crate) fn is_listed(&self) -> bool {
        self.is_listed.load(Ordering::Acquire)
    }

    pub(crate) fn finish_listing(&self) {
        self.is_listed.store(true, Ordering::Release);
    }

    /// Makes the directory count as incomplete again.
    pub(crate) fn restart_listing(&self) {
        self.is_listed.store(false, Ordering::Release);
    }

    /// Adds a zone to the directory, unless it is there, and notes its pool.
    pub(crate) fn list(&self, id: ZoneId, pool: PoolId, name: &Name) {
        let hash = self.hash(&name.to_wire().to_ascii_lowercase());
        self.depths.fetch_or(depth_bit(name.label_count()), Ordering::AcqRel);
        let mut index = self.index.lock();
        self.filter.assign(id, pool);
        if !index.hashes.contains_key(&id) {
            self.replace(&mut index, id, hash, None);
        }
    }

    /// Serves this version. It may be older than the current one after a database restore.
    pub fn put(&self, zone: Arc<ZoneData>) {
        self.store(StoredZone::Full(zone));
    }

    /// Like [`Self::put`], for a zone in either form. Evicts other zones if the cache is full.
    pub(crate) fn store(&self, zone: StoredZone) {
        self.store_in(self.index.lock(), zone);
    }

    /// Like [`Self::store`], but only for a zone that is in the directory and not in memory.
    pub(crate) fn store_if_evicted(&self, zone: StoredZone) {
        let (id, ..) = zone.identity();
        let index = self.index.lock();
        if index.hashes.contains_key(&id) && !index.loaded.contains(&id) {
            self.store_in(index, zone);
        }
    }

    fn store_in(&self, mut index: MutexGuard<'_, Index>, zone: StoredZone) {
        let ((id, pool, _), hash) = (zone.identity(), self.hash(zone.view().origin_key()));
        self.depths.fetch_or(depth_bit(zone.view().origin_labels()), Ordering::AcqRel);
        if zone.memory() > self.budget(&index) && !index.loaded.contains(&id) {
            tracing::warn!(zone_id = %id, bytes = zone.memory(), "zone is larger than the cache; raise [mdns] max_memory");
        }
        let zone = Arc::new(Cached { zone, is_used: AtomicBool::new(index.loaded.contains(&id)) });
        self.filter.assign(id, pool);
        let _dropped_without_the_lock = self.replace(&mut index, id, hash, Some(zone));
        index.newest = Some(id);
        self.evict(index);
    }

    /// Stops serving a zone. Returns false if it was not served.
    pub fn remove(&self, id: ZoneId) -> bool {
        self.remove_from(self.index.lock(), id)
    }

    /// Like [`Self::remove`], unless the zone is loaded.
    pub(crate) fn unlist(&self, id: ZoneId) {
        let index = self.index.lock();
        if !index.loaded.contains(&id) {
            self.remove_from(index, id);
        }
    }

    fn remove_from(&self, mut index: MutexGuard<'_, Index>, id: ZoneId) -> bool {
        let Some(hash) = index.hashes.remove(&id) else { return false };
        let old = self.shard(hash).and_then(|shard| shard.write().remove(&(hash, id))).flatten();
        self.filter.forget(id);
        index.large.remove(&id);
        index.loaded.remove(&id);
        index.memory = index.memory.saturating_sub(memory_of(old.as_ref()));
        drop(index);
        true
    }

    pub(crate) fn pin(&self, ids: Vec<ZoneId>) -> Pinned<'_> {
        let mut index = self.index.lock();
        for id in &ids {
            *index.pins.entry(*id).or_default() += 1;
        }
        Pinned { zone_table: self, ids }
    }

    /// Sets a zone's entry and returns the previous version.
    fn replace(
        &self,
        index: &mut Index,
        id: ZoneId,
        hash: u64,
        new: Option<Arc<Cached>>,
    ) -> Option<Arc<Cached>> {
        index.memory += memory_of(new.as_ref());
        self.classify(index, id, memory_of(new.as_ref()));
        if new.is_some() {
            index.loaded.insert(id);
        } else {
            index.loaded.remove(&id);
        }
        let mut old = self.shard(hash)?.write().insert((hash, id), new).flatten();
        if let Some(former) = index.hashes.insert(id, hash).filter(|former| *former != hash) {
            old = self.shard(former)?.write().remove(&(former, id)).flatten();
        }
        index.memory = index.memory.saturating_sub(memory_of(old.as_ref()));
        old
    }

    fn hash(&self, key: &[u8]) -> u64 {
        let mut hasher = self.hasher.build_hasher();
        hasher.write(key);
        hasher.finish()
    }

    fn shard(&self, hash: u64) -> Option<&Shard> {
        self.by_name.get(usize::try_from(hash % SHARDS as u64).unwrap_or(0))
    }
}

impl Drop for Pinned<'_> {
    fn drop(&mut self) {
        let mut index = self.zone_table.index.lock();
        for id in &self.ids {
            if let Entry::Occupied(mut pins) = index.pins.entry(*id) {
                *pins.get_mut() -= 1;
                if *pins.get() == 0 {
                    pins.remove();
                }
            }
        }
        self.zone_table.evict(index);
    }
}

fn memory_of(zone: Option<&Arc<Cached>>) -> usize {
    zone.map_or(0, |zone| LOADED_MEMORY + zone.memory())
}

fn depth_bit(labels: usize) -> u64 {
    1 << labels.min(63)
}
