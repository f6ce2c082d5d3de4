//! Lets any number of tasks wait for changes in this node's Raft role, vote or membership.
//!
//! Invariant: waiters are woken in FIFO order, which keeps simulations deterministic.
use std::sync::Arc;

use openraft::{async_runtime::WatchReceiver as _, metrics::RaftServerMetrics};
use tokio::sync::Notify;

use super::runtime::watch;
use super::types::{Raft, TypeConfig};

/// The current leader, vote and membership.
pub(super) type Metrics = RaftServerMetrics<TypeConfig>;

/// Shared handle to openraft's server metrics.
#[derive(Debug, Clone)]
pub(super) struct NodeState {
    metrics: watch::Receiver<Metrics>,
    changed: Arc<Notify>,
}

impl NodeState {
    pub(super) fn of(raft: &Raft) -> Self {
        Self { metrics: raft.server_metrics(), changed: Arc::default() }
    }

    pub(super) fn now(&self) -> Metrics {
        self.metrics.borrow_watched().clone()
    }

    /// Resolves once the metrics satisfy `predicate`. Returns `None` if openraft stops first.
    pub(super) async fn wait_for(&self, predicate: impl Fn(&Metrics) -> bool) -> Option<Metrics> {
        loop {
            // Subscribe before checking, so that no change is missed.
            let changed = self.changed.notified();
            let now = self.now();
            if predicate(&now) {
                return Some(now);
            }
            if self.metrics.is_closed() {
                return None;
            }
            changed.await;
        }
    }

    /// Forwards metrics changes to waiters until openraft stops.
    pub(super) async fn notify_waiters(self) {
        let mut metrics = self.metrics.clone();
        while metrics.changed().await.is_ok() {
            self.changed.notify_waiters();
        }
        self.changed.notify_waiters();
    }
}
