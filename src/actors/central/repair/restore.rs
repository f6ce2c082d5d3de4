//! Notices that the database was restored, or replaced by a standby.
//!
//! Invariant: the transaction that records the new identity starts a round of checks in every pool, and nothing is
//! published before it.

use ordain_domain::time::Timestamp;
use ordain_domain::zone::serial_check::serials_to_skip;
use ordain_store::repo::admin::statuses;
use ordain_store::repo::recovery::{self, Gap};
use ordain_store::repo::{catalogs, identity, pools, serial_checks, zones};
use ordain_store::{Store, StoreError, Tx};

/// The zones that are compared with their name servers at once. More would delay users' changes, so the audit finds the
/// others.
pub(super) const MOST_RECENT_ZONES: u32 = 1000;

/// Compares the database's identity with the stored one. Returns when a restore was last noticed.
pub(crate) async fn notice(store: &Store, now: Timestamp) -> Result<Option<Timestamp>, StoreError> {
    let read = store.read(|tx| {
        tx.expect_one();
        Box::pin(identity::get(tx))
    });
    let mut found = read.await?;
    if !found.is_recorded() {
        if store.transact(|tx| Box::pin(record(tx, now))).await? {
            tracing::warn!(
                was = found.stored,
                is = found.actual,
                "the database was restored or failed over; comparing all zones with their name servers"
            );
        }
        found = store.read(|tx| Box::pin(identity::get(tx))).await?;
    }
    Ok(found.restored_at)
}

/// Returns true if this transaction is the one that notices a restore.
async fn record(tx: &mut dyn Tx, now: Timestamp) -> Result<bool, StoreError> {
    let found = identity::get(tx).await?;
    if !identity::record(tx, &found, now).await? || !found.is_restored() {
        return Ok(false);
    }
    recovery::record_gap(tx, 0, now).await?;
    let gap = recovery::latest_gap(tx).await?;
    begin_checks_for(tx, gap, found.is_fail_over(), now).await.map(|()| true)
}

/// Like [`notice`], for a host whose `mark` the database lacks. A snapshot has the stored identity, so only such a host
/// can tell. Returns the gap in which the mark lies.
pub(crate) async fn notice_lost(store: &Store, mark: i64, now: Timestamp) -> Result<Option<Gap>, StoreError> {
    let noticed = store.transact(|tx| {
        Box::pin(async move {
            let found = identity::get(tx).await?;
            let is_first = identity::record(tx, &found, now).await? && found.is_restored();
            recovery::lock(tx).await?;
            let is_new = is_first || recovery::compare(tx, mark).await?.is_some_and(|(own, _)| own < mark);
            if is_new {
                recovery::record_gap(tx, mark, now).await?;
            }
            let is_new = recovery::notice_pause(tx, mark).await? || is_new;
            let gap = recovery::gap_of(tx, mark).await?;
            if is_new {
                let cause = gap.or(recovery::latest_gap(tx).await?);
                begin_checks_for(tx, cause, found.is_fail_over(), now).await?;
            }
            Ok::<_, StoreError>((is_new, gap))
        })
    });
    let (is_new, gap) = noticed.await?;
    if is_new {
        tracing::warn!("the database was restored or failed over, and lacks changes that this host has read");
    }
    Ok(gap)
}

/// Like [`begin_checks`]. The gap decides whether the versions that the checks find must be saved.
async fn begin_checks_for(
    tx: &mut dyn Tx,
    gap: Option<Gap>,
    is_fail_over: bool,
    now: Timestamp,
) -> Result<(), StoreError> {
    begin_checks(tx, is_fail_over, now).await?;
    let Some(gap) = gap else { return Ok(()) };
    recovery::explain_round(tx, &gap).await
}

/// Has every zone compared with its name servers.
pub(crate) async fn begin_checks(
    tx: &mut dyn Tx,
    is_fail_over: bool,
    now: Timestamp,
) -> Result<(), StoreError> {
    let (pools, lost) = (pools::ids(tx).await?, statuses::time_unused(tx, now).await?);
    serial_checks::begin_round(tx, &pools, serials_to_skip(!is_fail_over, lost)).await?;
    // Most fail-overs lose nothing, so a zone keeps its status unless a name server shows a difference.
    let mut first =
        if is_fail_over { Vec::new() } else { zones::last_published(tx, MOST_RECENT_ZONES).await? };
    for pool in pools {
        first.extend(catalogs::of_pool(tx, pool).await?.map(|(id, _)| id));
    }
    zones::propagate_again(tx, &first).await.map(drop)
}
