//! `Host<H>`: the actix actor that hosts a service's state.
//!
//! A message passes through the bounded mailbox, its lane (if it has a key) and admission control, and then runs as a
//! task on the shared runtime. A message without a key bypasses the mailbox if a permit is free, which saves a hop
//! through the actor's thread. A caller on the same runtime then polls the handler inline (see
//! [`PendingReply`](super::PendingReply)). When no permit is free the actor pauses its mailbox. Once that is full,
//! senders get `Overloaded` immediately.
//!
//! Invariants:
//! - No input-dependent work runs on the actor's thread.
//! - A handler panic only results in an `Internal` fault.
//! - A dead actor is restarted with backoff, with the same state and the same [`Inbox`].
//!
//! A message without an ordering key skips its actor's mailbox while a permit is free. Without that shortcut, reads
//! by id are 13 to 25 % slower (`measure -- baseline` on SQLite, with the profile `release`, on two cores of a 2
//! GHz Xeon).

use std::collections::BTreeMap;
use std::marker::PhantomData;
use std::panic::AssertUnwindSafe;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use actix::prelude::{Actor, ActorContext, ActorFutureExt, AsyncContext, Context, Handler, WrapFuture};
use arc_swap::ArcSwapOption;
use futures::{FutureExt, poll};
use ordain_domain::ids::RequestId;
use ordain_runtime::sync::backoff::Backoff;
use ordain_runtime::telemetry::operation::{self, Tenant};
use ordain_runtime::telemetry::{REQUEST_LOG, Telemetry};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tracing::Instrument;

use super::executor::Executor;
use super::fault::Fault;
use super::inbox::{Delivery, Direct, DirectStart, Inbox, LiveActor, Shared};
use super::layers::admit::{Admission, Permit, QueueLimits};
use super::layers::deadline;
use super::layers::lanes::{self, LaneGuard, Lanes};
use super::layers::meter::Meter;
use super::layers::trace;
use super::payload::{Parcel, Payload};
use super::routes::{BoundRun, Rerun, Route, Routes};

/// Concurrency and queue limits of one instance.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HostConfig {
    /// Maximum concurrent handlers.
    pub permits: usize,
    /// Limits for messages waiting for a permit.
    pub queue: QueueLimits,
    /// Limits for one lane. All lanes together hold up to 64 times its capacity.
    pub lane: QueueLimits,
    /// A handler that runs this long is cancelled to free its permit. Its caller has timed out by then.
    pub longest_run: Duration,
}

impl Default for HostConfig {
    fn default() -> Self {
        Self {
            permits: 64,
            queue: QueueLimits { capacity: 256, patience: Duration::from_secs(2) },
            lane: QueueLimits { capacity: 64, patience: Duration::from_secs(60) },
            longest_run: Duration::from_secs(600),
        }
    }
}

/// Maximum concurrent handlers for the batchable messages of one lane.
const MAX_LANE_CONCURRENCY: usize = 32;

/// State that survives actor restarts.
struct Core {
    routes: BTreeMap<&'static str, Route<BoundRun>>,
    config: HostConfig,
    executor: Executor,
    admission: Admission,
    lanes: Arc<Lanes>,
    shared: Arc<Shared>,
    telemetry: Telemetry,
}

/// The actor of one service instance.
pub struct Host<H: Send + Sync + 'static> {
    /// Only [`Host::start`] depends on `H`. The routes hold the state, and every running actor is a `Host<()>`.
    state: PhantomData<fn() -> H>,
    core: Arc<Core>,
    life: CancellationToken,
    started_at: Instant,
    deaths: u32,
}

impl<H: Send + Sync + 'static> std::fmt::Debug for Host<H> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Host").field("service", &self.core.shared.service).finish_non_exhaustive()
    }
}

