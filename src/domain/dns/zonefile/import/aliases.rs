//! The ALIAS records of a file. The A and AAAA records at their names are their first addresses, not a user's records.

use std::collections::HashMap;

use super::ImportedSet;
use crate::domain::dns::name::Name;
use crate::domain::dns::ttl::Ttl;
use crate::domain::zone::alias::ADDRESS_TYPES;

#[derive(Debug, Default)]
pub(crate) struct Aliases {
    ttls: HashMap<Name, Option<Ttl>>,
    /// The line of the first ALIAS record.
    pub(crate) first_line: Option<u32>,
    /// The number of A and AAAA recordsets at their names, which [`super::Size`] leaves out.
    pub(crate) address_sets: u64,
}

impl Aliases {
    pub(super) fn insert(&mut self, name: &Name, ttl: Option<Ttl>, line: u32) {
        self.ttls.insert(name.clone(), ttl);
        self.first_line = Some(self.first_line.map_or(line, |first| first.min(line)));
    }

    pub(crate) fn contains(&self, name: &Name) -> bool {
        self.ttls.contains_key(name)
    }

    /// The TTL of the alias whose addresses `set` holds, if it holds any alias's.
    pub(crate) fn ttl_for(&self, set: &ImportedSet) -> Option<Option<Ttl>> {
        self.ttls.get(&set.name).copied().filter(|_| ADDRESS_TYPES.contains(&set.kind))
    }
}
