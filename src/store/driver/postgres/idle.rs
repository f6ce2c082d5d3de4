//! Gives idle connections back, and prefers one that falls idle to one that the server is slow to accept. Several
//! processes can then share a pooler that allows fewer connections than their pools have together.

use std::time::Duration;

use deadpool_postgres::{Object, Pool, PoolError};
use tokio::runtime::Handle;
use tokio::time::sleep;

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

/// Like [`Pool::get`], which would wait for a new connection even while others fall idle.
pub(super) async fn get(pool: &Pool) -> Result<Object, PoolError> {
    let returned = async {
        loop {
            sleep(LOOK_INTERVAL).await;
            if count(pool) > 0 {
                return pool.get().await;
            }
        }
    };
    tokio::select! {
        biased;
        first = pool.get() => first,
        returned = returned => returned,
    }
}

/// The number of idle connections. The pool's status would subtract the callers that wait for a new one.
fn count(pool: &Pool) -> usize {
    pool.retain(|_, _| true).retained
}
