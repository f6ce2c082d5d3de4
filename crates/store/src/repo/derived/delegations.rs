//! Reads what the delegations of hosted child zones are derived from.

use std::collections::{BTreeSet, HashMap};

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dnssec::lifecycle::Lifecycle;
use ordain_domain::ids::{ProjectId, ZoneId};
use ordain_domain::pool::outside;
use ordain_domain::zone::Zone;
use ordain_domain::zone::delegation::{Child, Delegation};
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::recordset::Recordset;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::dnssec::State;
use crate::repo::{pools, recordsets};
use crate::row::Row;
use crate::sql::Query;
use crate::value::{Value, args};

/// Maximum names per statement.
const BATCH_SIZE: usize = 512;

/// The names of a zone's direct children, and of the delegations that the service manages in it.
pub async fn names(tx: &mut dyn Tx, zone: &Zone) -> Result<Vec<Name>, StoreError> {
    // `name <> ''` selects the partial index on zone and type.
    let sql = "SELECT name_key FROM zones WHERE parent_id = $1 AND deleted = '0' UNION SELECT name_key \
               FROM recordsets WHERE zone_id = $1 AND kind IN ($3, $4) AND name <> '' AND managed \
               AND name_key <> $2";
    read_names(tx.rows(sql, args![zone.id, zone.name.key(), RecordType::Ns, RecordType::DS]).await?)
}

/// True if the zone's NS records name a server that need not have the zone's children.
pub async fn has_outside_server(tx: &mut dyn Tx, zone: &Zone) -> Result<bool, StoreError> {
    let sql = "SELECT EXISTS (SELECT 1 FROM zone_extra_ns WHERE zone_id = $1) AS has_extra, \
               EXISTS (SELECT 1 FROM pool_also_notifies WHERE pool_id = $2) AS notifies";
    let Some(mut row) = tx.row(sql, args![zone.id, zone.pool_id]).await? else { return Ok(false) };
    if row.bool("has_extra")? {
        return Ok(true);
    }
    Ok(row.bool("notifies")?
        && pools::get(tx, zone.pool_id).await?.as_ref().is_some_and(outside::has_name_server))
}

/// Those of these zones that have a child.
pub async fn parents_among(tx: &mut dyn Tx, zones: &[ZoneId]) -> Result<Vec<ZoneId>, StoreError> {
    if zones.is_empty() {
        return Ok(Vec::new());
    }
    let mut query = Query::new("SELECT DISTINCT parent_id FROM zones WHERE deleted = '0' AND parent_id IN ");
    query.bind_set(zones.iter().copied().map(Value::from).collect());
    tx.rows(query.sql, query.args).await?.into_iter().map(|mut row| row.id("parent_id")).collect()
}

/// The zones with extra name servers that have no NS records for a child of their own pool and project.
pub async fn incomplete_parents(tx: &mut dyn Tx) -> Result<Vec<ZoneId>, StoreError> {
    let sql = "SELECT DISTINCT p.id FROM zone_extra_ns x CROSS JOIN zones p CROSS JOIN zones c \
               WHERE p.id = x.zone_id AND c.parent_id = p.id AND p.deleted || '' = '0' AND c.deleted = '0' \
               AND c.pool_id = p.pool_id AND c.project_id = p.project_id AND NOT EXISTS \
               (SELECT 1 FROM recordsets r WHERE r.zone_id = p.id AND r.name_key = c.name_key AND r.kind = 'NS')";
    tx.rows(sql, args![]).await?.into_iter().map(|mut row| row.id("id")).collect()
}

/// The names of a zone's direct children.
pub async fn child_names(tx: &mut dyn Tx, zone: ZoneId) -> Result<Vec<Name>, StoreError> {
    let sql = "SELECT name_key FROM zones WHERE parent_id = $1 AND deleted = '0'";
    read_names(tx.rows(sql, args![zone]).await?)
}

/// A zone's direct child of this name, if it is a secondary zone.
pub async fn secondary_child(
    tx: &mut dyn Tx,
    zone: ZoneId,
    name: &Name,
) -> Result<Option<ZoneId>, StoreError> {
    let sql = "SELECT id FROM zones WHERE name_key = $1 AND parent_id = $2 AND deleted = '0' AND kind = 'SECONDARY'";
    tx.row(sql, args![name.key(), zone]).await?.map(|mut row| row.id("id")).transpose()
}

