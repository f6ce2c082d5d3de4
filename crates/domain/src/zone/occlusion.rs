//! Data that a DNAME record excludes (RFC 6672, sections 2.3 and 2.4), and names that a DNAME or NS record hides.
//!
//! Only recordsets with records count, because the others are not served.
//!
//! Invariants:
//! - A write is refused only for a recordset that gets its first record, so a stored conflict can be edited and removed.
//! - Leaving data out changes no answer: a DNAME wins over the names below it, and a delegation over a DNAME beside it.

use std::collections::{HashMap, HashSet};

use thiserror::Error;

use super::recordset::Recordset;
use crate::dns::name::Name;
use crate::dns::record_type::RecordType;
use crate::ids::ProjectId;

#[cfg(test)]
mod tests;

/// Why a recordset may not get records.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum Conflict {
    #[error("No records may be below the DNAME record at {0}")]
    BelowDname(Name),
    #[error("DNAME and NS records may share a name only at the zone apex")]
    DnameBesideNs,
    #[error("A DNAME record may have no records below it, but {0} has {1} records")]
    AboveRecords(Name, RecordType),
    #[error("An ALIAS cannot be at or below the delegation at {0}")]
    AliasInDelegation(Name),
    #[error("The NS records would hide {0} {1}, which belongs to another project")]
    HidesRecordset(Name, RecordType),
    #[error("The records would hide the zone {0}, which belongs to another project")]
    HidesZone(Name),
    #[error("The DS records would decide the validation of {0}, which belongs to another project")]
    ForeignDs(Name),
}

/// A recordset that has records.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Served {
    pub name: Name,
    pub kind: RecordType,
    pub project: Option<ProjectId>,
}

/// The DNAME records and delegations of a zone, or of the part of it that matters.
#[derive(Debug, Default)]
pub struct Cuts {
    dnames: HashSet<Name>,
    delegations: HashSet<Name>,
}

impl Cuts {
    /// Notes a recordset that has records. Other types, and the apex NS recordset, are ignored.
    pub fn insert(&mut self, apex: &Name, name: &Name, kind: RecordType) {
        if kind == RecordType::DNAME {
            self.dnames.insert(name.clone());
        } else if kind == RecordType::Ns && name != apex {
            self.delegations.insert(name.clone());
        }
    }

    pub fn remove(&mut self, name: &Name, kind: RecordType) {
        if kind == RecordType::DNAME {
            self.dnames.remove(name);
        } else if kind == RecordType::Ns {
            self.delegations.remove(name);
        }
    }

    pub const fn dnames(&self) -> &HashSet<Name> {
        &self.dnames
    }

    /// The closest DNAME above a name.
    pub fn dname_above(&self, name: &Name) -> Option<Name> {
        name.ancestors().find(|above| self.dnames.contains(above))
    }

    /// True if a name is at or below a delegation, or below a DNAME.
    pub fn is_elsewhere(&self, name: &Name) -> bool {
        self.delegations.iter().any(|cut| name.is_within(cut)) || self.dname_above(name).is_some()
    }

    /// The closest delegation at or above a name.
    pub fn delegation_over(&self, name: &Name) -> Option<Name> {
        std::iter::once(name.clone()).chain(name.ancestors()).find(|cut| self.delegations.contains(cut))
    }

    /// The conflict that a recordset has with a DNAME above it, or as one of a DNAME and NS pair.
    pub fn conflict(&self, name: &Name, kind: RecordType) -> Option<Conflict> {
        let is_pair = matches!(kind, RecordType::DNAME | RecordType::Ns) && self.has_both(name);
        self.dname_above(name).map(Conflict::BelowDname).or(is_pair.then_some(Conflict::DnameBesideNs))
    }

    /// True if a primary zone is served without this recordset.
    pub fn hides(&self, name: &Name, kind: RecordType) -> bool {
        !self.dnames.is_empty()
            && (kind == RecordType::DNAME && self.has_both(name) || self.redirect(name).is_some())
    }

    /// A sentence for the zone's owner, if the recordset is hidden.
    pub fn warning(&self, name: &Name, kind: RecordType) -> Option<String> {
        self.hides(name, kind).then(|| match self.redirect(name) {
            Some(dname) => {
                format!("{name} {kind} is not served, because it is below the DNAME record at {dname}")
            }
            None => format!("{name} {kind} is not served, because NS records delegate that name"),
        })
    }

    /// The highest DNAME above a name that is not itself hidden by NS records. Below those, the names are glue.
    fn redirect(&self, name: &Name) -> Option<Name> {
        name.ancestors().filter(|above| self.dnames.contains(above) && !self.has_both(above)).last()
    }

    fn has_both(&self, name: &Name) -> bool {
        self.dnames.contains(name) && self.delegations.contains(name)
    }
}

/// A recordset before and after a write. `None` means that it does not exist.
pub type Write<'a> = (Option<&'a Recordset>, Option<&'a Recordset>);

