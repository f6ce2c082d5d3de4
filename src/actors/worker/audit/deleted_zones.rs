//! Removes from a target the zones that were deleted while it was not in its pool.
//!
//! Nothing records when a target joined. So each worker sweeps every target that is new to it, for the zones that were
//! deleted before the pool's last change. Once those are purged, a worker's start sends no command.
//!
//! Invariant: a zone stays if it was abandoned, is not Ordain's, has a live successor, or has a newer serial than the
//! deleted one. In the last case it is a later zone of that name, which a restore may have lost.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use ordain_domain::page::{Direction, PageRequest};
use ordain_domain::time::Timestamp;
use ordain_domain::zone::Zone;
use ordain_domain::zone::serial_check::has_own_serials;
use ordain_runtime::sync::spawn::SpawnBoxed as _;
use tokio::time::{sleep, timeout};

use crate::actors::central::api::deleted_zones::FindDeletedZones;
use crate::actors::worker::backends::pool_cache::{BoundPool, BoundTarget};
use crate::actors::worker::backends::{BackendError, ZoneSpec};
use crate::actors::worker::context::WorkerContext;
use crate::actors::worker::propagate::push::{PushAction, push};
use crate::actors::worker::publish::evaluate::CLAIM_MARGIN;

const PAGE_SIZE: u64 = 500;

pub(super) fn sweep_new_targets(core: &Arc<WorkerContext>, pool: &Arc<BoundPool>) {
    for target in pool.targets.iter().filter(|target| target.sends_commands()) {
        let is_new = !target.is_swept.swap(true, Ordering::Relaxed);
        if let Some(changed_at) = pool.pool.updated_at.filter(|_| is_new) {
            let sweep = Sweep { core: Arc::clone(core), pool: Arc::clone(pool), target: Arc::clone(target) };
            core.ctx
                .tasks
                .spawn_boxed(core.ctx.stop.clone().run_until_cancelled_owned(sweep.run(changed_at)));
        }
    }
}

struct Sweep {
    core: Arc<WorkerContext>,
    pool: Arc<BoundPool>,
    target: Arc<BoundTarget>,
}

impl Sweep {
    async fn run(self, changed_at: Timestamp) {
        // A deletion that was in flight during the change ends without the new target, within the time of its claim.
        let claim = self.core.ctx.config.propagation_timeout + CLAIM_MARGIN;
        let (before, in_flight) = (Timestamp::default()..changed_at, changed_at..changed_at.plus(claim));
        for (delay, deleted) in [(Duration::ZERO, before), (claim, in_flight)] {
            sleep(delay).await;
            while self.is_in_pool()
                && let Err(error) = self.remove_all(&deleted).await
            {
                let server = self.target.target.notify_at();
                tracing::info!(%server, error, "failed to remove deleted zones from a pool target; retrying");
                sleep(CLAIM_MARGIN).await;
            }
        }
    }

    fn is_in_pool(&self) -> bool {
        let current = self.core.pool_cache.snapshot().remove(&self.pool.pool.id);
        current.is_some_and(|pool| pool.targets.iter().any(|target| Arc::ptr_eq(target, &self.target)))
    }

    async fn remove_all(&self, deleted: &Range<Timestamp>) -> Result<(), String> {
        let mut marker = None;
        loop {
            let page =
                PageRequest { limit: PAGE_SIZE, marker, sort_key: (), direction: Direction::Ascending };
            let found = self.core.ctx.central.call(FindDeletedZones { name: None, page }).await;
            let found = found.map_err(|fault| fault.to_string())?.items;
            let Some(last) = found.last() else { return Ok(()) };
            marker = Some(last.zone.id.uuid());
            for one in found {
                let is_missed = one.zone.pool_id == self.pool.pool.id && deleted.contains(&one.deleted_at);
                if is_missed && !one.is_abandoned() && self.is_in_pool() {
                    self.remove(one.zone).await?;
                }
            }
        }
    }

    async fn remove(&self, zone: Zone) -> Result<(), String> {
        let (target, ctx) = (Arc::clone(&self.target), Arc::clone(&self.core.ctx));
        let serial = (!has_own_serials(&self.pool.pool)).then_some(zone.serial);
        let action = PushAction::Remove { hard: zone.hard_delete, was_served: false };
        let spec = ZoneSpec { id: zone.id, name: zone.name };
        let removal = push(target, (spec, serial), zone.pool_id, action, ctx, true, Arc::default());
        match timeout(self.core.ctx.config.propagation_timeout, removal).await {
            Ok(Ok(()) | Err(BackendError::Conflict { .. })) => Ok(()),
            Ok(Err(error)) => Err(error.to_string()),
            Err(elapsed) => Err(elapsed.to_string()),
        }
    }
}
