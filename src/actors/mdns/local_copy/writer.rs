//! The task that keeps the copy current: it writes the zones that have changed, and sweeps over all of them.
//!
//! Invariants:
//! - The copy is confirmed only while it has every change up to the follower's last pass.
//! - A pass may be cancelled at any point. A change stays due until it is written.
//! - The file is replaced only while the database can fill a new one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use ordain_domain::dns::tsig_key::TsigKey;
use ordain_domain::ids::ZoneId;
use ordain_domain::service::problems::finding::Finding;
use ordain_domain::service::problems::local_copy;
use ordain_domain::zone::refresh_due;
use ordain_store::repo::refreshes;
use tokio::time::Instant;

use super::file::{Confirmed, State};
use super::row::Entry;
use super::sweep::{Comparison, WriteError};
use super::{CopyError, FILE_NAME, KEYS_CONTEXT, LocalCopy};
use crate::actors::mdns::changed_zones::{Change, Changes};
use crate::actors::reconcile::Next;

const ZONES_PER_WRITE: usize = 1000;
const SWEEP_INTERVAL: Duration = Duration::from_secs(3600);
const SWEEP_PAGES_PER_PASS: usize = 5;
/// Zones of this many bytes are rewritten with a pause for each byte, but at least once in `MAX_PAUSE`.
const LARGE_ZONE: usize = 64 << 10;
const PAUSE_PER_BYTE: Duration = Duration::from_micros(1);
const MAX_PAUSE: Duration = Duration::from_secs(60);
/// The pause between two reads of the expiry times, for each secondary zone.
const PAUSE_PER_EXPIRY: Duration = Duration::from_millis(1);
const RETRY_DELAY: Duration = Duration::from_secs(5);
/// How long a rebuilt file stays a reported problem.
const REPORT_TIME: Duration = Duration::from_secs(600);

#[derive(Debug)]
pub(crate) struct Writer {
    copy: Arc<LocalCopy>,
    /// An idle copy is confirmed this often.
    interval: Duration,
    due: Changes,
    /// `None` until the file is open, and after it has failed.
    progress: Option<Progress>,
    failure: Option<CopyError>,
    /// Why and when the file was last replaced.
    rebuilt: Option<(String, Instant)>,
}

/// What has been done since the file was opened.
#[derive(Debug, Default)]
struct Progress {
    sweep: Option<Sweep>,
    /// The end of the last sweep, with the database's rounds at its start. `None` while changes may be missing.
    swept: Option<(Instant, Vec<i64>)>,
    keys: Option<Arc<[TsigKey]>>,
    large_zones_due: Option<Instant>,
    expiries_read: Option<Instant>,
    /// The zones that have changed in this pass. Their comments are read together, so a change costs no statement.
    comments_due: BTreeSet<ZoneId>,
    confirmed: Option<Instant>,
}

#[derive(Debug)]
struct Sweep {
    after: Option<ZoneId>,
    rounds: Vec<i64>,
}

impl Writer {
    pub(crate) fn new(copy: Arc<LocalCopy>, heartbeat_interval: Duration) -> Self {
        let interval = heartbeat_interval / 2;
        Self { copy, interval, due: Changes::default(), progress: None, failure: None, rebuilt: None }
    }

    /// Runs one pass. Failures of the file become [`Self::findings`], and the probe reports those of the database.
    pub(crate) async fn pass(&mut self) -> Next {
        let copy = Arc::clone(&self.copy);
        let store = copy.loader.store();
        let outcome = tokio::select! {
            biased;
            () = store.closed() => None,
            outcome = self.write(true) => Some(outcome),
        };
        let outcome = match outcome {
            Some(outcome) => outcome,
            // The expiry times of a failed file may be old.
            None if self.failure.is_some() => self.write(false).await,
            None => copy.expire(false).await.map_err(WriteError::from).and(self.write(false).await),
        };
        match outcome {
            Ok(()) => Next::at_once_if(
                store.is_open() && self.progress.as_ref().is_some_and(|done| done.swept.is_none()),
            ),
            Err(WriteError::Database(error)) => {
                tracing::debug!(%error, "failed to read the database for the local copy");
                Next::AtTick
            }
            Err(WriteError::File(error)) => {
                let is_repeated = self.failure.is_some();
                if self.failure.as_ref() != Some(&error) {
                    tracing::warn!(%error, folder = %copy.place.folder.display(), "the local copy has failed");
                }
                self.failure = Some(error);
                self.progress = None;
                if is_repeated { Next::After(RETRY_DELAY) } else { Next::AtTick }
            }
        }
    }

