//! Cleans up zones that were deleted while they were being pushed to a name server.
//!
//! Another worker can take over a zone from a stalled one, delete it and confirm that it is gone everywhere. If the
//! stalled worker then resumes, it adds the zone again, and nothing would ever remove it.
//!
//! Invariant: after any push that may have added a zone, even a cancelled one, central is asked and a deleted
//! zone is removed again.

use std::sync::Arc;

use ordain_domain::ids::PoolId;
use ordain_runtime::sync::backoff::{Backoff, jitter};
use tokio::runtime::Handle;
use tokio::time::{sleep, timeout};

use super::context::PropagationContext;
use super::push::{PushAction, push, should_serve};
use crate::actors::worker::backends::ZoneSpec;
use crate::actors::worker::backends::pool_cache::BoundTarget;

/// Runs the orphan check when dropped.
pub(crate) struct OrphanGuard {
    bound: Arc<BoundTarget>,
    zone: ZoneSpec,
    pool: PoolId,
    ctx: Arc<PropagationContext>,
    /// Set if the push may have added the zone.
    pub(crate) armed: bool,
}

impl OrphanGuard {
    pub(crate) fn new(
        bound: &Arc<BoundTarget>,
        zone: &ZoneSpec,
        pool: PoolId,
        ctx: &Arc<PropagationContext>,
    ) -> Self {
        let (bound, ctx) = (Arc::clone(bound), Arc::clone(ctx));
        Self { bound, zone: zone.clone(), pool, ctx, armed: false }
    }
}

impl Drop for OrphanGuard {
    fn drop(&mut self) {
        let Some(runtime) = Handle::try_current().ok().filter(|_| self.armed) else { return };
        let (bound, zone, pool, ctx) =
            (Arc::clone(&self.bound), self.zone.clone(), self.pool, Arc::clone(&self.ctx));
        let check = async move {
            let stop = ctx.stop.clone();
            stop.run_until_cancelled(remove_if_deleted(bound, zone, pool, ctx)).await;
        };
        self.ctx.tasks.spawn_on(check, &runtime);
    }
}

async fn remove_if_deleted(
    bound: Arc<BoundTarget>,
    zone: ZoneSpec,
    pool: PoolId,
    ctx: Arc<PropagationContext>,
) {
    let config = &ctx.config;
    let mut backoff = Backoff::new(config.target_retry_first, config.target_retry_max);
    let should_serve = loop {
        match should_serve(&ctx, &zone).await {
            Some(known) => break known,
            None => sleep(jitter(backoff.next_delay())).await,
        }
    };
    if should_serve {
        return;
    }
    tracing::info!(zone_id = %zone.id, target_id = %bound.target.id, "zone deleted during push; removing it from the target");
    let removing = push(
        bound,
        (zone, None),
        pool,
        PushAction::Remove { hard: false, was_served: false },
        Arc::clone(&ctx),
        true,
        Arc::default(),
    );
    drop(timeout(config.propagation_timeout, removing).await);
}
