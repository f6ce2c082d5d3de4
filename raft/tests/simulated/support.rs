//! What tests of clusters share.
#![allow(
    dead_code,
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test fails by panicking and uses a part only"
)]

use std::{sync::Arc, time::Duration};

use coordinator::{
    Client, CoordError, Coordinator as _, Lease, LockName, Terms, Token,
    cluster::{Node, Operated, Operation, Status, Timing},
    testing::{LIMIT, Machines},
};
use tokio::time::{sleep, timeout};

pub(crate) const LOCK: LockName = LockName::literal("operations");

/// A snapshot after every few commands.
pub(crate) fn eager() -> Timing {
    Timing { snapshot_after: 20, keep: 5, ..Timing::default() }
}

/// Takes a lock, however often it takes.
pub(crate) async fn take(client: &Client, lock: &LockName) -> Lease {
    let taken = timeout(LIMIT, async {
        loop {
            match client.acquire(lock, Terms::waiting(Duration::from_secs(1))).await {
                Ok(lease) => return lease,
                Err(
                    CoordError::NotGranted { .. }
                    | CoordError::Unavailable { .. }
                    | CoordError::Unknown { .. },
                ) => {}
                Err(error) => panic!("{error}"),
            }
        }
    });
    taken.await.unwrap()
}

/// Takes the lock by way of this node.
pub(crate) async fn acquire(node: &Arc<Node>) -> Lease {
    take(&node.coordinator(), &LOCK).await
}

/// Takes the lock and releases it; says its token.
pub(crate) async fn token(node: &Arc<Node>) -> Token {
    let lease = acquire(node).await;
    let token = lease.token();
    lease.release().await.unwrap();
    token
}

/// Waits for something to be so.
pub(crate) async fn until(what: &str, mut is: impl FnMut() -> bool) {
    let waited = timeout(LIMIT, async {
        while !is() {
            sleep(Duration::from_millis(5)).await;
        }
    });
    assert!(waited.await.is_ok(), "{what} took too long");
}

/// All that run but this one.
pub(crate) fn others(machines: &Machines, number: usize) -> Vec<usize> {
    machines.up().map(|(other, _)| other).filter(|other| *other != number).collect()
}

/// Has an operation carried out.
pub(crate) async fn operate(node: &Arc<Node>, operation: Operation) -> Operated {
    timeout(LIMIT, node.operate(operation)).await.unwrap().unwrap()
}

/// How many voters there are.
pub(crate) fn voters(status: &Status) -> usize {
    status.members.iter().filter(|member| member.voter).count()
}
