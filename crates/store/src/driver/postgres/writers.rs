//! Limits the write transactions, so that reads find a connection while commits wait for a missing standby.
//!
//! Invariant: once a writer has waited in vain, the next ones fail immediately until a permit is free. Otherwise they
//! would occupy the request slots that reads need.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

use crate::error::StoreError;

/// One in this many connections is left to readers.
const RESERVE_RATIO: usize = 4;

#[derive(Debug)]
pub(super) struct Writers {
    permits: Arc<Semaphore>,
    acquire_timeout: Duration,
    is_stalled: AtomicBool,
}

impl Writers {
    pub(super) fn new(connections: usize, acquire_timeout: Duration) -> Self {
        let permits = Arc::new(Semaphore::new(connections - connections / RESERVE_RATIO));
        Self { permits, acquire_timeout, is_stalled: AtomicBool::new(false) }
    }

    /// Returns the permit for one transaction.
    pub(super) async fn admit(&self) -> Result<OwnedSemaphorePermit, StoreError> {
        let wait =
            if self.is_stalled.load(Ordering::Relaxed) { Duration::ZERO } else { self.acquire_timeout };
        let permit = timeout(wait, Arc::clone(&self.permits).acquire_owned()).await.ok().and_then(Result::ok);
        self.is_stalled.store(permit.is_none(), Ordering::Relaxed);
        permit.ok_or_else(|| StoreError::Unavailable {
            reason: "all connections for writes are busy; commits may be waiting for a synchronous standby"
                .into(),
        })
    }
}
