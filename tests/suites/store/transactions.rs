//! Conformance tests for transactions: atomicity, isolation and retries.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use futures::FutureExt as _;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::ZoneId;
use ordain_domain::zone::Zone;
use ordain_store::fixtures::{at, set, zone};
use ordain_store::repo::{recordsets, zones};
use ordain_store::{Mode, Store, StoreError};

use super::Bench;

async fn create(store: &Store, zone: &Zone) -> Result<(), StoreError> {
    store.transact(|tx| Box::pin(zones::insert(tx, zone, at(1)))).await
}

async fn exists(store: &Store, id: ZoneId) -> bool {
    store.read(|tx| Box::pin(zones::get_any(tx, id))).await.unwrap().is_some()
}

/// A commit is visible to transactions that begin later.
pub(crate) async fn a_commit_is_seen_by_later_readers(bench: Bench) {
    let zone = zone("example.org.");
    create(&bench.store, &zone).await.unwrap();
    assert!(exists(&bench.store, zone.id).await);
}

/// The next writer can proceed, and sees a commit, before that commit is durable.
pub(crate) async fn next_writer_starts_before_a_commit_is_durable(bench: Bench) {
    let (one, other) = (zone("example.org."), zone("example.net."));
    let mut tx = bench.store.begin(Mode::Write).await.unwrap();
    zones::insert(&mut *tx, &one, at(1)).await.unwrap();
    let wait_durable = tx.commit_soon().await.unwrap();
    create(&bench.store, &other).await.unwrap();
    assert!(exists(&bench.store, one.id).await);
    wait_durable(Box::new(())).await.unwrap();
}

/// `transact_within` drops its guard on both success and failure.
pub(crate) async fn batch_guard_is_released_when_the_work_ends(bench: Bench) {
    let (zone, guard) = (&zone("example.org."), Arc::new(()));
    for is_duplicate in [false, true] {
        let done =
            bench.store.transact_within(Arc::clone(&guard), |tx| Box::pin(zones::insert(tx, zone, at(1))));
        assert_eq!(done.await.is_err(), is_duplicate);
        assert_eq!(Arc::strong_count(&guard), 1);
    }
}

/// An error from the closure rolls the transaction back.
pub(crate) async fn an_error_rolls_back(bench: Bench) {
    let zone = &zone("example.org.");
    let refused = bench
        .store
        .transact(|tx| {
            Box::pin(async move {
                zones::insert(tx, zone, at(1)).await?;
                Err::<(), _>(StoreError::MarkerNotFound)
            })
        })
        .await;
    assert_eq!(refused, Err(StoreError::MarkerNotFound));
    assert!(!exists(&bench.store, zone.id).await);
}

/// A dropped transaction rolls back and does not block the next one.
pub(crate) async fn a_dropped_transaction_leaves_no_trace(bench: Bench) {
    let one = zone("example.org.");
    let mut tx = bench.store.begin(Mode::Write).await.unwrap();
    zones::insert(&mut *tx, &one, at(1)).await.unwrap();
    drop(tx);
    assert!(!exists(&bench.store, one.id).await);
    create(&bench.store, &zone("example.net.")).await.unwrap();
}

/// Cancelling a statement in flight rolls back cleanly.
pub(crate) async fn a_dropped_statement_leaves_no_trace(bench: Bench) {
    for _ in 0..50 {
        let one = zone("example.org.");
        let mut tx = bench.store.begin(Mode::Write).await.unwrap();
        let _polled_once = zones::insert(&mut *tx, &one, at(1)).now_or_never();
        drop(tx);
        assert!(!exists(&bench.store, one.id).await);
    }
    create(&bench.store, &zone("example.net.")).await.unwrap();
}

/// After an error, a transaction rejects further statements and the commit.
pub(crate) async fn a_failed_transaction_cannot_be_committed(bench: Bench) {
    let (one, other) = (zone("example.org."), zone("example.net."));
    let mut tx = bench.store.begin(Mode::Write).await.unwrap();
    zones::insert(&mut *tx, &one, at(1)).await.unwrap();
    assert!(zones::insert(&mut *tx, &one, at(1)).await.is_err());
    assert!(zones::insert(&mut *tx, &other, at(1)).await.is_err());
    assert!(tx.doomed().is_some() && tx.commit().await.is_err());
    assert!(!exists(&bench.store, one.id).await && !exists(&bench.store, other.id).await);
}

