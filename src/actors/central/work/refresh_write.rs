//! Stores the result of a secondary zone's refresh.
//!
//! Invariants:
//! - One transaction publishes the new version and writes its notification and next due time. It also writes the rows
//!   and their journal entries, unless those were [staged](super::staging).
//! - A large zone is compared with its rows before that transaction, and again if the zone changed meanwhile.
//! - The zone keeps the master's serial. A version that is not newer is ignored unless the refresh was forced.
//! - A due time set by another request during the refresh is preserved.
//! - After the serial went back, no version with a higher serial remains, so that a name server which still has one
//!   gets no IXFR and does not count as current.

use std::sync::Arc;
use std::time::Duration;

use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::serial::Serial;
use ordain_domain::dnssec::lowered_ttl;
use ordain_domain::ids::ZoneId;
use ordain_domain::pool::threshold::Answer;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::problem::{Problem, Source};
use ordain_domain::zone::publication::has_unfinished_transfer;
use ordain_domain::zone::recordset::Recordset;
use ordain_domain::zone::{Zone, ZoneKind, refresh_due as due};
use ordain_store::repo::recordsets::RecordsetKey;
use ordain_store::repo::refreshes::{self, Refresh};
use ordain_store::repo::zones::lowered_ttls;
use ordain_store::repo::{journal, nameserver_states, recordsets, versions, zone_problems, zones};
use ordain_store::{StoreError, Tx};
use parking_lot::Mutex;
use tokio::task::spawn_blocking;

use super::content::{Content, Difference};
use super::{MAX_SMALL_BYTES, MAX_SMALL_RECORDS, ZoneWork};
use crate::actors::central::api::work::RefreshOutcome;
use crate::actors::central::notifications::Event;
use crate::transport::Cx;

const PAGE_SIZE: u32 = 2000;
/// How often a large zone is compared outside a transaction before the refresh gives way to its other changes.
const MAX_COMPARISONS: usize = 3;
const MAX_EMAIL_LEN: usize = 255;

/// The end of one refresh.
#[derive(Debug, Clone, Copy)]
pub(super) struct Finish<'a> {
    pub(super) work: &'a ZoneWork,
    pub(super) id: ZoneId,
    /// The due time that the refresh last set.
    pub(super) held: Timestamp,
    pub(super) min_interval: Duration,
}

/// The rows that transferred content replaces, including the SOA, and the zone's counts afterwards.
#[derive(Debug)]
pub(super) struct Replacement {
    pub(super) rows: Vec<Recordset>,
    pub(super) recordsets: u64,
    pub(super) records: u64,
}

/// The writes that a [`Replacement`] needs.
#[derive(Debug)]
pub(super) struct Plan {
    /// The stored SOA row.
    pub(super) soa: Option<Recordset>,
    pub(super) difference: Difference,
    recordsets: u64,
    records: u64,
}

impl Replacement {
    fn of_whole_zone(rows: Vec<Recordset>, content: &Content) -> Self {
        Self { rows, recordsets: content.recordsets(), records: content.records() }
    }

    /// Compares the rows with `content`, for the next generation of `zone`.
    pub(super) fn plan(self, content: &Content, zone: &Zone, now: Timestamp) -> Plan {
        let Self { rows, recordsets, records } = self;
        let soa = rows.iter().find(|row| row.kind == RecordType::Soa && row.name == zone.name).cloned();
        let difference = content.difference(zone, rows, zone.progress.changed().generation, now);
        Plan { soa, difference, recordsets, records }
    }
}

