//! Keeps the NS and DS records of hosted child zones in their signed parents.
//!
//! A signed zone proves that a name without NS records is no zone, so validators would reject an undelegated child.
//!
//! Invariants:
//! - A delegation is added only within one pool and project. It then stays until the child is gone.
//! - Recordsets that a tenant wrote are never changed.
//! - The DS records are those that the child offers, which its rollover has made safe.

use crate::actors::central::recordsets::writer::ZoneWriter;
use crate::domain::dns::name::Name;
use crate::domain::dns::record_type::RecordType;
use crate::domain::ids::ZoneId;
use crate::domain::time::Timestamp;
use crate::domain::zone::Zone;
use crate::domain::zone::managed::{self, Mode, Wanted};
use crate::domain::zone::recordset::Recordset;
use crate::store::repo::dnssec::{self, sources};
use crate::store::repo::{recordsets, zones};
use crate::store::{StoreError, Tx};

/// The NS and DS recordsets of delegations in one parent.
#[derive(Default)]
struct Delegations {
    stored: Vec<Recordset>,
    wanted: Vec<Wanted>,
}

/// Updates the delegation of the zone `name` in each signed zone above it. Returns the zones that changed.
pub(crate) async fn update_parents(
    tx: &mut dyn Tx,
    name: &Name,
    now: Timestamp,
) -> Result<Vec<ZoneId>, StoreError> {
    let mut changed = Vec::new();
    for parent in zones::ancestors(tx, name).await? {
        // Most calls find nothing to do, and should not wait for a busy parent.
        if !is_signed(tx, &parent).await? {
            continue;
        }
        let Delegations { stored, wanted } = delegation(tx, &parent, name).await?;
        if managed::plan(&parent, stored, wanted, now).is_empty() {
            continue;
        }
        let Some(mut parent) = zones::lock(tx, parent.id).await? else { continue };
        if is_signed(tx, &parent).await? {
            let delegation = delegation(tx, &parent, name).await?;
            write(tx, &mut parent, delegation, now).await?;
            changed.push(parent.id);
        }
    }
    Ok(changed)
}

/// Adds the delegations of all children to a locked zone or, if it is no longer signed, removes them.
pub(super) async fn update_all(
    tx: &mut dyn Tx,
    parent: &mut Zone,
    is_signed: bool,
    now: Timestamp,
) -> Result<(), StoreError> {
    let mut all = Delegations::default();
    for name in sources::delegation_names(tx, parent).await? {
        let one = match is_signed {
            true => delegation(tx, parent, &name).await?,
            false => unwanted(stored(tx, parent, &name).await?),
        };
        all.stored.extend(one.stored);
        all.wanted.extend(one.wanted);
    }
    write(tx, parent, all, now).await
}

pub(super) async fn is_signed(tx: &mut dyn Tx, zone: &Zone) -> Result<bool, StoreError> {
    let state = dnssec::get(tx, zone.id).await?;
    Ok(!zone.progress.is_deleting() && state.is_some_and(|state| !state.lifecycle.keys.is_empty()))
}

/// The parent's NS and DS recordsets at a name.
pub(super) async fn stored(
    tx: &mut dyn Tx,
    parent: &Zone,
    name: &Name,
) -> Result<[Option<Recordset>; 2], StoreError> {
    let ns = recordsets::by_name_type(tx, parent.id, name, RecordType::Ns).await?;
    Ok([ns, recordsets::by_name_type(tx, parent.id, name, RecordType::DS).await?])
}

fn unwanted(sets: [Option<Recordset>; 2]) -> Delegations {
    Delegations { stored: sets.into_iter().flatten().collect(), wanted: Vec::new() }
}

/// Derives the delegation of `name` from the state of the zones with that name.
async fn delegation(tx: &mut dyn Tx, parent: &Zone, name: &Name) -> Result<Delegations, StoreError> {
    let [ns, ds] = stored(tx, parent, name).await?;
    let mut named = zones::by_name(tx, name).await?;
    named.retain(|zone| !zone.progress.is_deleting());
    let is_managed = ns.iter().chain(&ds).any(|set| set.managed);
    let is_own = |zone: &&Zone| zone.project_id == parent.project_id;
    let hosted = named.iter().find(|zone| zone.pool_id == parent.pool_id);
    // A child that moved to another pool no longer has this parent, so its delegation becomes the owner's.
    let Some(child) = hosted.or_else(|| named.iter().find(is_own).filter(|_| is_managed)) else {
        return Ok(unwanted([ns, ds]));
    };
    let may_add = child.parent_id == Some(parent.id) && is_own(&child);
    if !(is_managed || may_add)
        || recordsets::kinds_at(tx, parent.id, name).await?.contains(&RecordType::Cname)
    {
        return Ok(Delegations::default());
    }
    let servers = recordsets::by_name_type(tx, child.id, name, RecordType::Ns).await?;
    let servers = servers.map(|set| set.records).unwrap_or_default();
    // A tenant's NS records may lead to other servers, which do not have the child's keys.
    let is_ours = |host: &String| servers.iter().any(|server| server.eq_ignore_ascii_case(host));
    let leads_here = ns
        .as_ref()
        .is_none_or(|set| set.managed || (!set.records.is_empty() && set.records.iter().all(is_ours)));
    let state = dnssec::get(tx, child.id).await?.filter(|_| leads_here);
    let digests =
        state.iter().flat_map(|state| state.lifecycle.offered()).map(|key| key.ds_text(name)).collect();
    let mode = if hosted.is_some() { Mode::Maintain } else { Mode::HandOver };
    let wanted = [(RecordType::Ns, servers), (RecordType::DS, digests)].map(|(kind, records)| Wanted {
        mode: mode.clone(),
        ..Wanted::new(child.name.clone(), kind, records)
    });
    Ok(Delegations { stored: ns.into_iter().chain(ds).collect(), wanted: wanted.into() })
}

/// Writes the delegations as one change of the locked parent.
async fn write(
    tx: &mut dyn Tx,
    parent: &mut Zone,
    Delegations { stored, wanted }: Delegations,
    now: Timestamp,
) -> Result<(), StoreError> {
    let mut writer = ZoneWriter::new(parent.clone());
    writer.change(now).reconcile(tx, stored, wanted).await?;
    *parent = writer.save(tx, now).await?;
    Ok(())
}
