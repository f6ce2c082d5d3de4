//! Takes a zone that central has published and claimed together with its change.
//!
//! Invariant: the message is used only if this worker has seen nothing newer of the zone. Otherwise it counts as a
//! wake-up, so that a late message cannot put a deleted zone back on the name servers.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;

use super::evaluate::Evaluation;
use crate::actors::central::api::work::ClaimedZone;
use crate::actors::worker::api::handover::TakeZone;
use crate::actors::worker::{WorkerService, schedule_with};
use crate::domain::ids::ZoneId;
use crate::domain::zone::generation::Generation;
use crate::transport::{Cx, Fault, Handle};

/// A worker with this many zone tasks counts as busy and declines hand-overs, because its batches then save more.
const BUSY_TASKS: usize = 2;
/// The number of claims that are remembered in order to recognise a late hand-over. A hand-over expires after a second,
/// in which a worker that is not busy claims far fewer zones.
const MAX_RECENT_CLAIMS: usize = 256;

/// The generations that this worker has claimed last.
#[derive(Debug, Default)]
pub(crate) struct RecentClaims(Mutex<VecDeque<(ZoneId, Generation)>>);

impl RecentClaims {
    pub(crate) fn note(&self, zone: &ClaimedZone) {
        let mut claims = self.0.lock();
        claims.truncate(MAX_RECENT_CLAIMS - 1);
        claims.push_front((zone.id, zone.progress.generation));
    }

    fn covers(&self, zone: &ClaimedZone) -> bool {
        self.0.lock().iter().any(|(id, generation)| *id == zone.id && *generation >= zone.progress.generation)
    }
}

impl Handle<TakeZone> for WorkerService {
    async fn handle(&self, _cx: &Cx, TakeZone { zone, pool }: TakeZone) -> Result<bool, Fault> {
        let (core, id) = (&self.core, zone.id);
        let is_idle = core.registry.load().0 < BUSY_TASKS;
        let pools = core.pool_cache.snapshot();
        let bound_pool = pools.get(&zone.pool_id).filter(|bound| bound.version() == pool).map(Arc::clone);
        let found = bound_pool.filter(|_| is_idle && !core.recent_claims.covers(&zone)).map(|bound_pool| {
            core.throttle.record_publish(zone.changes, zone.since_last_publish);
            Evaluation::Claimed { zone: Box::new(zone), bound_pool, is_announced: false }
        });
        schedule_with(core, id, None, found).map(|()| is_idle)
    }
}