/// The names of hosted zones at which the generations after `after` changed a recordset that a delegation depends on.
/// A DNAME affects the names below it, so a change of one returns all children.
pub async fn changed_names(tx: &mut dyn Tx, zone: &Zone, after: Generation) -> Result<Vec<Name>, StoreError> {
    let sql = "SELECT DISTINCT z.name_key FROM zone_journal j JOIN zones z ON z.name_key = lower(j.name) \
               WHERE j.zone_id = $1 AND j.generation > $2 AND j.kind IN ('NS', 'CNAME', $4, $5) \
               AND z.deleted = '0' AND z.name_key <> $3 \
               UNION SELECT name_key FROM zones WHERE parent_id = $1 AND deleted = '0' AND EXISTS \
               (SELECT 1 FROM zone_journal WHERE zone_id = $1 AND generation > $2 AND kind = $5)";
    read_names(tx.rows(sql, args![zone.id, after, zone.name.key(), RecordType::DS, RecordType::DNAME]).await?)
}

fn read_names(rows: Vec<Row>) -> Result<Vec<Name>, StoreError> {
    rows.into_iter().map(|mut row| row.name("name_key")).collect()
}

/// Loads the delegation of each name, which must be distinct and below the parent's apex.
pub async fn load(tx: &mut dyn Tx, parent: &Zone, names: &[Name]) -> Result<Vec<Delegation>, StoreError> {
    let above =
        |name: &Name| name.ancestors().take_while(|at| at.is_within(&parent.name)).collect::<Vec<_>>();
    let keys: BTreeSet<String> =
        names.iter().flat_map(above).map(|at| at.key()).chain(names.iter().map(Name::key)).collect();
    let keys = Vec::from_iter(keys);
    let batches: Vec<_> = keys.chunks(BATCH_SIZE).map(|keys| (parent.id, keys.to_vec())).collect();
    let mut sets: HashMap<Name, Vec<Recordset>> = HashMap::new();
    for (_, set) in recordsets::load_at_names(tx, &batches).await?.into_iter().flatten() {
        sets.entry(set.name.clone()).or_default().push(set);
    }
    let mut zones = zones_named(tx, names).await?;
    let has = |at: &Name, kind| {
        sets.get(at).into_iter().flatten().any(|set| set.kind == kind && !set.records.is_empty())
    };
    let occlusion = |at: Name| {
        let is_cut = at != parent.name && has(&at, RecordType::Ns);
        let kind = if is_cut {
            Some(RecordType::Ns)
        } else {
            has(&at, RecordType::DNAME).then_some(RecordType::DNAME)
        };
        Some((at, kind?))
    };
    let delegation = |name: &Name| Delegation {
        sets: sets.get(name).cloned().unwrap_or_default(),
        occluded_by: above(name).into_iter().rev().find_map(occlusion),
        is_below_dname: above(name).iter().any(|at| has(at, RecordType::DNAME)),
        ds_above: above(name).into_iter().find(|at| has(at, RecordType::DS)),
        zones: zones.remove(name).unwrap_or_default(),
    };
    Ok(names.iter().map(delegation).collect())
}

async fn zones_named(tx: &mut dyn Tx, names: &[Name]) -> Result<HashMap<Name, Vec<Child>>, StoreError> {
    let mut found: HashMap<Name, Vec<Child>> = HashMap::new();
    for names in names.chunks(BATCH_SIZE) {
        let mut query = Query::new(
            "SELECT z.name, z.pool_id, z.project_id, z.parent_id, r.records, d.state FROM zones z \
             LEFT JOIN recordsets r ON r.zone_id = z.id AND r.name_key = z.name_key AND r.kind = 'NS' \
             LEFT JOIN dnssec_zones d ON d.zone_id = z.id \
             WHERE z.deleted = '0' AND z.action <> 'DELETE' AND z.kind <> 'CATALOG' AND z.name_key IN ",
        );
        query.bind_set(names.iter().map(|name| name.key().into()).collect());
        query.push(" ORDER BY z.created_at, z.id");
        for row in tx.rows(query.sql, query.args).await? {
            let child = child(row)?;
            found.entry(child.name.clone()).or_default().push(child);
        }
    }
    Ok(found)
}

fn child(mut row: Row) -> Result<Child, StoreError> {
    let name = row.name("name")?;
    let state: Option<State> = if row.is_null("state")? { None } else { Some(row.json("state")?) };
    let lifecycle = state.map(|state| state.lifecycle);
    let keys = lifecycle.iter().flat_map(Lifecycle::signing_keys).filter(|key| key.role.signs_keys());
    Ok(Child {
        pool_id: row.id("pool_id")?,
        project_id: row.text_opt("project_id")?.map(ProjectId::new),
        parent_id: row.id_opt("parent_id")?,
        servers: if row.is_null("records")? { Vec::new() } else { row.json("records")? },
        offered: lifecycle.iter().flat_map(Lifecycle::offered).map(|key| key.ds_text(&name)).collect(),
        keys: keys.cloned().collect(),
        has_extra_keys: lifecycle.as_ref().is_some_and(|lifecycle| !lifecycle.extra.is_empty()),
        name,
    })
}
