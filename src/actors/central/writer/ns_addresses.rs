//! Reads what a zone has at the names of its pool's name servers, for [`ordain_domain::pool::ns_addresses`].
//!
//! Invariant: a zone that contains none of the names costs no query of its records.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::net::IpAddr;

use ordain_domain::dns::name::Name;
use ordain_domain::ids::{PoolId, ZoneId};
use ordain_domain::pool::ns_addresses::{Host, KINDS, in_deleted_zone, lacks_address, listed, listed_in};
use ordain_domain::pool::{Pool, joining};
use ordain_domain::service::problems::finding::Finding;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::lookup::{self, Cut, Located};
use ordain_domain::zone::managed::Write;
use ordain_domain::zone::parent::is_private;
use ordain_domain::zone::parent::key_check::is_reserved;
use ordain_domain::zone::recordset::Recordset;
use ordain_domain::zone::{Zone, ZoneKind};
use ordain_store::repo::admin::trouble;
use ordain_store::repo::zones::parent_verdicts;
use ordain_store::repo::{occlusion, pools, recordsets, zones};
use ordain_store::{StoreError, Tx};

/// The writes that give a zone the addresses of its name servers. `old_ns` is its apex NS recordset so far.
pub(crate) async fn writes(
    tx: &mut dyn Tx,
    zone: &Zone,
    pool: &Pool,
    old_ns: Option<&Recordset>,
    now: Timestamp,
) -> Result<Vec<Write>, StoreError> {
    let addresses = listed(pool);
    let mut names = ns_names(pool);
    names.retain(|name| addresses.contains_key(&name.key()));
    for name in old_ns.iter().flat_map(|set| &set.records).filter_map(|text| Name::parse(text).ok()) {
        if !names.contains(&name) {
            names.push(name);
        }
    }
    let hosts = hosts(tx, zone, names).await?;
    Ok(hosts.iter().flat_map(|host| host.plan(zone, addresses.get(&host.name.key()), now)).collect())
}

/// Like [`writes`], for only those name servers whose names have these `keys` and whose addresses the pool lists.
pub(crate) async fn writes_at(
    tx: &mut dyn Tx,
    zone: &Zone,
    pool: &Pool,
    keys: &HashSet<String>,
    now: Timestamp,
) -> Result<Vec<Write>, StoreError> {
    let addresses = listed(pool);
    let mut names = ns_names(pool);
    names.retain(|name| keys.contains(&name.key()) && addresses.contains_key(&name.key()));
    let hosts = hosts(tx, zone, names).await?;
    Ok(hosts.iter().flat_map(|host| host.plan(zone, addresses.get(&host.name.key()), now)).collect())
}

/// A sentence for each name server that the zone contains without its address.
pub(crate) async fn warnings(tx: &mut dyn Tx, zone: &Zone) -> Result<Vec<String>, StoreError> {
    let Some(pool) = pools::get(tx, zone.pool_id).await? else { return Ok(Vec::new()) };
    let (hosts, addresses) = (hosts(tx, zone, ns_names(&pool)).await?, listed(&pool));
    Ok(hosts.iter().filter_map(|host| host.warning(addresses.get(&host.name.key()))).collect())
}

/// Finds the records that the owners of a pool's zones have for its name servers, with addresses that its `attributes`
/// do not list. The caller may take `attributes` and `names` from a pool file that is not applied yet.
pub(crate) async fn outdated(
    tx: &mut dyn Tx,
    pool: PoolId,
    attributes: &BTreeMap<String, String>,
    names: &[Name],
) -> Result<Vec<Finding>, StoreError> {
    let (listed, mut found) = (listed_in(attributes, names), Vec::new());
    for name in names {
        let Some(addresses) = listed.get(&name.key()) else { continue };
        let around = zones::enclosing(tx, name).await?;
        for zone in around.iter().filter(|zone| zone.pool_id == pool && !zone.progress.is_deleting()) {
            let hosts = hosts(tx, zone, vec![name.clone()]).await?;
            found.extend(hosts.iter().flat_map(|host| host.outdated(&zone.name, addresses)));
        }
    }
    Ok(found)
}

/// Finds the pool's NS names that have no address, although their domain is delegated here. The addresses of a name in
/// any other domain come from its own servers, so Ordain's copy of that zone does not matter.
pub(crate) async fn without_address(tx: &mut dyn Tx, pool: &Pool) -> Result<Vec<Finding>, StoreError> {
    let mut found = Vec::new();
    for name in ns_names(pool) {
        let domain = parent_verdicts::delegated_around(tx, &name).await?;
        let around = zones::enclosing(tx, &name).await?;
        let Some(closest) = around.iter().max_by_key(|zone| zone.name.label_count()) else {
            found.extend(domain.map(|domain| in_deleted_zone(&domain, &name)));
            continue;
        };
        if (domain.is_some() || counts_as_delegated(tx, closest).await?)
            && let Some((zone, served)) = in_own_zones(tx, pool, &name).await?
            && served.is_empty()
        {
            found.push(lacks_address(&zone, &name));
        }
    }
    Ok(found)
}

