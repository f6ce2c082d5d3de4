//! Makes a lagging name server transfer from another master, and corrects its masters.
//!
//! BIND asks a zone's masters in the order of their list. While it waits for one, it ignores NOTIFY, `rndc refresh`
//! and `rndc retransfer` for that zone. Without `try-tcp-refresh no;`, BIND next tries TCP, which a worker cannot
//! cancel. A frozen master then blocks the zone, and one of BIND's `transfers-in`, for another 30 s.
//!
//! For BIND, which waits 30 s for a silent master:
//! 1. If the server lags for 0.5 s, the worker queries the target's masters. A master that does not answer
//!    within `[worker] poll_timeout` (2 s by default) counts as silent for 10 s.
//! 2. If another master answers and the server still lags, the driver moves the silent master to the end of
//!    the zone's list with `rndc modzone`, which cancels BIND's query. BIND 9.18 continues with the second
//!    entry, so the new list repeats its first master.
//! 3. A NOTIFY that came during the wait makes BIND refresh once more, and so wait at the end of the list.
//!    If a zone needs step 2 twice, the driver ends that refresh too: it puts the silent master first for
//!    0.3 s.
//! 4. Once all masters answer again, the zone's next change puts them back in random order.
//!
//! Invariants:
//! - A driver is asked to reorder masters only if its server has just shown that it lags, some master does not respond,
//!   and another does. Workers that disagree about a master therefore leave a working zone alone.
//! - At most one failover per target is in flight, and the pause between them doubles until a version is propagated.
//! - No NOTIFY follows a failover. BIND would queue it, find no new serial, and go on to wait for the silent master.

use std::sync::Arc;
use std::time::Duration;

use futures::stream::FuturesUnordered;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::zone::status::Outcome;
use ordain_runtime::sync::backoff::Backoff;
use ordain_runtime::sync::spawn::SpawnBoxed as _;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout};

use super::{Progress, Propagation, PushAction};
use crate::actors::worker::backends::pool_cache::BoundTarget;
use crate::actors::worker::backends::{Effect, ZoneSpec};
use crate::actors::worker::propagate::context::PropagationContext;
use crate::actors::worker::propagate::pending::PendingVersion;
use crate::actors::worker::propagate::push::push;
use crate::dns::client::PollAnswer;

/// How long a server lags before the masters are probed. Probes are shared and cached, so a false alarm costs little.
const FIRST_DELAY: Duration = Duration::from_millis(500);
const MAX_DELAY: Duration = Duration::from_secs(8);
/// How long a server lags before its masters are checked. A busy server takes a few seconds without being at fault.
const VERIFY_AFTER: Duration = Duration::from_secs(5);

/// The failovers of one propagation.
pub(super) struct Failovers {
    /// When the lagging targets are checked next. New versions do not postpone it, or a busy zone would starve.
    pub(super) due_at: Option<Instant>,
    /// Each returns its target's index. They outlive the propagation.
    pub(super) tasks: FuturesUnordered<JoinHandle<(usize, Effect)>>,
    /// The indexes of the targets that have a task.
    in_flight: Vec<usize>,
    backoff: Backoff,
    has_switched: bool,
}

impl Failovers {
    pub(super) fn new() -> Self {
        let backoff = Backoff::new(FIRST_DELAY, MAX_DELAY);
        Self {
            due_at: None,
            tasks: FuturesUnordered::new(),
            in_flight: Vec::new(),
            backoff,
            has_switched: false,
        }
    }
}

impl Propagation {
    /// Returns true if a target was turned from a hung master, so that the time taken says nothing about load.
    pub(crate) const fn has_failed_over(&self) -> bool {
        self.failovers.has_switched
    }

    /// Starts the timer, unless it runs or no target could fail over.
    pub(super) fn schedule_failover(&mut self) {
        if self.failovers.due_at.is_none()
            && self.action == PushAction::Ensure
            && self.bound_pool.targets.iter().any(|bound| can_fail_over(bound))
        {
            self.failovers.due_at = Some(Instant::now() + self.failovers.backoff.next_delay());
        }
    }

