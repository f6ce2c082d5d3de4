//! The periodic task that has workers compare every zone with its name servers.
//!
//! Invariants: those of [`super::tasks`]. A pass handles one page, so that shards can be handed over between pages.

use std::time::Duration;

use ordain_config::AuditConfig;
use ordain_domain::service::periodic::audit_cursor::{AuditCursor, has_other_shards};
use ordain_domain::service::periodic::shard_lease::ShardLease;
use ordain_domain::time::Timestamp;
use ordain_runtime::clock::Clock;
use tokio::time::{Instant, sleep_until};

use super::ownership::Ownership;
use crate::actors::reconcile::Next;
use crate::actors::worker::api::Worker;
use crate::actors::worker::api::audit::AuditZones;
use crate::transport::{Cx, Fault, ServiceRef};

const MAX_PAGE_SIZE: u32 = 200;
const TICKS_PER_INTERVAL: u32 = 40;
const TICK_RANGE: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(10));
/// A producer that starts this soon after a restore assumes that its round has not been completed.
const RECENT_RESTORE: Duration = Duration::from_secs(3600);

/// The time between passes when no shard is due.
pub(super) fn tick(config: AuditConfig) -> Duration {
    match config.interval {
        Duration::ZERO => TICK_RANGE.1,
        interval => (interval / TICKS_PER_INTERVAL).clamp(TICK_RANGE.0, TICK_RANGE.1),
    }
}

#[derive(Debug)]
pub(super) struct Audit {
    ownership: Ownership,
    worker: ServiceRef<Worker>,
    clock: Clock,
    config: AuditConfig,
    cursor: AuditCursor,
    /// The restore for which this producer has started a round.
    restored_at: Option<Timestamp>,
    /// The shards that this round covers. It starts again for further ones, whose last owner may not have finished them.
    hurried: Vec<ShardLease>,
}

impl Audit {
    pub(super) fn new(
        ownership: Ownership,
        worker: ServiceRef<Worker>,
        clock: Clock,
        config: AuditConfig,
    ) -> Self {
        let mut cursor = AuditCursor::new(config.interval, clock.now());
        // The machine may have gone back to a snapshot. Only the name servers' serials show that, and only until a
        // zone's next change.
        if !config.interval.is_zero() {
            cursor.hurry();
        }
        Self { ownership, worker, clock, config, cursor, restored_at: None, hurried: Vec::new() }
    }

    pub(super) async fn pass(&mut self, cx: &Cx) -> Result<Next, Fault> {
        let (started, now) = (Instant::now(), self.clock.now());
        self.cursor.tick(now);
        let work = self.ownership.begin().await;
        if work.leases().is_empty() {
            return Ok(Next::AtTick);
        }
        let (leases, after) = self.cursor.page(work.leases());
        let limit = self.config.max_rate.clamp(1, MAX_PAGE_SIZE);
        let message = AuditZones { leases, after, limit, list_interval: self.config.interval };
        let audited = self.worker.call(cx, message).await?;
        let held = work.leases().to_vec();
        drop(work);
        self.cursor.advance(audited.next);
        if audited.restored_at != self.restored_at {
            self.restored_at = audited.restored_at;
            self.hurried.clear();
        }
        let is_recent = audited.restored_at.is_some_and(|at| now.since(at) < RECENT_RESTORE);
        if is_recent && has_other_shards(&held, &self.hurried) {
            self.cursor.hurry();
        }
        self.hurried = held;
        sleep_until(started + Duration::from_secs(1) * audited.zones / self.config.max_rate.max(1)).await;
        Ok(Next::at_once_if(self.cursor.is_behind()))
    }
}
