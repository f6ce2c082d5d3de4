//! Bringing one target to the wanted state, however often that takes.
//!
//! Invariants: gives up only where trying again cannot help; otherwise it is the caller who stops waiting. No zone stays where it
//! was brought after others had removed it ([`Leftover`]).

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio::time::{sleep, timeout};

use super::context::Tools;
use super::orphans::Leftover;
use super::removal::Removal;
use crate::actors::worker::backends::pool_cache::BoundTarget;
use crate::actors::worker::backends::{BackendError, Effect, ZoneSpec};
use crate::domain::ids::PoolId;
use crate::store::StoreError;
use crate::store::repo::zones;
use crate::sync::backoff::{Backoff, jitter};

/// What is wanted of a target.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Order {
    /// Serve the zone. A server known to have it is not asked again.
    Ensure,
    /// Do not serve it.
    Remove {
        /// Its files go too.
        hard: bool,
    },
}

/// Tries until it is done, and says so if it `failed` once; the error is one that trying again cannot mend. An order that is not fresh
/// is looked at once more before a zone is brought anywhere.
pub(crate) async fn push(
    bound: Arc<BoundTarget>,
    zone: ZoneSpec,
    pool: PoolId,
    order: Order,
    tools: Arc<Tools>,
    is_fresh: bool,
    failed: Arc<AtomicBool>,
) -> Result<(), BackendError> {
    let backend = bound.backend.as_ref().map_err(|error| {
        tracing::warn!(zone_id = %zone.id, target_id = %bound.target.id, %error, "target cannot be used");
        error.clone()
    })?;
    if order == Order::Ensure && bound.has_pushed(zone.id) {
        return Ok(());
    }
    let mut removal = match order {
        Order::Ensure => None,
        Order::Remove { hard } => Some(Removal::new(zone.clone(), pool, hard)),
    };
    let config = &tools.config;
    // A state takes up to two commands.
    let limit = config.target_timeout.saturating_mul(2);
    let mut backoff = Backoff::new(config.target_retry_first, config.target_retry_max);
    let mut attempt = 1_u32;
    let mut leftover = Leftover::new(&bound, &zone, pool, &tools);
    loop {
        // Somebody else may have removed the zone meanwhile. A worker that cannot know does what it was told.
        if (attempt > 1 || !is_fresh)
            && order == Order::Ensure
            && is_wanted(&tools, &zone).await == Some(false)
        {
            return Ok(());
        }
        leftover.is_possible = order == Order::Ensure;
        let acted = async {
            match &mut removal {
                None => {
                    let had_it = backend.ensure_zone(&zone).await? == Effect::Unchanged;
                    leftover.is_possible = !had_it || attempt > 1;
                    Ok(())
                }
                Some(removal) => removal.attempt(&tools.store, backend.as_ref()).await,
            }
        };
        let error = match timeout(limit, acted).await {
            Ok(Ok(())) => {
                match order {
                    Order::Ensure => bound.remember(zone.id),
                    Order::Remove { .. } => bound.forget(zone.id),
                }
                return Ok(());
            }
            Ok(Err(error)) => error,
            Err(_) => BackendError::Unreachable { reason: format!("no answer within {} s", limit.as_secs()) },
        };
        // Once is enough to be seen: a server that is away is tried again for every zone, many times.
        if attempt == 1 {
            tracing::warn!(zone_id = %zone.id, target_id = %bound.target.id, %error, "target is not as wanted");
        } else {
            tracing::debug!(zone_id = %zone.id, target_id = %bound.target.id, attempt, %error, "still not as wanted");
        }
        if !error.is_retryable() {
            return Err(error);
        }
        failed.store(true, Ordering::Relaxed);
        attempt = attempt.saturating_add(1);
        sleep(jitter(backoff.next_delay())).await;
    }
}

/// Whether a zone is still to be served; `None` if that cannot be known now.
pub(crate) async fn is_wanted(tools: &Tools, zone: &ZoneSpec) -> Option<bool> {
    let found: Result<_, StoreError> = tools.store.read(|tx| Box::pin(zones::get_any(tx, zone.id))).await;
    found.ok().map(|zone| zone.is_some_and(|zone| !zone.progress.is_deleting()))
}
