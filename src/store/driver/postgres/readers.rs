//! Connections that many share to read a few rows.
//!
//! A statement that needs no transaction is sent behind those of others without waiting for their answers. So a database that has
//! much to answer goes from one to the next instead of waking a process for each.
//!
//! Invariants: only statements that read a few rows by their keys come here, since nobody is answered before those that were first;
//! a connection that was closed is replaced.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use deadpool_postgres::{Object, Pool};
use tokio::sync::Mutex;

use super::connect::by_keys;
use super::failure;
use crate::store::driver::Mode;
use crate::store::error::StoreError;

/// Of so many connections one is shared.
const ONE_OF: usize = 8;

/// The shared connections.
#[derive(Debug)]
pub(super) struct Readers {
    pool: Pool,
    shared: Vec<Mutex<Option<Arc<Object>>>>,
    turn: AtomicUsize,
}

impl Readers {
    /// How many of a process's connections are shared; none if it has few.
    pub(super) const fn among(connections: usize) -> usize {
        connections / ONE_OF
    }

    /// All connections of this pool, which nobody else takes from.
    pub(super) fn new(pool: Pool) -> Self {
        let shared = (0..pool.status().max_size).map(|_| Mutex::default()).collect();
        Self { pool, shared, turn: AtomicUsize::new(0) }
    }

    /// The first that nobody uses, whose server has all it needs in the processor's cache, or else each in turn; `None` if there are none.
    pub(super) async fn next(&self) -> Result<Option<Arc<Object>>, StoreError> {
        let unused = self.shared.iter().position(|place| {
            place.try_lock().is_ok_and(|place| place.as_ref().is_none_or(|open| Arc::strong_count(open) == 1))
        });
        let turn = unused.unwrap_or_else(|| self.turn.fetch_add(1, Ordering::Relaxed));
        let Some(place) = turn.checked_rem(self.shared.len()).and_then(|at| self.shared.get(at)) else {
            return Ok(None);
        };
        let mut place = place.lock().await;
        if let Some(open) = place.as_ref().filter(|connection| !connection.is_closed()) {
            return Ok(Some(Arc::clone(open)));
        }
        // The pool finds a closed one out when it is back.
        drop(place.take());
        let opened = Arc::new(super::lease(&self.pool).await?);
        opened.batch_execute(by_keys!("SET")).await.map_err(|error| failure::read(&error, Mode::Read))?;
        *place = Some(Arc::clone(&opened));
        Ok(Some(opened))
    }
}
