//! Places of which each party has only so many, so that nobody waits for all that another one has ordered.
//!
//! Invariants: who has nothing under way takes no memory.

use std::collections::HashMap;
use std::hash::Hash;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The places of all parties.
#[derive(Debug)]
pub(crate) struct Places<K> {
    each: usize,
    taken: Mutex<HashMap<K, Arc<Semaphore>>>,
}

impl<K: Eq + Hash> Places<K> {
    /// So many for each, one at least.
    pub(crate) fn of_each(each: usize) -> Self {
        Self { each: each.clamp(1, Semaphore::MAX_PERMITS), taken: Mutex::default() }
    }

    /// Waits until one of a party's places is free.
    pub(crate) async fn take(&self, whose: K) -> Option<OwnedSemaphorePermit> {
        // They are never closed.
        self.of(whose).acquire_owned().await.ok()
    }

    /// One of a party's places, if one is free.
    pub(crate) fn take_free(&self, whose: K) -> Option<OwnedSemaphorePermit> {
        self.of(whose).try_acquire_owned().ok()
    }

    fn of(&self, whose: K) -> Arc<Semaphore> {
        let mut taken = self.taken.lock();
        taken.retain(|_, places| Arc::strong_count(places) > 1);
        Arc::clone(taken.entry(whose).or_insert_with(|| Arc::new(Semaphore::new(self.each))))
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn nobody_takes_more_than_his_own() {
        let places = Places::of_each(2);
        let held = [places.take("a").await, places.take("a").await];
        assert!(places.take("a").now_or_never().is_none() && places.take_free("a").is_none());
        assert!(places.take_free("b").is_some());
        assert!(places.take("b").now_or_never().is_some());
        drop(held);
        assert!(places.take("a").now_or_never().is_some());
        assert!(places.take("c").now_or_never().is_some());
        assert_eq!(places.taken.lock().len(), 1, "the others are forgotten");
    }
}
