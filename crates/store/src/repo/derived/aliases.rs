//! The lookup state of ALIAS recordsets.
//!
//! Invariants: each ALIAS recordset has one row, which is deleted with it. The result of a lookup is saved only over the
//! revision that it was made for.

use std::collections::{BTreeMap, HashSet};
use std::ops::RangeInclusive;
use std::time::Duration;

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::{ProjectId, RecordsetId, ZoneId};
use ordain_domain::page::Scope;
use ordain_domain::service::periodic::shard::Shard;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::alias::refresh::{Alias, Phase, State};
use ordain_domain::zone::alias::{self, ADDRESS_TYPES};
use ordain_domain::zone::recordset::Recordset;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::list::counts::Counts;
use crate::repo::shards;
use crate::row::Row;
use crate::sql::Query;
use crate::value::{Value, args};

/// The aliases of zones that are served. CROSS JOIN makes SQLite start from the aliases.
pub(in crate::repo) const LIVE: &str =
    "aliases a CROSS JOIN zones z WHERE z.id = a.zone_id AND z.deleted = '0' AND z.action <> 'DELETE'";
/// The aliases that are a problem: the last lookup has failed or found nothing, and it was the third in a row or no
/// address is served. The first term selects the index `aliases_failing`.
pub(in crate::repo) const FAILING: &str = "a.error IS NOT NULL AND (a.failures >= 3 OR a.empties >= 3 OR COALESCE(\
    (SELECT 1 FROM recordsets v WHERE v.zone_id = a.zone_id AND v.name_key = a.name_key AND v.kind = 'A'), \
    (SELECT 1 FROM recordsets v WHERE v.zone_id = a.zone_id AND v.name_key = a.name_key AND v.kind = 'AAAA')) IS NULL)";
/// Maximum ids per statement.
const BATCH_SIZE: usize = 512;
/// How long the lookup of a target in the alias's own zone waits for the name servers to have the alias. The same
/// change may have written the target, and a resolver would cache its earlier state.
const MAX_PROPAGATION_WAIT: Duration = Duration::from_secs(60);

/// An alias and the zone that it is in.
#[derive(Debug, Clone)]
pub struct Stored {
    pub zone_id: ZoneId,
    pub apex: Name,
    pub alias: Alias,
    /// It has neither addresses nor a placeholder, as in the data of earlier releases.
    pub lacks_placeholder: bool,
}

/// An alias whose lookup is due.
#[derive(Debug, Clone)]
pub struct Due {
    pub id: RecordsetId,
    pub revision: u64,
    pub target: Name,
    pub failures: u32,
}

/// Makes the lookup of a new alias, or of a new target, due now. The recordset must be stored.
pub async fn schedule(tx: &mut dyn Tx, set: &Recordset, now: Timestamp) -> Result<(), StoreError> {
    let sql = "INSERT INTO aliases (recordset_id, zone_id, shard, name_key, revision, due_at, rewrite_at, failures, \
               empties, has_resolved, is_delayed) VALUES ($1, $2, $3, $4, 0, $5, 0, 0, 0, FALSE, FALSE) \
               ON CONFLICT (recordset_id) DO UPDATE SET revision = aliases.revision + 1, due_at = excluded.due_at, \
               checked_at = NULL, rewrite_at = 0, failures = 0, empties = 0, is_delayed = FALSE, chain_end = NULL, \
               error = NULL";
    tx.defer(sql, args![set.id, set.zone_id, Shard::of(set.zone_id), set.name.key(), now]).await
}

