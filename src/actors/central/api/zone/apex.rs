//! Messages for what an owner sets at a zone's apex: the SOA timers, and NS records beyond the pool's.

use ordain_domain::dns::name::Name;
use ordain_domain::ids::ZoneId;
use ordain_domain::zone::SoaTimers;
use ordain_domain::zone::timers::{TimerChanges, TimerLimits};
use serde::{Deserialize, Serialize};

use super::Central;
use crate::rpcs;

rpcs! { @visibility pub(crate), Central;
    "get_zone_soa"    GetZoneSoa    => ZoneSoa, repeatable;
    "update_zone_soa" UpdateZoneSoa => ZoneSoa, once, key = zone_id;
    "get_zone_ns"     GetZoneNs     => ZoneNs,  repeatable;
    "update_zone_ns"  UpdateZoneNs  => ZoneNs,  once, key = zone_id;
}

/// Returns a zone's SOA timers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GetZoneSoa {
    /// Zone ID.
    pub zone_id: ZoneId,
}

/// Changes the SOA timers of a primary zone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateZoneSoa {
    /// Zone ID.
    pub zone_id: ZoneId,
    /// The timers to set.
    pub changes: TimerChanges,
}

/// Returns the NS records at a zone's apex.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GetZoneNs {
    /// Zone ID.
    pub zone_id: ZoneId,
}

/// Replaces the name servers that a primary zone adds to its pool's.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct UpdateZoneNs {
    /// Zone ID.
    pub zone_id: ZoneId,
    /// Their names.
    pub extra: Vec<Name>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ZoneSoa {
    pub timers: SoaTimers,
    pub negative_ttl: u32,
    /// What the caller may set.
    pub limits: TimerLimits,
    pub is_pending: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ZoneNs {
    /// The stored NS recordset.
    pub records: Vec<String>,
    pub pool: Vec<String>,
    pub extra: Vec<Name>,
    /// The addresses of the name servers inside the zone.
    pub glue: Vec<(Name, Vec<String>)>,
    /// The caller may add names.
    pub may_add: bool,
    pub warnings: Vec<String>,
    pub is_pending: bool,
}
