//! Tests of log durability and group commit.
use std::time::Duration;

use openraft::storage::RaftLogStorage as _;
use tokio::time::{Instant, timeout};

use super::*;
use crate::cluster::apply::Machine;
use crate::cluster::storage::snapshot::{self, Meta, SnapshotFile, Stored};
use crate::testing::{LIMIT, Machines};
use crate::{ClockRate, Coordinator as _, LockName, Terms};

const WRITE_LATENCY: Duration = Duration::from_millis(10);
const LOCK: LockName = LockName::literal("writing");

/// Returns a leader's log on a disk with write latency.
async fn leading() -> (MemoryDisk, Log) {
    let disk = MemoryDisk::default();
    let mut log = open(&disk).unwrap();
    log.save_vote(&Vote::new_committed(3, NODE)).await.unwrap();
    disk.set_delay(WRITE_LATENCY);
    (disk, log)
}

#[tokio::test(start_paused = true)]
async fn queued_appends_share_one_sync() {
    let (disk, mut log) = leading().await;
    let before = disk.syncs();
    append(&mut log, 3, 0..=0).await;
    log.flush();
    tokio::task::yield_now().await;
    for index in 1..=20 {
        append(&mut log, 3, index..=index).await;
        log.flush();
    }
    log.reached(20).await.unwrap();
    assert_eq!(disk.syncs() - before, 2, "one for the first, one for all others");
    disk.crash(0);
    assert_eq!(open(&disk).unwrap().summary().last, Some(id(3, 20)));
}

#[tokio::test(start_paused = true)]
async fn leader_defers_write_until_sent_or_awaited() {
    let (disk, mut log) = leading().await;
    let before = disk.syncs();
    append(&mut log, 3, 0..=8).await;
    append(&mut log, 3, 9..=9).await;
    // Long enough, in simulated time, for a write to finish.
    tokio::time::sleep(WRITE_LATENCY * 2).await;
    assert_eq!(disk.syncs(), before, "entries that cannot commit yet are not synced");
    log.flush();
    log.durable().reached(9).await.unwrap();
    append(&mut log, 3, 10..=10).await;
    log.reached(10).await.unwrap();
    assert_eq!(disk.syncs() - before, 2);
    append(&mut log, 3, 11..=11).await;
    // Saving the vote flushes the deferred append first.
    log.save_vote(&Vote::new_committed(4, NODE + 1)).await.unwrap();
    disk.crash(0);
    assert_eq!(open(&disk).unwrap().summary().last, Some(id(3, 11)));
}

#[tokio::test(start_paused = true)]
async fn only_leader_appends_complete_before_sync() {
    let (_, mut log) = leading().await;
    let started = Instant::now();
    append(&mut log, 3, 0..=3).await;
    assert!(started.elapsed().is_zero() && !log.durable().is(3));
    log.reached(3).await.unwrap();
    assert_eq!(started.elapsed(), WRITE_LATENCY);
    // Entries from another term or leader are synced before `append` completes.
    append(&mut log, 2, 4..=4).await;
    assert!(log.durable().is(4));
    assert_eq!(started.elapsed(), WRITE_LATENCY * 2);
    log.save_vote(&Vote::new_committed(4, NODE + 1)).await.unwrap();
    append(&mut log, 3, 5..=5).await;
    assert!(log.durable().is(5));
}

#[tokio::test(start_paused = true)]
async fn purge_waits_for_durable_snapshot() {
    let (disk, log) = leading().await;
    let file = SnapshotFile::new(disk.attach());
    let mut log = log.with_snapshot(&file);
    append(&mut log, 3, 0..=4).await;
    {
        let mut purge = std::pin::pin!(log.purge(id(3, 4)));
        assert!(timeout(LIMIT, &mut purge).await.is_err());
        for upto in [3, 4] {
            let meta = Meta { last_log_id: Some(id(3, upto)), ..Meta::default() };
            let data = snapshot::to_bytes(crate::machine::State::default()).unwrap();
            file.save(&Stored { meta, data }).await.unwrap();
            assert_eq!(timeout(LIMIT, &mut purge).await.is_ok(), upto == 4);
        }
    }
    assert_eq!(log.summary().purged, Some(id(3, 4)));
}

#[tokio::test(start_paused = true)]
async fn truncation_lowers_durable_index() {
    let (disk, mut log) = leading().await;
    append(&mut log, 3, 0..=5).await;
    log.reached(5).await.unwrap();
    log.truncate_after(Some(id(3, 1))).await.unwrap();
    append(&mut log, 3, 2..=3).await;
    tokio::time::sleep(WRITE_LATENCY * 3 / 2).await;
    assert!(log.durable().is(1) && !log.durable().is(2), "truncated, but not yet rewritten");
    log.reached(3).await.unwrap();
    assert!(!log.durable().is(4));
    disk.crash(0);
    assert_eq!(open(&disk).unwrap().summary().last, Some(id(3, 3)));
}

#[tokio::test(start_paused = true)]
async fn apply_waits_for_durability() {
    let (disk, mut log) = leading().await;
    let file = SnapshotFile::new(disk.attach());
    let mut machine = Machine::open(file, ClockRate::default()).unwrap().with_log(&log);
    append(&mut log, 3, 0..=0).await;
    assert!(timeout(WRITE_LATENCY / 2, machine.apply_entries(vec![entry(3, 0)])).await.is_err());
    assert_eq!(machine.apply_entries(vec![entry(3, 0)]).await.unwrap().len(), 1);
    disk.set_broken(true);
    append(&mut log, 3, 1..=1).await;
    assert!(machine.apply_entries(vec![entry(3, 1)]).await.is_err(), "an unwritable entry is never applied");
    assert!(log.truncate_after(Some(id(3, 0))).await.is_err(), "openraft gets the error");
}

#[tokio::test(start_paused = true)]
async fn grant_waits_for_leader_sync() {
    let machines = Machines::cluster(3).await;
    let leader = machines.led().await;
    let coordinator = machines.node(leader).coordinator();
    let (lock, slow) = (LOCK, Duration::from_millis(120));
    machines.machines[leader].disk.set_delay(slow);
    let started = Instant::now();
    let acquiring = coordinator.acquire(&lock, Terms::at_once());
    let elsewhere = async {
        loop {
            let seen =
                machines.up().any(|(_, node)| node.ledger.look(|state| state.lock(&LOCK)).holder.is_some());
            if seen {
                return started.elapsed();
            }
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    let (lease, seen) = timeout(LIMIT, async { tokio::join!(acquiring, elsewhere) }).await.unwrap();
    drop(lease.unwrap());
    assert!(
        started.elapsed() >= slow && seen >= slow,
        "{seen:?}: visible before it was durable on the leader"
    );
}

#[tokio::test(start_paused = true)]
async fn leader_with_hung_disk_is_replaced() {
    let machines = Machines::cluster(3).await;
    let leader = machines.led().await;
    machines.machines[leader].disk.set_delay(Duration::from_secs(3600));
    let old = machines.node(leader).id();
    let coordinator = machines.node(leader).coordinator();
    let stuck = tokio::spawn(async move { coordinator.acquire(&LOCK, Terms::at_once()).await.is_ok() });
    timeout(LIMIT, async {
        let others = || machines.up().filter(|(number, _)| *number != leader);
        while !others().any(|(_, node)| node.leader().is_some_and(|(id, _)| id == node.id() && id != old)) {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    })
    .await
    .unwrap();
    stuck.abort();
}