impl Finish<'_> {
    /// Replaces the zone with the transferred content.
    pub(super) async fn content(
        mut self,
        content: Content,
        forced: bool,
    ) -> Result<RefreshOutcome, StoreError> {
        let content = &Arc::new(content);
        let is_large = |zone: &Zone| {
            zone.record_count.max(content.records()) > MAX_SMALL_RECORDS
                || content.text_size() > MAX_SMALL_BYTES
        };
        let is_wanted = move |zone: &Zone| {
            zone.transferred_at.is_none() || forced || content.soa.serial.is_newer_than(zone.serial)
        };
        let (work, id) = (self.work, self.id);
        let found = work.store.read(|tx| Box::pin(zones::get_any(tx, id))).await?;
        if let Some(zone) = found.filter(is_large) {
            let _permit = work.large_transfer_permit(zone.project_id).await;
            for _ in 0..MAX_COMPARISONS {
                let planned = self.plan_without_lock(Arc::clone(content)).await?;
                let Some((zone, plan)) = planned.filter(|(zone, _)| is_wanted(zone)) else {
                    return self.unchanged(None).await;
                };
                if let Some(outcome) = self.write_planned(zone, content, plan, forced).await? {
                    return Ok(outcome);
                }
            }
            // On SQLite, a comparison under the lock would stop all other writes. The refresh is repeated instead.
            if !work.store.is_remote() {
                let reason = "the zone changed repeatedly while its transfer was being stored".to_owned();
                return Err(StoreError::Unavailable { reason });
            }
        }
        let written = work.store.transact(|tx| {
            Box::pin(async move {
                let Some((zone, stored)) = lock_secondary(tx, id).await? else {
                    return Ok(RefreshOutcome::Unchanged);
                };
                if !is_wanted(&zone) {
                    return self.record_contact(tx, zone, stored, None).await;
                }
                let rows = all_rows(tx, &zone).await?;
                let plan = Replacement::of_whole_zone(rows, content).plan(content, &zone, work.clock.now());
                self.write(tx, zone, stored, content, plan, forced).await
            })
        });
        written.await
    }

    /// Carries out a plan that was made for `known` without a lock. Returns `None` if the zone has changed since.
    pub(super) async fn write_planned(
        &mut self,
        mut known: Zone,
        content: &Content,
        mut plan: Plan,
        forced: bool,
    ) -> Result<Option<RefreshOutcome>, StoreError> {
        if self.needs_batches(&known, &plan) {
            let Some(staged) = self.stage(known, &mut plan).await? else { return Ok(None) };
            known = staged;
        }
        let finish = *self;
        let known = &known;
        // Only the first attempt gets the plan, because a conflict may mean that its rows are outdated.
        let plan = &Mutex::new(Some(plan));
        let written = finish.work.store.transact(|tx| {
            let plan = plan.lock().take();
            Box::pin(async move {
                let locked = lock_secondary(tx, finish.id).await?;
                let locked = locked.filter(|(zone, _)| has_same_rows(known, zone));
                let Some(((zone, stored), plan)) = locked.zip(plan) else { return Ok(None) };
                finish.write(tx, zone, stored, content, plan, forced).await.map(Some)
            })
        });
        written.await
    }

    /// Compares `content` with a snapshot of the zone, and returns the plan with the zone of that snapshot.
    async fn plan_without_lock(self, content: Arc<Content>) -> Result<Option<(Zone, Plan)>, StoreError> {
        let read = self.work.store.read(|tx| {
            Box::pin(async move {
                let Some(zone) = zones::get_any(tx, self.id).await?.filter(is_live_secondary) else {
                    return Ok(None);
                };
                let rows = all_rows(tx, &zone).await?;
                Ok::<_, StoreError>(Some((zone, rows)))
            })
        });
        let Some((zone, rows)) = read.await? else { return Ok(None) };
        let now = self.work.clock.now();
        // Comparing and sorting a large zone is CPU-bound.
        let planned = spawn_blocking(move || {
            let plan = Replacement::of_whole_zone(rows, &content).plan(&content, &zone, now);
            (zone, plan)
        });
        planned.await.map(Some).map_err(|error| StoreError::Unavailable { reason: error.to_string() })
    }

    /// Stores a new version of a locked zone, and schedules the next refresh.
    async fn write(
        self,
        tx: &mut dyn Tx,
        mut zone: Zone,
        stored: Refresh,
        content: &Content,
        plan: Plan,
        forced: bool,
    ) -> Result<RefreshOutcome, StoreError> {
        let Self { work, id, held, min_interval } = self;
        let (now, before) = (work.clock.now(), zone.clone());
        let changed = replace(tx, &mut zone, content, plan, now).await?;
        if !changed && stored.expired {
            zone.progress = zone.progress.heard_of_again();
        }
        zones::update(tx, &mut zone, now).await?;
        if before.transferred_at.is_none() || stored.expired || (changed && zone.serial == before.serial) {
            zones::append_to_feed(tx, id, now).await?;
        }
        clear_problem(tx, id).await?;
        let next = checked_state(now, due::refresh(zone.timers, min_interval));
        refreshes::put(tx, id, &merge_state(next, stored, held, forced)).await?;
        if changed && let Some(emitter) = &work.emitter {
            let cx = Cx::system(Duration::ZERO);
            emitter.emit(tx, &cx, Event::ZoneUpdated(&before, &zone), now).await?;
        }
        Ok(match (changed, stored.expired) {
            (true, _) => RefreshOutcome::Changed,
            (false, true) => RefreshOutcome::AvailabilityChanged,
            (false, false) => RefreshOutcome::Unchanged,
        })
    }

    /// Records that a master has nothing newer. `behind` is why the newer version of another master did not
    /// arrive; the retry interval then applies.
    pub(super) async fn unchanged(self, behind: Option<&Problem>) -> Result<RefreshOutcome, StoreError> {
        let written = self.work.store.transact(|tx| {
            Box::pin(async move {
                match lock_secondary(tx, self.id).await? {
                    Some((zone, stored)) => self.record_contact(tx, zone, stored, behind).await,
                    None => Ok(RefreshOutcome::Unchanged),
                }
            })
        });
        written.await
    }

    /// Records a failed refresh, and expires the zone if no master has confirmed it within its expire time. As in
    /// BIND, an expired zone is then transferred from a master with a lower serial.
    pub(super) async fn failure(
        self,
        problem: &Problem,
        has_lower_serial: bool,
    ) -> Result<RefreshOutcome, StoreError> {
        let Self { work, id, held, min_interval } = self;
        let written = work.store.transact(|tx| {
            Box::pin(async move {
                let now = work.clock.now();
                let Some((mut zone, stored)) = lock_secondary(tx, id).await? else {
                    return Ok(RefreshOutcome::Unchanged);
                };
                let attempts = stored.attempts.saturating_add(1);
                zone_problems::put(tx, id, problem, now).await?;
                let Some(transferred_at) = zone.transferred_at else {
                    let due_at = now.plus(due::retry_first(attempts, min_interval));
                    let next = Refresh { due_at, attempts, ..stored };
                    refreshes::put(tx, id, &merge_state(next, stored, held, false)).await?;
                    return Ok(RefreshOutcome::Unchanged);
                };
                let last_contact = stored.checked_at.unwrap_or(transferred_at);
                let end = last_contact.plus(due::expire(zone.timers, min_interval));
                let expired = end <= now;
                let retry = now.plus(due::retry(zone.timers, min_interval));
                let forces = expired && has_lower_serial && !stored.forced;
                let due_at = match (forces, expired) {
                    (true, _) => now,
                    (false, true) => retry,
                    (false, false) => retry.min(end),
                };
                let stored = Refresh { forced: stored.forced || forces, ..stored };
                let next = Refresh { due_at, attempts, expired, ..stored };
                refreshes::put(tx, id, &merge_state(next, stored, held, false)).await?;
                if !expired || stored.expired {
                    return Ok(RefreshOutcome::Unchanged);
                }
                tracing::error!(zone = %zone.name, "secondary zone expired: no master confirmed its serial within the SOA expire time");
                zone.progress = zone.progress.expired();
                zones::advance(tx, &mut zone, now).await?;
                zones::append_to_feed(tx, id, now).await?;
                Ok(RefreshOutcome::AvailabilityChanged)
            })
        });
        written.await
    }

    /// Records a successful contact with a master that left the zone unchanged.
    async fn record_contact(
        self,
        tx: &mut dyn Tx,
        mut zone: Zone,
        stored: Refresh,
        behind: Option<&Problem>,
    ) -> Result<RefreshOutcome, StoreError> {
        let now = self.work.clock.now();
        let interval = if behind.is_some() { due::retry } else { due::refresh };
        let mut next = checked_state(now, interval(zone.timers, self.min_interval));
        match behind {
            Some(problem) => {
                next.attempts = stored.attempts.saturating_add(1);
                zone_problems::put(tx, zone.id, problem, now).await?;
            }
            None => clear_problem(tx, zone.id).await?,
        }
        refreshes::put(tx, zone.id, &merge_state(next, stored, self.held, false)).await?;
        if behind.is_none() && zone.progress.is_unpublished() {
            let soa = recordsets::by_name_type(tx, zone.id, &zone.name, RecordType::Soa).await?;
            if has_unfinished_transfer(&zone, soa.as_ref()) {
                // The masters have withdrawn the version that was being stored, so no newer serial would finish it.
                refreshes::ask(tx, zone.id, true, now).await?;
            }
        }
        if !stored.expired {
            return Ok(RefreshOutcome::Unchanged);
        }
        zone.progress = zone.progress.heard_of_again();
        zones::advance(tx, &mut zone, now).await?;
        zones::append_to_feed(tx, zone.id, now).await?;
        Ok(RefreshOutcome::AvailabilityChanged)
    }
}

