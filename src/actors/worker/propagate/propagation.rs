//! Propagates one zone: pushes it to the targets, sends NOTIFY, and polls the name servers until enough serve the new
//! serial.
//!
//! ```text
//!   target: push ──► done ──► NOTIFY       all targets concurrently
//!   server: poll with growing delays …     starts when the first target is done
//! ```
//!
//! Versions published in the meantime join the running propagation.
//!
//! Invariants:
//! - While waiting it holds only timers and sockets.
//! - Each version is reported exactly once, by its deadline. A report for a newer version covers the older ones.
//! - A version is propagated only if enough targets are done and enough name servers serve it.

mod catalog;
mod failover;
mod polling;
mod rate_limit;
mod trouble;

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::{FuturesUnordered, StreamExt as _};
use hickory_proto::rr::Record;
use ordain_domain::dns::serial::Serial;
use ordain_domain::pool::Target;
use ordain_domain::pool::threshold::{Answer, Consensus, Wanted, weigh};
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::serial_check::has_own_serials;
use ordain_domain::zone::status::Outcome;
use ordain_runtime::sync::backoff::Backoff;
use tokio::time::{Instant, sleep_until};

use self::failover::Failovers;
use self::polling::poll_backoff;
use super::context::PropagationContext;
use super::notify::NotifySender;
use super::observer::Observer;
use super::pending::{PendingVersion, PendingVersions};
use super::push::{LastError, PushAction, push};
use crate::actors::worker::backends::pool_cache::BoundPool;
use crate::actors::worker::backends::{BackendError, ZoneSpec};
use crate::dns::client::PollAnswer;

/// Initial delay before NOTIFY is resent to lagging servers. It doubles each time.
const RENOTIFY_FIRST_DELAY: Duration = Duration::from_secs(2);
const RENOTIFY_MAX_DELAY: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Report {
    pub(crate) generation: Generation,
    pub(crate) outcome: Outcome,
}

pub(crate) struct Propagation {
    ctx: Arc<PropagationContext>,
    bound_pool: Arc<BoundPool>,
    zone: ZoneSpec,
    action: PushAction,
    /// The action for a target that no push of this propagation has reached yet.
    first_action: PushAction,
    pending: PendingVersions,
    targets: Vec<Progress>,
    servers: Vec<Server>,
    pushes: FuturesUnordered<BoxFuture<'static, (usize, Result<(), BackendError>)>>,
    polls: FuturesUnordered<BoxFuture<'static, (usize, PollAnswer)>>,
    notifier: NotifySender,
    repeat: Backoff,
    renotify_at: Option<Instant>,
    failovers: Failovers,
    /// The error of each target, while it has one.
    target_errors: Vec<LastError>,
    /// Set once a target was unreachable or a name server did not answer.
    unreachable: bool,
    /// A target has an unmanaged zone of the same name, which any name server of the pool may be serving.
    has_name_conflict: bool,
    /// The targets' pushed-zone caches were already invalidated once for this version.
    repushed: bool,
    /// The masters of the lagging servers were already checked once.
    has_verified: bool,
    /// Pushes to targets beyond the threshold continue until this time.
    linger_until: Instant,
    /// No deadline applies before this time, because a push has waited for a rate limit.
    extended_until: Instant,
    pushed_at: Instant,
    pub(crate) observer: Observer,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Progress {
    Running,
    Done,
    Failed,
}

#[derive(Debug)]
struct Server {
    answer: Answer,
    /// Whether the last poll got any response.
    answers: bool,
    /// The last poll, unless the server was in the wanted state.
    unwanted: Option<PollAnswer>,
    /// The last reported version has succeeded without this server, after waiting for it.
    is_left_behind: bool,
    /// The server has an unmanaged zone of the same name.
    has_foreign_zone: bool,
    /// Polling is paused until the push to its target ends.
    awaits_push: bool,
    backoff: Backoff,
    /// When the latest poll is or was sent.
    polled_at: Instant,
}

impl Propagation {
    /// Starts propagating a version of the zone. `first_action` says whether the targets should have it already.
    pub(crate) fn for_version(
        ctx: Arc<PropagationContext>,
        bound_pool: Arc<BoundPool>,
        zone: ZoneSpec,
        version: (Generation, Serial),
        soa: Option<Record>,
        first_action: PushAction,
    ) -> Self {
        let mut this =
            Self::new(ctx, bound_pool, zone, PushAction::Ensure, version.0, Wanted::Serial(version.1));
        this.first_action = first_action;
        this.push_all(true);
        this.notifier.set_version(soa);
        this
    }