impl<H: Send + Sync + 'static> Host<H> {
    /// Starts an instance that serves `routes`. Returns its inbox, to mount with
    /// [`Transport::serve`](super::Transport::serve).
    pub fn start(state: Arc<H>, routes: Routes<H>, config: HostConfig, executor: &Executor) -> Inbox {
        Self::start_observed(state, routes, config, executor, &Telemetry::default())
    }

    /// Like [`Self::start`], with metrics and traces.
    pub(crate) fn start_observed(
        state: Arc<H>,
        routes: Routes<H>,
        config: HostConfig,
        executor: &Executor,
        telemetry: &Telemetry,
    ) -> Inbox {
        let service = routes.service();
        let permits = config.permits.clamp(1, tokio::sync::Semaphore::MAX_PERMITS);
        let shared = Arc::new(Shared {
            service,
            permits,
            again: routes.again(),
            actor: ArcSwapOption::empty(),
            up: watch::Sender::new(false),
            refusing: AtomicBool::new(false),
            stop: CancellationToken::new(),
            unfinished: TaskTracker::new(),
            unsent_replies: TaskTracker::new(),
            meter: Arc::new(Meter::default()),
            runtime: executor.runtime().clone(),
            direct: OnceLock::new(),
        });
        let core = Arc::new(Core {
            routes: routes.bind(state),
            config,
            executor: executor.clone(),
            admission: Admission::new(service, permits, config.queue.patience),
            lanes: Arc::new(Lanes::new(service, config.lane)),
            shared: Arc::clone(&shared),
            telemetry: telemetry.clone(),
        });
        let meter = Arc::clone(&shared.meter);
        telemetry.metrics.add_collector(move |samples| meter.collect(service, samples));
        let weak_core = Arc::downgrade(&core);
        let direct = Direct(Box::new(move |delivery| match weak_core.upgrade() {
            Some(core) => core.try_start_direct(delivery),
            None => Err(Box::new(delivery)),
        }));
        // This is the only call to `set`, so it cannot fail.
        drop(shared.direct.set(direct));
        spawn_actor(&core, 0);
        Inbox::new(shared)
    }
}

/// Starts a new actor on one of the arbiters.
fn spawn_actor(core: &Arc<Core>, deaths: u32) {
    let actor_core = Arc::clone(core);
    let begun = core.executor.spawn_fn(move || {
        let core = Arc::clone(&actor_core);
        let host = Host::<()> {
            state: PhantomData,
            core,
            life: CancellationToken::new(),
            started_at: Instant::now(),
            deaths,
        };
        host.start_here();
    });
    if !begun {
        tracing::debug!(service = core.shared.service, "cannot start the actor: all arbiters have stopped");
    }
}

impl<H: Send + Sync + 'static> Host<H> {
    fn start_here(self) {
        Self::create(|ctx| {
            // actix treats a capacity of zero as unbounded.
            ctx.set_mailbox_capacity(self.core.config.queue.capacity.max(1));
            self
        });
    }
}

impl<H: Send + Sync + 'static> Actor for Host<H> {
    type Context = Context<Self>;

    fn started(&mut self, ctx: &mut Self::Context) {
        let (life, stop) = (self.life.clone(), self.core.shared.stop.clone());
        let end = async move {
            tokio::select! {
                biased;
                () = stop.cancelled() => End::Stopped,
                () = life.cancelled() => End::Killed,
            }
        };
        ctx.spawn(end.into_actor(self).map(|end, _, ctx: &mut Context<Self>| match end {
            End::Stopped => ctx.stop(),
            End::Killed => die(),
        }));
        let shared = &self.core.shared;
        let actor = LiveActor { mailbox: ctx.address().recipient(), life: self.life.clone() };
        shared.actor.store(Some(Arc::new(actor)));
        if shared.stop.is_cancelled() {
            shared.actor.store(None);
        } else {
            shared.up.send_replace(true);
        }
    }
}

enum End {
    Stopped,
    Killed,
}

/// Unwinds the actor's task, to simulate a panic.
fn die() {
    std::panic::resume_unwind(Box::new("the actor was killed"));
}

