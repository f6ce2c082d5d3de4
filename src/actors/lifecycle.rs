//! Tracks the components of a process and shuts them down in order.
//!
//! Invariants:
//! - Higher tiers stop first, and within a tier the last added, so a service outlives its callers.
//! - A drain ends by its deadline. Time that one component does not use goes to the rest.

use std::time::Duration;

use tokio::task::JoinHandle;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::reconcile::Reconciler;
use crate::transport::{Drained, Serving};

/// The components of a process, in reverse shutdown order.
#[derive(Debug, Default)]
pub(crate) struct Lifecycle {
    stop: CancellationToken,
    parts: Vec<(Tier, &'static str, Part)>,
}

/// Shutdown order: higher tiers call lower ones and stop first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Tier {
    /// Infrastructure that all services depend on.
    Ground,
    /// Called by all services.
    Central,
    /// Queried by the name servers that the worker waits for.
    Mdns,
    /// Called by central and the producer.
    Worker,
    /// Not called by other services.
    Producer,
    /// Called by clients.
    Api,
    /// Heartbeats, which stop first to announce the shutdown.
    Hearts,
}

#[derive(Debug)]
enum Part {
    Serving(Serving),
    Reconciler(Reconciler),
    Task { stop: CancellationToken, task: JoinHandle<()> },
}

/// The shutdown result of one component.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Ended {
    pub part: &'static str,
    /// False if it was aborted at its deadline.
    pub complete: bool,
}

impl Lifecycle {
    /// Cancelled when a drain starts, for things that should end first, such as group memberships.
    #[must_use]
    pub(crate) const fn draining(&self) -> &CancellationToken {
        &self.stop
    }

    pub(crate) fn serve(&mut self, tier: Tier, part: &'static str, serving: Serving) {
        self.add(tier, part, Part::Serving(serving));
    }

    pub(crate) fn reconcile(&mut self, tier: Tier, reconciler: Reconciler) {
        self.add(tier, reconciler.name(), Part::Reconciler(reconciler));
    }

    /// Adds a task that exits soon after `stop` is cancelled.
    pub(crate) fn task(
        &mut self,
        tier: Tier,
        part: &'static str,
        stop: CancellationToken,
        task: JoinHandle<()>,
    ) {
        self.add(tier, part, Part::Task { stop, task });
    }

    pub(crate) fn is_serving(&self, name: &str) -> bool {
        self.parts.iter().any(|(_, known, part)| *known == name && matches!(part, Part::Serving(_)))
    }

    /// Takes a mounted instance out, so that it can be stopped before the process.
    pub(crate) fn take_serving(&mut self, name: &str) -> Option<Serving> {
        let is_wanted = |(_, known, part): &(_, &str, _)| *known == name && matches!(part, Part::Serving(_));
        match self.parts.remove(self.parts.iter().position(is_wanted)?) {
            (.., Part::Serving(serving)) => Some(serving),
            _ => None,
        }
    }

    fn add(&mut self, tier: Tier, name: &'static str, part: Part) {
        let index = self.parts.partition_point(|(other, ..)| *other <= tier);
        self.parts.insert(index, (tier, name, part));
    }

    /// Stops all components within `budget`.
    pub(crate) async fn drain(mut self, budget: Duration) -> Vec<Ended> {
        self.stop.cancel();
        let deadline = Instant::now() + budget;
        let mut ended = Vec::with_capacity(self.parts.len());
        while let Some((tier, name, part)) = self.parts.pop() {
            let left = deadline.saturating_duration_since(Instant::now());
            let sharing = u32::try_from(self.parts.len() + 1).unwrap_or(u32::MAX);
            // Client requests may use half the remaining time, since little work is left after them.
            let sharing = if tier == Tier::Api { sharing.min(2) } else { sharing };
            let complete = part.end(Instant::now() + left / sharing).await;
            tracing::info!(part = name, complete, "component stopped");
            ended.push(Ended { part: name, complete });
        }
        ended
    }
}

impl Drop for Lifecycle {
    /// Without a drain, tasks are aborted immediately.
    fn drop(&mut self) {
        self.stop.cancel();
        for (.., part) in &self.parts {
            if let Part::Task { task, .. } = part {
                task.abort();
            }
        }
    }
}

impl Part {
    async fn end(self, deadline: Instant) -> bool {
        match self {
            Self::Serving(serving) => serving.drain(deadline).await == Drained::Complete,
            Self::Reconciler(reconciler) => reconciler.stop(deadline).await,
            Self::Task { stop, mut task } => {
                stop.cancel();
                let ended = tokio::time::timeout_at(deadline, &mut task).await.is_ok();
                if !ended {
                    task.abort();
                }
                ended
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use parking_lot::Mutex;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn drain_stops_callers_first_and_shares_the_budget() {
        let order = Arc::new(Mutex::new(Vec::new()));
        let mut lifecycle = Lifecycle::default();
        let parts = [
            (Tier::Api, "api", 29),
            (Tier::Central, "central", 12),
            (Tier::Worker, "worker", 3600),
            (Tier::Central, "late central", 1),
        ];
        for (tier, name, takes) in parts {
            let (stop, order) = (CancellationToken::new(), Arc::clone(&order));
            let stopped = stop.clone();
            let task = tokio::spawn(async move {
                stopped.cancelled().await;
                order.lock().push(name);
                tokio::time::sleep(Duration::from_secs(takes)).await;
            });
            lifecycle.task(tier, name, stop, task);
        }
        let draining = lifecycle.draining().clone();
        let start = Instant::now();
        let ended = lifecycle.drain(Duration::from_secs(60)).await;
        assert!(draining.is_cancelled() && start.elapsed() <= Duration::from_secs(60));
        assert_eq!(*order.lock(), ["api", "worker", "late central", "central"]);
        assert_eq!(ended.iter().map(|end| end.complete).collect::<Vec<_>>(), [true, false, true, true]);
    }
}
