//! Shared helpers for cluster tests.
#![allow(
    dead_code,
    clippy::unwrap_used,
    clippy::panic,
    reason = "tests fail by panicking and use only some helpers"
)]

use std::{sync::Arc, time::Duration};

use coordinator::{
    Client, CoordError, Coordinator as _, Lease, LockName, Terms, Token,
    cluster::{Node, Operation, OperationOutcome, Status, Timing},
    testing::{LIMIT, Machines},
};
use tokio::time::{sleep, timeout};

pub(crate) const LOCK: LockName = LockName::literal("operations");

/// Timing that takes a snapshot every 20 log entries.
pub(crate) fn eager() -> Timing {
    Timing { snapshot_after: 20, keep: 5, ..Timing::default() }
}

/// Acquires a lock, retrying until `LIMIT`.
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

/// Acquires `LOCK` through `node`.
pub(crate) async fn acquire(node: &Arc<Node>) -> Lease {
    take(&node.coordinator(), &LOCK).await
}

/// Acquires and releases `LOCK`, and returns the token.
pub(crate) async fn token(node: &Arc<Node>) -> Token {
    let lease = acquire(node).await;
    let token = lease.token();
    lease.release().await.unwrap();
    token
}

/// Polls until the condition holds. Panics after `LIMIT`.
pub(crate) async fn until(what: &str, mut is: impl FnMut() -> bool) {
    let waited = timeout(LIMIT, async {
        while !is() {
            sleep(Duration::from_millis(5)).await;
        }
    });
    assert!(waited.await.is_ok(), "{what} took too long");
}

/// All running machines except `number`.
pub(crate) fn others(machines: &Machines, number: usize) -> Vec<usize> {
    machines.up().map(|(other, _)| other).filter(|other| *other != number).collect()
}

/// Runs an administrative operation that must succeed.
pub(crate) async fn operate(node: &Arc<Node>, operation: Operation) -> OperationOutcome {
    timeout(LIMIT, node.operate(operation)).await.unwrap().unwrap()
}

pub(crate) fn voters(status: &Status) -> usize {
    status.members.iter().filter(|member| member.voter).count()
}