/// Saves the state after a lookup, unless the row has changed since the revision before it.
pub async fn save(tx: &mut dyn Tx, id: RecordsetId, state: &State) -> Result<(), StoreError> {
    let sql = "UPDATE aliases SET revision = revision + 1, due_at = $3, checked_at = $4, resolved_at = $5, \
               rewrite_at = $6, failures = $7, empties = $8, has_resolved = $9, is_delayed = $10, chain_end = $11, \
               error = $12 WHERE recordset_id = $1 AND revision + 1 = $2";
    let args = args![
        id,
        state.revision,
        state.due_at,
        state.checked_at,
        state.resolved_at,
        state.rewrite_at,
        state.failures,
        state.empties,
        state.has_resolved,
        state.is_delayed,
        state.chain_end.as_ref().map(Name::key),
        state.error.as_deref(),
    ];
    tx.defer(sql, args).await
}

/// Returns up to `limit` aliases in these shards that are due by `now` or after `horizon`. Projects take turns.
/// Within one, aliases whose last lookup failed come last, and otherwise the most overdue come first. The aliases of a
/// zone that are due together stay together, because they often share a target and so a lookup.
pub async fn due(
    tx: &mut dyn Tx,
    ranges: &[RangeInclusive<Shard>],
    (now, horizon): (Timestamp, Timestamp),
    limit: u32,
) -> Result<Vec<Due>, StoreError> {
    let mut query = Query::new(
        "SELECT c.recordset_id, c.revision, c.failures, c.name_key, c.due_at, \
         (SELECT z.name FROM recordsets r CROSS JOIN zones z WHERE r.id = c.recordset_id AND z.id = c.zone_id \
         AND r.generation > z.propagated_generation) AS lagging_zone, \
         (SELECT r.records FROM recordsets r WHERE r.id = c.recordset_id) AS records FROM (SELECT d.*, \
         row_number() OVER (PARTITION BY d.project_id ORDER BY d.failures > 0, d.due_at, d.zone_id, d.name_key) \
         AS turn FROM (",
    );
    for (before, comparison, time) in [("", " <= ", now), (" UNION ALL ", " > ", horizon)] {
        query
            .push(before)
            .push("SELECT a.recordset_id, a.revision, a.failures, a.zone_id, a.name_key, a.due_at, z.project_id FROM ");
        query.push(LIVE).push(" AND a.due_at").push(comparison).bind(time);
        shards::and_in(&mut query, "a.shard", ranges);
    }
    query.push(") d ORDER BY turn, d.failures > 0, d.due_at LIMIT ").bind(limit);
    query.push(") c ORDER BY c.turn, c.due_at, c.recordset_id");
    let mut found = Vec::new();
    for mut row in tx.rows(query.sql, query.args).await? {
        if let Ok(target) = alias::target(&row.name("name_key")?, &row.json::<Vec<String>>("records")?) {
            let lagging_zone = row.text_opt("lagging_zone")?.and_then(|name| Name::parse(&name).ok());
            let due_at = row.time("due_at")?;
            let is_recent = (due_at..due_at.plus(MAX_PROPAGATION_WAIT)).contains(&now);
            if is_recent && lagging_zone.is_some_and(|zone| target.is_within(&zone)) {
                continue;
            }
            let (id, revision) = (row.id("recordset_id")?, row.number("revision")?);
            found.push(Due { id, revision, target, failures: row.number("failures")? });
        }
    }
    Ok(found)
}

/// Returns those of the aliases that exist.
pub async fn get_all(
    tx: &mut dyn Tx,
    ids: &[RecordsetId],
) -> Result<BTreeMap<RecordsetId, Stored>, StoreError> {
    let addresses =
        "SELECT v.records FROM recordsets v WHERE v.zone_id = a.zone_id AND v.name_key = a.name_key";
    let select = format!(
        "SELECT a.recordset_id, a.zone_id, a.revision, a.due_at, a.checked_at, a.resolved_at, a.rewrite_at, \
         a.failures, a.empties, a.has_resolved, a.is_delayed, a.chain_end, a.error, r.name, r.records, \
         (SELECT z.name FROM zones z WHERE z.id = a.zone_id) AS apex, \
         COALESCE(({addresses} AND v.kind = 'A'), '[]') AS v4, COALESCE(({addresses} AND v.kind = 'AAAA'), '[]') AS v6, \
         EXISTS ({addresses} AND v.kind = 'PTR') AS has_ptr \
         FROM aliases a CROSS JOIN recordsets r WHERE r.id = a.recordset_id AND a.recordset_id IN "
    );
    let mut found = BTreeMap::new();
    for ids in ids.chunks(BATCH_SIZE) {
        let mut query = Query::new(&select);
        query.bind_set(ids.iter().copied().map(Value::from).collect());
        for mut row in tx.rows(query.sql, query.args).await? {
            found.insert(row.id("recordset_id")?, stored(&mut row)?);
        }
    }
    Ok(found)
}

