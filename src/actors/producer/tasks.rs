//! The producer's periodic tasks. Each is a function of a [`Task`], or of a type with its own state.
//!
//! Invariants: a task works only on owned shards and passes their fencing tokens to the service that writes. Tasks are
//! idempotent, so a brief overlap of two producers only wastes work.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use coordinator::{Coordinator, Epoch, GroupMember};
use ordain_config::{ExistsConfig, ProducerConfig};
use ordain_domain::ids::ZoneId;
use ordain_domain::service::periodic::shard::Shard;
use ordain_domain::service::periodic::shard_lease::ShardLease;
use ordain_runtime::clock::Clock;
use tokio::time::Instant;

use super::SERVICES;
use super::ownership::{Ownership, WorkGuard};
use super::table::LIVENESS;
use crate::actors::central::api::Central;
use crate::actors::central::api::inbox::ForgetOutcomes;
use crate::actors::central::api::outbox::{EmitExists, OUTBOX_BUSY};
use crate::actors::central::api::services::SweepServiceStatuses;
use crate::actors::central::api::zones::{PurgeZones, TrimJournals};
use crate::actors::reconcile::Next;
use crate::actors::worker::api::{RecoverShards, Worker};
use crate::transport::{Cx, Fault, ServiceRef};

/// Interval between comparisons of service statuses with leases while the membership is unchanged.
const LIVENESS_RECHECK_INTERVAL: Duration = Duration::from_secs(15);
/// Time limit for one journal trim pass, which delays a handover of the shard.
const MAX_TRIM_TIME: Duration = Duration::from_secs(10);

/// What a task works with.
#[derive(Debug)]
pub(super) struct Task {
    pub(super) name: &'static str,
    pub(super) ownership: Ownership,
    pub(super) central: ServiceRef<Central>,
    pub(super) worker: ServiceRef<Worker>,
    pub(super) config: ProducerConfig,
}

/// Restarts publishing and propagation of lagging zones, which makes up for lost messages.
pub(super) async fn recover(task: &Task, cx: &Cx) -> Result<Next, Fault> {
    let work = task.ownership.begin().await;
    let leases = work.leases().to_vec();
    if leases.is_empty() {
        return Ok(Next::AtTick);
    }
    let message =
        RecoverShards { leases, limit: task.config.recovery.batch_size, tick: work.tick(task.name) };
    let found = task.worker.call(cx, message).await?;
    if found.zones > 0 {
        tracing::info!(zones = found.zones, "recovery resumed lagging zones");
    }
    Ok(Next::AtTick)
}

/// Purges the rows of deleted zones after the retention time.
pub(super) async fn purge_zones(task: &Task, cx: &Cx) -> Result<Next, Fault> {
    let work = task.ownership.begin().await;
    let config = task.config.zone_purge;
    let (older_than, limit) = (config.time_threshold.as_secs(), config.batch_size);
    while !work.leases().is_empty() {
        let message =
            PurgeZones { leases: work.leases().to_vec(), older_than, limit, tick: work.tick(task.name) };
        let purged = task.central.call(cx, message).await?;
        tracing::debug!(purged, "purged deleted zones");
        if purged < u64::from(limit) || cx.is_expired() {
            break;
        }
    }
    Ok(Next::AtTick)
}

/// Marks services without a recent heartbeat as DOWN.
pub(super) async fn mark_services_down(task: &Task, cx: &Cx) -> Result<Next, Fault> {
    let work = task.ownership.begin().await;
    let Some(token) = singleton_token(&work) else { return Ok(Next::AtTick) };
    let down_after = Some(task.config.service_status.time_threshold.as_secs());
    let tick = work.tick(task.name);
    let message = SweepServiceStatuses { down_after, remove_after: None, leased: None, token, tick };
    task.central.call(cx, message).await?;
    Ok(Next::AtTick)
}

/// Deletes the statuses of stopped and long-dead services.
pub(super) async fn remove_services(task: &Task, cx: &Cx) -> Result<Next, Fault> {
    let work = task.ownership.begin().await;
    let Some(token) = singleton_token(&work) else { return Ok(Next::AtTick) };
    let remove_after = Some(task.config.service_cleanup.time_threshold.as_secs());
    let tick = work.tick(task.name);
    let message = SweepServiceStatuses { down_after: None, remove_after, leased: None, token, tick };
    task.central.call(cx, message).await?;
    Ok(Next::AtTick)
}

/// Deletes old journal entries.
pub(super) async fn trim_journals(task: &Task, cx: &Cx) -> Result<Next, Fault> {
    let work = task.ownership.begin().await;
    let Some(token) = singleton_token(&work) else { return Ok(Next::AtTick) };
    let config = task.config.journal_trim;
    let (older_than, limit) = (config.time_threshold.as_secs(), config.batch_size);
    let started = Instant::now();
    loop {
        let message = TrimJournals { token, older_than, limit, tick: work.tick(task.name) };
        let is_done = task.central.call(cx, message).await? == 0;
        if is_done || started.elapsed() > MAX_TRIM_TIME {
            return Ok(Next::at_once_if(!is_done));
        }
    }
}

