//! Batches concurrent updates of zones that are in memory.
//!
//! Invariants:
//! - A batch is read after all of its requests have arrived.
//! - Every request is served by its batch or falls back to an individual load.

use std::collections::BTreeSet;
use std::sync::Arc;

use tokio::sync::oneshot;

use super::load::{Loader, Wanted};
use crate::domain::ids::ZoneId;
use crate::sync::batcher::{Batcher, Runner};
use crate::sync::spawn::spawn_boxed;

/// Requests beyond this limit load their zone individually.
const MAX_WAITERS: usize = 4096;
const MAX_BATCH_SIZE: usize = 64;

/// The sender is signalled if the zone was updated, and dropped otherwise.
type Request = (ZoneId, Wanted, oneshot::Sender<()>);

#[derive(Debug, Default)]
pub(super) struct UpdateLoads(Batcher<(), Request>);

impl UpdateLoads {
    /// Updates a zone as part of a batch. Returns false if it must be loaded individually.
    pub(super) async fn load(&self, loader: &Arc<Loader>, id: ZoneId, wanted: Wanted) -> bool {
        let (sender, updated) = oneshot::channel();
        if let Ok(Some(runner)) = self.0.push(&(), (id, wanted, sender), MAX_WAITERS) {
            // Run in a separate task, because any waiter may be cancelled.
            drop(spawn_boxed(update_all(Arc::clone(loader), runner)));
        }
        updated.await.is_ok()
    }
}

/// Processes batches until the queue is empty.
async fn update_all(loader: Arc<Loader>, mut runner: Runner<(), Request>) {
    while let Some(mut batch) = runner.next_batch(MAX_BATCH_SIZE) {
        // An announcement and a poll often ask for the same version, so memory may have it by now. Such a request is
        // dropped from the batch. Its caller then finds the version, and reads nothing.
        batch.retain(|(id, wanted, _)| !loader.has(*id, wanted));
        let ids: BTreeSet<ZoneId> = batch.iter().map(|(id, ..)| *id).collect();
        let updated = loader.update_batch(ids).await.unwrap_or_else(|error| {
            tracing::debug!(%error, zones = batch.len(), "batch failed; updating its zones individually");
            BTreeSet::new()
        });
        let served = batch.into_iter().filter(|(id, ..)| updated.contains(id));
        super::freshness::wake(served.map(|(.., sender)| sender).collect());
    }
}
