//! The messages that central accepts from a caller whose token has rules.
//!
//! Three short lists say what is open to a token with rules, and all else is closed: the operations marked
//! `within_rules` in the route table, the messages in this file, and the policy rules in
//! `crates/domain/src/auth/restrictions.rs`.
//!
//! Invariant: the gate belongs to the service [`super::Central`], so every route to it has the gate, whatever state is
//! mounted. A message that is not in [`WITHIN_RULES`], such as a new one, is closed to such a caller.

use ordain_domain::auth::identity::CallerFlags;
use ordain_domain::auth::restrictions::BEYOND_RULES;

use super::activity::{FindChanges, FindChangesByOrigin, FindHistory, FindHistoryWithoutKeys};
use super::apex::{GetZoneNs, GetZoneSoa};
use super::changes::{ApplyChangeset, FindZoneChanges};
use super::details::{FindBoundedPage, FindMentions, FindPreviousSerials, FindSigningStates, GetZoneQuotas};
use super::dnssec::FindDnssecEvents;
use super::file_changes::{ApplyFileChanges, ApplyUndo, UndoChange};
use super::lookups::{CancelSearch, FindExactFirst};
use super::outbox::EmitFault;
use super::powerdns::{ChoosePowerdnsZone, FindPowerdnsZones, GetPowerdnsZone, PatchRrsets};
use super::propagation::GetPropagation;
use super::recordsets::{CreateRecordset, DeleteRecordset, FindRecordsets, GetRecordset, UpdateRecordset};
use super::warnings::{CheckMerge, CheckWrite, CheckZone, GetZoneWarnings};
use super::zone_status::GetZoneStatus;
use super::zones::{FindZones, GetZone, GetZoneNameservers};
use crate::transport::{Cx, Fault, Message as _};

/// The messages whose handlers apply a caller's rules. Such a handler gets its zone through `visible`, `lock_visible` or
/// `visible_zone`, limits a list to `rule_zones`, and writes through a change set or after `check_write`.
const WITHIN_RULES: &[&str] = &[
    FindZones::NAME,
    GetZone::NAME,
    GetZoneNameservers::NAME,
    GetZoneSoa::NAME,
    GetZoneNs::NAME,
    FindSigningStates::NAME,
    FindPreviousSerials::NAME,
    GetZoneWarnings::NAME,
    CheckZone::NAME,
    CheckMerge::NAME,
    CheckWrite::NAME,
    GetZoneQuotas::NAME,
    GetPropagation::NAME,
    GetZoneStatus::NAME,
    FindZoneChanges::NAME,
    FindChanges::NAME,
    FindChangesByOrigin::NAME,
    FindHistory::NAME,
    FindHistoryWithoutKeys::NAME,
    FindDnssecEvents::NAME,
    FindRecordsets::NAME,
    FindExactFirst::NAME,
    FindBoundedPage::NAME,
    FindMentions::NAME,
    GetRecordset::NAME,
    CreateRecordset::NAME,
    UpdateRecordset::NAME,
    DeleteRecordset::NAME,
    ApplyChangeset::NAME,
    ApplyFileChanges::NAME,
    ApplyUndo::NAME,
    UndoChange::NAME,
    FindPowerdnsZones::NAME,
    GetPowerdnsZone::NAME,
    ChoosePowerdnsZone::NAME,
    PatchRrsets::NAME,
    // The next two messages need no check of a zone, because they concern only the request that sends them.
    CancelSearch::NAME,
    EmitFault::NAME,
];

/// Refuses a caller with rules if the message is not in [`WITHIN_RULES`], or if the request sets a flag such as
/// `all_projects`.
pub(super) fn admit(cx: &Cx, message: &str) -> Result<(), Fault> {
    let caller = &cx.caller;
    let is_plain =
        caller.flags == CallerFlags::default() && caller.original_project.is_none() && !caller.system;
    match !caller.has_rules() || (is_plain && WITHIN_RULES.contains(&message)) {
        true => Ok(()),
        false => Err(Fault::forbidden("forbidden", BEYOND_RULES)),
    }
}
