//! Messages for change sets, zone history and rollback.

use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::ZoneId;
use ordain_domain::page::Page;
use ordain_domain::zone::changeset::{Applied, Item};
use ordain_domain::zone::history::{ChangeFilter, ChangePage, ZoneChange};
use serde::{Deserialize, Serialize};

use super::Central;
use crate::rpcs;

rpcs! { Central;
    "apply_changeset"   ApplyChangeset  => Applied,          once, key = zone_id, together;
    "find_zone_changes" FindZoneChanges => Page<ZoneChange>, repeatable;
    "rollback_zone"     RollbackZone    => Applied,          once, key = zone_id;
}

/// Atomically applies changes to several recordsets of a zone, as one generation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApplyChangeset {
    /// Zone ID.
    pub zone_id: ZoneId,
    /// Precondition: the zone has this serial and no unpublished changes.
    pub if_serial: Option<Serial>,
    /// Report the effects without writing them.
    pub dry_run: bool,
    /// The changes.
    pub items: Vec<Item>,
}

/// Lists a zone's change history.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FindZoneChanges {
    /// Zone ID.
    pub zone_id: ZoneId,
    /// Filter criteria.
    pub filter: ChangeFilter,
    /// Pagination.
    pub page: ChangePage,
}

/// Restores a zone's records to an earlier serial, as a new generation. Skips managed recordsets.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RollbackZone {
    /// Zone ID.
    pub zone_id: ZoneId,
    /// The serial to restore.
    pub serial: Serial,
    /// Report the effects without writing them.
    pub dry_run: bool,
}
