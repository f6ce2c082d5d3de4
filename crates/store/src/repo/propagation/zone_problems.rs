//! The current obstacles to each zone's propagation.
//!
//! Invariants: there is one row per zone and source. It keeps its first time for as long as the source has any problem.

use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::ZoneId;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::problem::{Problem, Source};

use crate::driver::Tx;
use crate::error::StoreError;
use crate::sql::Query;
use crate::value::{Value, args, json};

/// Returns a zone's problems, each with the time since when its source has been failing, oldest first.
pub async fn of_zone(tx: &mut dyn Tx, zone: ZoneId) -> Result<Vec<(Problem, Timestamp)>, StoreError> {
    let sql =
        "SELECT source, summary, detail, since FROM zone_problems WHERE zone_id = $1 ORDER BY since, source";
    let read = |mut row: crate::Row| {
        let (source, summary, detail) = (row.json("source")?, row.text("summary")?, row.text_opt("detail")?);
        Ok((Problem { source, summary, detail }, row.time("since")?))
    };
    tx.rows(sql, args![zone]).await?.into_iter().map(read).collect()
}

/// Returns up to `limit` zones that are ACTIVE although they have a problem with `source`, in the order of their ids.
pub async fn active_zones(
    tx: &mut dyn Tx,
    source: Source,
    limit: u32,
) -> Result<Vec<(ZoneId, Name, Serial)>, StoreError> {
    let sql = "SELECT z.id, z.name, z.serial FROM zone_problems p CROSS JOIN zones z \
               WHERE z.id = p.zone_id AND p.source = $1 AND z.deleted = '0' AND z.status = 'ACTIVE' \
               ORDER BY p.zone_id LIMIT $2";
    tx.rows(sql, args![json(&source)?, i64::from(limit)])
        .await?
        .into_iter()
        .map(crate::repo::lagging::version)
        .collect()
}

/// Adds a problem, or replaces the text of its source's.
pub async fn put(tx: &mut dyn Tx, zone: ZoneId, problem: &Problem, now: Timestamp) -> Result<(), StoreError> {
    let sql = "INSERT INTO zone_problems (zone_id, source, summary, detail, since) VALUES ($1, $2, $3, $4, $5) \
               ON CONFLICT (zone_id, source) DO UPDATE SET summary = excluded.summary, detail = excluded.detail";
    // A server's message can contain NUL, which PostgreSQL does not store.
    let detail = problem.detail.as_ref().map(|text| text.replace(char::is_control, " "));
    tx.defer(sql, args![zone, json(&problem.source)?, problem.summary.as_str(), detail.as_deref(), now]).await
}

pub async fn remove(tx: &mut dyn Tx, zone: ZoneId, source: Source) -> Result<(), StoreError> {
    let sql = "DELETE FROM zone_problems WHERE zone_id = $1 AND source = $2";
    tx.defer(sql, args![zone, json(&source)?]).await
}

/// Removes all problems of these zones.
pub async fn clear(tx: &mut dyn Tx, zones: &[ZoneId]) -> Result<(), StoreError> {
    if zones.is_empty() {
        return Ok(());
    }
    let mut query = Query::new("DELETE FROM zone_problems WHERE zone_id IN ");
    query.bind_set(zones.iter().copied().map(Value::from).collect());
    tx.defer(query.sql, query.args).await
}
