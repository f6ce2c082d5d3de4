//! Compares a zone file with a zone, and plans the changes that make the zone equal to the file.
//!
//! A plan is no durable job. The API reads the zone through the ordinary lists, and returns the plan with a change set,
//! which `ordain zone apply` or the console then sends.
//!
//! Invariants:
//! - Records are compared as sets of wire data, and TTLs as they are served, so spelling is never a difference.
//! - After a plan is applied, the same file has no differences. Neither has a zone's own export.
//! - A plan changes a managed recordset only if the owner's may replace it, and none of a kind that an import skips.
//! - The file's recordsets are read one at a time, and only the listed differences are kept.

mod apex;
pub mod edits;
mod ignore;
#[cfg(test)]
mod tests;

use std::collections::{HashMap, HashSet};

pub use self::ignore::Ignore;
use super::changeset::Step;
use super::generation::Generation;
use super::history::{DescriptionChange, TtlChange};
use super::ownership::{Editor, Manager, Operation, Verdict};
use super::recordset::Recordset;
use super::recordset_rules::is_delegation;
use super::{Zone, alias};
use crate::dns::name::Name;
use crate::dns::name_pattern::Candidate;
use crate::dns::rdata::RData;
use crate::dns::record_type::RecordType;
use crate::dns::ttl::Ttl;
use crate::dns::zonefile::import::{Import, LocatedSet, Size};
use crate::dns::zonefile::{Findings, read_stored, to_text};
use crate::ids::ProjectId;

/// A plan is a mass deletion if it deletes more than this share of at least [`MIN_GUARDED_SETS`] recordsets.
const MAX_DELETED_PERCENT: usize = 30;
const MIN_GUARDED_SETS: usize = 10;

/// Which recordsets a file is responsible for.
#[derive(Debug, Clone, Default)]
pub struct Options {
    pub ignore: Vec<Ignore>,
    /// Only create and replace.
    pub no_delete: bool,
    /// Recordsets of any other project are left alone.
    pub only_project: Option<ProjectId>,
    /// Differences that no change set within these limits could hold may be only counted.
    pub limits: Option<Limits>,
}

/// The size of the largest change set.
#[derive(Debug, Clone, Copy)]
pub struct Limits {
    pub items: usize,
    pub body: usize,
}

/// A zone as it is stored.
#[derive(Debug)]
pub struct Current {
    pub zone: Zone,
    pub sets: Vec<Recordset>,
    /// The hosted zones directly below it.
    pub children: Vec<Name>,
}

impl Current {
    /// What the zone holds, managed records included.
    pub fn size(&self) -> Size {
        let counts = || self.sets.iter().map(|set| set.records.len() as u64);
        Size {
            sets: self.sets.len() as u64,
            records: counts().sum(),
            largest_set: counts().max().unwrap_or(0),
        }
    }
}

/// A recordset as the file wants it.
#[derive(Debug)]
pub struct Content {
    /// `None` inherits the zone's.
    pub ttl: Option<Ttl>,
    /// A record that the zone already has keeps its text, which the API accepts even if it is unusual.
    pub records: Vec<String>,
    /// The line of each record. Empty if the records do not come from a zone file.
    pub lines: Vec<u32>,
    /// For a recordset that has none yet. It is never a difference by itself.
    pub description: Option<String>,
    /// Only an undo changes a description.
    pub restored_description: Option<DescriptionChange>,
}

/// One recordset to change. At least one side is set.
#[derive(Debug)]
pub struct Difference<'a> {
    pub name: Name,
    pub kind: RecordType,
    pub old: Option<&'a Recordset>,
    pub new: Option<Content>,
}

#[derive(Debug, Default)]
pub struct Plan<'a> {
    /// Deletions, then replacements, then creations.
    pub differences: Vec<Difference<'a>>,
    /// The number of differences of each step, listed or not.
    counts: HashMap<Step, usize>,
    /// The length of the new records in the listed differences.
    listed_bytes: usize,
    /// Recordsets of the file that the zone has as they are.
    pub unchanged: usize,
    /// Recordsets that differ, but that the [`Options`] protect.
    pub left_alone: usize,
    pub is_mass_deletion: bool,
    pub warnings: Findings,
    /// What is worth knowing, but probably breaks nothing.
    pub notes: Findings,
    /// The change that the plan reverses.
    pub undoes: Option<Generation>,
    /// Only an undo changes the zone's TTL.
    pub zone_ttl: Option<TtlChange>,
}

impl Difference<'_> {
    pub const fn step(&self) -> Step {
        match (&self.old, &self.new) {
            (None, _) => Step::Create,
            (_, None) => Step::Delete,
            _ => Step::Replace,
        }
    }
}