/// A reader keeps the snapshot of its first statement while others write.
pub(crate) async fn a_reader_sees_one_state(bench: Bench) {
    let (one, other) = (zone("example.org."), zone("example.net."));
    create(&bench.store, &one).await.unwrap();
    let mut reader = bench.store.begin(Mode::Read).await.unwrap();
    assert!(zones::get_any(&mut *reader, one.id).await.unwrap().is_some());
    create(&bench.store, &other).await.unwrap();
    assert!(zones::get_any(&mut *reader, other.id).await.unwrap().is_none());
    reader.rollback().await;
    assert!(exists(&bench.store, other.id).await);
}

/// A read transaction rejects writes.
pub(crate) async fn a_reader_cannot_write(bench: Bench) {
    let zone = &zone("example.org.");
    let refused = bench.store.read(|tx| Box::pin(zones::insert(tx, zone, at(1)))).await;
    assert!(matches!(refused, Err(StoreError::Statement { .. })), "{refused:?}");
    assert!(!exists(&bench.store, zone.id).await);
}

/// A unique violation reports the engine-independent constraint name.
pub(crate) async fn unique_violation_names_its_constraint(bench: Bench) {
    let (one, other) = (zone("example.org."), zone("EXAMPLE.org."));
    create(&bench.store, &one).await.unwrap();
    let taken = create(&bench.store, &other).await.unwrap_err();
    assert!(taken.is_unique(zones::NAME_TAKEN), "{taken:?}");
    let again = create(&bench.store, &Zone { name: ordain_store::fixtures::name("a.example."), ..one }).await;
    assert!(again.unwrap_err().is_unique("zones_id"));
}

/// A foreign key violation is reported as `StoreError::Reference`.
pub(crate) async fn foreign_key_violation_is_reported(bench: Bench) {
    let orphan = &set(&zone("example.org."), "www.example.org.", RecordType::A, &["192.0.2.1"]);
    let refused = bench.store.transact(|tx| Box::pin(recordsets::insert(tx, orphan))).await;
    assert_eq!(refused, Err(StoreError::Reference));
}

/// Concurrent read-modify-write transactions lose no updates.
pub(crate) async fn concurrent_writers_lose_nothing(bench: Bench) {
    let one = zone("example.org.");
    create(&bench.store, &one).await.unwrap();
    let writers = (0..8).map(|_| {
        let (bench, id) = (bench.clone(), one.id);
        tokio::spawn(async move {
            for _ in 0..25 {
                bench
                    .write(|tx| {
                        Box::pin(async move {
                            let mut zone = zones::lock(tx, id).await?.unwrap();
                            zone.record_count += 1;
                            zones::update(tx, &mut zone, at(2)).await
                        })
                    })
                    .await;
            }
        })
    });
    futures::future::try_join_all(writers).await.unwrap();
    let zone = bench.read(|tx| Box::pin(zones::get_any(tx, one.id))).await.unwrap();
    assert_eq!((zone.record_count, zone.version), (200, 201));
}

/// A conflict rolls back the attempt and reruns the closure.
pub(crate) async fn conflict_retries_the_transaction(bench: Bench) {
    let (one, attempts) = (&zone("example.org."), &AtomicU32::new(0));
    bench
        .write(|tx| {
            Box::pin(async move {
                zones::insert(tx, one, at(1)).await?;
                let mut read = zones::get_any(tx, one.id).await?.unwrap();
                read.version += u64::from(attempts.fetch_add(1, Ordering::SeqCst) < 2);
                zones::update(tx, &mut read, at(2)).await
            })
        })
        .await;
    assert_eq!(attempts.load(Ordering::SeqCst), 3);
    assert!(exists(&bench.store, one.id).await);
}

/// A persistent conflict is eventually returned to the caller.
pub(crate) async fn retries_are_limited(bench: Bench) {
    let missing = &zone("example.org.");
    let refused = bench
        .store
        .transact(|tx| Box::pin(async move { zones::update(tx, &mut missing.clone(), at(2)).await }))
        .await;
    assert!(refused.as_ref().is_err_and(StoreError::is_retry), "{refused:?}");
}

/// A reopened database contains exactly the committed data.
pub(crate) async fn commits_survive_reopening(bench: Bench) {
    let (one, other) = (zone("example.org."), zone("example.net."));
    create(&bench.store, &one).await.unwrap();
    let mut tx = bench.store.begin(Mode::Write).await.unwrap();
    zones::insert(&mut *tx, &other, at(1)).await.unwrap();
    drop(tx);
    let Some(again) = bench.reopen().await else { return };
    assert!(exists(&again, one.id).await && !exists(&again, other.id).await);
    assert_eq!(again.schema_version().await.unwrap(), Some(Store::latest_version()));
}
