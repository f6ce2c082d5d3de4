//! Finds the zones whose answers are stale, or soon will be.
//!
//! Invariant: the queries are polled, so none reads all rows of `zones`, and each returns a bounded number of rows.

use std::time::Duration;

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dnssec::RRSIG;
use ordain_domain::dnssec::served::Discrepancy;
use ordain_domain::ids::{PoolId, ProjectId, ZoneId};
use ordain_domain::time::Timestamp;
use ordain_domain::zone::problem::{NAME_CONFLICT, Source};

use super::gauges::AWAITS_WORKER;
use super::overview::IN_ERROR;
use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::aliases::{FAILING, LIVE};
use crate::repo::dnssec::State;
use crate::row::Row;
use crate::sql::Query;
use crate::value::{args, json};

/// The refreshes of a secondary zone that must fail in a row.
const MAX_FAILURES: u32 = 3;
const MAX_SIGNED_ZONES: u32 = 20;
pub(in crate::repo) const SECONDARY: &str = "zone_refreshes f CROSS JOIN zones z WHERE z.id = f.zone_id AND z.deleted || '' = '0' \
                         AND z.kind || '' = 'SECONDARY' AND z.action <> 'DELETE'";

/// How many zones or aliases have some trouble, and one of them as an example.
#[derive(Debug)]
pub struct Affected<T> {
    pub count: u64,
    pub first: T,
}

fn affected_zones(mut row: Row) -> Result<Affected<ZoneId>, StoreError> {
    Ok(Affected { count: row.number("n")?, first: row.id("id")? })
}

/// The secondary zones that have missed three refreshes, or have failed for a quarter of their expiry time. The time
/// counts beside the attempts, because each NOTIFY resets those.
pub async fn stale_secondaries(
    tx: &mut dyn Tx,
    now: Timestamp,
) -> Result<Option<Affected<ZoneId>>, StoreError> {
    let seconds = "($1 - COALESCE(f.checked_at, z.transferred_at, z.created_at)) / 1000000";
    let sql = format!(
        "SELECT z.id, count(*) OVER () AS n FROM {SECONDARY} AND (f.attempts > 0 OR f.expired) \
         AND (f.attempts >= {MAX_FAILURES} OR {seconds} / {MAX_FAILURES} >= z.refresh OR {seconds} >= z.expire / 4) \
         ORDER BY z.name_key || '' LIMIT 1"
    );
    tx.row(sql, args![now]).await?.map(affected_zones).transpose()
}

/// Returns up to `limit` served secondary zones by id, each with the RRSIG records at its apex.
pub async fn apex_signatures(
    tx: &mut dyn Tx,
    after: ZoneId,
    limit: u32,
) -> Result<Vec<(ZoneId, Name, Vec<String>)>, StoreError> {
    let sql = format!(
        "SELECT z.id, z.name, COALESCE((SELECT r.records FROM recordsets r WHERE r.zone_id = z.id \
         AND r.name_key = z.name_key AND r.kind = $1), '[]') AS signatures \
         FROM {SECONDARY} AND NOT f.expired AND f.zone_id > $2 AND z.id > $2 ORDER BY f.zone_id LIMIT $3"
    );
    let read = |mut row: Row| Ok((row.id("id")?, row.name("name")?, row.json("signatures")?));
    tx.rows(sql, args![RecordType::Other(RRSIG), after, limit]).await?.into_iter().map(read).collect()
}

/// The zones in ERROR, without those that have lost their keys or have a problem with one of the `reported` sources.
pub async fn other_errors(
    tx: &mut dyn Tx,
    reported: &[Source],
) -> Result<Option<Affected<ZoneId>>, StoreError> {
    let mut query = Query::new(&format!(
        "SELECT id, count(*) OVER () AS n {IN_ERROR} \
         AND NOT EXISTS (SELECT 1 FROM key_holds h WHERE h.zone_id = zones.id AND NOT h.is_confirmed)"
    ));
    if !reported.is_empty() {
        query.push(
            " AND NOT EXISTS (SELECT 1 FROM zone_problems p WHERE p.zone_id = zones.id AND p.summary <> ",
        );
        query.bind(NAME_CONFLICT).push(" AND p.source IN ");
        query.bind_list(reported.iter().map(json).collect::<Result<Vec<_>, _>>()?).push(")");
    }
    query.push(" ORDER BY name_key || '' LIMIT 1");
    tx.row(query.sql, query.args).await?.map(affected_zones).transpose()
}

/// The aliases that have no addresses or whose lookups keep failing, with the name and the error of one.
pub async fn failing_aliases(tx: &mut dyn Tx) -> Result<Option<Affected<(String, String)>>, StoreError> {
    let sql = format!(
        "SELECT a.name_key, a.error, count(*) OVER () AS n FROM {LIVE} AND {FAILING} \
         ORDER BY a.name_key || '' LIMIT 1"
    );
    let read = |mut row: Row| {
        Ok(Affected { count: row.number("n")?, first: (row.text("name_key")?, row.text("error")?) })
    };
    tx.row(sql, args![]).await?.map(read).transpose()
}

