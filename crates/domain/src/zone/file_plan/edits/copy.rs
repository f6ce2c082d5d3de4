//! Copies a zone's records under another name.
//!
//! Invariant: a copy only creates recordsets, and only in a zone that has nothing but parts of the same copy.

use std::collections::{HashMap, HashSet};

use super::{Content, Current, Plan, error, have_same_data, is_users, rewritten};
use crate::dns::name::Name;
use crate::dns::record_type::RecordType;
use crate::dns::zonefile::Finding;
use crate::zone::alias;
use crate::zone::check::{Remark, Set, has_label, neighbours};
use crate::zone::mention::Mention;
use crate::zone::recordset::Recordset;

/// Owners and targets within `source` move to `target`, whose zone need not exist yet.
pub fn copy<'a>(source: &Current, target: &'a Current) -> Result<Plan<'a>, Finding> {
    let (from, to) = (&source.zone.name, &target.zone.name);
    let present = target.sets.iter().filter(|set| is_users(set, &target.zone) && !is_bound_to_zone(set));
    let mut present: HashMap<_, _> = present.map(|set| ((set.name.clone(), set.kind), set)).collect();
    let occupied = || error(format!("the zone {to} exists already, and has other records"));
    let omitted = omitted_names(source);
    let mut plan = Plan::default();
    for set in source.sets.iter().filter(|set| is_users(set, &source.zone) && !set.records.is_empty()) {
        let kind = set.kind;
        if to.is_below(from) && set.name.is_within(to) {
            let hidden = Set::read(set.name.clone(), kind, &[]);
            if let Some(warning) = neighbours::hidden_by(to, &hidden) {
                plan.warnings.add(None, warning.to_string());
            }
        }
        if is_bound_to_zone(set) {
            plan.remark(
                Remark::NotCopied,
                format!("{} {kind} is not copied, because it is valid only under that name", set.name),
            );
            continue;
        }
        let name = renamed(&set.name, from, to)
            .ok_or_else(|| error(format!("{} would be too long in {to}", set.name)))?;
        let records = rewritten(set, |seen| match seen {
            Mention::Host(host) => {
                let new = renamed(host, from, to)?;
                if let Some(gap) = std::iter::successors(Some(host.clone()), Name::parent)
                    .find(|above| omitted.contains(above))
                {
                    plan.remark(
                        Remark::UnfitCopy,
                        format!("{name} {kind} points to {new}, but records of {gap} are not copied"),
                    );
                }
                Some(Mention::Host(new))
            }
            _ => None,
        });
        match present.remove(&(name.clone(), kind)) {
            Some(old) if have_same_data(kind, &old.records, &records) => plan.unchanged += 1,
            Some(_) => return Err(occupied()),
            None => {
                if let Some((remark, doubt)) = doubt(set, &records, to) {
                    plan.remark(remark, format!("{name} {kind} {doubt}"));
                }
                let content =
                    Content { description: set.description.clone(), ..Content::of(set.ttl, records) };
                plan.put(&name, kind, None, Some(content));
            }
        }
    }
    if present.is_empty() { Ok(plan.sorted()) } else { Err(occupied()) }
}

/// The names below the apex with a recordset that is not copied, and that a target may need.
fn omitted_names(source: &Current) -> HashSet<Name> {
    let omitted = source.sets.iter().filter(|set| !is_users(set, &source.zone) || is_bound_to_zone(set));
    // A delegation works without its DS records, and a copied ALIAS gets its own addresses.
    let needed = omitted.filter(|set| set.kind != RecordType::DS && !alias::is_derived(set));
    needed.map(|set| set.name.clone()).filter(|name| *name != source.zone.name).collect()
}

/// The servers of a delegation have no zone of the new name, the digest in a DS record covers its name, and an ACME
/// challenge proves control of one name.
fn is_bound_to_zone(set: &Recordset) -> bool {
    matches!(set.kind, RecordType::Ns | RecordType::DS) || has_label(&set.name, "_acme-challenge")
}

/// `None` if the name is outside `from`, or becomes too long.
fn renamed(name: &Name, from: &Name, to: &Name) -> Option<Name> {
    let own_labels = name.is_within(from).then(|| name.label_count() - from.label_count())?;
    let labels: Vec<&str> = name.labels().take(own_labels).chain([to.as_str()]).collect();
    Name::parse(&labels.join(".")).ok()
}

/// Why the copied `records` of a recordset may be wrong in the zone `to`.
fn doubt(set: &Recordset, records: &[String], to: &Name) -> Option<(Remark, String)> {
    let (from, to) = (set.zone_name.key(), to.key());
    let (from, to) = (from.trim_end_matches('.'), to.trim_end_matches('.'));
    let text = records.join(" ").to_ascii_lowercase();
    // Mail providers write a domain with hyphens in their own host names.
    let names_source = |text: &str| text.contains(from) || text.contains(&from.replace('.', "-"));
    let is_proof = |word: &str| word.contains("verif") || word.starts_with("ms=");
    if has_label(&set.name, "_domainkey") {
        let doubt = format!("is a DKIM key of {from}; get one for the new domain from the mail provider");
        Some((Remark::UnfitCopy, doubt))
    } else if set.kind == RecordType::Txt && text.split(['"', ' ']).any(is_proof) {
        Some((
            Remark::CopiedProof,
            format!("has a verification string of {from}; the new domain needs its own"),
        ))
    } else {
        let rest = if to.contains(from) { text.replace(to, "") } else { text };
        names_source(&rest).then(|| (Remark::UnfitCopy, format!("still names {from}")))
    }
}
