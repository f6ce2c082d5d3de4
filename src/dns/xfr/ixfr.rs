//! The difference between two versions of a zone, as deleted and added records.
//!
//! Invariants: a record with the same TTL in both versions is in neither list. The SOA records are stored separately.

use std::any::Any;
use std::collections::HashSet;
use std::fmt;

use ordain_domain::dns::name::Name;

use crate::dns::wire::kind;
use crate::dns::zone::RrSet;

/// The deleted and added records of one RRset.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SetChange {
    /// Their owner, in uncompressed wire form.
    pub owner: Vec<u8>,
    /// The deleted records.
    pub gone: Option<RrSet>,
    /// The added records.
    pub new: Option<RrSet>,
}

impl SetChange {
    /// The change from `before` to `after`; `None` if they are equal.
    #[must_use]
    pub fn between(owner: &Name, before: Option<&RrSet>, after: Option<&RrSet>) -> Option<Self> {
        let without = |set: &RrSet, other: Option<&RrSet>| {
            // Signatures carry their own TTLs.
            let Some(other) = other.filter(|other| other.ttl() == set.ttl() || set.kind() == kind::RRSIG)
            else {
                return Some(set.clone());
            };
            let known: HashSet<&[u8]> = other.records().collect();
            RrSet::new(set.kind(), set.ttl(), set.records().filter(|data| !known.contains(data)))
        };
        let gone = before.and_then(|set| without(set, after));
        let new = after.and_then(|set| without(set, before));
        (gone.is_some() || new.is_some()).then(|| Self { owner: owner.to_wire(), gone, new })
    }
}

/// The changes from one version of a zone to another.
pub struct Difference {
    /// The zone's name.
    pub origin: Name,
    /// The old version's SOA.
    pub old_soa: RrSet,
    /// The new version's SOA.
    pub new_soa: RrSet,
    /// All changes except the SOA's.
    pub changes: Vec<SetChange>,
    /// A guard, such as a memory permit, that lives as long as this value.
    pub held: Box<dyn Any + Send + Sync>,
}

impl fmt::Debug for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Difference")
            .field("origin", &self.origin)
            .field("changes", &self.changes.len())
            .finish_non_exhaustive()
    }
}

impl Difference {
    /// How many records a transfer of it has.
    #[must_use]
    pub fn records(&self) -> usize {
        let count = |set: &Option<RrSet>| set.as_ref().map_or(0, |set| set.records().count());
        4 + self.changes.iter().map(|change| count(&change.gone) + count(&change.new)).sum::<usize>()
    }

    /// All records in the order of RFC 1995, section 4: owner, set, data.
    pub fn in_order<'d>(&'d self, origin: &'d [u8]) -> impl Iterator<Item = (&'d [u8], &'d RrSet)> + Send {
        let soa = |set| std::iter::once((None, set));
        let gone = self.changes.iter().filter_map(|c| Some((Some(&*c.owner), c.gone.as_ref()?)));
        let new = self.changes.iter().filter_map(|c| Some((Some(&*c.owner), c.new.as_ref()?)));
        let all = soa(&self.new_soa).chain(soa(&self.old_soa)).chain(gone);
        let all = all.chain(soa(&self.new_soa)).chain(new).chain(soa(&self.new_soa));
        all.map(move |(owner, set)| (owner.unwrap_or(origin), set))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(ttl: u32, records: &[&[u8]]) -> RrSet {
        RrSet::new(16, ttl, records.iter().copied()).unwrap()
    }

    #[test]
    fn unchanged_records_are_omitted() {
        let owner = Name::parse("w.example.org.").unwrap();
        let (one, two) = (set(60, &[b"\x01a", b"\x01b"]), set(60, &[b"\x01b", b"\x01c"]));
        let change = SetChange::between(&owner, Some(&one), Some(&two)).unwrap();
        assert_eq!((change.gone, change.new), (Some(set(60, &[b"\x01a"])), Some(set(60, &[b"\x01c"]))));
        assert_eq!(SetChange::between(&owner, Some(&one), Some(&set(60, &[b"\x01b", b"\x01a"]))), None);
        assert_eq!(SetChange::between(&owner, None, None), None);
    }

    #[test]
    fn ttl_of_a_signature_set_is_ignored() {
        let owner = Name::parse("w.example.org.").unwrap();
        let [one, two] = [60, 61].map(|ttl| RrSet::new(kind::RRSIG, ttl, [[0; 20].as_slice()]));
        assert_eq!(SetChange::between(&owner, one.as_ref(), two.as_ref()), None);
    }

    #[test]
    fn ttl_change_replaces_every_record() {
        let owner = Name::parse("w.example.org.").unwrap();
        let (one, two) = (set(60, &[b"\x01a", b"\x01b"]), set(61, &[b"\x01a", b"\x01b"]));
        let change = SetChange::between(&owner, Some(&one), Some(&two)).unwrap();
        assert_eq!((change.gone, change.new), (Some(one), Some(two)));
    }
}
