//! Resumes propagation of lagging zones after lost messages or failed workers.
//!
//! Invariants:
//! - A zone is retried at most once per backoff interval, which grows while it lags.
//! - A zone that already has a task in this worker is not restarted. The task is woken only if the zone is in ERROR and
//!   its backoff was ended, by a recheck or a pool update.
//! - The time that zones currently wait to be published does not count as lag, up to `batch_window_max`.
//! - A zone that this worker has no capacity for stays due.

use std::time::Duration;

use ordain_config::RecoveryConfig;
use ordain_domain::zone::status::Status;
use ordain_runtime::sync::backoff::{Backoff, jitter};

use super::WorkerService;
use super::api::{RecoverShards, Recovered};
use crate::actors::central::api::work::{FindLagging, LaggingZones, Reschedule};
use crate::transport::{Cx, Fault, Handle};

impl Handle<RecoverShards> for WorkerService {
    /// Starts tasks for the due zones and reschedules them, fenced by the shard tokens.
    async fn handle(&self, cx: &Cx, message: RecoverShards) -> Result<Recovered, Fault> {
        let RecoverShards { leases, limit, tick } = message;
        let (core, recovery, cx) = (&self.core, self.core.recovery, &cx.as_system());
        // While the throttle holds zones back here, it probably does so in the other workers too. Such a zone is not lost.
        let held_back = core.publish_queue.longest_wait().min(core.ctx.config.batch_window_max);
        let (overdue_by, max_ahead) =
            (recovery.retry_first.saturating_add(held_back), recovery.retry_max.saturating_mul(2));
        let find = FindLagging { leases: leases.clone(), limit, overdue_by, max_ahead };
        let LaggingZones { due_by, zones: lagging } = core.ctx.central.service.call(cx, find).await?;
        let (mut zones, mut started) = (Vec::with_capacity(lagging.len()), 0);
        for (zone, progress, attempts) in lagging {
            // A zone that has a task is only rescheduled, so that it does not crowd out the others. A zone rejected for
            // lack of capacity keeps its place at the head of the queue.
            let is_rechecked = progress.status == Status::Error && attempts == 0;
            if core.registry.contains(zone) && !is_rechecked {
                zones.push((zone, attempts, due_by.plus(retry_delay(recovery, 0))));
            } else if self.schedule_zone(zone).is_ok() {
                // A worker that died during an attempt reported no failure, so keep the backoff short.
                let failed = if progress.failed == progress.generation { attempts } else { attempts.min(2) };
                zones.push((zone, failed.saturating_add(1), due_by.plus(retry_delay(recovery, failed))));
                started += 1;
            }
        }
        if !zones.is_empty() {
            core.ctx.central.service.call(cx, Reschedule { leases, tick, zones }).await?;
        }
        Ok(Recovered { zones: started })
    }
}

fn retry_delay(config: RecoveryConfig, attempts: u32) -> Duration {
    jitter(Backoff::new(config.retry_first, config.retry_max).delay(attempts.saturating_add(1)))
}
