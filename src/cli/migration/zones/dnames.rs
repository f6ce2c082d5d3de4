//! Finds the DNAME conflicts of a zone whose recordsets arrive in any order.
//!
//! Invariant: only the owners of DNAME records are held by name, and all others as hashes.

use std::collections::HashSet;
use std::hash::{BuildHasher as _, RandomState};

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;

#[derive(Debug, Default)]
pub(super) struct Dnames {
    owners: Vec<Name>,
    /// The names with records below them.
    parents: HashSet<u64>,
    delegations: HashSet<u64>,
    hasher: RandomState,
}

impl Dnames {
    /// Notes a recordset that has records.
    pub(super) fn add(&mut self, apex: &Name, name: &Name, kind: RecordType) {
        if kind == RecordType::DNAME {
            self.owners.push(name.clone());
        } else if kind == RecordType::Ns && name != apex {
            self.delegations.insert(self.hasher.hash_one(name));
        }
        for above in name.ancestors() {
            if !self.parents.insert(self.hasher.hash_one(&above)) {
                break;
            }
        }
    }

    /// Each DNAME that has a conflict, with what follows from that.
    pub(super) fn conflicts(&self) -> impl Iterator<Item = (&Name, &'static str)> {
        self.owners.iter().filter_map(|name| {
            let hash = self.hasher.hash_one(name);
            if self.delegations.contains(&hash) {
                return Some((name, "is migrated but not served, because NS records delegate that name"));
            }
            self.parents.contains(&hash).then_some((name, "the records below it are migrated but not served"))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn conflicts_are_found_in_any_order() {
        let name = |text: &str| Name::parse(text).unwrap();
        let mut dnames = Dnames::default();
        for (owner, kind) in [
            ("a.b.OLD.org.", RecordType::A),
            ("old.org.", RecordType::DNAME),
            ("fine.org.", RecordType::DNAME),
            ("fine.org.", RecordType::A),
            ("sub.org.", RecordType::DNAME),
            ("sub.org.", RecordType::Ns),
        ] {
            dnames.add(&name("org."), &name(owner), kind);
        }
        let found: Vec<&str> = dnames.conflicts().map(|(name, _)| name.as_str()).collect();
        assert_eq!(found, ["old.org.", "sub.org."]);
    }
}