    /// Starts removing the zone from the pool's name servers.
    pub(crate) fn for_deletion(
        ctx: Arc<PropagationContext>,
        bound_pool: Arc<BoundPool>,
        zone: ZoneSpec,
        generation: Generation,
        hard: bool,
        was_served: bool,
    ) -> Self {
        let action = PushAction::Remove { hard, was_served };
        let mut this = Self::new(ctx, bound_pool, zone, action, generation, Wanted::Absence);
        this.push_all(true);
        this
    }

    fn new(
        ctx: Arc<PropagationContext>,
        bound_pool: Arc<BoundPool>,
        zone: ZoneSpec,
        action: PushAction,
        generation: Generation,
        wanted: Wanted,
    ) -> Self {
        let deadline = Instant::now() + ctx.config.propagation_timeout;
        let threshold_from = Instant::now() + ctx.threshold_wait;
        let server = |_: &_| Server {
            answer: Answer::Unknown,
            answers: false,
            unwanted: None,
            is_left_behind: false,
            has_foreign_zone: false,
            awaits_push: false,
            backoff: poll_backoff(&ctx),
            polled_at: Instant::now(),
        };
        Self {
            pending: PendingVersions::new(PendingVersion { generation, wanted, threshold_from, deadline }),
            targets: vec![Progress::Running; bound_pool.targets.len()],
            servers: bound_pool.pool.nameservers.iter().map(server).collect(),
            pushes: FuturesUnordered::new(),
            polls: FuturesUnordered::new(),
            notifier: NotifySender::new(Arc::clone(&ctx), zone.id, zone.name.clone()),
            repeat: Backoff::new(RENOTIFY_FIRST_DELAY, RENOTIFY_MAX_DELAY),
            renotify_at: None,
            failovers: Failovers::new(),
            target_errors: bound_pool.targets.iter().map(|_| LastError::default()).collect(),
            unreachable: false,
            has_name_conflict: false,
            repushed: false,
            has_verified: false,
            linger_until: deadline,
            extended_until: deadline,
            pushed_at: Instant::now(),
            observer: Observer::default(),
            ctx,
            bound_pool,
            zone,
            action,
            first_action: action,
        }
    }

    /// Returns true once every version is reported. Pushes to targets beyond the threshold may still be running.
    pub(crate) fn is_decided(&self) -> bool {
        self.pending.is_empty()
    }

    pub(crate) fn removes(&self) -> bool {
        self.action != PushAction::Ensure
    }

    /// Returns true if a new version for this pool version can join this propagation.
    pub(crate) fn can_join(&self, bound_pool: &Arc<BoundPool>) -> bool {
        self.action == PushAction::Ensure && Arc::ptr_eq(&self.bound_pool, bound_pool) && !self.is_decided()
    }

    /// Returns false for a version that does not follow the pending ones, because the database has lost those.
    pub(crate) fn is_continued_by(&self, version: (Generation, Serial)) -> bool {
        self.pending.is_continued_by(version)
    }

    pub(crate) fn add_version(&mut self, version: (Generation, Serial), soa: Option<Record>) {
        let deadline = Instant::now() + self.ctx.config.propagation_timeout;
        let entry = PendingVersion {
            generation: version.0,
            wanted: Wanted::Serial(version.1),
            threshold_from: Instant::now() + self.ctx.threshold_wait,
            deadline,
        };
        if self.pending.add(entry) {
            self.linger_until = deadline;
            self.notify_and_poll(soa);
        }
    }

    /// Sends NOTIFY and polls again, with the initial delays.
    pub(crate) fn notify_and_poll(&mut self, soa: Option<Record>) {
        self.repushed = false;
        self.notifier.set_version(soa);
        self.repeat = Backoff::new(RENOTIFY_FIRST_DELAY, RENOTIFY_MAX_DELAY);
        if self.renotify_at.is_some() {
            self.start_polling();
        }
    }

    /// Returns the latest answer of each name server, in pool order.
    pub(crate) fn answers(&self) -> Vec<Answer> {
        self.servers.iter().map(|server| server.answer).collect()
    }

