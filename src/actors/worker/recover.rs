//! Resumes propagation of lagging zones after lost messages or failed workers.
//!
//! Invariants:
//! - A zone is retried at most once per backoff interval, which grows while it lags.
//! - A zone that already has a task in this worker is not restarted.
//! - A zone that this worker has no capacity for stays due.

use std::time::Duration;

use super::WorkerService;
use super::api::{RecoverShards, Recovered};
use crate::config::RecoveryConfig;
use crate::domain::service::shard::Shard;
use crate::domain::service::shard_lease::ShardLease;
use crate::store::StoreError;
use crate::store::repo::zones::{self, Lagging};
use crate::store::repo::{fences, idempotency};
use crate::sync::backoff::{Backoff, jitter};
use crate::transport::{Cx, Fault, Handle};

impl Handle<RecoverShards> for WorkerService {
    async fn handle(&self, _cx: &Cx, message: RecoverShards) -> Result<Recovered, Fault> {
        let started = self.resume_due(&message).await.map_err(|error| match error {
            StoreError::Fenced { .. } => Fault::conflict("fenced", error.to_string()),
            error => Fault::unavailable("database_unavailable", error.to_string()),
        })?;
        Ok(Recovered { zones: u32::try_from(started).unwrap_or(u32::MAX) })
    }
}

impl WorkerService {
    /// Starts tasks for the due zones and reschedules them, fenced by the shard tokens. Returns how many were started.
    async fn resume_due(&self, message: &RecoverShards) -> Result<usize, StoreError> {
        let RecoverShards { leases, limit, tick } = message;
        let ranges: Vec<_> = leases.iter().map(ShardLease::range).collect();
        let (core, ranges, limit) = (&self.core, &ranges, *limit);
        let now = core.clock.now();
        // A change is due immediately, so give its first attempt time to finish.
        let due_by = now.minus(core.recovery.retry_first);
        // A later due time can only come from a skewed clock.
        let latest = now.plus(core.recovery.retry_max.saturating_mul(2));
        let found = core
            .store
            .read(|tx| Box::pin(async move { zones::lagging(tx, ranges, due_by, latest, limit).await }))
            .await?;
        // Zones that have a task are only rescheduled, so that they do not crowd out the others.
        let (active, mut due): (Vec<Lagging>, Vec<Lagging>) =
            found.into_iter().partition(|lagging| core.registry.contains(lagging.zone.id));
        // Zones rejected for lack of capacity keep their place at the head of the queue.
        due.retain(|lagging| self.schedule_zone(lagging.zone.id).is_ok());
        let (active, due, recovery) = (&active, &due, core.recovery);
        if !active.is_empty() || !due.is_empty() {
            core.store
                .transact(|tx| {
                    Box::pin(async move {
                        let all = active.iter().chain(due);
                        let shards = all.map(|lagging| Shard::of(lagging.zone.id)).collect();
                        fences::claim_shards(tx, leases, shards).await?;
                        if !idempotency::claim(tx, tick.as_str(), now).await? {
                            return Ok(());
                        }
                        for Lagging { zone, attempts, .. } in active {
                            zones::schedule(tx, zone.id, *attempts, due_by.plus(retry_delay(recovery, 0)))
                                .await?;
                        }
                        for Lagging { zone, attempts, .. } in due {
                            // A worker that died during an attempt reported no failure, so keep the backoff short.
                            let has_failed = zone.progress.failed == zone.progress.generation;
                            let failed = if has_failed { *attempts } else { (*attempts).min(2) };
                            let next = due_by.plus(retry_delay(recovery, failed));
                            zones::schedule(tx, zone.id, failed.saturating_add(1), next).await?;
                        }
                        Ok::<_, StoreError>(())
                    })
                })
                .await?;
        }
        Ok(due.len())
    }
}

fn retry_delay(config: RecoveryConfig, attempts: u32) -> Duration {
    jitter(Backoff::new(config.retry_first, config.retry_max).delay(attempts.saturating_add(1)))
}
