//! The executor of a service: an arbiter thread for its actor and the shared runtime for its handlers.
//!
//! Invariants: nothing here starts its own thread or clock, so a paused current-thread runtime controls a whole
//! deployment.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use actix_rt::{ArbiterHandle, System};
use tokio::runtime::Handle;

/// An executor: the arbiters that run actors and the runtime that runs handlers. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Executor {
    runtime: Handle,
    arbiters: Arc<[ArbiterHandle]>,
    /// Round-robin cursor, shared by all clones.
    cursor: Arc<AtomicUsize>,
}

/// There is no running actix system or tokio runtime.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("not inside a running actix system on a tokio runtime")]
pub struct NoSystem;

impl Executor {
    /// Actors are assigned round-robin to `arbiters`, which must not be empty. Handlers run on `runtime`.
    #[must_use]
    pub fn new(runtime: Handle, arbiters: Vec<ArbiterHandle>) -> Self {
        Self { runtime, arbiters: arbiters.into(), cursor: Arc::default() }
    }

    /// Uses the current runtime and the current system's arbiter.
    ///
    /// # Errors
    /// If called outside an actix system or a tokio runtime.
    pub fn current() -> Result<Self, NoSystem> {
        let runtime = Handle::try_current().map_err(|_| NoSystem)?;
        let system = System::try_current().ok_or(NoSystem)?;
        Ok(Self::new(runtime, vec![system.arbiter().clone()]))
    }

    /// The runtime that handlers run on.
    #[must_use]
    pub const fn runtime(&self) -> &Handle {
        &self.runtime
    }

    /// Runs `work` on the next live arbiter. Returns false if all have stopped.
    pub(super) fn spawn_fn(&self, work: impl Fn() + Clone + Send + 'static) -> bool {
        let number = self.arbiters.len();
        let first = self.cursor.fetch_add(1, Ordering::Relaxed) % number.max(1);
        self.arbiters.iter().cycle().skip(first).take(number).any(|arbiter| arbiter.spawn_fn(work.clone()))
    }
}

/// Runs `work` to completion in a new single-threaded actix system with a paused clock. The clock jumps forward
/// whenever all tasks are idle.
///
/// # Panics
/// If the runtime cannot be built.
#[cfg(feature = "testing")]
#[expect(clippy::expect_used, reason = "a test cannot continue without a runtime")]
pub fn run_paused<F: Future>(work: F) -> F::Output {
    System::with_tokio_rt(|| {
        tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .start_paused(true)
            .build()
            .expect("a runtime can be built")
    })
    .block_on(work)
}

/// Runs `work` to completion in a new actix system, on a multi-thread runtime in real time.
///
/// # Panics
/// If the runtime cannot be built.
#[cfg(feature = "testing")]
#[expect(clippy::expect_used, reason = "a test cannot continue without a runtime")]
pub fn run_threaded<F: Future>(work: F) -> F::Output {
    System::with_tokio_rt(|| {
        tokio::runtime::Builder::new_multi_thread()
            .worker_threads(2)
            .enable_all()
            .build()
            .expect("a runtime can be built")
    })
    .block_on(work)
}
