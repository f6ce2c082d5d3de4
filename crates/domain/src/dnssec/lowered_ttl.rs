//! Finds the TTLs that changes take away. Caches use such a TTL for a while, so the steps of signing wait for it.
//!
//! Those steps always wait for the zone's default TTL, which the SOA record has, and which limits the TTL of negative
//! answers. So only a longer TTL must be remembered, and the default itself when it is lowered.

use crate::dns::ttl::Ttl;
use crate::zone::delta::JournalEntry;

/// The greatest TTL above the zone's `default` that the entries lower or delete.
pub fn of_recordsets<'a>(entries: impl IntoIterator<Item = &'a JournalEntry>, default: Ttl) -> Option<Ttl> {
    let lowered = |entry: &JournalEntry| {
        let before = entry.before.as_ref()?.ttl;
        let after = entry.after.as_ref().and_then(|set| set.ttl);
        before.filter(|_| before > after.max(Some(default)))
    };
    entries.into_iter().filter_map(lowered).max()
}

/// The zone's earlier default TTL, if the new one is lower.
pub fn of_default(before: Ttl, after: Ttl) -> Option<Ttl> {
    (after < before).then_some(before)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dns::name::Name;
    use crate::dns::record_type::RecordType;
    use crate::zone::delta::RrSet;
    use crate::zone::generation::Generation;

    #[test]
    fn only_a_lost_ttl_above_the_default_is_remembered() {
        let set = |ttl: Option<u32>| Some(RrSet { ttl: ttl.map(Ttl::from_wire), records: vec!["x".into()] });
        for (before, after, expected) in [
            (set(Some(9000)), set(Some(8000)), Some(9000)),
            (set(Some(9000)), set(None), Some(9000)),
            (set(Some(9000)), None, Some(9000)),
            (set(Some(9000)), set(Some(9000)), None),
            (None, set(Some(9000)), None),
            (set(Some(3600)), None, None),
            (set(None), set(Some(60)), None),
        ] {
            let (generation, name, kind) = (Generation::FIRST, Name::root(), RecordType::Txt);
            let entry = JournalEntry { generation, name, kind, before, after };
            assert_eq!(
                of_recordsets([&entry], Ttl::from_wire(3600)).map(Ttl::seconds),
                expected,
                "{entry:?}"
            );
        }
    }
}
