//! Keeps a tool that pushes a whole zone from bringing back the DS records of a hosted child.
//!
//! Its source may be a dump from the time when the child was signed. Those DS records would make the child's names fail.

use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::ZoneId;
use ordain_domain::zone::changeset::{Item, Step, Subject};
use ordain_store::repo::delegations;
use ordain_store::repo::recordsets::{ChangesetContext, RecordsetKey};
use ordain_store::{StoreError, Tx};

/// Leaves out the creations of DS records where the service delegates to a child that it would sign itself.
pub(crate) async fn without_ds_of_children(
    tx: &mut dyn Tx,
    zone: ZoneId,
    existing: &ChangesetContext,
    items: Vec<Item>,
) -> Result<Vec<Item>, StoreError> {
    let stored = |name, kind| existing.rows.get(&RecordsetKey::of(name, kind));
    let mut stale = Vec::new();
    for item in items.iter().filter(|item| item.step != Step::Delete) {
        if let Subject::Named(name, RecordType::DS) = &item.subject
            && stored(name, RecordType::DS).is_none()
            && stored(name, RecordType::Ns).is_some_and(|set| set.managed && set.name != set.zone_name)
            // The same request may delegate the name elsewhere.
            && !items.iter().any(|other| other.subject == Subject::Named(name.clone(), RecordType::Ns))
            && delegations::secondary_child(tx, zone, name).await?.is_none()
        {
            stale.push(item.subject.clone());
        }
    }
    Ok(items.into_iter().filter(|item| !stale.contains(&item.subject)).collect())
}
