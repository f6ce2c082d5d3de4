//! Gives a host's version a live zone of its kind: creates the zone again, undeletes it, or makes it primary.

use std::collections::BTreeMap;

use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::ZoneId;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::problem::Source;
use ordain_domain::zone::recovery::Served;
use ordain_domain::zone::status::{Action, Progress, Status};
use ordain_domain::zone::{SoaTimers, Zone, ZoneKind};
use ordain_store::repo::zones::{deleted, make_primary};
use ordain_store::repo::{catalogs, recordsets, versions, zone_problems, zones};
use ordain_store::{StoreError, Tx};

use super::Failure;
use crate::actors::central::publishing::catalog::set_members;
use crate::actors::central::zones::creation::adopt;
use crate::actors::central::{dnssec, ledger};

/// Returns the locked zone. Unless it was live and of the right kind, nothing of it is published. The caller holds the
/// lock of its name.
pub(super) async fn zone_for(
    tx: &mut dyn Tx,
    served: &Served,
    timers: SoaTimers,
    now: Timestamp,
) -> Result<Zone, Failure> {
    let kind = if served.is_secondary { ZoneKind::Secondary } else { ZoneKind::Primary };
    match deleted::lock(tx, served.id).await? {
        None => create(tx, served, kind, timers, now).await?,
        Some(zone) if zone.pool_id != served.pool_id => {
            return Err(Failure::Refused("the zone is in another pool; move it first"));
        }
        Some(zone) if zone.kind != kind && zone.kind != ZoneKind::Secondary => {
            return Err(Failure::Refused("the zone has another type now"));
        }
        Some(zone) if zone.kind == kind && is_live(&zone) => return Ok(zone),
        Some(zone) => {
            let mut zone = if is_live(&zone) { zone } else { undelete(tx, zone, served, now).await? };
            if zone.kind != kind {
                become_primary(tx, &mut zone, served, now).await?;
            }
        }
    }
    ledger::enforce_for_zone(tx, served.id, now).await?;
    locked(tx, served.id).await
}

fn is_live(zone: &Zone) -> bool {
    zone.progress.status != Status::Deleted && !zone.progress.is_deleting()
}

async fn locked(tx: &mut dyn Tx, id: ZoneId) -> Result<Zone, Failure> {
    deleted::lock(tx, id).await?.ok_or_else(|| tx.stale("zone").into())
}

async fn create(
    tx: &mut dyn Tx,
    served: &Served,
    kind: ZoneKind,
    timers: SoaTimers,
    now: Timestamp,
) -> Result<(), Failure> {
    let project =
        served.project.clone().ok_or(Failure::Refused("its owner is unknown; name one with --project"))?;
    if served.is_secondary && served.masters.is_empty() {
        return Err(Failure::Refused("its masters are unknown; create it again"));
    }
    free_name(tx, served, now).await?;
    let (parent_id, children) = neighbours(tx, served).await?;
    let zone = Zone {
        id: served.id,
        pool_id: served.pool_id,
        project_id: Some(project),
        name: served.name.clone(),
        kind,
        email: String::new(),
        description: None,
        ttl: served.default_ttl,
        timers,
        serial: served.serial,
        progress: Progress { published: Generation::NEVER, ..Progress::created() },
        shared: false,
        attributes: BTreeMap::new(),
        masters: served.masters.clone(),
        parent_id,
        recordset_count: 1,
        record_count: 0,
        hard_delete: false,
        version: 1,
        created_at: now,
        updated_at: None,
        transferred_at: None,
        published_at: None,
    };
    zones::insert(tx, &zone, now).await?;
    insert_soa(tx, &zone, served, now).await?;
    Ok(join_pool(tx, served, &children, now).await?)
}