    /// A server that responds but lags may be waiting for a hung master, so make it try another.
    pub(super) fn fail_over_lagging(&mut self) {
        self.failovers.due_at = None;
        if let Some(version) = self.pending.newest().copied() {
            self.spawn_failovers(version, Duration::ZERO, |progress| progress == Progress::Done);
            self.schedule_failover();
        }
    }

    /// Restarts the timer after progress. After the last report, checks the targets beyond the threshold once more.
    pub(super) fn fail_over_after_report(&mut self, version: PendingVersion, outcome: Outcome) {
        let is_propagated = outcome == Outcome::Propagated && self.action == PushAction::Ensure;
        if self.is_decided() {
            self.failovers.due_at = None;
            if is_propagated {
                self.spawn_failovers(version, FIRST_DELAY, |progress| progress != Progress::Failed);
            }
        } else if is_propagated {
            (self.failovers.due_at, self.failovers.backoff) = (None, Backoff::new(FIRST_DELAY, MAX_DELAY));
            self.schedule_failover();
        }
    }

    pub(super) fn on_failover_done(&mut self, at: usize, effect: Effect) {
        self.failovers.in_flight.retain(|other| *other != at);
        self.failovers.has_switched |= effect == Effect::Changed;
        if effect == Effect::Changed && !self.is_decided() {
            // The polls have backed off to seconds by now, and the transfer takes milliseconds.
            self.restart_polls();
        }
    }

    fn spawn_failovers(&mut self, version: PendingVersion, delay: Duration, is_ready: fn(Progress) -> bool) {
        for (at, (bound, progress)) in self.bound_pool.targets.iter().zip(&self.targets).enumerate() {
            if can_fail_over(bound)
                && is_ready(*progress)
                && !self.failovers.in_flight.contains(&at)
                && self.may_lag(bound, version)
            {
                let (ctx, bound, zone) = (Arc::clone(&self.ctx), Arc::clone(bound), self.zone.clone());
                self.failovers.in_flight.push(at);
                self.failovers.tasks.push(self.ctx.tasks.spawn_boxed(async move {
                    let delayed = async {
                        sleep(delay).await;
                        fail_over(&ctx, &bound, &zone, version).await
                    };
                    (at, ctx.stop.run_until_cancelled(delayed).await.unwrap_or(Effect::Unchanged))
                }));
            }
        }
    }

    /// Returns false if the polls show that the target's server has the version or is down. Not all are polled.
    fn may_lag(&self, bound: &BoundTarget, version: PendingVersion) -> bool {
        let (addr, servers) = (bound.target.notify_at(), &self.bound_pool.pool.nameservers);
        let mut own = self.servers.iter().zip(servers).filter(|(_, known)| known.at == addr).peekable();
        own.peek().is_none()
            || own.any(|(server, _)| {
                !version.is_shown_by(server.answer)
                    && !matches!(server.unwanted, Some(PollAnswer::NoAnswer(_)))
            })
    }

    /// Probes the masters of a steered target in the background, and ends the steering once all respond.
    pub(super) fn check_recovery(&self, bound: &Arc<BoundTarget>) {
        if !bound.is_steered() {
            return;
        }
        let (ctx, bound, zone) = (Arc::clone(&self.ctx), Arc::clone(bound), self.zone.name.clone());
        self.ctx.tasks.spawn_boxed(async move {
            let probe = ctx.masters.unresponsive(&ctx, &bound.target, &zone);
            if ctx.stop.run_until_cancelled(probe).await.is_some_and(|silent| silent.is_empty()) {
                bound.end_steering();
            }
        });
    }

