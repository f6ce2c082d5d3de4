//! Reads the recordsets that [`ordain_domain::zone::occlusion`] and [`lookup`] depend on.
//!
//! Invariants: only recordsets with records are returned. No index orders names by their suffix, so [`find_within`]
//! reads all names of the zone; the other functions read by key.

use std::collections::{BTreeSet, HashMap};

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::{ProjectId, ZoneId};
use ordain_domain::zone::delta::{JournalEntry, RrSet};
use ordain_domain::zone::lookup::{self, PathOwners};
use ordain_domain::zone::occlusion::{Cuts, Served};

use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::recordsets::RecordsetKey;
use crate::repo::{BoundQuery, zones};
use crate::row::Row;
use crate::sql::Query;
use crate::value::args;

/// SQL condition: the zone `$1` has a DNAME recordset. `name <> ''` and the order select the index on zone and type.
pub(in crate::repo) const HAS_DNAME: &str = "(SELECT d.id FROM recordsets d WHERE d.zone_id = $1 AND d.kind = 'TYPE39' \
     AND d.name <> '' ORDER BY d.kind, d.id LIMIT 1) IS NOT NULL";
const SELECT: &str = "SELECT name_key, kind, project_id FROM ";
/// Follows [`SELECT`], and is followed by the zone's id.
const IN_ZONE: &str = "recordsets WHERE records <> '[]' AND zone_id = ";
/// Maximum names per statement.
const BATCH_SIZE: usize = 512;
/// Beyond this number of names, the database returns all rows instead of comparing each with every name.
const MAX_SUFFIXES: usize = 32;
const PAGE_SIZE: usize = 4096;

fn served(mut row: Row) -> Result<Served, StoreError> {
    let project = row.text_opt("project_id")?.map(ProjectId::new);
    Ok(Served { name: row.name("name_key")?, kind: row.record_type("kind")?, project })
}

/// Builds a query that returns a row if the zone has a DNAME recordset.
pub(in crate::repo) fn has_dname_query(zone: ZoneId) -> BoundQuery {
    (format!("SELECT 1 AS n WHERE {HAS_DNAME}").into(), args![zone])
}

pub async fn has_dname(tx: &mut dyn Tx, zone: ZoneId) -> Result<bool, StoreError> {
    let (sql, args) = has_dname_query(zone);
    Ok(tx.row(sql, args).await?.is_some())
}

/// The DNAME records and delegations at and above `names`, and possibly others.
pub async fn cuts_above(
    tx: &mut dyn Tx,
    zone: ZoneId,
    apex: &Name,
    names: &[&Name],
) -> Result<Cuts, StoreError> {
    // Long names have many ancestors, and most zones have few cuts.
    let apex_labels = apex.label_count();
    let lookups: usize = names.iter().map(|name| name.label_count().saturating_sub(apex_labels) + 1).sum();
    let mut cuts = Cuts::default();
    if lookups > BATCH_SIZE {
        // `name <> ''` selects the index on zone and type.
        let sql = format!("{SELECT}{IN_ZONE}$1 AND kind IN ('NS', 'TYPE39') AND name <> '' LIMIT $2");
        let rows = tx.rows(sql, args![zone, lookups]).await?;
        if rows.len() < lookups {
            for row in rows {
                let set = served(row)?;
                cuts.insert(apex, &set.name, set.kind);
            }
            return Ok(cuts);
        }
    }
    let mut keys = BTreeSet::new();
    for name in names {
        keys.insert(name.key());
        keys.extend(name.ancestors().take_while(|above| above.is_within(apex)).map(|above| above.key()));
    }
    for keys in Vec::from_iter(keys).chunks(BATCH_SIZE) {
        let mut query = Query::new(SELECT);
        query.recordsets_at(tx.dialect(), zone, keys.iter().cloned());
        query.push(" WHERE records <> '[]' AND kind IN ('NS', 'TYPE39')");
        for row in tx.rows(query.sql, query.args).await? {
            let set = served(row)?;
            cuts.insert(apex, &set.name, set.kind);
        }
    }
    Ok(cuts)
}

/// All DNAME records of a zone, and the delegations beside them. `undo` has an earlier state of some recordsets, which
/// then counts instead of the stored one.
pub async fn all_cuts(
    tx: &mut dyn Tx,
    zone: ZoneId,
    apex: &Name,
    undo: &HashMap<RecordsetKey, (Name, Option<RrSet>)>,
) -> Result<Cuts, StoreError> {
    let sql = "SELECT name_key FROM recordsets WHERE zone_id = $1 AND kind = 'TYPE39' AND name <> ''";
    let rows = tx.rows(sql, args![zone]).await?;
    let mut names = rows.into_iter().map(|mut row| row.name("name_key")).collect::<Result<Vec<_>, _>>()?;
    let dname = RecordType::DNAME.stored_name();
    names.extend(undo.iter().filter(|(key, _)| key.kind == dname).map(|(_, (name, _))| name.clone()));
    let mut cuts = cuts_above(tx, zone, apex, &Vec::from_iter(&names)).await?;
    for name in &names {
        for kind in [RecordType::DNAME, RecordType::Ns] {
            match undo.get(&RecordsetKey::of(name, kind)) {
                Some((_, Some(_))) => cuts.insert(apex, name, kind),
                Some((_, None)) => cuts.remove(name, kind),
                None => {}
            }
        }
    }
    Ok(cuts)
}

