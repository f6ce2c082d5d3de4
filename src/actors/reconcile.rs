//! The loop that runs all periodic work. It is level-triggered, so it tolerates lost messages.
//!
//! Each pass reads the full state from the database, so it takes no input, and a timer tick and a wake-up ("nudge") are
//! equivalent. Queuing work per change would need durable queues to survive a crash.
//!
//! Invariants:
//! - One pass runs at a time, and wake-ups during a pass coalesce into one more pass.
//! - A pass that fails or panics is not retried; the next one runs as scheduled, or on a wake-up.
//! - A minimum pause between passes bounds the cost of a burst of wake-ups.
//!
//! # Adding a periodic task
//!
//! Give `Periodic::new` a state and a function for one pass. Unlike a bare loop, such a task runs again after a
//! panic. Work that every process does for itself is then started by `Assembly::repeat`.
//!
//! Work that is done once for the deployment, or once for each zone, belongs to the producer:
//!
//! 1. Add the message that does the work to central or the worker, as `src/actors/mod.rs` describes.
//! 2. Write the pass that sends it for the owned shards, like those in `src/actors/producer/tasks.rs`.
//! 3. Add a row to `TASKS` in `src/actors/producer/table.rs`, with the switch of an existing task. Name the new task in
//!    the description of `enabled_tasks` in `crates/config/src/producer/mod.rs`, where its own settings go too.
//! 4. Run the tests with `ORDAIN_BLESS=1` to update `docs/reference/configuration.md`.
//! 5. If it polls every few seconds, add it to `idle_until` in `src/testing/idle/mod.rs`, or tests that skip days become
//!    slow.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use ordain_domain::rng;
use ordain_runtime::health::Complaint;
use ordain_runtime::sync::spawn::SpawnBoxed as _;
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::{Notify, watch};
use tokio::task::JoinHandle;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tracing::Instrument;

use crate::transport::{Cx, Fault, FaultCode};

/// A task that moves the actual state towards the desired state.
pub trait Reconcile: Send + Sync + 'static {
    /// Name used in logs.
    const NAME: &'static str;

    /// Runs one pass. Must be idempotent and must leave retries to the next pass.
    fn pass(&self, cx: &Cx) -> impl Future<Output = Result<(), Fault>> + Send;

    /// Whether the last pass stopped early with work left. If so, the next does not wait for a tick.
    fn has_more(&self) -> bool {
        false
    }
}

/// The schedule of a reconciler.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Cadence {
    /// Interval from the end of a pass to the next tick.
    pub every: Duration,
    /// Maximum random delay as a fraction of `every`, so that instances do not tick together.
    pub jitter: f64,
    /// Minimum pause between passes, even after a wake-up.
    pub pause: Duration,
    /// Timeout for one pass.
    pub budget: Duration,
}

impl Cadence {
    /// Ticks at the given interval with 10% jitter, a 10 ms minimum pause and a 60 s timeout.
    #[must_use]
    pub const fn every(every: Duration) -> Self {
        Self { every, jitter: 0.1, pause: Duration::from_millis(10), budget: Duration::from_secs(60) }
    }

    /// Ticks at exactly the given interval, and sets no time limit. It is for a process's own checks.
    pub(crate) const fn exact(every: Duration) -> Self {
        Self { every, jitter: 0.0, pause: Duration::ZERO, budget: Duration::MAX }
    }

    fn tick(&self) -> Duration {
        self.every + self.every.mul_f64(self.jitter.clamp(0.0, 1.0) * rng::random::<f64>())
    }
}

/// A handle that wakes a reconciler. Cheap to clone; pending wake-ups coalesce.
#[derive(Debug, Clone, Default)]
pub struct Nudge(Arc<Notify>);

impl Nudge {
    /// Requests a pass that starts after this call.
    pub fn nudge(&self) {
        self.0.notify_one();
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Passes {
    pub begun: u64,
    /// Passes finished, with any result.
    pub ended: u64,
    /// Passes that failed, timed out or panicked.
    pub failed: u64,
}

/// Shows how a task's last pass has ended, and wakes the task. Cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct TaskWatch {
    pub(crate) name: &'static str,
    nudge: Nudge,
    failure: Arc<Mutex<Option<Failure>>>,
    passes: watch::Receiver<Passes>,
    /// Only a simulation sets it.
    suspended: watch::Sender<bool>,
}

#[derive(Debug)]
struct Failure {
    fault: Fault,
    /// The pass before has failed too.
    is_repeated: bool,
    is_retried: bool,
}

impl TaskWatch {
    /// Why the last pass has failed, if it has.
    pub(crate) fn failure(&self) -> Option<Fault> {
        self.failure.lock().as_ref().map(|failure| failure.fault.clone())
    }

    /// True if the last two passes have failed.
    pub(crate) fn keeps_failing(&self) -> bool {
        self.failure.lock().as_ref().is_some_and(|failure| failure.is_repeated)
    }

    /// Requests a pass, once for each that has failed.
    pub(crate) fn retry(&self) {
        if let Some(failure) = self.failure.lock().as_mut().filter(|failure| !failure.is_retried) {
            failure.is_retried = true;
            self.nudge.nudge();
        }
    }

