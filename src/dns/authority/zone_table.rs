//! The table of zones in memory.
//!
//! Invariants:
//! - A reader sees a zone before or after a change, never in between.
//! - The last version put is served, so callers must order their updates.
//! - Among zones with one name, the default pool's is served, or else the one with the lowest id.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::hash::BuildHasher;
use std::sync::Arc;

use parking_lot::RwLock;

use super::unavailable::Missing;
use crate::dns::tsig::Scope;
use crate::dns::wire::QName;
use crate::dns::zone::ZoneData;
use crate::domain::ids::{PoolId, ZoneId};

/// Names are spread over this many locks, so that writers rarely block readers.
const SHARDS: usize = 64;

type Shard = RwLock<HashMap<Box<[u8]>, Vec<Arc<ZoneData>>>>;

/// The zones in memory.
#[derive(Debug)]
pub struct Catalog {
    by_name: Box<[Shard]>,
    by_id: RwLock<HashMap<ZoneId, Arc<ZoneData>>>,
    missing: Missing,
    hasher: std::hash::RandomState,
}

impl Default for Catalog {
    fn default() -> Self {
        Self {
            by_name: (0..SHARDS).map(|_| RwLock::default()).collect(),
            by_id: RwLock::default(),
            missing: Missing::default(),
            hasher: std::hash::RandomState::new(),
        }
    }
}

impl Catalog {
    /// The zones that are unavailable.
    #[must_use]
    pub const fn missing(&self) -> &Missing {
        &self.missing
    }

    /// The closest zone that encloses `name`.
    #[must_use]
    pub fn enclosing(&self, name: &QName) -> Option<Arc<ZoneData>> {
        self.deepest(name, name.labels(), None)
    }

    /// The closest zone in `scope` that encloses `name`.
    #[must_use]
    pub fn enclosing_in(&self, name: &QName, scope: Option<Scope>) -> Option<Arc<ZoneData>> {
        self.deepest(name, name.labels(), scope)
    }

    /// Like [`Self::enclosing_in`], but never a zone called `name` itself: the parent's side of a zone cut.
    #[must_use]
    pub fn above(&self, name: &QName, scope: Option<Scope>) -> Option<Arc<ZoneData>> {
        self.deepest(name, name.labels().checked_sub(1)?, scope)
    }

    fn deepest(&self, name: &QName, labels: usize, scope: Option<Scope>) -> Option<Arc<ZoneData>> {
        (0..=labels).rev().find_map(|labels| self.exactly(name.last(labels), scope))
    }

    /// The zone of exactly this name, given as a key.
    fn exactly(&self, key: &[u8], scope: Option<Scope>) -> Option<Arc<ZoneData>> {
        let shard = self.shard(key)?.read();
        let namesakes = shard.get(key)?;
        let Some(scope) = scope else { return namesakes.first().cloned() };
        namesakes.iter().find(|zone| scope.covers(zone.version().id, zone.version().pool_id)).cloned()
    }

    /// The version of a zone that is in memory.
    #[must_use]
    pub fn zone(&self, id: ZoneId) -> Option<Arc<ZoneData>> {
        self.by_id.read().get(&id).cloned()
    }

    #[must_use]
    pub fn ids(&self) -> Vec<ZoneId> {
        self.by_id.read().keys().copied().collect()
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.by_id.read().len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.by_id.read().is_empty()
    }

    /// Serves this version. It may be older than the current one after a database restore.
    pub fn put(&self, zone: Arc<ZoneData>) {
        let mut by_id = self.by_id.write();
        by_id.insert(zone.version().id, Arc::clone(&zone));
        if let Some(shard) = self.shard(zone.origin_key()) {
            let mut shard = shard.write();
            let namesakes = shard.entry(zone.origin_key().into()).or_default();
            namesakes.retain(|other| other.version().id != zone.version().id);
            namesakes.push(zone);
            namesakes.sort_by_key(|z| (z.version().pool_id != PoolId::DEFAULT, z.version().id));
        }
    }

    /// Stops serving a zone. Returns false if it was not served.
    pub fn remove(&self, id: ZoneId) -> bool {
        let mut by_id = self.by_id.write();
        let Some(zone) = by_id.remove(&id) else { return false };
        if let Some(shard) = self.shard(zone.origin_key()) {
            let mut shard = shard.write();
            if let Entry::Occupied(mut namesakes) = shard.entry(zone.origin_key().into()) {
                namesakes.get_mut().retain(|other| other.version().id != id);
                if namesakes.get().is_empty() {
                    namesakes.remove();
                }
            }
        }
        true
    }

    fn shard(&self, key: &[u8]) -> Option<&Shard> {
        let hash = self.hasher.hash_one(key);
        self.by_name.get(usize::try_from(hash % SHARDS as u64).unwrap_or(0))
    }
}
