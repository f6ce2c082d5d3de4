//! Gives idle connections back, and prefers one that falls idle to one that the server is slow to accept. Several
//! processes can then share a pooler that allows fewer connections than their pools have together.

use std::time::Duration;

use deadpool_postgres::{Object, Pool, PoolError, Status};
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use tokio::runtime::Handle;
use tokio::time::{Instant, sleep};
use tokio_postgres::error::SqlState;

use crate::sync::spawn::SpawnBoxed as _;

/// Enough for the periodic work of an idle process, which would otherwise connect again and again.
const KEPT: usize = 3;
const MAX_IDLE: Duration = Duration::from_secs(3);
const CLOSE_INTERVAL: Duration = Duration::from_secs(1);
/// How often a caller that waits for a new connection looks for an idle one.
const LOOK_INTERVAL: Duration = Duration::from_millis(200);

/// Closes the pool's spare connections until the pool is dropped.
pub(super) fn close_spare(pool: &Pool, runtime: &Handle) {
    let pool = pool.weak();
    runtime.spawn_boxed(async move {
        loop {
            sleep(CLOSE_INTERVAL).await;
            let Some(pool) = pool.upgrade() else { return };
            // The connections that were returned first come first.
            let mut spare = count(&pool).saturating_sub(KEPT);
            drop(pool.retain(|_, metrics| {
                let closes = spare > 0 && metrics.last_used() >= MAX_IDLE;
                spare -= usize::from(closes);
                !closes
            }));
        }
    });
}

/// Like [`Pool::get`], which would wait for a new connection even while others fall idle, and fail at the server's limit.
pub(super) async fn get(pool: &Pool) -> Result<Object, PoolError> {
    let deadline = Instant::now() + pool.timeouts().wait.unwrap_or_default();
    let attempt = |pool: Pool| async move { pool.get().await };
    let mut attempts = FuturesUnordered::from_iter([attempt(pool.clone())]);
    let outcome = loop {
        tokio::select! {
            biased;
            Some(outcome) = attempts.next() => {
                let can_wait = || pool.status().size > 0 && Instant::now() < deadline;
                if !outcome.as_ref().is_err_and(|error| is_at_limit(error) && can_wait()) {
                    break outcome;
                }
            }
            () = sleep(LOOK_INTERVAL) => {
                let Status { size, max_size, .. } = pool.status();
                let is_last = attempts.is_empty() && Instant::now() >= deadline;
                if is_last || (size < max_size && count(pool) > 0) {
                    attempts.push(attempt(pool.clone()));
                }
            }
        }
    };
    if !attempts.is_empty() {
        // They keep their slots, so that the server never sees more connections than the pool's size.
        Handle::current().spawn_boxed(attempts.for_each(async |spare| drop(spare)));
    }
    outcome
}

fn is_at_limit(error: &PoolError) -> bool {
    matches!(error, PoolError::Backend(error) if error.code() == Some(&SqlState::TOO_MANY_CONNECTIONS))
}

/// The number of idle connections. The pool's status would subtract the callers that wait for a new one.
fn count(pool: &Pool) -> usize {
    pool.retain(|_, _| true).retained
}
