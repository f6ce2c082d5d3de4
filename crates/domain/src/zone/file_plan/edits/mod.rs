//! Plans that start from a zone's own records: merging a snippet, replacing a value, copying a zone and undoing a change.
//!
//! Invariants:
//! - After a plan is applied, the same edit has no differences.
//! - A managed recordset is changed only if the owner declares one that may replace it.
//! - A record that stays keeps its text.
//! - An edit with an error has no plan. What a change set refuses is left to its dry run.

mod copy;
mod merge;
mod policies;
pub mod snippet;
#[cfg(test)]
mod tests;
mod undo;

use std::collections::HashSet;

pub use self::copy::copy;
pub use self::merge::{MergeOptions, merge};
pub use self::undo::Undo;
use super::{Content, Current, Difference, Plan, is_users};
use crate::dns::name::Name;
use crate::dns::rdata::RData;
use crate::dns::record_type::RecordType;
use crate::dns::ttl::Ttl;
use crate::dns::zonefile::{Finding, read_stored, to_text};
use crate::ids::ProjectId;
use crate::zone::check::changes::Changed;
use crate::zone::check::{Remark, Warning};
use crate::zone::mention::{self, Match, Mention, distinct};
use crate::zone::ownership::{Editor, Operation, Refusal, Verdict};
use crate::zone::recordset::Recordset;

/// Replaces an address or a host name in the recordsets of `project`. Every other place that has it gets a remark.
pub fn replace<'a>(
    current: &'a Current,
    project: Option<&ProjectId>,
    old: &Mention,
    new: &Mention,
) -> Plan<'a> {
    let mut plan = Plan::default();
    for set in &current.sets {
        let Recordset { name, kind, .. } = set;
        let records = rewritten(set, |seen| (seen == old).then(|| new.clone()));
        if let Some(data) = data_of(*kind, &records).find(|data| old.find_in(data) == Some(Match::InNetwork))
        {
            let (remark, effect) = if new.find_in(&data).is_some() {
                (Remark::WithinNetwork, String::from("the network is not changed"))
            } else {
                (Remark::LeavesNetwork, format!("the network is not changed, and does not allow {new}"))
            };
            plan.remark(remark, format!("{name} {kind} has a network that contains {old}; {effect}"));
        }
        if have_same_data(*kind, &records, &set.records) {
            continue;
        }
        // A replacement declares no recordset, so it may change only those that it could delete.
        if let Some((why, _)) = protection(current, project, set, Operation::Delete) {
            plan.remark(Remark::NotReplaced, format!("{name} {kind} keeps {old}, because {why}"));
            plan.left_alone += 1;
        } else {
            plan.put(name, *kind, Some(set), Some(Content::of(set.ttl, records)));
        }
    }
    plan.sorted()
}

impl Content {
    const fn of(ttl: Option<Ttl>, records: Vec<String>) -> Self {
        Self { ttl, records, lines: Vec::new(), description: None, restored_description: None }
    }
}

impl<'a> Plan<'a> {
    /// Each recordset that would change, after its present records.
    pub fn changes(&self) -> impl Iterator<Item = (&'a [String], Changed)> {
        self.differences.iter().map(|Difference { name, kind, old, new }| {
            let records = new.as_ref().map(|new| new.records.clone()).unwrap_or_default();
            let description = old.and_then(|old| old.description.clone());
            let before = old.map(|old| old.records.as_slice()).unwrap_or_default();
            (before, Changed::planned(name.clone(), *kind, records, description))
        })
    }

    /// Adds warnings and notes of the zone checker.
    pub fn add_remarks(&mut self, remarks: impl IntoIterator<Item = Warning>) {
        for remark in remarks {
            let list = if remark.is_note() { &mut self.notes } else { &mut self.warnings };
            list.add(None, remark.to_string());
        }
    }

    fn put(&mut self, name: &Name, kind: RecordType, old: Option<&'a Recordset>, new: Option<Content>) {
        let difference = Difference { name: name.clone(), kind, old, new };
        *self.counts.entry(difference.step()).or_default() += 1;
        self.differences.push(difference);
    }

    fn remark(&mut self, remark: Remark, message: String) {
        let list = if remark.is_note() { &mut self.notes } else { &mut self.warnings };
        list.add(None, message);
    }

    fn sorted(mut self) -> Self {
        self.differences.sort_by_cached_key(|one| {
            (one.new.is_some(), one.old.is_none(), one.name.clone(), one.kind.number())
        });
        self
    }
}

/// Why an edit for `project` may not change a recordset, if it may not.
fn protection(
    current: &Current,
    project: Option<&ProjectId>,
    set: &Recordset,
    operation: Operation,
) -> Option<(&'static str, Refusal)> {
    match Editor::for_project(project, &current.zone).decide(set, operation) {
        Verdict::Refuse(refusal) => Some(("the service manages it", refusal)),
        Verdict::Foreign(refusal) => Some(("another project owns it", refusal)),
        Verdict::Write | Verdict::TakeOver | Verdict::Ignore => None,
    }
}

/// The records of a recordset, with the values that `substitute` replaces.
fn rewritten(set: &Recordset, mut substitute: impl FnMut(&Mention) -> Option<Mention>) -> Vec<String> {
    let records = set.records.iter().map(|text| {
        let new = read_stored(set.kind, text)
            .ok()
            .and_then(|data| mention::rewrite(&data, &mut |_, seen| substitute(seen)));
        new.map_or_else(|| text.clone(), |data| to_text(&data))
    });
    distinct(records.collect(), |text| comparable(set.kind, text))
}

fn data_of(kind: RecordType, records: &[String]) -> impl Iterator<Item = RData> {
    records.iter().filter_map(move |text| read_stored(kind, text).ok())
}

/// A record's data, or its text if that cannot be read.
fn comparable(kind: RecordType, text: &str) -> Result<RData, String> {
    read_stored(kind, text).map_err(|_| text.to_owned())
}

fn have_same_data(kind: RecordType, one: &[String], other: &[String]) -> bool {
    let data = |records: &[String]| records.iter().map(|text| comparable(kind, text)).collect::<HashSet<_>>();
    one == other || data(one) == data(other)
}

const fn error(message: String) -> Finding {
    Finding { line: None, message }
}
