//! Writes the recordsets of a locked zone, together with its counters, generation, journal and notifications.
//!
//! The writer applies no rule that can refuse a write: callers validate first. It counts, and makes journal entries, by
//! the rules in `domain::zone::edit`. New zones, imports, transfers from masters and the SOA record are written without
//! it.
//!
//! Invariants:
//! - The writes of one [`ChangeWriter`] share a generation. The first of them that must be published starts it.
//! - Queries do not see new recordsets before [`ZoneWriter::flush`], nor the journal and the zone row before saving.
//! - Writing or deleting an ALIAS recordset also writes its managed recordsets, which get no notifications.
//! - If the writes have left a name server of the pool without an address in the zone, saving restores the addresses
//!   that the pool has for it. Likewise, saving delegates a hosted child whose NS records a user has deleted.

mod aliases;
pub(crate) mod children;
mod name_servers;
pub(crate) mod ns_addresses;

use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::dnssec::lowered_ttl;
use ordain_domain::pool::Pool;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::delta::JournalEntry;
use ordain_domain::zone::edit::{self, Counts};
use ordain_domain::zone::history::{Author, TtlChange, Unserved};
use ordain_domain::zone::managed::{self, Mode, Wanted, Write};
use ordain_domain::zone::ownership::FormerSet;
use ordain_domain::zone::recordset::Recordset;
use ordain_domain::zone::{Zone, alias};
use ordain_store::repo::journal::{self, Line, Marks};
use ordain_store::repo::zones::lowered_ttls;
use ordain_store::repo::{recordsets, zones};
use ordain_store::{StoreError, Tx};

pub(crate) use self::aliases::FirstAddresses;
use crate::actors::central::CentralService;
use crate::actors::central::error::CentralError;
use crate::actors::central::notifications::Event;
use crate::transport::Cx;

/// If a transaction has more new recordsets than this, they are inserted in bulk. That is faster per row, but costs a
/// round trip to the database.
const MAX_DEFERRED_INSERTS: usize = 100;

/// A locked zone, with the changes of this transaction so far.
#[derive(Debug)]
pub(crate) struct ZoneWriter {
    zone: Zone,
    dry_run: bool,
    /// The zone row must be saved.
    is_dirty: bool,
    /// False only if the zone is known to have no DNAME recordset.
    may_have_dname: bool,
    new_sets: Vec<Recordset>,
    journal: Vec<(Line, Marks)>,
}

impl ZoneWriter {
    pub(crate) const fn new(zone: Zone) -> Self {
        Self {
            zone,
            dry_run: false,
            is_dirty: false,
            may_have_dname: true,
            new_sets: Vec::new(),
            journal: Vec::new(),
        }
    }

    /// In a dry run, the writer returns the same results and writes nothing.
    pub(crate) fn with_dry_run(self, dry_run: bool) -> Self {
        Self { dry_run, ..self }
    }

    pub(crate) const fn is_dry_run(&self) -> bool {
        self.dry_run
    }

    /// Says whether the zone had a DNAME recordset when it was locked. Without one, writes need fewer checks.
    pub(crate) fn with_dname(self, has_dname: bool) -> Self {
        Self { may_have_dname: has_dname, ..self }
    }

    /// Says whether the zone has a DNAME recordset now. The caller must have flushed the writer before it read that.
    pub(crate) const fn set_has_dname(&mut self, has_dname: bool) {
        self.may_have_dname = has_dname;
    }

    pub(crate) const fn may_have_dname(&self) -> bool {
        self.may_have_dname
    }

    pub(crate) const fn zone(&self) -> &Zone {
        &self.zone
    }

    /// The zone as saving it at `now` would return it.
    pub(crate) fn zone_when_saved(&self, now: Timestamp) -> Zone {
        match self.is_dirty {
            true => Zone { version: self.zone.version + 1, updated_at: Some(now), ..self.zone.clone() },
            false => self.zone.clone(),
        }
    }

    /// The journal entries that saving will write, oldest first.
    pub(crate) fn unsaved_entries(&self) -> impl Iterator<Item = &JournalEntry> {
        self.journal.iter().map(|(line, _)| &line.entry)
    }

    /// Whether anything was written.
    pub(crate) const fn is_changed(&self) -> bool {
        self.is_dirty
    }

