//! The task that processes one zone, from the first wake-up until no work is left.
//!
//! ```text
//!   wake ──► queue ──► evaluate, publish ──► permit ──► propagation ──► reports to central
//!     ▲                  │ too soon: timer                │ wake: evaluate again, add versions
//!     └──────────────────┴────────────────────────────────┘
//! ```
//!
//! Invariants:
//! - There is one task per zone, so its steps never overlap.
//! - Between steps it holds only timers and sockets, never a thread or a transaction.
//! - Retries are bounded; recovery picks up whatever fails here.
//!
//! Commands only add and remove zones; a change within a zone needs only NOTIFY and polls. If a server lags for
//! five seconds, the driver checks the zone's masters on that server, and corrects them.

mod reporting;

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::InstanceId;
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::problem::Problem;
use ordain_domain::zone::publishing::Publishing;
use ordain_domain::zone::status::{Action, Outcome, Status};
use ordain_runtime::sync::backoff::{Backoff, jitter};
use ordain_runtime::sync::fair_limit::Permit;
use ordain_runtime::telemetry::traces::{Span, SpanKind};
use tokio::time::{Instant, sleep_until};

use super::api::PublishZone;
use super::backends::ZoneSpec;
use super::backends::pool_cache::BoundPool;
use super::context::WorkerContext;
use super::propagate::notify::{NotifySender, soa_record};
use super::propagate::observer::MAX_TRACES;
use super::propagate::propagation::{Propagation, Report};
use super::propagate::push::PushAction;
use super::publish::announce::announce;
use super::publish::evaluate::{CLAIM_MARGIN, Evaluation, evaluate_zone};
use super::publish::queue::{EvaluationResult, enqueue};
use super::restore_reports::RestoreReports;
use super::task_registry::TaskGuard;
use crate::actors::central::api::work::ClaimedZone;
use crate::transport::{Cx, TraceParent};

/// Consecutive failed evaluations after which the zone is left to recovery.
const MAX_FAILURES: u32 = 5;
const RETRY_FIRST_DELAY: Duration = Duration::from_millis(50);
const RETRY_MAX_DELAY: Duration = Duration::from_secs(1);
/// Interval at which a propagation that has met an unreachable server gives up its permit, so that its backoff does not
/// block other zones.
const PERMIT_CHECK_INTERVAL: Duration = Duration::from_secs(3);
/// Interval at which a slow propagation tells central what it is waiting for, if that has changed.
const PROBLEM_INTERVAL: Duration = Duration::from_secs(5);
const RPC_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) struct ZoneTask {
    core: Arc<WorkerContext>,
    guard: TaskGuard,
    /// Time of the next scheduled evaluation. Wake-ups are deferred until then.
    evaluate_at: Option<Instant>,
    /// The queued evaluation, if any.
    evaluation: Option<BoxFuture<'static, Option<EvaluationResult>>>,
    failures: u32,
    /// A test has made the last change fail, so the task stays to repeat it when the test allows that.
    has_injected_failure: bool,
    backoff: Backoff,
    /// Work that is waiting for a permit.
    work: Option<PendingWork>,
    permit_request: Option<BoxFuture<'static, Option<Permit>>>,
    /// The propagation permit and the time of its next check.
    permit: Option<(Permit, Instant)>,
    propagation: Option<(Arc<BoundPool>, Propagation)>,
    /// Publish time of the oldest version in flight.
    since: Option<Instant>,
    /// The newest generation in flight, and when to report its problems next.
    problem_check: Option<(Generation, Instant)>,
    /// The name and the published serial of the zone in flight, unless it is being deleted.
    published: Option<(Name, Serial)>,
    restore_reports: RestoreReports,
    /// The problems that this task reported last.
    problems: Vec<Problem>,
    /// The spans of traced changes that are published and wait for a propagation.
    spans: Vec<Span>,
}

/// The latest work found for the zone.
struct PendingWork {
    zone: Box<ClaimedZone>,
    bound_pool: Arc<BoundPool>,
    at: Instant,
}

enum Event {
    Woken,
    Due,
    Evaluated(Option<EvaluationResult>),
    Permit(Option<Permit>),
    PermitCheck,
    ProblemCheck(Generation),
    Report(Option<Report>),
    Stop,
}

