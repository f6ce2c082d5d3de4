//! Limits the write transactions, so that reads find a connection while commits wait for a missing standby.
//!
//! Invariants:
//! - Once a writer has waited in vain, the next ones fail immediately until a permit is free. Otherwise they would
//!   occupy the request slots that reads need.
//! - A writer gives up early only on the server's word that a commit has long waited for a standby. A commit that is
//!   merely slow goes on, and writes resume as soon as that wait ends or another server is the primary.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use deadpool_postgres::Pool;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{sleep, timeout};

use crate::error::StoreError;

/// One in this many connections is left to readers.
const RESERVE_RATIO: usize = 4;
/// Finds a commit that has waited five seconds for a standby. Every role sees the waits of its own sessions.
const LONG_WAIT: &str = "SELECT 1 FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'SyncRep' \
                         AND query_start < clock_timestamp() - interval '5 seconds' LIMIT 1";
/// How often a writer looks for such a commit, and how long it waits for the answer.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
const NO_STANDBY: &str = "commits are waiting for a synchronous standby";

#[derive(Debug)]
pub(super) struct Writers {
    permits: Arc<Semaphore>,
    acquire_timeout: Duration,
    is_stalled: AtomicBool,
    pool: Pool,
    /// The result of the last look for a waiting commit.
    lacks_standby: AtomicBool,
}

impl Writers {
    pub(super) fn new(pool: Pool, acquire_timeout: Duration) -> Self {
        let connections = pool.status().max_size;
        let permits = Arc::new(Semaphore::new(connections - connections / RESERVE_RATIO));
        Self {
            permits,
            acquire_timeout,
            is_stalled: AtomicBool::new(false),
            pool,
            lacks_standby: AtomicBool::new(false),
        }
    }

    /// Returns the permit for one transaction.
    pub(super) async fn admit(&self) -> Result<OwnedSemaphorePermit, StoreError> {
        if self.lacks_standby.load(Ordering::Relaxed) && self.check_standby().await {
            return Err(StoreError::Unavailable { reason: NO_STANDBY.into() });
        }
        let wait =
            if self.is_stalled.load(Ordering::Relaxed) { Duration::ZERO } else { self.acquire_timeout };
        let permit = timeout(wait, Arc::clone(&self.permits).acquire_owned()).await.ok().and_then(Result::ok);
        self.is_stalled.store(permit.is_none(), Ordering::Relaxed);
        permit.ok_or_else(|| StoreError::Unavailable {
            reason: "all connections for writes are busy; commits may be waiting for a synchronous standby"
                .into(),
        })
    }

    /// Awaits a commit, unless it waits for a missing standby. Its outcome is then unknown.
    pub(super) async fn await_commit(
        &self,
        commit: impl Future<Output = Result<(), StoreError>>,
    ) -> Result<(), StoreError> {
        let missing_standby = async {
            sleep(CHECK_INTERVAL).await;
            // Boxed, because nearly every commit ends before this.
            while !Box::pin(self.check_standby()).await {
                sleep(CHECK_INTERVAL).await;
            }
        };
        tokio::select! {
            biased;
            outcome = commit => outcome,
            () = missing_standby => Err(StoreError::Unsettled { reason: NO_STANDBY.into() }),
        }
    }

    /// True if the server says that a commit has long waited for a standby.
    async fn check_standby(&self) -> bool {
        let asked = async { super::lease(&self.pool).await.ok()?.query_opt(LONG_WAIT, &[]).await.ok()? };
        let is_missing = matches!(timeout(CHECK_INTERVAL, asked).await, Ok(Some(_)));
        self.lacks_standby.store(is_missing, Ordering::Relaxed);
        is_missing
    }
}
