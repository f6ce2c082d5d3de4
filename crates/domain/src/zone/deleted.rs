//! Zones that are deleted and not yet purged.

use serde::{Deserialize, Serialize};

use super::Zone;
use crate::time::Timestamp;

/// A zone that can be undeleted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeletedZone {
    pub zone: Zone,
    /// When the name servers confirmed the deletion.
    pub deleted_at: Timestamp,
}

/// The recordsets that a deleted zone still has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Contents {
    pub recordsets: u64,
    /// The number of records in the largest unmanaged recordset.
    pub largest_set: u64,
}

impl Contents {
    /// True if the purge has not begun. It resets the zone's count, but that of release 0.2.0 only deletes rows.
    pub const fn are_complete(self, zone: &Zone) -> bool {
        zone.recordset_count > 0 && self.recordsets >= zone.recordset_count
    }
}

impl DeletedZone {
    /// True if the zone was deleted without being removed from its name servers.
    pub fn is_abandoned(&self) -> bool {
        self.zone.progress.propagated < self.zone.progress.generation
    }
}