    /// Waits for the next report, or returns `None` when finished. Cancel-safe.
    pub(crate) async fn next_report(&mut self) -> Option<Report> {
        loop {
            self.extend_for_pauses();
            let threshold_time = self.pending.next_threshold_time(Instant::now());
            if let Some(report) = self.due_report() {
                return Some(report);
            }
            let deadline = self.pending.deadline().unwrap_or(self.linger_until).max(self.extended_until);
            if self.is_decided() && (self.pushes.is_empty() || deadline <= Instant::now()) {
                return None;
            }
            let renotify_at = self.renotify_at.unwrap_or(deadline);
            let fail_over_at = self.failovers.due_at.unwrap_or(deadline);
            tokio::select! {
                biased;
                Some((at, outcome)) = self.pushes.next(), if !self.pushes.is_empty() => self.on_push_done(at, &outcome),
                Some(Ok((at, effect))) = self.failovers.tasks.next(), if !self.failovers.tasks.is_empty() => {
                    self.on_failover_done(at, effect);
                }
                Some((at, answer)) = self.polls.next(), if !self.polls.is_empty() => self.on_poll_done(at, answer),
                () = sleep_until(deadline) => {}
                () = sleep_until(threshold_time.unwrap_or(deadline)), if threshold_time.is_some() => {}
                () = sleep_until(fail_over_at), if fail_over_at < deadline => self.fail_over_lagging(),
                () = sleep_until(renotify_at), if renotify_at < deadline => {
                    self.verify_lagging();
                    self.renotify();
                    self.renotify_at = Some(Instant::now() + self.repeat.next_delay());
                }
            }
        }
    }

    /// Returns a report if a version has succeeded, expired or cannot succeed.
    fn due_report(&mut self) -> Option<Report> {
        let threshold = self.ctx.config.threshold_percentage;
        let cannot_succeed = !self.meets_threshold(|progress| progress != Progress::Failed)
            || (self.action == PushAction::Ensure && self.servers.is_empty());
        let (entry, outcome) = if cannot_succeed {
            (self.pending.take_all()?, Outcome::Failed)
        } else if let Some(reached) = self.take_reached(threshold) {
            (reached, Outcome::Propagated)
        } else {
            let now = Some(Instant::now()).filter(|now| *now >= self.extended_until)?;
            let expired = self.pending.take_expired(now)?;
            let missing = weigh(expired.wanted, &self.answers(), threshold) == Consensus::ZoneMissing;
            (expired, if missing { Outcome::NoZone } else { Outcome::Failed })
        };
        let has_waited = outcome == Outcome::Propagated && !self.ctx.threshold_wait.is_zero();
        for (server, known) in self.servers.iter_mut().zip(&self.bound_pool.pool.nameservers) {
            let lacks_version = !entry.is_shown_by(server.answer);
            self.observer.ended(&known.at, lacks_version);
            server.is_left_behind = has_waited && lacks_version;
        }
        self.fail_over_after_report(entry, outcome);
        if self.is_decided() {
            self.polls.clear();
            self.renotify_at = None;
            if outcome != Outcome::Propagated {
                self.pushes.clear();
            }
        }
        Some(Report { generation: entry.generation, outcome })
    }

    fn take_reached(&mut self, threshold: u8) -> Option<PendingVersion> {
        // The audit repairs a missed change, but a deletion that has ended is repeated only on a joined server. Without
        // a `threshold_wait`, the threshold alone decides, as in Designate.
        let done = if self.removes() && !self.ctx.threshold_wait.is_zero() {
            let pool = &self.bound_pool.pool;
            let mut targets = pool.targets.iter().zip(&self.targets);
            targets
                .all(|(target, progress)| *progress == Progress::Done || pool.joined_server(target).is_some())
        } else {
            self.meets_threshold(|progress| progress == Progress::Done)
        };
        let answers = self.answers();
        done.then(|| self.pending.take_reached(&answers, threshold)).flatten()
    }

    /// Returns true if the share of matching targets meets the threshold.
    fn meets_threshold(&self, is_match: impl Fn(Progress) -> bool) -> bool {
        if self.targets.is_empty() {
            return self.action != PushAction::Ensure;
        }
        let count = self.targets.iter().filter(|target| is_match(**target)).count();
        count * 100 >= usize::from(self.ctx.config.threshold_percentage) * self.targets.len()
    }

