//! Finds what the recordsets that an undo or a rollback restores were, besides their data.
//!
//! Invariant: a recordset returns to its project only if that still has access to the zone.

use std::collections::{HashMap, HashSet};

use ordain_domain::zone::Zone;
use ordain_domain::zone::changeset::{Item, Subject};
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::ownership::FormerSet;
use ordain_store::repo::journal;
use ordain_store::repo::ownership::shares;
use ordain_store::repo::recordsets::RecordsetKey;
use ordain_store::{StoreError, Tx};

/// What the undone changes have lost.
pub(crate) type Restored = HashMap<RecordsetKey, FormerSet>;

/// What the `items` restore of the change `undone`. The client names that change, so a creation counts only if it has
/// the very data that was deleted. Otherwise a guest could write anything in another project's name.
pub(super) async fn by_undo(
    tx: &mut dyn Tx,
    zone: &Zone,
    undone: Generation,
    items: &[Item],
) -> Result<Restored, StoreError> {
    let mut named = HashMap::new();
    for item in items {
        if let Subject::Named(name, kind) = &item.subject {
            named.insert(RecordsetKey::of(name, *kind), item);
        }
    }
    let previous = Generation::new(undone.number().saturating_sub(1));
    let mut restored = Restored::default();
    for (key, data, former) in journal::former_sets(tx, zone.id, previous, undone).await? {
        if named.get(&key).is_none_or(|item| item.ttl == data.ttl && item.records == data.records) {
            restored.entry(key).or_insert(former);
        }
    }
    with_present_owners(tx, zone, restored).await
}

/// Gives the recordsets of former guests and owners to the zone's project.
pub(super) async fn with_present_owners(
    tx: &mut dyn Tx,
    zone: &Zone,
    mut restored: Restored,
) -> Result<Restored, StoreError> {
    let Some(owner) = &zone.project_id else { return Ok(restored) };
    let projects: HashSet<_> = restored.values().filter_map(|set| set.project_id.clone()).collect();
    let mut guests = HashSet::new();
    for project in projects.into_iter().filter(|project| project != owner) {
        if shares::is_shared_with(tx, zone.id, &project).await? {
            guests.insert(project);
        }
    }
    for set in restored.values_mut() {
        if set.project_id.as_ref().is_none_or(|project| !guests.contains(project)) {
            set.project_id = Some(owner.clone());
        }
    }
    Ok(restored)
}