    /// Begins a change that follows from another resource's. It has no author and no notifications.
    pub(crate) fn change(&mut self, now: Timestamp) -> ChangeWriter<'_> {
        ChangeWriter {
            earlier_sets: self.new_sets.len(),
            writer: self,
            request: None,
            author: Author::default(),
            targets: None,
            now,
            has_generation: false,
        }
    }

    /// Begins a change that the history shows as this author's. It has no notifications.
    pub(crate) fn change_as(&mut self, author: Author, now: Timestamp) -> ChangeWriter<'_> {
        ChangeWriter { author, ..self.change(now) }
    }

    /// Begins a change that the caller of `cx` requested.
    pub(crate) fn change_by<'a>(
        &'a mut self,
        central: &'a CentralService,
        cx: &'a Cx,
        now: Timestamp,
    ) -> ChangeWriter<'a> {
        ChangeWriter { request: Some(Request { central, cx }), ..self.change(now) }
    }

    /// Inserts the new recordsets, so that later statements see them.
    pub(crate) async fn flush(&mut self, tx: &mut dyn Tx) -> Result<(), StoreError> {
        insert(tx, &std::mem::take(&mut self.new_sets)).await
    }

    /// Writes all that is buffered and, if anything changed, the zone's progress and counters.
    pub(crate) async fn save(mut self, tx: &mut dyn Tx, now: Timestamp) -> Result<Zone, StoreError> {
        children::restore_delegations(tx, std::slice::from_mut(&mut self), now).await?;
        name_servers::restore_addresses(tx, std::slice::from_mut(&mut self), now).await?;
        let is_dirty = self.is_dirty;
        let mut zone = self.save_recordsets(tx).await?;
        if is_dirty {
            zones::advance(tx, &mut zone, now).await?;
        }
        Ok(zone)
    }

    /// Like [`Self::save`], for a caller that writes only the pool's recordsets, and the whole zone row itself.
    pub(crate) async fn save_recordsets(mut self, tx: &mut dyn Tx) -> Result<Zone, StoreError> {
        self.flush(tx).await?;
        if !self.journal.is_empty() {
            append(tx, &self.journal).await?;
            self.remember_lowered_ttl(tx).await?;
        }
        Ok(self.zone)
    }

    async fn remember_lowered_ttl(&self, tx: &mut dyn Tx) -> Result<(), StoreError> {
        let lowered = lowered_ttl::of_recordsets(self.unsaved_entries(), self.zone.ttl);
        lowered_ttls::remember(tx, &self.zone, lowered).await
    }

    /// Like [`Self::save`] for several zones, which share their statements.
    pub(crate) async fn save_all(
        tx: &mut dyn Tx,
        mut writers: Vec<Self>,
        now: Timestamp,
    ) -> Result<(), StoreError> {
        children::restore_delegations(tx, &mut writers, now).await?;
        name_servers::restore_addresses(tx, &mut writers, now).await?;
        let mut new_sets = Vec::new();
        let mut entries = Vec::new();
        let mut changed = Vec::new();
        for writer in writers.into_iter().filter(|writer| writer.is_dirty) {
            writer.remember_lowered_ttl(tx).await?;
            new_sets.extend(writer.new_sets);
            entries.extend(writer.journal);
            changed.push(writer.zone);
        }
        insert(tx, &new_sets).await?;
        append(tx, &entries).await?;
        zones::advance_all(tx, &mut changed, now).await
    }
}

async fn insert(tx: &mut dyn Tx, sets: &[Recordset]) -> Result<(), StoreError> {
    match sets.len() > MAX_DEFERRED_INSERTS {
        true => recordsets::insert_many(tx, sets).await,
        false => recordsets::add(tx, &sets.iter().collect::<Vec<_>>()).await,
    }
}

async fn append(tx: &mut dyn Tx, entries: &[(Line, Marks)]) -> Result<(), StoreError> {
    let entries: Vec<_> = entries.iter().map(|(line, marks)| (line, Some(marks))).collect();
    journal::add_marked(tx, &entries).await
}

/// The request behind a change, which its journal entries and notifications name.
struct Request<'a> {
    central: &'a CentralService,
    cx: &'a Cx,
}

/// Writes that are published together. Each recordset may be written once.
pub(crate) struct ChangeWriter<'a> {
    writer: &'a mut ZoneWriter,
    request: Option<Request<'a>>,
    /// The author of a change without a request.
    author: Author,
    targets: Option<&'a dyn FirstAddresses>,
    now: Timestamp,
    has_generation: bool,
    /// The number of new recordsets that earlier changes left in the buffer.
    earlier_sets: usize,
}

impl<'a> ChangeWriter<'a> {
    /// Lets new aliases start with the addresses that were looked up for them.
    pub(crate) fn with_targets(self, targets: &'a dyn FirstAddresses) -> Self {
        Self { targets: Some(targets), ..self }
    }

