//! What a zone's owner should correct although the zone is served.

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::ZoneId;
use ordain_domain::zone::check::Warning;
use ordain_domain::zone::check::changes::Changed;
use ordain_domain::zone::check::zone_dependents::DependentRecord;
use ordain_domain::zone::generation::Generation;
use serde::{Deserialize, Serialize};

use super::Central;
use crate::rpcs;
use crate::transport::Open;

rpcs! { @visibility pub(crate), Central;
    "get_zone_warnings" GetZoneWarnings => Vec<String>,  repeatable;
    "check_zone"        CheckZone       => Open<CheckedPage>, repeatable;
    "check_write"       CheckWrite      => Open<Vec<Warning>>, repeatable;
    "check_merge"       CheckMerge      => Open<Vec<Warning>>, repeatable;
    "find_zone_dependents" FindZoneDependents => Open<ZoneDependents>, repeatable;
}

/// Returns a sentence for each of the first 100 recordsets that a DNAME conflict keeps from being served,
/// for each name server of the pool that the zone contains without its address, and for the first recordsets that it
/// hides in its parent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GetZoneWarnings {
    /// Zone ID.
    pub zone_id: ZoneId,
    /// Limits them to the recordsets at and below this name.
    pub dname: Option<Name>,
}

/// Runs the zone checker on the next recordsets of a zone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CheckZone {
    pub(crate) zone_id: ZoneId,
    /// The `next` of the previous page.
    pub(crate) after: Option<(Name, RecordType)>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CheckedPage {
    pub(crate) warnings: Vec<Warning>,
    /// The last recordset that was checked, unless the zone has no more.
    pub(crate) next: Option<(Name, RecordType)>,
}

/// Finds the records of the project's other zones that depend on names in a zone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FindZoneDependents {
    pub(crate) zone_id: ZoneId,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ZoneDependents {
    /// The first of them.
    pub(crate) records: Vec<DependentRecord>,
    pub(crate) total: usize,
    /// The search has met a bound, so there may be more.
    #[serde(default)]
    pub(crate) is_incomplete: bool,
}

/// Runs the zone checker on changes that were made, or only tried. Returns the warnings, and then the notes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CheckWrite {
    pub(crate) zone_id: ZoneId,
    pub(crate) call: Call,
    pub(crate) changes: Vec<CheckedChange>,
    /// The generation whose journal entries have the earlier records. `None` if those are still stored.
    pub(crate) written_in: Option<Generation>,
}

/// Returns the warnings, and then the notes, about the records of a zone that depend on a planned merge.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CheckMerge {
    pub(crate) zone_id: ZoneId,
    pub(crate) changes: Vec<CheckedChange>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CheckedChange {
    /// `None` if the sender does not know the earlier records.
    pub(crate) before: Option<Vec<String>>,
    pub(crate) after: Changed,
}

/// How a write was made. Only a central of 0.7.0 reads it, and then checks less for a single call.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Call {
    Single,
    ChangeSet,
}
