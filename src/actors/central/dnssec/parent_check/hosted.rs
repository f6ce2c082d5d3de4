//! Compares a new zone with what the database has: the DS records of its hosted parent, the keys of a deleted zone of
//! its name, and the keys of its hosted children.
//!
//! A hosted parent's name servers answer for a child as soon as they have it, whatever the delegation says. So both must
//! validate from their first versions on.

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::zonefile::read_stored;
use ordain_domain::dnssec::{DNSKEY, ds_names_key, usable_ds};
use ordain_domain::ids::{ProjectId, ZoneId};
use ordain_domain::zone::Zone;
use ordain_domain::zone::delegation::{Child, Delegation};
use ordain_domain::zone::parent::key_check::{self, Answer, Arrival, Stored};
use ordain_store::repo::{delegations, dnssec, occlusion, recordsets, zones};
use ordain_store::{StoreError, Tx};

use super::expect_no;
use crate::actors::central::error::CentralError;

/// The number of children that one query loads.
const BATCH_SIZE: usize = 256;
/// The number of children that a refusal names.
const MAX_NAMED_CHILDREN: usize = 20;

/// Refuses a new primary zone that would fail validation. `parent` is the closest zone above it in its pool. The last
/// deleted zone of its name counts if it is one of `former_owner`.
pub(crate) async fn admit(
    tx: &mut dyn Tx,
    arrival: &Arrival<'_>,
    answer: &Answer,
    parent: Option<ZoneId>,
    former_owner: Option<&ProjectId>,
) -> Result<(), CentralError> {
    let mut stored = Stored::default();
    if let Some(parent) = parent {
        stored.hosted_ds = served_ds(tx, parent, arrival.zone).await?;
    }
    if let Some(project) = former_owner {
        stored.deleted =
            dnssec::of_last_deleted(tx, project, arrival.zone).await?.map(|state| state.lifecycle);
    }
    Ok(expect_no(arrival.objection(answer, &stored))?)
}

/// Like [`admit`], for a deleted primary zone that returns with the keys that it had.
pub(crate) async fn readmit(
    tx: &mut dyn Tx,
    zone: &Zone,
    answer: &Answer,
    parent: Option<ZoneId>,
) -> Result<(), CentralError> {
    let hosted_ds = match parent {
        Some(parent) => served_ds(tx, parent, &zone.name).await?.unwrap_or_default(),
        None => Vec::new(),
    };
    let keys = dnssec::get(tx, zone.id).await?.map(|state| state.lifecycle);
    Ok(expect_no(key_check::undeletion(&zone.name, keys.as_ref(), &hosted_ds, answer))?)
}

/// The DS records that an owner has written for `zone` in `parent`. `None` if a zone cut or DNAME hides that name.
async fn served_ds(tx: &mut dyn Tx, parent: ZoneId, zone: &Name) -> Result<Option<Vec<String>>, StoreError> {
    let Some((parent, above)) = zones::get_any(tx, parent).await?.zip(zone.parent()) else { return Ok(None) };
    let cuts = occlusion::cuts_above(tx, parent.id, &parent.name, &[zone]).await?;
    if cuts.delegation_over(&above).is_some() || cuts.dname_above(zone).is_some() {
        return Ok(None);
    }
    // Managed records follow the keys of the child.
    let set = recordsets::by_name_type(tx, parent.id, zone, RecordType::DS).await?.filter(|set| !set.managed);
    Ok(Some(set.map(|set| set.records).unwrap_or_default()))
}

/// Refuses a new zone whose own DS records would make a hosted child fail validation. Its admission has made sure that
/// all children are in the same project. `lift` says how to force it.
pub(crate) async fn expect_valid_children(
    tx: &mut dyn Tx,
    zone: &Zone,
    lift: &str,
) -> Result<(), CentralError> {
    let mut failing = Vec::new();
    for batch in delegations::child_names(tx, zone.id).await?.chunks(BATCH_SIZE) {
        for delegation in &delegations::load(tx, zone, batch).await? {
            if let Some(child) = child_without_key(tx, zone, delegation).await? {
                failing.push(child.name.to_string());
            }
        }
    }
    failing.sort();
    let more = match failing.len().saturating_sub(MAX_NAMED_CHILDREN) {
        0 => String::new(),
        count => format!(" and {count} more"),
    };
    failing.truncate(MAX_NAMED_CHILDREN);
    Ok(expect_no((!failing.is_empty()).then(|| {
        format!(
            "These child zones are hosted here and would fail validation, because the zone's DS records for them name \
             no key that signs them: {}{more}. Remove or replace those records. {lift}",
            failing.join(", ")
        )
    }))?)
}

/// The child, if `parent` serves DS records for it and none names a key that signs its DNSKEY set.
async fn child_without_key<'d>(
    tx: &mut dyn Tx,
    parent: &Zone,
    delegation: &'d Delegation,
) -> Result<Option<&'d Child>, StoreError> {
    let set = delegation.set(RecordType::DS).filter(|_| delegation.occluded_by.is_none());
    let child = delegation.zones.iter().find(|child| child.pool_id == parent.pool_id);
    let Some((set, child)) = set.zip(child) else { return Ok(None) };
    let records = usable_ds(&set.records);
    if records.is_empty() || records.iter().any(|ds| child.has_key_for(ds)) {
        return Ok(None);
    }
    let Some(copy) = delegations::secondary_child(tx, parent.id, &child.name).await? else {
        return Ok(Some(child));
    };
    // The keys of a secondary zone are its master's.
    let kind = RecordType::Other(DNSKEY);
    let keys = recordsets::by_name_type(tx, copy, &child.name, kind).await?;
    let mut keys = keys.iter().flat_map(|set| &set.records).filter_map(|text| read_stored(kind, text).ok());
    let is_named = keys.any(|key| records.iter().any(|ds| ds_names_key(&child.name, ds, &key.to_string())));
    Ok((!is_named).then_some(child))
}
