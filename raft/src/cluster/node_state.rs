//! What the engine says of this node's place in the cluster, for any number who wait for a change.
//!
//! **Invariant**: who waits is woken in the order of asking, so that a simulation always goes the same way.
use std::sync::Arc;

use openraft::metrics::RaftServerMetrics;
use tokio::sync::{Notify, watch};

use super::types::{NodeId, Peer, Raft};

/// Who leads, by which vote, and who belongs to the cluster.
pub(super) type Metrics = RaftServerMetrics<NodeId, Peer>;

/// The engine's word and those who wait for it; clones share both.
#[derive(Debug, Clone)]
pub(super) struct Standing {
    metrics: watch::Receiver<Metrics>,
    changed: Arc<Notify>,
}

impl Standing {
    pub(super) fn of(raft: &Raft) -> Self {
        Self { metrics: raft.server_metrics(), changed: Arc::default() }
    }

    /// As it is now.
    pub(super) fn now(&self) -> Metrics {
        self.metrics.borrow().clone()
    }

    /// Resolves once it is like this. None if the engine has ended before.
    pub(super) async fn once(&self, is: impl Fn(&Metrics) -> bool) -> Option<Metrics> {
        loop {
            // Told of every change from here on.
            let changed = self.changed.notified();
            let now = self.now();
            if is(&now) {
                return Some(now);
            }
            if self.metrics.has_changed().is_err() {
                return None;
            }
            changed.await;
        }
    }

    /// Wakes those who wait, until the engine ends.
    pub(super) async fn tell(self) {
        let mut metrics = self.metrics.clone();
        while metrics.changed().await.is_ok() {
            self.changed.notify_waiters();
        }
        self.changed.notify_waiters();
    }
}
