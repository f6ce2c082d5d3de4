//! FIFO queues by key, each with a limit on concurrent holders.
//!
//! A caller that takes its own key's turn before a shared one keeps its backlog out of the shared queue.
//!
//! Invariants: a key takes memory only while it is held or waited for. Each operation takes constant time, so clients
//! may choose the keys.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::hash::{BuildHasher as _, Hash, RandomState};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

#[derive(Debug, Default)]
pub(crate) struct Turns {
    /// By the keyed hash of the key, with the number of holders and waiters.
    queues: Mutex<HashMap<u64, (Arc<Semaphore>, usize)>>,
    hasher: RandomState,
}

/// Lets the next waiter go on when it is dropped.
#[derive(Debug)]
pub(crate) struct Turn<'t> {
    turns: &'t Turns,
    key: u64,
    permit: Option<OwnedSemaphorePermit>,
}

impl Turns {
    /// Waits until `key` has fewer than `holders` holders. A key must always come with the same number.
    pub(crate) async fn take(&self, key: impl Hash + Send, holders: usize) -> Turn<'_> {
        let key = self.hasher.hash_one(key);
        let queue = {
            let mut queues = self.queues.lock();
            let new = || (Arc::new(Semaphore::new(holders.min(Semaphore::MAX_PERMITS))), 0);
            let (queue, users) = queues.entry(key).or_insert_with(new);
            *users += 1;
            Arc::clone(queue)
        };
        // The turn exists before the wait, so that a cancelled waiter is no longer counted.
        let mut turn = Turn { turns: self, key, permit: None };
        turn.permit = queue.acquire_owned().await.ok();
        turn
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        drop(self.permit.take());
        if let Entry::Occupied(mut queue) = self.turns.queues.lock().entry(self.key) {
            queue.get_mut().1 -= 1;
            if queue.get().1 == 0 {
                queue.remove();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn keys_wait_separately_and_leave_nothing_behind() {
        let turns = Turns::default();
        let held = [turns.take("a", 2).await, turns.take("a", 2).await];
        assert!(turns.take("a", 2).now_or_never().is_none());
        assert!(turns.take("b", 2).now_or_never().is_some());
        drop(held);
        assert!(turns.take("a", 2).now_or_never().is_some());
        assert!(turns.queues.lock().is_empty());
    }
}
