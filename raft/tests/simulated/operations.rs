//! Cluster behaviour when nodes join, leave, fail and recover.

use std::time::Duration;

use crate::support::{LOCK, acquire, eager, operate, others, token, until, voters};
use coordinator::{
    CoordError, Coordinator as _, LockName, Lost, Terms, Token,
    cluster::{Call, OperateError, Operation, OperationOutcome, Request, Response, Serve as _, Timing},
    testing::{LIMIT, Machines},
};
use tokio::time::{Instant, sleep, timeout};

#[tokio::test(start_paused = true)]
async fn tokens_increase_across_full_power_loss() {
    let mut machines = Machines::cluster_with(3, eager()).await;
    let mut last = Token::ZERO;
    for round in 0..5 {
        for _ in 0..30 {
            let next = token(machines.node(round % 3)).await;
            assert!(next > last);
            last = next;
        }
        for number in 0..3 {
            machines.kill(number, true).await;
        }
        for number in 0..3 {
            machines.start(number).await;
        }
        machines.led().await;
    }
    assert!(token(machines.node(0)).await > last);
}

#[tokio::test(start_paused = true)]
async fn grants_survive_leader_failover() {
    let mut machines = Machines::cluster(3).await;
    let leader = machines.led().await;
    let [one, other] = others(&machines, leader)[..] else { panic!("three nodes") };
    let held = acquire(machines.node(one)).await;
    let since = Instant::now();
    machines.kill(leader, true).await;
    let next = machines.led().await;
    assert_ne!(next, leader);
    // The closed connection triggers the election before any timeout.
    assert!(since.elapsed() < Duration::from_millis(400), "{:?}", since.elapsed());
    let status = machines.node(other).coordinator().inspect(&LOCK).await.unwrap();
    assert_eq!(status.holder, Some((held.session(), held.token())));
    assert!(held.is_safe(Instant::now()));
    held.release().await.unwrap();
    machines.start(leader).await;
    token(machines.node(leader)).await;
}

/// A restarted leader does not yet know how much of its log is committed.
#[tokio::test(start_paused = true)]
async fn read_after_full_restart_sees_last_grant() {
    let mut machines = Machines::cluster(3).await;
    let leader = machines.led().await;
    for _ in 0..5 {
        let held = acquire(machines.node(leader)).await;
        for number in 0..3 {
            machines.kill(number, true).await;
        }
        machines.start(leader).await;
        // Long enough for replication to back off, whereas a read contacts the peers immediately.
        sleep(Duration::from_millis(400)).await;
        for number in (0..3).filter(|number| *number != leader) {
            machines.start(number).await;
        }
        let coordinator = machines.node(leader).coordinator();
        let status = timeout(LIMIT, async {
            loop {
                if let Ok(status) = coordinator.inspect(&LOCK).await {
                    return status;
                }
            }
        });
        assert_eq!(status.await.unwrap().holder, Some((held.session(), held.token())));
        drop(held);
        token(machines.node(leader)).await;
    }
}

/// A campaign request may be delayed or duplicated.
#[tokio::test(start_paused = true)]
async fn leader_ignores_campaign_request() {
    let machines = Machines::cluster(3).await;
    let leader = machines.led().await;
    let node = machines.node(leader);
    let last = token(node).await;
    for other in others(&machines, leader) {
        let from = Some(machines.node(other).id());
        let call =
            Call { cluster: node.identity().cluster, from, to: Some(node.id()), request: Request::Campaign };
        assert!(matches!(node.serve(call).await, Response::Done));
        sleep(Duration::from_millis(700)).await;
    }
    assert_eq!(machines.led().await, leader);
    for (_, node) in machines.up() {
        assert!(token(node).await > last);
    }
}

#[tokio::test(start_paused = true)]
async fn isolated_leader_grants_nothing_while_majority_continues() {
    let machines = Machines::cluster(3).await;
    let leader = machines.led().await;
    let rest = others(&machines, leader);
    let held = acquire(machines.node(leader)).await;
    machines.net.isolate(&machines.machines[leader].peer.address);
    let refused = machines.node(leader).coordinator();
    let refused = refused.acquire(&LockName::literal("another"), Terms::at_once()).await;
    assert!(
        matches!(refused, Err(CoordError::Unavailable { .. } | CoordError::Unknown { .. })),
        "{refused:?}"
    );
    assert_eq!(timeout(LIMIT, held.lost()).await.unwrap(), Lost::Lapsed);
    let next = acquire(machines.node(rest[0])).await;
    assert!(next.token() > held.token());
    machines.net.heal();
    next.release().await.unwrap();
    assert!(token(machines.node(leader)).await > held.token());
}

