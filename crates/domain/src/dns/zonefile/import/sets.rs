//! Assembles recordsets from the index, and checks the rules that involve several records.

use std::collections::HashSet;
use std::sync::atomic::{AtomicBool, Ordering};

use super::super::report::Report;
use super::super::scanner::mixed_ttls;
use super::super::stored::to_text;
use super::aliases::Aliases;
use super::index::{DROPPED, Index, Slot};
use super::{ImportedSet, Rules, Size};
use crate::dns::name::Name;
use crate::dns::rdata::{MAX_RDATA, RData};
use crate::dns::record_type::RecordType;
use crate::dns::ttl::Ttl;
use crate::tenancy::quota::{HOW_TO_RAISE, Resource};
use crate::zone::alias::{self, ADDRESS_TYPES, DERIVED_TYPES, MAX_ADDRESSES};
use crate::zone::recordset_rules::{Volume, is_delegation};

/// The SOA and apex NS recordsets, which count against the quota of recordsets.
pub(super) const GENERATED_SETS: u64 = 2;

#[derive(Debug, Default)]
pub(super) struct Outcome {
    pub(super) report: Report,
    pub(super) size: Size,
    pub(super) aliases: Aliases,
    pub(super) is_over_zone_quota: bool,
    pub(super) has_oversized_set: bool,
}

/// The records of one owner and type.
struct Set {
    name: Name,
    kind: RecordType,
    /// The distinct records. None are added once the recordset is too large.
    records: HashSet<RData>,
    volume: Volume,
    first_line: u32,
    /// The line of the second distinct record.
    second_line: Option<u32>,
    /// The last record, whose TTL applies.
    last: Slot,
}

/// Checks every recordset and the quotas. `progress` is the current line if the file has only been read in part.
/// Otherwise each slot's key is replaced by the position of its recordset.
pub(super) fn check(
    index: &mut Index,
    zone: &Name,
    rules: &Rules,
    glue: &[Name],
    progress: Option<u32>,
    cancel: &AtomicBool,
) -> Outcome {
    index.sort();
    let (mut slots, mut outcome) = (std::mem::take(&mut index.slots), Outcome::default());
    outcome.report = Report::listing_all(rules.lists_all);
    let at_least = if progress.is_some() { "at least " } else { "" };
    let mut members = Vec::new();
    for group in slots.chunk_by_mut(Slot::has_owner_hash_of) {
        if cancel.load(Ordering::Relaxed) {
            outcome.report.errors.add(None, "the file was not read to its end");
            break;
        }
        let sets = assemble(index, group, &mut members);
        let keys: Vec<u64> = sets.iter().map(|set| outcome.add(set, &sets, rules, glue, at_least)).collect();
        for (alias, _) in
            sets.iter().zip(&keys).filter(|(set, key)| set.kind == RecordType::ALIAS && **key != DROPPED)
        {
            outcome.add_alias(alias, &sets, zone, index.is_exported_alias(&alias.last));
        }
        for (slot, member) in group.iter_mut().zip(&members) {
            let Some((set, key)) = sets.get(*member as usize).zip(keys.get(*member as usize)) else {
                continue;
            };
            if let (Some(own), Some(shared)) = (slot.ttl(), set.last.ttl())
                && own != shared
                && *key != DROPPED
            {
                outcome.report.warnings.add(Some(slot.line), mixed_ttls(&set.name, set.kind, own, shared));
            }
            if progress.is_none() {
                slot.key = *key;
            }
        }
    }
    let line = progress.or_else(|| slots.iter().map(|slot| slot.line).max());
    index.slots = slots;
    let Size { sets, records, .. } = outcome.size;
    for (resource, count, what) in [
        (Resource::ZoneRecords, records, "records"),
        (Resource::ZoneRecordsets, sets + GENERATED_SETS, "recordsets, including SOA and NS"),
    ] {
        if let Some(message) =
            over_quota(rules, resource, count, || format!("The zone has {at_least}{count} {what}"))
        {
            outcome.report.errors.add(line, message);
            outcome.is_over_zone_quota = true;
        }
    }
    outcome
}

/// Reads the records of one owner hash. `members` receives each slot's index in the result.
fn assemble(index: &Index, group: &[Slot], members: &mut Vec<u32>) -> Vec<Set> {
    members.clear();
    let mut sets: Vec<Set> = Vec::new();
    for slot in group {
        let Some((name, data)) = index.record(slot) else {
            members.push(u32::MAX);
            continue;
        };
        let kind = data.record_type();
        // Slots are sorted by type, so only the last sets can match.
        let mut same_type = sets.iter().enumerate().rev().take_while(|(_, set)| set.kind == kind);
        let at = same_type.find(|(_, set)| set.name == name).map_or(sets.len(), |(at, _)| at);
        if at == sets.len() {
            let (records, volume) = Default::default();
            sets.push(Set {
                name,
                kind,
                records,
                volume,
                first_line: slot.line,
                second_line: None,
                last: *slot,
            });
        }
        members.push(u32::try_from(at).unwrap_or(u32::MAX));
        let Some(set) = sets.get_mut(at) else { continue };
        set.last = *slot;
        if set.volume.check().is_ok() && !set.records.contains(&data) {
            set.volume.add(&data);
            set.second_line = set.second_line.or((set.records.len() == 1).then_some(slot.line));
            set.records.insert(data);
        }
    }
    sets
}

