//! Messages for the PowerDNS API, which names zones instead of identifying them, and reads and writes them whole.

use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::serial::Serial;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::ids::ZoneId;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::ZoneKind;
use ordain_domain::zone::powerdns::patch::RrsetChange;
use ordain_domain::zone::powerdns::{EchoedChanges, EchoedFields};
use serde::{Deserialize, Serialize};

use super::Central;
use crate::actors::central::api::zones::CreateZone;
use crate::rpcs;
use crate::transport::Open;

rpcs! { @visibility pub(crate), Central;
    "find_powerdns_zones"  FindPowerdnsZones  => Vec<ZoneSummary>, repeatable;
    "get_powerdns_zone"    GetPowerdnsZone    => ZoneContent,      repeatable;
    "choose_powerdns_zone" ChoosePowerdnsZone => Open<ZoneSummary>, repeatable;
    "create_powerdns_zone" CreatePowerdnsZone => (),               once;
    "set_echoed_fields"    SetEchoedFields    => (),               once, key = zone_id;
    "patch_rrsets"         PatchRrsets        => (),               once, key = zone_id;
}

/// The kind of the conflict with a zone of the same name whose deletion is pending.
pub(crate) const DELETION_PENDING: &str = "deletion_pending";

/// Lists the caller's zones, one for each name, without catalog zones and those being deleted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FindPowerdnsZones {
    /// Lists only this name.
    pub name: Option<Name>,
}

/// Returns the caller's zone of this name with its newest data, from one snapshot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GetPowerdnsZone {
    pub name: Name,
    pub rrsets: Selection,
}

/// Returns the caller's zone of this name for a write. Refuses a name that could mean several zones.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ChoosePowerdnsZone {
    pub name: Name,
    /// Selects the advice of that refusal, because a token with rules cannot delete a zone.
    pub is_deletion: bool,
}

/// Which recordsets of a zone to return.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Selection {
    Nothing,
    At(Name),
    All,
}

/// Creates a zone with its recordsets, in one transaction.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CreatePowerdnsZone {
    pub zone: CreateZone,
    pub echoed: EchoedFields,
    /// Switches DNSSEC on.
    pub sign: bool,
    pub changes: Vec<RrsetChange>,
}

/// Updates the fields of a zone that are only stored and returned.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SetEchoedFields {
    pub zone_id: ZoneId,
    pub changes: EchoedChanges,
}

/// Applies changes as one change set. What each means for the stored recordset is decided under the zone's lock.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PatchRrsets {
    pub zone_id: ZoneId,
    pub changes: Vec<RrsetChange>,
}

/// A zone without its recordsets.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ZoneSummary {
    pub id: ZoneId,
    pub name: Name,
    pub kind: ZoneKind,
    pub serial: Serial,
    pub masters: Vec<HostPort>,
    /// Signing is switched on.
    pub dnssec: bool,
    pub echoed: EchoedFields,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ZoneContent {
    pub zone: ZoneSummary,
    /// Without empty recordsets, DNSSEC records and the addresses of aliases.
    pub rrsets: Vec<Rrset>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Rrset {
    pub name: Name,
    pub kind: RecordType,
    /// Its own, or else the zone's.
    pub ttl: Ttl,
    /// The stored texts.
    pub records: Vec<String>,
    pub description: Option<String>,
    pub changed_at: Timestamp,
}