#[tokio::test(start_paused = true)]
async fn lagging_follower_receives_snapshot() {
    let mut machines = Machines::cluster_with(3, eager()).await;
    let leader = machines.led().await;
    let behind = others(&machines, leader)[0];
    machines.kill(behind, true).await;
    let mut last = Token::ZERO;
    for _ in 0..200 {
        last = token(machines.node(leader)).await;
    }
    until("purging", || machines.node(leader).status().purged.is_some_and(|purged| purged > 100)).await;
    machines.start(behind).await;
    let node = machines.node(behind);
    until("catching up", || {
        node.status().snapshot.is_some() && node.status().index == machines.node(leader).status().index
    })
    .await;
    assert_eq!(node.status().locks, machines.node(leader).status().locks);
    assert!(token(node).await > last);
    machines.kill(behind, true).await;
    machines.start(behind).await;
    assert!(token(machines.node(behind)).await > last);
}

#[tokio::test(start_paused = true)]
async fn leadership_transfer_is_fast_and_keeps_leases() {
    for count in [3, 5] {
        let machines = Machines::cluster(count).await;
        let held = acquire(machines.node(0)).await;
        for to in (0..count).rev() {
            let id = machines.node(to).id();
            let since = Instant::now();
            let done = operate(machines.node(0), Operation::TransferLeader { to: Some(id) }).await;
            assert_eq!(done, OperationOutcome::Transferred(id));
            assert!(since.elapsed() < Duration::from_millis(900), "{:?}", since.elapsed());
            assert_eq!(machines.led().await, to);
        }
        assert!(held.is_safe(Instant::now()));
        let leader = machines.led().await;
        let any = operate(machines.node(leader), Operation::TransferLeader { to: None }).await;
        assert_ne!(any, OperationOutcome::Transferred(machines.node(leader).id()));
    }
}

#[tokio::test(start_paused = true)]
async fn cluster_grows_from_one_node_and_replaces_dead_node() {
    let mut machines = Machines::cluster(1).await;
    let mut last = token(machines.node(0)).await;
    for _ in 0..2 {
        let number = machines.add().await;
        let peer = machines.machines[number].peer.clone();
        let added = operate(machines.node(0), Operation::Add { peer }).await;
        let id = machines.node(number).id();
        assert_eq!(added, OperationOutcome::Added(id));
        operate(machines.node(0), Operation::Promote { node: id }).await;
    }
    assert_eq!(voters(&machines.node(0).status()), 3);

    let leader = machines.led().await;
    let dead = others(&machines, leader)[0];
    let (dead_id, dead_peer) = (machines.node(dead).id(), machines.machines[dead].peer.clone());
    machines.kill(dead, true).await;
    last = last.max(token(machines.node(leader)).await);
    // With an empty disk, the same address is a new node that has never voted.
    machines.machines[dead].disk = coordinator::testing::MemoryDisk::default();
    machines.start(dead).await;
    let fresh = machines.node(dead).id();
    assert_ne!(fresh, dead_id);
    let replaced =
        operate(machines.node(leader), Operation::Replace { dead: dead_id, peer: dead_peer }).await;
    assert_eq!(replaced, OperationOutcome::Added(fresh));
    let status = machines.node(leader).status();
    assert_eq!((voters(&status), status.members.len()), (3, 3), "{status:?}");
    assert!(token(machines.node(dead)).await > last);

    // Remove the leader itself.
    let leader = machines.led().await;
    let id = machines.node(leader).id();
    operate(machines.node(leader), Operation::Remove { node: id }).await;
    machines.kill(leader, false).await;
    let left = machines.led().await;
    assert_eq!(voters(&machines.node(left).status()), 2);
    token(machines.node(left)).await;
}

