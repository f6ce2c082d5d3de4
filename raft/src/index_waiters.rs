//! Lets tasks wait for a monotonic index to reach a value.
//!
//! Invariant: waiters are woken by index, then in FIFO order, which keeps simulations deterministic.
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use tokio::sync::oneshot;

use crate::Index;

#[derive(Debug, Default)]
struct Inner {
    reached: Index,
    waiting: BTreeMap<(Index, u64), oneshot::Sender<()>>,
    last_waiter_id: u64,
}

/// Shared handle to a monotonic index and its waiters.
#[derive(Debug, Clone, Default)]
pub(crate) struct IndexWaiters(Arc<Mutex<Inner>>);

/// Guard that unregisters a waiter.
struct Registration<'a> {
    waiters: &'a IndexWaiters,
    at: (Index, u64),
}

impl Drop for Registration<'_> {
    fn drop(&mut self) {
        self.waiters.lock().waiting.remove(&self.at);
    }
}

impl IndexWaiters {
    /// Advances the index. A lower value is ignored.
    pub(crate) fn set(&self, reached: Index) {
        let mut inner = self.lock();
        if reached <= inner.reached {
            return;
        }
        inner.reached = reached;
        if inner.waiting.is_empty() {
            return;
        }
        let later = inner.waiting.split_off(&(Index(reached.0.saturating_add(1)), 0));
        let ready = std::mem::replace(&mut inner.waiting, later);
        drop(inner);
        for waiter in ready.into_values() {
            // The waiter may have cancelled.
            let _ = waiter.send(());
        }
    }

    /// Resolves once `index` is reached.
    pub(crate) async fn reached(&self, index: Index) {
        let (sender, reached) = oneshot::channel();
        let _registration = {
            let mut inner = self.lock();
            if inner.reached >= index {
                return;
            }
            inner.last_waiter_id += 1;
            let at = (index, inner.last_waiter_id);
            inner.waiting.insert(at, sender);
            Registration { waiters: self, at }
        };
        // Cannot fail: the sender stays registered until it fires.
        drop(reached.await);
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
