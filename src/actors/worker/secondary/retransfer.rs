//! Makes a pool's servers transfer a secondary zone that was replaced without a newer serial, which they would ignore.
//!
//! Invariant: each target gets one attempt. One that misses it and has a higher serial keeps the zone in ERROR.

use std::sync::Arc;

use futures::future::join_all;
use ordain_domain::ids::ZoneId;

use crate::actors::worker::backends::{Effect, ZoneSpec};
use crate::actors::worker::context::WorkerContext;
use crate::actors::worker::publish::evaluate::{Evaluation, evaluate_zone};

pub(super) async fn retransfer(core: &Arc<WorkerContext>, id: ZoneId) {
    let (zone, bound_pool) = match evaluate_zone(core, id, true).await {
        Ok(Evaluation::Claimed { zone, bound_pool, .. }) if !zone.progress.is_deleting() => {
            (zone, bound_pool)
        }
        Ok(_) => return,
        Err(fault) => {
            return tracing::warn!(zone_id = %id, %fault, "failed to read the pool for a forced transfer");
        }
    };
    let zone = &ZoneSpec { id, name: zone.name };
    let targets = bound_pool.targets.iter().filter(|bound| bound.takes_notify());
    let limit = core.ctx.config.target_timeout;
    let results = join_all(targets.map(|bound| async move { (bound, bound.retransfer(zone, limit).await) }));
    for (bound, result) in results.await {
        let error = match result {
            Ok(Effect::Changed) => continue,
            Ok(Effect::Unchanged) => String::from("its driver has no such command"),
            Err(error) => error.to_string(),
        };
        let server = bound.target.notify_at();
        tracing::warn!(zone = %zone.name, %server, error, "a name server needs a forced transfer of the zone");
    }
}
