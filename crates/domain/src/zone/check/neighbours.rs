//! Checks a recordset against its zone's neighbours: the other zones of the same project and pool.
//!
//! Invariant: a warning names only a zone of [`Site::neighbours`], so the caller decides what may be revealed.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use super::dependency::Dependency;
use super::spf_lookups::{check_across, check_includes};
use super::targets::{MAX_TARGET_DEPTH, Zone, requirements};
use super::{Code, Contents, Excerpt, Set, Site, Warning};
use crate::dns::name::Name;
use crate::dns::record_type::RecordType;
use crate::ids::ZoneId;
use crate::zone::lookup;
use crate::zone::mention::Role;

/// The targets that one request looks at.
const MAX_TARGETS: usize = 20_000;
/// The names that one request looks up, both among the zones and within them.
const MAX_NAMES: usize = 65_536;
/// The neighbours that one request reads.
const MAX_ZONES: usize = 1000;
/// The SPF policies of one request whose lookups are counted through neighbours.
const MAX_POLICIES: usize = 256;

#[derive(Debug, Clone, Copy)]
pub struct Neighbour {
    pub id: ZoneId,
    /// A secondary zone may lack records only because its transfer is pending.
    pub is_primary: bool,
}

/// A record with one of its dependencies.
#[derive(Debug)]
struct Reference {
    /// The index of its recordset.
    set: usize,
    /// Its index in that recordset.
    record: usize,
    target: Dependency,
}

/// The records that point into one neighbour.
#[derive(Debug)]
pub struct Referred {
    pub zone_id: ZoneId,
    /// The names that [`Self::check`] looks up.
    pub names: HashSet<Name>,
    /// What the caller has loaded of the neighbour.
    pub contents: Excerpt,
    site: Site,
    references: Vec<Reference>,
}

impl Site {
    /// The closest neighbour that encloses a name, unless the zone itself is closer.
    pub(super) fn neighbour_of(&self, name: &Name) -> Option<(&Name, &Neighbour)> {
        enclosing(name.clone(), &self.apex).find_map(|above| self.neighbours.get_key_value(&above))
    }
}

/// A name and its ancestors, up to but without the apex.
fn enclosing(name: Name, apex: &Name) -> impl Iterator<Item = Name> {
    std::iter::successors(Some(name), Name::parent).take_while(move |above| above != apex && !above.is_root())
}

fn references(sets: &[Set]) -> impl Iterator<Item = Reference> {
    let all = sets.iter().enumerate().flat_map(|(set, Set { name, records, .. })| {
        records.iter().enumerate().flat_map(move |(record, data)| {
            requirements(name, data).into_iter().map(move |target| Reference { set, record, target })
        })
    });
    all.take(MAX_TARGETS)
}

/// The names at which a neighbour would matter to `sets`.
pub fn candidates(apex: &Name, sets: &[Set]) -> Vec<Name> {
    let mut found = HashSet::new();
    let owners = sets.iter().map(|set| set.name.clone());
    for name in references(sets).map(|reference| reference.target.name).chain(owners) {
        for above in enclosing(name, apex) {
            if found.len() == MAX_NAMES || !found.insert(above) {
                break;
            }
        }
    }
    found.into_iter().collect()
}

/// Groups the records of `sets` by the neighbour that they point into.
pub fn referred(site: &Site, sets: &[Set]) -> Vec<Referred> {
    if site.neighbours.is_empty() {
        return Vec::new();
    }
    let mut zones = BTreeMap::new();
    let mut names = 0;
    for reference in references(sets) {
        if names < MAX_NAMES
            && let Some((apex, neighbour)) = site.neighbour_of(&reference.target.name)
            && neighbour.is_primary
            && reference.target.name.label_count() <= apex.label_count() + MAX_TARGET_DEPTH
        {
            let zone = zones.entry(apex).or_insert_with(|| Referred {
                zone_id: neighbour.id,
                names: HashSet::new(),
                contents: Excerpt::default(),
                site: Site::new(apex.clone(), None),
                references: Vec::new(),
            });
            for name in lookup::needed_names(apex, &reference.target.name) {
                names += usize::from(zone.names.insert(name));
            }
            zone.references.push(reference);
        }
    }
    zones.into_values().take(MAX_ZONES).collect()
}

impl Referred {
    fn zone(&self) -> Zone<'_> {
        Zone { site: &self.site, contents: &self.contents, is_foreign: true }
    }

    /// Adds each warning to the list in `found` that has the index of its recordset in `sets`.
    pub fn check(&self, sets: &[Set], found: &mut [Vec<Warning>]) {
        let zone = self.zone();
        for Reference { set, record, target } in &self.references {
            if let (Some(set), Some(found)) = (sets.get(*set), found.get_mut(*set))
                && let Some(data) = set.records.get(*record)
                && let Some(warning) = zone.unmet(set, data, target)
            {
                found.extend(set.unsilenced(vec![warning.at(*record, data)]));
            }
        }
    }
}

/// The warnings for the SPF policies that fail only because of what they include from `others`, each with the index of
/// its recordset in `sets`.
pub fn check_policies(
    site: &Site,
    sets: &[Set],
    contents: &dyn Contents,
    others: &[Referred],
) -> Vec<(usize, Vec<Warning>)> {
    let mut zones = vec![Zone { site, contents, is_foreign: false }];
    zones.extend(others.iter().map(Referred::zone));
    let mut found = Vec::new();
    for index in including(others).into_iter().take(MAX_POLICIES) {
        if let Some(set) = sets.get(index)
            && check_includes(site, set, contents).is_empty()
        {
            found.push((index, set.unsilenced(check_across(set, &zones))));
        }
    }
    found
}

/// The indexes of the SPF policies that include one of `others`.
fn including(others: &[Referred]) -> BTreeSet<usize> {
    let references = others.iter().flat_map(|other| &other.references);
    references.filter(|one| one.target.role == Role::Policy).map(|one| one.set).collect()
}

/// Whether a bound may have cut short the [`candidates`] for `sets`, or the zones that they are [`referred`] to.
pub fn meets_bound(sets: &[Set], candidates: usize, others: &[Referred]) -> bool {
    references(sets).count() == MAX_TARGETS
        || candidates == MAX_NAMES
        || others.len() == MAX_ZONES
        || others.iter().map(|other| other.names.len()).sum::<usize>() >= MAX_NAMES
        || including(others).len() > MAX_POLICIES
}

/// The warning for a parent's recordset at or below the zone `child`, unless it is that zone's delegation.
pub(crate) fn hidden_by(child: &Name, set: &Set) -> Option<Warning> {
    let is_delegation = set.name == *child && matches!(set.kind, RecordType::Ns | RecordType::DS);
    let harm =
        format!("the parent zone's records are not served, because the zone {child} answers for this name");
    (!is_delegation).then(|| set.warning(Code::BelowChildZone, harm, "move them to that zone"))
}
