//! Recordsets: all records of one name and type.
//!
//! Invariants: records keep their original text and order; status and action are derived from generations and never
//! stored.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::Zone;
use super::generation::Generation;
pub use super::ownership::Source;
use super::status::{Action, Status};
use crate::dns::name::Name;
use crate::dns::record_type::RecordType;
use crate::dns::ttl::Ttl;
use crate::ids::{ProjectId, RecordsetId, ZoneId};
use crate::time::Timestamp;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
// The derived code becomes inherent functions, which the impls below call.
#[serde(remote = "Self")]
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
    /// For the ownership rule. It is not encoded, because the layout of messages and stored outcomes is fixed.
    #[serde(skip)]
    pub source: Source,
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

impl Recordset {
    /// A new recordset without records, which belongs to the zone's project.
    pub fn empty(id: RecordsetId, zone: &Zone, name: Name, kind: RecordType, now: Timestamp) -> Self {
        Self {
            id,
            zone_id: zone.id,
            zone_name: zone.name.clone(),
            project_id: zone.project_id.clone(),
            name,
            kind,
            ttl: None,
            description: None,
            records: Vec::new(),
            managed: false,
            source: Source::default(),
            generation: zone.progress.generation,
            change: Action::Create,
            action: Action::None,
            status: Status::Active,
            version: 1,
            created_at: now,
            updated_at: None,
        }
    }

    /// Like [`Self::empty`], for a recordset that the service manages.
    pub fn managed(zone: &Zone, name: Name, kind: RecordType, now: Timestamp) -> Self {
        Self { managed: true, ..Self::empty(RecordsetId::made_at(now), zone, name, kind, now) }
    }
}

impl Serialize for Recordset {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Self::serialize(self, serializer)
    }
}

impl<'de> Deserialize<'de> for Recordset {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let set = Self::deserialize(deserializer)?;
        Ok(Self { source: Source::of_decoded(&set), ..set })
    }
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
