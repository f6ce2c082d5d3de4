//! Compares a stored zone with a version that a host or a name server has served.

use std::collections::BTreeSet;

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::Zone;
use ordain_domain::zone::managed::Write;
use ordain_domain::zone::recovery::{self, Plan, Served};
use ordain_store::repo::recordsets::{self, RecordsetKey};
use ordain_store::repo::recovery::Gap;
use ordain_store::repo::{recovered_zones, zones};
use ordain_store::{StoreError, Tx};

use crate::actors::central::writer::children::needs_delegations;

const PAGE_SIZE: u32 = 5000;

/// What applying a version would change in the records of its zone. `None` if the database lacks that zone.
pub(crate) async fn differences(
    tx: &mut dyn Tx,
    served: &Served,
    now: Timestamp,
) -> Result<Option<Vec<Write>>, StoreError> {
    let Some(zone) = zones::get_any(tx, served.id).await? else { return Ok(None) };
    Ok(Some(plan(tx, &zone, served, now).await?.writes))
}

/// The version with the recordsets that users have written since it was lost, which applying it must not undo.
pub(crate) async fn with_later_changes(
    tx: &mut dyn Tx,
    gap: &Gap,
    served: &Served,
) -> Result<Served, StoreError> {
    let mut merged = served.clone();
    for (name, kind) in recovered_zones::changed_since(tx, gap, served).await? {
        let mut stored = Vec::new();
        for kind in recordsets::kinds_at(tx, served.id, &name).await? {
            stored.extend(recordsets::by_name_type(tx, served.id, &name, kind).await?);
        }
        merged.keep(&name, kind, stored);
    }
    Ok(merged)
}

/// True if the zone has the version's records, its SOA fields and its name servers.
pub(crate) async fn is_stored(tx: &mut dyn Tx, served: &Served, now: Timestamp) -> Result<bool, StoreError> {
    let Some(zone) = zones::get_any(tx, served.id).await? else { return Ok(false) };
    let apex = recordsets::by_name_type(tx, zone.id, &zone.name, RecordType::Ns).await?;
    let stored = apex.iter().flat_map(|set| &set.records).filter_map(|host| Name::parse(host).ok());
    let has_servers = BTreeSet::from_iter(stored) == BTreeSet::from_iter(served.name_servers());
    let has_apex = served.is_secondary || (has_servers && served.has_soa_of(&zone));
    Ok(has_apex && plan(tx, &zone, served, now).await?.writes.is_empty())
}

pub(crate) async fn plan(
    tx: &mut dyn Tx,
    zone: &Zone,
    served: &Served,
    now: Timestamp,
) -> Result<Plan, StoreError> {
    let delegates = needs_delegations(tx, zone).await?;
    let mut stored = Vec::new();
    let mut after = None;
    loop {
        let page = recordsets::page_after(tx, zone, after.as_ref(), PAGE_SIZE).await?;
        after = page.last().map(|last| RecordsetKey::of(&last.name, last.kind));
        let is_last = page.len() < PAGE_SIZE as usize;
        stored.extend(page);
        if is_last {
            return Ok(recovery::plan(
                &Zone { ttl: served.default_ttl, ..zone.clone() },
                stored,
                served,
                delegates,
                now,
            ));
        }
    }
}
