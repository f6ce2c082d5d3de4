//! Differences between two generations of a zone.
//!
//! Invariants: folding keeps the oldest `before` and newest `after` per (name, type), drops RRsets with no net change
//! and orders the rest by their first change.

use std::collections::HashMap;

use serde::{Deserialize, Serialize};

use super::generation::Generation;
use crate::dns::name::Name;
use crate::dns::record_type::RecordType;
use crate::dns::ttl::Ttl;

/// The TTL and records of one name and type.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RrSet {
    /// `None` means the zone's default.
    pub ttl: Option<Ttl>,
    /// Record data in presentation form.
    pub records: Vec<String>,
}

/// A zone journal entry: an RRset before and after one change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JournalEntry {
    pub generation: Generation,
    pub name: Name,
    pub kind: RecordType,
    /// `None` if the RRset did not exist.
    pub before: Option<RrSet>,
    /// `None` if the RRset was deleted.
    pub after: Option<RrSet>,
}

/// Folds journal entries, oldest first, into one net change per RRset.
#[must_use]
pub fn fold(entries: impl IntoIterator<Item = JournalEntry>) -> Vec<JournalEntry> {
    let mut order: Vec<JournalEntry> = Vec::new();
    let mut seen: HashMap<(String, RecordType), usize> = HashMap::new();
    for entry in entries {
        let at = *seen.entry((entry.name.key(), entry.kind)).or_insert(order.len());
        match order.get_mut(at) {
            Some(folded) => {
                folded.after = entry.after;
                folded.generation = entry.generation;
                folded.name = entry.name;
            }
            None => order.push(entry),
        }
    }
    order.retain(|e| e.before != e.after);
    order
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(records: &[&str]) -> Option<RrSet> {
        Some(RrSet { ttl: None, records: records.iter().map(ToString::to_string).collect() })
    }

    fn entry(generation: u64, name: &str, before: Option<RrSet>, after: Option<RrSet>) -> JournalEntry {
        let name = Name::parse(name).unwrap();
        JournalEntry { generation: Generation::new(generation), name, kind: RecordType::A, before, after }
    }

    #[test]
    fn repeated_changes_fold_into_one() {
        let folded = fold([
            entry(2, "www.example.org.", None, set(&["192.0.2.1"])),
            entry(3, "b.example.org.", set(&["192.0.2.9"]), None),
            entry(4, "WWW.example.org.", set(&["192.0.2.1"]), set(&["192.0.2.2"])),
        ]);
        assert_eq!(folded.len(), 2);
        assert_eq!((folded[0].before.clone(), folded[0].after.clone()), (None, set(&["192.0.2.2"])));
    }

    #[test]
    fn create_then_delete_cancels_out() {
        let folded = fold([
            entry(2, "www.example.org.", None, set(&["192.0.2.1"])),
            entry(3, "www.example.org.", set(&["192.0.2.1"]), None),
        ]);
        assert!(folded.is_empty());
    }
}
