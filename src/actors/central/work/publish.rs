//! The publishing transaction: decides what zones need from a worker, publishes the pending changes of unsigned ones,
//! and records the worker's claim.
//!
//! Publishing assigns one new serial to all changes accepted so far, which makes them visible to transfers.
//!
//! Invariants:
//! - Repeating the transaction publishes nothing twice, and returns the claimed zones again.
//! - A serial never decreases (RFC 1982) and never identifies two versions.
//! - After a restore, a primary zone is claimed with the version that it has published, until a report has shown what its
//!   name servers hold.
//! - A zone is not published for one worker while another has claimed it.
//! - A zone joins or leaves its pool's catalog in the transaction that claims it for propagation.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::ZoneWork;
use crate::actors::central::api::work::{
    ClaimedZone, PoolVersion, PublishZones, Published, Selection, ZoneState,
};
use crate::actors::central::publishing::catalog::set_members;
use crate::actors::central::publishing::version::{soa_text, write_version};
use crate::actors::central::repair::serials;
use crate::domain::dns::name::Name;
use crate::domain::ids::{PoolId, ZoneId};
use crate::domain::pool::{Pool, catalog};
use crate::domain::time::Timestamp;
use crate::domain::zone::batch_window::Window;
use crate::domain::zone::recordset::Recordset;
use crate::domain::zone::serial_check::SerialCheck;
use crate::domain::zone::{Zone, ZoneKind};
use crate::store::repo::catalogs::{self, Membership};
use crate::store::repo::publishing::{self, Loaded, PublishContext, Signing};
use crate::store::repo::{claims, former_sources, pools};
use crate::store::{StoreError, Tx};

/// The pool cache is cleared when it is full.
const MAX_CACHED_POOLS: usize = 1024;

/// One version of a pool, with the id and name of its catalog zone.
#[derive(Debug)]
pub(super) struct CachedPool {
    pub(super) pool: Pool,
    catalog: Option<(ZoneId, Name)>,
}

/// The pools of the zones that one request claims, with what their catalogs should say about those zones. The order is
/// the one in which catalogs are locked.
type UsedPools = BTreeMap<PoolId, (Arc<CachedPool>, Vec<Membership>)>;

/// What one transaction leaves to do.
#[derive(Debug, Default)]
pub(super) struct Remaining {
    /// Signed zones with changes to publish.
    pub(super) to_sign: Vec<ZoneId>,
    /// Claimed zones that may be delegated in a signed zone.
    pub(super) children: Vec<Name>,
    /// Nothing was done, because a restore must be recorded first.
    pub(super) is_restored: bool,
}

/// What decides whether a zone's waiting changes are published.
#[derive(Debug, Clone, Copy)]
struct Conditions {
    is_signed: bool,
    /// The zone is claimed with the version that it has published.
    keeps_version: bool,
    check: SerialCheck,
    /// `None` if the request has already passed the batch window.
    window: Option<Window>,
}

impl ZoneWork {
    /// Runs [`Self::publish_selection`] in a transaction.
    pub(super) async fn claim(
        &self,
        m: &PublishZones,
        may_sign: bool,
    ) -> Result<(Published, Remaining), StoreError> {
        self.store.transact(|tx| Box::pin(self.publish_selection(tx, m, may_sign))).await
    }

    /// Evaluates the selected zones. Without `may_sign`, a signed zone is claimed with the version that it has
    /// published, even if newer changes wait.
    async fn publish_selection(
        &self,
        tx: &mut dyn Tx,
        m: &PublishZones,
        may_sign: bool,
    ) -> Result<(Published, Remaining), StoreError> {
        let now = self.clock.now();
        let Loaded { zones: contexts, is_restored, claim_ends } = match &m.selection {
            Selection::Unlocked(ids) => publishing::load(tx, ids, true, now).await?,
            Selection::One(id) | Selection::TakeOver(id) => publishing::load(tx, &[*id], false, now).await?,
        };
        let mut zones = Vec::with_capacity(contexts.len());
        let mut used = UsedPools::new();
        let mut remaining = Remaining { is_restored, ..Remaining::default() };
        let mut follow_ups = Vec::new();
        for (mut context, Signing { own, parent }, mut check) in contexts {
            if is_restored {
                zones.push((context.zone.id, ZoneState::TooSoon(Duration::ZERO)));
                continue;
            }
            if check.is_due && context.zone.kind == ZoneKind::Catalog {
                check = serials::renew_restored_catalog(tx, &mut context.zone, check, now).await?;
            }
            let Zone { id, parent_id, progress, kind, .. } = context.zone;
            let claimed_at =
                claim_ends.get(&id).map(|&end| if end > now { end.minus(m.claim_for) } else { end });
            let window = may_sign.then(|| Window::of(&context.zone, claimed_at));
            // Under a stream of updates the signer never catches up, so its last version must not wait for the next.
            let skips_signer = window.is_none_or(|window| window.is_unannounced);
            let keeps_version = own && skips_signer && progress.published > progress.propagated;
            let asks_first = check.is_due && kind == ZoneKind::Primary;
            let conditions =
                Conditions { is_signed: own, keeps_version: keeps_version || asks_first, check, window };
            let Some(state) = self.evaluate(tx, m, context, conditions, &mut used, now).await? else {
                remaining.to_sign.push(id);
                continue;
            };
            if let ZoneState::Claimed(zone) = &state {
                // A deleted zone may also be delegated further up, from before its parent was created.
                let is_child = parent || (parent_id.is_some() && progress.is_deleting());
                remaining.children.extend(is_child.then(|| zone.name.clone()));
                follow_ups.extend((keeps_version && progress.is_unpublished()).then_some(id));
            }
            zones.push((id, state));
        }
        let claimed = zones.iter().filter(|(_, state)| matches!(state, ZoneState::Claimed(_)));
        let claimed: Vec<ZoneId> = claimed.map(|(id, _)| *id).collect();
        let until = now.plus(m.claim_for);
        match m.selection {
            _ if claimed.is_empty() => {}
            Selection::TakeOver(id) => claims::take_over(tx, id, m.worker, until).await.map(drop)?,
            _ => claims::hold(tx, &claimed, m.worker, now, until).await?,
        }
        let mut reply = Published { zones, pools: Vec::new(), catalogs: Vec::new(), follow_ups };
        for (pool_id, (cached, members)) in used {
            if let Some((id, name)) = cached.catalog.as_ref().filter(|_| !members.is_empty())
                && set_members(tx, (*id, name), &members, now).await?
            {
                reply.follow_ups.push(*id);
            }
            if !m.cached_pools.contains(&(pool_id, version_of(&cached.pool))) {
                reply.pools.push(cached.pool.clone());
                reply.catalogs.extend(cached.catalog.clone().map(|(id, name)| (pool_id, id, name)));
            }
        }
        Ok((reply, remaining))
    }

