//! The writes that make a stored zone answer as a host's version does.
//!
//! Invariant: a recordset that stays keeps its id, project, description and manager.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use super::{Served, ServedSet};
use crate::dns::name::Name;
use crate::dns::record_type::RecordType;
use crate::dns::zonefile::read_stored;
use crate::ids::RecordsetId;
use crate::time::Timestamp;
use crate::zone::managed::Write;
use crate::zone::recordset::Recordset;
use crate::zone::{Zone, alias};

#[derive(Debug, Default)]
pub struct Plan {
    /// In the order in which they must be written.
    pub writes: Vec<Write>,
    /// The addresses that each alias has answered with.
    pub addresses: Vec<(Name, Vec<IpAddr>)>,
}

/// `zone` has the version's default TTL already, and `stored` has all its recordsets. With `delegates`, the service
/// writes the delegations of its hosted children.
pub fn plan(zone: &Zone, stored: Vec<Recordset>, served: &Served, delegates: bool, now: Timestamp) -> Plan {
    let names_of = |kind| served.sets.iter().filter(move |set| set.kind == kind).map(|set| &set.name);
    let mut addresses = BTreeMap::<&Name, Vec<IpAddr>>::new();
    addresses.extend(names_of(RecordType::ALIAS).map(|name| (name, Vec::new())));
    let dnames = Vec::from_iter(names_of(RecordType::DNAME));
    let is_generated = |name: &Name, kind: RecordType| {
        let is_ours = kind.is_signing_data() || (kind == RecordType::Ns && *name == zone.name);
        kind == RecordType::Soa || (is_ours && !served.is_secondary)
    };
    let stored =
        stored.into_iter().filter(|set| !is_generated(&set.name, set.kind) && !alias::is_derived(set));
    let mut stored = BTreeMap::from_iter(stored.map(|set| ((set.name.key(), set.kind.number()), set)));

    let mut writes = Vec::new();
    for set in served.sets.iter().filter(|set| !is_generated(&set.name, set.kind)) {
        if let Some(found) = addresses.get_mut(&set.name).filter(|_| alias::ADDRESS_TYPES.contains(&set.kind))
        {
            found.extend(alias::addresses([(set.kind, &set.records)]));
            continue;
        }
        let before = stored.remove(&(set.name.key(), set.kind.number()));
        if before.as_ref().is_some_and(|old| is_equal(zone, old, set)) {
            continue;
        }
        let base = before.clone().unwrap_or_else(|| Recordset {
            managed: (set.is_of_child && delegates) || served.is_secondary,
            ..Recordset::empty(RecordsetId::made_at(now), zone, set.name.clone(), set.kind, now)
        });
        writes.push(Write {
            before,
            after: Some(Recordset { ttl: set.ttl, records: set.records.clone(), ..base }),
        });
    }

    // No host serves an empty recordset or one below a DNAME, so their absence says nothing.
    let is_served =
        |set: &Recordset| !set.records.is_empty() && !dnames.iter().any(|at| set.name.is_below(at));
    let deletions =
        stored.into_values().filter(is_served).map(|set| Write { before: Some(set), after: None });
    let mut writes = Vec::from_iter(deletions.chain(writes));
    writes.sort_by_key(|write| alias::write_order(write.before.as_ref(), write.after.as_ref()));
    Plan { writes, addresses: addresses.into_iter().map(|(name, found)| (name.clone(), found)).collect() }
}

fn is_equal(zone: &Zone, stored: &Recordset, served: &ServedSet) -> bool {
    // One record has many spellings.
    let data = |records: &[String]| {
        let wire = |text: &String| {
            read_stored(served.kind, text).map(|data| data.to_wire()).map_err(|_| text.clone())
        };
        BTreeSet::from_iter(records.iter().map(wire))
    };
    stored.ttl.unwrap_or(zone.ttl) == served.ttl.unwrap_or(zone.ttl)
        && data(&stored.records) == data(&served.records)
}
