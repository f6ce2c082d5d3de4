//! Finds the recordsets that may depend on what a write has changed, and what the changed ones were before.
//!
//! No index knows the names in record data, so the searches compare text. They need nothing that a writer maintains,
//! and so also find the rows of earlier releases.
//!
//! Invariant: each search reads a bounded number of rows, however large the zone, the project and the database are.

use std::collections::HashMap;

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::ZoneId;
use ordain_domain::zone::Zone;
use ordain_domain::zone::check::Stored;
use ordain_domain::zone::check::changes::{MAX_CHANGES, Reach};
use ordain_domain::zone::generation::Generation;

use super::checked::stored;
use crate::driver::Tx;
use crate::error::StoreError;
use crate::row::Row;
use crate::sql::Query;
use crate::value::{Value, args};

/// Maximum names per statement.
const BATCH_SIZE: usize = 512;
/// The recordsets of each type among which [`in_zone`] looks, and those that [`in_other_zones`] returns.
const MAX_CANDIDATES: usize = 500;
/// Leaves out large recordsets, because each would have to be parsed. An SPF policy stands among many other texts.
const IS_SMALL: &str = "octet_length(records) <= CASE WHEN kind = 'TXT' THEN 8192 ELSE 2048 END";
/// Beyond this number of names, a search does not compare each candidate with every name.
const MAX_COMPARED: usize = 8;
/// A project with more zones is not searched. A part of them would cost as much, and find little.
const MAX_ZONES: u64 = 500;
/// The recordsets of all zones that [`in_other_zones`] reads.
const MAX_SEARCHED_SETS: u64 = 20_000;
const COLUMNS: &str = "name, kind, records, description";

/// A recordset with its description.
pub type Candidate = (Stored, Option<String>);

fn candidate(mut row: Row) -> Result<Candidate, StoreError> {
    let description = row.text_opt("description")?;
    Ok((stored(row)?, description))
}