#[tokio::test(start_paused = true)]
async fn learner_serves_requests_until_removed() {
    let machines = Machines::cluster(4).await;
    let status = machines.node(0).status();
    assert_eq!((voters(&status), status.members.len()), (3, 4));
    let learner = status.members.iter().find(|member| !member.voter).unwrap().node;
    let (_, learner) = machines.up().find(|(_, node)| node.id() == learner).unwrap();
    let first = token(learner).await;
    assert!(token(machines.node(0)).await > first);
    let gone = operate(machines.node(0), Operation::Remove { node: learner.id() }).await;
    assert_eq!(gone, OperationOutcome::Done);
    // A removed node would never see its grant, so it refuses the request.
    let refused = learner.coordinator().acquire(&LOCK, Terms::at_once()).await;
    let Err(CoordError::Unavailable { reason }) = refused else { panic!("{refused:?}") };
    assert!(reason.contains("removed"), "{reason}");
}

#[tokio::test(start_paused = true)]
async fn init_refuses_unreachable_or_claimed_peers() {
    let mut machines = Machines::cluster(1).await;
    let taken = machines.machines[0].peer.clone();
    let fresh = machines.add().await;
    let refused = machines.node(fresh).operate(Operation::Init { peers: vec![taken] }).await;
    assert!(matches!(refused, Err(OperateError::Taken { .. })), "{refused:?}");
    let again = machines.node(0).operate(Operation::Init { peers: Vec::new() }).await;
    assert!(matches!(again, Err(OperateError::Taken { .. })), "{again:?}");

    let absent = machines.add().await;
    let peers = vec![machines.machines[absent].peer.clone()];
    machines.kill(absent, true).await;
    let refused = machines.node(fresh).operate(Operation::Init { peers }).await;
    assert!(matches!(refused, Err(OperateError::Silent { .. })), "{refused:?}");
    assert_eq!(machines.node(fresh).identity().cluster, None, "bootstrap must not have started");
    let status = machines.node(fresh).operate(Operation::Backup).await;
    assert_eq!(status, Err(OperateError::NoCluster));
}

