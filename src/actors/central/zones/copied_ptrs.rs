//! Copies the PTR records of floating IPs from a reverse zone to a new child zone, which would otherwise hide them.
//!
//! Invariants:
//! - The records are in the child's first version.
//! - The parent keeps its records, because it answers until a server has the child, and after the child is deleted.
//! - No rule or quota refuses the copies.
//! - A zone that is not a primary reverse zone with a parent costs no query.

use std::collections::HashSet;

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::{RecordsetId, ZoneId};
use ordain_domain::zone::check::is_reverse;
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::recordset::Recordset;
use ordain_domain::zone::status::{Action, Status};
use ordain_domain::zone::{Zone, ZoneKind};
use ordain_store::repo::occlusion::{self, has_dname};
use ordain_store::repo::recordsets::{self, managed};
use ordain_store::repo::zones;
use ordain_store::{StoreError, Tx};

/// A recordset of the parent, and its copy in the child.
#[derive(Debug)]
pub(super) struct CopiedPtr {
    old: RecordsetId,
    pub(super) new: Recordset,
}

/// Locks the parent of a zone that is not written yet, and returns the records to copy. `children` are the zones that
/// it adopts. If it is imported, its own records take precedence.
pub(super) async fn find(
    tx: &mut dyn Tx,
    zone: &Zone,
    children: &[ZoneId],
    is_imported: bool,
) -> Result<Vec<CopiedPtr>, StoreError> {
    let mut copied = Vec::new();
    let Some(parent) = zone.parent_id else { return Ok(copied) };
    if zone.kind != ZoneKind::Primary || !is_reverse(&zone.name) {
        return Ok(copied);
    }
    // Delegations lock a child before its parent, so the opposite order could deadlock.
    for child in children {
        zones::lock(tx, *child).await?;
    }
    let Some(parent) = zones::lock(tx, parent).await? else { return Ok(copied) };
    if parent.progress.is_deleting() || (is_imported && has_dname(tx, zone.id).await?) {
        return Ok(copied);
    }
    for old in managed::within(tx, parent.id, &zone.name).await? {
        if is_imported && !recordsets::kinds_at(tx, zone.id, &old.name).await?.is_empty() {
            continue;
        }
        let new = Recordset {
            ttl: old.ttl,
            // The description is not in DNS, so a project that could not read it must not get it.
            description: if parent.project_id == zone.project_id { old.description.clone() } else { None },
            records: old.records.clone(),
            generation: Generation::FIRST,
            action: Action::Create,
            status: Status::Pending,
            ..Recordset::managed(zone, old.name.clone(), RecordType::Ptr, zone.created_at)
        };
        copied.push(CopiedPtr { old: old.id, new });
    }
    Ok(copied)
}

/// Links the floating IPs to the copies too, which must be written.
pub(super) async fn finish(tx: &mut dyn Tx, copied: &[CopiedPtr]) -> Result<(), StoreError> {
    for CopiedPtr { old, new } in copied {
        managed::copy_links(tx, *old, new.id).await?;
    }
    Ok(())
}

/// A sentence for the owner of a zone that hides PTR records of floating IPs in its parent. That happens if an imported
/// zone has its own records at or above an address, and if a zone was undeleted or moved, which copies nothing.
pub(crate) async fn warning(tx: &mut dyn Tx, zone: &Zone) -> Result<Option<String>, StoreError> {
    let can_hide = zone.kind == ZoneKind::Primary && is_reverse(&zone.name);
    let Some(parent) = zone.parent_id.filter(|_| can_hide) else { return Ok(None) };
    let in_parent = managed::within(tx, parent, &zone.name).await?;
    if in_parent.is_empty() {
        return Ok(None);
    }
    let mut hidden: Vec<&Name> = in_parent.iter().map(|set| &set.name).collect();
    let cuts = occlusion::cuts_above(tx, zone.id, &zone.name, &hidden).await?;
    let copies: HashSet<Name> =
        managed::within(tx, zone.id, &zone.name).await?.into_iter().map(|set| set.name).collect();
    // A child zone answers for its own addresses.
    let children = occlusion::child_zones(tx, zone.id).await?;
    hidden.retain(|name| !children.iter().any(|(child, _)| name.is_within(child)));
    hidden.retain(|name| !copies.contains(*name) || cuts.is_elsewhere(name));
    Ok(hidden.first().map(|first| {
        format!(
            "PTR records of floating IPs that this zone hides in its parent: {}, such as {first}; delete any record of \
             this zone at such a name, and any delegation or DNAME above it, and set the PTR record again",
            hidden.len()
        )
    }))
}