/// The writes of one change that can start or end a conflict. A conflict names its write by the index.
#[derive(Debug)]
pub struct Additions<'a> {
    apex: &'a Name,
    /// The writing project, if the zone is only shared with it.
    guest: Option<&'a ProjectId>,
    added: Vec<(usize, &'a Recordset)>,
    removed: HashSet<(&'a Name, RecordType)>,
    /// The added DNAME records, and the NS and DS records that a guest adds.
    new_cuts: HashMap<(Name, RecordType), usize>,
}

impl<'a> Additions<'a> {
    pub fn of(apex: &'a Name, guest: Option<&'a ProjectId>, writes: &[Write<'a>]) -> Self {
        let served = |set: Option<&'a Recordset>| set.filter(|set| !set.records.is_empty());
        let (mut added, mut removed, mut new_cuts) = (Vec::new(), HashSet::new(), HashMap::new());
        for (at, (before, after)) in writes.iter().enumerate() {
            match (served(*before), served(*after)) {
                (None, Some(set)) => {
                    let is_guarded = matches!(set.kind, RecordType::Ns | RecordType::DS)
                        && guest.is_some()
                        && set.name != *apex;
                    if set.kind == RecordType::DNAME || is_guarded {
                        new_cuts.insert((set.name.clone(), set.kind), at);
                    }
                    added.push((at, set));
                }
                (Some(set), None) => {
                    removed.insert((&set.name, set.kind));
                }
                _ => {}
            }
        }
        Self { apex, guest, added, removed, new_cuts }
    }

    /// Allows DS records for a hosted child zone of the guest, whichever project has made its delegation.
    pub fn allow_ds(&mut self, child: Name) {
        self.new_cuts.remove(&(child, RecordType::DS));
    }

    /// False if no conflict is possible, whatever else the zone holds.
    pub fn may_conflict(&self, zone_has_dname: bool) -> bool {
        let needs_check = |set: &Recordset| zone_has_dname || set.kind == RecordType::ALIAS;
        !self.new_cuts.is_empty() || self.added.iter().any(|(_, set)| needs_check(set))
    }

    /// The names that get records.
    pub fn names(&self) -> Vec<&'a Name> {
        self.added.iter().map(|(_, set)| &set.name).collect()
    }

    /// The names at and below which stored data can be hidden.
    pub fn new_cuts(&self) -> Vec<&Name> {
        self.new_cuts.keys().map(|(name, _)| name).collect()
    }

    /// The number of recordsets that lose their records.
    pub fn removed_count(&self) -> usize {
        self.removed.len()
    }

    /// The conflicts with what is at and above the names. `cuts` is the stored state there.
    pub fn conflicts_above(&self, mut cuts: Cuts) -> Vec<(usize, Conflict)> {
        for (name, kind) in &self.removed {
            cuts.remove(name, *kind);
        }
        for (_, set) in &self.added {
            cuts.insert(self.apex, &set.name, set.kind);
        }
        let conflict = |set: &Recordset| {
            let delegation =
                (set.kind == RecordType::ALIAS).then(|| cuts.delegation_over(&set.name)).flatten();
            cuts.conflict(&set.name, set.kind).or(delegation.map(Conflict::AliasInDelegation))
        };
        self.added.iter().filter_map(|(at, set)| Some((*at, conflict(set)?))).collect()
    }

    /// The conflict with a stored recordset, if a write would hide that.
    pub fn conflict_with(&self, stored: &Served) -> Option<(usize, Conflict)> {
        let Served { name, kind, project } = stored;
        if self.removed.contains(&(name, *kind)) {
            return None;
        }
        if let Some(at) = self.cut_above(name, RecordType::DNAME) {
            return Some((at, Conflict::AboveRecords(name.clone(), *kind)));
        }
        // Only a guest's delegations are checked. DS records are served at a delegation.
        self.guest.filter(|guest| Some(*guest) != project.as_ref())?;
        if *kind == RecordType::Ns
            && let Some(conflict) = self.ds_conflict(name)
        {
            return Some(conflict);
        }
        let at = self.delegation_at(name).filter(|_| *kind != RecordType::DS);
        let at = at.or_else(|| self.cut_above(name, RecordType::Ns))?;
        Some((at, Conflict::HidesRecordset(name.clone(), *kind)))
    }

    /// The conflict with a hosted child zone, if a guest's write would hide that.
    pub fn conflict_with_zone(&self, name: &Name, owner: Option<&ProjectId>) -> Option<(usize, Conflict)> {
        self.guest.filter(|guest| Some(*guest) != owner)?;
        let above = |kind| self.cut_above(name, kind);
        let at =
            self.delegation_at(name).or_else(|| above(RecordType::Ns)).or_else(|| above(RecordType::DNAME));
        at.map(|at| (at, Conflict::HidesZone(name.clone()))).or_else(|| self.ds_conflict(name))
    }

    /// The conflict of a guest's new DS records at a name that is another project's zone or delegation.
    fn ds_conflict(&self, name: &Name) -> Option<(usize, Conflict)> {
        let at = self.new_cuts.get(&(name.clone(), RecordType::DS))?;
        Some((*at, Conflict::ForeignDs(name.clone())))
    }

    fn delegation_at(&self, name: &Name) -> Option<usize> {
        self.new_cuts.get(&(name.clone(), RecordType::Ns)).copied()
    }

    fn cut_above(&self, name: &Name, kind: RecordType) -> Option<usize> {
        name.ancestors().find_map(|above| self.new_cuts.get(&(above, kind)).copied())
    }
}
