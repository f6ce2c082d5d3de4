//! Keeps writes that wait for a lock from using up the connections of a remote database.
//!
//! A transaction that waits for a lock occupies its connection. So only a transaction with a permit may wait for long.
//! Any other gives way after [`BRIEF_WAIT`]: it rolls back, and waits for a permit without a connection. Meanwhile it
//! tries again at growing intervals, because its lock may be free long before those of the permits' holders.
//!
//! Invariants:
//! - At most a third of the connections wait for long, and one project has at most half of those.
//! - A transaction takes a permit from the start if one is free, so under light load no work is done twice.
//! - The attempts of a transaction together wait no longer than [`Connections::lock`].

use std::time::Duration;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use ordain_runtime::sync::backoff::Backoff;
use ordain_runtime::sync::fair_limit::{FairLimit, Limits, Permit, Ticket};
use ordain_runtime::telemetry::operation;
use tokio::time::{Instant, timeout};

use super::{Connections, StoreError};

/// Longer than an ordinary transaction holds a lock.
const BRIEF_WAIT: Duration = Duration::from_millis(50);
const MAX_PAUSE: Duration = Duration::from_secs(2);
/// One in this many connections may wait for long.
const WAITING_RATIO: usize = 3;

#[derive(Debug, Clone)]
pub(super) struct LockWaits {
    permits: FairLimit,
    max_wait: Duration,
}

/// The waits of one transaction, through all its attempts.
pub(super) struct LockWait<'a> {
    waits: &'a LockWaits,
    permit: Option<Permit>,
    /// The wait for a permit. It keeps its place in the queue between attempts.
    queued: Option<BoxFuture<'a, Permit>>,
    /// Set once the transaction has given way.
    deadline: Option<Instant>,
    pauses: u32,
}

impl LockWaits {
    pub(super) fn new(connections: Connections) -> Self {
        // The callers' own limits, such as the transport's permits, bound the transactions that wait.
        let limits = Limits { running: connections.pool / WAITING_RATIO, ..Limits::NONE };
        Self { permits: FairLimit::new(limits), max_wait: connections.lock }
    }

    pub(super) fn start(&self) -> LockWait<'_> {
        let permit = self.permits.admit(&projects()).ok().and_then(Ticket::try_run);
        LockWait { waits: self, permit, queued: None, deadline: None, pauses: 0 }
    }
}

impl LockWait<'_> {
    /// How long the next attempt may wait for a lock, if that is less than the session allows.
    pub(super) fn limit(&self) -> Option<Duration> {
        match self.permit {
            Some(_) => self.deadline.map(|at| at.saturating_duration_since(Instant::now())),
            None => Some(BRIEF_WAIT.min(self.waits.max_wait)),
        }
    }

    /// Waits for the next attempt after one has given way. Returns false if the time is up.
    pub(super) async fn pause(&mut self) -> bool {
        let (now, waits) = (Instant::now(), self.waits);
        let deadline = *self.deadline.get_or_insert(now + waits.max_wait.saturating_sub(BRIEF_WAIT));
        if self.permit.is_some() || now >= deadline {
            return false;
        }
        self.pauses += 1;
        let pause = Backoff::new(BRIEF_WAIT * 2, MAX_PAUSE).delay(self.pauses).min(deadline - now);
        let queued = self.queued.get_or_insert_with(|| waits.permits.take(projects(), usize::MAX).boxed());
        self.permit = timeout(pause, queued).await.ok();
        true
    }
}

/// The projects that the current task works for. The services' own work counts as one more.
fn projects() -> String {
    operation::current().1
}

/// Whether PostgreSQL has ended a statement because of `lock_timeout`.
pub(super) fn is_lock_timeout(error: &StoreError) -> bool {
    matches!(error, StoreError::Unavailable { reason } if reason.ends_with("(55P03)"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn transaction_without_a_permit_waits_briefly_until_it_gets_one_or_its_time_is_up() {
        let connections = Connections::default();
        let waits = LockWaits::new(connections);
        let mut held = Vec::from_iter((0..3).map(|_| waits.start()));
        assert!(held.iter().all(|wait| wait.limit().is_none()));

        let (begun, mut unlucky) = (Instant::now(), waits.start());
        while unlucky.pause().await {
            assert_eq!(unlucky.limit(), Some(BRIEF_WAIT));
        }
        assert_eq!(begun.elapsed() + BRIEF_WAIT, connections.lock);
        drop(unlucky);

        let mut next = waits.start();
        assert!(next.pause().await);
        held.pop();
        assert_eq!(waits.start().limit(), Some(BRIEF_WAIT), "a new transaction does not pass the queue");
        assert!(next.pause().await);
        assert!(next.limit().is_some_and(|limit| BRIEF_WAIT < limit && limit < connections.lock));
        assert!(!next.pause().await);
    }
}