impl<'a> Plan<'a> {
    pub fn count(&self, step: Step) -> usize {
        self.counts.get(&step).copied().unwrap_or(0)
    }

    pub fn total(&self) -> usize {
        self.counts.values().sum()
    }

    pub fn changes_anything(&self) -> bool {
        self.total() > 0 || self.zone_ttl.is_some()
    }

    /// Starts the plan with the deletions of the recordsets that the file lacks.
    fn add_deletions(
        &mut self,
        current: &'a Current,
        in_file: &InFile<'_>,
        no_delete: bool,
        is_in_scope: impl Fn(&Recordset) -> bool,
    ) {
        let mut in_scope = 0;
        for set in current.sets.iter().filter(|set| is_users(set, &current.zone)) {
            in_scope += usize::from(is_in_scope(set) && !set.records.is_empty());
            // No file can show a recordset without records, so it goes only if it is in the way.
            let is_surplus = !in_file.has(&set.name, set.kind)
                && (!set.records.is_empty() || in_file.conflicts_with_cname(set));
            if is_surplus && is_in_scope(set) && !no_delete {
                self.differences.push(Difference {
                    name: set.name.clone(),
                    kind: set.kind,
                    old: Some(set),
                    new: None,
                });
            } else if is_surplus {
                self.left_alone += 1;
            }
        }
        self.differences
            .sort_by(|one, other| (&one.name, one.kind.number()).cmp(&(&other.name, other.kind.number())));
        let deleted = self.differences.len();
        self.counts.insert(Step::Delete, deleted);
        self.is_mass_deletion = deleted > 0 && !in_file.has_any
            || in_scope >= MIN_GUARDED_SETS && deleted * 100 > in_scope * MAX_DELETED_PERCENT;
    }

    /// Counts a creation or a replacement, and returns its content if it is to be listed.
    fn add(
        &mut self,
        step: Step,
        limits: Option<Limits>,
        content: impl FnOnce() -> Content,
    ) -> Option<Content> {
        *self.counts.entry(step).or_default() += 1;
        let has_room = |limits: Limits| self.count(step) <= limits.items && self.listed_bytes <= limits.body;
        let content = limits.is_none_or(has_room).then(content)?;
        self.listed_bytes += content.records.iter().map(String::len).sum::<usize>();
        Some(content)
    }
}

/// What a file has at the names that matter to a zone.
struct InFile<'a> {
    has_any: bool,
    /// The types at the names of stored recordsets.
    kinds: HashMap<&'a Name, HashSet<RecordType>>,
    /// The name servers of each child zone.
    servers: HashMap<&'a Name, HashSet<Name>>,
}

impl<'a> InFile<'a> {
    fn read(file: &Import, current: &'a Current) -> Self {
        let mut found = Self {
            has_any: false,
            kinds: current.sets.iter().map(|set| (&set.name, HashSet::new())).collect(),
            servers: current.children.iter().map(|child| (child, HashSet::new())).collect(),
        };
        let names: HashSet<&Name> = found.kinds.keys().chain(found.servers.keys()).copied().collect();
        for set in wanted(file) {
            found.has_any = true;
            let Some(&name) = names.get(&set.name) else { continue };
            found.kinds.entry(name).or_default().insert(set.kind);
            if let Some(servers) = found.servers.get_mut(name) {
                servers.extend(set.records.into_iter().filter_map(|(data, _)| match data {
                    RData::Ns(server) => Some(server),
                    _ => None,
                }));
            }
        }
        found
    }

    fn has(&self, name: &Name, kind: RecordType) -> bool {
        self.kinds.get(name).is_some_and(|kinds| kinds.contains(&kind))
    }

    fn conflicts_with_cname(&self, set: &Recordset) -> bool {
        match set.kind {
            RecordType::Cname => self.kinds.get(&set.name).is_some_and(|kinds| !kinds.is_empty()),
            _ => self.has(&set.name, RecordType::Cname),
        }
    }

    /// The child zone that a recordset belongs in, unless it is that zone's delegation or glue.
    fn enclosing_child(&self, set: &LocatedSet) -> Option<Name> {
        let mut enclosing = std::iter::once(set.name.clone()).chain(set.name.ancestors());
        let child = enclosing.find(|name| self.servers.contains_key(name))?;
        let is_glue = is_address(set.kind) && self.servers.get(&child)?.contains(&set.name);
        (!is_delegation(&set.name, set.kind, &child) && !is_glue).then_some(child)
    }
}

