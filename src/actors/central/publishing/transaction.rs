//! The publishing transaction: locks zones, asks [`decide`] what each needs, publishes the pending changes of unsigned
//! ones, and records the worker's claim.
//!
//! Publishing assigns one new serial to all changes accepted so far, which makes them visible to transfers.
//!
//! Invariants:
//! - Repeating the transaction publishes nothing twice, and returns the claimed zones again.
//! - A serial never decreases (RFC 1982) and never identifies two versions.
//! - A zone joins or leaves its pool's catalog in the transaction that claims it for propagation.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ordain_domain::dns::name::Name;
use ordain_domain::ids::{PoolId, ZoneId};
use ordain_domain::pool::{Pool, catalog, outside};
use ordain_domain::time::Timestamp;
use ordain_domain::zone::publication::{Decision, Facts, Request, decide, has_unfinished_transfer, soa_text};
use ordain_domain::zone::recordset::Recordset;
use ordain_domain::zone::serial_check::{Cause, SerialCheck};
use ordain_domain::zone::{Zone, ZoneKind};
use ordain_store::repo::catalogs::Membership;
use ordain_store::repo::next_versions::{self, NextVersion};
use ordain_store::repo::publishing::{self, Loaded, PublishContext};
use ordain_store::repo::{claims, serial_checks};
use ordain_store::{StoreError, Tx};

use super::Publishing;
use super::catalog::set_members;
use super::pool_cache::CachedPool;
use crate::actors::central::api::work::{ClaimedZone, PublishZones, Published, Selection, ZoneState};
use crate::actors::central::repair::serials::apply;

/// What one transaction leaves to do.
#[derive(Debug, Default)]
pub(super) struct Remaining {
    /// Signed zones with changes to publish.
    pub(super) to_sign: Vec<ZoneId>,
    /// The claimed zones whose parents may delegate them. A later stage updates those delegations.
    pub(super) children: Vec<Name>,
    /// The claimed zones that are unsigned and delegate their children. The signer updates those of signed zones.
    pub(super) parents: Vec<Zone>,
    /// Nothing was done, because a restore must be recorded first.
    pub(super) is_restored: bool,
}

/// A locked zone that the transaction claims.
struct Claim {
    zone: Zone,
    pool: Arc<CachedPool>,
    /// The text of a secondary zone's SOA record, which is its master's.
    masters_soa: Option<String>,
    /// The number of changes that were not published when the zone was locked.
    changes: u64,
    since_last_publish: Option<Duration>,
    /// Set if the waiting changes get a serial.
    next: Option<NextSerial>,
}

/// What publishing an unsigned zone needs besides its row and its pool.
#[derive(Debug)]
pub(super) struct NextSerial {
    pub(super) soa: Option<Recordset>,
    pub(super) check: SerialCheck,
    /// See [`NextVersion::keeps_ttl`].
    pub(super) keeps_ttl: bool,
}

impl NextSerial {
    /// Gives the zone its next serial, and returns the version to write. A secondary zone keeps its master's serial.
    pub(super) fn apply<'a>(self, zone: &'a mut Zone, pool: &Pool, now: Timestamp) -> NextVersion<'a> {
        if zone.kind != ZoneKind::Secondary {
            zone.serial = self.check.next_serial(zone.serial, now);
        }
        NextVersion { text: soa_text(zone, pool), zone, soa: self.soa, keeps_ttl: self.keeps_ttl }
    }
}

impl Publishing {
    /// Publishes and claims the selected zones in one transaction. See [`Request::follows_signer`].
    pub(super) async fn claim(
        &self,
        m: &PublishZones,
        follows_signer: bool,
    ) -> Result<(Published, Remaining), StoreError> {
        let request = &Request {
            worker: m.worker,
            batch_window: m.batch_window,
            claim_for: m.claim_for,
            takes_over: matches!(m.selection, Selection::TakeOver(_)),
            follows_signer,
        };
        self.store.transact(|tx| Box::pin(self.claim_in(tx, m, request))).await
    }

    async fn claim_in(
        &self,
        tx: &mut dyn Tx,
        m: &PublishZones,
        request: &Request,
    ) -> Result<(Published, Remaining), StoreError> {
        let now = self.clock.now();
        let loaded = match &m.selection {
            Selection::Unlocked(ids) => publishing::load(tx, ids, true, now).await?,
            Selection::One(id) | Selection::TakeOver(id) => publishing::load(tx, &[*id], false, now).await?,
        };
        let (mut reply, remaining, mut claimed) = self.decide_all(tx, request, loaded, now).await?;
        let mut versions = Vec::new();
        for Claim { zone, pool, next, .. } in &mut claimed {
            versions.extend(next.take().map(|next| next.apply(zone, &pool.pool, now)));
        }
        next_versions::write_all(tx, versions, now).await?;
        let ids: Vec<ZoneId> = claimed.iter().map(|claim| claim.zone.id).collect();
        let until = now.plus(m.claim_for);
        match m.selection {
            _ if ids.is_empty() => {}
            Selection::TakeOver(id) => claims::take_over(tx, id, m.worker, until).await.map(drop)?,
            _ => claims::hold(tx, &ids, m.worker, now, until).await?,
        }
        for (pool_id, (cached, members)) in by_pool(&claimed) {
            if let Some((id, name)) = cached.catalog.as_ref().filter(|_| !members.is_empty())
                && set_members(tx, (*id, name), &members, now).await?
            {
                reply.follow_ups.push(*id);
            }
            if !m.cached_pools.contains(&(pool_id, cached.version())) {
                reply.pools.push(cached.pool.clone());
                reply.catalogs.extend(cached.catalog.clone().map(|(id, name)| (pool_id, id, name)));
            }
        }
        reply.zones.extend(claimed.into_iter().map(Claim::into_state));
        Ok((reply, remaining))
    }

