//! Admission control: limits concurrent handlers and how long messages wait for a permit.
//!
//! The actix mailbox bounds neither, because the actor spawns each handler and takes the next message.
//!
//! Invariants: every queue has a capacity and a timeout. A message that waits too long fails with `Overloaded`.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use crate::transport::context::Cx;
use crate::transport::fault::Fault;

/// The capacity and timeout of a queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct QueueLimits {
    /// Maximum number of queued messages.
    pub capacity: usize,
    /// Maximum time that a message may stay queued.
    pub patience: Duration,
}

/// Permission to run one handler.
pub(in crate::transport) type Permit = OwnedSemaphorePermit;

/// The handler semaphore of one instance.
#[derive(Debug)]
pub(in crate::transport) struct Admission {
    permits: Arc<Semaphore>,
    max_wait: Duration,
    service: &'static str,
}

impl Admission {
    pub(in crate::transport) fn new(service: &'static str, permits: usize, max_wait: Duration) -> Self {
        Self { permits: Arc::new(Semaphore::new(permits)), max_wait, service }
    }

    pub(in crate::transport) fn try_enter(&self) -> Option<Permit> {
        Arc::clone(&self.permits).try_acquire_owned().ok()
    }

    /// Waits for a permit until the queue timeout, counted from `accepted`, or the request's deadline.
    pub(in crate::transport) async fn enter(&self, cx: &Cx, accepted: Instant) -> Result<Permit, Fault> {
        let limit = accepted + self.max_wait;
        let permits = Arc::clone(&self.permits);
        match tokio::time::timeout_at(limit.min(cx.deadline), permits.acquire_owned()).await {
            Ok(Ok(permit)) => Ok(permit),
            Ok(Err(_)) | Err(_) if cx.is_expired() => Err(Fault::expired()),
            Ok(Err(_)) | Err(_) => Err(Fault::overloaded(self.service)),
        }
    }
}
