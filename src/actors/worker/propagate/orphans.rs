//! Zones that were removed while somebody brought them to a name server.
//!
//! Another worker may take a zone over from one that stands still, remove it, and see it gone everywhere. If the first one goes
//! on then, it brings the zone back, and nobody would ever look for it there.
//!
//! Invariants: whoever may have brought a zone to a server looks at the database afterwards, also if he was cut off meanwhile;
//! what must not be there is taken away.

use std::sync::Arc;

use tokio::runtime::Handle;
use tokio::time::{sleep, timeout};

use super::context::Tools;
use super::push::{Order, is_wanted, push};
use crate::actors::worker::backends::ZoneSpec;
use crate::actors::worker::backends::pool_cache::BoundTarget;
use crate::domain::ids::PoolId;
use crate::sync::backoff::{Backoff, jitter};

/// A zone that may be left on a server; its end looks whether it is.
pub(crate) struct Leftover {
    bound: Arc<BoundTarget>,
    zone: ZoneSpec,
    pool: PoolId,
    tools: Arc<Tools>,
    /// The server may have got the zone by this.
    pub(crate) is_possible: bool,
}

impl Leftover {
    /// Nothing yet.
    pub(crate) fn new(bound: &Arc<BoundTarget>, zone: &ZoneSpec, pool: PoolId, tools: &Arc<Tools>) -> Self {
        let (bound, tools) = (Arc::clone(bound), Arc::clone(tools));
        Self { bound, zone: zone.clone(), pool, tools, is_possible: false }
    }
}

impl Drop for Leftover {
    fn drop(&mut self) {
        let Some(runtime) = Handle::try_current().ok().filter(|_| self.is_possible) else { return };
        let (bound, zone, pool, tools) =
            (Arc::clone(&self.bound), self.zone.clone(), self.pool, Arc::clone(&self.tools));
        let looking = async move {
            let stop = tools.stop.clone();
            stop.run_until_cancelled(clear(bound, zone, pool, tools)).await;
        };
        self.tools.tasks.spawn_on(looking, &runtime);
    }
}

/// Takes the zone away unless it is to be there.
async fn clear(bound: Arc<BoundTarget>, zone: ZoneSpec, pool: PoolId, tools: Arc<Tools>) {
    let config = &tools.config;
    let mut backoff = Backoff::new(config.target_retry_first, config.target_retry_max);
    let is_wanted = loop {
        match is_wanted(&tools, &zone).await {
            Some(known) => break known,
            None => sleep(jitter(backoff.next_delay())).await,
        }
    };
    if is_wanted {
        return;
    }
    tracing::info!(zone_id = %zone.id, target_id = %bound.target.id, "was removed while it was brought there");
    let removing =
        push(bound, zone, pool, Order::Remove { hard: false }, Arc::clone(&tools), true, Arc::default());
    drop(timeout(config.propagation_timeout, removing).await);
}
