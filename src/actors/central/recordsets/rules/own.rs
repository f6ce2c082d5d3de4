//! The rules for one write by itself: who may make it, and which names and data it may have.

use ordain_domain::auth::policy::Rule;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::tenancy::quota::Resource;
use ordain_domain::zone::edit;
use ordain_domain::zone::ownership::{Operation, Verdict};
use ordain_domain::zone::record_rules::{Held, check_file_records, check_records};
use ordain_domain::zone::recordset::Recordset;
use ordain_domain::zone::recordset_rules::{PlacementError, check_creatable, check_owner};

use super::{Judge, Source, Write, refused};
use crate::actors::central::error::CentralError;
use crate::actors::central::policy::token_rules::check_write;
use crate::actors::central::zone_access::writable;
use crate::actors::central::zones::admission;
use crate::actors::central::{CentralService, refusals};
use crate::transport::{Cx, Fault, FaultCode};

pub(super) fn token_rules(judge: &Judge<'_>, write: &Write<'_>) -> Result<(), Fault> {
    let set = write.before.as_ref().or(write.after.as_ref());
    // A write to an unknown id has no name to match. It passes here, and the rule `precondition` refuses it.
    let Some((name, kind)) = set.map(|set| (&set.name, set.kind)).or(write.named) else { return Ok(()) };
    check_write(&judge.request.prepared.access, name, kind)
}

pub(super) fn precondition(judge: &Judge<'_>, write: &Write<'_>) -> Result<(), Fault> {
    if write.is_second_creation {
        let name = write.before.as_ref().map(|set| &set.name);
        judge.central.allow_new_recordset(judge.request.cx, judge.zone, name)?;
    }
    write.unmet.clone().map_or(Ok(()), Err)
}

/// Designate reports the deletion of a managed recordset only after the policy, except that of the SOA record.
pub(super) fn protected_recordset(judge: &Judge<'_>, write: &Write<'_>) -> Result<(), Fault> {
    let ranks_later =
        write.after.is_none() && write.before.as_ref().is_some_and(|old| old.kind != RecordType::Soa);
    if ranks_later { Ok(()) } else { managed_recordset(judge, write) }
}

pub(super) fn writable_zone(judge: &Judge<'_>, _: &Write<'_>) -> Result<(), Fault> {
    // Only single calls are checked here. A change set for a zone that is not writable was refused as a whole before
    // validation.
    if judge.request.source == Source::Call { writable(judge.zone) } else { Ok(()) }
}

pub(super) fn policy(judge: &Judge<'_>, write: &Write<'_>) -> Result<(), Fault> {
    let (central, cx, zone) = (judge.central, judge.request.cx, judge.zone);
    let allowed = match write.sides() {
        (None, new) => central
            .allow_new_recordset(cx, zone, new.map(|set| &set.name))
            .and_then(|()| new.map_or(Ok(()), |set| restoration(judge, set))),
        (Some(old), Some(_)) => central.allow_recordset(cx, Rule::UpdateRecordset, zone, old),
        (Some(old), None) => central.allow_recordset(cx, Rule::DeleteRecordset, zone, old),
    };
    allowed.map_err(|fault| match (&fault.message, judge.verdict(write)) {
        (Some(message), Verdict::Foreign(why)) if fault.code == FaultCode::Forbidden => {
            let message = format!("{message}: {}", why.explanation());
            fault.with_message(message)
        }
        _ => fault,
    })
}

/// An undo returns a deleted recordset to its project. A guest may do that only to one that it could have deleted.
fn restoration(judge: &Judge<'_>, set: &Recordset) -> Result<(), Fault> {
    if !judge.editor.is_guest() || set.project_id.as_ref() == judge.editor.project() {
        return Ok(());
    }
    let allowed = judge.central.allow_recordset(judge.request.cx, Rule::DeleteRecordset, judge.zone, set);
    allowed.map_err(|fault| match fault.code {
        FaultCode::Forbidden => fault.with_message(format!(
            "{} {} was a recordset of another project, so a share does not allow restoring it",
            set.name, set.kind
        )),
        _ => fault,
    })
}