#[tokio::test(start_paused = true)]
async fn concurrent_inits_create_at_most_one_cluster() {
    for _ in 0..10 {
        let machines = Machines::fresh(3, Timing::default()).await;
        let peers = |without: usize| {
            let all = machines.machines.iter().enumerate();
            all.filter(|(number, _)| *number != without).map(|(_, machine)| machine.peer.clone()).collect()
        };
        let (one, other) = tokio::join!(
            machines.node(0).operate(Operation::Init { peers: peers(0) }),
            machines.node(1).operate(Operation::Init { peers: peers(1) }),
        );
        assert!(one.is_err() || other.is_err(), "{one:?} {other:?}");
        if one.is_err() && other.is_err() {
            operate(machines.node(2), Operation::Init { peers: peers(2) }).await;
        }
        machines.led().await;
        token(machines.node(0)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn restored_cluster_outranks_all_earlier_tokens() {
    let old = Machines::cluster(3).await;
    let held = acquire(old.node(0)).await;
    let OperationOutcome::Backup(backup) = operate(old.node(1), Operation::Backup).await else {
        panic!("a backup")
    };
    let late = held.token();

    let new = Machines::cluster(3).await;
    let before = token(new.node(0)).await;
    let mut damaged = backup.clone();
    damaged[30] ^= 1;
    let refused = new.node(2).operate(Operation::Restore { backup: damaged, floor: None }).await;
    assert!(matches!(refused, Err(OperateError::BadBackup { .. })), "{refused:?}");
    let alive = acquire(new.node(0)).await;
    let restored = operate(new.node(2), Operation::Restore { backup: backup.clone(), floor: None }).await;
    assert_eq!(restored, OperationOutcome::Restored(1));
    // A lease from before the restore cannot be renewed, so its holder stops before the next grant.
    assert!(matches!(timeout(LIMIT, alive.lost()).await.unwrap(), Lost::Expired | Lost::Lapsed));
    let after = token(new.node(1)).await;
    assert!(after > late && after > before && after > alive.token());

    let again = operate(new.node(2), Operation::Restore { backup, floor: Some(after) }).await;
    assert_eq!(again, OperationOutcome::Restored(2));
    assert!(token(new.node(1)).await > after);
}

#[tokio::test(start_paused = true)]
async fn leader_with_full_disk_is_replaced_and_recovers() {
    let machines = Machines::cluster(3).await;
    let leader = machines.led().await;
    let rest = others(&machines, leader);
    let before = token(machines.node(leader)).await;
    machines.machines[leader].disk.set_full(true);
    let after = token(machines.node(rest[0])).await;
    assert!(after > before);
    assert_ne!(machines.node(rest[0]).leader().map(|(id, _)| id), Some(machines.node(leader).id()));
    assert!(machines.node(leader).status().trouble.is_some());
    machines.machines[leader].disk.set_full(false);
    let node = machines.node(leader);
    until("coming back", || node.status().trouble.is_none()).await;
    assert!(token(node).await > after);
}

#[tokio::test(start_paused = true)]
async fn leader_with_failed_disk_is_replaced_and_can_rejoin() {
    let mut machines = Machines::cluster(3).await;
    let leader = machines.led().await;
    let rest = others(&machines, leader);
    let before = token(machines.node(leader)).await;
    machines.machines[leader].disk.set_broken(true);
    let after = token(machines.node(rest[0])).await;
    assert!(after > before);
    assert!(machines.node(leader).status().trouble.is_some());
    timeout(LIMIT, machines.kill(leader, false)).await.unwrap();
    machines.machines[leader].disk.set_broken(false);
    machines.start(leader).await;
    assert!(token(machines.node(leader)).await > after);
}

#[tokio::test(start_paused = true)]
async fn node_stops_despite_full_disk() {
    let machines = Machines::cluster(3).await;
    let follower = others(&machines, machines.led().await)[0];
    machines.machines[follower].disk.set_full(true);
    // The isolated follower starts an election but cannot persist its vote.
    machines.net.isolate(&machines.machines[follower].peer.address);
    sleep(LIMIT / 4).await;
    timeout(LIMIT, machines.node(follower).stop()).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn no_grants_while_all_disks_are_full() {
    let machines = Machines::cluster(3).await;
    let before = token(machines.node(0)).await;
    for machine in &machines.machines {
        machine.disk.set_full(true);
    }
    let coordinator = machines.node(0).coordinator();
    let refused = coordinator.acquire(&LOCK, Terms::at_once()).await;
    assert!(
        matches!(refused, Err(CoordError::Unavailable { .. } | CoordError::Unknown { .. })),
        "{refused:?}"
    );
    for machine in &machines.machines {
        machine.disk.set_full(false);
    }
    assert!(token(machines.node(1)).await > before);
}

#[tokio::test(start_paused = true)]
async fn mutual_exclusion_holds_at_maximum_clock_drift() {
    // The holder's clock is slow and the leader's fast. They differ by 5 %, the drift that holders allow for.
    for (holder, leader) in [(1000, 1050), (952, 1000), (976, 1024)] {
        let pace =
            |millis| Timing { pace: coordinator::ClockRate::millis_in_a_second(millis), ..Timing::default() };
        let mut machines = Machines::cluster_with(1, pace(leader)).await;
        machines.set_timing(pace(holder));
        let slow = machines.add().await;
        let peer = machines.machines[slow].peer.clone();
        operate(machines.node(0), Operation::Add { peer }).await;
        let held = acquire(machines.node(slow)).await;
        machines.net.isolate(&machines.machines[slow].peer.address);
        let next = tokio::spawn({
            let node = machines.node(0).clone();
            async move { acquire(&node).await }
        });
        timeout(LIMIT, held.lost()).await.unwrap();
        assert!(!next.is_finished(), "two sessions hold the lock");
        assert!(next.await.unwrap().token() > held.token());
    }
}

#[tokio::test(start_paused = true)]
async fn leadership_transfer_picks_live_voter() {
    for dead in 0..2 {
        let mut machines = Machines::cluster(3).await;
        let leader = machines.led().await;
        token(machines.node(leader)).await;
        let rest = others(&machines, leader);
        machines.kill(rest[dead], true).await;
        let alive = machines.node(rest[1 - dead]).id();
        let done = operate(machines.node(leader), Operation::TransferLeader { to: None }).await;
        assert_eq!(done, OperationOutcome::Transferred(alive));
        assert_eq!(machines.led().await, rest[1 - dead]);
    }
    let mut machines = Machines::cluster(3).await;
    let leader = machines.led().await;
    for other in others(&machines, leader) {
        machines.kill(other, true).await;
    }
    let refused = machines.node(leader).operate(Operation::TransferLeader { to: None }).await;
    assert!(matches!(refused, Err(OperateError::Failed { .. })), "{refused:?}");
}