fn stored(row: &mut Row) -> Result<Stored, StoreError> {
    let state = State {
        revision: row.number("revision")?,
        due_at: row.time("due_at")?,
        checked_at: row.time_opt("checked_at")?,
        resolved_at: row.time_opt("resolved_at")?,
        rewrite_at: row.time("rewrite_at")?,
        failures: row.number("failures")?,
        empties: row.number("empties")?,
        has_resolved: row.bool("has_resolved")?,
        is_delayed: row.bool("is_delayed")?,
        chain_end: row.text_opt("chain_end")?.and_then(|text| Name::parse(&text).ok()),
        error: row.text_opt("error")?,
    };
    let name = row.name("name")?;
    let target = alias::target(&name, &row.json::<Vec<String>>("records")?).ok();
    let records: [Vec<String>; 2] = [row.json("v4")?, row.json("v6")?];
    let addresses = alias::addresses(ADDRESS_TYPES.into_iter().zip(&records));
    let apex = row.name("apex")?;
    let lacks_placeholder = addresses.is_empty() && name != apex && !row.bool("has_ptr")?;
    let alias = Alias { name, target, addresses, state };
    Ok(Stored { zone_id: row.id("zone_id")?, apex, alias, lacks_placeholder })
}

/// Returns those of `zones` that have a [`FAILING`] alias.
pub async fn zones_with_failing(tx: &mut dyn Tx, zones: &[ZoneId]) -> Result<HashSet<ZoneId>, StoreError> {
    let select = format!("SELECT DISTINCT a.zone_id FROM aliases a WHERE {FAILING} AND a.zone_id IN ");
    let mut found = HashSet::new();
    for zones in zones.chunks(BATCH_SIZE) {
        let mut query = Query::new(&select);
        query.bind_set(zones.iter().copied().map(Value::from).collect());
        for mut row in tx.rows(query.sql, query.args).await? {
            found.insert(row.id("zone_id")?);
        }
    }
    Ok(found)
}

/// Returns the error of each [`FAILING`] alias among one zone's recordsets, by its name.
pub async fn errors(tx: &mut dyn Tx, sets: &[Recordset]) -> Result<BTreeMap<Name, String>, StoreError> {
    let select = format!("SELECT a.name_key, a.error FROM aliases a WHERE {FAILING} AND a.recordset_id IN ");
    let ids: Vec<RecordsetId> =
        sets.iter().filter(|set| set.kind == RecordType::ALIAS).map(|set| set.id).collect();
    let mut found = BTreeMap::new();
    for ids in ids.chunks(BATCH_SIZE) {
        let mut query = Query::new(&select);
        query.bind_set(ids.iter().copied().map(Value::from).collect());
        for mut row in tx.rows(query.sql, query.args).await? {
            found.insert(row.name("name_key")?, row.text("error")?);
        }
    }
    Ok(found)
}

/// Returns those of `names` at which any zone has an alias.
pub async fn names_in_use(tx: &mut dyn Tx, names: &[&Name]) -> Result<HashSet<Name>, StoreError> {
    let mut query = Query::new("SELECT DISTINCT name_key FROM aliases WHERE name_key IN ");
    query.bind_set(names.iter().map(|name| name.key().into()).collect());
    tx.rows(query.sql, query.args).await?.into_iter().map(|mut row| row.name("name_key")).collect()
}

