//! Zones that are not in memory yet: those that are wanted at the same time are read together.
//!
//! Invariants: a zone is read after everybody has come that it is read for; whoever waits is answered, or told to load it alone.

use std::collections::BTreeSet;
use std::sync::Arc;

use tokio::sync::oneshot;

use super::load::{Loader, TOGETHER};
use crate::domain::ids::ZoneId;
use crate::store::StoreError;
use crate::sync::batcher::{Batcher, Full, Runner};

/// Who may wait at once; more load theirs by themselves.
const MOST_WAITING: usize = 4096;

/// A zone, and where it is said whether it was loaded.
type Waiting = (ZoneId, oneshot::Sender<Result<bool, StoreError>>);

/// The line of those who want one.
#[derive(Debug, Default)]
pub(super) struct Newcomers(Batcher<(), Waiting>);

impl Newcomers {
    /// Loads a zone together with others. False if it has to be loaded by itself.
    pub(super) async fn load(&self, loader: &Arc<Loader>, id: ZoneId) -> Result<bool, StoreError> {
        let (to, outcome) = oneshot::channel();
        match self.0.push(&(), (id, to), MOST_WAITING) {
            Ok(None) => {}
            // A task of its own, since any of those who wait may go away.
            Ok(Some(runner)) => drop(tokio::spawn(load_all(Arc::clone(loader), runner))),
            Err(Full) => return Ok(false),
        }
        outcome.await.unwrap_or(Ok(false))
    }
}

/// Loads zones until nobody waits for any.
async fn load_all(loader: Arc<Loader>, mut runner: Runner<(), Waiting>) {
    while let Some(waiting) = runner.next_batch(usize::MAX) {
        let is_new = |id: &ZoneId| loader.catalog().zone(*id).is_none();
        let new: BTreeSet<ZoneId> = waiting.iter().map(|(id, _)| *id).filter(is_new).collect();
        let (ids, mut loaded, mut outcome) = (Vec::from_iter(new.iter().copied()), new, Ok(()));
        for some in ids.chunks(TOGETHER) {
            match loader.load_batch(some.to_vec()).await {
                Ok(others) => loaded.retain(|id| !others.contains(id)),
                Err(error) => outcome = Err(error),
            }
        }
        for (id, to) in waiting {
            // Whoever went away does not want it.
            drop(to.send(outcome.clone().map(|()| loaded.contains(&id))));
        }
    }
}
