//! The records of one recordset while a request adds and removes single ones.
//!
//! Invariants:
//! - Records keep their order and their text, and are found by their data in constant time.
//! - Stored records are parsed at most once, and only when one must be found.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap};

use crate::dns::rdata::RData;
use crate::dns::record_type::RecordType;
use crate::dns::zonefile::read_stored;

/// Identifies a record whatever its spelling: its data, or its text if that is unreadable.
pub(super) type Key = Result<RData, String>;

pub(super) fn key(kind: RecordType, text: &str) -> Key {
    read_stored(kind, text).map_err(|_| text.to_owned())
}

#[derive(Debug)]
pub(super) struct RecordList<'a> {
    kind: RecordType,
    stored: &'a [String],
    /// Takes the place of `stored` once it exists.
    index: Option<Index<'a>>,
}

#[derive(Debug, Default)]
struct Index<'a> {
    texts: BTreeMap<usize, Cow<'a, str>>,
    /// A recordset may hold one record in several spellings.
    positions: HashMap<Key, Vec<usize>>,
}

impl<'a> Index<'a> {
    fn push(&mut self, text: Cow<'a, str>, key: Key) {
        let position = self.texts.last_key_value().map_or(0, |(last, _)| last + 1);
        self.texts.insert(position, text);
        self.positions.entry(key).or_default().push(position);
    }
}

impl<'a> RecordList<'a> {
    pub(super) const fn of(kind: RecordType, stored: &'a [String]) -> Self {
        Self { kind, stored, index: None }
    }

    pub(super) fn len(&self) -> usize {
        self.index.as_ref().map_or(self.stored.len(), |index| index.texts.len())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// True if the stored records were neither searched nor changed.
    pub(super) const fn is_untouched(&self) -> bool {
        self.index.is_none()
    }

    pub(super) fn contains(&mut self, key: &Key) -> bool {
        self.index().positions.contains_key(key)
    }

    /// The distinct records, in no order.
    pub(super) fn keys(&mut self) -> impl ExactSizeIterator<Item = &Key> {
        self.index().positions.keys()
    }

    /// The data of each readable record, in no order. One that has several spellings is repeated.
    pub(super) fn data(&mut self) -> impl Iterator<Item = &RData> {
        let all = self.index().positions.iter();
        all.flat_map(|(key, positions)| std::iter::repeat_n(key, positions.len())).flatten()
    }

    /// Appends a record, even if the list has it.
    pub(super) fn push(&mut self, text: Cow<'a, str>, key: Key) {
        self.index().push(text, key);
    }

    /// Removes a record in all its spellings.
    pub(super) fn remove(&mut self, key: &Key) {
        let index = self.index();
        for position in index.positions.remove(key).unwrap_or_default() {
            index.texts.remove(&position);
        }
    }

    pub(super) fn clear(&mut self) {
        self.index = Some(Index::default());
    }

    pub(super) fn texts(&self) -> Vec<String> {
        match &self.index {
            Some(index) => index.texts.values().map(|text| String::from(&**text)).collect(),
            None => self.stored.to_vec(),
        }
    }

    fn index(&mut self) -> &mut Index<'a> {
        let (kind, stored) = (self.kind, self.stored);
        self.index.get_or_insert_with(|| {
            let mut index = Index::default();
            stored.iter().for_each(|text| index.push(Cow::Borrowed(text), key(kind, text)));
            index
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_are_found_by_their_data_and_keep_their_order() {
        let stored = ["::1", "unreadable", "0::1", "::2"].map(String::from);
        let (mut list, key) = (RecordList::of(RecordType::Aaaa, &stored), |text| key(RecordType::Aaaa, text));
        assert!(list.len() == 4 && list.texts() == stored && list.is_untouched());
        assert_eq!(list.keys().len(), 3);
        assert_eq!(list.data().count(), 3);
        list.remove(&key("0:0::1"));
        list.remove(&key("::2"));
        list.push("::3".into(), key("::3"));
        list.push("::1".into(), key("::1"));
        list.remove(&key("::2"));
        assert_eq!(list.texts(), ["unreadable", "::3", "::1"]);
    }
}
