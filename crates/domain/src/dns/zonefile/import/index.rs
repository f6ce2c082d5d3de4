//! The text of a zone file with the position of each record, from which records are parsed again when needed.
//!
//! Owners are identified by 48 bits of a randomly keyed hash. Names that collide are distinguished when they are read.

use std::hash::{BuildHasher as _, RandomState};

use super::super::lexer::ALIAS_COMMENT;
use super::super::scanner::{Source, reread};
use crate::dns::name::Name;
use crate::dns::rdata::RData;
use crate::dns::record_type::RecordType;
use crate::dns::ttl::Ttl;

/// The bits of a key that hold the record type.
const TYPE_BITS: u32 = 16;
const NO_TTL: u32 = u32::MAX;
/// The key of records that are not imported. They sort last.
pub(super) const DROPPED: u64 = u64::MAX;

/// One record.
#[derive(Debug, Clone, Copy)]
pub(super) struct Slot {
    /// The owner's hash and the type, until validation replaces them with the position of the recordset.
    pub(super) key: u64,
    pub(super) source: Source,
    pub(super) line: u32,
    ttl: u32,
}

impl Slot {
    pub(super) fn ttl(&self) -> Option<Ttl> {
        Ttl::try_from(self.ttl).ok()
    }

    /// Valid until validation replaces the key.
    pub(super) fn has_type(&self, kind: RecordType) -> bool {
        self.key % (1 << TYPE_BITS) == u64::from(kind.number())
    }

    pub(super) const fn has_owner_hash_of(&self, other: &Self) -> bool {
        self.key >> TYPE_BITS == other.key >> TYPE_BITS
    }

    /// A key that sorts in file order.
    pub(super) fn position(&self) -> u64 {
        u64::from(self.source.at) << 32 | u64::from(self.source.detail)
    }
}

#[derive(Debug)]
pub(super) struct Index {
    pub(super) text: String,
    pub(super) slots: Vec<Slot>,
    /// A record has a trailing comment. Otherwise no record is read again for its description.
    pub(super) has_comments: bool,
    /// The origins that records use, by the offset of the first such record.
    origins: Vec<(u32, Name)>,
    apex: Option<(u32, Name)>,
    hasher: RandomState,
}

impl Index {
    /// Reserves a slot per line, up to `max_records`, because growing the list would briefly need twice its memory.
    pub(super) fn new(text: String, apex: Option<(u32, Name)>, max_records: usize) -> Self {
        let slots = Vec::with_capacity(text.split('\n').take(max_records).count());
        Self { text, slots, has_comments: false, origins: Vec::new(), apex, hasher: RandomState::new() }
    }

    /// The number of records or, if that is higher, of the origins that they use.
    pub(super) fn entries(&self) -> usize {
        self.slots.len().max(self.origins.len())
    }

    /// Notes the origin of the entry at an offset. Offsets must not decrease.
    pub(super) fn note_origin(&mut self, at: u32, origin: &Name) {
        if self.origins.last().is_none_or(|(_, last)| last.as_str() != origin.as_str()) {
            self.origins.push((at, origin.clone()));
        }
    }

    pub(super) fn add(&mut self, name: &Name, kind: RecordType, ttl: Option<Ttl>, line: u32, source: Source) {
        let key = self.key(name, kind.number());
        self.slots.push(Slot { key, source, line, ttl: ttl.map_or(NO_TTL, Ttl::seconds) });
    }

    fn key(&self, name: &Name, kind: u16) -> u64 {
        self.hasher.hash_one(name.key()) << TYPE_BITS | u64::from(kind)
    }

    /// The slots from a key on. The index must be sorted, and not yet validated.
    fn slots_from(&self, key: u64) -> &[Slot] {
        self.slots.get(self.slots.partition_point(|slot| slot.key < key)..).unwrap_or_default()
    }

    /// The slots of a recordset, and in rare cases those of a name with the same hash.
    pub(super) fn find(&self, name: &Name, kind: RecordType) -> impl Iterator<Item = &Slot> + use<'_> {
        let key = self.key(name, kind.number());
        self.slots_from(key).iter().take_while(move |slot| slot.key == key)
    }

    /// Like [`Self::find`], for any type.
    pub(super) fn has_owner(&self, name: &Name) -> bool {
        let key = self.key(name, 0);
        self.slots_from(key).first().is_some_and(|slot| slot.key >> TYPE_BITS == key >> TYPE_BITS)
    }

    /// Whether a record is written as the comment in which an export has an ALIAS.
    pub(super) fn is_exported_alias(&self, slot: &Slot) -> bool {
        self.text.get(..slot.source.at as usize).is_some_and(|before| before.ends_with(ALIAS_COMMENT))
    }

    /// Sorts by key, and records with equal keys in file order.
    pub(super) fn sort(&mut self) {
        self.slots.sort_unstable_by_key(|slot| (slot.key, slot.source));
    }

    /// Orders the validated recordsets by their position, and removes those that are not imported.
    pub(super) fn sort_for_writing(&mut self) {
        self.slots.retain(|slot| slot.key != DROPPED);
        self.sort();
    }

    /// The slots from `start` on that share a key.
    pub(super) fn group_at(&self, start: usize) -> Option<&[Slot]> {
        self.slots.get(start..)?.chunk_by(|one, other| one.key == other.key).next()
    }

    /// Parses a record again. This succeeds for every slot, because the scan has parsed the same text.
    pub(super) fn record(&self, slot: &Slot) -> Option<(Name, RData)> {
        let origin_at = |at: u32| {
            let next = self.origins.partition_point(|(start, _)| *start <= at);
            self.origins.get(next.checked_sub(1)?).map(|(_, origin)| origin)
        };
        reread(&self.text, slot.source, origin_at, self.apex.as_ref())
    }
}