impl ZoneTask {
    pub(super) fn new(core: Arc<WorkerContext>, guard: TaskGuard) -> Self {
        Self {
            core,
            guard,
            evaluate_at: None,
            evaluation: None,
            failures: 0,
            has_injected_failure: false,
            backoff: Backoff::new(RETRY_FIRST_DELAY, RETRY_MAX_DELAY),
            work: None,
            permit_request: None,
            permit: None,
            propagation: None,
            since: None,
            problem_check: None,
            published: None,
            restore_reports: RestoreReports::default(),
            problems: Vec::new(),
            spans: Vec::new(),
        }
    }

    pub(super) async fn run(mut self) {
        loop {
            match self.event().await {
                Event::Woken | Event::Due => self.enqueue(),
                Event::Evaluated(Some(result)) => self.on_evaluated(result).await,
                Event::Permit(permit) => {
                    self.permit_request = None;
                    self.permit = permit.map(|permit| (permit, Instant::now() + PERMIT_CHECK_INTERVAL));
                    // The claim may have expired during the wait, and another worker may have done the work.
                    if self.work.as_ref().is_some_and(|work| work.at.elapsed() >= CLAIM_MARGIN) {
                        self.enqueue();
                    } else {
                        self.propagate();
                    }
                }
                Event::PermitCheck => {
                    let is_stalled =
                        self.propagation.as_ref().is_some_and(|(_, running)| running.saw_unreachable());
                    let permit = self.permit.take().filter(|_| !is_stalled);
                    self.permit = permit.map(|(permit, _)| (permit, Instant::now() + PERMIT_CHECK_INTERVAL));
                }
                Event::ProblemCheck(generation) => {
                    self.problem_check = Some((generation, Instant::now() + PROBLEM_INTERVAL));
                    if self.report_newer_copies().await {
                        self.report_problems(generation, true).await;
                    }
                }
                Event::Report(Some(report)) => self.report(report).await,
                Event::Report(None) => self.propagation = None,
                Event::Evaluated(None) | Event::Stop => return,
            }
            let is_busy = self.propagation.as_ref().is_some_and(|(_, propagation)| !propagation.is_decided());
            if !is_busy {
                self.problem_check = None;
            }
            if !is_busy && self.work.is_none() {
                self.permit = None;
            }
            let is_waiting = self.evaluate_at.is_some() || self.evaluation.is_some();
            if !is_waiting && !self.has_injected_failure && self.work.is_none() && self.propagation.is_none()
            {
                match self.guard.end() {
                    Some(guard) => self.guard = guard,
                    None => return,
                }
            }
        }
    }

    /// Queues an evaluation, which covers all wake-ups until it runs.
    fn enqueue(&mut self) {
        self.evaluate_at = None;
        self.has_injected_failure = false;
        let (core, zone) = (&self.core, self.guard.zone());
        self.evaluation.get_or_insert_with(|| Box::pin(enqueue(Arc::clone(core), zone)));
    }

