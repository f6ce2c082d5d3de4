//! Keeps a tool that pushes a whole zone from bringing back the DS records of a hosted child.
//!
//! Its source may be a dump from the time when the child had other keys. Those DS records would make the child's names fail.

use ordain_domain::dns::record_type::RecordType;
use ordain_domain::zone::Zone;
use ordain_domain::zone::changeset::{Item, Step, Subject};
use ordain_store::repo::delegations;
use ordain_store::{StoreError, Tx};

/// Leaves out the writes of DS records that would break a child which the service signs, or would sign, itself.
pub(crate) async fn without_ds_of_children(
    tx: &mut dyn Tx,
    zone: &Zone,
    items: Vec<Item>,
) -> Result<Vec<Item>, StoreError> {
    let (mut names, mut writes) = (Vec::new(), Vec::new());
    for item in items.iter().filter(|item| item.step != Step::Delete) {
        if let Subject::Named(name, RecordType::DS) = &item.subject
            && name.is_below(&zone.name)
        {
            names.push(name.clone());
            writes.push(item);
        }
    }
    if names.is_empty() {
        return Ok(items);
    }
    let mut stale = Vec::new();
    for ((name, item), delegation) in names.iter().zip(writes).zip(delegations::load(tx, zone, &names).await?)
    {
        // A secondary zone has its master's keys.
        if delegation.is_broken_by(zone, &item.records)
            && delegations::secondary_child(tx, zone.id, name).await?.is_none()
        {
            stale.push(item.subject.clone());
        }
    }
    Ok(items.into_iter().filter(|item| !stale.contains(&item.subject)).collect())
}
