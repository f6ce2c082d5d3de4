//! Asks central to publish zones and to claim them for this worker, and binds their pools to drivers.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use ordain_domain::ids::{InstanceId, ZoneId};
use ordain_domain::zone::generation::Generation;

use crate::actors::central::api::work::{ClaimedZone, PublishZones, Published, Selection, ZoneState};
use crate::actors::worker::backends::ZoneSpec;
use crate::actors::worker::backends::pool_cache::BoundPool;
use crate::actors::worker::context::WorkerContext;
use crate::actors::worker::schedule_zone;
use crate::transport::Fault;

/// How much longer a claim lasts than the propagation timeout. An evaluation older than this is repeated before
/// propagation starts.
pub(crate) const CLAIM_MARGIN: Duration = Duration::from_secs(30);

/// The result of evaluating a zone.
#[derive(Debug)]
pub(crate) enum Evaluation {
    /// The newest generation is propagated; nothing to do.
    Settled,
    Gone,
    /// The batch window is open for this much longer, or the zone is being signed.
    TooSoon(Duration),
    /// Another worker has claimed the zone.
    ClaimedBy(InstanceId),
    NoPool(Generation),
    /// The published version or the deletion must be propagated.
    Claimed {
        zone: Box<ClaimedZone>,
        bound_pool: Arc<BoundPool>,
        /// Every mdns has been told, together with other zones.
        is_announced: bool,
    },
}

impl Evaluation {
    /// Returns true for an update, which more changes may follow, as opposed to a creation or deletion.
    pub(crate) fn is_change(&self) -> bool {
        let Self::Claimed { zone, .. } = self else { return false };
        !zone.progress.is_deleting() && zone.progress.generation != Generation::FIRST
    }
}

/// Evaluates a zone and publishes it if due. With `steal`, takes over another worker's claim.
pub(crate) async fn evaluate_zone(
    core: &Arc<WorkerContext>,
    id: ZoneId,
    steal: bool,
) -> Result<Evaluation, Fault> {
    let selection = if steal { Selection::TakeOver(id) } else { Selection::One(id) };
    Ok(evaluate(core, selection).await?.remove(&id).unwrap_or(Evaluation::Gone))
}

/// Evaluates several zones in one transaction, skipping those that are locked or do not exist.
pub(crate) async fn evaluate_unlocked(
    core: &Arc<WorkerContext>,
    ids: &[ZoneId],
) -> Result<HashMap<ZoneId, Evaluation>, Fault> {
    evaluate(core, Selection::Unlocked(ids.to_vec())).await
}

async fn evaluate(
    core: &Arc<WorkerContext>,
    selection: Selection,
) -> Result<HashMap<ZoneId, Evaluation>, Fault> {
    // The reply refers to these versions, even if the cache changes meanwhile.
    let mut bound = core.pool_cache.snapshot();
    let request = PublishZones {
        worker: core.instance,
        selection,
        batch_window: core.ctx.config.batch_window,
        claim_for: core.ctx.config.propagation_timeout + CLAIM_MARGIN,
        cached_pools: bound.iter().map(|(id, pool)| (*id, pool.version())).collect(),
    };
    let Published { zones, pools, catalogs, follow_ups } = core.ctx.central.call(request).await?;
    for pool in pools {
        let catalog = catalogs.iter().find(|(of, ..)| *of == pool.id);
        let catalog = catalog.map(|(_, id, name)| ZoneSpec { id: *id, name: name.clone() });
        bound.insert(pool.id, core.bind_pool(pool, catalog));
    }
    for zone in follow_ups {
        // If the worker is full, recovery publishes the zone.
        drop(schedule_zone(core, zone));
    }
    let evaluation = |state| match state {
        ZoneState::Settled => Evaluation::Settled,
        ZoneState::TooSoon(wait) => Evaluation::TooSoon(wait),
        ZoneState::HeldBy(holder) => Evaluation::ClaimedBy(holder),
        ZoneState::NoPool(generation) => Evaluation::NoPool(generation),
        ZoneState::Claimed(zone) => {
            core.throttle.record_publish(zone.changes, zone.since_last_publish);
            match bound.get(&zone.pool_id) {
                Some(pool) => Evaluation::Claimed { zone, bound_pool: Arc::clone(pool), is_announced: false },
                None => Evaluation::NoPool(zone.progress.generation),
            }
        }
    };
    Ok(zones.into_iter().map(|(id, state)| (id, evaluation(state))).collect())
}
