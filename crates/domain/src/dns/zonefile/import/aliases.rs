//! The ALIAS records of a file. The A and AAAA records at their names are their first addresses, not a user's records.

use std::collections::{HashMap, HashSet};

use super::ImportedSet;
use crate::dns::name::Name;
use crate::dns::record_type::RecordType;
use crate::dns::ttl::Ttl;
use crate::zone::alias::{self, ADDRESS_TYPES, PLACEHOLDER};

#[derive(Debug, Default)]
pub struct Aliases {
    ttls: HashMap<Name, Option<Ttl>>,
    /// The names of those that start with a placeholder.
    without_addresses: HashSet<Name>,
    /// The ALIAS recordsets for which the file has no addresses.
    pub unresolved: Vec<ImportedSet>,
    /// The line of the first ALIAS record.
    pub first_line: Option<u32>,
    /// The number of A and AAAA recordsets at their names.
    pub(super) address_sets: u64,
}

impl Aliases {
    pub(super) fn insert(&mut self, name: &Name, ttl: Option<Ttl>, line: u32) {
        self.ttls.insert(name.clone(), ttl);
        self.first_line = Some(self.first_line.map_or(line, |first| first.min(line)));
    }

    pub(super) fn give_placeholder(&mut self, name: &Name) {
        self.without_addresses.insert(name.clone());
    }

    /// The placeholder that is written with `set`, if that is an ALIAS which needs one.
    pub(super) fn placeholder_for(&self, set: &ImportedSet) -> Option<ImportedSet> {
        let placeholder =
            || ImportedSet { kind: RecordType::Ptr, records: vec![PLACEHOLDER.to_owned()], ..set.clone() };
        (set.kind == RecordType::ALIAS && self.without_addresses.contains(&set.name)).then(placeholder)
    }

    /// The number of their managed recordsets, which [`super::Size`] leaves out.
    pub fn derived_sets(&self) -> u64 {
        self.address_sets + self.without_addresses.len() as u64
    }

    pub fn contains(&self, name: &Name) -> bool {
        self.ttls.contains_key(name)
    }

    /// The TTL of the alias that manages `set`, if there is one.
    pub fn ttl_for(&self, set: &ImportedSet) -> Option<Option<Ttl>> {
        let is_placeholder =
            alias::is_placeholder(set.kind, &set.records) && self.without_addresses.contains(&set.name);
        self.ttls.get(&set.name).copied().filter(|_| ADDRESS_TYPES.contains(&set.kind) || is_placeholder)
    }
}
