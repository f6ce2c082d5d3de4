//! Periodic tasks that resume interrupted imports, exports and pool updates, refresh secondary zones and keep
//! signed zones valid.
//!
//! Invariants: those of [`super::tasks`]. Independently of the producer, only one central holds a job at a time.

use super::tasks::{Task, singleton_token};
use crate::actors::central::api::pools::ResumePools;
use crate::actors::central::api::tasks::RunTasks;
use crate::actors::reconcile::Next;
use crate::actors::worker::api::RefreshShards;
use crate::actors::worker::api::dnssec::CheckDnssec;
use crate::transport::{Cx, Fault};

/// Transactions per call. Short calls keep the fencing token fresh.
const BATCHES_PER_CALL: u32 = 10;
const SIGNED_ZONES_PER_CALL: u32 = 100;

/// Resumes unclaimed imports and exports.
pub(super) async fn resume_zone_tasks(task: &Task, cx: &Cx) -> Result<Next, Fault> {
    let work = task.ownership.begin().await;
    let Some(token) = singleton_token(&work) else { return Ok(Next::AtTick) };
    let message = RunTasks { token, limit: task.config.zone_tasks.batch_size };
    while task.central.call(cx, message.clone()).await? > 0 && !cx.is_expired() {}
    Ok(Next::AtTick)
}

/// Resumes interrupted pool updates.
pub(super) async fn resume_pools(task: &Task, cx: &Cx) -> Result<Next, Fault> {
    let work = task.ownership.begin().await;
    let Some(token) = singleton_token(&work) else { return Ok(Next::AtTick) };
    let message = ResumePools { token, batches: BATCHES_PER_CALL };
    while task.central.call(cx, message.clone()).await? && !cx.is_expired() {}
    Ok(Next::AtTick)
}

/// Triggers the refresh of secondary zones that are due.
pub(super) async fn refresh_secondaries(task: &Task, cx: &Cx) -> Result<Next, Fault> {
    let work = task.ownership.begin().await;
    let (leases, limit) = (work.leases().to_vec(), task.config.secondary_refresh.batch_size);
    if leases.is_empty() {
        return Ok(Next::AtTick);
    }
    let found = task.worker.call(cx, RefreshShards { leases, limit, tick: work.tick(task.name) }).await?;
    tracing::debug!(zones = found.zones, "secondary zones due for refresh");
    Ok(Next::AtTick)
}

/// Renews signatures and advances key rollovers.
pub(super) async fn check_dnssec(task: &Task, cx: &Cx) -> Result<Next, Fault> {
    let work = task.ownership.begin().await;
    let (leases, limit) = (work.leases().to_vec(), SIGNED_ZONES_PER_CALL);
    let is_full =
        !leases.is_empty() && task.worker.call(cx, CheckDnssec { leases, limit }).await?.zones == limit;
    Ok(Next::at_once_if(is_full))
}