    /// Writes what memory has, before a stop.
    pub(crate) async fn finish(&mut self) {
        if let Err(error) = self.write(false).await {
            tracing::warn!(%error, "failed to write the last changes to the local copy");
        }
    }

    pub(crate) fn findings(&self) -> Vec<Finding> {
        let file = self.copy.place.folder.join(FILE_NAME);
        let rebuilt = self.rebuilt.as_ref().filter(|(_, at)| at.elapsed() < REPORT_TIME);
        let problem = match &self.failure {
            Some(error) => Some(local_copy::failure_finding(&file, &error.to_string())),
            None if self.copy.stored.lock().damage.is_some() => Some(local_copy::damage_finding()),
            None => rebuilt.map(|(reason, _)| local_copy::rebuilt_finding(&file, reason)),
        };
        Vec::from_iter(problem)
    }

    async fn write(&mut self, has_database: bool) -> Result<(), WriteError> {
        let copy = Arc::clone(&self.copy);
        let Some((deployment, followed)) = copy.followed.lock().clone() else { return Ok(()) };
        copy.loader.changed().move_into(&mut self.due);
        let is_damaged = copy.stored.lock().damage.is_some();
        // The host may yet refuse a database with another id.
        if copy.expected.lock().as_ref().is_some_and(|(id, _)| !id.is_empty() && *id != deployment) {
            return Ok(());
        }
        if has_database && (self.progress.is_none() || is_damaged) {
            self.open().await?;
        }
        let owner = copy.stored.lock().state.deployment.clone();
        if self.progress.is_some() && !owner.is_empty() && owner != deployment {
            self.progress = None;
            if has_database {
                // No recovery reads the zones of another deployment, so the file may have their only version.
                tracing::warn!(
                    "the database has another id; keeping the old local copy as {FILE_NAME}.former"
                );
                copy.create().await?;
                self.progress = Some(Progress::default());
            }
        }
        let Some(progress) = &mut self.progress else { return Ok(()) };
        let database = has_database.then_some(Comparison { copy: &copy, deployment: &deployment });

        let old = copy.stored.lock().state.clone();
        if progress.rounds().is_some_and(|rounds| *rounds != followed.rounds) {
            progress.sweep = None;
            progress.swept = None;
        }
        // A running sweep ends first. Otherwise a lasting overflow would keep it from reaching the last zones.
        if progress.sweep.is_none() && std::mem::take(&mut self.due.has_overflowed) {
            progress.swept = None;
        }
        let servers = copy.beacon.servers();
        let mut state = State {
            deployment: deployment.clone(),
            pools: copy.loader.zone_table().filter().visibility().pools().to_vec(),
            // The addresses are read a moment after the start.
            servers: if servers.is_empty() { old.servers } else { servers },
            confirmed: old.confirmed,
        };
        put_state(&copy, &state).await?;
        progress.write_keys(&copy).await?;
        let has_changes = !self.due.zones.is_empty();
        progress.comments_due.extend(self.due.zones.keys().copied());
        progress.write_changes(&copy, database, &mut self.due.zones).await?;

        let is_time = progress.confirmed.is_none_or(|at| at.elapsed() >= self.interval);
        if let Some(database) = database {
            copy.expire(true).await?;
            progress.sweep(database, &followed, state.confirmed.as_ref()).await?;
            if has_changes || is_time {
                progress.write_expiries(database).await?;
                progress.write_comments(database).await?;
            }
        }
        let is_complete = progress.swept.is_some() && self.due.zones.is_empty() && !self.due.has_overflowed;
        if is_complete && (is_time || !has_database) {
            state.confirmed = Some(followed);
            put_state(&copy, &state).await?;
            progress.confirmed = Some(Instant::now());
            self.failure = None;
        }
        Ok(())
    }

