//! Finds the owner whose recordsets answer for a name: RFC 1034, section 4.3.2, with wildcards (RFC 4592) and DNAME
//! (RFC 6672).
//!
//! The name server has its own lookup, on zones in memory. This one is for the database and for zone files.
//!
//! Invariants:
//! - Only the name, its ancestors and their wildcards are looked up.
//! - The result is the name server's, with one exception. A name that exists only because of the names below it is not
//!   known, since no index orders names by their suffix. So a wildcard is taken to apply at and below such a name.

use std::collections::{HashMap, HashSet};

use crate::dns::name::Name;
use crate::dns::record_type::RecordType;

/// Looks up the recordsets of a zone by their owner. One without records does not exist.
pub trait Owners {
    fn exists(&self, name: &Name) -> bool;
    fn has(&self, name: &Name, kind: RecordType) -> bool;
    /// Whether a hosted zone below this one has the name.
    fn is_child_zone(&self, name: &Name) -> bool;
}

/// What answers for a name.
#[derive(Debug, PartialEq, Eq)]
pub enum Located {
    /// The recordsets of this owner, which is the name itself or a wildcard.
    Owner(Name),
    Cut(Cut),
    Nowhere,
}

/// A name at which the zone stops answering.
#[derive(Debug, PartialEq, Eq)]
pub enum Cut {
    Delegation(Name),
    Dname(Name),
    /// A hosted zone that has no NS records here.
    ChildZone,
}

/// Looks up a name at or below `apex`.
pub fn locate(apex: &Name, name: &Name, owners: &dyn Owners) -> Located {
    if let Some(cut) = cut(apex, name, owners) {
        return Located::Cut(cut);
    }
    let exists = |name: &Name| name == apex || owners.exists(name);
    if exists(name) {
        return Located::Owner(name.clone());
    }
    for parent in path(apex, name).iter().skip(1) {
        if let Some(wildcard) = wildcard_below(parent).filter(exists) {
            return Located::Owner(wildcard);
        } else if exists(parent) {
            break;
        }
    }
    Located::Nowhere
}

/// The highest cut that applies to a name.
pub fn cut(apex: &Name, name: &Name, owners: &dyn Owners) -> Option<Cut> {
    path(apex, name).into_iter().rev().find_map(|above| {
        if above != *apex && owners.has(&above, RecordType::Ns) {
            Some(Cut::Delegation(above))
        } else if above != *name && owners.has(&above, RecordType::DNAME) {
            Some(Cut::Dname(above))
        } else {
            owners.is_child_zone(&above).then_some(Cut::ChildZone)
        }
    })
}

/// All names that the lookup of `name` may ask for.
pub fn needed_names(apex: &Name, name: &Name) -> Vec<Name> {
    let path = path(apex, name);
    path.iter().skip(1).filter_map(wildcard_below).chain(path.iter().cloned()).collect()
}

/// A name and its ancestors, up to the apex.
fn path(apex: &Name, name: &Name) -> Vec<Name> {
    std::iter::successors(Some(name.clone()), Name::parent).take_while(|one| one.is_within(apex)).collect()
}

pub(super) fn wildcard_below(parent: &Name) -> Option<Name> {
    Name::parse(&format!("*.{parent}")).ok()
}

/// What a zone has at the [`needed_names`] of one lookup.
#[derive(Debug, Default)]
pub struct PathOwners {
    pub kinds: HashMap<Name, HashSet<RecordType>>,
    pub child_zones: HashSet<Name>,
}

impl Owners for PathOwners {
    fn exists(&self, name: &Name) -> bool {
        self.kinds.get(name).is_some_and(|kinds| !kinds.is_empty())
    }

    fn has(&self, name: &Name, kind: RecordType) -> bool {
        self.kinds.get(name).is_some_and(|kinds| kinds.contains(&kind))
    }

    fn is_child_zone(&self, name: &Name) -> bool {
        self.child_zones.contains(name)
    }
}
