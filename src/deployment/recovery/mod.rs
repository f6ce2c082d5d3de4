//! Repairs a database that has gone back, from what one host remembers: its ledger first, and then its local copy.
//! A first server has no copy, and does the same from its deposit on the second server.
//!
//! Each host whose mark the database lacks does this by itself, and uses the database only afterwards. So a host never
//! serves less than it has served, whatever the others know.
//!
//! Invariant: every step may be interrupted and repeated, also by several hosts at once.

pub(crate) mod commands;
pub(super) mod saved;

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use ordain_domain::ids::ZoneId;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::recovery::Witness;
use ordain_runtime::clock::Clock;
use ordain_store::repo::ledger::{self, BATCH_SIZE};
use ordain_store::repo::recovered_zones::put_returned;
use ordain_store::repo::recovery::{self, Gap};
use ordain_store::repo::zone_states;
use ordain_store::{Store, StoreError};
use thiserror::Error;
use tokio::time::{Instant, sleep};

use super::deposit::Deposit;
use super::ledger::{Applied, LedgerError, LedgerFile};
use crate::actors::central::ledger::enforce;
use crate::actors::central::recovery::Recovery;
use crate::actors::central::repair::restore;
use crate::actors::central::repair::saving::Saver;
use crate::actors::mdns::local_copy::{CopyError, LocalCopy};

const PAGE_SIZE: u32 = 1000;
/// How long a process without a copy waits for one that has a copy.
const MAX_WAIT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// A copy that was last confirmed this long before the database's last change has not been kept current.
const MAX_COPY_LAG: Duration = Duration::from_secs(300);
/// After this time, people have begun to work with the recovered zones.
const MAX_DELAY: Duration = Duration::from_secs(600);