    /// Requests a pass and waits for it to finish. Returns immediately if the task has stopped.
    pub(crate) async fn settle(&self) {
        let mut passes = self.passes.clone();
        let begun = passes.borrow().begun;
        self.nudge.nudge();
        // An error means that the loop has ended.
        drop(passes.wait_for(|now| now.ended > begun).await);
    }

    pub(crate) fn has_stopped(&self) -> bool {
        self.passes.has_changed().is_err()
    }

    /// Makes the failures so far count as one, because an outage explains them.
    pub(crate) fn excuse(&self) {
        if let Some(failure) = self.failure.lock().as_mut() {
            failure.is_repeated = false;
        }
    }

    /// A suspended task skips its ticks, after one more successful pass. Wake-ups still start a pass.
    #[cfg(any(test, feature = "testing"))]
    pub(crate) fn set_suspended(&self, is_suspended: bool) {
        self.suspended.send_replace(is_suspended);
    }

    #[cfg(all(test, feature = "testing"))]
    pub(crate) fn is_suspended(&self) -> bool {
        *self.suspended.borrow()
    }

    fn record(&self, fault: Option<Fault>) {
        let mut failure = self.failure.lock();
        let is_repeated = failure.is_some();
        *failure = fault.map(|fault| Failure { fault, is_repeated, is_retried: false });
    }
}

/// A running reconciler. Dropping it stops it after the current pass.
#[derive(Debug)]
#[must_use = "dropping it stops the reconciler"]
pub struct Reconciler {
    pub(crate) watch: TaskWatch,
    stop: CancellationToken,
    task: Option<JoinHandle<()>>,
}

impl Reconciler {
    /// Spawns `reconcile` and runs a pass immediately. Cancelling `stop` ends it after the current pass.
    pub fn start<R: Reconcile>(
        reconcile: Arc<R>,
        cadence: Cadence,
        stop: &CancellationToken,
        runtime: &Handle,
    ) -> Self {
        Periodic::of(reconcile, cadence).start(stop, runtime)
    }

    #[must_use]
    pub const fn name(&self) -> &'static str {
        self.watch.name
    }

    /// The handle that requests a pass.
    #[must_use]
    pub const fn nudge(&self) -> &Nudge {
        &self.watch.nudge
    }

    #[must_use]
    pub fn passes(&self) -> Passes {
        *self.watch.passes.borrow()
    }

    /// Requests a pass and waits for it to finish. Returns immediately if the reconciler has stopped.
    pub async fn settle(&self) {
        self.watch.settle().await;
    }

    /// Stops after the current pass, or aborts it at `deadline`. Returns false if it was aborted.
    pub async fn stop(mut self, deadline: Instant) -> bool {
        self.stop.cancel();
        let Some(mut task) = self.task.take() else { return true };
        if tokio::time::timeout_at(deadline, &mut task).await.is_ok() {
            return true;
        }
        task.abort();
        false
    }
}

impl Drop for Reconciler {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

/// When a pass that has succeeded wants the next one to start.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Next {
    AtTick,
    /// After the minimum pause, because work is left.
    AtOnce,
    After(Duration),
}

impl Next {
    pub(crate) const fn at_once_if(has_more: bool) -> Self {
        if has_more { Self::AtOnce } else { Self::AtTick }
    }
}

pub(crate) type Pass<'a> = BoxFuture<'a, Result<Next, Fault>>;

/// A task's state and its function as a trait object, so that the loop is compiled once.
trait Work: Send {
    fn pass<'a>(&'a mut self, cx: &'a Cx) -> Pass<'a>;
}

impl<S: Send, F: for<'a> Fn(&'a mut S, &'a Cx) -> Pass<'a> + Send> Work for (S, F) {
    fn pass<'a>(&'a mut self, cx: &'a Cx) -> Pass<'a> {
        let (state, pass) = self;
        pass(state, cx)
    }
}

/// Periodic work that has not started.
#[must_use]
pub(crate) struct Periodic {
    pub(crate) watch: TaskWatch,
    progress: watch::Sender<Passes>,
    cadence: Cadence,
    is_delayed: bool,
    work: Box<dyn Work>,
    /// Limits the rate at which failures are logged.
    complaint: Complaint,
}

