//! Finds what an undo or a rollback restores besides its items.
//!
//! Invariant: a recordset returns to its project only if that still has access to the zone.

use std::collections::{HashMap, HashSet};

use ordain_domain::zone::Zone;
use ordain_domain::zone::changeset::{Item, Subject};
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::history::TtlChange;
use ordain_domain::zone::ownership::FormerSet;
use ordain_store::repo::journal;
use ordain_store::repo::ownership::shares;
use ordain_store::repo::recordsets::RecordsetKey;
use ordain_store::{StoreError, Tx};

use crate::actors::central::error::CentralError;
use crate::actors::central::refusals;

#[derive(Debug, Default)]
pub(crate) struct Restored {
    /// The recordsets that the undone changes have deleted.
    pub(super) sets: HashMap<RecordsetKey, FormerSet>,
    /// From the zone's present TTL to its earlier one.
    pub(super) zone_ttl: Option<TtlChange>,
}

impl Restored {
    /// What the `items` restore of the change `undone`. The client names that change, so a creation counts only if it
    /// has the very data that was deleted. Otherwise a guest could write anything in another project's name.
    pub(super) async fn by_undo(
        tx: &mut dyn Tx,
        zone: &Zone,
        undone: Generation,
        items: &[Item],
    ) -> Result<Self, CentralError> {
        let mut named = HashMap::new();
        for item in items {
            if let Subject::Named(name, kind) = &item.subject {
                named.insert(RecordsetKey::of(name, *kind), item);
            }
        }
        let previous = Generation::new(undone.number().saturating_sub(1));
        let changes = journal::user_changes(tx, zone.id, previous, undone).await?;
        if changes.zone_ttl.is_some_and(|ttl| ![ttl.old, ttl.new].contains(&zone.ttl)) {
            return Err(refusals::zone_ttl_mismatch(zone).into());
        }
        let zone_ttl = changes.zone_ttl.and_then(|ttl| TtlChange::between(zone.ttl, ttl.old));
        let mut sets = HashMap::new();
        for (change, former) in changes.sets {
            let key = RecordsetKey::of(&change.name, change.kind);
            if let Some((data, former)) = change.before.zip(former)
                && named.get(&key).is_none_or(|item| item.ttl == data.ttl && item.records == data.records)
            {
                sets.entry(key).or_insert(former);
            }
        }
        Ok(Self { sets, zone_ttl }.with_present_owners(tx, zone).await?)
    }

    /// Gives the recordsets of former guests and owners to the zone's project.
    pub(super) async fn with_present_owners(
        mut self,
        tx: &mut dyn Tx,
        zone: &Zone,
    ) -> Result<Self, StoreError> {
        let Some(owner) = &zone.project_id else { return Ok(self) };
        let projects: HashSet<_> = self.sets.values().filter_map(|set| set.project_id.clone()).collect();
        let mut guests = HashSet::new();
        for project in projects.into_iter().filter(|project| project != owner) {
            if shares::is_shared_with(tx, zone.id, &project).await? {
                guests.insert(project);
            }
        }
        for set in self.sets.values_mut() {
            if set.project_id.as_ref().is_none_or(|project| !guests.contains(project)) {
                set.project_id = Some(owner.clone());
            }
        }
        Ok(self)
    }
}
