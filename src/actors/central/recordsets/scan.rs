//! Finds the recordsets below a new DNAME or a guest's delegation, without scanning a large zone under its lock.
//!
//! No index orders names by their suffix, so finding them reads all names of the zone. In a large zone, the first attempt
//! at such a write is therefore refused with a fault that asks for a scan. Its handler scans a snapshot and tries again.
//! The second attempt reads only the names that the scan found, and those in the journal since.
//!
//! Invariant: if the scan and the journal do not cover the write, it scans under the lock after all.

use std::collections::{BTreeSet, HashSet};
use std::sync::OnceLock;

use ordain_domain::dns::name::Name;
use ordain_domain::ids::{ProjectId, ZoneId};
use ordain_domain::zone::ZoneKind;
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::occlusion::{Additions, Conflict, Served};
use ordain_store::repo::{journal, occlusion, zones};
use ordain_store::{StoreError, Tx};
use parking_lot::Mutex;

use super::occlusion::MAX_HIDDEN;
use super::prepared::{self, Prepared};
use crate::actors::central::CentralService;
use crate::actors::central::error::CentralError;
use crate::actors::central::writer::ZoneWriter;
use crate::transport::{Cx, Fault};

/// A zone of up to this many recordsets is scanned under its lock. The same number limits the names that a second
/// attempt takes from the scan and from the journal.
const MAX_UNDER_LOCK: usize = 1000;

/// The scan of one write.
#[derive(Debug, Default)]
pub(super) struct Scan {
    wanted: Mutex<Option<Wanted>>,
    done: OnceLock<Scanned>,
}

#[derive(Debug)]
struct Wanted {
    zone: ZoneId,
    project: Option<ProjectId>,
    cuts: HashSet<Name>,
    limit: usize,
}

#[derive(Debug, Default)]
struct Scanned {
    cuts: HashSet<Name>,
    /// `None` if nothing was read.
    generation: Option<Generation>,
    /// The name of each recordset at and below the cuts.
    found: Vec<Name>,
    /// False if the scan stopped at its limit, so that `found` may lack names.
    is_complete: bool,
}

impl Scan {
    /// Returns the state for a write whose handler cannot try again. Such a write always scans under the zone's lock.
    pub(super) fn under_lock() -> Self {
        Self { wanted: Mutex::default(), done: OnceLock::from(Scanned::default()) }
    }

    pub(super) fn is_wanted(&self) -> bool {
        self.wanted.lock().is_some()
    }

    /// Returns the first conflicts with stored recordsets that `additions` would hide. The writer must be flushed.
    pub(super) async fn conflicts(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        writer: &ZoneWriter,
        additions: &Additions<'_>,
    ) -> Result<Vec<(usize, Conflict)>, CentralError> {
        let (zone, cuts) = (writer.zone(), additions.new_cuts());
        let select = |set: &Served| additions.conflict_with(set);
        // Only a primary zone is scanned on a snapshot. A transfer from a master need not write the journal, so the
        // journal of a secondary zone may lack the changes since the scan.
        if !cuts.is_empty() && zone.kind == ZoneKind::Primary && zone.recordset_count > MAX_UNDER_LOCK as u64
        {
            let Some(scanned) = self.done.get() else {
                *self.wanted.lock() = Some(Wanted {
                    zone: zone.id,
                    project: cx.caller.project.clone(),
                    cuts: cuts.iter().copied().cloned().collect(),
                    limit: MAX_UNDER_LOCK + additions.removed_count(),
                });
                return Err(prepared::more_needed().into());
            };
            if cuts.iter().all(|cut| scanned.cuts.contains(*cut))
                && let Some(generation) = scanned.generation
                && let Some(changed) = changed_since(tx, writer, generation).await?
            {
                let changed = changed.iter().filter(|name| is_within(&scanned.cuts, name));
                let keys: BTreeSet<String> = scanned.found.iter().chain(changed).map(Name::key).collect();
                let found = occlusion::find_at(tx, zone.id, keys, MAX_HIDDEN, select).await?;
                if scanned.is_complete || !found.is_empty() {
                    return Ok(found);
                }
            }
        }
        Ok(occlusion::find_within(tx, zone.id, &cuts, MAX_HIDDEN, select).await?)
    }
}

/// The names whose records changed after `generation`, or `None` if the journal no longer has all, or has too many.
async fn changed_since(
    tx: &mut dyn Tx,
    writer: &ZoneWriter,
    generation: Generation,
) -> Result<Option<Vec<Name>>, StoreError> {
    let zone = writer.zone();
    if zone.progress.generation <= generation {
        return Ok((zone.progress.generation == generation).then(Vec::new));
    }
    let first_unsaved = writer.unsaved_entries().next().map(|entry| (entry.generation.number(), 0));
    let oldest = journal::oldest(tx, zone.id).await?.or(first_unsaved);
    // Trimming removes the oldest entries first, so the journal is complete if it still starts at or before the first
    // entry after `generation`.
    if oldest.is_none_or(|oldest| oldest > (generation.number() + 1, 0)) {
        return Ok(None);
    }
    let mut names = journal::names_since(tx, zone.id, generation, MAX_UNDER_LOCK).await?;
    if names.len() == MAX_UNDER_LOCK {
        return Ok(None);
    }
    names.extend(writer.unsaved_entries().map(|entry| entry.name.clone()));
    Ok(Some(names))
}

fn is_within(cuts: &HashSet<Name>, name: &Name) -> bool {
    cuts.contains(name) || name.ancestors().any(|above| cuts.contains(&above))
}

impl CentralService {
    /// Runs the scan that a write has asked for.
    pub(super) async fn scan(&self, cx: &Cx, prepared: &Prepared) -> Result<(), Fault> {
        let wanted = prepared.scan.wanted.lock().take();
        let mut scanned = Scanned::default();
        if let Some(wanted) = &wanted {
            let _permit = self.permit_unless_large(cx, prepared, wanted.project.clone()).await?;
            scanned = self.store.read(|tx| Box::pin(read(tx, wanted))).await?;
        }
        prepared.scan.done.get_or_init(|| scanned);
        Ok(())
    }
}

async fn read(tx: &mut dyn Tx, wanted: &Wanted) -> Result<Scanned, StoreError> {
    let Wanted { zone, cuts, limit, .. } = wanted;
    let generation = zones::get_any(tx, *zone).await?.map(|zone| zone.progress.generation);
    let select = |set: &Served| is_within(cuts, &set.name).then(|| set.name.clone());
    let found = occlusion::find_within(tx, *zone, &Vec::from_iter(cuts), *limit, select).await?;
    Ok(Scanned { cuts: cuts.clone(), generation, is_complete: found.len() < *limit, found })
}
