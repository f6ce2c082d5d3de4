//! Batching of concurrent requests that are cheaper in one transaction.
//!
//! The first request for a key runs the batch. Requests that arrive during it are queued; the next batch takes up to
//! [`MAX_BATCH_SIZE`] of them in arrival order. Every request gets a result or learns that its batch was abandoned.

use std::fmt;
use std::hash::Hash;
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::CentralService;
use super::error::CentralError;
use crate::store::StoreError;
use crate::sync::batcher::{Batcher, Runner};
use crate::sync::spawn::SpawnBoxed as _;
use crate::telemetry::operation;
use crate::transport::{Cx, Fault};

/// Keeps transactions short, so that other writers are not starved.
const MAX_BATCH_SIZE: usize = 32;
/// Small requests can be costly too, if the recordsets at their names are large.
const MAX_BATCH_TIME: Duration = Duration::from_millis(200);

/// Identifies a queue and processes its batches.
pub(super) trait BatchKey: Clone + Eq + Hash + fmt::Debug + Send + Sync + 'static {
    /// A queued request with its reply channel.
    type Item: fmt::Debug + Send + 'static;

    /// Names a batch in logs and metrics.
    const OPERATION: &'static str;

    /// The queues of this kind.
    fn queues(central: &CentralService) -> &Queues<Self>;

    /// Processes one batch. The next starts when `guard` is dropped, which may be before this one has finished.
    fn serve(
        self,
        central: &CentralService,
        batch: Vec<Self::Item>,
        guard: BatchGuard<Self>,
    ) -> BoxFuture<'_, ()>;
}

pub(super) type Queues<K> = Batcher<K, <K as BatchKey>::Item>;

/// Holds back a key's next batch. Dropping it spawns that batch if requests are waiting.
#[derive(Debug)]
pub(super) struct BatchGuard<K: BatchKey> {
    central: CentralService,
    key: K,
    runner: Option<Runner<K, K::Item>>,
}

impl<K: BatchKey> BatchGuard<K> {
    async fn run(mut self) {
        let Some(batch) = self.runner.as_mut().and_then(|runner| runner.next_batch(MAX_BATCH_SIZE)) else {
            return;
        };
        let central = self.central.clone();
        // `serve` is called inside the scope, because it may name the projects before it returns its future.
        let work = async { self.key.clone().serve(&central, batch, self).await };
        operation::scope(K::OPERATION, None, work).await;
    }
}

impl<K: BatchKey> Drop for BatchGuard<K> {
    fn drop(&mut self) {
        // Without a runtime the runner is dropped, and the queued requests fail as `instance_lost`.
        if let Some(runner) = self.runner.take().and_then(Runner::unless_idle)
            && let Ok(runtime) = Handle::try_current()
        {
            // Build the guard inside the task: a closing runtime drops the task, and a dropped guard respawns.
            let (central, key) = (self.central.clone(), self.key.clone());
            drop(runtime.spawn_boxed(async move { Self { central, key, runner: Some(runner) }.run().await }));
        }
    }
}

impl CentralService {
    /// Queues `item`, and runs the batch on this task if none is running.
    pub(super) async fn run_batched<K: BatchKey>(&self, key: K, item: K::Item) {
        if let Some(guard) = self.enqueue(key, item) {
            // Lets requests that arrived at the same time join the batch.
            tokio::task::yield_now().await;
            guard.run().await;
        }
    }

    /// Queues `item`, and spawns the batch if none is running.
    pub(super) fn spawn_batched<K: BatchKey>(&self, key: K, item: K::Item) {
        drop(self.enqueue(key, item));
    }

    /// The time from which a batch that starts now leaves its remaining requests to other transactions. `None` with a
    /// remote database, where it holds up only its own zones, and is more likely slow for the database's load.
    pub(super) fn batch_end(&self) -> Option<Instant> {
        (!self.store.is_remote()).then(|| Instant::now() + MAX_BATCH_TIME)
    }

    fn enqueue<K: BatchKey>(&self, key: K, item: K::Item) -> Option<BatchGuard<K>> {
        // The transport's permits bound the queues.
        let runner = K::queues(self).push(&key, item, usize::MAX).ok()??;
        Some(BatchGuard { central: self.clone(), key, runner: Some(runner) })
    }
}

/// Whether the time of [`CentralService::batch_end`] has come.
pub(super) fn has_ended(end: Option<Instant>) -> bool {
    end.is_some_and(|end| Instant::now() >= end)
}

/// Awaits the result of a queued request.
pub(super) async fn outcome<T>(outcome: oneshot::Receiver<Result<T, Fault>>) -> Result<T, Fault> {
    let lost = || Fault::unavailable("instance_lost", "the batch was abandoned").and_maybe_done();
    outcome.await.unwrap_or_else(|_| Err(lost()))
}

/// Splits a batch transaction's result per request. `None` or a missing entry means: retry it individually.
pub(super) fn split_results<'a, T>(
    done: Result<Vec<Option<T>>, StoreError>,
    requests: impl ExactSizeIterator<Item = &'a Cx>,
) -> Vec<Option<Result<T, Fault>>> {
    match done {
        Ok(done) => done.into_iter().map(|done| done.map(Ok)).collect(),
        Err(error @ (StoreError::Unavailable { .. } | StoreError::Unsettled { .. })) => {
            let fault = Fault::from(CentralError::Store(error));
            // With an idempotency key, the individual retry finds out whether the commit succeeded.
            let can_resolve = |cx: &Cx| fault.maybe_done && cx.once.is_some();
            requests.map(|cx| (!can_resolve(cx)).then(|| Err(fault.clone()))).collect()
        }
        Err(error) => {
            tracing::debug!(%error, changes = requests.len(), "batch failed; retrying its requests individually");
            Vec::new()
        }
    }
}
