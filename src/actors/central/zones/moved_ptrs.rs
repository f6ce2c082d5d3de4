//! Moves the PTR records of floating IPs from a reverse zone to a new child zone, which would otherwise hide them.
//!
//! Invariants:
//! - The records are in the child's first version, and leave the parent in the transaction that creates the child.
//! - No rule or quota refuses the move.
//! - A zone that is not a primary reverse zone with a parent costs no query.

use crate::actors::central::writer::ZoneWriter;
use crate::domain::dns::record_type::RecordType;
use crate::domain::ids::ZoneId;
use crate::domain::time::Timestamp;
use crate::domain::zone::check::is_reverse;
use crate::domain::zone::generation::Generation;
use crate::domain::zone::recordset::Recordset;
use crate::domain::zone::status::{Action, Status};
use crate::domain::zone::{Zone, ZoneKind};
use crate::store::repo::occlusion::has_dname;
use crate::store::repo::recordsets::{self, managed};
use crate::store::repo::zones;
use crate::store::{StoreError, Tx};

/// A recordset of the parent, and the one that replaces it in the child.
#[derive(Debug)]
pub(super) struct MovedPtr {
    old: Recordset,
    pub(super) new: Recordset,
}

/// Locks the parent of a zone that is not written yet, and returns the records to move. `children` are the zones that
/// it adopts. If it is imported, its own records take precedence.
pub(super) async fn find(
    tx: &mut dyn Tx,
    zone: &Zone,
    children: &[ZoneId],
    is_imported: bool,
) -> Result<Vec<MovedPtr>, StoreError> {
    let mut moved = Vec::new();
    let Some(parent) = zone.parent_id else { return Ok(moved) };
    if zone.kind != ZoneKind::Primary || !is_reverse(&zone.name) {
        return Ok(moved);
    }
    // Delegations lock a child before its parent, so the opposite order could deadlock.
    for child in children {
        zones::lock(tx, *child).await?;
    }
    let Some(parent) = zones::lock(tx, parent).await? else { return Ok(moved) };
    if parent.progress.is_deleting() || (is_imported && has_dname(tx, zone.id).await?) {
        return Ok(moved);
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
        moved.push(MovedPtr { old, new });
    }
    Ok(moved)
}

/// Links the floating IPs to the new recordsets, which must be written, and deletes the old ones from the parent.
pub(super) async fn finish(tx: &mut dyn Tx, moved: &[MovedPtr], now: Timestamp) -> Result<(), StoreError> {
    let Some(first) = moved.first() else { return Ok(()) };
    // Read again, because another zone of the same batch may have changed the parent.
    let Some(parent) = zones::lock(tx, first.old.zone_id).await? else { return Err(tx.stale("parent zone")) };
    let mut writer = ZoneWriter::new(parent);
    let mut change = writer.change(now);
    for MovedPtr { old, new } in moved {
        managed::relink(tx, old.id, new.id).await?;
        change.delete(tx, old.clone()).await?;
    }
    writer.save(tx, now).await?;
    Ok(())
}
