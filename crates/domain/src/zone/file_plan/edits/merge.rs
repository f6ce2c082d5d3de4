//! Merges a provider's records into a zone.
//!
//! | The snippet has | At that name |
//! |---|---|
//! | CNAME | everything else goes |
//! | A, AAAA or ALIAS | all three are replaced, but AAAA leaves A; a CNAME goes, and no other type may remove a CNAME |
//! | a DKIM key | the selector's texts are replaced |
//! | other TXT, or CAA | it is added; a text replaces one with the same `v=` tag, and SPF policies are joined |
//! | MX, with `keep_mx` | it is added, and replaces a null MX record and one with the same target |
//! | another type | that type is replaced |
//!
//! Invariants:
//! - Without `replace`, a recordset that exists keeps its TTL, and an SPF policy keeps its `all` or `redirect=`.
//! - A TTL or an SPF term of the snippet that the result lacks gets a note.

use std::collections::{BTreeMap, HashMap, HashSet};

use super::{
    Content, Current, Plan, comparable, data_of, error, have_same_data, policies, protection, snippet,
};
use crate::dns::name::Name;
use crate::dns::rdata::RData;
use crate::dns::record_type::RecordType;
use crate::dns::ttl::Ttl;
use crate::dns::zonefile::import::AutomaticTtl;
use crate::dns::zonefile::{Finding, ZoneRecord, read_stored, to_text};
use crate::ids::ProjectId;
use crate::zone::alias;
use crate::zone::check::changes::Edit;
use crate::zone::check::{Remark, is_dkim_key, losses, named_host, spf, text_of, version_tag};
use crate::zone::mention::distinct;
use crate::zone::ownership::Operation;
use crate::zone::recordset::Recordset;

#[derive(Debug, Clone, Copy, Default)]
pub struct MergeOptions {
    /// The snippet's SPF policies and TTLs win over the zone's.
    pub replace: bool,
    /// The snippet's MX records are added to the zone's.
    pub keep_mx: bool,
}

/// Merges the snippet `text`. `current` needs only the recordsets at its [names](snippet::names). The remarks about
/// the records that depend on the changes are left to the caller.
pub fn merge<'a, 't>(
    current: &'a Current,
    project: Option<&ProjectId>,
    text: impl Into<snippet::Input<'t>>,
    options: MergeOptions,
) -> Result<Plan<'a>, Vec<Finding>> {
    let mut plan = Plan::default();
    let owners = current.sets.iter().map(|set| &set.name).collect();
    let snippet = snippet::read(text.into(), &current.zone.name, &owners, &mut plan.warnings)?;
    plan.notes.merge(snippet.notes.clone());
    let mut stored = HashMap::new();
    let mut errors = Vec::new();
    // The addresses of an ALIAS go with it.
    for set in current.sets.iter().filter(|set| !alias::is_derived(set)) {
        let Some(kinds) = snippet.get(&set.name) else { continue };
        if kinds.contains_key(&set.kind.number()) {
            stored.insert((&set.name, set.kind), set);
        } else if kinds.keys().any(|new| displaces(RecordType::from_number(*new), set.kind)) {
            plan.put(&set.name, set.kind, Some(set), None);
        } else if set.kind == RecordType::Cname {
            let line = kinds.values().flatten().map(|record| record.line).min();
            let message = format!("{} has a CNAME, which cannot share its name; delete that first", set.name);
            errors.push(Finding { line, message });
        }
    }
    let mut automatic_ttl = AutomaticTtl::default();
    for given in snippet.values().flat_map(BTreeMap::values) {
        let Some(ZoneRecord { name, data, line, .. }) = given.first() else { continue };
        let kind = data.record_type();
        let old = stored.get(&(name, kind)).copied();
        let merger = Merger { name, kind, old, given, zone_ttl: current.zone.ttl, options };
        if let Some(record) = merger.source_of_new_ttl() {
            automatic_ttl.note(record);
        }
        if let Err(why) = merger.add_to(&mut plan) {
            errors.push(Finding { line: Some(*line), message: format!("{name} {kind}: {why}") });
        }
    }
    automatic_ttl.warn(Some(current.zone.ttl), &mut plan.warnings);
    let mut remarks = Vec::new();
    for difference in &plan.differences {
        let subject = format!("{} {}", difference.name, difference.kind);
        let operation =
            difference.new.as_ref().map_or(Operation::Delete, |new| Operation::update(&new.records));
        if let Some((why, refusal)) =
            difference.old.and_then(|set| protection(current, project, set, operation))
        {
            errors.push(error(format!(
                "{subject} cannot be changed, because {why}: {}",
                refusal.explanation()
            )));
        }
        if difference.old.is_none() && repeats_subdomain(&difference.name, &current.zone.name) {
            let advice = "if the name is meant relative to a parent domain, write it in full";
            remarks.push((
                Remark::RepeatedSubdomain,
                format!("{subject} has the zone's subdomain twice; {advice}"),
            ));
        }
    }
    for (remark, message) in remarks {
        plan.remark(remark, message);
    }
    let edits = Vec::from_iter(plan.changes().map(|(before, after)| Edit::new(before, after.parse())));
    plan.add_remarks(losses::of(&edits));
    if errors.is_empty() { Ok(plan.sorted()) } else { Err(errors) }
}

