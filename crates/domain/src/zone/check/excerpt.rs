//! A part of a zone that grows by the names which the checks ask for.
//!
//! A check that has met an unknown name is run again once that name is loaded. This keeps the checks pure, and lets the
//! caller read many names in one statement.

use std::cell::{Cell, RefCell};
use std::collections::{HashMap, HashSet};

use super::Contents;
use super::changes::Edit;
use crate::dns::name::Name;
use crate::dns::rdata::RData;
use crate::dns::record_type::RecordType;
use crate::dns::zonefile::read_stored;
use crate::zone::lookup::Owners;

/// The records of a recordset that are parsed for [`Contents::records`].
pub(super) const MAX_RECORDS: usize = 64;

/// A recordset that has records. They may be left out for the types that [`Contents::records`] is not asked for.
#[derive(Debug)]
pub struct Stored {
    pub name: Name,
    pub kind: RecordType,
    pub records: Vec<String>,
}

#[derive(Debug, Default)]
pub struct Excerpt {
    /// The recordsets of each name that is loaded.
    nodes: HashMap<Name, Vec<(RecordType, Vec<RData>)>>,
    child_zones: HashSet<Name>,
    /// Recordsets that count instead of the stored ones. One without records is deleted.
    changed: HashMap<Name, Vec<(RecordType, Vec<RData>)>>,
    /// What the changed recordsets were before.
    earlier: HashMap<Name, Vec<(RecordType, Vec<RData>)>>,
    missing: RefCell<HashSet<Name>>,
    lookups: Cell<usize>,
}

impl Excerpt {
    /// Lays a change over the stored recordsets. Call it before any is added.
    pub fn change(&mut self, Edit { before, after }: &Edit) {
        let records = after.records.iter().take(MAX_RECORDS).cloned().collect();
        self.changed.entry(after.name.clone()).or_default().push((after.kind, records));
        let earlier = before.iter().take(MAX_RECORDS).cloned().collect();
        self.earlier.entry(after.name.clone()).or_default().push((after.kind, earlier));
    }

    pub(super) const fn before(&self) -> Before<'_> {
        Before(self)
    }

    /// The names that were asked for since the last call, and are not loaded.
    pub fn take_missing(&mut self) -> Vec<Name> {
        self.missing.take().into_iter().collect()
    }

    /// The number of lookups since the last call, as a measure of the checks' work.
    pub fn take_lookups(&mut self) -> usize {
        self.lookups.take()
    }

    /// Adds all that the zone has at `names`.
    pub fn add(&mut self, names: Vec<Name>, sets: Vec<Stored>, child_zones: Vec<Name>) {
        self.child_zones.extend(child_zones);
        for name in names {
            let changed =
                self.changed.get(&name).into_iter().flatten().filter(|(_, records)| !records.is_empty());
            self.nodes.insert(name, changed.cloned().collect());
        }
        for Stored { name, kind, records } in sets {
            if !self.changed.get(&name).into_iter().flatten().any(|(changed, _)| *changed == kind) {
                let parsed = records.iter().take(MAX_RECORDS).filter_map(|text| read_stored(kind, text).ok());
                self.nodes.entry(name).or_default().push((kind, parsed.collect()));
            }
        }
    }

    fn node(&self, name: &Name) -> &[(RecordType, Vec<RData>)] {
        self.lookups.set(self.lookups.get() + 1);
        let node = self.nodes.get(name);
        if node.is_none() {
            self.missing.borrow_mut().insert(name.clone());
        }
        node.map(Vec::as_slice).unwrap_or_default()
    }
}

impl Owners for Excerpt {
    fn exists(&self, name: &Name) -> bool {
        !self.node(name).is_empty()
    }

    fn has(&self, name: &Name, kind: RecordType) -> bool {
        self.node(name).iter().any(|(own, _)| *own == kind)
    }

    fn is_child_zone(&self, name: &Name) -> bool {
        self.child_zones.contains(name)
    }
}

impl Contents for Excerpt {
    fn records(&self, name: &Name, kind: RecordType) -> Vec<RData> {
        self.node(name)
            .iter()
            .filter(|(own, _)| *own == kind)
            .flat_map(|(_, records)| records.clone())
            .collect()
    }
}

/// An [`Excerpt`] without its changes.
pub(super) struct Before<'a>(&'a Excerpt);

impl Before<'_> {
    fn node(&self, name: &Name) -> Vec<&(RecordType, Vec<RData>)> {
        let earlier = self.0.earlier.get(name).map(Vec::as_slice).unwrap_or_default();
        let kept =
            self.0.node(name).iter().filter(|(kind, _)| earlier.iter().all(|(changed, _)| changed != kind));
        kept.chain(earlier.iter().filter(|(_, records)| !records.is_empty())).collect()
    }
}

impl Owners for Before<'_> {
    fn exists(&self, name: &Name) -> bool {
        !self.node(name).is_empty()
    }

    fn has(&self, name: &Name, kind: RecordType) -> bool {
        self.node(name).iter().any(|set| set.0 == kind)
    }

    fn is_child_zone(&self, name: &Name) -> bool {
        self.0.is_child_zone(name)
    }
}

impl Contents for Before<'_> {
    fn records(&self, name: &Name, kind: RecordType) -> Vec<RData> {
        self.node(name).iter().find(|set| set.0 == kind).map(|set| set.1.clone()).unwrap_or_default()
    }
}