impl Outcome {
    /// Decides what a valid ALIAS starts with. `nearby` includes the other recordsets of its owner.
    fn add_alias(&mut self, alias: &Set, nearby: &[Set], zone: &Name, is_exported: bool) {
        let beside = || nearby.iter().filter(|other| other.name == alias.name);
        if alias.name != *zone && !beside().any(|other| DERIVED_TYPES.contains(&other.kind)) {
            self.aliases.give_placeholder(&alias.name);
        }
        if !beside().any(|other| ADDRESS_TYPES.contains(&other.kind)) {
            self.aliases.unresolved.push(ImportedSet {
                name: alias.name.clone(),
                kind: alias.kind,
                ttl: alias.last.ttl(),
                records: alias.records.iter().map(to_text).collect(),
            });
        }
        // An export has the target's addresses there. PowerDNS has the owner's, and serves those instead.
        for other in beside().filter(|other| !is_exported && ADDRESS_TYPES.contains(&other.kind)) {
            let message = format!(
                "{} {} does not last, because the ALIAS in line {} replaces all addresses of the name by its \
                 target's; remove one of the two",
                other.name, other.kind, alias.first_line
            );
            self.report.warnings.add(Some(other.first_line), message);
        }
    }

    /// Checks and counts a recordset, and returns its key for writing. `nearby` includes the others of its owner.
    fn add(&mut self, set: &Set, nearby: &[Set], rules: &Rules, glue: &[Name], at_least: &str) -> u64 {
        let Set { name, kind, first_line, .. } = set;
        let is_glue = matches!(kind, RecordType::A | RecordType::Aaaa) && glue.contains(name);
        if let Some(child) = rules.children.iter().find(|child| name.is_within(child))
            && !is_glue
            && !is_delegation(name, *kind, child)
        {
            let message =
                format!("{name} {kind} belongs in the existing child zone {child} and was not imported");
            self.report.warnings.add(Some(*first_line), message);
            return DROPPED;
        }
        let is_alias = |other: &Set| other.kind == RecordType::ALIAS && other.name == *name;
        if ADDRESS_TYPES.contains(kind)
            && nearby.iter().any(is_alias)
            && !rules.children.iter().any(|child| name.is_within(child))
        {
            if set.records.len() > MAX_ADDRESSES {
                let message = format!(
                    "{name} has an ALIAS, which can start with at most {MAX_ADDRESSES} {kind} records"
                );
                self.report.errors.add(Some(*first_line), message);
            }
            self.aliases.address_sets += 1;
            return set.last.position();
        }
        if *kind == RecordType::ALIAS {
            if let Err(error) = alias::target(name, &Vec::from_iter(set.records.iter().map(to_text))) {
                self.report.errors.add(set.second_line.or(Some(*first_line)), format!("{name}: {error}"));
            }
            self.aliases.insert(name, set.last.ttl(), *first_line);
        }
        let (count, errors) = (set.records.len() as u64, &mut self.report.errors);
        let is_too_large = set.volume.check().is_err();
        let at_least = if is_too_large { "at least " } else { at_least };
        let subject = || format!("{name} {kind} has {at_least}{count} records");
        if let Some(message) = over_quota(rules, Resource::RecordsetRecords, count, subject) {
            errors.add(Some(*first_line), message);
            self.has_oversized_set = true;
        } else if is_too_large {
            let message = format!(
                "the records of {name} {kind} exceed the {MAX_RDATA} octets that fit in a DNS message"
            );
            errors.add(Some(*first_line), message);
            self.has_oversized_set = true;
        }
        if let Some(message) = low_ttl(set.last.ttl(), rules) {
            errors.add(Some(set.last.line), message);
        }
        if matches!(*kind, RecordType::Cname | RecordType::DNAME) && set.second_line.is_some() {
            errors.add(
                set.second_line,
                format!("{name} can have only one {kind} record, and has one in line {first_line}"),
            );
        }
        if *kind == RecordType::Cname
            && let Some(other) = nearby.iter().find(|other| other.name == *name && other.kind != *kind)
        {
            let message = format!(
                "a CNAME cannot share its name with other records: {name} has a CNAME in line {first_line} and {} in \
                 line {}",
                other.kind, other.first_line
            );
            errors.add(Some(other.first_line.max(*first_line)), message);
        }
        self.size.sets += 1;
        self.size.records += count;
        self.size.largest_set = self.size.largest_set.max(count);
        set.last.position()
    }
}

fn over_quota(
    rules: &Rules,
    resource: Resource,
    count: u64,
    subject: impl FnOnce() -> String,
) -> Option<String> {
    let limit = rules.quotas.limit(resource);
    let held = match resource {
        Resource::ZoneRecordsets => rules.held.sets,
        Resource::ZoneRecords => rules.held.records,
        _ => rules.held.largest_set,
    };
    let is_over = u64::try_from(limit).is_ok_and(|limit| count > limit.saturating_add(held));
    is_over.then(|| {
        format!(
            "Quota exceeded for {}. {}; the limit is {limit}. {HOW_TO_RAISE}",
            resource.as_str(),
            subject()
        )
    })
}

pub(super) fn low_ttl(ttl: Option<Ttl>, rules: &Rules) -> Option<String> {
    let ttl = ttl.filter(|ttl| ttl.seconds() < rules.min_ttl)?;
    Some(format!("TTL is below the minimum: {}. This record has {ttl}", rules.min_ttl))
}

/// Builds a validated recordset from its slots.
pub(super) fn read(index: &Index, slots: &[Slot]) -> Option<ImportedSet> {
    let mut records = slots.iter().filter_map(|slot| index.record(slot));
    let (name, first) = records.next()?;
    let mut set = ImportedSet {
        name,
        kind: first.record_type(),
        ttl: slots.last()?.ttl(),
        records: vec![to_text(&first)],
    };
    if slots.len() > 1 {
        let mut seen = HashSet::from([first]);
        set.records
            .extend(records.filter(|(_, data)| seen.insert(data.clone())).map(|(_, data)| to_text(&data)));
    }
    Some(set)
}
