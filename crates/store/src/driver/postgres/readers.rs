//! Shared connections for small reads.
//!
//! Statements that need no transaction are pipelined behind those of other callers. A busy server then runs them back
//! to back instead of waking one backend process for each.
//!
//! Invariants:
//! - Only reads of a few rows by key use these connections, because a slow statement delays all those behind it.
//! - A closed or expired connection is replaced.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use deadpool_postgres::{Object, Pool};
use tokio::sync::Mutex;

use super::connect::by_keys;
use super::expiry::Expiry;
use super::failure;
use crate::driver::Mode;
use crate::error::StoreError;

/// One in this many pool connections is shared.
const SHARE_RATIO: usize = 8;

#[derive(Debug)]
pub(super) struct Readers {
    pool: Pool,
    shared: Vec<Mutex<Option<Arc<Object>>>>,
    cursor: AtomicUsize,
    expiry: Arc<Expiry>,
}

impl Readers {
    /// The number of connections to share. Zero for small pools.
    pub(super) const fn shared_count(connections: usize) -> usize {
        connections / SHARE_RATIO
    }

    /// Takes exclusive use of all connections of `pool`.
    pub(super) fn new(pool: Pool, expiry: Arc<Expiry>) -> Self {
        let shared = (0..pool.status().max_size).map(|_| Mutex::default()).collect();
        Self { pool, shared, cursor: AtomicUsize::new(0), expiry }
    }

    /// Returns the first idle connection, whose backend is likely to have a warm CPU cache. Uses round-robin if all are
    /// busy. Returns `None` if no connections are shared.
    pub(super) async fn next(&self) -> Result<Option<Arc<Object>>, StoreError> {
        let unused = self.shared.iter().position(|slot| {
            slot.try_lock().is_ok_and(|slot| slot.as_ref().is_none_or(|open| Arc::strong_count(open) == 1))
        });
        let cursor = unused.unwrap_or_else(|| self.cursor.fetch_add(1, Ordering::Relaxed));
        let Some(slot) = cursor.checked_rem(self.shared.len()).and_then(|at| self.shared.get(at)) else {
            return Ok(None);
        };
        let mut slot = slot.lock().await;
        let is_usable = |open: &&Arc<Object>| {
            !open.is_closed() && !self.expiry.has_expired(Object::metrics(open).created)
        };
        if let Some(open) = slot.as_ref().filter(is_usable) {
            return Ok(Some(Arc::clone(open)));
        }
        // The pool discards such a connection once it is returned.
        drop(slot.take());
        // No other connection of this pool will be returned, so there is none to wait for.
        let opened = Arc::new(self.pool.get().await.map_err(|error| failure::pool(&error))?);
        opened.batch_execute(by_keys!("SET")).await.map_err(|error| failure::read(&error, Mode::Read))?;
        *slot = Some(Arc::clone(&opened));
        Ok(Some(opened))
    }
}