/// Whether a name was probably given relative to a domain above the zone, as `send.lab` is for `lab.example.org`.
fn repeats_subdomain(name: &Name, zone: &Name) -> bool {
    let dotted = format!(".{}", name.key());
    let apex = zone.key();
    let mut parents = zone.ancestors().filter(|parent| parent.label_count() > 1);
    parents.any(|parent| {
        apex.strip_suffix(parent.key().as_str())
            .is_some_and(|labels| dotted.ends_with(&format!(".{labels}{apex}")))
    })
}

/// Whether a new recordset removes one of another type at its name.
fn displaces(new: RecordType, old: RecordType) -> bool {
    let gives_addresses = |kind| matches!(kind, RecordType::A | RecordType::Aaaa | RecordType::ALIAS);
    match (new, old) {
        (RecordType::Cname, _) => true,
        // Providers give their IPv6 addresses as a step of its own.
        (RecordType::Aaaa, RecordType::A) => false,
        _ => gives_addresses(new) && (old == RecordType::Cname || gives_addresses(old)),
    }
}

/// What the zone and the snippet have of one name and type.
struct Merger<'a, 's> {
    name: &'s Name,
    kind: RecordType,
    old: Option<&'a Recordset>,
    given: &'s [ZoneRecord],
    zone_ttl: Ttl,
    options: MergeOptions,
}

impl<'a> Merger<'a, '_> {
    fn add_to(&self, plan: &mut Plan<'a>) -> Result<(), &'static str> {
        let Self { name, kind, old, .. } = *self;
        let given_policies =
            Vec::from_iter(self.given.iter().filter_map(|record| spf::terms_of(&record.data)));
        let records = self.records(&given_policies)?;
        let ttl = self.ttl();
        let served = ttl.unwrap_or(self.zone_ttl);
        let other_ttl = self.given.iter().filter_map(|record| record.ttl).find(|given| *given != served);
        let policy = data_of(kind, &records).find_map(|data| spf::terms_of(&data));
        let not_taken = [
            other_ttl.map(|other| format!("does not take the given TTL {other}, and has {served}")),
            policy
                .filter(|_| !given_policies.is_empty())
                .and_then(|terms| policies::not_taken(&terms, &given_policies)),
        ];
        let advice = if old.is_some() && !self.options.replace {
            "; with --replace, the given SPF policy and TTLs win"
        } else {
            ""
        };
        for remark in not_taken.into_iter().flatten() {
            plan.remark(Remark::NotTaken, format!("{name} {kind} {remark}{advice}"));
        }
        if old.is_some_and(|old| old.ttl == ttl && have_same_data(kind, &old.records, &records)) {
            plan.unchanged += 1;
        } else {
            plan.put(name, kind, old, Some(Content::of(ttl, records)));
        }
        Ok(())
    }

    fn ttl(&self) -> Option<Ttl> {
        let given = self.given.iter().find_map(|record| record.ttl);
        let Some(old) = self.old else { return given };
        given.filter(|given| self.options.replace && *given != old.ttl.unwrap_or(self.zone_ttl)).or(old.ttl)
    }

    /// The snippet's record whose TTL the recordset takes, unless the recordset has that TTL already.
    fn source_of_new_ttl(&self) -> Option<&ZoneRecord> {
        let ttl = self.ttl().filter(|ttl| self.old.is_none_or(|old| old.ttl != Some(*ttl)))?;
        self.given.iter().find(|record| record.ttl == Some(ttl))
    }

    fn records(&self, given_policies: &[Vec<String>]) -> Result<Vec<String>, &'static str> {
        let kind = self.kind;
        let held = self.old.map(|old| old.records.as_slice()).unwrap_or_default();
        let mut new: Vec<RData> = self.given.iter().map(|record| record.data.clone()).collect();
        if !given_policies.is_empty() {
            let is_policy = |data: &RData| spf::terms_of(data).is_some();
            let mut all: Vec<_> =
                data_of(kind, held).filter(|data| !self.options.replace && is_policy(data)).collect();
            if all.len() > 1 {
                return Err(
                    "the zone has several SPF policies there, so receivers use none; remove all but one first",
                );
            }
            all.extend(new.extract_if(.., |data| is_policy(data)));
            new.extend(all.into_iter().next().map(|first| policies::joined(first, given_policies)));
        }
        // A selector may have only one TXT record (RFC 6376, section 3.6.2.2).
        let keys: HashSet<String> =
            new.iter().filter_map(text_of).filter(|text| is_dkim_key(self.name, text)).collect();
        if keys.len() > 1 {
            return Err("several DKIM keys are given for this selector; keep one");
        }
        let is_added = keys.is_empty() && matches!(kind, RecordType::Txt | RecordType::Spf | RecordType::Caa);
        let tags: HashSet<String> = new.iter().filter_map(version_tag).collect();
        let stays = |text: &&String| match read_stored(kind, text) {
            Ok(data) if kind == RecordType::Mx && self.options.keep_mx => {
                let target = named_host(&data).filter(|host| !host.is_root());
                new.contains(&data) || target.is_some() && new.iter().all(|given| named_host(given) != target)
            }
            Ok(data) => {
                new.contains(&data) || is_added && version_tag(&data).is_none_or(|tag| !tags.contains(&tag))
            }
            Err(_) => is_added,
        };
        let records = held.iter().filter(stays).cloned().chain(new.iter().map(to_text));
        Ok(distinct(records.collect(), |text| comparable(kind, text)))
    }
}
