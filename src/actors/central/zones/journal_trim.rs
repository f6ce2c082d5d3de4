//! Trims the journal by age, and then to its limits by [shares](journal_share).
//!
//! The producer asks for that periodically. A central that has written much also trims to the limits by itself, because
//! a flood of changes would fill the disk long before the next period.
//!
//! Invariants:
//! - Only published entries are removed. Every transaction for the producer checks the fencing token.
//! - Entries are measured outside the write transactions.
//! - A project loses its own oversize first, so that other projects do not make room for it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ordain_config::{Settings, TaskName};
use ordain_domain::time::Timestamp;
use ordain_domain::zone::journal_share::{self, Excess, Usage, ZoneUsage};
use ordain_runtime::sync::spawn::spawn_boxed;
use ordain_runtime::telemetry::operation;
use ordain_store::repo::{fences, idempotency, journal, journal_usage};
use ordain_store::{StoreError, Tx};
use tokio::sync::Semaphore;
use tokio::time::Instant;

use crate::actors::central::CentralService;
use crate::actors::central::api::zones::TrimJournals;
use crate::transport::{Cx, Fault, Handle, Handling, Payload, Run};

const FENCE: &str = "journal";
/// What one transaction removes when trimming to shares. It is several times what a transaction can add.
const BATCH: Usage = Usage { entries: 5000, kib: 32 << 10 };
/// The zones of one transaction of an early trim.
const BATCH_ZONES: usize = 1000;
/// How long each of the two phases starts new transactions. The producer sends another message for the rest.
const MAX_PHASE_TIME: Duration = Duration::from_secs(5);

/// The permit for the one early trim that a central runs at a time. There is none if trimming is switched off.
pub(crate) fn early_trim_permit(settings: &Settings) -> Arc<Semaphore> {
    Arc::new(Semaphore::new(settings.producer.enabled_tasks.contains(&TaskName::JournalTrim).into()))
}

/// Runs a handler of central, and starts a trim beside it if the journal has grown much since the last.
pub(crate) fn with_early_trim(
    run: &Run<CentralService>,
    central: Arc<CentralService>,
    cx: Cx,
    body: Payload,
) -> Handling {
    if central.store.journal_growth.needs_trim()
        && let Ok(permit) = Arc::clone(&central.early_trim).try_acquire_owned()
    {
        let central = Arc::clone(&central);
        drop(spawn_boxed(operation::scope("trim_journals", None, async move {
            if let Err(error) = central.trim_to_shares(None).await {
                tracing::warn!(%error, "failed to trim the journal after many changes");
            }
            drop(permit);
        })));
    }
    run(central, cx, body)
}

impl Handle<TrimJournals> for CentralService {
    async fn handle(&self, cx: &Cx, m: TrimJournals) -> Result<u64, Fault> {
        self.allow_housekeeping(cx)?;
        Ok(self.trim_journals(&m).await?)
    }
}

impl CentralService {
    async fn trim_journals(&self, m: &TrimJournals) -> Result<u64, StoreError> {
        let (now, started, mut trimmed) = (self.clock.now(), Instant::now(), 0);
        // The limits hold whatever the clock shows.
        let before = self.time_for_purges().map(|time| time.minus(Duration::from_secs(m.older_than)));
        loop {
            let is_first = trimmed == 0;
            match self.store.transact(|tx| Box::pin(trim_aged(tx, m, now, before, is_first))).await? {
                None => return Ok(0),
                // Only now do the counts show what each project would keep.
                Some(0) => return Ok(trimmed + self.trim_to_shares(Some(m)).await?),
                Some(zones) => trimmed += zones,
            }
            if started.elapsed() > MAX_PHASE_TIME {
                return Ok(trimmed);
            }
        }
    }

    /// Returns the number of zones trimmed. `m` is the producer's message, or `None` for an early trim.
    async fn trim_to_shares(&self, m: Option<&TrimJournals>) -> Result<u64, StoreError> {
        self.store.journal_growth.reset();
        let limit = u64::from(self.config.journal_max_lines);
        let mut projects = self.journal_by_project().await?;
        let trimmed = self.trim_excess(journal_share::oversize_excess(&projects, limit), m).await?;
        if trimmed > 0 && !journal_share::size_excess(&projects, limit).is_empty() {
            projects = self.journal_by_project().await?;
        }
        Ok(trimmed + self.trim_excess(journal_share::size_excess(&projects, limit), m).await?)
    }

    async fn trim_excess(
        &self,
        mut excess: Vec<Excess>,
        m: Option<&TrimJournals>,
    ) -> Result<u64, StoreError> {
        excess.sort_unstable_by_key(|excess| std::cmp::Reverse(excess.kib));
        let (started, token, mut trimmed) = (Instant::now(), m.map(|m| m.token), 0);
        for chunk in excess.chunks(m.map_or(BATCH_ZONES, |m| m.limit.max(1) as usize)) {
            let mut pending = chunk.to_vec();
            while !pending.is_empty() {
                let done = self.store.transact(|tx| Box::pin(trim_batch(tx, token, &pending))).await?;
                (trimmed, pending) = (trimmed + done.0, done.1);
                if m.is_some() && trimmed > 0 && started.elapsed() > MAX_PHASE_TIME {
                    return Ok(trimmed);
                }
            }
        }
        Ok(trimmed)
    }

    /// The entries of each project's zones. The zones without a project count as one more.
    async fn journal_by_project(&self) -> Result<Vec<Vec<ZoneUsage>>, StoreError> {
        let (mut projects, mut after) = (BTreeMap::<_, Vec<ZoneUsage>>::new(), None);
        loop {
            let page = self.store.read(|tx| Box::pin(journal_usage::page(tx, after))).await?;
            let Some((_, last)) = page.last() else { return Ok(projects.into_values().collect()) };
            after = Some(last.zone);
            for (project, zone) in page {
                projects.entry(project).or_default().push(zone);
            }
        }
    }
}

/// Removes a batch of the entries from `before`, and returns the number of their zones. `None` for a repeated message.
async fn trim_aged(
    tx: &mut dyn Tx,
    m: &TrimJournals,
    now: Timestamp,
    before: Option<Timestamp>,
    is_first: bool,
) -> Result<Option<u64>, StoreError> {
    fences::claim(tx, FENCE, m.token).await?;
    if is_first && !idempotency::claim(tx, m.tick.as_str(), now).await? {
        return Ok(None);
    }
    let Some(before) = before else { return Ok(Some(0)) };
    let zones = journal::trimmable(tx, before, m.limit).await?;
    for (zone, upto) in &zones {
        journal::trim(tx, *zone, *upto).await?;
    }
    Ok(Some(zones.len() as u64))
}

/// Removes a batch of the `excess`. Returns the number of zones trimmed, and the excess that is left.
async fn trim_batch(
    tx: &mut dyn Tx,
    token: Option<u64>,
    excess: &[Excess],
) -> Result<(u64, Vec<Excess>), StoreError> {
    if let Some(token) = token {
        fences::claim(tx, FENCE, token).await?;
    }
    let (mut done, mut trimmed, mut left) = (Usage::default(), 0, Vec::new());
    for excess in excess {
        if done.entries >= BATCH.entries || done.kib >= BATCH.kib {
            left.push(*excess);
            continue;
        }
        let room = Usage { entries: BATCH.entries - done.entries, kib: BATCH.kib - done.kib };
        if let Some((removed, oldest)) = journal_usage::trim_oldest(tx, excess, room).await? {
            done += removed;
            trimmed += 1;
            left.extend(excess.after_trim(removed, oldest));
        }
    }
    Ok((trimmed, left))
}
