//! Keeps a zone file, or a tool that pushes a whole zone, from bringing back the DS records of a hosted child.
//!
//! Its source may be a dump from the time when the child had other keys. Those DS records would make the child's names fail.

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::zone::Zone;
use ordain_domain::zone::changeset::{Item, Step, Subject};
use ordain_store::repo::delegations;
use ordain_store::{StoreError, Tx};

use super::rules::{Breach, Write};
use crate::actors::central::refusals;

/// Leaves out the writes of harmful DS records. A refusal would stop all of a tool's later runs.
pub(crate) async fn without_ds_of_children(
    tx: &mut dyn Tx,
    zone: &Zone,
    items: Vec<Item>,
) -> Result<Vec<Item>, StoreError> {
    let mut sets = Vec::new();
    for item in items.iter().filter(|item| item.step != Step::Delete) {
        if let Subject::Named(name, RecordType::DS) = &item.subject {
            sets.push((name, item.records.as_slice()));
        }
    }
    let names = broken_children(tx, zone, sets).await?;
    let is_harmful =
        |item: &Item| matches!(&item.subject, Subject::Named(name, RecordType::DS) if names.contains(name));
    Ok(items.into_iter().filter(|item| !is_harmful(item)).collect())
}

/// Refuses the writes of harmful DS records. The author of a file can correct it.
pub(super) async fn ds_of_children(
    tx: &mut dyn Tx,
    zone: &Zone,
    writes: &[Write<'_>],
) -> Result<Vec<Breach>, StoreError> {
    let mut written = Vec::new();
    for (at, write) in writes.iter().enumerate() {
        written.extend(write.after.as_ref().filter(|set| set.kind == RecordType::DS).map(|set| (at, set)));
    }
    let sets = written.iter().map(|(_, set)| (&set.name, set.records.as_slice())).collect();
    let names = broken_children(tx, zone, sets).await?;
    written.retain(|(_, set)| names.contains(&set.name));
    let refusal = |name: &Name| {
        refusals::bad_request(&format!(
            "These DS records fit no key of the hosted zone {name}, whose names would then fail validation; leave \
             them out, because Ordain adds the right ones"
        ))
    };
    Ok(written.into_iter().map(|(at, set)| (Some(at), refusal(&set.name))).collect())
}

/// The names at which these DS records would break a child which the service signs, or would sign, itself.
async fn broken_children(
    tx: &mut dyn Tx,
    zone: &Zone,
    mut sets: Vec<(&Name, &[String])>,
) -> Result<Vec<Name>, StoreError> {
    sets.retain(|(name, _)| name.is_below(&zone.name));
    if sets.is_empty() {
        return Ok(Vec::new());
    }
    let names = Vec::from_iter(sets.iter().map(|(name, _)| (*name).clone()));
    let mut broken = Vec::new();
    for ((name, records), delegation) in sets.into_iter().zip(delegations::load(tx, zone, &names).await?) {
        // A secondary zone has its master's keys.
        if delegation.is_broken_by(zone, records)
            && delegations::secondary_child(tx, zone.id, name).await?.is_none()
        {
            broken.push(name.clone());
        }
    }
    Ok(broken)
}
