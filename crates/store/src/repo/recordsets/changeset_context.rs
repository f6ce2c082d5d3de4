//! Loads everything needed to validate a changeset for one zone.
//!
//! Invariants: the zone stays locked until the transaction ends, and all other rows are read under that lock.

use std::collections::{HashMap, HashSet};

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::{RecordsetId, ZoneId};
use ordain_domain::tenancy::quota::{QuotaRules, Quotas};
use ordain_domain::zone::Zone;
use ordain_domain::zone::recordset::Recordset;

use super::RecordsetKey;
use super::row::{self, FROM};
use crate::driver::Dialect;
use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::BoundQuery;
use crate::repo::admin::quotas;
use crate::repo::occlusion::has_dname_query;
use crate::row::Row;
use crate::sql::Query;
use crate::value::args;

/// Maximum names or ids per statement.
const BATCH_SIZE: usize = 1000;

/// The context of a changeset.
#[derive(Debug)]
pub struct ChangesetContext {
    /// All recordsets at the affected names, and at the names of the child zones that contain them.
    pub rows: HashMap<RecordsetKey, Recordset>,
    /// The keys of the requested ids that exist.
    pub places: HashMap<RecordsetId, RecordsetKey>,
    /// The names of the child zones.
    pub children: Vec<Name>,
    /// The quotas of the zone's project, or `None` if it has no project.
    pub quotas: Option<Quotas>,
}

/// Loads the recordsets at `names` and at the names of `ids`. The caller must have locked the zone.
pub async fn load_changeset_context(
    tx: &mut dyn Tx,
    zone: &Zone,
    names: impl Iterator<Item = &Name>,
    ids: &[RecordsetId],
    rules: QuotaRules,
) -> Result<ChangesetContext, StoreError> {
    Ok(load_context_and_dname(tx, zone, names, ids, rules).await?.0)
}

/// Like [`load_changeset_context`]. Also returns whether the zone has a DNAME recordset, without a further round trip.
pub async fn load_context_and_dname(
    tx: &mut dyn Tx,
    zone: &Zone,
    names: impl Iterator<Item = &Name>,
    ids: &[RecordsetId],
    rules: QuotaRules,
) -> Result<(ChangesetContext, bool), StoreError> {
    let mut places = HashMap::new();
    let mut keys: Vec<String> = names.map(Name::key).collect();
    for (id, name, kind) in names_by_id(tx, zone.id, ids).await? {
        keys.push(name.key());
        places.insert(id, RecordsetKey::of(&name, kind));
    }
    let (children, has_dname) = children_and_dname(tx, zone.id).await?;
    if !children.is_empty() {
        // Glue is checked against the NS recordset at the name of its child zone.
        let hosted: HashSet<&Name> = children.iter().collect();
        let ancestors = keys
            .iter()
            .filter_map(|key| Name::parse(key).ok())
            .flat_map(|name| std::iter::successors(name.parent(), Name::parent));
        let cuts: Vec<String> =
            ancestors.filter(|name| hosted.contains(name)).map(|name| name.key()).collect();
        keys.extend(cuts);
    }
    keys.sort_unstable();
    keys.dedup();
    let mut rows = HashMap::new();
    for keys in keys.chunks(BATCH_SIZE) {
        let (sql, args) = at_names(tx.dialect(), zone.id, keys);
        rows.extend(by_key(tx.rows(sql, args).await?)?);
    }
    let quotas = match &zone.project_id {
        Some(owner) => Some(quotas::effective(tx, owner, rules).await?),
        None => None,
    };
    Ok((ChangesetContext { rows, places, children, quotas }, has_dname))
}

/// The names and types of those of the recordsets that are in the zone.
pub async fn names_by_id(
    tx: &mut dyn Tx,
    zone: ZoneId,
    ids: &[RecordsetId],
) -> Result<Vec<(RecordsetId, Name, RecordType)>, StoreError> {
    let mut found = Vec::new();
    for ids in ids.chunks(BATCH_SIZE) {
        let mut query = Query::new(&format!("SELECT r.id, r.name, r.kind FROM {FROM} AND r.zone_id = "));
        query.bind(zone).push(" AND r.id IN ").bind_list(ids.iter().copied());
        for mut row in tx.rows(query.sql, query.args).await? {
            found.push((row.id("id")?, row.name("name")?, row.record_type("kind")?));
        }
    }
    Ok(found)
}

/// Loads the recordsets at the given name keys of several locked zones, in one round trip.
pub async fn load_at_names(
    tx: &mut dyn Tx,
    names: &[(ZoneId, Vec<String>)],
) -> Result<Vec<HashMap<RecordsetKey, Recordset>>, StoreError> {
    if names.is_empty() {
        return Ok(Vec::new());
    }
    let queries = names.iter().map(|(zone, keys)| at_names(tx.dialect(), *zone, keys)).collect();
    tx.query_merged(queries).await?.into_iter().map(by_key).collect()
}

fn at_names(dialect: Dialect, zone: ZoneId, keys: &[String]) -> BoundQuery {
    let query = row::select_at(dialect, zone, keys.iter().cloned());
    (query.sql.into(), query.args)
}

fn by_key(rows: Vec<Row>) -> Result<HashMap<RecordsetKey, Recordset>, StoreError> {
    rows.into_iter().map(|row| row::recordset(row).map(|set| (RecordsetKey::from(&set), set))).collect()
}

async fn children_and_dname(tx: &mut dyn Tx, zone: ZoneId) -> Result<(Vec<Name>, bool), StoreError> {
    let sql = "SELECT name FROM zones WHERE parent_id = $1 AND deleted = '0'";
    let mut results = tx.query_all(vec![(sql.into(), args![zone]), has_dname_query(zone)]).await?.into_iter();
    let children = results.next().into_iter().flatten().map(|mut row| row.name("name"));
    Ok((children.collect::<Result<_, _>>()?, results.next().is_some_and(|rows| !rows.is_empty())))
}