impl Periodic {
    /// Every pass gets `state` as the previous one left it, even if that panicked.
    pub(crate) fn new<S: Send + 'static>(
        name: &'static str,
        cadence: Cadence,
        state: S,
        pass: impl for<'a> Fn(&'a mut S, &'a Cx) -> Pass<'a> + Send + 'static,
    ) -> Self {
        let (progress, passes) = watch::channel(Passes::default());
        Self {
            watch: TaskWatch {
                name,
                nudge: Nudge::default(),
                failure: Arc::default(),
                passes,
                suspended: watch::Sender::default(),
            },
            progress,
            cadence,
            is_delayed: false,
            work: Box::new((state, pass)),
            complaint: Complaint::default(),
        }
    }

    pub(crate) fn of<R: Reconcile>(reconcile: Arc<R>, cadence: Cadence) -> Self {
        Self::new(R::NAME, cadence, reconcile, |reconcile, cx| {
            Box::pin(async move {
                reconcile.pass(cx).await?;
                Ok(Next::at_once_if(reconcile.has_more()))
            })
        })
    }

    /// Makes the first pass wait for a tick.
    pub(crate) fn delayed(self) -> Self {
        Self { is_delayed: true, ..self }
    }

    /// Spawns the loop. Cancelling `stop` ends it after the current pass.
    pub(crate) fn start(self, stop: &CancellationToken, runtime: &Handle) -> Reconciler {
        let watch = self.watch.clone();
        let stop = stop.child_token();
        let task = runtime.spawn_boxed(self.run_until(stop.clone()));
        Reconciler { watch, stop, task: Some(task) }
    }

    /// Runs the loop until the future is dropped, which also ends the current pass.
    pub(crate) async fn run(self) {
        self.run_until(CancellationToken::new()).await;
    }

    async fn run_until(mut self, stop: CancellationToken) {
        let cadence = self.cadence;
        let nudge = self.watch.nudge.clone();
        let mut suspended = self.watch.suspended.subscribe();
        if self.is_delayed {
            stop.run_until_cancelled(wait(Next::AtTick, cadence, &nudge)).await;
        }
        while !stop.is_cancelled() {
            self.progress.send_modify(|passes| passes.begun += 1);
            let is_suspended = *suspended.borrow_and_update();
            let next = self.pass().await;
            self.watch.record(next.as_ref().err().cloned());
            self.progress.send_modify(|passes| {
                passes.ended += 1;
                passes.failed += u64::from(next.is_err());
            });
            if is_suspended && matches!(next, Ok(Next::AtTick)) {
                stop.run_until_cancelled(skip_ticks(&mut suspended, cadence, &nudge)).await;
            } else {
                stop.run_until_cancelled(wait(next.unwrap_or(Next::AtTick), cadence, &nudge)).await;
            }
        }
    }

    /// Runs one pass. A timeout or a panic is a fault too.
    async fn pass(&mut self) -> Result<Next, Fault> {
        let Self { watch: TaskWatch { name, .. }, cadence, work, complaint, .. } = self;
        let cx = Cx::system(cadence.budget);
        let span = tracing::info_span!("reconcile", of = *name, request_id = %cx.request);
        async {
            let begun = Instant::now();
            let contained = AssertUnwindSafe(async { work.pass(&cx).await }).catch_unwind();
            match tokio::time::timeout(cadence.budget, contained).await {
                Ok(Ok(Ok(next))) => {
                    tracing::debug!(took_us = begun.elapsed().as_micros(), "reconcile pass finished");
                    if let Some(lasted) = complaint.settled() {
                        tracing::info!(after = ?lasted, "reconcile pass recovered");
                    }
                    Ok(next)
                }
                Ok(Ok(Err(fault))) => {
                    match complaint.about(&fault.to_string()) {
                        // The callee may still be starting, or this process may still be connecting to the broker.
                        Some(Duration::ZERO)
                            if fault.code == FaultCode::Unreachable || fault.kind == Fault::BROKER_AWAY =>
                        {
                            tracing::info!(%fault, "reconcile pass failed");
                        }
                        Some(since) => tracing::warn!(%fault, ?since, "reconcile pass failed"),
                        None => tracing::debug!(%fault, "reconcile pass failed"),
                    }
                    Err(fault)
                }
                Ok(Err(_panic)) => {
                    tracing::error!(task = *name, "reconcile pass panicked");
                    Err(Fault::internal("panic", "the pass has panicked"))
                }
                Err(_elapsed) => {
                    tracing::error!("reconcile pass timed out");
                    Err(Fault::unavailable("timeout", "the pass has timed out"))
                }
            }
        }
        .instrument(span)
        .await
    }
}

/// Waits until the next pass is due, or a wake-up asks for it.
async fn wait(next: Next, cadence: Cadence, nudge: &Nudge) {
    tokio::time::sleep(cadence.pause).await;
    let delay = match next {
        Next::AtTick => cadence.tick(),
        Next::AtOnce => return,
        Next::After(delay) => delay,
    };
    drop(tokio::time::timeout(delay, nudge.0.notified()).await);
}

/// Waits for a wake-up, or for the first tick after the suspension has ended.
async fn skip_ticks(suspended: &mut watch::Receiver<bool>, cadence: Cadence, nudge: &Nudge) {
    let began = Instant::now();
    tokio::time::sleep(cadence.pause).await;
    let next_tick = async {
        drop(suspended.changed().await);
        let period = cadence.pause + cadence.tick();
        let since_tick = began.elapsed().as_nanos().checked_rem(period.as_nanos()).unwrap_or_default();
        let since_tick = u64::try_from(since_tick).map_or(period, Duration::from_nanos);
        tokio::time::sleep(period.saturating_sub(since_tick)).await;
    };
    tokio::select! {
        biased;
        () = nudge.0.notified() => {}
        () = next_tick => {}
    }
}

#[cfg(test)]
mod tests;
