//! Gives idle connections back, and prefers one that falls idle to one that the server is slow to accept. Several
//! processes can then share a pooler that allows fewer connections than their pools have together.

use std::time::Duration;

use deadpool_postgres::{Connect, Object, Pool, PoolError, Status, TimeoutType};
use futures::StreamExt as _;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use ordain_runtime::sync::spawn::SpawnBoxed as _;
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};
use tokio_postgres::error::{DbError, SqlState};
use tokio_postgres::{Client, Config, Error};

use super::connect::Connector;

/// Enough for the periodic work of an idle process, which would otherwise connect again and again.
const KEPT: usize = 3;
const MAX_IDLE: Duration = Duration::from_secs(3);
const MAX_CONNECTING: usize = 4;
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
    let mut refusal = None;
    let outcome = loop {
        tokio::select! {
            biased;
            Some(outcome) = attempts.next() => match outcome {
                Err(error) if is_at_limit(&error) && pool.status().size > 0 => refusal = Some(error),
                outcome => break outcome,
            },
            () = sleep(LOOK_INTERVAL) => {
                if let Some(error) = refusal.take_if(|_| Instant::now() >= deadline) {
                    break Err(error);
                }
                // In a busy pool no connection stays idle, so a second attempt joins the queue for returned ones.
                let Status { size, max_size, .. } = pool.status();
                if attempts.is_empty() || ((1..max_size).contains(&size) && (attempts.len() < 2 || count(pool) > 0)) {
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

/// PgBouncer makes a connection wait at the limit of its pool, and has no SQLSTATE for its limit of clients.
fn is_at_limit(error: &PoolError) -> bool {
    let is_refusal = |error: &DbError| {
        *error.code() == SqlState::TOO_MANY_CONNECTIONS || error.message().contains("max_client_conn")
    };
    match error {
        PoolError::Backend(error) => error.as_db_error().is_some_and(is_refusal),
        other => matches!(other, PoolError::Timeout(TimeoutType::Create)),
    }
}

/// Opens only a few connections at a time. A pooler counts one that was given up until its turn comes.
pub(super) struct Paced(Connector, Semaphore);

impl Paced {
    pub(super) fn new(connector: Connector) -> Self {
        Self(connector, Semaphore::new(MAX_CONNECTING))
    }
}

impl Connect for Paced {
    fn connect(&self, config: &Config) -> BoxFuture<'_, Result<(Client, JoinHandle<()>), Error>> {
        let connecting = self.0.connect(config);
        Box::pin(async {
            let _permit = self.1.acquire().await;
            connecting.await
        })
    }
}

/// The number of idle connections. The pool's status would subtract the callers that wait for a new one.
fn count(pool: &Pool) -> usize {
    pool.retain(|_, _| true).retained
}
