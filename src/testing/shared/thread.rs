//! The thread that owns the [`World`] of a shared world, and runs the calls of all its handles concurrently.
//!
//! Invariants:
//! - Nothing runs on a caller's runtime, so the world outlives the test that has started it.
//! - A call that has begun is completed even if its caller gives up.

use std::panic::{AssertUnwindSafe, Location, resume_unwind};
use std::thread::{self, JoinHandle};

use futures::future::{BoxFuture, LocalBoxFuture};
use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};
use tokio::runtime::Handle;
use tokio::sync::{RwLock, mpsc, oneshot};

use crate::testing::{Failure, World, WorldError};

pub(super) const STOPPED: &str = "the world has stopped";
const MAX_QUEUED_CALLS: usize = 64;

/// Calls return this instead of being `async fn`, which cannot know the line of its caller.
pub(super) type Call<T> = BoxFuture<'static, Result<T, WorldError>>;

/// Empty before the start, and after a restart that failed.
pub(super) type Slot = RwLock<Option<World>>;

type Job = Box<dyn for<'s> FnOnce(&'s Slot) -> LocalBoxFuture<'s, ()> + Send>;

#[derive(Debug)]
pub(super) struct WorldThread {
    pub(super) runtime: Handle,
    jobs: mpsc::Sender<Job>,
    running: Option<(oneshot::Sender<()>, JoinHandle<()>)>,
}

impl WorldThread {
    pub(super) fn spawn() -> Result<Self, Failure> {
        let (jobs, queued) = mpsc::channel(MAX_QUEUED_CALLS);
        let (stop, stopped) = oneshot::channel();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let shared = runtime.handle().clone();
        let builder = thread::Builder::new().name("ordain-shared".into());
        let handle = builder.spawn(move || runtime.block_on(serve(queued, stopped)))?;
        Ok(Self { runtime: shared, jobs, running: Some((stop, handle)) })
    }

    /// Runs `work` on the thread. Its panic becomes a panic of the caller.
    pub(super) fn call<T: Send + 'static>(
        &self,
        caller: &'static Location<'static>,
        work: impl AsyncFnOnce(&Slot) -> Result<T, Failure> + Send + 'static,
    ) -> Call<T> {
        let (done, outcome) = oneshot::channel();
        let job: Job = Box::new(move |slot| {
            Box::pin(async move {
                let work = async move { work(slot).await.map_err(WorldError::from) };
                drop(done.send(AssertUnwindSafe(work).catch_unwind().await));
            })
        });
        let jobs = self.jobs.clone();
        Box::pin(async move {
            // A job that cannot be sent is dropped, which closes `outcome`.
            drop(jobs.send(job).await);
            match outcome.await {
                Ok(Ok(result)) => result.map_err(|error| error.at(caller)),
                Ok(Err(panic)) => resume_unwind(panic),
                Err(_closed) => Err(WorldError::new(STOPPED).at(caller)),
            }
        })
    }
}

async fn serve(mut queued: mpsc::Receiver<Job>, mut stopped: oneshot::Receiver<()>) {
    let slot = Slot::default();
    let mut running = FuturesUnordered::new();
    loop {
        tokio::select! {
            Some(job) = queued.recv() => running.push(job(&slot)),
            Some(()) = running.next() => {}
            _ = &mut stopped => return,
        }
    }
}

impl Drop for WorldThread {
    fn drop(&mut self) {
        let Some((stop, handle)) = self.running.take() else { return };
        drop(stop);
        // A call's closure may own the last handle, and a thread cannot join itself.
        if handle.thread().id() != thread::current().id() {
            // A panic on the thread has been printed.
            drop(handle.join());
        }
    }
}
