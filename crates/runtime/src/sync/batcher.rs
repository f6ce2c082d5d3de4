//! Queues callers behind a running batch, so that one task at a time serves each key.
//!
//! Invariants:
//! - A key has a queue exactly while its [`Runner`] exists, so no queued item is left without a runner.
//! - A batch starts after its items were queued.
//! - Dropping a runner early (panic, cancellation) drops the queued items, which closes their reply channels.

use std::borrow::Borrow;
use std::collections::{HashMap, VecDeque};
use std::hash::Hash;
use std::sync::Arc;

use parking_lot::Mutex;

type Queues<K, T> = Arc<Mutex<HashMap<K, VecDeque<T>>>>;

/// One FIFO queue per key. Clones share the queues.
#[derive(Debug)]
pub struct Batcher<K, T>(Queues<K, T>);

/// The queue is at capacity.
#[derive(Debug)]
pub struct Full;

/// The exclusive right to process one key's queue.
#[derive(Debug)]
pub struct Runner<K: Eq + Hash, T> {
    queues: Queues<K, T>,
    /// `None` once finished: the key may then belong to another runner.
    key: Option<K>,
}

impl<K, T> Default for Batcher<K, T> {
    fn default() -> Self {
        Self(Arc::default())
    }
}

impl<K, T> Clone for Batcher<K, T> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<K: Eq + Hash, T> Batcher<K, T> {
    /// Queues `item` unless `capacity` items already wait. Returns the runner if the key had none.
    pub fn push<Q>(&self, key: &Q, item: T, capacity: usize) -> Result<Option<Runner<K, T>>, Full>
    where
        K: Borrow<Q>,
        Q: Eq + Hash + ToOwned<Owned = K> + ?Sized,
    {
        let mut queues = self.0.lock();
        match queues.get_mut(key) {
            Some(queue) if queue.len() >= capacity => return Err(Full),
            Some(queue) => queue.push_back(item),
            None => {
                queues.insert(key.to_owned(), VecDeque::from([item]));
                return Ok(Some(Runner { queues: Arc::clone(&self.0), key: Some(key.to_owned()) }));
            }
        }
        Ok(None)
    }
}

impl<K: Eq + Hash, T> Runner<K, T> {
    /// Takes the oldest `max` items. Returns `None` and gives up the key if the queue is empty.
    pub fn next_batch(&mut self, max: usize) -> Option<Vec<T>> {
        let mut queues = self.queues.lock();
        let queue = queues.get_mut(self.key.as_ref()?)?;
        if queue.is_empty() {
            queues.remove(&self.key.take()?);
            return None;
        }
        Some(queue.drain(..queue.len().min(max)).collect())
    }

    /// The number of queued items.
    pub fn waiting(&self) -> usize {
        self.key.as_ref().and_then(|key| self.queues.lock().get(key).map(VecDeque::len)).unwrap_or(0)
    }

    /// Returns the runner if items are waiting; otherwise gives up the key.
    pub fn unless_idle(mut self) -> Option<Self> {
        self.next_batch(0).map(|_| self)
    }
}

impl<K: Eq + Hash, T> Drop for Runner<K, T> {
    fn drop(&mut self) {
        // The items are dropped after the lock is released.
        drop(self.key.take().and_then(|key| self.queues.lock().remove(&key)));
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot::{self, error::TryRecvError};

    use super::*;

    #[test]
    fn each_key_has_one_runner_and_a_bounded_queue() {
        let batcher = Batcher::default();
        let mut runner = batcher.push("a", 1, 2).unwrap().unwrap();
        assert!(batcher.push("a", 2, 2).unwrap().is_none() && batcher.push("a", 3, 2).is_err());
        assert!(batcher.push("b", 9, 2).unwrap().is_some());
        assert_eq!(runner.next_batch(1), Some(vec![1]));
        assert!(batcher.push("a", 3, 2).unwrap().is_none());
        let mut runner = runner.unless_idle().unwrap();
        assert_eq!(runner.next_batch(9), Some(vec![2, 3]));
        assert_eq!(runner.next_batch(9), None);
        let _successor = batcher.push("a", 4, 2).unwrap().unwrap();
        drop(runner);
        assert!(batcher.push("a", 5, 2).unwrap().is_none(), "a finished runner must not end its successor");
    }

    #[test]
    fn dropping_the_runner_drops_queued_items() {
        let batcher = Batcher::default();
        let (sender, mut receiver) = oneshot::channel::<()>();
        drop(batcher.push(&(), sender, 9));
        assert_eq!(receiver.try_recv(), Err(TryRecvError::Closed));
        assert!(batcher.push(&(), oneshot::channel().0, 9).unwrap().is_some());
    }
}
