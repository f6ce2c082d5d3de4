//! Copies the PTR records of floating IPs from a reverse zone to a new child zone, which would otherwise hide them.
//!
//! Invariants:
//! - The records are in the child's first version.
//! - The parent keeps its records, because it answers until a server has the child, and after the child is deleted.
//! - No rule or quota refuses the copies.
//! - A zone that is not a primary reverse zone with a parent costs no query.

use crate::domain::dns::record_type::RecordType;
use crate::domain::ids::{RecordsetId, ZoneId};
use crate::domain::zone::check::is_reverse;
use crate::domain::zone::generation::Generation;
use crate::domain::zone::recordset::Recordset;
use crate::domain::zone::status::{Action, Status};
use crate::domain::zone::{Zone, ZoneKind};
use crate::store::repo::occlusion::has_dname;
use crate::store::repo::recordsets::{self, managed};
use crate::store::repo::zones;
use crate::store::{StoreError, Tx};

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
