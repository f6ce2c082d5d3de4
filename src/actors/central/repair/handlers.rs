//! Handlers for [`crate::actors::central::api::audit`].
//!
//! Invariant: a zone that is equal on its name servers causes no write.

use std::collections::HashMap;
use std::time::Duration;

use super::restore;
use super::serials::{examine, may_have_been_deleted, quiet_time, renew_when_asked, republish};
use crate::actors::central::CentralService;
use crate::actors::central::api::audit::{
    AuditPage, FindAuditZones, FindRecentZones, FindUnknownZones, IsMigrated, RenewSerial, RepairZones,
};
use crate::actors::central::api::signing::RepairSignatures;
use crate::actors::central::error::CentralError;
use crate::actors::central::policy::authorize::expect_worker;
use crate::domain::dns::name::Name;
use crate::domain::dnssec::served::{Expected, Obstacle};
use crate::domain::ids::ZoneId;
use crate::domain::page::Scope;
use crate::domain::pool::threshold::Answer;
use crate::domain::service::shard::Shard;
use crate::domain::service::shard_lease::ShardLease;
use crate::domain::time::Timestamp;
use crate::domain::zone::generation::Generation;
use crate::domain::zone::serial_check::furthest_ahead;
use crate::domain::zone::status::Status;
use crate::domain::zone::task::TaskKind;
use crate::domain::zone::{Zone, ZoneKind};
use crate::store::repo::admin::migrated;
use crate::store::repo::dnssec::{self, State};
use crate::store::repo::nameserver_states;
use crate::store::repo::{catalogs, fences, former_sources, pools, published, serial_checks, tasks, zones};
use crate::store::{StoreError, Tx};
use crate::transport::{Cx, Fault, Handle, Open};

/// The time that servers get for a version of a catalog before it is renewed, and the time added for each member.
const CATALOG_GRACE: Duration = Duration::from_secs(5);
const CATALOG_GRACE_PER_MEMBER: Duration = Duration::from_millis(2);

impl Handle<FindAuditZones> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindAuditZones) -> Result<AuditPage, Fault> {
        expect_worker(cx)?;
        let restored_at =
            restore::notice(&self.store, self.clock.now()).await.map_err(CentralError::Store)?;
        let ranges: Vec<_> = m.leases.iter().map(ShardLease::range).collect();
        let page = self.store.read(|tx| {
            Box::pin(async {
                let read = zones::audit_page(tx, &ranges, m.after, m.limit).await?;
                let next =
                    read.last().map(|zone| zone.id).filter(|_| read.len() as u64 >= u64::from(m.limit));
                Ok(AuditPage { next, restored_at, ..page_of(tx, read, self.clock.now()).await? })
            })
        });
        Ok(page.await.map_err(CentralError::Store)?)
    }
}

impl Handle<FindRecentZones> for CentralService {
    async fn handle(&self, cx: &Cx, _: FindRecentZones) -> Result<Open<AuditPage>, Fault> {
        expect_worker(cx)?;
        let page = self.store.read(|tx| {
            Box::pin(async {
                let read = zones::recent_audit_page(tx, restore::MOST_RECENT_ZONES).await?;
                page_of(tx, read, self.clock.now()).await
            })
        });
        Ok(Open(page.await.map_err(CentralError::Store)?))
    }
}

async fn page_of(tx: &mut dyn Tx, read: Vec<Zone>, now: Timestamp) -> Result<AuditPage, StoreError> {
    // Workers already poll the zones that are not ACTIVE, and servers refuse queries for catalogs.
    let zones: Vec<_> = read
        .into_iter()
        .filter(|zone| zone.progress.status == Status::Active && zone.kind != ZoneKind::Catalog)
        .map(|zone| (zone.id, zone.name, zone.pool_id, zone.serial))
        .collect();
    let ids: Vec<ZoneId> = zones.iter().map(|(id, ..)| *id).collect();
    let states: HashMap<ZoneId, State> = dnssec::get_all(tx, &ids).await?.into_iter().collect();
    let expected = |(id, name, _, serial): &(ZoneId, Name, _, _)| {
        let lifecycle = &states.get(id).filter(|state| state.signed.is_some())?.lifecycle;
        Some((*id, Expected::new(name.clone(), *serial, Some(lifecycle), now)))
    };
    let signed = zones.iter().filter_map(expected).collect();
    let mut page = AuditPage { zones, signed, next: None, pools: Vec::new(), restored_at: None };
    for id in pools::ids(tx).await? {
        match pools::get(tx, id).await {
            Ok(Some(pool)) => {
                let pool = former_sources::adopted_by(tx, pool).await?;
                page.pools.push((pool, catalogs::of_pool(tx, id).await?));
            }
            Ok(None) => {}
            Err(error) if error.may_pass() => return Err(error),
            // For example a secret that cannot be decrypted, which must not stop the audit of other pools.
            Err(error) => {
                tracing::warn!(pool_id = %id, %error, "failed to read a pool; its zones are not audited");
            }
        }
    }
    Ok(page)
}

impl Handle<RepairZones> for CentralService {
    async fn handle(&self, cx: &Cx, m: RepairZones) -> Result<Vec<ZoneId>, Fault> {
        expect_worker(cx)?;
        let (m, now) = (&m, self.clock.now());
        Ok(self.store.transact(|tx| Box::pin(repair(tx, m, now))).await.map_err(CentralError::Store)?)
    }
}

