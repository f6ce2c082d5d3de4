//! Decides which zones leave the cache.
//!
//! Most zones are evicted by the clock algorithm. That would evict a zone which fills most of the cache whenever a few
//! others are loaded, and its queries would time out while it is read again and again. So a large zone stays while it is
//! queried. Like the directory, it leaves the other zones a quarter of the limit, even if the sum exceeds the limit.

use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use ordain_domain::ids::ZoneId;
use parking_lot::MutexGuard;
use tokio::time::Instant;

use super::{Cached, Index, LISTED_MEMORY, ZoneTable};

/// Bounds the memory beyond the limit. Further large zones are evicted like small ones.
const MAX_LARGE_ZONES: usize = 4;
/// A large zone stays for this long after its last query.
const LARGE_ZONE_IDLE_TIME: Duration = Duration::from_secs(60);

/// A loaded zone that takes more than half of the budget.
#[derive(Debug)]
pub(super) struct LargeZone {
    memory: usize,
    /// When it was loaded, or when eviction last found that it had been queried.
    used_at: Instant,
}

impl ZoneTable {
    /// The bytes for loaded zones: what the directory leaves, but at least a quarter of the limit.
    pub(super) fn budget(&self, index: &Index) -> usize {
        self.max_memory.saturating_sub(self.directory_memory(index)).max(self.max_memory / 4)
    }

    pub(super) fn directory_memory(&self, index: &Index) -> usize {
        index.hashes.len() * LISTED_MEMORY + self.filter.memory()
    }

    /// Records whether a zone that now takes `memory` bytes is a large one.
    pub(super) fn classify(&self, index: &mut Index, id: ZoneId, memory: usize) {
        if memory <= self.budget(index) / 2 {
            index.large.remove(&id);
        } else if let Some(large) = index.large.get_mut(&id) {
            large.memory = memory;
        } else if index.large.len() < MAX_LARGE_ZONES {
            index.large.insert(id, LargeZone { memory, used_at: Instant::now() });
        }
    }

    /// Evicts zones until the rest fit. A zone that was queried is spared for one round of the clock.
    pub(super) fn evict(&self, mut index: MutexGuard<'_, Index>) {
        if index.memory <= self.budget(&index) {
            return;
        }
        let mut evicted = Vec::new();
        for id in Vec::from_iter(index.large.keys().copied()) {
            let is_used = self.take_use(&index, id);
            let Some(large) = index.large.get_mut(&id) else { continue };
            if is_used {
                large.used_at = Instant::now();
            } else if large.used_at.elapsed() >= LARGE_ZONE_IDLE_TIME {
                evicted.extend(self.unload(&mut index, id));
            }
        }
        let of_large: usize = index.large.values().map(|large| large.memory).sum();
        let limit = self.budget(&index).max(of_large + self.max_memory / 4);
        for _ in 0..2 * index.loaded.len() {
            if index.memory <= limit {
                break;
            }
            let after = (index.hand.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded);
            index.hand = index.loaded.range(after).next().or_else(|| index.loaded.first()).copied();
            let Some(id) = index.hand else { break };
            if !index.large.contains_key(&id) && !self.take_use(&index, id) {
                evicted.extend(self.unload(&mut index, id));
            }
        }
        // Freeing a large zone takes a while.
        drop(index);
        drop(evicted);
    }

    /// True if a zone was queried since the last call.
    fn take_use(&self, index: &Index, id: ZoneId) -> bool {
        let zone =
            index.hashes.get(&id).and_then(|hash| self.shard(*hash)?.read().get(&(*hash, id))?.clone());
        zone.is_some_and(|zone| zone.is_used.swap(false, Ordering::Relaxed))
    }

    /// Takes a zone out of the cache, unless it is pinned or the newest.
    fn unload(&self, index: &mut Index, id: ZoneId) -> Option<Arc<Cached>> {
        if index.newest == Some(id) || index.pins.contains_key(&id) {
            return None;
        }
        let hash = *index.hashes.get(&id)?;
        self.replace(index, id, hash, None)
    }
}