    /// Decides about each locked zone. The reply has the states of those that are neither claimed nor to be signed.
    async fn decide_all(
        &self,
        tx: &mut dyn Tx,
        request: &Request,
        Loaded { zones, is_restored, claim_ends, new_ttls }: Loaded,
        now: Timestamp,
    ) -> Result<(Published, Remaining, Vec<Claim>), StoreError> {
        let mut reply =
            Published { zones: Vec::new(), pools: Vec::new(), catalogs: Vec::new(), follow_ups: Vec::new() };
        let mut remaining = Remaining { is_restored, ..Remaining::default() };
        let mut claimed = Vec::new();
        for (PublishContext { mut zone, holder, pool, soa }, signing, mut check) in zones {
            let id = zone.id;
            if is_restored {
                reply.zones.push((id, ZoneState::TooSoon(Duration::ZERO)));
                continue;
            }
            if zone.kind == ZoneKind::Catalog && apply(tx, &mut zone, check, Cause::Unchecked, now).await? {
                check = serial_checks::of_zone(tx, &zone).await?;
            }
            let pool = self.pools.get(tx, zone.pool_id, pool).await?;
            let facts = Facts {
                zone: &zone,
                is_signed: signing.own,
                is_check_due: !check.may_publish(),
                has_unfinished_transfer: has_unfinished_transfer(&zone, soa.as_ref()),
                has_pool: pool.is_some(),
                holder,
                claim_end: claim_ends.get(&id).copied(),
            };
            match (decide(request, &facts, now), pool) {
                (Decision::Settled, _) => reply.zones.push((id, ZoneState::Settled)),
                (Decision::Wait(time), _) => reply.zones.push((id, ZoneState::TooSoon(time))),
                (Decision::ClaimedBy(holder), _) => reply.zones.push((id, ZoneState::HeldBy(holder))),
                (Decision::NoPool, _) | (_, None) => {
                    reply.zones.push((id, ZoneState::NoPool(zone.progress.generation)));
                }
                (Decision::SignFirst, _) => remaining.to_sign.push(id),
                (decision, Some(pool)) => {
                    // A zone that is being deleted counts as a child even if its parent is unsigned. A signed zone
                    // further up may still delegate it, from the time before that parent was created.
                    let has_outside_server = outside::has_name_server(&pool.pool);
                    let is_child = signing.parent
                        || (zone.parent_id.is_some() && (zone.progress.is_deleting() || has_outside_server));
                    if !signing.own && (signing.has_extra_ns || has_outside_server) {
                        remaining.parents.push(zone.clone());
                    }
                    remaining.children.extend(is_child.then(|| zone.name.clone()));
                    reply.follow_ups.extend((decision == Decision::ClaimAndAskAgain).then_some(id));
                    let next = NextSerial { soa, check, keeps_ttl: !new_ttls.contains(&id) };
                    let publishes = decision == Decision::PublishAndClaim;
                    claimed.push(Claim::new(zone, pool, next, publishes, now));
                }
            }
        }
        Ok((reply, remaining, claimed))
    }
}

impl Claim {
    fn new(zone: Zone, pool: Arc<CachedPool>, next: NextSerial, publishes: bool, now: Timestamp) -> Self {
        let masters_soa = next.soa.as_ref().filter(|_| zone.kind == ZoneKind::Secondary);
        Self {
            masters_soa: masters_soa.and_then(|set| set.records.first().cloned()),
            changes: zone.progress.generation.number().saturating_sub(zone.progress.published.number()),
            // The worker estimates the change rate from this time. It is left out if this transaction publishes
            // nothing, as for a new zone, which was published when it was created.
            since_last_publish: zone.published_at.filter(|_| publishes).map(|at| now.since(at)),
            next: publishes.then_some(next),
            zone,
            pool,
        }
    }

    fn into_state(self) -> (ZoneId, ZoneState) {
        let Self { zone, pool, masters_soa, changes, since_last_publish, .. } = self;
        let soa = soa_text(&zone, &pool.pool).or(masters_soa).filter(|_| !zone.progress.is_deleting());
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
        (id, ZoneState::Claimed(Box::new(claimed)))
    }
}

/// The pools of the claimed zones, each with what its catalog should say about them. Catalogs are locked in this order.
fn by_pool(claimed: &[Claim]) -> BTreeMap<PoolId, (&CachedPool, Vec<Membership>)> {
    let mut pools = BTreeMap::new();
    for Claim { zone, pool, .. } in claimed {
        let (cached, members) = pools.entry(zone.pool_id).or_insert((&**pool, Vec::new()));
        if cached.catalog.is_some() && zone.kind != ZoneKind::Catalog {
            members.push((zone.id, catalog::is_member(zone).then(|| zone.name.clone())));
        }
    }
    pools
}
