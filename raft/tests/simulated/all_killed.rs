//! All nodes of a cluster are killed together and restart from their disks.
//!
//! Existing grants survive, tokens keep increasing, and the cluster recovers within seconds on the paused clock.
#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use crate::support::take;
use coordinator::{
    Client, CoordError, Coordinator as _, CounterError, Group, GroupName, LockName, Member, MemberId, Solo,
    Terms, Token,
    cluster::{Operation, OperationOutcome, Remote, Timing},
    last_token,
    testing::{LIMIT, Machines},
};
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
use tokio::time::{Instant, sleep, timeout};

const HELD: LockName = LockName::literal("held");
const FREE: LockName = LockName::literal("free");
/// Maximum time from the outage to the next grant.
const MAX_RECOVERY_TIME: Duration = Duration::from_secs(3);

/// A client outside the cluster, which survives when all nodes are killed.
fn outside(machines: &Machines, name: &str) -> Client {
    let peers = machines.machines.iter().map(|machine| machine.peer.clone()).collect();
    Client::new(Remote::start(machines.net.link(name), peers))
}

async fn restart_all(machines: &mut Machines, power: bool, order: &[usize]) {
    for number in 0..machines.machines.len() {
        machines.kill(number, power).await;
    }
    for &number in order {
        machines.start(number).await;
    }
}

async fn all_killed(count: usize, seed: u64) {
    let timing = Timing { snapshot_after: 20, keep: 5, ..Timing::default() };
    let mut machines = Machines::cluster_with(count, timing).await;
    let mut rng = StdRng::seed_from_u64(seed);
    let (holder, other) = (outside(&machines, "holder"), outside(&machines, "other"));
    let group = Group::sharded(GroupName::literal("group"), 64);
    let member = holder.join(&group, Member::new(MemberId::literal("me"), "here")).await.unwrap();
    let mut given = BTreeSet::new();
    let mut last = Token::ZERO;
    for round in 0..6 {
        let what = format!("{count} nodes, seed {seed}, round {round}");
        let held = take(&holder, &HELD).await;
        assert!(held.token() > last && given.insert(held.token()), "{what}");
        last = held.token();
        for _ in 0..rng.random_range(0..30) {
            let lease = take(&other, &FREE).await;
            assert!(lease.token() > last && given.insert(lease.token()), "{what}");
            last = lease.token();
            lease.release().await.unwrap();
        }
        let mut order: Vec<usize> = (0..count).collect();
        order.rotate_left(rng.random_range(0..count));
        let began = Instant::now();
        restart_all(&mut machines, rng.random(), &order).await;

        // Another client soon gets a lock, with a greater token.
        let lease = take(&other, &FREE).await;
        let took = began.elapsed();
        println!("{what}: served again after {took:?}");
        assert!(took < MAX_RECOVERY_TIME, "{what}: served again after {took:?}");
        assert!(lease.token() > last && given.insert(lease.token()), "{what}");
        last = lease.token();
        lease.release().await.unwrap();

        // The earlier lease and the group membership have survived.
        assert!(held.is_safe(Instant::now()), "{what}: the lease was not renewed in time");
        let refused = other.acquire(&HELD, Terms::at_once()).await;
        assert!(matches!(refused, Err(CoordError::NotGranted { .. })), "{what}: {refused:?}");
        let status = other.inspect(&HELD).await.unwrap();
        assert_eq!(status.holder, Some((held.session(), held.token())), "{what}");
        let view = other.read(&group).await.unwrap().view;
        assert_eq!(view.members.len(), 1, "{what}");
        assert!((0..64).all(|shard| view.span_of(shard).is_some_and(|span| span.owner == member.session())));

        // After the release, the next holder gets a greater token.
        held.release().await.unwrap();
        let next = take(&other, &HELD).await;
        assert!(next.token() > last && given.insert(next.token()), "{what}");
        last = next.token();
        next.release().await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn single_node_recovers_after_kill() {
    for seed in 0..4 {
        all_killed(1, seed).await;
    }
}

#[tokio::test(start_paused = true)]
async fn three_nodes_recover_after_all_are_killed() {
    for seed in 0..4 {
        all_killed(3, seed).await;
    }
}

#[tokio::test(start_paused = true)]
async fn five_nodes_recover_after_all_are_killed() {
    for seed in 0..2 {
        all_killed(5, seed).await;
    }
}

/// Migrates a standalone process with a token file to a single-node cluster.
#[tokio::test(start_paused = true)]
async fn tokens_increase_across_solo_to_single_node_migration() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("tokens");
    let mut last = Token::ZERO;
    for _ in 0..3 {
        let alone = timeout(LIMIT, async {
            loop {
                match Solo::open(&file).await {
                    // The previous instance's tasks still hold the file lock.
                    Err(CounterError::InUse { .. }) => tokio::task::yield_now().await,
                    opened => return opened.unwrap(),
                }
            }
        });
        let alone = Arc::new(alone.await.unwrap());
        for _ in 0..5 {
            let lease = alone.acquire(&FREE, Terms::at_once()).await.unwrap();
            assert!(lease.token() > last);
            last = lease.token();
            lease.release().await.unwrap();
        }
    }
    let before = timeout(LIMIT, async {
        loop {
            match last_token(&file) {
                Err(CounterError::InUse { .. }) => tokio::task::yield_now().await,
                read => return read.unwrap().unwrap(),
            }
        }
    });
    let before = before.await.unwrap();
    assert!(before >= last);

    let mut machines = Machines::fresh(1, Timing::default()).await;
    machines.node(0).raise_token_floor(before);
    let made = machines.node(0).operate(Operation::Init { peers: Vec::new() }).await;
    assert!(matches!(made, Ok(OperationOutcome::Initialized(_))), "{made:?}");
    for round in 0..4 {
        let client = machines.node(0).coordinator();
        let lease = take(&client, &FREE).await;
        assert!(
            lease.token() > last && lease.token() > before,
            "round {round}: {} after {last}",
            lease.token()
        );
        last = lease.token();
        lease.release().await.unwrap();
        drop(client);
        machines.kill(0, round % 2 == 0).await;
        sleep(Duration::from_millis(1)).await;
        machines.start(0).await;
        // The token file remains and is read at every start.
        machines.node(0).raise_token_floor(before);
    }
}
