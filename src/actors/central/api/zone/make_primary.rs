//! The message that makes a secondary zone primary.

use ordain_domain::dnssec::move_in::Choices;
use ordain_domain::ids::ZoneId;
use ordain_domain::zone::Zone;
use serde::{Deserialize, Serialize};

use super::Central;
use crate::rpcs;
use crate::transport::Open;

rpcs! { @visibility pub(crate), Central;
    "make_zone_primary" MakeZonePrimary => Open<MadePrimary>, once;
}

/// Turns a secondary zone into a primary one, which is served without a gap.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MakeZonePrimary {
    pub(crate) zone_id: ZoneId,
    /// How the zone is signed from now on, usually with the keys of its master.
    pub(crate) signing: Option<Choices>,
    /// The zone may lose keys that resolvers or its parent need.
    pub(crate) force: bool,
}

/// The primary zone, which is PENDING.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MadePrimary {
    pub(crate) zone: Zone,
    /// What has changed besides the zone's type, and mistakes in its records.
    pub(crate) warnings: Vec<String>,
}
