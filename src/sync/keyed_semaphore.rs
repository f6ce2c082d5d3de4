//! A semaphore with a separate limit per key, so that one key's backlog does not delay the others.
//!
//! Invariants: idle keys are evicted on the next acquisition.

use std::collections::HashMap;
use std::hash::Hash;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

#[derive(Debug)]
pub(crate) struct KeyedSemaphore<K> {
    permits_per_key: usize,
    semaphores: Mutex<HashMap<K, Arc<Semaphore>>>,
}

impl<K: Eq + Hash> KeyedSemaphore<K> {
    /// Allows `permits_per_key` concurrent holders per key (at least one).
    pub(crate) fn new(permits_per_key: usize) -> Self {
        Self {
            permits_per_key: permits_per_key.clamp(1, Semaphore::MAX_PERMITS),
            semaphores: Mutex::default(),
        }
    }

    /// Waits for a permit for `key`.
    pub(crate) async fn acquire(&self, key: K) -> Option<OwnedSemaphorePermit> {
        // Cannot fail: the semaphores are never closed.
        self.semaphore_for(key).acquire_owned().await.ok()
    }

    /// Returns a permit for `key` if one is available.
    pub(crate) fn try_acquire(&self, key: K) -> Option<OwnedSemaphorePermit> {
        self.semaphore_for(key).try_acquire_owned().ok()
    }

    fn semaphore_for(&self, key: K) -> Arc<Semaphore> {
        let mut semaphores = self.semaphores.lock();
        semaphores.retain(|_, semaphore| Arc::strong_count(semaphore) > 1);
        Arc::clone(semaphores.entry(key).or_insert_with(|| Arc::new(Semaphore::new(self.permits_per_key))))
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn permits_are_limited_per_key() {
        let permits = KeyedSemaphore::new(2);
        let held = [permits.acquire("a").await, permits.acquire("a").await];
        assert!(permits.acquire("a").now_or_never().is_none() && permits.try_acquire("a").is_none());
        assert!(permits.try_acquire("b").is_some());
        assert!(permits.acquire("b").now_or_never().is_some());
        drop(held);
        assert!(permits.acquire("a").now_or_never().is_some());
        assert!(permits.acquire("c").now_or_never().is_some());
        assert_eq!(permits.semaphores.lock().len(), 1, "idle keys are evicted");
    }
}
