//! Trims the journal by age, and then to `journal_max_lines` by [shares](journal_share).
//!
//! Invariants:
//! - Every transaction checks the fencing token, and only published entries are removed.
//! - Entries are counted outside the write transactions, once per message, and only if there are too many.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

use crate::actors::central::CentralService;
use crate::actors::central::api::zones::TrimJournals;
use crate::domain::time::Timestamp;
use crate::domain::zone::journal_share::{self, Entries};
use crate::store::repo::{fences, idempotency, journal, journal_usage};
use crate::store::{StoreError, Tx};
use crate::transport::{Cx, Fault, Handle};

const FENCE: &str = "journal";
/// Entries per transaction when trimming to shares.
const BATCH_ENTRIES: u64 = 5000;
/// How long each of the two phases starts new transactions. The producer sends another message for the rest.
const MAX_PHASE_TIME: Duration = Duration::from_secs(5);

impl Handle<TrimJournals> for CentralService {
    async fn handle(&self, cx: &Cx, m: TrimJournals) -> Result<u64, Fault> {
        self.allow_housekeeping(cx)?;
        Ok(self.trim_journals(&m).await?)
    }
}

impl CentralService {
    async fn trim_journals(&self, m: &TrimJournals) -> Result<u64, StoreError> {
        let (now, started, mut trimmed) = (self.clock.now(), Instant::now(), 0);
        loop {
            let is_first = trimmed == 0;
            match self.store.transact(|tx| Box::pin(trim_aged(tx, m, now, is_first))).await? {
                None => return Ok(0),
                // Only now do the counts show what each project would keep.
                Some(0) => return Ok(trimmed + self.trim_to_shares(m).await?),
                Some(zones) => trimmed += zones,
            }
            if started.elapsed() > MAX_PHASE_TIME {
                return Ok(trimmed);
            }
        }
    }

    async fn trim_to_shares(&self, m: &TrimJournals) -> Result<u64, StoreError> {
        let limit = u64::from(self.config.journal_max_lines);
        if self.store.read(|tx| Box::pin(journal::horizon(tx, limit))).await?.is_none() {
            return Ok(0);
        }
        // Without a margin, steady changes would have the journal counted again and again.
        let mut excess = journal_share::excess(self.journal_by_project().await?, limit - limit / 100);
        excess.sort_unstable_by_key(|(_, entries)| std::cmp::Reverse(*entries));
        let (started, mut trimmed) = (Instant::now(), 0);
        for chunk in excess.chunks(m.limit.max(1) as usize) {
            let mut pending = chunk.to_vec();
            while !pending.is_empty() {
                let done = self.store.transact(|tx| Box::pin(trim_batch(tx, m.token, &pending))).await?;
                (trimmed, pending) = (trimmed + done.0, done.1);
                if trimmed > 0 && started.elapsed() > MAX_PHASE_TIME {
                    return Ok(trimmed);
                }
            }
        }
        Ok(trimmed)
    }

    /// The entries of each project's zones. The zones without a project count as one more.
    async fn journal_by_project(&self) -> Result<Vec<Vec<Entries>>, StoreError> {
        let (mut projects, mut after) = (BTreeMap::<_, Vec<Entries>>::new(), None);
        loop {
            let page = self.store.read(|tx| Box::pin(journal_usage::page(tx, after))).await?;
            let Some((_, (last, _))) = page.last() else { return Ok(projects.into_values().collect()) };
            after = Some(*last);
            for (project, zone) in page {
                projects.entry(project).or_default().push(zone);
            }
        }
    }
}

/// Removes a batch of old entries, and returns the number of their zones. `None` if the message is a repetition.
async fn trim_aged(
    tx: &mut dyn Tx,
    m: &TrimJournals,
    now: Timestamp,
    is_first: bool,
) -> Result<Option<u64>, StoreError> {
    fences::claim(tx, FENCE, m.token).await?;
    if is_first && !idempotency::claim(tx, m.tick.as_str(), now).await? {
        return Ok(None);
    }
    let zones = journal::trimmable(tx, now.minus(Duration::from_secs(m.older_than)), m.limit).await?;
    for (zone, upto) in &zones {
        journal::trim(tx, *zone, *upto).await?;
    }
    Ok(Some(zones.len() as u64))
}

/// Removes a batch of the `excess`. Returns the number of zones trimmed, and the excess that is left.
async fn trim_batch(
    tx: &mut dyn Tx,
    token: u64,
    excess: &[Entries],
) -> Result<(u64, Vec<Entries>), StoreError> {
    fences::claim(tx, FENCE, token).await?;
    let (mut budget, mut trimmed, mut left) = (BATCH_ENTRIES, 0, Vec::new());
    for &(zone, entries) in excess {
        let wanted = entries.min(budget);
        let removed = if wanted > 0 { journal_usage::trim_oldest(tx, zone, wanted).await? } else { 0 };
        budget = budget.saturating_sub(removed);
        trimmed += u64::from(removed > 0);
        // If fewer were removed than wanted, the rest is unpublished.
        if (wanted..entries).contains(&removed) {
            left.push((zone, entries - removed));
        }
    }
    Ok((trimmed, left))
}