/// Locks the zone and returns it with its refresh state, or `None` if it is no longer a live secondary zone.
pub(super) async fn lock_secondary(
    tx: &mut dyn Tx,
    id: ZoneId,
) -> Result<Option<(Zone, Refresh)>, StoreError> {
    let Some(zone) = zones::lock(tx, id).await? else { return Ok(None) };
    if !is_live_secondary(&zone) {
        return Ok(None);
    }
    Ok(refreshes::get(tx, id).await?.map(|stored| (zone, stored)))
}

pub(super) fn is_live_secondary(zone: &Zone) -> bool {
    zone.kind == ZoneKind::Secondary && !zone.progress.is_deleting()
}

/// True if neither the records nor the owner of a zone changed between two reads.
pub(super) fn has_same_rows(earlier: &Zone, later: &Zone) -> bool {
    earlier.progress.generation == later.progress.generation && earlier.project_id == later.project_id
}

async fn clear_problem(tx: &mut dyn Tx, zone: ZoneId) -> Result<(), StoreError> {
    zone_problems::remove(tx, zone, Source::Masters).await
}

fn checked_state(now: Timestamp, interval: Duration) -> Refresh {
    Refresh { due_at: now.plus(interval), forced: false, attempts: 0, checked_at: Some(now), expired: false }
}

