//! Handlers for abandoning a zone and for moving it to another pool.
//!
//! Invariants: an abandoned zone is deleted immediately, without touching name servers. A moved zone gets the new
//! pool's NS set and is reparented within that pool. Both leave the old pool's catalog zone and
//! update the delegations in the signed zones that they affect. Recovery publishes those.

use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::Target;
use ordain_domain::ids::PoolId;
use ordain_domain::pool::Pool;
use ordain_domain::pool::scheduler;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::status::{Outcome, Progress, Verdict};
use ordain_domain::zone::{Zone, ZoneKind};
use ordain_store::Tx;
use ordain_store::repo::admin::tsig_keys;
use ordain_store::repo::{pools, zones};

use super::writes;
use crate::actors::central::api::zones::{AbandonZone, MoveZone};
use crate::actors::central::error::CentralError;
use crate::actors::central::notifications::Event;
use crate::actors::central::publishing;
use crate::actors::central::writer::{ZoneWriter, author};
use crate::actors::central::zone_access::{lock_visible, writable};
use crate::actors::central::{CentralService, delegations, dnssec, refusals};
use crate::transport::{Cx, Fault, Handle};

impl Handle<AbandonZone> for CentralService {
    async fn handle(&self, cx: &Cx, m: AbandonZone) -> Result<(), Fault> {
        self.allow(cx, Rule::AbandonZone, &Target::owned_by(cx.caller.project.as_ref()))?;
        let now = self.clock.now();
        self.once::<AbandonZone, _, _>(cx, |tx| {
            Box::pin(async {
                let named = zones::get_any(tx, m.id).await?.ok_or_else(refusals::zone_not_found)?;
                zones::hold_for_delete(tx, &named.name).await?;
                let zone = lock_visible(tx, cx, m.id).await?;
                if zone.kind == ZoneKind::Catalog {
                    return Err(refusals::catalog_is_read_only().into());
                }
                // The first check keeps 403 ahead of 404. This one knows the zone's name and owner.
                self.allow_zone(cx, Rule::AbandonZone, &zone)?;
                writes::check_deletable(tx, &zone, cx.caller.flags).await?;
                writes::mark_deletion(tx, &zone, now, &author(cx)).await?;
                let deleting = zone.progress.deleting();
                let mut gone = Zone { progress: deleting, ..zone };
                if let Verdict::Gone(progress) = deleting.reported(deleting.generation, Outcome::Propagated) {
                    // The deletion never propagates, which keeps a later change of the pool from completing it.
                    gone.progress = Progress { propagated: deleting.propagated, ..progress };
                }
                zones::mark_gone(tx, &gone, now).await?;
                delegations::update_parents(tx, &gone.name, now).await?;
                publishing::catalog::remove_member(tx, &gone, now).await?;
                self.emit(tx, cx, Event::ZoneDeleted(&gone), now).await?;
                Ok(())
            })
        })
        .await
    }
}

impl Handle<MoveZone> for CentralService {
    async fn handle(&self, cx: &Cx, m: MoveZone) -> Result<(), Fault> {
        let now = self.clock.now();
        self.once::<MoveZone, _, _>(cx, |tx| {
            Box::pin(async {
                let named = zones::get_any(tx, m.id).await?.ok_or_else(refusals::zone_not_found)?;
                // Take the creation locks, so that no related zone is created and no pool deleted concurrently.
                if let Some(owner) = &named.project_id {
                    zones::hold_for_create(tx, Some(owner), &named.name).await?;
                }
                let zone = lock_visible(tx, cx, m.id).await?;
                self.allow_zone(cx, Rule::GetZone, &zone)?;
                self.allow_zone(cx, Rule::PoolMoveZone, &zone)?;
                writable(&zone)?;
                let pool = self.destination(tx, &zone, m.pool_id).await?;
                dnssec::check_pool_for(tx, zone.id, &pool).await?;
                self.move_to(tx, cx, zone, &pool, now).await
            })
        })
        .await?;
        self.nudge(cx, m.id).await;
        Ok(())
    }
}

impl CentralService {
    /// Picks the requested pool, or else the default pool, or else the first other eligible one.
    async fn destination(
        &self,
        tx: &mut dyn Tx,
        zone: &Zone,
        wanted: Option<PoolId>,
    ) -> Result<Pool, CentralError> {
        if wanted == Some(zone.pool_id) {
            return Err(refusals::bad_request("The zone is in this pool already").into());
        }
        let default = self.config.default_pool_id;
        let mut candidates: Vec<Pool> = pools::list(tx).await?;
        candidates.retain(|pool| match wanted {
            Some(id) => pool.id == id,
            None => {
                let suits = pool.id == default || scheduler::suits(&pool.attributes, &zone.attributes);
                pool.id != zone.pool_id && suits
            }
        });
        candidates.sort_by_key(|pool| pool.id != default);
        let mut refusal = refusals::bad_request("There is no such pool to move the zone to");
        for pool in candidates {
            if pool.id != default && !tsig_keys::pool_has_one(tx, pool.id).await? {
                refusal = refusals::pool_without_key();
            } else if pool.ns_records.is_empty() {
                refusal = refusals::no_servers();
            } else {
                return Ok(pool);
            }
        }
        Err(refusal.into())
    }

    async fn move_to(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        zone: Zone,
        pool: &Pool,
        now: Timestamp,
    ) -> Result<(), CentralError> {
        let before = zone.clone();
        // Children in the old pool move up to the zone's former parent.
        let in_pool = |other: &Zone, pool: PoolId| other.pool_id == pool && other.id != before.id;
        let below = zones::descendants(tx, &zone.name, usize::MAX).await?;
        let orphans: Vec<_> = below.iter().filter(|z| z.parent_id == Some(zone.id)).map(|z| z.id).collect();
        zones::reparent(tx, &orphans, zone.parent_id, now).await?;
        let above = zones::ancestors(tx, &zone.name).await?;
        let parent_id = above.into_iter().find(|z| in_pool(z, pool.id)).map(|z| z.id);
        let mut writer = ZoneWriter::new(Zone { pool_id: pool.id, parent_id, ..zone });
        let mut change = writer.change(now);
        change.start_generation();
        if before.kind == ZoneKind::Primary {
            change.put_pool_ns(tx, pool).await?;
        }
        let mut zone = writer.save_recordsets(tx).await?;
        // Reparent before the change feed advances, in the same order as zone creation.
        let adopted = below.iter().filter(|z| in_pool(z, pool.id) && z.parent_id == parent_id);
        let adopted: Vec<_> = adopted.map(|z| z.id).collect();
        zones::reparent(tx, &adopted, Some(zone.id), now).await?;
        zones::update(tx, &mut zone, now).await?;
        let former_children = below.into_iter().filter(|z| z.parent_id == Some(zone.id)).map(|z| z.name);
        delegations::update_around(tx, &zone, former_children.collect(), now).await?;
        publishing::catalog::remove_member(tx, &before, now).await?;
        self.emit(tx, cx, Event::ZoneUpdated(&before, &zone), now).await?;
        Ok(())
    }
}
