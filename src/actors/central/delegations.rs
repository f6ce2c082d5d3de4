//! Keeps the NS and DS records of hosted child zones in the parents that need them, by the rules of
//! [`ordain_domain::zone::delegation`]. A parent needs them if it is signed, or has an outside name server.
//!
//! A delegation is compared when its child is published, and when the parent's recordsets at its name change. All of a
//! zone's delegations are compared when it changes its pool, project or name servers, and in each of its DNSSEC steps.
//!
//! Invariants:
//! - Every function compares what is stored with the state of the zones, so calling one again changes nothing.
//! - Recordsets that a tenant wrote are never changed.
//! - Recovery publishes a changed zone, unless the caller does.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use ordain_domain::dns::name::Name;
use ordain_domain::ids::ZoneId;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::delegation::Delegation;
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::managed::{self, Wanted};
use ordain_domain::zone::recordset::Recordset;
use ordain_domain::zone::{Zone, ZoneKind};
use ordain_runtime::clock::Clock;
use ordain_store::repo::{delegations, zones};
use ordain_store::{Store, StoreError, Tx};

use crate::actors::central::writer::ZoneWriter;
pub(crate) use crate::actors::central::writer::children::is_signed;
use crate::actors::central::writer::children::{has_outside_server, is_live_primary, needs_delegations};

/// Updates the delegation of the zone `name` in each zone above it. Returns the zones that changed.
pub(crate) async fn update_parents(
    tx: &mut dyn Tx,
    name: &Name,
    now: Timestamp,
) -> Result<Vec<ZoneId>, StoreError> {
    update_above(tx, name, std::slice::from_ref(name), now).await
}

/// Like [`update_parents`] for many zones, with one transaction for each zone above them. Each zone that changed is added
/// to `changed` at once, so that the caller learns of it even if it stops waiting for the rest.
///
/// With `lock_wait`, a parent that stays locked for that long is skipped. Returns the names below the skipped parents.
pub(crate) async fn update_parents_of_all(
    store: &Store,
    names: &[Name],
    clock: Clock,
    mut lock_wait: Option<Duration>,
    changed: &mut Vec<ZoneId>,
) -> Result<Vec<Name>, StoreError> {
    let mut skipped = Vec::new();
    if names.is_empty() {
        return Ok(skipped);
    }
    for (parent, names) in &store.read(|tx| Box::pin(by_parent(tx, names))).await? {
        let updated = store.transact(move |tx| Box::pin(update(tx, parent, names, lock_wait, clock.now())));
        match updated.await {
            Ok(is_changed) => changed.extend(is_changed.then_some(parent.id)),
            Err(StoreError::Unavailable { reason }) if lock_wait.is_some() => {
                tracing::debug!(zone = %parent.name, reason, "postponing the delegations in a locked zone");
                skipped.extend_from_slice(names);
                // The waits for several locked parents must not add up.
                lock_wait = Some(Duration::ZERO);
            }
            Err(error) => return Err(error),
        }
    }
    Ok(skipped)
}

/// Returns each zone that is above any of `names`, with the distinct names below it. The deepest zones come first.
async fn by_parent(tx: &mut dyn Tx, names: &[Name]) -> Result<Vec<(Zone, Vec<Name>)>, StoreError> {
    let names: BTreeMap<String, &Name> = names.iter().map(|name| (name.key(), name)).collect();
    let parents = zones::ancestors_of_all(tx, names.values().copied().collect()).await?;
    let below = |parent: Zone| {
        let below = names.values().filter(|name| name.is_below(&parent.name)).map(|name| (*name).clone());
        let below = below.collect();
        (parent, below)
    };
    Ok(parents.into_iter().map(below).collect())
}

/// Updates every delegation that a zone's move, transfer or removal affects: those in the zone, and in the zones above
/// it those of the zone and of `children`, the names of its direct children until now. The zone must be saved.
pub(crate) async fn update_around(
    tx: &mut dyn Tx,
    zone: &Zone,
    mut children: Vec<Name>,
    now: Timestamp,
) -> Result<(), StoreError> {
    update_within(tx, zone.id, now).await?;
    children.push(zone.name.clone());
    update_above(tx, &zone.name, &children, now).await.map(drop)
}

/// Updates all delegations in a primary zone.
pub(crate) async fn update_within(tx: &mut dyn Tx, id: ZoneId, now: Timestamp) -> Result<(), StoreError> {
    let Some(mut zone) = zones::lock(tx, id).await?.filter(is_live_primary) else { return Ok(()) };
    let is_signed = is_signed(tx, &zone).await?;
    update_all(tx, &mut zone, is_signed, now).await
}

/// Adds the delegations that releases before 0.7.0 have left out of zones with extra name servers.
pub(crate) async fn add_missing(store: &Store, clock: Clock) -> Result<(), StoreError> {
    for id in store.read(|tx| Box::pin(delegations::incomplete_parents(tx))).await? {
        store.transact(|tx| Box::pin(update_within(tx, id, clock.now()))).await?;
    }
    Ok(())
}