/// A pool has a name once, so a zone that has it in the database was deleted before the host served its own.
async fn free_name(tx: &mut dyn Tx, served: &Served, now: Timestamp) -> Result<(), StoreError> {
    let same_name = zones::by_name(tx, &served.name).await?;
    if let Some(mut former) = same_name.into_iter().find(|zone| zone.pool_id == served.pool_id) {
        former.progress =
            Progress { action: Action::None, status: Status::Deleted, ..former.progress.deleting() };
        zones::mark_gone(tx, &former, now).await?;
        if let Some((catalog, name)) = catalogs::of_pool(tx, served.pool_id).await? {
            set_members(tx, (catalog, &name), &[(former.id, None)], now).await?;
        }
    }
    Ok(())
}

async fn undelete(tx: &mut dyn Tx, old: Zone, served: &Served, now: Timestamp) -> Result<Zone, Failure> {
    if old.progress.status != Status::Deleted {
        zones::mark_gone(tx, &old, now).await?;
    }
    free_name(tx, served, now).await?;
    let old = locked(tx, old.id).await?;
    let is_whole = deleted::contents(tx, old.id).await?.are_complete(&old);
    let (parent_id, children) = neighbours(tx, served).await?;
    let mut zone = Zone { progress: old.progress.undeleted(), parent_id, hard_delete: false, ..old };
    deleted::undelete(tx, &mut zone, now).await?;
    zones::update_keys::delete_ambiguous(tx, &zone).await?;
    join_pool(tx, served, &children, now).await?;
    if !is_whole {
        empty(tx, &mut zone, served, now).await?;
    }
    if zone.kind == ZoneKind::Primary {
        dnssec::undelete::resume(tx, &mut zone, now).await?;
    }
    locked(tx, zone.id).await
}

/// The master's recordsets are all managed ones, so the version's take their place.
async fn become_primary(
    tx: &mut dyn Tx,
    zone: &mut Zone,
    served: &Served,
    now: Timestamp,
) -> Result<(), StoreError> {
    make_primary::change_kind(tx, zone.id).await?;
    zone_problems::remove(tx, zone.id, Source::Masters).await?;
    (zone.kind, zone.masters, zone.transferred_at) = (ZoneKind::Primary, Vec::new(), None);
    empty(tx, zone, served, now).await
}

/// Leaves a zone only its SOA record, and saves it.
async fn empty(tx: &mut dyn Tx, zone: &mut Zone, served: &Served, now: Timestamp) -> Result<(), StoreError> {
    recordsets::delete_all(tx, zone.id).await?;
    versions::forget(tx, zone.id).await?;
    insert_soa(tx, zone, served, now).await?;
    (zone.recordset_count, zone.record_count) = (1, 0);
    zone.progress = Progress { published: Generation::NEVER, ..zone.progress.changed() };
    zones::update(tx, zone, now).await
}

async fn insert_soa(tx: &mut dyn Tx, zone: &Zone, served: &Served, now: Timestamp) -> Result<(), StoreError> {
    let text = served.at_apex(RecordType::Soa).to_vec();
    recordsets::insert(tx, &recordsets::generated(zone, RecordType::Soa, text, Generation::FIRST, now)).await
}

/// The parent and the direct children that the zone has in its pool.
async fn neighbours(tx: &mut dyn Tx, served: &Served) -> Result<(Option<ZoneId>, Vec<ZoneId>), StoreError> {
    let in_pool = |zone: &Zone| zone.pool_id == served.pool_id;
    let parent = zones::ancestors(tx, &served.name).await?.into_iter().find(in_pool).map(|zone| zone.id);
    let below = zones::descendants(tx, &served.name, usize::MAX).await?;
    let children = below.iter().filter(|child| in_pool(child) && child.parent_id == parent);
    Ok((parent, children.map(|child| child.id).collect()))
}

async fn join_pool(
    tx: &mut dyn Tx,
    served: &Served,
    children: &[ZoneId],
    now: Timestamp,
) -> Result<(), StoreError> {
    adopt(tx, served.id, children, now).await?;
    // Servers that follow the catalog drop a zone as soon as they see a version of it without that zone.
    if let Some((catalog, name)) = catalogs::of_pool(tx, served.pool_id).await? {
        set_members(tx, (catalog, &name), &[(served.id, Some(served.name.clone()))], now).await?;
    }
    Ok(())
}
