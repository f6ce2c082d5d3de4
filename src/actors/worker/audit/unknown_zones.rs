//! Reports the zones that pool targets have and the database lacks, such as those created after a restored backup.
//!
//! Invariant: nothing is removed. The zone may be the only copy of its data.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use ordain_domain::dns::name::Name;
use ordain_domain::ids::PoolId;
use ordain_runtime::sync::spawn::SpawnBoxed as _;
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::actors::central::api::audit::FindUnknownZones;
use crate::actors::central::api::work::PoolVersion;
use crate::actors::worker::backends::pool_cache::{BoundPool, BoundTarget};
use crate::actors::worker::context::WorkerContext;

const NAMES_PER_CALL: usize = 500;
const MAX_LOGGED_NAMES: usize = 20;

/// The version at which each pool's targets were last listed, and when.
#[derive(Debug, Default)]
pub(crate) struct Listings(Mutex<HashMap<PoolId, (PoolVersion, Instant)>>);

/// Lists in the background the targets of the pools that have changed, or that were last listed `interval` ago.
pub(super) fn report(core: &Arc<WorkerContext>, pools: &[Arc<BoundPool>], interval: Duration) {
    let mut listings = core.listings.0.lock();
    listings.retain(|id, (version, at)| {
        let is_same = pools.iter().any(|bound| bound.pool.id == *id && bound.version() == *version);
        is_same && (interval.is_zero() || at.elapsed() < interval)
    });
    for bound in pools {
        if listings.contains_key(&bound.pool.id) {
            continue;
        }
        listings.insert(bound.pool.id, (bound.version(), Instant::now()));
        for target in &bound.targets {
            let listing = report_target(Arc::clone(core), Arc::clone(target));
            core.ctx.tasks.spawn_boxed(core.ctx.stop.clone().run_until_cancelled_owned(listing));
        }
    }
}

async fn report_target(core: Arc<WorkerContext>, bound: Arc<BoundTarget>) {
    let server = bound.target.notify_at();
    let unknown = match find(&core, &bound).await {
        Ok(Some(unknown)) => unknown,
        Ok(None) => return,
        Err(error) => {
            return tracing::info!(%server, error, "audit: failed to list the zones of a pool target");
        }
    };
    if let Some(instruments) = core.telemetry.metrics.instruments() {
        instruments.unknown_zones(server.to_string(), unknown.len());
    }
    if !unknown.is_empty() {
        let first: Vec<&str> = unknown.iter().take(MAX_LOGGED_NAMES).map(Name::as_str).collect();
        tracing::warn!(
            %server,
            count = unknown.len(),
            zones = first.join(" "),
            "audit: a name server has zones that the database lacks; see `ordain pool verify`"
        );
    }
}

/// Returns `None` if the target's driver cannot list zones.
async fn find(core: &WorkerContext, bound: &BoundTarget) -> Result<Option<Vec<Name>>, String> {
    let Ok(backend) = &bound.backend else { return Ok(None) };
    let listed = {
        let _turn = bound.calls.acquire().await;
        backend.list_zones().await.map_err(|error| error.to_string())?
    };
    let Some(listed) = listed else { return Ok(None) };
    let mut unknown = Vec::new();
    for names in listed.chunks(NAMES_PER_CALL) {
        let found = core.ctx.central.call(FindUnknownZones(names.to_vec())).await;
        unknown.extend(found.map_err(|fault| fault.to_string())?);
    }
    Ok(Some(unknown))
}