pub(super) fn managed_recordset(judge: &Judge<'_>, write: &Write<'_>) -> Result<(), Fault> {
    match judge.verdict(write) {
        Verdict::Refuse(why) => Err(why.into()),
        _ => Ok(()),
    }
}

pub(super) fn new_name(judge: &Judge<'_>, write: &Write<'_>) -> Result<(), Fault> {
    let (None, Some(set)) = write.sides() else { return Ok(()) };
    let checked = match (judge.request.source, set.kind) {
        (Source::Client, kind) => {
            check_creatable(kind, &set.name).and_then(|()| check_owner(kind, &set.name))
        }
        (Source::File, RecordType::Soa) => Err(PlacementError::SoaReserved),
        (Source::File, RecordType::Ns) => check_owner(set.kind, &set.name),
        _ => Ok(()),
    };
    checked.map_err(|error| refused(&error))
}

pub(super) fn minimum_ttl(judge: &Judge<'_>, write: &Write<'_>) -> Result<(), Fault> {
    let (old, Some(new)) = write.sides() else { return Ok(()) };
    Ok(judge.central.recordset_ttl(judge.request.cx, new.ttl, old.and_then(|old| old.ttl))?)
}

/// Protects the apex NS recordset in a change set, before its records are checked. A single call gets the same check
/// among the result rules, because Designate reports the error at that later rank.
pub(super) fn pool_ns(judge: &Judge<'_>, write: &Write<'_>) -> Result<(), Fault> {
    if judge.request.source == Source::Call { Ok(()) } else { judge.check_pool_ns(write) }
}

/// The error lists every invalid record, unless there are more than the quota allows: then none is parsed.
pub(super) fn record_data(judge: &Judge<'_>, write: &Write<'_>) -> Result<(), Fault> {
    let source = judge.request.source;
    let (old, Some(new)) = write.sides() else { return Ok(()) };
    if !matches!(source, Source::Client | Source::File) {
        return Ok(());
    }
    if let Some(quotas) = judge.request.around.quotas.filter(|_| !new.managed) {
        refusals::check_quotas(&quotas, &[(Resource::RecordsetRecords, new.records.len() as u64)])?;
    }
    let held = old.map(|old| old.records.as_slice()).unwrap_or_default();
    let texts = write.given.iter().map(|text| Ok(text.as_str()));
    let checked = match source {
        Source::File => check_file_records(new.kind, &new.name, texts, Held::Records(held)),
        _ => check_records(new.kind, Some(&new.name), texts, Held::Records(held)),
    };
    if !checked.violations.is_empty() {
        return Err(Fault::violations(checked.violations));
    }
    checked.volume.check().map_err(|error| refused(&error))
}

impl Judge<'_> {
    fn verdict(&self, write: &Write<'_>) -> Verdict {
        match write.sides() {
            (Some(old), Some(new)) => self.editor.decide(old, Operation::update(&new.records)),
            (Some(old), None) => self.editor.decide(old, Operation::Delete),
            (None, _) => Verdict::Write,
        }
    }

    /// The pool manages the apex NS recordset even after it was deleted, so only a privileged user may create it.
    pub(super) fn check_pool_ns(&self, write: &Write<'_>) -> Result<(), Fault> {
        let edits_managed = self.request.cx.caller.flags.edit_managed_records;
        match write.sides() {
            (None, Some(set)) if edit::is_pool_ns(self.zone, set) && !edits_managed => {
                Err(write.duplicate_error())
            }
            _ => Ok(()),
        }
    }
}

impl CentralService {
    /// Enforces the minimum TTL, unless the recordset's TTL is unchanged.
    pub(crate) fn recordset_ttl(
        &self,
        cx: &Cx,
        ttl: Option<Ttl>,
        current: Option<Ttl>,
    ) -> Result<(), CentralError> {
        match ttl != current && ttl.is_some_and(|ttl| ttl.seconds() < self.config.min_ttl) {
            true => admission::admissible_ttl(self.config.min_ttl, self.may(cx, Rule::UseLowTtl)?, ttl),
            false => Ok(()),
        }
    }
}