    /// Opens the file, or makes a new one if there is no valid one.
    async fn open(&mut self) -> Result<(), CopyError> {
        self.progress = None;
        let damage = self.copy.stored.lock().damage.clone().map(CopyError::Invalid);
        let opened = match damage.as_ref().or(self.failure.as_ref()) {
            Some(invalid @ CopyError::Invalid(_)) => Err(invalid.clone()),
            _ => self.copy.open().await,
        };
        match opened {
            Ok(true) => {}
            Ok(false) => self.copy.create().await?,
            Err(CopyError::Invalid(reason)) => {
                tracing::warn!(reason, "rebuilding the local copy");
                self.rebuilt = Some((reason, Instant::now()));
                self.copy.create().await?;
                self.failure = None;
            }
            Err(error) => return Err(error),
        }
        self.progress = Some(Progress::default());
        Ok(())
    }
}

async fn put_state(copy: &LocalCopy, state: &State) -> Result<(), CopyError> {
    if copy.stored.lock().state == *state {
        return Ok(());
    }
    let new = state.clone();
    let written = copy.with_file(move |file| {
        file.put_state(&new)?;
        if new.confirmed.is_some() { file.first_signature_expiry() } else { Ok(None) }
    });
    let first_signature_expiry = written.await?;
    let mut stored = copy.stored.lock();
    stored.state = state.clone();
    stored.first_signature_expiry = first_signature_expiry;
    Ok(())
}

impl Progress {
    /// The database's rounds when the last sweep began.
    fn rounds(&self) -> Option<&Vec<i64>> {
        self.sweep.as_ref().map(|sweep| &sweep.rounds).or(self.swept.as_ref().map(|(_, rounds)| rounds))
    }

    async fn write_keys(&mut self, copy: &LocalCopy) -> Result<(), WriteError> {
        let keys = copy.keys.stored();
        if self.keys.as_ref().is_some_and(|written| Arc::ptr_eq(written, &keys)) {
            return Ok(());
        }
        let text =
            serde_json::to_string(&*keys).map_err(|error| CopyError::Unavailable(error.to_string()))?;
        let sealed = copy.loader.store().vault().seal(KEYS_CONTEXT, &text)?;
        copy.with_file(move |file| file.put_keys(&sealed)).await?;
        self.keys = Some(keys);
        Ok(())
    }

    /// Writes the due zones. Without the database, those that memory lacks stay due.
    async fn write_changes(
        &mut self,
        copy: &LocalCopy,
        database: Option<Comparison<'_>>,
        due: &mut BTreeMap<ZoneId, Change>,
    ) -> Result<(), WriteError> {
        let takes_large_zones =
            database.is_none() || self.large_zones_due.is_none_or(|at| Instant::now() >= at);
        let mut large_bytes = 0;
        for chunk in Vec::from_iter(due.clone()).chunks(ZONES_PER_WRITE) {
            let mut stored = copy.headers(chunk.iter().map(|(id, _)| *id).collect()).await?;
            let mut in_memory = Vec::new();
            let mut removed = Vec::new();
            let mut unknown = Vec::new();
            let mut done = Vec::new();
            for (id, change) in chunk {
                let old = stored.get(id);
                let size = old.map_or(0, |old| old.size);
                // Only a comparison with the database may take a zone back.
                let is_onward = |new: &Entry| old.is_none_or(|old| old.entry.generation <= new.generation);
                match copy.in_memory(*id).filter(|(entry, _)| is_onward(entry)) {
                    _ if old.is_some_and(|old| copy.must_keep(&old.entry)) => {}
                    _ if *change == Change::Deleted => removed.extend(old.map(|_| *id)),
                    Some((entry, _)) if old.is_some_and(|old| old.entry == entry) => {}
                    _ if size >= LARGE_ZONE && !takes_large_zones => continue,
                    found => {
                        large_bytes += if size >= LARGE_ZONE { size } else { 0 };
                        let Some((_, zone)) = found else {
                            unknown.push(*id);
                            continue;
                        };
                        in_memory.push(zone);
                    }
                }
                done.push(*id);
            }
            copy.write_from_memory(in_memory, removed).await?;
            if let Some(database) = database.filter(|_| !unknown.is_empty()) {
                database
                    .compare(&unknown, unknown.iter().filter_map(|id| stored.remove(id)).collect())
                    .await?;
                done.extend(unknown);
            }
            for id in done {
                due.remove(&id);
            }
        }
        if large_bytes > 0 {
            let pause = (PAUSE_PER_BYTE * u32::try_from(large_bytes).unwrap_or(u32::MAX)).min(MAX_PAUSE);
            self.large_zones_due = Some(Instant::now() + pause);
        }
        Ok(())
    }

