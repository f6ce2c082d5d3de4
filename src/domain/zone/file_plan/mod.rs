//! Compares a zone file with a zone, and plans the changes that make the zone equal to the file.
//!
//! Invariants:
//! - Records are compared as sets of wire data, and TTLs as they are served, so spelling is never a difference.
//! - After a plan is applied, the same file has no differences. Neither has a zone's own export.
//! - A plan never changes a managed recordset, nor one of a kind that an import skips.

mod apex;
mod ignore;
#[cfg(test)]
mod tests;

use std::collections::{HashMap, HashSet};

pub(crate) use self::ignore::Ignore;
use super::Zone;
use super::changeset::Step;
use super::recordset::Recordset;
use super::recordset_rules::{is_delegation, is_glue};
use crate::domain::dns::name::Name;
use crate::domain::dns::name_pattern::Candidate;
use crate::domain::dns::rdata::RData;
use crate::domain::dns::record_type::RecordType;
use crate::domain::dns::ttl::Ttl;
use crate::domain::dns::zonefile::import::{Import, LocatedSet};
use crate::domain::dns::zonefile::{Findings, read_stored, to_text};
use crate::domain::ids::ProjectId;

/// A plan is a mass deletion if it deletes more than this share of at least [`MIN_GUARDED_SETS`] recordsets.
const MAX_DELETED_PERCENT: usize = 30;
const MIN_GUARDED_SETS: usize = 10;

/// Which recordsets a file is responsible for.
#[derive(Debug, Clone, Default)]
pub(crate) struct Options {
    pub(crate) ignore: Vec<Ignore>,
    /// Only create and replace.
    pub(crate) no_delete: bool,
    /// Recordsets of any other project are left alone.
    pub(crate) only_project: Option<ProjectId>,
}

/// A zone as it is stored.
#[derive(Debug)]
pub(crate) struct Current {
    pub(crate) zone: Zone,
    pub(crate) sets: Vec<Recordset>,
    /// The hosted zones directly below it.
    pub(crate) children: Vec<Name>,
}

/// A recordset as the file wants it.
#[derive(Debug)]
pub(crate) struct Content {
    /// `None` inherits the zone's.
    pub(crate) ttl: Option<Ttl>,
    /// A record that the zone already has keeps its text, which the API accepts even if it is unusual.
    pub(crate) records: Vec<String>,
    /// The line of each record.
    pub(crate) lines: Vec<u32>,
}

/// One recordset to change. At least one side is set.
#[derive(Debug)]
pub(crate) struct Difference<'a> {
    pub(crate) name: Name,
    pub(crate) kind: RecordType,
    pub(crate) old: Option<&'a Recordset>,
    pub(crate) new: Option<Content>,
}

#[derive(Debug, Default)]
pub(crate) struct Plan<'a> {
    /// Deletions, then replacements, then creations.
    pub(crate) differences: Vec<Difference<'a>>,
    /// Recordsets of the file that the zone has as they are.
    pub(crate) unchanged: usize,
    /// Recordsets that differ, but that the [`Options`] protect.
    pub(crate) left_alone: usize,
    pub(crate) is_mass_deletion: bool,
    pub(crate) warnings: Findings,
}

impl Difference<'_> {
    pub(crate) const fn step(&self) -> Step {
        match (&self.old, &self.new) {
            (None, _) => Step::Create,
            (_, None) => Step::Delete,
            _ => Step::Replace,
        }
    }
}

impl Plan<'_> {
    pub(crate) fn count(&self, step: Step) -> usize {
        self.differences.iter().filter(|difference| difference.step() == step).count()
    }
}