/// Deletes expired results of idempotent requests.
pub(super) async fn trim_inbox(task: &Task, cx: &Cx) -> Result<Next, Fault> {
    let work = task.ownership.begin().await;
    let Some(token) = singleton_token(&work) else { return Ok(Next::AtTick) };
    let config = task.config.inbox_trim;
    let message =
        ForgetOutcomes { token, older_than: config.time_threshold.as_secs(), limit: config.batch_size };
    while task.central.call(cx, message.clone()).await? > 0 && !cx.is_expired() {}
    Ok(Next::AtTick)
}

/// Marks services as DOWN within seconds of their lease ending.
#[derive(Debug)]
pub(super) struct Liveness {
    pub(super) ownership: Ownership,
    pub(super) central: ServiceRef<Central>,
    pub(super) coordinator: Arc<dyn Coordinator>,
    /// Epoch of the last processed membership view, and when it was processed.
    pub(super) seen: Option<(Epoch, Instant)>,
}

impl Liveness {
    pub(super) async fn pass(&mut self, cx: &Cx) -> Result<Next, Fault> {
        let work = self.ownership.begin().await;
        let Some(token) = singleton_token(&work) else { return Ok(Next::AtTick) };
        let known = self.coordinator.cached(&SERVICES).view.epoch;
        let fresh =
            |(epoch, at): (Epoch, Instant)| epoch == known && at.elapsed() < LIVENESS_RECHECK_INTERVAL;
        if self.seen.is_some_and(fresh) {
            return Ok(Next::AtTick);
        }
        let read = self.coordinator.read(&SERVICES).await;
        let view = read.map_err(|error| Fault::unavailable("no_coordinator", error.to_string()))?.view;
        if view.members.is_empty() {
            return Ok(Next::AtTick);
        }
        let instance = |entry: &GroupMember| entry.member.id.as_str().rsplit_once(':')?.1.parse().ok();
        let leased = Some(view.members.iter().filter_map(instance).collect());
        let tick = work.tick(LIVENESS);
        let message = SweepServiceStatuses { down_after: None, remove_after: None, leased, token, tick };
        self.central.call(cx, message).await?;
        self.seen = Some((view.epoch, Instant::now()));
        Ok(Next::AtTick)
    }
}

/// Emits `dns.zone.exists` notifications once per period.
#[derive(Debug)]
pub(super) struct PeriodicExists {
    pub(super) ownership: Ownership,
    pub(super) central: ServiceRef<Central>,
    pub(super) clock: Clock,
    pub(super) config: ExistsConfig,
    /// End of the last emitted period per shard. Caches the database's record to avoid repeated calls.
    pub(super) emitted: HashMap<Shard, i64>,
}

impl PeriodicExists {
    pub(super) async fn pass(&mut self, cx: &Cx) -> Result<Next, Fault> {
        let work = self.ownership.begin().await;
        let length = i64::try_from(self.config.interval.as_secs()).unwrap_or(i64::MAX).max(1);
        let end = self.clock.now().seconds().div_euclid(length).saturating_mul(length);
        let leases = self.pending_shards(&work, end);
        let (mut after, limit) = (None, self.config.batch_size);
        while !leases.is_empty() {
            let period = (end.saturating_sub(length), end);
            let message = EmitExists { leases: leases.clone(), after, period, limit };
            after = match self.central.call(cx, message).await {
                Ok(next) => next,
                // The next pass resumes here.
                Err(fault) if fault.kind == OUTBOX_BUSY => return Ok(Next::AtTick),
                Err(fault) => return Err(fault),
            };
            self.mark_emitted(&leases, after, end);
            if after.is_none() {
                break;
            }
        }
        Ok(Next::AtTick)
    }

    /// Marks the shards up to that of `upto` as emitted, or all of them for `None`.
    fn mark_emitted(&mut self, leases: &[ShardLease], upto: Option<ZoneId>, end: i64) {
        let upto = upto.map_or(Shard::LAST, Shard::of);
        self.emitted.retain(|_, last| *last == end);
        let done = leases.iter().flat_map(shards).filter(|shard| *shard <= upto);
        self.emitted.extend(done.map(|shard| (shard, end)));
    }

    /// The owned shards not yet emitted for the period that ends at `end`.
    fn pending_shards(&self, work: &WorkGuard, end: i64) -> Vec<ShardLease> {
        let mut leases: Vec<ShardLease> = Vec::new();
        for held in work.leases() {
            for shard in shards(held).filter(|shard| self.emitted.get(shard) != Some(&end)) {
                match leases.last_mut() {
                    Some(last) if last.token == held.token && last.last.number() + 1 == shard.number() => {
                        last.last = shard;
                    }
                    _ => leases.push(ShardLease { first: shard, last: shard, token: held.token }),
                }
            }
        }
        leases
    }
}

fn shards(lease: &ShardLease) -> impl Iterator<Item = Shard> + use<> {
    (lease.first.number()..=lease.last.number()).filter_map(|number| Shard::try_from(number).ok())
}

/// The fencing token for unsharded tasks, which the owner of the first shard runs.
pub(super) fn singleton_token(work: &WorkGuard) -> Option<u64> {
    work.leases().iter().find(|held| held.covers(Shard::FIRST)).map(|held| held.token)
}
