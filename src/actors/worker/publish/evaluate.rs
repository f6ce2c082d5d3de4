//! Reads zones from the database, decides what each needs, and publishes its pending changes.
//!
//! Publishing assigns one new serial to all changes accepted so far, which makes them visible to transfers.
//!
//! Invariants:
//! - A publish is one transaction.
//! - A serial never decreases (RFC 1982) and never identifies two versions.
//! - A zone claimed by another worker is not published here.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use crate::actors::worker::backends::pool_cache::BoundPool;
use crate::actors::worker::context::WorkerContext;
use crate::domain::dns::record_type::RecordType;
use crate::domain::dns::soa;
use crate::domain::ids::{InstanceId, ZoneId};
use crate::domain::pool::Pool;
use crate::domain::time::Timestamp;
use crate::domain::zone::generation::Generation;
use crate::domain::zone::recordset::Recordset;
use crate::domain::zone::{Zone, ZoneKind};
use crate::store::repo::publishing::{self, Sight};
use crate::store::repo::{claims, journal, pools, recordsets, versions, zones};
use crate::store::{StoreError, Tx};

/// How much longer a claim lasts than the propagation timeout. An evaluation older than this is repeated before
/// propagation starts.
pub(crate) const CLAIM_MARGIN: Duration = Duration::from_secs(30);

/// The result of evaluating a zone.
#[derive(Debug)]
pub(crate) enum Evaluation {
    /// The newest generation is propagated; nothing to do.
    Settled,
    Gone,
    /// The batch window is open for this much longer, so that further changes can share the serial.
    TooSoon(Duration),
    /// Another worker has claimed the zone.
    HeldBy(InstanceId),
    NoPool(Generation),
    /// The published version must be propagated.
    Version {
        zone: Box<Zone>,
        bound_pool: Arc<BoundPool>,
        /// Text of the SOA record, unless the name server generates it.
        soa: Option<String>,
    },
    /// The zone must be removed from the name servers.
    Deletion {
        zone: Box<Zone>,
        bound_pool: Arc<BoundPool>,
    },
}

impl Evaluation {
    /// Returns true for an update, which more changes may follow, as opposed to a creation or deletion.
    pub(crate) fn is_change(&self) -> bool {
        matches!(self, Self::Version { zone, .. } if zone.progress.generation != Generation::FIRST)
    }
}

/// The result inside the transaction. A freshly read pool is cached only after the commit.
enum TxResult {
    Evaluation(Evaluation),
    Work {
        zone: Box<Zone>,
        pool: Result<Arc<BoundPool>, Box<Pool>>,
        stored_soa: Option<String>,
        /// Number of changes published, and the time since the previous publish.
        changes: (u64, Option<Duration>),
    },
}

/// Evaluates a zone and publishes it if due. With `steal`, takes over another worker's claim.
pub(crate) async fn evaluate_zone(
    core: &WorkerContext,
    id: ZoneId,
    steal: bool,
) -> Result<Evaluation, StoreError> {
    let result = core.store.transact(|tx| {
        Box::pin(async move {
            let now = core.clock.now();
            let Some(sight) = publishing::sight(tx, id, now).await? else {
                return Ok(TxResult::Evaluation(Evaluation::Gone));
            };
            let result = evaluate_locked(core, tx, sight, steal, now).await?;
            if result.is_work() && steal {
                claims::seize(tx, id, core.instance, claimed_until(core, now)).await?;
            } else if result.is_work() {
                claims::hold(tx, &[id], core.instance, now, claimed_until(core, now)).await?;
            }
            Ok::<_, StoreError>(result)
        })
    });
    Ok(finish(core, result.await?))
}

/// Evaluates several zones in one transaction, skipping those that are locked or do not exist.
pub(crate) async fn evaluate_unlocked(
    core: &WorkerContext,
    ids: &[ZoneId],
) -> Result<HashMap<ZoneId, Evaluation>, StoreError> {
    let result = core.store.transact(|tx| {
        Box::pin(async move {
            let now = core.clock.now();
            let mut result = Vec::with_capacity(ids.len());
            for sight in publishing::free_sights(tx, ids, now).await? {
                result.push((sight.zone.id, evaluate_locked(core, tx, sight, false, now).await?));
            }
            let work: Vec<ZoneId> =
                result.iter().filter(|(_, result)| result.is_work()).map(|(id, _)| *id).collect();
            claims::hold(tx, &work, core.instance, now, claimed_until(core, now)).await?;
            Ok::<_, StoreError>(result)
        })
    });
    Ok(result.await?.into_iter().map(|(id, result)| (id, finish(core, result))).collect())
}

fn claimed_until(core: &WorkerContext, now: Timestamp) -> Timestamp {
    now.plus(core.ctx.config.propagation_timeout + CLAIM_MARGIN)
}

fn finish(core: &WorkerContext, result: TxResult) -> Evaluation {
    let (zone, pool, stored_soa) = match result {
        TxResult::Evaluation(finding) => return finding,
        TxResult::Work { zone, pool, stored_soa, changes: (number, last) } => {
            core.throttle.record_publish(number, last);
            (zone, pool, stored_soa)
        }
    };
    let bound_pool = pool.unwrap_or_else(|pool| core.pool_cache.put(*pool));
    if zone.progress.is_deleting() {
        Evaluation::Deletion { zone, bound_pool }
    } else {
        let soa = soa_text(&zone, &bound_pool.pool).or(stored_soa);
        Evaluation::Version { zone, bound_pool, soa }
    }
}

