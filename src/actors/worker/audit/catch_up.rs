//! Brings a name server that answers again the changes and deletions that have ended without it.
//!
//! Invariant: no zone changes its status. Central only ends the problems of the zones that the server has confirmed.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::{PoolId, ZoneId};
use ordain_domain::pool::Nameserver;
use ordain_domain::pool::threshold::Answer;
use tokio::time::{sleep, timeout};

use crate::actors::central::api::audit::{AuditedZone, RepairZones};
use crate::actors::worker::backends::pool_cache::BoundTarget;
use crate::actors::worker::backends::{BackendError, ZoneSpec};
use crate::actors::worker::context::WorkerContext;
use crate::actors::worker::propagate::context::PropagationContext;
use crate::actors::worker::propagate::push::{PushAction, push};
use crate::dns::client::{Notify, NotifyPolicy, PollAnswer};

const CONCURRENT_ZONES: usize = 16;
/// The time that a server gets for the transfers, before it is asked again.
const TRANSFER_TIME: Duration = Duration::from_secs(1);

type Version = (ZoneId, Name, Serial);

pub(super) struct CatchUp<'a> {
    ctx: &'a Arc<PropagationContext>,
    server: &'a Nameserver,
    /// The server's own target, if it has one and this worker knows its pool.
    target: Option<(PoolId, Arc<BoundTarget>)>,
    timeout: Duration,
}

impl<'a> CatchUp<'a> {
    pub(super) fn new(core: &'a WorkerContext, server: &'a Nameserver, timeout: Duration) -> Self {
        let pools = core.pool_cache.snapshot().into_values();
        let mut pools = pools.filter(|bound| bound.pool.nameservers.iter().any(|one| one.id == server.id));
        let target = pools.find_map(|bound| {
            let mut targets = bound.targets.iter().filter(|target| target.takes_notify());
            let own = targets.find(|target| target.target.notify_at() == server.at)?;
            Some((bound.pool.id, Arc::clone(own)))
        });
        Self { ctx: &core.ctx, server, target, timeout }
    }

    /// Returns true if central has been told of any zone, so that it may know of more.
    pub(super) async fn run(&self, unconfirmed: Vec<Version>, deleted: Vec<Version>) -> bool {
        let mut confirmed = Vec::new();
        for zone in deleted {
            let action = PushAction::Remove { hard: false, was_served: false };
            if !matches!(self.push(&zone, action).await, Some(Ok(()) | Err(BackendError::Conflict { .. }))) {
                break;
            }
            confirmed.push(self.confirmation(&zone, Answer::NoZone));
        }
        let mut lacking = Vec::new();
        for (zone, answer) in self.poll(unconfirmed).await {
            match answer {
                Answer::Serial(served) if served == zone.2 => {
                    confirmed.push(self.confirmation(&zone, answer));
                }
                Answer::Serial(served) if served.is_newer_than(zone.2) => {}
                _ => lacking.push((zone, answer)),
            }
        }
        let mut sent = Vec::new();
        for chunk in lacking.chunks(CONCURRENT_ZONES) {
            let outcomes = join_all(chunk.iter().map(|(zone, answer)| self.send(zone, *answer))).await;
            if !outcomes.contains(&true) {
                break;
            }
            sent.extend(chunk.iter().map(|(zone, _)| zone.clone()));
        }
        if !sent.is_empty() {
            sleep(TRANSFER_TIME).await;
            let answers = self.poll(sent).await.into_iter();
            let current = answers.filter(|((.., serial), answer)| *answer == Answer::Serial(*serial));
            confirmed.extend(current.map(|(zone, answer)| self.confirmation(&zone, answer)));
        }
        !confirmed.is_empty()
            && self.ctx.central.call(RepairZones { leases: Vec::new(), zones: confirmed }).await.is_ok()
    }

    fn confirmation(&self, (id, _, serial): &Version, answer: Answer) -> AuditedZone {
        AuditedZone { id: *id, serial: *serial, answers: vec![(self.server.id, answer)] }
    }

    /// Leaves out the last zones if the server falls silent.
    async fn poll(&self, zones: Vec<Version>) -> Vec<(Version, Answer)> {
        let Nameserver { at, tsigkey_id, .. } = self.server;
        let mut found = Vec::new();
        for chunk in zones.chunks(CONCURRENT_ZONES) {
            let polls =
                chunk.iter().map(|(_, name, _)| self.ctx.poll_within(at, *tsigkey_id, name, self.timeout));
            let answers = join_all(polls).await;
            if answers.iter().all(|answer| matches!(answer, PollAnswer::NoAnswer(_))) {
                break;
            }
            found.extend(chunk.iter().cloned().zip(answers.iter().map(PollAnswer::counts_as)));
        }
        found
    }

    /// Adds the zone to the server if that lacks it, and sends NOTIFY. Returns true if the server has accepted that.
    async fn send(&self, zone: &Version, answer: Answer) -> bool {
        if answer == Answer::NoZone
            && !matches!(self.push(zone, PushAction::Verify).await, None | Some(Ok(())))
        {
            return false;
        }
        let target = self.target.as_ref().map(|(_, bound)| bound.target.tsigkey_id);
        let key = target.unwrap_or(self.server.tsigkey_id);
        let policy = NotifyPolicy { attempts: 1, first_timeout: self.timeout, tcp: self.ctx.config.all_tcp };
        self.ctx
            .notify(&self.server.at, key, &Notify { zone: zone.1.clone(), soa: None }, policy)
            .await
            .is_ok()
    }

    /// Returns `None` if the server has no target.
    async fn push(
        &self,
        (id, name, serial): &Version,
        action: PushAction,
    ) -> Option<Result<(), BackendError>> {
        let (pool, target) = self.target.clone()?;
        let limit = target.call_timeout(self.ctx.config.target_timeout);
        let zone = (ZoneSpec { id: *id, name: name.clone() }, Some(*serial));
        let pushed = push(target, zone, pool, action, Arc::clone(self.ctx), false, Arc::default());
        let late = |elapsed: tokio::time::error::Elapsed| {
            Err(BackendError::Unreachable { reason: elapsed.to_string() })
        };
        Some(timeout(limit, pushed).await.unwrap_or_else(late))
    }
}