/// Where the alias at `name` led at its last lookup. Only zones with the project and the pool of `zone` are read.
pub async fn chain_end(tx: &mut dyn Tx, zone: ZoneId, name: &Name) -> Result<Option<Name>, StoreError> {
    let sql = format!(
        "SELECT a.chain_end FROM {LIVE} AND a.name_key = $2 AND a.chain_end IS NOT NULL AND EXISTS \
         (SELECT 1 FROM zones o WHERE o.id = $1 AND o.project_id = z.project_id AND o.pool_id = z.pool_id) \
         ORDER BY length(z.name_key) DESC LIMIT 1"
    );
    tx.row(sql, args![zone, name.key()]).await?.map(|mut row| row.name("chain_end")).transpose()
}

/// The records of one recordset, or none if it does not exist. The zone may be hidden.
pub async fn records_at(
    tx: &mut dyn Tx,
    zone: ZoneId,
    name: &Name,
    kind: RecordType,
) -> Result<Vec<String>, StoreError> {
    let sql = "SELECT records FROM recordsets WHERE zone_id = $1 AND name_key = $2 AND kind = $3";
    let row = tx.row(sql, args![zone, name.key(), kind]).await?;
    row.map_or(Ok(Vec::new()), |mut row| row.json("records"))
}

/// Deletes the placeholder of an alias in a hidden zone. Returns the number of deleted recordsets.
pub async fn delete_placeholder(tx: &mut dyn Tx, alias: &Recordset) -> Result<u64, StoreError> {
    let sql = "DELETE FROM recordsets WHERE zone_id = $1 AND name_key = $2 AND kind = 'PTR' AND managed";
    tx.run(sql, args![alias.zone_id, alias.name.key()]).await
}

pub async fn count_in_zone(tx: &mut dyn Tx, zone: ZoneId) -> Result<u64, StoreError> {
    tx.count("SELECT count(*) AS n FROM aliases WHERE zone_id = $1", args![zone]).await
}

/// Counts the aliases in a project's zones, except in `zone`.
pub async fn count_elsewhere(tx: &mut dyn Tx, project: &ProjectId, zone: ZoneId) -> Result<u64, StoreError> {
    // Nothing counts aliases by the owner of their zone, so this visits the project's zones or all aliases, whichever
    // are fewer. SQLite keeps the order of a CROSS JOIN.
    let zones = Counts::of(tx, "zones", &Scope::Project(Some(project.clone()))).await?.total();
    let all = Counts::of(tx, "recordsets", &Scope::AllProjects).await?;
    let tables = match all.matching(|kind| kind == RecordType::ALIAS.stored_name()) < zones {
        true => "aliases a CROSS JOIN zones z",
        false => "zones z CROSS JOIN aliases a",
    };
    let sql = format!(
        "SELECT count(*) AS n FROM {tables} \
         WHERE a.zone_id = z.id AND z.project_id = $1 AND z.deleted = '0' AND z.id <> $2"
    );
    tx.count(sql, args![project, zone]).await
}

/// Counts the aliases by the result of their last lookup. Each count comes with its earliest due time.
pub async fn census(tx: &mut dyn Tx) -> Result<Vec<(Phase, u64, Timestamp)>, StoreError> {
    let sql = format!(
        "SELECT a.error IS NOT NULL AS has_error, a.checked_at IS NOT NULL AS is_checked, a.is_delayed, \
         count(*) AS n, min(a.due_at) AS due FROM {LIVE} GROUP BY 1, 2, 3"
    );
    let read = |mut row: Row| {
        let phase = Phase::of(row.bool("has_error")?, row.bool("is_checked")?, row.bool("is_delayed")?);
        Ok((phase, row.number("n")?, row.time("due")?))
    };
    tx.rows(sql, args![]).await?.into_iter().map(read).collect()
}
