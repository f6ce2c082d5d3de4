//! The records of resources that sink handlers manage.

use ordain_domain::dns::name::Name;
use ordain_domain::ids::ZoneId;
use ordain_domain::sink::{Record, ResourceState};
use serde::{Deserialize, Serialize};

use super::Central;
use crate::rpcs;

rpcs! { Central;
    "apply_resources" ApplyResources => Applied, repeatable, key = zone_id;
}

/// Brings the records of resources to the given states, in order and in one transaction. Without states it only checks
/// that the zone can be written. After a timeout, only the first states may have been applied.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApplyResources {
    /// The zone that holds the records.
    pub zone_id: ZoneId,
    /// The states to apply.
    pub states: Vec<ResourceState>,
    /// Seconds for which a resource without records is remembered.
    pub tombstone_ttl: u64,
    /// Reports the outcomes, but changes nothing.
    pub dry_run: bool,
}

/// The reply to [`ApplyResources`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "SinkApplied")]
pub struct Applied {
    /// The zone's name.
    pub zone_name: Name,
    /// One outcome per state, in order.
    pub outcomes: Vec<Outcome>,
}

/// The effect of one state.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "SinkOutcome")]
pub struct Outcome {
    /// The state was ignored, because the resource is deleted or has a newer one.
    pub superseded: bool,
    /// Records added to the zone.
    pub added: Vec<Record>,
    /// Records removed from the zone.
    pub removed: Vec<Record>,
    /// Why records could not be added, with one entry per recordset.
    pub conflicts: Vec<String>,
}