/// Returns up to `limit` results of `select` for the recordsets at and below `names`. It may also be called for others.
pub async fn find_within<T: Send>(
    tx: &mut dyn Tx,
    zone: ZoneId,
    names: &[&Name],
    limit: usize,
    select: impl Fn(&Served) -> Option<T> + Send,
) -> Result<Vec<T>, StoreError> {
    let (mut found, mut after) = (Vec::new(), None::<Served>);
    while !names.is_empty() && found.len() < limit {
        let mut query = Query::new(SELECT);
        query.push(IN_ZONE).bind(zone);
        if names.len() <= MAX_SUFFIXES {
            let ends_with = |name: &&Name| {
                let suffix = format!("CAST({} AS TEXT)", query.argument(name.key()));
                format!("substr(name_key, length(name_key) - length({suffix}) + 1) = {suffix}")
            };
            let any = names.iter().map(ends_with).collect::<Vec<_>>().join(" OR ");
            query.push(" AND (").push(&any).push(")");
        }
        if let Some(Served { name, kind, .. }) = after.take() {
            query.push(" AND (name_key, kind) > (").bind(name.key()).push(", ").bind(kind).push(")");
        }
        query.push(" ORDER BY name_key, kind LIMIT ").bind(PAGE_SIZE);
        let rows = tx.rows(query.sql, query.args).await?;
        let is_last = rows.len() < PAGE_SIZE;
        for row in rows {
            let set = served(row)?;
            found.extend(select(&set));
            after = Some(set);
        }
        if is_last {
            break;
        }
    }
    found.truncate(limit);
    Ok(found)
}

/// Like [`find_within`], for the recordsets at the names with these keys.
pub async fn find_at<T: Send>(
    tx: &mut dyn Tx,
    zone: ZoneId,
    keys: BTreeSet<String>,
    limit: usize,
    select: impl Fn(&Served) -> Option<T> + Send,
) -> Result<Vec<T>, StoreError> {
    let mut found = Vec::new();
    for keys in Vec::from_iter(keys).chunks(BATCH_SIZE) {
        let mut query = Query::new(SELECT);
        query.recordsets_at(tx.dialect(), zone, keys.iter().cloned());
        query.push(" WHERE records <> '[]' ORDER BY name_key, kind");
        for row in tx.rows(query.sql, query.args).await? {
            found.extend(select(&served(row)?));
            if found.len() == limit {
                return Ok(found);
            }
        }
    }
    Ok(found)
}

/// Loads what [`lookup::locate`] needs for one name.
pub async fn load_path(
    tx: &mut dyn Tx,
    zone: ZoneId,
    apex: &Name,
    name: &Name,
) -> Result<PathOwners, StoreError> {
    let children =
        zones::enclosing(tx, name).await?.into_iter().filter(|child| child.parent_id == Some(zone));
    let mut path =
        PathOwners { kinds: HashMap::new(), child_zones: children.map(|child| child.name).collect() };
    let keys = lookup::needed_names(apex, name).iter().map(Name::key).collect();
    for set in find_at(tx, zone, keys, usize::MAX, |set| Some(set.clone())).await? {
        path.kinds.entry(set.name).or_default().insert(set.kind);
    }
    Ok(path)
}

/// The names and owners of a zone's direct children.
pub async fn child_zones(
    tx: &mut dyn Tx,
    zone: ZoneId,
) -> Result<Vec<(Name, Option<ProjectId>)>, StoreError> {
    let sql = "SELECT name, project_id FROM zones WHERE parent_id = $1 AND deleted = '0' ORDER BY name_key";
    let read = |mut row: Row| Ok((row.name("name")?, row.text_opt("project_id")?.map(ProjectId::new)));
    tx.rows(sql, args![zone]).await?.into_iter().map(read).collect()
}

/// True if the journal entries `published` may change, hide or reveal a hidden recordset. They are then not the
/// difference between the served versions. `later` has all entries since.
///
/// Skipping the entries of hidden recordsets would not do: a secondary may have those from an earlier release.
pub(super) async fn affects_hidden(
    tx: &mut dyn Tx,
    zone: ZoneId,
    apex: &Name,
    published: &[JournalEntry],
    later: &[JournalEntry],
) -> Result<bool, StoreError> {
    let names: Vec<&Name> = published.iter().map(|entry| &entry.name).collect();
    // Whatever existed at any time since the earlier version.
    let mut cuts = cuts_above(tx, zone, apex, &names).await?;
    for entry in published.iter().chain(later) {
        cuts.insert(apex, &entry.name, entry.kind);
    }
    if published.iter().any(|entry| cuts.conflict(&entry.name, entry.kind).is_some()) {
        return Ok(true);
    }
    let mut flipped = Cuts::default();
    for entry in published.iter().filter(|entry| entry.before.is_some() != entry.after.is_some()) {
        flipped.insert(apex, &entry.name, entry.kind);
    }
    if later.iter().any(|entry| flipped.dname_above(&entry.name).is_some()) {
        return Ok(true);
    }
    let names = Vec::from_iter(flipped.dnames());
    Ok(!find_within(tx, zone, &names, 1, |set| flipped.dname_above(&set.name)).await?.is_empty())
}
