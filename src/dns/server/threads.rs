//! The threads that answer UDP queries from memory, so that these never wait behind the other work of the process.
//!
//! There is one for each worker of the caller's runtime, which by default follows the CPU affinity and the container's
//! CPU limit. A runtime with a single worker gets none: a second thread on one core would only add context switches,
//! and would not follow a paused clock.
//!
//! Invariant: once the value is dropped, the threads have ended and their tasks are dropped.

use std::io;
use std::panic::AssertUnwindSafe;
use std::sync::mpsc;
use std::thread::{self, JoinHandle};

use tokio::runtime::{Builder, Handle};
use tokio_util::sync::CancellationToken;

/// The number of threads is limited because each has a few file descriptors of its own, and a socket and buffers for
/// each address.
pub(super) const MAX_THREADS: usize = 32;

#[derive(Debug, Default)]
pub(super) struct Threads {
    runtimes: Vec<Handle>,
    /// The wrapper keeps the public [`super::Server`] unwind safe.
    running: AssertUnwindSafe<Vec<JoinHandle<()>>>,
    stop: CancellationToken,
}

impl Threads {
    pub(super) fn start() -> io::Result<Self> {
        let (mut threads, current) = (Self::default(), Handle::current());
        match current.metrics().num_workers() {
            1 => threads.runtimes.push(current),
            workers => (0..workers.min(MAX_THREADS)).try_for_each(|number| threads.add(number))?,
        }
        Ok(threads)
    }

    /// Where receivers run: on each thread, or else on the caller's runtime.
    pub(super) fn runtimes(&self) -> &[Handle] {
        &self.runtimes
    }

    /// The thread builds its own runtime, because dropping one in an async context panics.
    fn add(&mut self, number: usize) -> io::Result<()> {
        let ((built, handle), stop) = (mpsc::sync_channel(1), self.stop.clone());
        let run = move || match Builder::new_current_thread().enable_all().build() {
            Ok(runtime) => {
                drop(built.send(Ok(runtime.handle().clone())));
                runtime.block_on(stop.cancelled());
            }
            Err(error) => drop(built.send(Err(error))),
        };
        self.running.push(thread::Builder::new().name(format!("dns-udp-{number}")).spawn(run)?);
        self.runtimes.push(handle.recv().map_err(io::Error::other)??);
        Ok(())
    }
}

impl Drop for Threads {
    /// Blocks while the threads finish their current batch of queries.
    fn drop(&mut self) {
        self.stop.cancel();
        for thread in self.running.drain(..) {
            // A panic on the thread has been printed.
            drop(thread.join());
        }
    }
}