/// Names the kinds of periodic work of which some was due `before` and has not begun.
pub async fn overdue_work(tx: &mut dyn Tx, before: Timestamp) -> Result<Vec<&'static str>, StoreError> {
    let mut found = Vec::new();
    for (work, rows) in [
        (
            "changes",
            format!(
                "zones WHERE deleted = '0' AND status <> 'ACTIVE' AND {AWAITS_WORKER} AND next_attempt_at"
            ),
        ),
        ("refreshes of secondary zones", format!("{SECONDARY} AND f.due_at")),
        ("lookups of ALIAS targets", format!("{LIVE} AND a.due_at > 0 AND a.due_at")),
    ] {
        let sql = format!("SELECT 1 AS n FROM {rows} < $1 LIMIT 1");
        found.extend(tx.row(sql, args![before]).await?.map(|_| work));
    }
    Ok(found)
}

/// Some of the signed zones that may fail validation: their signatures expire before `expires_before` or were made
/// after `signed_after`, or a check of their name servers has found a fault. Such a check is due again soon.
pub async fn doubtful_signatures(
    tx: &mut dyn Tx,
    now: Timestamp,
    expires_before: Timestamp,
    signed_after: Timestamp,
) -> Result<Vec<(Name, State)>, StoreError> {
    let mut found = Vec::new();
    let mut fault = String::from("d.due_at < $1 AND d.state LIKE '%\"obstacle\":{%'");
    for passing in Discrepancy::PASSING {
        fault.push_str(&format!(" AND d.state NOT LIKE '%\"{passing:?}\"%'"));
    }
    for (condition, at) in [
        ("d.expires_at < $1", expires_before),
        ("d.signed_at > $1", signed_after),
        (fault.as_str(), now.plus(Duration::from_secs(300))),
    ] {
        let sql = format!(
            "SELECT z.name, d.state FROM dnssec_zones d CROSS JOIN zones z WHERE z.id = d.zone_id AND {condition} \
             AND z.deleted || '' = '0' AND z.action <> 'DELETE' LIMIT {MAX_SIGNED_ZONES}"
        );
        for mut row in tx.rows(sql, args![at]).await? {
            found.push((row.name("name")?, row.json("state")?));
        }
    }
    Ok(found)
}

/// A zone that keeps a key because of its parent, with the reason.
pub async fn postponed_key_removal(
    tx: &mut dyn Tx,
    now: Timestamp,
) -> Result<Option<(Name, String)>, StoreError> {
    // Such a zone is checked at least hourly, so the index of `due_at` skips nearly all others.
    let sql = "SELECT z.name, d.state FROM dnssec_zones d CROSS JOIN zones z WHERE z.id = d.zone_id AND d.due_at < $1 \
               AND d.state LIKE '%\"parent_objection\":[%' AND z.deleted || '' = '0' AND z.action <> 'DELETE' LIMIT 1";
    let Some(mut row) = tx.row(sql, args![now.plus(Duration::from_secs(7200))]).await? else {
        return Ok(None);
    };
    let (name, state): (Name, State) = (row.name("name")?, row.json("state")?);
    Ok(state.objection().map(|reason| (name, reason.to_owned())))
}

pub async fn has_primary_zone(tx: &mut dyn Tx, pool: PoolId) -> Result<bool, StoreError> {
    let sql = "SELECT 1 AS n FROM zones WHERE pool_id = $1 AND deleted = '0' AND kind = 'PRIMARY' LIMIT 1";
    Ok(tx.row(sql, args![pool]).await?.is_some())
}

/// True if a project other than this one has a zone or a token.
pub async fn has_other_project(tx: &mut dyn Tx, project: &ProjectId) -> Result<bool, StoreError> {
    let sql = "SELECT 1 AS n FROM zones WHERE project_id <> $1 AND kind <> 'CATALOG' \
               UNION ALL SELECT 1 FROM static_tokens WHERE project_id <> $1 \
               UNION ALL SELECT 1 FROM api_tokens WHERE project_id <> $1 LIMIT 1";
    Ok(tx.row(sql, args![project]).await?.is_some())
}

/// True if the pool has a zone apart from `zone` and its catalog, whose deletion has not begun.
pub async fn has_other_zone(tx: &mut dyn Tx, pool: PoolId, zone: ZoneId) -> Result<bool, StoreError> {
    let sql = "SELECT 1 AS n FROM zones WHERE pool_id = $1 AND id <> $2 AND deleted = '0' AND action <> 'DELETE' \
               AND kind <> 'CATALOG' LIMIT 1";
    Ok(tx.row(sql, args![pool, zone]).await?.is_some())
}
