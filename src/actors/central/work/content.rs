//! Compares a transferred zone with its stored recordsets.
//!
//! Records for which the API has no form are stored in the syntax of zone files.
//!
//! Invariant: a recordset with the same records in a different order is unchanged.

use std::collections::HashMap;

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::RecordsetId;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::Zone;
use ordain_domain::zone::delta::{JournalEntry, RrSet};
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::recordset::Recordset;
use ordain_domain::zone::status::{Action, Status};
use ordain_store::repo::recordsets::{self, RecordsetKey};
use ordain_store::{StoreError, Tx};

use super::ixfr::RRSIG;
use crate::actors::central::api::work::{TransferredSet as Set, TransferredSoa};

/// The transferred content of a zone, or of the recordsets that an IXFR changes.
#[derive(Debug)]
pub(super) struct Content {
    pub(super) soa: TransferredSoa,
    sets: Vec<Set>,
    index: HashMap<(String, RecordType), usize>,
}

/// Changes to a zone's recordsets, excluding the SOA.
#[derive(Debug, Default)]
pub(super) struct Difference {
    pub(super) gone: Vec<Recordset>,
    pub(super) changed: Vec<Recordset>,
    pub(super) new: Vec<Recordset>,
    pub(super) entries: Vec<JournalEntry>,
}

impl Content {
    /// Joins the pieces of recordsets that were spread over several parts.
    pub(super) fn new(soa: TransferredSoa, pieces: impl Iterator<Item = Set>) -> Self {
        let (mut sets, mut index) = (Vec::<Set>::new(), HashMap::new());
        for piece in pieces {
            let at = *index.entry((piece.name.key(), piece.kind)).or_insert(sets.len());
            match sets.get_mut(at) {
                Some(set) => set.records.extend(piece.records),
                None => sets.push(piece),
            }
        }
        Self { soa, sets, index }
    }

    /// Number of recordsets, including the SOA.
    pub(super) fn recordsets(&self) -> u64 {
        self.sets.len() as u64 + 1
    }

    /// Number of records, excluding the SOA.
    pub(super) fn records(&self) -> u64 {
        self.sets.iter().map(|set| set.records.len() as u64).sum()
    }

    /// The length of the text of all records.
    pub(super) fn text_size(&self) -> usize {
        self.sets.iter().flat_map(|set| &set.records).map(String::len).sum()
    }

    /// Computes the changes that turn `rows` into this content.
    pub(super) fn difference(
        &self,
        zone: &Zone,
        rows: Vec<Recordset>,
        generation: Generation,
        now: Timestamp,
    ) -> Difference {
        let mut difference = Difference::default();
        let mut matched = vec![false; self.sets.len()];
        for row in rows.into_iter().filter(|row| row.kind != RecordType::Soa) {
            let position = self.index.get(&(row.name.key(), row.kind)).copied();
            let wanted = position.and_then(|at| {
                if let Some(matched) = matched.get_mut(at) {
                    *matched = true;
                }
                self.sets.get(at)
            });
            match wanted {
                None => difference.remove(row, generation),
                Some(set) if set.matches_row(&row) => {}
                Some(set) => difference.change(row, set, zone, generation),
            }
        }
        let new = self.sets.iter().zip(matched).filter(|(_, matched)| !matched);
        for (set, _) in new {
            difference.add(set, zone, generation, now);
        }
        difference.sort_for_indexes();
        difference
    }
}

impl Set {
    fn matches_row(&self, row: &Recordset) -> bool {
        let sorted = |records: &[String]| {
            let mut records = records.to_vec();
            records.sort_unstable();
            records
        };
        // Each signature is served with its own Original TTL. The TTL of their row depends on earlier transfers.
        !row.managed
            && (row.ttl == Some(self.ttl) || row.kind == RRSIG)
            && row.name.as_str() == self.name.as_str()
            && (row.records == self.records || sorted(&row.records) == sorted(&self.records))
    }

    fn to_rrset(&self) -> RrSet {
        RrSet { ttl: Some(self.ttl), records: self.records.clone() }
    }
}

impl Difference {
    pub(super) const fn is_empty(&self) -> bool {
        self.gone.is_empty() && self.changed.is_empty() && self.new.is_empty()
    }

    /// Writes the rows, but not the journal entries.
    pub(super) async fn write_rows(&self, tx: &mut dyn Tx, now: Timestamp) -> Result<(), StoreError> {
        recordsets::delete_many(tx, &self.gone).await?;
        recordsets::update_transferred(tx, &self.changed, now).await?;
        recordsets::insert_many(tx, &self.new).await
    }

    /// Orders the rows as the indexes do, so that consecutive rows share their pages. In any other order, each row of
    /// a large zone reads and writes a page of each index, because the indexes outgrow the writer's cache.
    fn sort_for_indexes(&mut self) {
        self.gone.sort_unstable_by_key(|row| row.id);
        self.changed.sort_unstable_by_key(|row| row.id);
        // An id begins with the time of creation, so the sorted ids still fit their rows.
        self.new.sort_by_cached_key(|row| (row.created_at, RecordsetKey::of(&row.name, row.kind)));
        let mut ids: Vec<_> = self.new.iter().map(|row| row.id).collect();
        ids.sort_unstable();
        for (row, id) in self.new.iter_mut().zip(ids) {
            row.id = id;
        }
    }

    fn add_entry(
        &mut self,
        of: (&Name, RecordType),
        generation: Generation,
        before: Option<RrSet>,
        after: Option<RrSet>,
    ) {
        if before != after {
            let (name, kind) = (of.0.clone(), of.1);
            self.entries.push(JournalEntry { generation, name, kind, before, after });
        }
    }

    fn remove(&mut self, row: Recordset, generation: Generation) {
        self.add_entry((&row.name, row.kind), generation, to_rrset(&row), None);
        self.gone.push(row);
    }

    fn change(&mut self, row: Recordset, set: &Set, zone: &Zone, generation: Generation) {
        // A row's name cannot be updated, so a change of case replaces the row.
        if row.name.as_str() != set.name.as_str() {
            let before = to_rrset(&row);
            self.add_entry((&set.name, set.kind), generation, before, Some(set.to_rrset()));
            let created = row.created_at;
            self.gone.push(row);
            self.new.push(new_row(set, zone, generation, created));
            return;
        }
        self.add_entry((&row.name, row.kind), generation, to_rrset(&row), Some(set.to_rrset()));
        self.changed.push(Recordset {
            ttl: Some(set.ttl),
            records: set.records.clone(),
            managed: false,
            generation,
            change: Action::Update,
            ..row
        });
    }

    fn add(&mut self, set: &Set, zone: &Zone, generation: Generation, now: Timestamp) {
        self.add_entry((&set.name, set.kind), generation, None, Some(set.to_rrset()));
        self.new.push(new_row(set, zone, generation, now));
    }
}

/// Returns the row as DNS serves it, or `None` if it has no records.
pub(super) fn to_rrset(row: &Recordset) -> Option<RrSet> {
    (!row.records.is_empty()).then(|| RrSet { ttl: row.ttl, records: row.records.clone() })
}

fn new_row(set: &Set, zone: &Zone, generation: Generation, created: Timestamp) -> Recordset {
    Recordset {
        ttl: Some(set.ttl),
        records: set.records.clone(),
        generation,
        action: Action::Create,
        status: Status::Pending,
        ..Recordset::empty(RecordsetId::made_at(created), zone, set.name.clone(), set.kind, created)
    }
}
