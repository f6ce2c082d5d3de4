//! The threads that answer UDP queries from memory, so that these never wait behind the other work of the process.
//!
//! Each address has one for each worker of the caller's runtime, which by default follows the CPU affinity and the
//! container's CPU limit. A thread blocks in its socket, which saves a reactor's system call and scheduling at each
//! wake-up. A single-threaded runtime gets tasks instead, because a thread would not follow its paused clock.
//!
//! Invariant: once the value is dropped, the threads have ended and their receivers are dropped.

use std::io;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::thread::{self, JoinHandle};

use ordain_runtime::sync::spawn::SpawnBoxed as _;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::datagrams::Datagrams;
use super::udp::Receiver;

/// The number of threads for each address is limited because each has a socket and buffers of its own.
pub(super) const MAX_THREADS: usize = 32;

#[derive(Debug, Default)]
pub(super) struct Threads {
    /// The wrapper keeps the public [`super::Server`] unwind safe.
    running: AssertUnwindSafe<Vec<(Arc<Datagrams>, JoinHandle<()>)>>,
}

impl Threads {
    pub(super) fn receivers_per_address() -> usize {
        Handle::current().metrics().num_workers().min(MAX_THREADS)
    }

    /// Runs a receiver, which `tasks` waits for. A thread ends with [`Self::stop`], and a task with `stop`.
    pub(super) fn start(
        &mut self,
        receiver: Receiver,
        tasks: &TaskTracker,
        stop: &CancellationToken,
    ) -> io::Result<()> {
        if Handle::current().runtime_flavor() == RuntimeFlavor::CurrentThread {
            tasks.spawn_boxed(receiver.into_task(stop.clone())?);
            return Ok(());
        }
        let socket = Arc::clone(&receiver.socket);
        let token = tasks.token();
        let builder = thread::Builder::new().name(format!("dns-udp-{}", receiver.thread));
        let thread = builder.spawn(move || {
            receiver.run_blocking();
            drop(token);
        })?;
        self.running.push((socket, thread));
        Ok(())
    }

    /// Makes each thread end after its current batch of queries.
    pub(super) fn stop(&self) {
        for (socket, _) in self.running.iter() {
            socket.stop_receiving();
        }
    }
}

impl Drop for Threads {
    /// Blocks while the threads finish their current batch of queries.
    fn drop(&mut self) {
        self.stop();
        for (_, thread) in self.running.drain(..) {
            // A panic on the thread has been printed.
            drop(thread.join());
        }
    }
}
