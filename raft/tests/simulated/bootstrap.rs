//! Interrupted cluster bootstrap: the initiating node dies, or a peer is unreachable or joins another cluster.
#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::{sync::Arc, time::Duration};

use coordinator::{
    CoordError, Coordinator as _, CounterError, LockName, Solo, Terms,
    cluster::{Node, OperateError, Operation, OperationOutcome, Peer, Timing},
    last_token,
    testing::{LIMIT, Machines},
};
use tokio::time::timeout;

use crate::support::until;

/// Returns once the cluster grants a lock to this node.
async fn grants(node: &Arc<Node>) {
    let (coordinator, lock) = (node.coordinator(), LockName::literal("founding"));
    let granted = timeout(LIMIT, async {
        loop {
            match coordinator.acquire(&lock, Terms::waiting(Duration::from_secs(2))).await {
                Ok(lease) => return lease.release().await,
                Err(
                    CoordError::NotGranted { .. }
                    | CoordError::Unavailable { .. }
                    | CoordError::Unknown { .. },
                ) => {}
                Err(error) => return Err(error),
            }
        }
    });
    granted.await.unwrap().unwrap();
}

async fn operate(node: &Arc<Node>, operation: Operation) -> OperationOutcome {
    timeout(LIMIT, node.operate(operation)).await.unwrap().unwrap()
}

/// Three uninitialized machines, and the peer list for the first.
async fn uninitialized_machines() -> (Machines, Vec<Peer>) {
    let machines = Machines::fresh(3, Timing::default()).await;
    let peers = machines.machines.iter().skip(1).map(|machine| machine.peer.clone()).collect();
    (machines, peers)
}

/// Starts a bootstrap on the first machine. Returns once one peer is claimed and the other is cut off.
async fn begin(
    machines: &Machines,
    peers: &[Peer],
) -> tokio::task::JoinHandle<Result<OperationOutcome, OperateError>> {
    let address = |at: usize| machines.machines.get(at).map(|machine| machine.peer.address.clone()).unwrap();
    let (node, all) = (machines.node(0).clone(), peers.to_vec());
    let begun = tokio::spawn(async move { node.operate(Operation::Init { peers: all }).await });
    // Both peers have identified themselves by the first claim. Cut off the unclaimed one.
    until("the first claim", || {
        let claimed: Vec<usize> =
            [1, 2].into_iter().filter(|&at| machines.node(at).identity().cluster.is_some()).collect();
        if let [one] = claimed[..] {
            machines.net.cut(&address(0), &address(3 - one));
        }
        !claimed.is_empty()
    })
    .await;
    begun
}

#[tokio::test(start_paused = true)]
async fn bootstrap_resumes_after_initiator_crash() {
    let (mut machines, peers) = uninitialized_machines().await;
    machines.net.set_delay(Duration::from_millis(20));
    let begun = begin(&machines, &peers).await;
    let claimed = machines.node(0).identity().cluster;
    assert!(claimed.is_some() && !machines.node(0).is_member());
    machines.kill(0, true).await;
    begun.abort();
    machines.net.heal();
    machines.start(0).await;
    assert!(machines.node(0).is_bootstrapping() && machines.node(0).identity().cluster == claimed);
    let made = operate(machines.node(0), Operation::Init { peers }).await;
    assert_eq!(Some(made), claimed.map(OperationOutcome::Initialized));
    machines.led().await;
    grants(machines.node(1)).await;
    assert!((0..3).all(|at| machines.node(at).is_member() && !machines.node(at).is_bootstrapping()));
}

#[tokio::test(start_paused = true)]
async fn bootstrap_retry_includes_previously_unreachable_peer() {
    let (machines, peers) = uninitialized_machines().await;
    machines.net.set_delay(Duration::from_millis(20));
    let refused = timeout(LIMIT, begin(&machines, &peers).await).await.unwrap().unwrap();
    assert!(matches!(refused, Err(OperateError::Silent { .. })), "{refused:?}");
    machines.net.heal();
    operate(machines.node(0), Operation::Init { peers }).await;
    machines.led().await;
    grants(machines.node(2)).await;
}

#[tokio::test(start_paused = true)]
async fn bootstrap_releases_claims_if_a_peer_joined_another_cluster() {
    let (mut machines, peers) = uninitialized_machines().await;
    machines.net.set_delay(Duration::from_millis(20));
    let begun = begin(&machines, &peers).await;
    let free = if machines.node(1).identity().cluster.is_none() { 1 } else { 2 };
    machines.kill(0, true).await;
    begun.abort();
    machines.net.heal();
    // Meanwhile the unclaimed peer forms its own cluster.
    operate(machines.node(free), Operation::Init { peers: Vec::new() }).await;
    machines.start(0).await;
    let refused = machines.node(0).operate(Operation::Init { peers: peers.clone() }).await;
    assert!(matches!(refused, Err(OperateError::Taken { .. })), "{refused:?}");
    for at in [0, 3 - free] {
        assert_eq!(machines.node(at).identity().cluster, None);
        let peer = machines.machines[at].peer.clone();
        operate(machines.node(free), Operation::Add { peer }).await;
    }
    assert!(!machines.node(0).is_bootstrapping());
    grants(machines.node(0)).await;
}

#[tokio::test(start_paused = true)]
async fn cluster_tokens_exceed_earlier_solo_tokens() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("tokens");
    assert_eq!(last_token(&file).unwrap(), None);
    let alone = Solo::open(&file).await.unwrap();
    let lock = LockName::literal("founding");
    let former = alone.acquire(&lock, Terms::at_once()).await.unwrap().token();
    assert!(matches!(last_token(&file), Err(CounterError::InUse { .. })));
    drop(alone);
    let before = timeout(LIMIT, async {
        loop {
            // The file lock is released once the coordinator's tasks have ended.
            match last_token(&file) {
                Err(CounterError::InUse { .. }) => tokio::task::yield_now().await,
                read => return read.unwrap().unwrap(),
            }
        }
    });
    let before = before.await.unwrap();
    assert!(before >= former);

    let (machines, peers) = uninitialized_machines().await;
    machines.node(0).raise_token_floor(before);
    operate(machines.node(0), Operation::Init { peers }).await;
    for n in 0..3 {
        let coordinator = machines.node(n).coordinator();
        let wait = Terms::waiting(Duration::from_secs(30));
        let lease = coordinator.acquire(&lock, wait).await.unwrap();
        assert!(lease.token() > before, "{} after {before}", lease.token());
        assert!(lease.token().as_i64() > former.as_i64());
        lease.release().await.unwrap();
    }
}
