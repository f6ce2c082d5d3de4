//! The messages that compare a zone with its parent, return what earlier checks have found, or override the check of the
//! parent's DS records.
//!
//! A central of 0.7.0 knows only the plain messages, so `force` has messages of its own.

use ordain_domain::dns::name::Name;
use ordain_domain::dnssec::move_in::Choices;
use ordain_domain::ids::ZoneId;
use ordain_domain::zone::Zone;
use ordain_domain::zone::parent::{LastVerdict, Verdict};
use ordain_domain::zone::task::Task;
use serde::{Deserialize, Serialize};

use super::Central;
use crate::actors::central::api::imports::StartImport;
use crate::actors::central::api::powerdns::CreatePowerdnsZone;
use crate::actors::central::api::signing::{Request, Signing};
use crate::actors::central::api::zones::CreateZone;
use crate::rpcs;
use crate::transport::Open;

rpcs! { @visibility pub(crate), Central;
    "check_delegation" CheckDelegation => Open<Verdict>, repeatable;
    "get_zone_health"  GetZoneHealth   => Open<Vec<ZoneHealth>>, repeatable;
    "may_take_over"    MayTakeOver     => Open<Option<String>>, repeatable;
    "force_create_zone"          ForceCreateZone         => Open<Zone>,    once;
    "force_create_powerdns_zone" ForceCreatePowerdnsZone => (),            once;
    "force_import"               ForceImport             => Open<Task>,    once;
    "force_undelete_zone"        ForceUndeleteZone       => Open<Zone>,    once, key = zone_id;
    "force_key_loss"             ForceKeyLoss            => Open<Signing>, once, key = zone_id;
    "change_signing_at_step"     ChangeSigningAtStep     => Open<Signing>, once, key = zone_id;
}

/// The kind of the conflict with a parent's DS records, which `force` overrides.
pub(crate) const DS_CONFLICT: &str = "parent_ds_conflict";

/// Has a worker ask the parent zone for its NS, glue and DS records.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum CheckDelegation {
    Hosted(ZoneId),
    /// The parent is compared with a zone that has no name servers and no keys.
    BeforeImport(Name),
}

/// Returns the health of zones that the API was allowed to list. Only other services may send it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GetZoneHealth(pub(crate) Vec<ZoneId>);

/// What can take a zone's names off the internet while the zone is ACTIVE.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ZoneHealth {
    pub(crate) zone_id: ZoneId,
    pub(crate) delegation: Option<LastVerdict>,
    pub(crate) has_failing_alias: bool,
}

/// Returns why a name server's copy of the zone from an old primary must not be replaced, or `None` if it may. Only
/// services may send it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MayTakeOver(pub(crate) ZoneId);

/// Creates a zone whatever its parent's DS records name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ForceCreateZone(pub(crate) CreateZone);

/// Like [`ForceCreateZone`], for the PowerDNS API.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ForceCreatePowerdnsZone(pub(crate) CreatePowerdnsZone);

/// Starts an import that ignores the DS records of the zone's parent, and its own for hosted children.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ForceImport {
    pub(crate) import: StartImport,
    /// Set if the zone is signed from its first version on.
    pub(crate) choices: Option<Choices>,
}

/// Brings back a deleted zone whatever its parent's DS records name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ForceUndeleteZone {
    pub(crate) zone_id: ZoneId,
}

/// Gives up the keys that only the name servers have, even if the parent's DS records name them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ForceKeyLoss {
    pub(crate) zone_id: ZoneId,
}

/// Changes the DNSSEC state of a zone, if that waits for the named step.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ChangeSigningAtStep {
    pub(crate) zone_id: ZoneId,
    pub(crate) request: Request,
    pub(crate) step: NamedStep,
    /// The parent is not asked.
    pub(crate) force: bool,
}

/// The step that a confirmation is for. What is `None` matches any step.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct NamedStep {
    /// False if the DS records were removed.
    pub(crate) adds_ds: Option<bool>,
    /// The key that an added DS record names.
    pub(crate) key_tag: Option<u16>,
}
