//! The zones whose changes the local copy has yet to write.
//!
//! Invariant: the set is bounded. Its reader learns of an overflow, and then compares all zones.

use std::collections::BTreeMap;

use ordain_domain::ids::ZoneId;
use parking_lot::Mutex;

const MAX_ZONES: usize = 100_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Change {
    Published,
    /// The database has said so, and need not be asked again.
    Deleted,
}

impl Change {
    /// The change that a zone's row shows. A missing zone keeps its place in the directory.
    pub(super) const fn of(is_withheld: bool, is_missing: bool) -> Self {
        if is_withheld && !is_missing { Self::Deleted } else { Self::Published }
    }
}

#[derive(Debug, Default)]
pub(super) struct Changes {
    pub(super) zones: BTreeMap<ZoneId, Change>,
    pub(super) has_overflowed: bool,
}

impl Changes {
    fn insert(&mut self, id: ZoneId, change: Change) {
        if self.zones.len() < MAX_ZONES || self.zones.contains_key(&id) {
            self.zones.insert(id, change);
        } else {
            self.has_overflowed = true;
        }
    }
}

/// Records nothing until it is enabled.
#[derive(Debug, Default)]
pub(super) struct ChangedZones(Mutex<Option<Changes>>);

impl ChangedZones {
    pub(super) fn enable(&self) {
        self.0.lock().get_or_insert_default();
    }

    pub(super) fn record(&self, id: ZoneId, change: Change) {
        if let Some(changes) = self.0.lock().as_mut() {
            changes.insert(id, change);
        }
    }

    /// Records that a zone may have changed, and keeps a deletion that was recorded before.
    pub(super) fn record_unless_known(&self, id: ZoneId) {
        if let Some(changes) = self.0.lock().as_mut().filter(|changes| !changes.zones.contains_key(&id)) {
            changes.insert(id, Change::Published);
        }
    }

    pub(super) fn move_into(&self, target: &mut Changes) {
        let Some(changes) = self.0.lock().as_mut().map(std::mem::take) else { return };
        target.has_overflowed |= changes.has_overflowed;
        for (id, change) in changes.zones {
            target.insert(id, change);
        }
    }
}