    async fn event(&mut self) -> Event {
        let (evaluate_at, now) = (self.evaluate_at, Instant::now());
        let permit_check_at = self.permit.as_ref().map(|(_, until)| *until);
        let (generation, problem_check_at) = self.problem_check.unwrap_or((Generation::NEVER, now));
        let report = async {
            match &mut self.propagation {
                Some((_, propagation)) => propagation.next_report().await,
                None => std::future::pending().await,
            }
        };
        let is_waiting = evaluate_at.is_some() || self.evaluation.is_some();
        let evaluated = async {
            match &mut self.evaluation {
                Some(evaluation) => evaluation.await,
                None => std::future::pending().await,
            }
        };
        let permit = async {
            match &mut self.permit_request {
                Some(permit_request) => permit_request.await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            biased;
            () = self.core.ctx.stop.cancelled() => Event::Stop,
            report = report => Event::Report(report),
            permit = permit => Event::Permit(permit),
            result = evaluated => Event::Evaluated(result),
            () = sleep_until(evaluate_at.unwrap_or(now)), if evaluate_at.is_some() => Event::Due,
            () = sleep_until(permit_check_at.unwrap_or(now)), if permit_check_at.is_some() => Event::PermitCheck,
            () = sleep_until(problem_check_at), if self.problem_check.is_some() => Event::ProblemCheck(generation),
            () = self.core.publishing.wait_while(Publishing::Failing), if self.has_injected_failure => Event::Due,
            () = self.guard.woken(), if !is_waiting => Event::Woken,
        }
    }

    async fn on_evaluated(&mut self, mut result: EvaluationResult) {
        self.evaluation = None;
        let zone_id = self.guard.zone();
        if let Ok(Evaluation::ClaimedBy(holder)) = result {
            if self.forward(holder).await {
                self.abandon(true);
                return;
            }
            result = evaluate_zone(&self.core, zone_id, true).await;
        }
        match result {
            Ok(Evaluation::Settled | Evaluation::ClaimedBy(_)) => self.abandon(true),
            Ok(Evaluation::Gone) => self.abandon(false),
            Ok(Evaluation::TooSoon(wait)) => self.evaluate_at = Some(Instant::now() + wait),
            Ok(Evaluation::NoPool(generation)) => {
                tracing::error!(%zone_id, "the zone's pool does not exist");
                self.report(Report { generation, outcome: Outcome::Failed }).await;
            }
            Ok(Evaluation::Claimed { zone, bound_pool, is_announced }) => {
                self.accept_work(PendingWork { zone, bound_pool, at: Instant::now() }, is_announced).await;
            }
            Err(error) => {
                tracing::warn!(%zone_id, %error, "failed to evaluate and publish zone");
                self.failures += 1;
                if self.failures < MAX_FAILURES {
                    self.evaluate_at = Some(Instant::now() + jitter(self.backoff.next_delay()));
                } else if self.permit_request.is_none() {
                    self.work = None;
                }
                return;
            }
        }
        self.failures = 0;
        self.backoff = Backoff::new(RETRY_FIRST_DELAY, RETRY_MAX_DELAY);
    }

    /// Drops unfinished work that another worker has taken over or that is obsolete. Pushes to targets beyond the
    /// threshold continue, unless they would add a zone that no longer exists.
    fn abandon(&mut self, zone_exists: bool) {
        self.work = None;
        self.permit_request = None;
        self.spans.clear();
        drop(self.guard.take_spans());
        let lingers =
            |propagation: &Propagation| propagation.is_decided() && (zone_exists || propagation.removes());
        if self.propagation.as_ref().is_some_and(|(_, propagation)| !lingers(propagation)) {
            self.propagation = None;
        }
    }

    /// Forwards the wake-up to the worker that holds the claim. Returns false if it is unreachable, as the
    /// worker of another host always is without a broker.
    async fn forward(&mut self, holder: InstanceId) -> bool {
        let message = PublishZone { zone: self.guard.zone() };
        self.spans.extend(self.guard.take_spans());
        let passed = self.core.workers.at(holder).cast(&context_within(&self.spans), message).await;
        passed
            .inspect_err(|fault| tracing::debug!(%holder, %fault, "claim holder unreachable; taking over"))
            .is_ok()
    }

    async fn accept_work(&mut self, work: PendingWork, is_announced: bool) {
        for span in self.guard.take_spans() {
            span.child_since(None, SpanKind::Internal)
                .name("publish")
                .set("ordain.serial", work.zone.serial.to_string());
            self.spans.push(span);
        }
        self.spans.truncate(MAX_TRACES);
        // A traced zone is announced by itself even if its batch was, because the batch's message carries no trace.
        if !is_announced || !self.spans.is_empty() {
            announce(&self.core, &context_within(&self.spans), &work.zone).await;
        }
        if work.bound_pool.catalog.as_ref().is_some_and(|catalog| catalog.id == work.zone.id) {
            return self.announce_catalog(&work).await;
        }
        if self.core.publishing.is(Publishing::Failing) {
            self.has_injected_failure = true;
            return self
                .report(Report { generation: work.zone.progress.generation, outcome: Outcome::Failed })
                .await;
        }
        let pool = work.bound_pool.pool.id;
        let before = self.work.replace(work);
        if self.permit.is_some() {
            self.propagate();
        } else if self.permit_request.is_none()
            || before.is_some_and(|before| before.bound_pool.pool.id != pool)
        {
            let core = Arc::clone(&self.core);
            self.permit_request =
                Some(Box::pin(async move { Some(core.permits.admit(&pool).ok()?.run().await) }));
        }
    }

    /// Sends NOTIFY for a catalog zone, which completes its propagation: servers refuse queries for it, and the polls for
    /// its members show whether it has arrived. It takes no permit, because those members may hold all of them.
    async fn announce_catalog(&mut self, work: &PendingWork) {
        let PendingWork { zone, bound_pool, .. } = work;
        let mut notifier = NotifySender::new(Arc::clone(&self.core.ctx), zone.id, zone.name.clone());
        notifier.set_version(zone.soa.as_ref().and_then(|text| soa_record(&zone.name, text)));
        notifier.notify_catalog_followers(bound_pool);
        notifier.notify_non_targets(bound_pool);
        self.report(Report { generation: zone.progress.published, outcome: Outcome::Propagated }).await;
    }

    /// Starts propagating the pending work, or adds it to the running propagation.
    fn propagate(&mut self) {
        let Some(PendingWork { zone, bound_pool, at }) = self.work.take() else { return };
        self.since.get_or_insert(at);
        let generation = zone.progress.published;
        let spec = ZoneSpec { id: zone.id, name: zone.name.clone() };
        let ctx = Arc::clone(&self.core.ctx);
        let check_at = self.problem_check.map_or_else(|| Instant::now() + PROBLEM_INTERVAL, |(_, at)| at);
        self.problem_check = Some((zone.progress.generation, check_at));
        self.published = (!zone.progress.is_deleting()).then(|| (zone.name.clone(), zone.serial));
        if zone.progress.is_deleting() {
            let (generation, hard) = (zone.progress.generation, zone.hard_delete);
            let was_served = zone.progress.propagated != Generation::NEVER;
            let started =
                Propagation::for_deletion(ctx, Arc::clone(&bound_pool), spec, generation, hard, was_served);
            self.replace_propagation(bound_pool, started);
            return self.observe_propagation(generation);
        }
        let version = (generation, zone.serial);
        self.restore_reports.note_claim(zone.progress);
        let soa = zone.soa.as_ref().and_then(|text| soa_record(&zone.name, text));
        match &mut self.propagation {
            Some((_, propagation))
                if propagation.can_join(&bound_pool) && propagation.is_continued_by(version) =>
            {
                if zone.progress.status == Status::Error {
                    // The cause may have been removed, so the retry in progress must not wait out its delays.
                    propagation.notify_and_poll(soa.clone());
                }
                propagation.add_version(version, soa);
            }
            _ => {
                let action = match (zone.progress.propagated, zone.progress.action) {
                    (Generation::NEVER, Action::Create) => PushAction::Create,
                    // A zone of one generation also counts as never propagated while it is rechecked.
                    (Generation::NEVER, _) => PushAction::Recreate,
                    _ => PushAction::Ensure,
                };
                let started =
                    Propagation::for_version(ctx, Arc::clone(&bound_pool), spec, version, soa, action);
                self.replace_propagation(bound_pool, started);
            }
        }
        self.observe_propagation(generation);
    }

    fn replace_propagation(&mut self, bound_pool: Arc<BoundPool>, mut started: Propagation) {
        if let Some((_, replaced)) = &mut self.propagation {
            started.observer.inherit(&mut replaced.observer);
        }
        self.propagation = Some((bound_pool, started));
    }

    /// Has the propagation record its metrics, and continue the waiting traces until `generation` is reported.
    fn observe_propagation(&mut self, generation: Generation) {
        if let Some((_, propagation)) = &mut self.propagation {
            propagation.observer.follow(
                &self.core.telemetry.metrics,
                generation,
                std::mem::take(&mut self.spans),
            );
        }
    }
}

/// The context for a message, which joins the trace of the first span.
fn context_within(spans: &[Span]) -> Cx {
    let cx = Cx::system(RPC_TIMEOUT);
    match spans.first() {
        Some(span) => cx.with_trace(TraceParent::of(span)),
        None => cx,
    }
}
