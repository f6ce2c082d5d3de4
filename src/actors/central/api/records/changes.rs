//! Messages for change sets, zone history and rollback.

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::ZoneId;
use ordain_domain::page::Page;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::changeset::{Applied, Item, Reverted};
use ordain_domain::zone::delta::RrSet;
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::history::{Author, ChangeFilter, ChangePage, HistoryItem, RollbackPoint, SetChange};
use serde::{Deserialize, Serialize};

use super::Central;
use crate::rpcs;

rpcs! { Central;
    "apply_changeset"   ApplyChangeset  => Applied,          once, key = zone_id, together;
    "find_zone_changes" FindZoneChanges => Page<ZoneChange>, repeatable;
    "rollback_zone"     RollbackZone    => Applied,          once, key = zone_id;
    "restore_zone"      RestoreZone     => Reverted,         once, key = zone_id;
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

/// Lists what a zone's changes did to its served records. The API of 0.7.0 sends it during an upgrade.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FindZoneChanges {
    /// Zone ID.
    pub zone_id: ZoneId,
    /// Filter criteria.
    pub filter: ChangeFilter,
    /// Pagination.
    pub page: ChangePage,
}

/// A [`HistoryItem`] in the layout that 0.7.0 reads.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ZoneChange {
    generation: Generation,
    serial: Option<Serial>,
    published_at: Option<Timestamp>,
    at: Timestamp,
    author: Author,
    sets: Vec<ChangedSet>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct ChangedSet {
    name: Name,
    kind: RecordType,
    before: Option<RrSet>,
    after: Option<RrSet>,
}

impl ZoneChange {
    pub(crate) fn page_of(page: Page<HistoryItem>) -> Page<Self> {
        let set = |SetChange { name, kind, before, after, .. }| ChangedSet { name, kind, before, after };
        let change = |HistoryItem { generation, serial, published_at, at, author, sets, .. }| Self {
            generation,
            serial,
            published_at,
            at,
            author,
            sets: sets.into_iter().map(set).collect(),
        };
        Page { items: page.items.into_iter().map(change).collect(), total: page.total }
    }
}

/// Restores a zone's TTL and recordsets to an earlier state, as a new generation. Skips managed recordsets.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoreZone {
    /// Zone ID.
    pub zone_id: ZoneId,
    /// The state to restore.
    pub to: RollbackPoint,
    /// Report the effects without writing them.
    pub dry_run: bool,
}

/// A [`RestoreZone`] to a serial. The API of 0.7.0 sends it during an upgrade.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RollbackZone {
    /// Zone ID.
    pub zone_id: ZoneId,
    /// The serial to restore.
    pub serial: Serial,
    /// Report the effects without writing them.
    pub dry_run: bool,
}