/// Like [`without_address`], for the first name that an update adds without listing its addresses.
pub(crate) async fn new_without_address(
    tx: &mut dyn Tx,
    old: &Pool,
    new: &Pool,
) -> Result<Option<Finding>, StoreError> {
    let mut added = joining::declared(new);
    let (known, addresses) = (ns_names(&joining::declared(old)), listed(&added));
    added
        .ns_records
        .retain(|ns| !known.contains(&ns.hostname) && !addresses.contains_key(&ns.hostname.key()));
    Ok(without_address(tx, &added).await?.into_iter().next())
}

/// A real domain counts as delegated here until a check has found otherwise.
async fn counts_as_delegated(tx: &mut dyn Tx, zone: &Zone) -> Result<bool, StoreError> {
    let is_public = !is_private(&zone.name) && !is_reserved(&zone.name);
    Ok(parent_verdicts::is_delegated_here(tx, zone.id).await?.unwrap_or(is_public))
}

/// The NS names whose addresses resolvers find only in this zone, each with its pool, which has other zones.
pub(crate) async fn needed_names(tx: &mut dyn Tx, zone: &Zone) -> Result<Vec<(Name, Pool)>, StoreError> {
    let mut found = Vec::new();
    if zone.progress.is_deleting() || !counts_as_delegated(tx, zone).await? {
        return Ok(found);
    }
    for pool in pools::list(tx).await? {
        for name in ns_names(&pool).into_iter().filter(|name| name.is_within(&zone.name)) {
            if in_own_zones(tx, &pool, &name)
                .await?
                .is_some_and(|(holder, served)| holder == zone.name && !served.is_empty())
                && trouble::has_other_zone(tx, pool.id, zone.id).await?
            {
                found.push((name, pool.clone()));
            }
        }
    }
    Ok(found)
}

/// The closest zone that contains `name` and the addresses that it has for it, unless it has delegated the name.
pub(crate) async fn in_own_zones(
    tx: &mut dyn Tx,
    pool: &Pool,
    name: &Name,
) -> Result<Option<(Name, BTreeSet<IpAddr>)>, StoreError> {
    let around = zones::enclosing(tx, name).await?;
    let live = around.into_iter().filter(|zone| !zone.progress.is_deleting());
    let Some(zone) = live.max_by_key(|zone| (zone.name.label_count(), zone.pool_id == pool.id)) else {
        return Ok(None);
    };
    let path = occlusion::load_path(tx, zone.id, &zone.name, name).await?;
    let owner = match lookup::locate(&zone.name, name, &path) {
        Located::Owner(owner) => owner,
        // A DNAME yields a CNAME, which resolvers do not follow for a name server.
        Located::Nowhere | Located::Cut(Cut::Dname(_)) => return Ok(Some((zone.name, BTreeSet::new()))),
        Located::Cut(Cut::Delegation(_) | Cut::ChildZone) => return Ok(None),
    };
    if owner != *name && has_closer_name(tx, zone.id, name, &owner).await? {
        return Ok(Some((zone.name, BTreeSet::new())));
    }
    let mut served = BTreeSet::new();
    for kind in KINDS {
        let set = recordsets::by_name_type(tx, zone.id, &owner, kind).await?;
        served.extend(set.iter().flat_map(|set| &set.records).filter_map(|text| text.parse::<IpAddr>().ok()));
    }
    Ok(Some((zone.name, served)))
}

/// True if an empty non-terminal keeps `wildcard` from covering `name` (RFC 4592). [`lookup::locate`] does not see
/// those, because finding one takes a scan of the zone.
async fn has_closer_name(
    tx: &mut dyn Tx,
    zone: ZoneId,
    name: &Name,
    wildcard: &Name,
) -> Result<bool, StoreError> {
    let mut path = std::iter::successors(Some(name.clone()), Name::parent);
    let Some(closer) = path.find(|one| one.parent() == wildcard.parent()) else { return Ok(false) };
    let below =
        occlusion::find_within(tx, zone, &[&closer], 1, |set| set.name.is_within(&closer).then_some(()))
            .await?;
    Ok(!below.is_empty())
}

pub(crate) fn ns_names(pool: &Pool) -> Vec<Name> {
    pool.ns_in_order().into_iter().map(|ns| ns.hostname.clone()).collect()
}

/// Leaves out the names that the zone does not answer for: those outside it, delegated, or in a hosted child zone.
async fn hosts(tx: &mut dyn Tx, zone: &Zone, mut names: Vec<Name>) -> Result<Vec<Host>, StoreError> {
    names.retain(|name| zone.kind == ZoneKind::Primary && name.is_within(&zone.name));
    let mut found = Vec::new();
    for name in names {
        let around = zones::enclosing(tx, &name).await?;
        let is_child = |other: &Zone| other.pool_id == zone.pool_id && other.name.is_below(&zone.name);
        let cuts = occlusion::cuts_above(tx, zone.id, &zone.name, &[&name]).await?;
        if around.iter().any(is_child) || cuts.is_elsewhere(&name) {
            continue;
        }
        let (kinds, mut sets) = (recordsets::kinds_at(tx, zone.id, &name).await?, Vec::new());
        for kind in KINDS.into_iter().filter(|kind| kinds.contains(kind)) {
            sets.extend(recordsets::by_name_type(tx, zone.id, &name, kind).await?);
        }
        found.push(Host { name, kinds, sets });
    }
    Ok(found)
}
