//! Caches the latest small change of each zone, for the IXFR requests that follow a NOTIFY.
//!
//! Invariants:
//! - A cached change leads to the version that is in memory or about to be.
//! - The cache is bounded in entries and size; a miss is served from the database.

use std::collections::HashMap;

use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::ZoneId;
use ordain_store::repo::published::Renewal;
use parking_lot::Mutex;

/// The cache is cleared when it is full.
const MAX_ZONES: usize = 1024;
/// Limits per cached change: journal entries, and total octets of their records.
const MAX_ENTRIES: usize = 16;
const MAX_OCTETS: usize = 8192;

/// Each zone's latest change, with the serial it starts from.
#[derive(Debug, Default)]
pub(super) struct IxfrCache(Mutex<HashMap<ZoneId, (Serial, Renewal)>>);

impl IxfrCache {
    /// Stores the change that leads to the version about to be loaded. `None` evicts the zone's entry.
    pub(super) fn set(&self, zone: ZoneId, change: Option<(Serial, Renewal)>) {
        let mut entries = self.0.lock();
        match change {
            Some(change) => {
                if entries.len() >= MAX_ZONES && !entries.contains_key(&zone) {
                    entries.clear();
                }
                entries.insert(zone, change);
            }
            None => drop(entries.remove(&zone)),
        }
    }

    /// Returns the cached change if it starts at `since`.
    pub(super) fn since(&self, zone: ZoneId, since: Serial) -> Option<Renewal> {
        self.0.lock().get(&zone).filter(|(serial, _)| *serial == since).map(|(_, change)| change.clone())
    }
}

/// Returns true if the change is small enough to cache.
pub(super) fn is_small(renewal: &Renewal) -> bool {
    let Some(lines) = &renewal.lines else { return false };
    let sets = lines.iter().flat_map(|line| line.before.iter().chain(&line.after));
    lines.len() <= MAX_ENTRIES
        && sets.flat_map(|set| &set.records).map(String::len).sum::<usize>() <= MAX_OCTETS
}