    /// The newest serial in flight, unless the pool's servers count their own.
    fn published(&self) -> Option<Serial> {
        match self.pending.newest()?.wanted {
            Wanted::Serial(serial) if !has_own_serials(&self.bound_pool.pool) => Some(serial),
            _ => None,
        }
    }

    fn push_all(&mut self, is_fresh: bool) {
        self.pushed_at = Instant::now();
        self.pushes.clear();
        for (at, (bound, error)) in self.bound_pool.targets.iter().zip(&self.target_errors).enumerate() {
            let (zone, pool, ctx) = (self.zone.clone(), self.bound_pool.pool.id, Arc::clone(&self.ctx));
            let action =
                if self.targets.get(at) == Some(&Progress::Done) { self.action } else { self.first_action };
            let pushing = push(
                Arc::clone(bound),
                (zone, self.published()),
                pool,
                action,
                ctx,
                is_fresh,
                Arc::clone(error),
            );
            self.pushes.push(Box::pin(async move { (at, pushing.await) }));
        }
        self.targets.fill(Progress::Running);
        // There is no push to wait for.
        if self.targets.is_empty() {
            self.start_polling();
        }
    }

    fn on_push_done(&mut self, at: usize, outcome: &Result<(), BackendError>) {
        self.extend_for_pauses();
        if let Some(bound) = self.bound_pool.targets.get(at) {
            self.observer.pushed(&bound.target, self.pushed_at, outcome);
        }
        let is_conflict = matches!(outcome, Err(BackendError::Conflict { .. }));
        let is_foreign = self.removes() && is_conflict;
        if let Some(progress) = self.targets.get_mut(at) {
            *progress = if outcome.is_ok() || is_foreign { Progress::Done } else { Progress::Failed };
        }
        if let Some(error) = self.target_errors.get(at) {
            let before = std::mem::replace(&mut *error.lock(), outcome.clone().err().filter(|_| !is_foreign));
            self.unreachable |= before.is_some();
        }
        self.resume_polls();
        // The serial of someone else's zone must neither confirm ours nor raise it.
        if is_conflict {
            self.mark_foreign(at);
        }
        if outcome.is_err() && !is_foreign {
            return;
        }
        if let Some(bound) = self.bound_pool.targets.get(at)
            && self.action == PushAction::Ensure
            && bound.takes_notify()
        {
            self.notifier.notify_once(bound.target.notify_at(), bound.target.tsigkey_id);
            self.check_recovery(bound);
        }
        if self.renotify_at.is_none() && !self.is_decided() {
            if self.action == PushAction::Ensure {
                self.notifier.notify_non_targets(&self.bound_pool);
            }
            self.start_polling();
        }
    }

    /// Treats the name server of a target with an unmanaged zone of the same name as not having our zone.
    fn mark_foreign(&mut self, at: usize) {
        self.has_name_conflict = true;
        let Some(addr) = self.bound_pool.targets.get(at).map(|bound| bound.target.notify_at()) else {
            return;
        };
        for (server, known) in self.servers.iter_mut().zip(&self.bound_pool.pool.nameservers) {
            if known.at == addr {
                (server.answer, server.has_foreign_zone) = (Answer::NoZone, true);
            }
        }
    }

    /// Resends NOTIFY to lagging servers.
    fn renotify(&mut self) {
        let servers = self.bound_pool.pool.nameservers.iter().zip(&self.servers);
        let current = servers.filter(|(_, server)| self.pending.satisfied_by(server.answer));
        let current: Vec<_> = current.map(|(known, _)| known).collect();
        self.notifier.repeat(&current);
        if self.action == PushAction::Ensure && current.len() < self.servers.len() {
            let pool = &self.bound_pool.pool;
            let targets = self.bound_pool.targets.iter().filter(|bound| bound.needs_transfer_request());
            // The request makes the server transfer the whole zone. Another Ordain acts on a NOTIFY that it accepts.
            let is_spared = |target: &Target| {
                let at = target.notify_at();
                current.iter().any(|server| server.at == at)
                    || (pool.joined_server(target).is_some() && self.notifier.was_accepted_by(&at))
            };
            let lagging = targets.filter(|bound| !is_spared(&bound.target)).cloned().collect();
            let published = self.published();
            let servers = pool.nameservers.iter().map(|server| server.at.clone()).collect();
            self.notifier.request_transfers(lagging, &self.zone, published, servers);
        }
        self.repeat_catalog();
    }
}

#[cfg(test)]
mod tests;