impl<H: Send + Sync + 'static> Drop for Host<H> {
    /// Schedules a restart, unless the actor was stopped on purpose.
    fn drop(&mut self) {
        const BACKOFF_RESET_AFTER: Duration = Duration::from_secs(30);
        let shared = &self.core.shared;
        if shared.stop.is_cancelled() {
            return;
        }
        shared.actor.store(None);
        shared.up.send_replace(false);
        shared.meter.replaced();
        let deaths =
            if self.started_at.elapsed() < BACKOFF_RESET_AFTER { self.deaths.saturating_add(1) } else { 1 };
        let pause = Backoff::new(Duration::from_millis(10), Duration::from_secs(5)).delay(deaths - 1);
        tracing::error!(service = shared.service, deaths, ?pause, "actor died; restarting it");
        let core = Arc::clone(&self.core);
        self.core.executor.runtime().spawn(async move {
            tokio::select! {
                biased;
                () = tokio::time::sleep(pause) => spawn_actor(&core, deaths),
                () = core.shared.stop.cancelled() => {}
            }
        });
    }
}

impl<H: Send + Sync + 'static> Handler<Delivery> for Host<H> {
    type Result = ();

    fn handle(&mut self, delivery: Delivery, ctx: &mut Self::Context) {
        let core = &self.core;
        if core.shared.stop.is_cancelled() {
            return delivery.reply.answer(Err(closing()));
        }
        if let Err(expired) = deadline::begin(&delivery.parcel.cx) {
            return delivery.reply.answer(Err(expired));
        }
        let delivery = match delivery.parcel.lane {
            Some(key) => match core.lanes.queue(key, delivery) {
                Some(first_in_lane) => first_in_lane,
                None => return,
            },
            None => delivery,
        };
        if let Some(permit) = core.admission.try_enter() {
            return core.run(delivery, permit);
        }
        let core = Arc::clone(core);
        let life = self.life.clone();
        let paused = async move {
            let entered = tokio::select! {
                biased;
                entered = core.admission.enter(&delivery.parcel.cx, delivery.accepted) => entered,
                () = core.shared.stop.cancelled() => Err(closing()),
                // Dropping the delivery replies with a fault.
                () = life.cancelled() => return true,
            };
            match entered {
                Ok(permit) => core.run(delivery, permit),
                Err(fault) => delivery.reply.answer(Err(fault)),
            }
            false
        };
        ctx.wait(paused.into_actor(self).map(|killed, _, _| {
            if killed {
                die();
            }
        }));
    }
}

fn closing() -> Fault {
    Fault::unavailable("instance_away", "the instance is being closed")
}

impl Core {
    /// Runs the delivery, and any that queue up in its lane, on the shared runtime.
    fn run(self: &Arc<Self>, delivery: Delivery, permit: Permit) {
        let lane_guard = delivery.parcel.lane.map(|key| self.lanes.open(key));
        let core = Arc::clone(self);
        // Draining tracks reply slots, so the task itself needs no tracking.
        drop(self.executor.runtime().spawn(core.run_all(delivery, lane_guard, permit)));
    }

    /// Returns the handler future if the delivery has no lane and a permit is free. This cannot overtake a waiting
    /// message, because the semaphore is fair.
    fn try_start_direct(self: Arc<Self>, delivery: Delivery) -> DirectStart {
        match self.admission.try_enter() {
            Some(permit) if delivery.parcel.lane.is_none() => {
                Ok(self.run_all(delivery, None, permit).boxed())
            }
            _ => Err(Box::new(delivery)),
        }
    }

    async fn run_all(self: Arc<Self>, first: Delivery, mut lane_guard: Option<LaneGuard>, permit: Permit) {
        let mut next = Some(first);
        while let Some(delivery) = next {
            match &mut lane_guard {
                Some(lane_guard) if self.is_batchable(&delivery) => {
                    self.run_concurrently(delivery, lane_guard).await;
                }
                Some(_) => Arc::clone(&self).execute_in_lane(delivery).await,
                None => self.execute(delivery).await,
            }
            next = lane_guard.as_mut().and_then(LaneGuard::next);
        }
        drop(permit);
    }

