//! Handlers for [`crate::actors::central::api::audit`].
//!
//! Invariant: a zone that is equal on its name servers causes no write, unless it has a problem to end.

use std::collections::HashMap;

use ordain_domain::dns::name::Name;
use ordain_domain::dnssec::served::{Expected, Obstacle};
use ordain_domain::ids::{PoolId, ZoneId};
use ordain_domain::page::Scope;
use ordain_domain::pool::Nameserver;
use ordain_domain::pool::threshold::Answer;
use ordain_domain::service::periodic::shard::Shard;
use ordain_domain::service::periodic::shard_lease::ShardLease;
use ordain_domain::service::problems::servers::sources;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::problem::Source;
use ordain_domain::zone::serial_check::Cause;
use ordain_domain::zone::status::Status;
use ordain_domain::zone::task::TaskKind;
use ordain_domain::zone::{Zone, ZoneKind};
use ordain_store::repo::admin::migrated;
use ordain_store::repo::dnssec::{self, State};
use ordain_store::repo::nameserver_states;
use ordain_store::repo::{
    catalogs, fences, former_sources, pools, published, serial_checks, tasks, zone_problems, zones,
};
use ordain_store::{StoreError, Tx};

use super::restore;
use super::serials::{apply, examine};
use crate::actors::central::CentralService;
use crate::actors::central::api::audit::{
    AuditPage, AuditedZone, FindAuditZones, FindRecentZones, FindUnknownZones, IsMigrated, RenewSerial,
    RepairZones,
};
use crate::actors::central::api::signing::RepairSignatures;
use crate::actors::central::policy::authorize::expect_worker;
use crate::transport::{Cx, Fault, Handle, Open};

impl Handle<FindAuditZones> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindAuditZones) -> Result<AuditPage, Fault> {
        expect_worker(cx)?;
        let restored_at = restore::notice(&self.store, self.clock.now()).await?;
        let ranges: Vec<_> = m.leases.iter().map(ShardLease::range).collect();
        let page = self.store.read(|tx| {
            Box::pin(async {
                let read = zones::in_shards(tx, &ranges, m.after, m.limit).await?;
                let next =
                    read.last().map(|zone| zone.id).filter(|_| read.len() as u64 >= u64::from(m.limit));
                page_of(tx, read, self.clock.now()).await.map(|page| AuditPage { next, restored_at, ..page })
            })
        });
        Ok(page.await?)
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
        Ok(Open(page.await?))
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
        Ok(self.store.transact(|tx| Box::pin(repair(tx, m, now))).await?)
    }
}

async fn repair(tx: &mut dyn Tx, m: &RepairZones, now: Timestamp) -> Result<Vec<ZoneId>, StoreError> {
    if !m.leases.is_empty() {
        fences::claim_shards(tx, &m.leases, m.zones.iter().map(|zone| Shard::of(zone.id)).collect()).await?;
    }
    let mut repaired = Vec::new();
    for audited in &m.zones {
        let Some((mut zone, check)) = serial_checks::lock(tx, audited.id).await? else {
            for (server, _) in audited.answers.iter().filter(|(_, answer)| *answer == Answer::NoZone) {
                zone_problems::remove(tx, audited.id, Source::Nameserver(*server)).await?;
            }
            continue;
        };
        if zone.progress.status != Status::Active || zone.serial != audited.serial {
            continue;
        }
        nameserver_states::put_answers(tx, zone.id, &audited.answers, now).await?;
        if audited.answers.iter().all(|(_, answer)| *answer == Answer::Serial(zone.serial)) {
            end_problems(tx, zone.pool_id, audited).await?;
            continue;
        }
        examine(tx, &mut zone, check, &audited.answers, now).await?;
        repaired.push(zone.id);
    }
    zones::mark_pending(tx, &repaired).await?;
    Ok(repaired)
}

/// Ends a zone's problems with the name servers that have confirmed it, and with their targets.
async fn end_problems(tx: &mut dyn Tx, pool: PoolId, confirmed: &AuditedZone) -> Result<(), StoreError> {
    let Some(pool) = pools::get(tx, pool).await? else { return Ok(()) };
    let has_confirmed = |server: &&Nameserver| confirmed.answers.iter().any(|(id, _)| *id == server.id);
    let servers = pool.nameservers.iter().filter(has_confirmed);
    let ended: Vec<_> = servers.flat_map(|server| sources(&pool, server)).collect();
    for source in ended {
        zone_problems::remove(tx, confirmed.id, source).await?;
    }
    Ok(())
}

impl Handle<RepairSignatures> for CentralService {
    async fn handle(&self, cx: &Cx, m: RepairSignatures) -> Result<Vec<ZoneId>, Fault> {
        expect_worker(cx)?;
        let (m, now) = (&m, self.clock.now());
        let repaired = self.store.transact(|tx| Box::pin(repair_signatures(tx, m, now)));
        Ok(repaired.await?)
    }
}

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
        apply(tx, &mut zone, check, Cause::BadSignatures, now).await?;
        repaired.push(zone.id);
    }
    Ok(repaired)
}

impl Handle<FindUnknownZones> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindUnknownZones) -> Result<Vec<Name>, Fault> {
        expect_worker(cx)?;
        let unknown = self.store.read(|tx| Box::pin(published::names_without_zone(tx, &m.0)));
        let unknown = unknown.await?;
        if let Some(first) = &self.work.publishing.first {
            first.saver.save_unknown_later(unknown.clone());
        }
        Ok(unknown)
    }
}

impl Handle<IsMigrated> for CentralService {
    async fn handle(&self, cx: &Cx, IsMigrated(zone): IsMigrated) -> Result<bool, Fault> {
        expect_worker(cx)?;
        let found = self.store.read(|tx| Box::pin(migrated::has_zone(tx, zone)));
        Ok(found.await?)
    }
}

impl Handle<RenewSerial> for CentralService {
    async fn handle(&self, cx: &Cx, m: RenewSerial) -> Result<(), Fault> {
        expect_worker(cx)?;
        let (m, now) = (&m, self.clock.now());
        if self.store.transact(|tx| Box::pin(renew(tx, m, now))).await? {
            tracing::info!(zone_id = %m.zone, "a name server may have other data for the zone; publishing it again");
            self.nudge(cx, m.zone).await;
        }
        Ok(())
    }
}

/// Returns true if the zone has a new generation.
async fn renew(tx: &mut dyn Tx, m: &RenewSerial, now: Timestamp) -> Result<bool, StoreError> {
    let Some((mut zone, check)) = serial_checks::lock(tx, m.zone).await? else { return Ok(false) };
    // An imported zone has the ID of its job.
    let job = tasks::get(tx, TaskKind::Import, zone.id.uuid().into(), &Scope::AllProjects).await?;
    apply(tx, &mut zone, check, Cause::Pushed { answers: &m.answers, is_imported: job.is_some() }, now).await
}
