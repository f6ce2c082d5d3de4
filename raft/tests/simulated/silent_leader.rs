//! Leases survive an unresponsive leader, whether it is partitioned from the other voters or from clients too.
#![expect(clippy::unwrap_used, clippy::indexing_slicing, reason = "a test fails by panicking")]

use std::{sync::Arc, time::Duration};

use coordinator::{
    Client, Coordinator, LockName, Terms,
    cluster::{Peer, Remote},
    testing::cluster::Machines,
};
use tokio::time::timeout;

/// The default TTL. A lease is trusted for 7.5 s, of which an election may take 2 s.
const TTL: Duration = Duration::from_secs(9);
const LOCK: LockName = LockName::literal("lock");

/// Isolates the leader at 16 points within a TTL and checks that another process's lease survives.
async fn assert_lease_survives(cut_from_clients: bool, on_a_follower: bool) {
    for moment in 0..16 {
        let machines = Machines::cluster(3).await;
        let leader = machines.led().await;
        let peers: Vec<Peer> = machines.machines.iter().map(|machine| machine.peer.clone()).collect();
        let holder = if on_a_follower {
            machines.node((leader + 1) % 3).coordinator()
        } else {
            let mut peers = peers.clone();
            // Make the client contact the leader first.
            peers.rotate_left(leader);
            Client::new(Remote::start(machines.net.link("client"), peers))
        };
        let lease = holder.acquire(&LOCK, Terms::at_once().with_ttl(TTL)).await.unwrap();
        assert!(timeout(TTL / 16 * moment, lease.lost()).await.is_err());
        let address = &peers[leader].address;
        machines.net.isolate(address);
        if cut_from_clients {
            machines.net.cut("client", address);
            machines.net.cut(address, "client");
        }
        let outcome = timeout(TTL * 3, lease.lost()).await;
        assert!(outcome.is_err(), "lost when cut off at {moment}: {outcome:?}");
        machines.net.heal();
        for (_, node) in machines.up() {
            Arc::clone(node).stop().await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn client_fails_over_while_old_leader_is_reachable() {
    assert_lease_survives(false, false).await;
}

#[tokio::test(start_paused = true)]
async fn client_fails_over_while_old_leader_is_unreachable() {
    assert_lease_survives(true, false).await;
}

#[tokio::test(start_paused = true)]
async fn follower_fails_over_while_old_leader_is_unreachable() {
    assert_lease_survives(true, true).await;
}