    /// Evaluates a locked zone and publishes it if due. Returns `None` if it must be signed first.
    async fn evaluate(
        &self,
        tx: &mut dyn Tx,
        m: &PublishZones,
        context: PublishContext,
        Conditions { is_signed, keeps_version, check, window }: Conditions,
        used: &mut UsedPools,
        now: Timestamp,
    ) -> Result<Option<ZoneState>, StoreError> {
        let PublishContext { mut zone, holder, pool: version, soa } = context;
        if zone.progress.propagated == zone.progress.generation || awaits_first_transfer(&zone) {
            return Ok(Some(ZoneState::Settled));
        }
        let publishes = zone.progress.is_unpublished() && !zone.progress.is_deleting() && !keeps_version;
        let window = window.filter(|window| publishes || window.is_unannounced);
        let remaining = window.map_or(Duration::ZERO, |window| window.remaining(m.batch_window, now));
        if !remaining.is_zero() {
            return Ok(Some(ZoneState::TooSoon(remaining)));
        }
        let takes_over = matches!(m.selection, Selection::TakeOver(_));
        if let Some(holder) = holder.filter(|holder| *holder != m.worker && !takes_over) {
            return Ok(Some(ZoneState::HeldBy(holder)));
        }
        let Some(cached) = self.pool(tx, zone.pool_id, version).await? else {
            return Ok(Some(ZoneState::NoPool(zone.progress.generation)));
        };
        if publishes && is_signed {
            return Ok(None);
        }
        let changes = zone.progress.generation.number().saturating_sub(zone.progress.published.number());
        // A new zone is published on creation, so it says nothing about the change rate.
        let since_last_publish = zone.published_at.filter(|_| publishes).map(|at| now.since(at));
        let stored_soa = soa.as_ref().filter(|_| zone.kind == ZoneKind::Secondary);
        let stored_soa = stored_soa.and_then(|set| set.records.first().cloned());
        if publishes {
            write_next_version(tx, &mut zone, soa, &cached.pool, check, now).await?;
        }
        let soa = soa_text(&zone, &cached.pool).or(stored_soa).filter(|_| !zone.progress.is_deleting());
        let (cached, members) = used.entry(zone.pool_id).or_insert((cached, Vec::new()));
        if cached.catalog.is_some() && zone.kind != ZoneKind::Catalog {
            members.push((zone.id, catalog::is_member(&zone).then(|| zone.name.clone())));
        }
        let Zone { id, name, pool_id, serial, progress, hard_delete, .. } = zone;
        let claimed = ClaimedZone {
            id,
            name,
            pool_id,
            serial,
            progress,
            hard_delete,
            soa,
            changes,
            since_last_publish,
        };
        Ok(Some(ZoneState::Claimed(Box::new(claimed))))
    }

    /// Returns a pool, from the cache if that has the given version.
    pub(super) async fn pool(
        &self,
        tx: &mut dyn Tx,
        id: PoolId,
        version: Option<PoolVersion>,
    ) -> Result<Option<Arc<CachedPool>>, StoreError> {
        let cached = self.pools.lock().get(&id).filter(|one| Some(version_of(&one.pool)) == version).cloned();
        if cached.is_some() {
            return Ok(cached);
        }
        let Some(pool) = pools::get(tx, id).await? else { return Ok(None) };
        let pool = former_sources::adopted_by(tx, pool).await?;
        let pool = Arc::new(CachedPool { pool, catalog: catalogs::of_pool(tx, id).await? });
        let mut cache = self.pools.lock();
        if cache.len() >= MAX_CACHED_POOLS {
            cache.clear();
        }
        cache.insert(id, Arc::clone(&pool));
        Ok(Some(pool))
    }
}

/// Publishes a locked, unsigned zone's generation under its next serial.
pub(super) async fn write_next_version(
    tx: &mut dyn Tx,
    zone: &mut Zone,
    soa: Option<Recordset>,
    pool: &Pool,
    check: SerialCheck,
    now: Timestamp,
) -> Result<(), StoreError> {
    if zone.kind != ZoneKind::Secondary {
        zone.serial = check.next_serial(zone.serial, now);
    }
    let text = soa_text(zone, pool);
    write_version(tx, zone, soa, text, now).await
}

const fn version_of(pool: &Pool) -> PoolVersion {
    (pool.created_at, pool.version)
}

/// Returns true for a secondary zone that has no content yet.
fn awaits_first_transfer(zone: &Zone) -> bool {
    zone.kind == ZoneKind::Secondary && zone.transferred_at.is_none() && !zone.progress.is_deleting()
}