#[derive(Debug, Error)]
pub(super) enum RecoveryError {
    #[error(transparent)]
    Database(#[from] StoreError),
    #[error("{0}")]
    Ledger(#[from] LedgerError),
    #[error("cannot read the local copy: {0}")]
    Copy(#[from] CopyError),
}

/// What a process has of the time that the database has lost.
pub(super) struct Memory<'a> {
    pub(super) host: &'a str,
    pub(super) deployment: &'a str,
    /// The newest mark that it has read.
    pub(super) mark: i64,
    pub(super) ledger: &'a mut LedgerFile,
    pub(super) copy: Option<&'a LocalCopy>,
    pub(super) saver: &'a Arc<Saver>,
    /// Other processes may have a local copy.
    pub(super) expects_copies: bool,
}

/// `store` must not be subject to the process's permissions.
pub(super) async fn recover(store: &Store, clock: Clock, memory: Memory<'_>) -> Result<(), RecoveryError> {
    let Memory { host, deployment, mark, ledger, copy, saver, expects_copies } = memory;
    let Some(gap) = restore::notice_lost(store, mark, clock.now()).await? else { return Ok(()) };
    // The ledger has zones signed again, and their new serials would pass those of the name servers.
    if !expects_copies && !gap.is_deliberate {
        saver.save_all(Vec::new()).await?;
    }
    // Every ledger has a fact about a pool. Release 0.7.0 has left a copy without one.
    let has_ledger = ledger.facts(deployment).await.is_ok_and(|facts| !facts.is_empty());
    apply_ledger(store, clock, ledger, deployment).await?;
    if has_ledger || !gap.is_recovered {
        store.transact(|tx| Box::pin(recovery::set_lacks_ledger(tx, !has_ledger))).await?;
    }
    if gap.is_deliberate {
        return Ok(());
    }
    let recovery = Recovery { store, clock, gap, host };
    let has_read = match copy {
        Some(copy) => match offer_all(&recovery, copy, deployment, has_ledger).await {
            // Waiting repairs no file. The writer keeps it under another name.
            Err(RecoveryError::Copy(CopyError::Invalid(reason))) => {
                tracing::error!(reason, "the local copy is damaged, so this host recovers no more zones");
                false
            }
            outcome => outcome?,
        },
        None => false,
    };
    if !has_read && expects_copies {
        await_other_host(store, mark).await?;
    }
    recovery.publish().await?;
    if has_read {
        store.transact(|tx| Box::pin(recovery::finish(tx, &gap))).await?;
    }
    Ok(())
}

pub(super) async fn apply_ledger(
    store: &Store,
    clock: Clock,
    ledger: &mut LedgerFile,
    deployment: &str,
) -> Result<(), LedgerError> {
    log(&ledger.apply(store, deployment, clock).await?);
    Ok(())
}

/// Like [`recover`], from what a second server has. Its versions of zones are only saved. `sent` is the mark up to
/// which this process has written the deposit.
pub(super) async fn recover_from_deposit(
    store: &Store,
    clock: Clock,
    saver: &Arc<Saver>,
    deposit: Deposit,
    sent: Option<i64>,
) -> Result<(), StoreError> {
    save_lost_versions(store, clock, saver, &deposit, sent).await?;
    for batch in deposit.facts.chunks(BATCH_SIZE) {
        store.transact(|tx| Box::pin(ledger::merge(tx, batch))).await?;
    }
    log(&enforce(store, clock).await?);
    if !deposit.facts.is_empty() {
        let written_by = deposit.head.incarnation;
        store.transact(|tx| Box::pin(recovery::confirm_ledger(tx, written_by, clock.now()))).await?;
    }
    Ok(())
}

/// Records the gap that `deposit` shows, and saves what the name servers have beyond the database.
pub(super) async fn save_lost_versions(
    store: &Store,
    clock: Clock,
    saver: &Arc<Saver>,
    deposit: &Deposit,
    sent: Option<i64>,
) -> Result<(), StoreError> {
    let gap = restore::notice_lost(store, deposit.head.mark, clock.now()).await?;
    if gap.is_some_and(|gap| gap.is_deliberate) {
        return Ok(());
    }
    if gap.is_none() && sent.is_some() {
        store.transact(|tx| Box::pin(restore::begin_checks(tx, false, clock.now()))).await?;
    }
    let kept = gap.map(|gap| gap.kept_mark).into_iter().chain(sent).min().unwrap_or(i64::MAX);
    saver.save_all(deposit.notes.iter().filter(|note| note.position > kept).cloned().collect()).await?;
    let Some(gap) = gap.as_ref().filter(|_| !deposit.notes.is_empty()) else { return Ok(()) };
    let noted = HashSet::<ZoneId>::from_iter(deposit.notes.iter().map(|note| note.id));
    let known_until = Timestamp::from_micros(deposit.head.mark);
    let mut after = None;
    loop {
        let page = store.read(|tx| Box::pin(zone_states::page(tx, after, PAGE_SIZE))).await?;
        let Some(last) = page.last() else { return Ok(()) };
        after = Some(last.id);
        for zone in page.iter().filter(|zone| !zone.withheld && !noted.contains(&zone.id)) {
            store
                .transact(|tx| Box::pin(put_returned(tx, gap, "the second server", zone.id, known_until)))
                .await?;
        }
    }
}

fn log(applied: &Applied) {
    for change in &applied.changes {
        tracing::info!(change, "repeated a change that the database had lost");
    }
    for failure in &applied.failures {
        tracing::error!(failure, "failed to repeat a change that the database has lost");
    }
}

/// Returns false if the host has no copy.
async fn offer_all(
    recovery: &Recovery<'_>,
    copy: &LocalCopy,
    deployment: &str,
    has_ledger: bool,
) -> Result<bool, RecoveryError> {
    if !copy.open_for(deployment).await? {
        return Ok(false);
    }
    let Recovery { store, gap, host, .. } = recovery;
    let confirmed_at = copy.confirmed_at();
    let witness = witness(gap, confirmed_at, recovery.clock.now());
    let mut after = None;
    loop {
        let page = store.read(|tx| Box::pin(zone_states::page(tx, after, PAGE_SIZE))).await?;
        let last = page.get(PAGE_SIZE as usize - 1).map(|zone| zone.id);
        let differences = copy.compare_range(after, last, page).await?;
        for id in differences.other {
            // A ledger can be a step of a rollover ahead of the copy, so the keys are compared only without one.
            match copy.served(id, !has_ledger).await {
                Ok(Some(served)) if !served.is_catalog() => recovery.offer(&served, witness).await?,
                Ok(_) => {}
                Err(CopyError::Invalid(reason)) => {
                    tracing::error!(zone_id = %id, reason, "a zone of the local copy is damaged, and is not recovered");
                }
                Err(error) => return Err(error.into()),
            }
        }
        if let Some(known_until) = confirmed_at.filter(|_| witness == Witness::Current) {
            for id in differences.absent {
                store.transact(|tx| Box::pin(put_returned(tx, gap, host, id, known_until))).await?;
            }
        }
        if last.is_none() {
            return Ok(true);
        }
        after = last;
    }
}

fn witness(gap: &Gap, confirmed_at: Option<Timestamp>, now: Timestamp) -> Witness {
    if now.since(gap.noticed_at) > MAX_DELAY {
        Witness::Late
    } else if confirmed_at.is_some_and(|at| at.plus(MAX_COPY_LAG).micros() >= gap.kept_mark) {
        Witness::Current
    } else {
        Witness::Stale
    }
}

/// Keeps users from changing old records while a host with a copy is at work.
async fn await_other_host(store: &Store, mark: i64) -> Result<(), StoreError> {
    let deadline = Instant::now() + MAX_WAIT;
    while store.read(|tx| Box::pin(recovery::gap_of(tx, mark))).await?.is_some_and(|gap| !gap.is_recovered) {
        if Instant::now() >= deadline {
            tracing::warn!(
                "no host has recovered the zones from a local copy yet; using the database as it is"
            );
            break;
        }
        sleep(POLL_INTERVAL).await;
    }
    Ok(())
}
