//! Stores a large transfer in several transactions, because on SQLite all other writes wait for each.
//!
//! Each batch is an unpublished generation with its journal entries, so readers undo it and see the previous version.
//! The last transaction writes the SOA record, and publishes all batches under the new serial.
//!
//! Invariants:
//! - A batch marks its zone as [having an unfinished transfer](ordain_domain::zone::publication::has_unfinished_transfer),
//!   which nothing but a transfer publishes. A zone that awaits its first transfer is not served at all.
//! - After each batch the rows, the journal and the zone's counts agree, so any later transfer can go on from there.
//! - A batch is written only if the zone has not changed since the previous one.

use std::collections::HashMap;

use ordain_domain::dnssec::lowered_ttl;
use ordain_domain::ids::RecordsetId;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::Zone;
use ordain_domain::zone::delta::{JournalEntry, RrSet};
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::recordset::Recordset;
use ordain_store::repo::recordsets::{self, RecordsetKey};
use ordain_store::repo::zones::lowered_ttls;
use ordain_store::repo::{journal, refreshes, zones};
use ordain_store::{StoreError, Tx};
use tokio::task::spawn_blocking;

use super::content::{Difference, to_rrset};
use super::refresh::REFRESH_LEASE;
use super::refresh_write::{Finish, Plan, has_same_rows, lock_secondary};

/// A batch ends with the recordset that reaches this cost: 1 MiB of text, or about 1000 recordsets of one record.
const BATCH_COST: usize = 1 << 20;
/// What the index entries of a recordset, or of a record, cost in bytes of text.
const INDEX_COST: usize = 512;

impl Finish<'_> {
    /// Whether `plan` for `zone` is stored in batches. PostgreSQL locks only the zone, and needs none.
    pub(super) fn needs_batches(self, zone: &Zone, plan: &Plan) -> bool {
        let can_mark = zone.transferred_at.is_none() || plan.soa.is_some();
        !self.work.store.is_remote() && can_mark && plan.difference.cost() > BATCH_COST
    }

    /// Writes the difference of `plan`, and leaves the rest of it to the last transaction. Returns the zone afterwards,
    /// or `None` if something else has changed it.
    pub(super) async fn stage(
        &mut self,
        mut zone: Zone,
        plan: &mut Plan,
    ) -> Result<Option<Zone>, StoreError> {
        let difference = std::mem::take(&mut plan.difference);
        // Splitting a large difference is CPU-bound.
        let batches = spawn_blocking(move || difference.into_batches()).await;
        let batches = batches.map_err(|error| StoreError::Unavailable { reason: error.to_string() })?;
        let soa_id = plan.soa.as_ref().map(|soa| soa.id);
        for mut batch in batches {
            batch.set_generation(zone.progress.generation.next());
            let finish = *self;
            let (known, batch) = (&zone, &batch);
            let written =
                finish.work.store.transact(|tx| Box::pin(finish.write_batch(tx, known, soa_id, batch)));
            let written = written.await?;
            let Some((staged, held)) = written else { return Ok(None) };
            zone = staged;
            self.held = held;
        }
        if let Some(soa) = &mut plan.soa {
            soa.generation = zone.progress.generation;
        }
        Ok(Some(zone))
    }

    /// Returns the zone and the due time of its refresh afterwards.
    async fn write_batch(
        self,
        tx: &mut dyn Tx,
        known: &Zone,
        soa_id: Option<RecordsetId>,
        batch: &Difference,
    ) -> Result<Option<(Zone, Timestamp)>, StoreError> {
        let locked = lock_secondary(tx, self.id).await?;
        let Some((mut zone, _)) = locked.filter(|(zone, _)| has_same_rows(known, zone)) else {
            return Ok(None);
        };
        let now = self.work.clock.now();
        zone.progress = zone.progress.changed();
        batch.write_rows(tx, now).await?;
        if zone.transferred_at.is_some() {
            journal::append(tx, zone.id, &batch.entries, now).await?;
            lowered_ttls::remember(tx, &zone, lowered_ttl::of_recordsets(&batch.entries, zone.ttl)).await?;
        }
        if let Some(id) = soa_id {
            recordsets::set_generation(tx, id, zone.progress.generation).await?;
        }
        batch.update_counts(&mut zone);
        zones::advance(tx, &mut zone, now).await?;
        // The worker does not renew the lease while central stores the zone.
        let until = now.plus(REFRESH_LEASE);
        let is_extended = refreshes::extend_lease(tx, self.id, self.held, until).await?;
        Ok(Some((zone, if is_extended { until } else { self.held })))
    }
}