async fn repair(tx: &mut dyn Tx, m: &RepairZones, now: Timestamp) -> Result<Vec<ZoneId>, StoreError> {
    if !m.leases.is_empty() {
        fences::claim_shards(tx, &m.leases, m.zones.iter().map(|zone| Shard::of(zone.id)).collect()).await?;
    }
    let mut repaired = Vec::new();
    for audited in &m.zones {
        let Some((mut zone, check)) = serial_checks::lock(tx, audited.id).await? else { continue };
        if zone.progress.status != Status::Active || zone.serial != audited.serial {
            continue;
        }
        nameserver_states::put_answers(tx, zone.id, &audited.answers, now).await?;
        examine(tx, &mut zone, check, &audited.answers, now).await?;
        repaired.push(zone.id);
    }
    zones::mark_pending(tx, &repaired).await?;
    Ok(repaired)
}

impl Handle<RepairSignatures> for CentralService {
    async fn handle(&self, cx: &Cx, m: RepairSignatures) -> Result<Vec<ZoneId>, Fault> {
        expect_worker(cx)?;
        let (m, now) = (&m, self.clock.now());
        let repaired = self.store.transact(|tx| Box::pin(repair_signatures(tx, m, now)));
        Ok(repaired.await.map_err(CentralError::Store)?)
    }
}

/// A server that dropped the signatures gets them only with the whole zone, once its configuration is corrected.
async fn repair_signatures(
    tx: &mut dyn Tx,
    m: &RepairSignatures,
    now: Timestamp,
) -> Result<Vec<ZoneId>, StoreError> {
    fences::claim_shards(tx, &m.leases, m.zones.iter().map(|zone| Shard::of(zone.id)).collect()).await?;
    let mut repaired = Vec::new();
    for faulty in &m.zones {
        let Some((mut zone, check)) = serial_checks::lock(tx, faulty.id).await? else { continue };
        if zone.progress.status != Status::Active || zone.serial != faulty.serial {
            continue;
        }
        let Some(mut state) = dnssec::get(tx, zone.id).await? else { continue };
        state.obstacle = Obstacle::of(&zone.name, &faulty.faults, None);
        dnssec::put(tx, zone.id, &state, Some(now)).await?;
        republish(tx, &mut zone, check, now).await?;
        repaired.push(zone.id);
    }
    Ok(repaired)
}

impl Handle<FindUnknownZones> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindUnknownZones) -> Result<Vec<Name>, Fault> {
        expect_worker(cx)?;
        let unknown = self.store.read(|tx| Box::pin(published::unknown(tx, &m.0)));
        Ok(unknown.await.map_err(CentralError::Store)?)
    }
}

impl Handle<IsMigrated> for CentralService {
    async fn handle(&self, cx: &Cx, IsMigrated(zone): IsMigrated) -> Result<bool, Fault> {
        expect_worker(cx)?;
        let found = self.store.read(|tx| Box::pin(migrated::has_zone(tx, zone)));
        Ok(found.await.map_err(CentralError::Store)?)
    }
}

impl Handle<RenewSerial> for CentralService {
    async fn handle(&self, cx: &Cx, m: RenewSerial) -> Result<(), Fault> {
        expect_worker(cx)?;
        let (m, now) = (&m, self.clock.now());
        if self.store.transact(|tx| Box::pin(renew(tx, m, now))).await.map_err(CentralError::Store)? {
            self.nudge(cx, m.zone).await;
        }
        Ok(())
    }
}

/// Returns true if the zone has a new generation.
async fn renew(tx: &mut dyn Tx, m: &RenewSerial, now: Timestamp) -> Result<bool, StoreError> {
    let Some((mut zone, check)) = serial_checks::lock(tx, m.zone).await? else { return Ok(false) };
    if m.answers.contains(&Answer::NoZone) && zone.kind == ZoneKind::Primary {
        let is_live = check.follows_backup() && !check.is_held && !zone.progress.is_deleting();
        let renews = is_live && may_have_been_deleted(&zone, m.answers.iter().copied());
        if renews {
            renew_when_asked(tx, &mut zone, now).await?;
        }
        return Ok(renews);
    }
    let ahead = furthest_ahead(zone.serial, m.answers.iter().copied());
    let check = match zone.kind {
        ZoneKind::Catalog => {
            let members = u32::try_from(zone.recordset_count).unwrap_or(u32::MAX);
            let grace = CATALOG_GRACE + CATALOG_GRACE_PER_MEMBER.saturating_mul(members);
            let is_recent = zone.published_at <= Some(now) && quiet_time(&zone, now) < grace;
            if check.is_due {
                Some(check.catalog_restored(&zone, quiet_time(&zone, now)))
            } else if ahead.is_some() {
                check.raised(zone.serial, ahead, now)
            } else {
                (!is_recent && !zone.progress.is_unpublished()).then_some(check)
            }
        }
        ZoneKind::Primary if zone.progress.propagated == Generation::NEVER => {
            // A server can have other data under the zone's serial only after a restore, or from an old primary. Each
            // target reports its copy, and one new serial passes them all.
            let may_differ = check.round.is_some()
                || m.answers.contains(&Answer::Serial(zone.serial))
                || m.answers.is_empty() && check.raises.0 == 0 && is_imported(tx, zone.id).await?;
            let renews = may_differ && !check.is_due && !zone.progress.is_deleting();
            check.raised(zone.serial, ahead, now).filter(|_| renews)
        }
        _ => None,
    };
    let Some(check) = check else { return Ok(false) };
    tracing::info!(zone = %zone.name, "a name server may have other data for the zone; publishing it again");
    republish(tx, &mut zone, check, now).await?;
    Ok(true)
}

/// True if the zone comes from an import whose job still exists. Such a zone has the ID of its job.
async fn is_imported(tx: &mut dyn Tx, zone: ZoneId) -> Result<bool, StoreError> {
    Ok(tasks::get(tx, TaskKind::Import, zone.uuid().into(), &Scope::AllProjects).await?.is_some())
}