/// Evaluates a locked zone and publishes it if due. The caller must claim the zone if there is work.
async fn evaluate_locked(
    core: &WorkerContext,
    tx: &mut dyn Tx,
    sight: Sight,
    steal: bool,
    now: Timestamp,
) -> Result<TxResult, StoreError> {
    let Sight { mut zone, holder, pool: version, soa } = sight;
    if zone.progress.propagated == zone.progress.generation {
        return Ok(TxResult::Evaluation(Evaluation::Settled));
    }
    if awaits_first_transfer(&zone) {
        return Ok(TxResult::Evaluation(Evaluation::Settled));
    }
    let stored_soa = soa.as_ref().filter(|_| zone.kind == ZoneKind::Secondary);
    let stored_soa = stored_soa.and_then(|set| set.records.first().cloned());
    let publishes = zone.progress.is_unpublished() && !zone.progress.is_deleting();
    if publishes {
        let remaining = remaining_window(zone.published_at, now, core.ctx.config.batch_window);
        if !remaining.is_zero() {
            return Ok(TxResult::Evaluation(Evaluation::TooSoon(remaining)));
        }
    }
    if let Some(holder) = holder.filter(|holder| *holder != core.instance && !steal) {
        return Ok(TxResult::Evaluation(Evaluation::HeldBy(holder)));
    }
    let Some(version) = version else {
        return Ok(TxResult::Evaluation(Evaluation::NoPool(zone.progress.generation)));
    };
    let pool = match core.pool_cache.get(zone.pool_id, version) {
        Some(bound_pool) => Ok(bound_pool),
        None => match pools::get(tx, zone.pool_id).await? {
            Some(pool) => Err(Box::new(pool)),
            None => return Ok(TxResult::Evaluation(Evaluation::NoPool(zone.progress.generation))),
        },
    };
    let progress = &zone.progress;
    let number = progress.generation.number().saturating_sub(progress.published.number());
    // A new zone is published on creation, so it says nothing about the change rate.
    let changes = (number, zone.published_at.filter(|_| publishes).map(|at| now.since(at)));
    if publishes {
        let pool = match &pool {
            Ok(bound_pool) => &bound_pool.pool,
            Err(pool) => pool,
        };
        publish(tx, &mut zone, soa, pool, now).await?;
    }
    Ok(TxResult::Work { zone: Box::new(zone), pool, stored_soa, changes })
}

impl TxResult {
    const fn is_work(&self) -> bool {
        matches!(self, Self::Work { .. })
    }
}

/// Returns true for a secondary zone that has no content yet.
fn awaits_first_transfer(zone: &Zone) -> bool {
    zone.kind == ZoneKind::Secondary && zone.transferred_at.is_none() && !zone.progress.is_deleting()
}

/// Returns the remaining time of the batch window that the last publish opened.
fn remaining_window(published_at: Option<Timestamp>, now: Timestamp, window: Duration) -> Duration {
    match published_at {
        // Do not wait if the clock was set back.
        Some(at) if at <= now => window.saturating_sub(now.since(at)),
        _ => Duration::ZERO,
    }
}

async fn publish(
    tx: &mut dyn Tx,
    zone: &mut Zone,
    soa: Option<Recordset>,
    pool: &Pool,
    now: Timestamp,
) -> Result<(), StoreError> {
    let generation = zone.progress.generation;
    if zone.kind != ZoneKind::Secondary {
        zone.serial = zone.serial.next(now.seconds());
    }
    if let Some(text) = soa_text(zone, pool) {
        let kind = RecordType::Soa;
        let set = recordsets::set_generated_over(tx, zone, soa, kind, vec![text], generation, now);
        let line = set.await?.map(|made| made.line);
        journal::append(tx, zone.id, line.as_slice(), now).await?;
    }
    versions::record(tx, zone.id, zone.serial, generation, now).await?;
    zone.progress = zone.progress.published();
    zones::publish(tx, zone, now).await
}

/// Builds the SOA of a primary zone. A secondary zone uses its master's, and the name server generates a catalog's.
fn soa_text(zone: &Zone, pool: &Pool) -> Option<String> {
    let first = pool.ns_in_order().first().map(|ns| ns.hostname.clone())?;
    (zone.kind == ZoneKind::Primary).then(|| soa::text(&first, &zone.email, zone.serial, zone.timers))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_wait_for_the_end_of_the_batch_window() {
        let at = |millis: i64| Timestamp::from_micros(millis * 1000);
        let window = Duration::from_millis(100);
        assert_eq!(remaining_window(None, at(1000), window), Duration::ZERO);
        assert_eq!(remaining_window(Some(at(1000)), at(1030), window), Duration::from_millis(70));
        assert_eq!(remaining_window(Some(at(1000)), at(1100), window), Duration::ZERO);
        assert_eq!(remaining_window(Some(at(9000)), at(1000), window), Duration::ZERO);
    }
}