impl Difference {
    fn cost(&self) -> usize {
        let rows = self.gone.iter().chain(&self.changed).chain(&self.new);
        let replaced = self.entries.iter().filter(|entry| entry.after.is_some()).map(cost_of_before);
        rows.map(|row| cost(&row.records)).chain(replaced).sum()
    }

    /// Splits the rows in their order. Each gets an entry of its own, because a change of case is a removal and an
    /// addition, which may fall into different batches.
    fn into_batches(self) -> Vec<Self> {
        let Self { gone, changed, new, entries } = self;
        let mut entries: HashMap<_, _> =
            entries.into_iter().map(|entry| (RecordsetKey::of(&entry.name, entry.kind), entry)).collect();
        let mut batches = Batches::default();
        for row in gone {
            let entry = to_rrset(&row).map(|before| entry_of(&row, Some(before), None));
            batches.push(row, entry, |batch| &mut batch.gone);
        }
        for row in changed {
            let entry = entries.remove(&RecordsetKey::from(&row));
            batches.push(row, entry, |batch| &mut batch.changed);
        }
        for row in new {
            let entry = to_rrset(&row).map(|after| entry_of(&row, None, Some(after)));
            batches.push(row, entry, |batch| &mut batch.new);
        }
        batches.finish()
    }

    fn set_generation(&mut self, generation: Generation) {
        for row in self.changed.iter_mut().chain(&mut self.new) {
            row.generation = generation;
        }
        for entry in &mut self.entries {
            entry.generation = generation;
        }
    }

    fn update_counts(&self, zone: &mut Zone) {
        let records = |set: Option<&RrSet>| set.map_or(0, |set| set.records.len() as u64);
        let added: u64 = self.entries.iter().map(|entry| records(entry.after.as_ref())).sum();
        let removed: u64 = self.entries.iter().map(|entry| records(entry.before.as_ref())).sum();
        zone.record_count = (zone.record_count + added).saturating_sub(removed);
        zone.recordset_count =
            (zone.recordset_count + self.new.len() as u64).saturating_sub(self.gone.len() as u64);
    }
}

#[derive(Default)]
struct Batches {
    full: Vec<Difference>,
    open: Difference,
    open_cost: usize,
}

impl Batches {
    fn push(
        &mut self,
        row: Recordset,
        entry: Option<JournalEntry>,
        list: fn(&mut Difference) -> &mut Vec<Recordset>,
    ) {
        let replaced = entry.as_ref().filter(|entry| entry.after.is_some());
        self.open_cost += cost(&row.records) + replaced.map_or(0, cost_of_before);
        list(&mut self.open).push(row);
        self.open.entries.extend(entry);
        if self.open_cost >= BATCH_COST {
            self.full.push(std::mem::take(&mut self.open));
            self.open_cost = 0;
        }
    }

    fn finish(mut self) -> Vec<Difference> {
        if !self.open.is_empty() {
            self.full.push(self.open);
        }
        self.full
    }
}

fn entry_of(row: &Recordset, before: Option<RrSet>, after: Option<RrSet>) -> JournalEntry {
    JournalEntry { generation: row.generation, name: row.name.clone(), kind: row.kind, before, after }
}

fn cost(records: &[String]) -> usize {
    INDEX_COST + records.iter().map(|record| INDEX_COST + record.len()).sum::<usize>()
}

fn cost_of_before(entry: &JournalEntry) -> usize {
    entry.before.as_ref().map_or(0, |set| cost(&set.records))
}