/// Plans the changes. Without a zone, they are what an import of the file would create.
pub(crate) fn plan<'a>(file: &Import, current: Option<&'a Current>, options: &Options) -> Plan<'a> {
    let Some(current) = current else {
        return Plan { differences: file.located_sets().map(creation).collect(), ..Plan::default() };
    };
    let Current { zone, sets, children } = current;
    let mut plan = Plan::default();
    apex::warn(file, zone, sets, &mut plan.warnings);
    let ignore: Vec<_> = options.ignore.iter().map(|pattern| pattern.within(&zone.name)).collect();
    let is_ignored = |name: &Name, kind| {
        let name = Candidate::of(name);
        ignore.iter().any(|pattern| pattern.matches(&name, kind))
    };
    let is_foreign = |set: &Recordset| {
        let owner = set.project_id.as_ref().or(zone.project_id.as_ref());
        options.only_project.as_ref().is_some_and(|project| owner != Some(project))
    };
    let is_in_scope = |set: &Recordset| !is_ignored(&set.name, set.kind) && !is_foreign(set);

    let wanted = without_alias_addresses(file.located_sets().collect());
    let in_file: HashMap<(&Name, RecordType), &LocatedSet> =
        wanted.iter().map(|set| ((&set.name, set.kind), set)).collect();
    let names: HashSet<&Name> = wanted.iter().map(|set| &set.name).collect();
    let conflicts_with_cname = |set: &Recordset| match set.kind {
        RecordType::Cname => names.contains(&set.name),
        _ => in_file.contains_key(&(&set.name, RecordType::Cname)),
    };
    let mut in_scope = 0;
    for set in sets.iter().filter(|set| is_users(set, zone)) {
        in_scope += usize::from(is_in_scope(set) && !set.records.is_empty());
        // No file can show a recordset without records, so it goes only if it is in the way.
        let is_surplus = !in_file.contains_key(&(&set.name, set.kind))
            && (!set.records.is_empty() || conflicts_with_cname(set));
        if is_surplus && is_in_scope(set) && !options.no_delete {
            plan.differences.push(Difference {
                name: set.name.clone(),
                kind: set.kind,
                old: Some(set),
                new: None,
            });
        } else if is_surplus {
            plan.left_alone += 1;
        }
    }
    plan.differences
        .sort_by(|one, other| (&one.name, one.kind.number()).cmp(&(&other.name, other.kind.number())));
    let deleted = plan.differences.len();
    plan.is_mass_deletion = deleted > 0 && wanted.is_empty()
        || in_scope >= MIN_GUARDED_SETS && deleted * 100 > in_scope * MAX_DELETED_PERCENT;

    // The addresses of a deleted ALIAS go with it, so the file's own are new.
    let former_aliases: HashSet<Name> = plan
        .differences
        .iter()
        .filter(|gone| gone.kind == RecordType::ALIAS)
        .map(|gone| gone.name.clone())
        .collect();
    let remaining = sets.iter().filter(|set| !(is_address(set.kind) && former_aliases.contains(&set.name)));
    let stored: HashMap<_, _> = remaining.map(|set| ((&set.name, set.kind), set)).collect();
    let children: HashSet<&Name> = children.iter().collect();
    let mut creations = Vec::new();
    for set in &wanted {
        let (name, kind) = (&set.name, set.kind);
        let old = stored.get(&(name, kind)).copied();
        if old.is_some_and(|old| is_equal(old, set, zone.ttl)) {
            plan.unchanged += 1;
            continue;
        }
        let mut skip = |why: &str| {
            let line = set.records.first().map(|(_, line)| *line);
            plan.warnings.add(line, format!("{name} {kind} is not applied: {why}"));
        };
        if is_ignored(name, kind) {
            plan.left_alone += 1;
        } else if old.is_some_and(|old| old.managed) {
            skip("the service manages this recordset");
        } else if old.is_some_and(is_foreign) {
            skip("another project owns this recordset");
            plan.left_alone += 1;
        } else if let Some(child) = enclosing_child(set, &children, &in_file) {
            skip(&format!("it belongs in the child zone {child}"));
        } else {
            let new = Some(content(set, old, Some(zone.ttl)));
            let list = if old.is_some() { &mut plan.differences } else { &mut creations };
            list.push(Difference { name: name.clone(), kind, old, new });
        }
    }
    plan.differences.append(&mut creations);
    plan
}

fn creation<'a>(set: LocatedSet) -> Difference<'a> {
    let new = Some(content(&set, None, None));
    Difference { name: set.name, kind: set.kind, old: None, new }
}

/// False for the recordsets that the service manages or that an import skips.
fn is_users(set: &Recordset, zone: &Zone) -> bool {
    let is_apex = set.name == zone.name && matches!(set.kind, RecordType::Soa | RecordType::Ns);
    !set.managed && !is_apex && !set.kind.is_signing_data()
}

const fn is_address(kind: RecordType) -> bool {
    matches!(kind, RecordType::A | RecordType::Aaaa)
}

/// Addresses beside an ALIAS are what its target had when the file was exported.
fn without_alias_addresses(mut sets: Vec<LocatedSet>) -> Vec<LocatedSet> {
    let aliases: HashSet<Name> =
        sets.iter().filter(|set| set.kind == RecordType::ALIAS).map(|set| set.name.clone()).collect();
    sets.retain(|set| !(is_address(set.kind) && aliases.contains(&set.name)));
    sets
}

/// The child zone that a recordset belongs in, unless it is that zone's delegation or glue.
fn enclosing_child(
    set: &LocatedSet,
    children: &HashSet<&Name>,
    in_file: &HashMap<(&Name, RecordType), &LocatedSet>,
) -> Option<Name> {
    let mut enclosing = std::iter::once(set.name.clone()).chain(set.name.ancestors());
    let child = enclosing.find(|name| children.contains(name))?;
    let delegation = in_file.get(&(&child, RecordType::Ns)).into_iter().flat_map(|set| &set.records);
    let servers: Vec<String> = delegation.map(|(data, _)| to_text(data)).collect();
    let is_in_parent = is_delegation(&set.name, set.kind, &child) || is_glue(&set.name, set.kind, &servers);
    (!is_in_parent).then_some(child)
}

fn is_equal(old: &Recordset, new: &LocatedSet, default_ttl: Ttl) -> bool {
    let held: Result<HashSet<RData>, _> =
        old.records.iter().map(|text| read_stored(old.kind, text)).collect();
    old.ttl.unwrap_or(default_ttl) == new.ttl.unwrap_or(default_ttl)
        && held.is_ok_and(|held| {
            held.len() == new.records.len() && new.records.iter().all(|(data, _)| held.contains(data))
        })
}

fn content(new: &LocatedSet, old: Option<&Recordset>, default_ttl: Option<Ttl>) -> Content {
    let texts = old.into_iter().flat_map(|old| &old.records);
    let held: HashMap<RData, &String> =
        texts.filter_map(|text| Some((read_stored(new.kind, text).ok()?, text))).collect();
    let text = |data: &RData| held.get(data).map_or_else(|| to_text(data), |text| String::clone(text));
    let (records, lines) = new.records.iter().map(|(data, line)| (text(data), *line)).unzip();
    let keeps_inheriting = old.is_some_and(|old| old.ttl.is_none()) && new.ttl == default_ttl;
    Content { ttl: new.ttl.filter(|_| !keeps_inheriting), records, lines }
}
