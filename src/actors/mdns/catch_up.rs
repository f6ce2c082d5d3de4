//! Holds the response to an update until this name server serves the change.
//!
//! Invariants:
//! - The zone's generation is read after the update has committed, so it includes the update.
//! - The updates of a zone that wait together share their reads.
//! - An update waits at most `[mdns] update_wait`, and nothing is read once no update waits.

use std::sync::Arc;
use std::time::Duration;

use ordain_domain::ids::ZoneId;
use ordain_domain::zone::generation::Generation;
use ordain_runtime::sync::backoff::Backoff;
use ordain_runtime::sync::batcher::{Batcher, Runner};
use ordain_runtime::sync::spawn::spawn_boxed;
use ordain_store::StoreError;
use ordain_store::repo::publishing;
use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};

use super::freshness::wake;
use super::load::Loader;

/// The delays between two reads, while a zone is being signed or cannot be published.
const FIRST_DELAY: Duration = Duration::from_millis(1);
const MAX_DELAY: Duration = Duration::from_millis(50);

type Waiter = oneshot::Sender<()>;

#[derive(Debug)]
pub(super) struct CatchUp {
    loader: Arc<Loader>,
    limit: Duration,
    waiters: Batcher<ZoneId, Waiter>,
}

impl CatchUp {
    pub(super) fn new(loader: Arc<Loader>, limit: Duration) -> Self {
        Self { loader, limit, waiters: Batcher::default() }
    }

    /// Waits until memory has every change that the zone had accepted before this call, or until the limit.
    pub(super) async fn wait(&self, zone: ZoneId) {
        if self.limit.is_zero() {
            return;
        }
        let (waiter, served) = oneshot::channel();
        // The listeners' permits bound the queues.
        if let Ok(Some(runner)) = self.waiters.push(&zone, waiter, usize::MAX) {
            // Run in a separate task, because any waiter may be cancelled.
            spawn_boxed(run_batches(Arc::clone(&self.loader), zone, runner));
        }
        drop(timeout(self.limit, served).await);
    }
}

async fn run_batches(loader: Arc<Loader>, zone: ZoneId, mut runner: Runner<ZoneId, Waiter>) {
    while let Some(waiters) = runner.next_batch(usize::MAX) {
        let (mut wanted, mut failure) = (None, None);
        let mut delays = Backoff::new(FIRST_DELAY, MAX_DELAY);
        while !waiters.iter().all(Waiter::is_closed) {
            match try_load(&loader, zone, &mut wanted).await {
                Ok(true) => break,
                outcome => failure = outcome.err(),
            }
            sleep(delays.next_delay()).await;
        }
        let updates = waiters.iter().filter(|waiter| waiter.is_closed()).count();
        if updates > 0 {
            tracing::warn!(
                zone_id = %zone, updates, error = failure.map(tracing::field::display),
                "answered stored updates before they were served, because [mdns] update_wait had passed"
            );
        }
        wake(waiters);
    }
}

/// Loads the zone if `wanted` is published, which the first read sets. Returns false if it must be tried again.
async fn try_load(
    loader: &Arc<Loader>,
    zone: ZoneId,
    wanted: &mut Option<Generation>,
) -> Result<bool, StoreError> {
    let found = loader.store().read(|tx| Box::pin(publishing::generations(tx, zone))).await?;
    if found.is_some_and(|(newest, published)| published < *wanted.get_or_insert(newest)) {
        return Ok(false);
    }
    loader.load_since(zone, None).await?;
    Ok(true)
}