/// Like [`update_edited`], for an unsigned zone that is being propagated. Returns true if it may have changed.
pub(crate) async fn update_unsigned(store: &Store, zone: &Zone, clock: Clock) -> Result<bool, StoreError> {
    let names = match zone.progress.propagated {
        Generation::NEVER => store.read(|tx| Box::pin(delegations::names(tx, zone))).await?,
        after => store.read(|tx| Box::pin(delegations::changed_names(tx, zone, after))).await?,
    };
    Ok(!names.is_empty()
        && store.transact(|tx| Box::pin(update(tx, zone, &names, None, clock.now()))).await?)
}

/// Updates the delegations whose recordsets were changed since `zone` was last published, for example by its owner.
pub(crate) async fn update_edited(tx: &mut dyn Tx, zone: &Zone, now: Timestamp) -> Result<(), StoreError> {
    let names = delegations::changed_names(tx, zone, zone.progress.published).await?;
    if !names.is_empty() {
        update(tx, zone, &names, None, now).await?;
    }
    Ok(())
}

/// Updates all delegations in a locked zone or, if it needs none, removes them.
pub(crate) async fn update_all(
    tx: &mut dyn Tx,
    parent: &mut Zone,
    is_signed: bool,
    now: Timestamp,
) -> Result<(), StoreError> {
    let names = delegations::names(tx, parent).await?;
    let (stored, wanted) = derive(tx, parent, &names).await?;
    let is_needed = is_signed || has_outside_server(tx, parent).await?;
    write(tx, parent, stored, if is_needed { wanted } else { Vec::new() }, now).await
}

/// The hosted zone, in any pool, in which resolvers find the delegation of `zone`, and what it holds for it.
pub(crate) async fn closest_above(
    tx: &mut dyn Tx,
    zone: &Zone,
) -> Result<Option<(Zone, Delegation)>, StoreError> {
    let mut above = zones::ancestors(tx, &zone.name).await?;
    above.retain(|parent| parent.kind != ZoneKind::Catalog && !parent.progress.is_deleting());
    above.sort_by_key(|parent| (Reverse(parent.name.label_count()), parent.pool_id != zone.pool_id));
    for parent in above {
        let Some(delegation) = delegations::load(tx, &parent, std::slice::from_ref(&zone.name)).await?.pop()
        else {
            continue;
        };
        // With split horizon, a parent in another pool delegates to the zone of this name in its own pool.
        if parent.pool_id == zone.pool_id
            || delegation.zones.iter().all(|child| child.pool_id != parent.pool_id)
        {
            return Ok(Some((parent, delegation)));
        }
    }
    Ok(None)
}

/// Updates the delegations of `names` in the zones above `name`, in any pool. Returns the zones that changed.
async fn update_above(
    tx: &mut dyn Tx,
    name: &Name,
    names: &[Name],
    now: Timestamp,
) -> Result<Vec<ZoneId>, StoreError> {
    let mut changed = Vec::new();
    for parent in zones::ancestors(tx, name).await? {
        if update(tx, &parent, names, None, now).await? {
            changed.push(parent.id);
        }
    }
    Ok(changed)
}

/// Updates the delegations of `names` in `parent`, if that needs any. Returns true if it may have changed.
async fn update(
    tx: &mut dyn Tx,
    parent: &Zone,
    names: &[Name],
    lock_wait: Option<Duration>,
    now: Timestamp,
) -> Result<bool, StoreError> {
    // Most calls find nothing to do, and should not wait for a busy parent.
    if !needs_delegations(tx, parent).await? {
        return Ok(false);
    }
    let (stored, wanted) = derive(tx, parent, names).await?;
    if managed::plan(parent, stored, wanted, now).is_empty() {
        return Ok(false);
    }
    if let Some(limit) = lock_wait {
        zones::limit_lock_waits(tx, limit).await?;
    }
    let Some(mut parent) = zones::lock(tx, parent.id).await? else { return Ok(false) };
    if !needs_delegations(tx, &parent).await? {
        return Ok(false);
    }
    let (stored, wanted) = derive(tx, &parent, names).await?;
    write(tx, &mut parent, stored, wanted, now).await?;
    Ok(true)
}

/// The NS and DS recordsets that `parent` has at `names`, and the managed ones that it should have if it needs any.
async fn derive(
    tx: &mut dyn Tx,
    parent: &Zone,
    names: &[Name],
) -> Result<(Vec<Recordset>, Vec<Wanted>), StoreError> {
    let all = delegations::load(tx, parent, names).await?;
    let stored = all.iter().flat_map(Delegation::stored).cloned().collect();
    Ok((stored, all.iter().flat_map(|one| one.wanted(parent)).collect()))
}

/// Writes the differences as one change of the locked parent.
async fn write(
    tx: &mut dyn Tx,
    parent: &mut Zone,
    stored: Vec<Recordset>,
    wanted: Vec<Wanted>,
    now: Timestamp,
) -> Result<(), StoreError> {
    let mut writer = ZoneWriter::new(parent.clone());
    writer.change(now).reconcile(tx, stored, wanted).await?;
    *parent = writer.save(tx, now).await?;
    Ok(())
}