/// Appends the condition that the records contain one of `names`. An SPF policy has them without the final dot, and
/// may split them between two strings.
fn and_contains(query: &mut Query, names: &[Name]) {
    let text = format!("replace(lower(records), CAST({} AS TEXT), '')", query.argument(r#"\" \""#));
    let contains = |name: &Name| {
        let key = name.key();
        format!("replace({text}, CAST({} AS TEXT), '') <> {text}", query.argument(key.trim_end_matches('.')))
    };
    let any = names.iter().map(contains).collect::<Vec<_>>().join(" OR ");
    query.push(" AND (").push(&any).push(")");
}

/// The recordsets of the changed zone that may be within `reach`, apart from those below its cuts.
pub async fn in_zone(tx: &mut dyn Tx, zone: ZoneId, reach: &Reach) -> Result<Vec<Candidate>, StoreError> {
    let names = reach.suffixes();
    let mut queries = Vec::new();
    if !reach.kinds.is_empty() {
        let mut query = Query::new("SELECT * FROM (");
        let zone = query.argument(zone);
        // `name <> ''` and the order select the index on zone and type.
        let of_kind = |kind: &RecordType| {
            format!(
                "SELECT * FROM (SELECT {COLUMNS} FROM recordsets WHERE zone_id = {zone} AND kind = {} \
                 AND name <> '' ORDER BY kind, id LIMIT {MAX_CANDIDATES}) k",
                query.argument(*kind)
            )
        };
        let all = reach.kinds.iter().map(of_kind).collect::<Vec<_>>().join(" UNION ALL ");
        query.push(&all).push(") c WHERE ").push(IS_SMALL);
        if names.len() <= MAX_COMPARED {
            and_contains(&mut query, &names);
        }
        queries.push((query.sql.into(), query.args));
    }
    for owners in reach.owners.chunks(BATCH_SIZE) {
        let mut query =
            Query::new(&format!("SELECT {COLUMNS} FROM recordsets WHERE {IS_SMALL} AND zone_id = "));
        query.bind(zone).push(" AND NOT managed AND name_key IN ");
        query.bind_set(owners.iter().map(|name| Value::from(name.key())).collect());
        queries.push((query.sql.into(), query.args));
    }
    if queries.is_empty() {
        return Ok(Vec::new());
    }
    tx.query_all(queries).await?.into_iter().flatten().map(candidate).collect()
}

/// The other primary zones of the project and the pool of `zone`, each with its number of recordsets.
pub async fn other_zones(tx: &mut dyn Tx, zone: &Zone) -> Result<Vec<(ZoneId, u64)>, StoreError> {
    let Some(project) = &zone.project_id else { return Ok(Vec::new()) };
    let scope = format!("={project}");
    // `name <> ''` and the order select the index on project and name.
    let sql = format!(
        "SELECT id, recordset_count FROM (SELECT id, pool_id, kind, action, recordset_count FROM zones \
         WHERE deleted = '0' AND name <> '' AND project_id = $1 ORDER BY name_key \
         LIMIT (SELECT CASE WHEN SUM(n) <= {MAX_ZONES} THEN {MAX_ZONES} ELSE 0 END FROM list_counts \
         WHERE scope = $2 AND source = 'zones')) z \
         WHERE pool_id = $3 AND id <> $4 AND kind = 'PRIMARY' AND action <> 'DELETE'"
    );
    let rows = tx.rows(sql, args![project, scope, zone.pool_id, zone.id]).await?;
    rows.into_iter().map(|mut row| Ok((row.id("id")?, row.number("recordset_count")?))).collect()
}

/// The recordsets of `zones` that may be within the `reach` of a change to the zone `apex`. The largest zones are left
/// out if all have too many recordsets.
pub async fn in_other_zones(
    tx: &mut dyn Tx,
    mut zones: Vec<(ZoneId, u64)>,
    apex: &Name,
    reach: &Reach,
) -> Result<Vec<Candidate>, StoreError> {
    zones.sort_by_key(|(_, sets)| *sets);
    let mut searched = Vec::new();
    let mut total = 0;
    for (id, sets) in zones {
        total += sets;
        if total <= MAX_SEARCHED_SETS {
            searched.push(Value::from(id));
        }
    }
    if searched.is_empty() {
        return Ok(Vec::new());
    }
    let mut query = Query::new(&format!("SELECT {COLUMNS} FROM recordsets WHERE zone_id IN "));
    query.bind_set(searched).push(" AND kind IN ").bind_list(reach.kinds.clone());
    query.push(" AND NOT managed AND ").push(IS_SMALL);
    let names = reach.suffixes();
    and_contains(&mut query, if names.len() <= MAX_COMPARED { &names } else { std::slice::from_ref(apex) });
    query.push(" LIMIT ").bind(MAX_CANDIDATES);
    let rows = tx.rows(query.sql, query.args).await?;
    let mut found = rows.into_iter().map(candidate).collect::<Result<Vec<_>, _>>()?;
    found.sort_by(|(one, _), (other, _)| (&one.name, one.kind).cmp(&(&other.name, other.kind)));
    Ok(found)
}

/// The records that the recordsets at `names` had before the generation `written_in`, if that has changed them. Without
/// a generation, these are the stored ones. Large recordsets are left out.
pub async fn earlier(
    tx: &mut dyn Tx,
    zone: ZoneId,
    written_in: Option<Generation>,
    names: &[Name],
) -> Result<HashMap<(Name, RecordType), Vec<String>>, StoreError> {
    let mut found = HashMap::new();
    for names in names.chunks(BATCH_SIZE) {
        let mut query = Query::new("SELECT name, kind, records FROM ");
        if let Some(generation) = written_in {
            query.push(
                "(SELECT name, lower(name) AS name_key, kind, COALESCE(before_records, '[]') AS records ",
            );
            query
                .push("FROM zone_journal WHERE zone_id = ")
                .bind(zone)
                .push(" AND generation = ")
                .bind(generation);
            query.push(" ORDER BY seq LIMIT ").bind(MAX_CHANGES).push(") j WHERE ");
        } else {
            query.push("recordsets WHERE zone_id = ").bind(zone).push(" AND ");
        }
        query.push(IS_SMALL).push(" AND name_key IN ");
        query.bind_set(names.iter().map(|name| Value::from(name.key())).collect());
        for mut row in tx.rows(query.sql, query.args).await? {
            found.insert((row.name("name")?, row.record_type("kind")?), row.json("records")?);
        }
    }
    Ok(found)
}