/// Plans the changes. Without a zone, they are what an import of the file would create.
pub fn plan<'a>(file: &Import, current: Option<&'a Current>, options: &Options) -> Plan<'a> {
    let Some(current) = current else { return plan_import(file, options.limits) };
    let mut plan = Plan::default();
    let Current { zone, sets, .. } = current;
    apex::warn(file, zone, sets, &mut plan.warnings);
    let ignore: Vec<_> = options.ignore.iter().map(|pattern| pattern.within(&zone.name)).collect();
    let is_ignored = |name: &Name, kind| {
        let name = Candidate::of(name);
        ignore.iter().any(|pattern| pattern.matches(&name, kind))
    };
    let editor = Editor::for_project(options.only_project.as_ref(), zone);
    let verdict = |set: &Recordset| editor.decide(set, Operation::Update { has_records: true });
    let is_foreign =
        |set: &Recordset| options.only_project.is_some() && matches!(verdict(set), Verdict::Foreign(_));
    let is_in_scope = |set: &Recordset| !is_ignored(&set.name, set.kind) && !is_foreign(set);

    let in_file = InFile::read(file, current);
    plan.add_deletions(current, &in_file, options.no_delete, is_in_scope);

    // The addresses of a deleted ALIAS go with it, so the file's own are new.
    let former_aliases: HashSet<Name> = plan
        .differences
        .iter()
        .filter(|gone| gone.kind == RecordType::ALIAS)
        .map(|gone| gone.name.clone())
        .collect();
    let remaining = sets.iter().filter(|set| !(alias::is_derived(set) && former_aliases.contains(&set.name)));
    let stored: HashMap<_, _> = remaining.map(|set| ((&set.name, set.kind), set)).collect();
    let mut creations = Vec::new();
    for set in wanted(file) {
        let (name, kind) = (&set.name, set.kind);
        let old = stored.get(&(name, kind)).copied();
        if old.is_some_and(|old| is_equal(old, &set, zone.ttl)) {
            plan.unchanged += 1;
            continue;
        }
        let mut skip = |why: &str| {
            let line = set.records.first().map(|(_, line)| *line);
            plan.warnings.add(line, format!("{name} {kind} is not applied: {why}"));
        };
        if is_ignored(name, kind) {
            plan.left_alone += 1;
        } else if old.is_some_and(|old| matches!(verdict(old), Verdict::Refuse(_))) {
            skip("the service manages this recordset");
        } else if old.is_some_and(is_foreign) {
            skip("another project owns this recordset");
            plan.left_alone += 1;
        } else if let Some(child) = in_file.enclosing_child(&set) {
            skip(&format!("it belongs in the child zone {child}"));
        } else {
            // An old export has the records that the service had then.
            if old.is_some_and(|old| Manager::of(old) != Manager::User) {
                let message = format!(
                    "{name} {kind} replaces the recordset that the service has added and keeps current; to keep \
                     that one, remove these records from the file"
                );
                plan.warnings.add(set.records.first().map(|(_, line)| *line), message);
            }
            let step = if old.is_some() { Step::Replace } else { Step::Create };
            let new = plan.add(step, options.limits, || content(&set, old, Some(zone.ttl)));
            let list = if old.is_some() { &mut plan.differences } else { &mut creations };
            list.extend(new.map(|new| Difference { name: name.clone(), kind, old, new: Some(new) }));
        }
    }
    plan.differences.append(&mut creations);
    plan
}

/// What an import of the file would create.
fn plan_import<'a>(file: &Import, limits: Option<Limits>) -> Plan<'a> {
    let mut plan = Plan::default();
    for set in file.located_sets() {
        if let Some(new) = plan.add(Step::Create, limits, || content(&set, None, None)) {
            plan.differences.push(Difference { name: set.name, kind: set.kind, old: None, new: Some(new) });
        }
    }
    plan
}

/// False for the recordsets that the service manages or that an import skips.
fn is_users(set: &Recordset, zone: &Zone) -> bool {
    let is_apex = set.name == zone.name && matches!(set.kind, RecordType::Soa | RecordType::Ns);
    Manager::of(set) == Manager::User && !is_apex && !set.kind.is_signing_data()
}

const fn is_address(kind: RecordType) -> bool {
    matches!(kind, RecordType::A | RecordType::Aaaa)
}

/// The file's recordsets, without the addresses beside an ALIAS: those are what its target had at the export.
fn wanted(file: &Import) -> impl Iterator<Item = LocatedSet> {
    file.located_sets().filter(|set| !(is_address(set.kind) && file.aliases().contains(&set.name)))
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
    Content {
        ttl: new.ttl.filter(|_| !keeps_inheriting),
        records,
        lines,
        description: new.description.clone(),
        restored_description: None,
    }
}
