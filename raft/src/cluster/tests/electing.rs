//! Tests of fast failover.
use tokio::time::{Instant, timeout};

use crate::{
    Coordinator as _, LockName, Terms,
    cluster::Timing,
    testing::{LIMIT, Machines},
};

/// The first node to campaign may have a stale log. A voter that yielded to it saw no disconnect, but must take over.
#[tokio::test(start_paused = true)]
async fn voter_campaigns_after_yielding_to_stale_candidate() {
    let machines = Machines::cluster(3).await;
    let leader = machines.led().await;
    let [behind, ahead] = [(leader + 1) % 3, (leader + 2) % 3];
    let address = |number: usize| machines.machines[number].peer.address.clone();
    machines.net.cut(&address(leader), &address(behind));
    let coordinator = machines.node(leader).coordinator();
    let lock = LockName::literal("electing");
    drop(timeout(LIMIT, coordinator.acquire(&lock, Terms::at_once())).await.unwrap().unwrap());
    for number in [behind, ahead] {
        machines.net.cut(&address(leader), &address(number));
        machines.net.cut(&address(number), &address(leader));
    }
    let started = Instant::now();
    machines.node(behind).campaign();
    let expected = machines.node(ahead).id();
    timeout(LIMIT, async {
        while machines.node(behind).leader().is_none_or(|(id, _)| id != expected) {
            tokio::time::sleep(std::time::Duration::from_millis(5)).await;
        }
    })
    .await
    .unwrap();
    assert!(
        started.elapsed() < Timing::default().lease(),
        "{:?}: failover waited for the election timeout",
        started.elapsed()
    );
}