    /// Creates a recordset or replaces `old`. Returns it with its new version and status.
    pub(crate) async fn put(
        &mut self,
        tx: &mut dyn Tx,
        old: Option<&Recordset>,
        new: Recordset,
    ) -> Result<Recordset, StoreError> {
        self.record(old, Some(&new));
        let mut set = edit::written(&self.writer.zone, old, new);
        match old {
            None if self.writer.dry_run => {}
            None => {
                self.writer.new_sets.push(set.clone());
                self.emit(tx, Event::RecordsetCreated(&set)).await?;
            }
            Some(_) if self.writer.dry_run => {
                set.version += 1;
                set.updated_at = Some(self.now);
            }
            Some(old) => {
                self.flush_if_buffered(tx, old).await?;
                recordsets::update(tx, &mut set, self.now).await?;
                self.emit(tx, Event::RecordsetUpdated(old, &set)).await?;
            }
        }
        if set.kind == RecordType::ALIAS && !self.writer.dry_run {
            self.follow_alias(tx, old, &set).await?;
        }
        Ok(set)
    }

    /// Like [`Self::put`], for a recordset that a user has declared. It may take the place of one that the service has
    /// added. That is stored as a deletion and a creation, so that an undo or a rollback removes the user's recordset,
    /// and the service adds its own again.
    pub(crate) async fn declare(
        &mut self,
        tx: &mut dyn Tx,
        old: Option<&Recordset>,
        new: Recordset,
    ) -> Result<Recordset, StoreError> {
        let Some(added) = old.filter(|old| old.managed && !new.managed) else {
            return self.put(tx, old, new).await;
        };
        self.record(Some(added), None);
        self.record(None, Some(&new));
        let new =
            Recordset { version: new.version + 1, created_at: self.now, updated_at: Some(self.now), ..new };
        let set = edit::written(&self.writer.zone, Some(added), new);
        if !self.writer.dry_run {
            self.flush_if_buffered(tx, added).await?;
            recordsets::delete_deferred(tx, added).await?;
            self.writer.new_sets.push(set.clone());
            self.emit(tx, Event::RecordsetUpdated(added, &set)).await?;
        }
        Ok(set)
    }

    /// Deletes a recordset and returns its last state.
    pub(crate) async fn delete(&mut self, tx: &mut dyn Tx, old: Recordset) -> Result<Recordset, StoreError> {
        self.record(Some(&old), None);
        if self.writer.dry_run {
            return Ok(edit::deleted(old, self.now));
        }
        if old.kind == RecordType::ALIAS {
            self.delete_derived(tx, &old).await?;
        }
        self.flush_if_buffered(tx, &old).await?;
        recordsets::delete_deferred(tx, &old).await?;
        let set = edit::deleted(old, self.now);
        self.emit(tx, Event::RecordsetDeleted(&set)).await?;
        if set.kind == RecordType::Ptr && !set.managed {
            self.restore_placeholder(tx, &set).await?;
        }
        Ok(set)
    }

    /// Makes managed recordsets what their source wants; see [`managed::plan`]. Returns those that it created or
    /// replaced.
    pub(crate) async fn reconcile(
        &mut self,
        tx: &mut dyn Tx,
        stored: Vec<Recordset>,
        wanted: Vec<Wanted>,
    ) -> Result<Vec<Recordset>, StoreError> {
        let writes = managed::plan(&self.writer.zone, stored, wanted, self.now);
        self.write_all(tx, writes).await
    }

    /// Makes the writes in their order. Returns the recordsets that it created or replaced.
    pub(crate) async fn write_all(
        &mut self,
        tx: &mut dyn Tx,
        writes: Vec<Write>,
    ) -> Result<Vec<Recordset>, StoreError> {
        let mut written = Vec::new();
        for Write { before, after } in writes {
            match (before, after) {
                (before, Some(new)) => written.push(self.put(tx, before.as_ref(), new).await?),
                (Some(old), None) => drop(self.delete(tx, old).await?),
                (None, None) => {}
            }
        }
        Ok(written)
    }

    /// Makes the apex NS recordset the pool's names and the zone's extra ones, even if a user replaced or deleted it.
    /// Also writes the addresses of the pool's name servers that are in the zone. Returns false if nothing changed.
    pub(crate) async fn put_pool_ns(&mut self, tx: &mut dyn Tx, pool: &Pool) -> Result<bool, StoreError> {
        if pool.ns_records.is_empty() {
            return Ok(false);
        }
        let zone = &self.writer.zone;
        let stored = recordsets::by_name_type(tx, zone.id, &zone.name, RecordType::Ns).await?;
        let records = zones::extra_ns::get(tx, zone.id).await?.records(pool);
        let wanted = Wanted::new(zone.name.clone(), RecordType::Ns, records);
        let addresses = ns_addresses::writes(tx, zone, pool, stored.as_ref(), self.now).await?;
        let has_new_addresses = !addresses.is_empty();
        self.write_all(tx, addresses).await?;
        let wanted = vec![Wanted { mode: Mode::Enforce, ..wanted }];
        Ok(!self.reconcile(tx, Vec::from_iter(stored), wanted).await?.is_empty() || has_new_addresses)
    }