    /// Goes on with a sweep, if one is due.
    async fn sweep(
        &mut self,
        database: Comparison<'_>,
        followed: &Confirmed,
        stored: Option<&Confirmed>,
    ) -> Result<(), WriteError> {
        if self.sweep.is_none() && self.swept.as_ref().is_some_and(|(at, _)| at.elapsed() < SWEEP_INTERVAL) {
            return Ok(());
        }
        let distrusts = stored.is_some_and(|stored| stored.rounds != followed.rounds);
        let sweep = self.sweep.get_or_insert_with(|| Sweep { after: None, rounds: followed.rounds.clone() });
        for _ in 0..SWEEP_PAGES_PER_PASS {
            sweep.after = database.sweep_page(sweep.after, distrusts).await?;
            if sweep.after.is_none() {
                self.sweep = None;
                self.swept = Some((Instant::now(), followed.rounds.clone()));
                self.confirmed = None;
                break;
            }
        }
        Ok(())
    }

    async fn write_comments(&mut self, database: Comparison<'_>) -> Result<(), WriteError> {
        let due = Vec::from_iter(self.comments_due.iter().copied());
        for ids in due.chunks(ZONES_PER_WRITE) {
            database.write_comments(ids).await?;
        }
        self.comments_due.clear();
        Ok(())
    }

    /// A refresh that changes nothing is not in the feed, so all expiry times are read.
    async fn write_expiries(&mut self, database: Comparison<'_>) -> Result<(), WriteError> {
        let copy = database.copy;
        let known = u32::try_from(copy.stored.lock().expiries.len()).unwrap_or(u32::MAX);
        if self.expiries_read.is_some_and(|at| at.elapsed() < PAUSE_PER_EXPIRY * known) {
            return Ok(());
        }
        let contacts = database.read(|tx| Box::pin(refreshes::all_contacts(tx))).await?;
        let mut expiries = BTreeMap::from_iter(contacts.into_iter().filter_map(|(id, contact)| {
            Some((id, contact.at?.plus(refresh_due::expire(contact.timers, Duration::ZERO))))
        }));
        let old = copy.stored.lock().expiries.clone();
        expiries.retain(|id, _| !copy.is_held(*id));
        expiries.extend(old.iter().filter(|(id, _)| copy.is_held(**id)));
        let ids = BTreeSet::from_iter(old.keys().chain(expiries.keys()));
        let changed = ids.into_iter().filter(|id| old.get(id) != expiries.get(id));
        let changes = Vec::from_iter(changed.map(|id| (*id, expiries.get(id).copied())));
        if !changes.is_empty() {
            copy.with_file(move |file| file.put_expiries(&changes)).await?;
            copy.stored.lock().expiries = expiries;
        }
        self.expiries_read = Some(Instant::now());
        Ok(())
    }
}
