//! Recordsets: all records of one name and type.
//!
//! Invariants: records keep their original text and order; status and action are derived from generations and never
//! stored.

use serde::{Deserialize, Serialize};

use super::generation::Generation;
use super::status::{Action, Status};
use crate::domain::dns::name::Name;
use crate::domain::dns::record_type::RecordType;
use crate::domain::dns::ttl::Ttl;
use crate::domain::ids::{ProjectId, RecordsetId, ZoneId};
use crate::domain::time::Timestamp;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recordset {
    pub id: RecordsetId,
    pub zone_id: ZoneId,
    pub zone_name: Name,
    /// The creating project, which may differ from the zone's owner.
    pub project_id: Option<ProjectId>,
    pub name: Name,
    pub kind: RecordType,
    /// `None` means the zone's default.
    pub ttl: Option<Ttl>,
    pub description: Option<String>,
    /// Record data in presentation form, as given.
    pub records: Vec<String>,
    /// True for recordsets that the service manages, such as SOA, apex NS and floating IP PTR.
    pub managed: bool,
    /// The zone generation in which the recordset last changed.
    pub generation: Generation,
    /// The kind of the last change: CREATE or UPDATE.
    pub change: Action,
    /// The action that is still propagating, if any.
    pub action: Action,
    pub status: Status,
    /// The row version, starting at 1.
    pub version: u64,
    pub created_at: Timestamp,
    pub updated_at: Option<Timestamp>,
}

/// A partial update. `None` leaves a field unchanged.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordsetChanges {
    /// `Some(None)` resets the TTL to the zone's default.
    pub ttl: Option<Option<Ttl>>,
    /// `Some(None)` clears the description.
    pub description: Option<Option<String>>,
    pub records: Option<Vec<String>>,
}