    /// Sets the zone's default TTL. It must be the first write of its change, because the history looks for it there.
    pub(crate) async fn set_zone_ttl(&mut self, tx: &mut dyn Tx, ttl: Ttl) -> Result<(), StoreError> {
        let before = self.writer.zone.clone();
        self.start_generation();
        self.writer.zone.ttl = ttl;
        if self.writer.dry_run {
            return Ok(());
        }
        let zone = self.writer.zone_when_saved(self.now);
        zones::save_ttl(tx, &zone).await?;
        lowered_ttls::remember(tx, &zone, lowered_ttl::of_default(before.ttl, ttl)).await?;
        let author = self.request.as_ref().map_or_else(|| self.author.clone(), |request| author(request.cx));
        self.writer.journal.push(marker(&zone, TtlChange::between(before.ttl, ttl), self.now, author));
        self.emit(tx, Event::ZoneUpdated(&before, &zone)).await
    }

    /// Starts this change's generation, unless a write has done so.
    pub(crate) fn start_generation(&mut self) {
        if !std::mem::replace(&mut self.has_generation, true) {
            self.writer.zone.progress = self.writer.zone.progress.changed();
            self.writer.is_dirty = !self.writer.dry_run;
        }
    }

    /// Enters a write in the zone's generation, counters and journal.
    fn record(&mut self, before: Option<&Recordset>, after: Option<&Recordset>) {
        if edit::needs_generation(before, after) {
            self.start_generation();
        }
        self.writer.may_have_dname |= after.is_some_and(|set| set.kind == RecordType::DNAME);
        let ZoneWriter { zone, dry_run, is_dirty, journal, .. } = &mut *self.writer;
        let counts = Counts::of(zone).with(before, after);
        zone.recordset_count = counts.recordsets;
        zone.record_count = counts.records;
        if *dry_run {
            return;
        }
        *is_dirty = true;
        if let Some((entry, unserved)) = edit::journal_entry(zone.progress.generation, before, after) {
            let author =
                self.request.as_ref().map_or_else(|| self.author.clone(), |request| author(request.cx));
            let managed = before.or(after).is_some_and(|set| set.managed);
            let marks = Marks { managed, former: FormerSet::lost_by(before, after), unserved };
            journal.push((Line { zone: zone.id, entry, at: self.now, author }, marks));
        }
    }

    async fn flush_if_buffered(&mut self, tx: &mut dyn Tx, set: &Recordset) -> Result<(), StoreError> {
        if self.writer.new_sets.iter().take(self.earlier_sets).any(|new| new.id == set.id) {
            self.writer.flush(tx).await?;
        }
        Ok(())
    }

    async fn emit(&self, tx: &mut dyn Tx, event: Event<'_>) -> Result<(), StoreError> {
        let is_quiet = match &event {
            Event::RecordsetCreated(set) | Event::RecordsetUpdated(_, set) | Event::RecordsetDeleted(set) => {
                alias::is_derived(set)
            }
            _ => false,
        };
        match &self.request {
            Some(Request { central, cx }) if !is_quiet => central.emit(tx, cx, event, self.now).await,
            _ => Ok(()),
        }
    }
}

/// The caller, as recorded in the journal.
pub(crate) fn author(cx: &Cx) -> Author {
    Author {
        request: Some(cx.request.to_string()),
        user: cx.caller.user.clone(),
        project: cx.caller.project.clone(),
    }
}

/// Journals the author of a zone update. The next publish journals its DNS effects, without an author.
pub(crate) async fn record_author(
    tx: &mut dyn Tx,
    zone: &Zone,
    now: Timestamp,
    author: &Author,
) -> Result<(), CentralError> {
    let (line, _) = marker(zone, None, now, author.clone());
    Ok(journal::append_by(tx, zone.id, &[line.entry], now, author).await?)
}

/// Like [`record_author`], for an update that has started a generation, and may have changed the TTL.
pub(crate) async fn record_update(
    tx: &mut dyn Tx,
    before: &Zone,
    after: &Zone,
    now: Timestamp,
    author: Author,
) -> Result<(), StoreError> {
    append(tx, &[marker(after, TtlChange::between(before.ttl, after.ttl), now, author)]).await
}

/// The entry for a change of the zone itself.
fn marker(zone: &Zone, ttl: Option<TtlChange>, at: Timestamp, author: Author) -> (Line, Marks) {
    let entry = JournalEntry {
        generation: zone.progress.generation,
        name: zone.name.clone(),
        kind: journal::MARKER,
        before: None,
        after: None,
    };
    let marks = Marks { managed: false, former: None, unserved: Unserved::of_zone(ttl) };
    (Line { zone: zone.id, entry, at, author }, marks)
}
