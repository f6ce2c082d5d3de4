//! The queue in which a project's large transfers wait for SQLite's only writer.
//!
//! Large writes through the API have a queue of their own, which admits two at a time and refuses a backlog.
//!
//! Invariant: a project stores one large transfer at a time, and then pauses for as long as that took.

use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, sleep};

use crate::domain::ids::ProjectId;
use crate::store::Store;
use crate::sync::keyed_semaphore::KeyedSemaphore;
use crate::sync::spawn::spawn_boxed;

/// A transfer is large if it brings or replaces more records than this, which is about one batch of an import.
pub(super) const MAX_SMALL_RECORDS: u64 = 4000;
/// A full transfer is also large if its records have more text than this.
pub(super) const MAX_SMALL_BYTES: usize = 1 << 20;

#[derive(Debug)]
pub(super) struct LargeTransfers {
    /// `None` on PostgreSQL, where a transfer locks only its zone.
    turns: Option<KeyedSemaphore<Option<ProjectId>>>,
}

/// The right to store a large transfer. The default is for a transfer that does not queue.
#[derive(Debug, Default)]
pub(super) struct Turn(Option<OwnedSemaphorePermit>);

impl LargeTransfers {
    pub(super) fn new(store: &Store) -> Self {
        Self { turns: (!store.is_remote()).then(|| KeyedSemaphore::new(1)) }
    }

    /// Waits until `project` may store a large transfer. The workers limit how many wait.
    pub(super) async fn turn(&self, project: Option<ProjectId>) -> Turn {
        let Some(turns) = &self.turns else { return Turn::default() };
        Turn(turns.acquire(project).await)
    }
}

impl Turn {
    /// Ends the turn after a pause as long as the write that began at `started`. The caller does not wait for that.
    pub(super) fn end_after_pause(self, started: Instant) {
        let Some(permit) = self.0 else { return };
        let pause = sleep(started.elapsed());
        drop(spawn_boxed(async move {
            pause.await;
            drop(permit);
        }));
    }
}