    /// A server that goes on lagging may have been given wrong masters, so check them once.
    pub(super) fn verify_lagging(&mut self) {
        let is_due = !self.has_verified && self.pushes.is_empty() && self.pushed_at.elapsed() >= VERIFY_AFTER;
        if self.action != PushAction::Ensure || !is_due {
            return;
        }
        self.has_verified = true;
        for (server, addr) in self.servers.iter().zip(&self.bound_pool.pool.nameservers) {
            let is_behind =
                server.answers && !server.has_foreign_zone && !self.pending.satisfied_by(server.answer);
            let is_own_target = |bound: &&Arc<BoundTarget>| bound.target.notify_at() == addr.at;
            if let Some(bound) = self.bound_pool.targets.iter().find(is_own_target).filter(|_| is_behind) {
                self.verify_masters(Arc::clone(bound));
            }
        }
    }

    /// Pushes the zone again in the background, so that a control channel that is down does not fail the propagation.
    fn verify_masters(&self, bound: Arc<BoundTarget>) {
        let (zone, pool, ctx) = (self.zone.clone(), self.bound_pool.pool.id, Arc::clone(&self.ctx));
        let limit = bound.call_timeout(ctx.config.target_timeout);
        let pushing = timeout(
            limit,
            push(bound, (zone, self.published()), pool, PushAction::Verify, ctx, false, Arc::default()),
        );
        self.ctx.tasks.spawn_boxed(self.ctx.stop.clone().run_until_cancelled_owned(pushing));
    }
}

fn can_fail_over(bound: &BoundTarget) -> bool {
    bound.target.masters.len() > 1 && bound.takes_notify() && !bound.follows_catalog
}

/// Turns the target from its unresponsive masters, if it has any and lacks `version`.
async fn fail_over(
    ctx: &Arc<PropagationContext>,
    bound: &Arc<BoundTarget>,
    zone: &ZoneSpec,
    version: PendingVersion,
) -> Effect {
    let (Ok(backend), target) = (&bound.backend, &bound.target) else { return Effect::Unchanged };
    let silent = ctx.masters.unresponsive(ctx, target, &zone.name).await;
    if silent.is_empty() || silent.len() == target.masters.len() {
        return Effect::Unchanged;
    }
    // The propagation's last poll may be seconds old.
    let at = target.notify_at();
    let answer = ctx.poll(&at, target.tsigkey_id, &zone.name).await;
    if matches!(answer, PollAnswer::NoAnswer(_)) || version.is_shown_by(answer.counts_as()) {
        return Effect::Unchanged;
    }
    let call = async {
        let _permit = bound.calls.acquire().await;
        backend.turn_from(zone, &silent).await
    };
    match timeout(bound.call_timeout(ctx.config.target_timeout), call).await {
        Ok(Ok(Effect::Changed)) => {
            bound.begin_steering();
            tracing::info!(zone = %zone.name, server = %at.host, port = at.port, "switched target to another master");
            let ending = end_wait(Arc::clone(ctx), Arc::clone(bound), zone.clone(), version, silent);
            ctx.tasks.spawn_boxed(ctx.stop.clone().run_until_cancelled_owned(ending));
            Effect::Changed
        }
        Ok(Err(error)) => {
            tracing::debug!(zone = %zone.name, %error, "failed to reorder masters");
            Effect::Unchanged
        }
        Ok(Ok(Effect::Unchanged)) | Err(_) => Effect::Unchanged,
    }
}

/// Calls the driver's `end_wait` if the target's server shows `version` soon after it was turned.
async fn end_wait(
    ctx: Arc<PropagationContext>,
    bound: Arc<BoundTarget>,
    zone: ZoneSpec,
    version: PendingVersion,
    silent: Vec<HostPort>,
) {
    let (Ok(backend), target) = (&bound.backend, &bound.target) else { return };
    // The pause also lets the server reach the silent master again.
    sleep(FIRST_DELAY).await;
    if !version.is_shown_by(ctx.poll(&target.notify_at(), target.tsigkey_id, &zone.name).await.counts_as()) {
        return;
    }
    let call = async {
        let _permit = bound.calls.acquire().await;
        backend.end_wait(&zone, &silent).await
    };
    if let Ok(Err(error)) = timeout(bound.call_timeout(ctx.config.target_timeout), call).await {
        tracing::debug!(zone = %zone.name, %error, "failed to end the wait for a silent master");
    }
}