/// Merges the next refresh state with the stored one, preserving a request made since `held` was set and a forced
/// refresh that has not run yet.
fn merge_state(next: Refresh, stored: Refresh, held: Timestamp, was_forced: bool) -> Refresh {
    if stored.due_at == held {
        Refresh { forced: stored.forced && !was_forced, ..next }
    } else {
        Refresh { due_at: stored.due_at, forced: stored.forced, ..next }
    }
}

/// Writes the recordsets and updates `zone`. Returns false if nothing changed.
async fn replace(
    tx: &mut dyn Tx,
    zone: &mut Zone,
    content: &Content,
    Plan { soa, difference, recordsets, records }: Plan,
    now: Timestamp,
) -> Result<bool, StoreError> {
    let is_first = zone.transferred_at.is_none();
    let is_staged = has_unfinished_transfer(zone, soa.as_ref());
    let progress = zone.progress.changed();
    let generation = progress.generation;
    let shows_same_ttl = zone.ttl == content.soa.ttl;
    let lowered = lowered_ttl::of_default(zone.ttl, content.soa.ttl)
        .max(lowered_ttl::of_recordsets(&difference.entries, content.soa.ttl));
    if let Some(email) = content.soa.email.clone().filter(|email| email.len() <= MAX_EMAIL_LEN) {
        zone.email = email;
    }
    zone.ttl = content.soa.ttl;
    zone.timers = content.soa.timers;
    zone.transferred_at = Some(now);
    let text = vec![content.soa.text.clone()];
    let soa = recordsets::set_generated_over(tx, zone, soa, RecordType::Soa, text, generation, now).await?;
    if soa.is_none() && difference.is_empty() && shows_same_ttl && !is_first && !is_staged {
        return Ok(false);
    }
    difference.write_rows(tx, now).await?;
    if is_first {
        // The earlier versions were never served.
        versions::forget(tx, zone.id).await?;
    } else {
        let entries: Vec<_> = difference.entries.into_iter().chain(soa.map(|soa| soa.line)).collect();
        journal::append(tx, zone.id, &entries, now).await?;
        retire_versions(tx, zone, content.soa.serial, now).await?;
    }
    zone.serial = content.soa.serial;
    zone.progress = progress.published();
    zone.published_at = Some(now);
    (zone.recordset_count, zone.record_count) = (recordsets, records);
    versions::record(tx, zone.id, zone.serial, generation, now).await?;
    // The zone may become primary and be signed.
    lowered_ttls::remember(tx, zone, lowered.filter(|_| !is_first)).await?;
    Ok(true)
}

/// Keeps IXFR from starting at a version that a name server may not have, before `serial` replaces the zone's.
async fn retire_versions(
    tx: &mut dyn Tx,
    zone: &Zone,
    serial: Serial,
    now: Timestamp,
) -> Result<(), StoreError> {
    if !serial.is_newer_than(zone.serial) {
        tracing::warn!(
            zone = %zone.name, old = %zone.serial, new = %serial,
            "secondary zone replaced without a newer serial"
        );
        return refreshes::forget_versions_above(tx, zone.id, serial).await;
    }
    // A server that already shows the serial has it from before the master went back, with other records. Recording
    // the serial for a second generation marks it as ambiguous.
    let states = nameserver_states::of_zone(tx, zone.id).await?;
    if states.iter().any(|state| state.answer == Answer::Serial(serial)) {
        versions::record(tx, zone.id, serial, Generation::NEVER, now).await?;
    }
    Ok(())
}

async fn all_rows(tx: &mut dyn Tx, zone: &Zone) -> Result<Vec<Recordset>, StoreError> {
    let (mut rows, mut after) = (Vec::new(), None);
    loop {
        let page = recordsets::page_after(tx, zone, after.as_ref(), PAGE_SIZE).await?;
        let is_last = page.len() < usize::try_from(PAGE_SIZE).unwrap_or(usize::MAX);
        after = page.last().map(|row| RecordsetKey::of(&row.name, row.kind));
        rows.extend(page);
        if is_last {
            return Ok(rows);
        }
    }
}
