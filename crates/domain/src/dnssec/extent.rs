//! Decides whether a change is signed by itself, or with the whole zone.

use super::Denial;
use crate::dns::name::Name;

/// A change that touches fewer names than this, as [`is_whole`] counts them, is signed by itself.
const MIN_NAMES: u64 = 5000;

/// The number of changes from which the whole zone is always signed, so that no more need to be read.
pub fn max_changes(recordsets: u64) -> u64 {
    MIN_NAMES.max(recordsets / 4)
}

/// Returns true if signing the whole zone is cheaper: many names changed, and they are a quarter of the zone.
///
/// With NSEC3, each ancestor of a changed name has a record too, so a name counts once for each label below the apex.
/// `changed` may end after [`max_changes`] names, because that many always give true.
pub fn is_whole(changed: &[Name], apex: &Name, recordsets: u64, denial: Denial) -> bool {
    let changes = changed.len() as u64;
    let names = match denial {
        Denial::Nsec => changes,
        Denial::Nsec3 => changed
            .iter()
            .map(|name| name.label_count().saturating_sub(apex.label_count()).max(1) as u64)
            .sum(),
    };
    names >= MIN_NAMES && changes >= recordsets / 4
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whole_zone_is_signed_for_many_names_that_are_a_large_part_of_it() {
        for (changes, labels, recordsets, denial, expected) in [
            (4999, 1, 5000, Denial::Nsec3, false),
            (5000, 1, 5000, Denial::Nsec, true),
            (5000, 0, 5000, Denial::Nsec3, true),
            (5000, 1, 100_000, Denial::Nsec, false),
            (498, 118, 2, Denial::Nsec3, true),
            (498, 118, 2, Denial::Nsec, false),
            (100, 118, 500, Denial::Nsec3, false),
            (2000, 24, 100_000, Denial::Nsec3, false),
        ] {
            let [apex, name] =
                [0, labels].map(|labels| Name::parse(&format!("{}example.", "a.".repeat(labels))).unwrap());
            let found = is_whole(&vec![name; changes], &apex, recordsets, denial);
            assert_eq!(found, expected, "{changes} changes of {labels} labels in {recordsets}, {denial:?}");
            assert!(found || (changes as u64) < max_changes(recordsets));
        }
    }
}
