//! Batches concurrent loads of zones that are not in memory yet, and concurrent updates of those that are.
//!
//! Invariants:
//! - A batch is read after all of its requests have arrived.
//! - Every request gets a result or falls back to an individual load.

use std::collections::BTreeSet;
use std::sync::Arc;

use ordain_domain::ids::ZoneId;
use ordain_runtime::sync::batcher::{Batcher, Full, Runner};
use ordain_runtime::sync::spawn::spawn_boxed;
use ordain_store::StoreError;
use tokio::sync::oneshot;

use super::load::{Loader, MAX_BATCH_SIZE, Wanted};

/// Requests beyond this limit load their zone individually.
const MAX_WAITERS: usize = 4096;
const UPDATES_PER_BATCH: usize = 64;

type LoadRequest = (ZoneId, oneshot::Sender<Result<bool, StoreError>>);

#[derive(Debug, Default)]
pub(super) struct InitialLoads(Batcher<(), LoadRequest>);

impl InitialLoads {
    /// Loads a zone as part of a batch. Returns false if it must be loaded individually.
    pub(super) async fn load(&self, loader: &Arc<Loader>, id: ZoneId) -> Result<bool, StoreError> {
        let (sender, outcome) = oneshot::channel();
        match self.0.push(&(), (id, sender), MAX_WAITERS) {
            Ok(None) => {}
            // Run in a separate task, because any waiter may be cancelled.
            Ok(Some(runner)) => drop(spawn_boxed(load_all(Arc::clone(loader), runner))),
            Err(Full) => return Ok(false),
        }
        outcome.await.unwrap_or(Ok(false))
    }
}

/// Processes batches until the queue is empty.
async fn load_all(loader: Arc<Loader>, mut runner: Runner<(), LoadRequest>) {
    while let Some(batch) = runner.next_batch(usize::MAX) {
        let is_new = |id: &ZoneId| !loader.zone_table().is_loaded(*id);
        let new: BTreeSet<ZoneId> = batch.iter().map(|(id, _)| *id).filter(is_new).collect();
        let (ids, mut loaded, mut outcome) = (Vec::from_iter(new.iter().copied()), new, Ok(()));
        for chunk in ids.chunks(MAX_BATCH_SIZE) {
            match loader.load_batch(chunk.to_vec()).await {
                Ok(others) => loaded.retain(|id| !others.contains(id)),
                Err(error) => outcome = Err(error),
            }
        }
        for (id, sender) in batch {
            // The receiver may have been dropped.
            drop(sender.send(outcome.clone().map(|()| loaded.contains(&id))));
        }
    }
}

/// The sender is signalled if the zone was updated, and dropped otherwise.
type UpdateRequest = (ZoneId, Wanted, oneshot::Sender<()>);

#[derive(Debug, Default)]
pub(super) struct UpdateLoads(Batcher<(), UpdateRequest>);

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
async fn update_all(loader: Arc<Loader>, mut runner: Runner<(), UpdateRequest>) {
    while let Some(mut batch) = runner.next_batch(UPDATES_PER_BATCH) {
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