    /// Runs consecutive batchable messages of a lane concurrently until none are left. They start in arrival order.
    async fn run_concurrently(self: &Arc<Self>, first: Delivery, lane_guard: &mut LaneGuard) {
        let (mut running, mut next) = (JoinSet::new(), vec![first]);
        loop {
            for delivery in next {
                let mut work = Arc::clone(self).execute_in_lane(delivery).boxed();
                // Poll once here, since spawned tasks may start in any order. Then spawn, so that it does not delay
                // other replies.
                if poll!(&mut work).is_pending() {
                    running.spawn(work);
                }
            }
            tokio::select! {
                biased;
                ended = running.join_next() => if ended.is_none() { return },
                () = lane_guard.more() => {}
            }
            let free_slots = MAX_LANE_CONCURRENCY.saturating_sub(running.len());
            next = lane_guard.next_while(free_slots, |delivery| self.is_batchable(delivery));
        }
    }

    /// Returns once the handler has ended, or has [left its lane](lanes::leave).
    async fn execute_in_lane(self: Arc<Self>, delivery: Delivery) {
        let core = Arc::clone(&self);
        if let Some(rest) = lanes::until_left(async move { core.execute(delivery).await }.boxed()).await {
            drop(self.executor.runtime().spawn(rest));
        }
    }

    fn is_batchable(&self, delivery: &Delivery) -> bool {
        self.routes.get(delivery.parcel.method.as_str()).is_some_and(|route| route.together)
    }

    async fn execute(&self, delivery: Delivery) {
        let Delivery { mut parcel, mut reply, .. } = delivery;
        if self.shared.stop.is_cancelled() {
            return reply.answer(Err(closing()));
        }
        if let Err(expired) = deadline::begin(&parcel.cx) {
            return reply.answer(Err(expired));
        }
        let Some(route) = self.routes.get(parcel.method.as_str()) else {
            return reply.answer(Err(Fault::unknown_method(self.shared.service, parcel.method.as_str())));
        };
        reply.begin();
        let observation =
            trace::Observation::start(&self.telemetry, self.shared.service, route.name, &mut parcel.cx);
        let span = trace::span(self.shared.service, &parcel);
        let client_request = (!parcel.cx.caller.system).then_some(parcel.cx.request);
        async {
            let outcome = self.run_guarded(route, parcel).await;
            if let Err(fault) = &outcome {
                log_fault(fault, client_request);
            }
            observation.finish(outcome.as_ref().err());
            reply.answer(outcome);
        }
        .instrument(span)
        .await;
    }

    /// Runs the handler, converting a panic or a hang into a fault.
    async fn run_guarded(&self, route: &Route<BoundRun>, parcel: Parcel) -> Result<Payload, Fault> {
        let Parcel { cx, body, .. } = parcel;
        let project = cx.caller.project.clone();
        let deadline = (route.again == Rerun::Always).then_some(cx.deadline);
        let tenant = (!cx.caller.system).then(|| Tenant { project: project.clone(), deadline });
        // Call the handler inside the future, so that a panic in the call itself is also caught.
        let work = async { (route.run)(cx, body).await };
        let work = operation::scope_of_request(route.name, project, tenant, work);
        let contained = AssertUnwindSafe(work).catch_unwind();
        match tokio::time::timeout(self.config.longest_run, contained).await {
            Ok(Ok(outcome)) => outcome,
            Ok(Err(_panic)) => {
                self.shared.meter.panicked();
                tracing::error!(method = route.name, "handler panicked");
                Err(Fault::internal("handler_panicked", "the handler failed unexpectedly").and_maybe_done())
            }
            Err(_elapsed) => {
                tracing::error!(method = route.name, "handler exceeded its time limit and was cancelled");
                Err(Fault::timeout())
            }
        }
    }
}

fn log_fault(fault: &Fault, client_request: Option<RequestId>) {
    if trace::is_failure(fault) {
        tracing::warn!(kind = %fault.kind, reason = fault.message.as_deref(), "handler failed");
    } else {
        tracing::debug!(kind = %fault.kind, reason = fault.message.as_deref(), "handler rejected the request");
    }
    if let Some(request_id) = client_request.filter(|_| fault.code.status() < 500) {
        // The reason is left out, because it may quote what the client sent.
        tracing::info!(target: REQUEST_LOG, %request_id, kind = %fault.kind, "request rejected");
    }
}

#[cfg(test)]
mod tests;
