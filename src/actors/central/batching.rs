//! Batching of concurrent requests that are cheaper in one transaction.
//!
//! The first request for a key runs the batch. Requests that arrive during it are queued; the next batch takes up to
//! [`MAX_BATCH_SIZE`] of them in arrival order. Every request gets a result or learns that its batch was abandoned.

use std::hash::Hash;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use ordain_domain::ids::ZoneId;
use ordain_runtime::sync::batcher::{Batcher, Runner};
use ordain_runtime::sync::spawn::SpawnBoxed as _;
use ordain_runtime::telemetry::operation;
use ordain_store::StoreError;
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::time::Instant;

use super::CentralService;
use crate::transport::{Cx, Fault};

/// Keeps transactions short, so that other writers are not starved.
const MAX_BATCH_SIZE: usize = 32;
/// Small requests can be costly too, if the recordsets at their names are large.
const MAX_BATCH_TIME: Duration = Duration::from_millis(200);

/// Processes one batch. The next starts when the guard is dropped, which may be before this one has finished.
type Serve<K, T> = fn(&CentralService, K, Vec<T>, BatchGuard<K, T>) -> BoxFuture<'_, ()>;

/// The key for requests that share a transaction with those of other zones, if they can.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum ZoneQueue {
    /// The queue that every request enters first. Its batches skip locked zones.
    Shared,
    /// The requests that the shared queue has left. They wait for the zone's lock.
    Zone(ZoneId),
}

/// The queues of one kind of request, by key.
#[derive(Debug)]
pub(crate) struct Queues<K: Clone + Eq + Hash + Send + 'static, T: Send + 'static> {
    /// Names a batch in logs and metrics.
    operation: &'static str,
    serve: Serve<K, T>,
    batcher: Batcher<K, T>,
}

impl<K: Clone + Eq + Hash + Send, T: Send> Queues<K, T> {
    pub(super) fn new(operation: &'static str, serve: Serve<K, T>) -> Arc<Self> {
        Arc::new(Self { operation, serve, batcher: Batcher::default() })
    }

    /// Queues the item that `with_reply` builds, and awaits its result. Runs the batch on this task if none is running.
    pub(super) async fn call<R>(
        self: &Arc<Self>,
        central: &CentralService,
        key: K,
        with_reply: impl FnOnce(oneshot::Sender<Result<R, Fault>>) -> T,
    ) -> Result<R, Fault> {
        let (reply, outcome) = oneshot::channel();
        if let Some(guard) = self.enqueue(central, key, with_reply(reply)) {
            // Lets requests that arrived at the same time join the batch.
            tokio::task::yield_now().await;
            guard.run().await;
        }
        let lost = || Fault::unavailable("instance_lost", "the batch was abandoned").and_maybe_done();
        outcome.await.unwrap_or_else(|_| Err(lost()))
    }

    /// Queues `item`, and spawns the batch if none is running.
    pub(super) fn spawn(self: &Arc<Self>, central: &CentralService, key: K, item: T) {
        drop(self.enqueue(central, key, item));
    }

    fn enqueue(self: &Arc<Self>, central: &CentralService, key: K, item: T) -> Option<BatchGuard<K, T>> {
        // The transport's permits bound the queues.
        let runner = self.batcher.push(&key, item, usize::MAX).ok()??;
        Some(BatchGuard { central: central.clone(), queues: Arc::clone(self), key, runner: Some(runner) })
    }
}

/// Holds back a key's next batch. Dropping it spawns that batch if requests are waiting.
pub(super) struct BatchGuard<K: Clone + Eq + Hash + Send + 'static, T: Send + 'static> {
    central: CentralService,
    queues: Arc<Queues<K, T>>,
    key: K,
    runner: Option<Runner<K, T>>,
}

impl<K: Clone + Eq + Hash + Send, T: Send> BatchGuard<K, T> {
    async fn run(mut self) {
        let Some(batch) = self.runner.as_mut().and_then(|runner| runner.next_batch(MAX_BATCH_SIZE)) else {
            return;
        };
        let central = self.central.clone();
        let Queues { operation: name, serve, .. } = *self.queues;
        // `serve` is called inside the scope, because it may name the projects before it returns its future.
        let work = async { serve(&central, self.key.clone(), batch, self).await };
        operation::scope(name, None, work).await;
    }
}

impl<K: Clone + Eq + Hash + Send, T: Send> Drop for BatchGuard<K, T> {
    fn drop(&mut self) {
        // Without a runtime the runner is dropped, and the queued requests fail as `instance_lost`.
        if let Some(runner) = self.runner.take().and_then(Runner::unless_idle)
            && let Ok(runtime) = Handle::try_current()
        {
            // Build the guard inside the task: a closing runtime drops the task, and a dropped guard respawns.
            let (central, queues, key) = (self.central.clone(), Arc::clone(&self.queues), self.key.clone());
            let next = async move { Self { central, queues, key, runner: Some(runner) }.run().await };
            drop(runtime.spawn_boxed(next));
        }
    }
}

impl CentralService {
    /// The time from which a batch that starts now leaves its remaining requests to other transactions.
    ///
    /// SQLite has one writer, so a long batch delays every other write. A remote database gets no limit (`None`). There a
    /// batch delays only the zones that it has locked, and a slow batch more likely means that the database is busy.
    pub(super) fn batch_end(&self) -> Option<Instant> {
        (!self.store.is_remote()).then(|| Instant::now() + MAX_BATCH_TIME)
    }
}

/// Whether the time of [`CentralService::batch_end`] has come.
pub(super) fn has_ended(end: Option<Instant>) -> bool {
    end.is_some_and(|end| Instant::now() >= end)
}

/// Splits a batch transaction's result per request. `None` or a missing entry means: retry it individually.
pub(super) fn split_results<'a, T>(
    done: Result<Vec<Option<T>>, StoreError>,
    requests: impl ExactSizeIterator<Item = &'a Cx>,
) -> Vec<Option<Result<T, Fault>>> {
    match done {
        Ok(done) => done.into_iter().map(|done| done.map(Ok)).collect(),
        Err(error @ (StoreError::Unavailable { .. } | StoreError::Unsettled { .. })) => {
            let fault = Fault::from(error);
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
