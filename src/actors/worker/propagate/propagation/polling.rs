//! Polls the name servers of a propagation until each shows the wanted state.

use std::sync::Arc;

use hickory_proto::op::ResponseCode;
use ordain_domain::dns::serial::Serial;
use ordain_domain::pool::threshold::Answer;
use ordain_runtime::sync::backoff::Backoff;
use tokio::time::{Instant, sleep};

use super::{Progress, Propagation, PushAction};
use crate::actors::central::api::work::{Found, Lookup};
use crate::actors::worker::backends::ZoneSpec;
use crate::actors::worker::propagate::context::PropagationContext;
use crate::actors::worker::propagate::observer::Poll;
use crate::dns::client::PollAnswer;

const POLL_BACKOFF_FACTOR: f64 = 1.6;

impl Propagation {
    /// Starts the polls, and the timers that act on a lagging server.
    pub(super) fn start_polling(&mut self) {
        self.renotify_at = Some(Instant::now() + self.repeat.next_delay());
        self.schedule_failover();
        self.restart_polls();
    }

    /// Restarts polling of all servers with the initial delay.
    pub(super) fn restart_polls(&mut self) {
        self.polls.clear();
        for at in 0..self.servers.len() {
            if let Some(server) = self.servers.get_mut(at) {
                (server.backoff, server.awaits_push) = (poll_backoff(&self.ctx), false);
            }
            self.schedule_poll(at);
        }
    }

    /// Restarts polling of the servers whose push has just ended.
    pub(super) fn resume_polls(&mut self) {
        for at in 0..self.servers.len() {
            let is_due = !self.is_decided() && self.own_push(at) != Some(Progress::Running);
            if let Some(server) = self.servers.get_mut(at).filter(|server| server.awaits_push && is_due) {
                (server.backoff, server.awaits_push) = (poll_backoff(&self.ctx), false);
                self.schedule_poll(at);
            }
        }
    }

    fn schedule_poll(&mut self, at: usize) {
        let (Some(server), Some(addr)) = (self.servers.get_mut(at), self.bound_pool.pool.nameservers.get(at))
        else {
            return;
        };
        if server.has_foreign_zone {
            return;
        }
        let delay = server.backoff.next_delay();
        server.polled_at = Instant::now() + delay;
        let (ctx, addr, key) = (Arc::clone(&self.ctx), addr.at.clone(), addr.tsigkey_id);
        let (zone, has_name_conflict) = (self.zone.clone(), self.has_name_conflict);
        self.polls.push(Box::pin(async move {
            sleep(delay).await;
            match ctx.poll(&addr, key, &zone.name).await {
                PollAnswer::Serial(serial)
                    if has_name_conflict && !is_own_serial(&ctx, &zone, serial).await =>
                {
                    (at, PollAnswer::NoZone(ResponseCode::NoError))
                }
                answer => (at, answer),
            }
        }));
    }

    /// Returns the progress of the push to this server's own target, if it has one.
    fn own_push(&self, at: usize) -> Option<Progress> {
        let addr = &self.bound_pool.pool.nameservers.get(at)?.at;
        let own = self.bound_pool.targets.iter().position(|bound| bound.target.notify_at() == *addr)?;
        self.targets.get(own).copied()
    }

    /// Returns true if this server's own target is done or, if it has none, all pushes have finished.
    pub(super) fn should_have_zone(&self, at: usize) -> bool {
        self.own_push(at).map_or(self.pushes.is_empty(), |progress| progress == Progress::Done)
    }

    /// Must run before the server's answer is updated.
    fn observe_poll(&self, at: usize, answer: &PollAnswer) {
        let Some((server, known)) = self.servers.get(at).zip(self.bound_pool.pool.nameservers.get(at)) else {
            return;
        };
        let shown = self.pending.first_shown(server.answer, answer.counts_as());
        // A version's deadline is one timeout after its start.
        let lag =
            shown.map(|version| (Instant::now() + self.ctx.config.propagation_timeout) - version.deadline);
        let is_current = self.pending.satisfied_by(answer.counts_as());
        self.observer.polled(&Poll { server: &known.at, started: server.polled_at, answer, is_current, lag });
    }

    pub(super) fn on_poll_done(&mut self, at: usize, answer: PollAnswer) {
        self.observe_poll(at, &answer);
        let counts = answer.counts_as();
        self.unreachable |= matches!(answer, PollAnswer::NoAnswer(_));
        tracing::trace!(zone_id = %self.zone.id, server = at, ?answer, "SOA poll completed");
        if let Some(server) = self.servers.get_mut(at).filter(|server| !server.has_foreign_zone) {
            server.answer = counts;
            server.answers = !matches!(answer, PollAnswer::NoAnswer(_));
            server.unwanted = (!self.pending.satisfied_by(counts)).then_some(answer);
        }
        if self.action == PushAction::Ensure
            && counts == Answer::NoZone
            && self.should_have_zone(at)
            && !self.repushed
        {
            // The server lacks a zone that is cached as pushed: trust the server and push again.
            self.repushed = true;
            self.bound_pool.targets.iter().for_each(|bound| bound.forget(self.zone.id));
            self.push_all(false);
        }
        if self.pending.satisfied_by(counts) {
            return;
        }
        // A server does not get a new zone before its push ends, so further polls would only add to its load.
        let awaits_push = counts == Answer::NoZone && self.own_push(at) == Some(Progress::Running);
        match self.servers.get_mut(at) {
            Some(server) if awaits_push => server.awaits_push = true,
            _ => self.schedule_poll(at),
        }
    }
}

/// Returns true if the zone was published with this serial, or if central is unavailable.
async fn is_own_serial(ctx: &PropagationContext, zone: &ZoneSpec, serial: Serial) -> bool {
    ctx.central.look_up(Lookup::Serial(zone.id, serial)).await != Ok(Found::Nothing)
}

pub(super) fn poll_backoff(ctx: &PropagationContext) -> Backoff {
    Backoff::new(ctx.config.poll_first_delay, ctx.config.poll_backoff_max).with_factor(POLL_BACKOFF_FACTOR)
}
