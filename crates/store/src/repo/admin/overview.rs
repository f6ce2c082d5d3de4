//! Queries for the operators' overview of all zones.
//!
//! Invariant: they are polled, so each reads only zones that have trouble, or a bounded number of the newest rows.

use std::collections::BTreeMap;

use ordain_domain::ids::{NameserverId, ZoneId};
use ordain_domain::service::problems::servers::Failing;
use ordain_domain::service::statistics::activity::STEP_MICROS;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::problem::{NAME_CONFLICT, Problem, Source};

use crate::driver::Tx;
use crate::error::StoreError;
use crate::row::Row;
use crate::value::args;

const MAX_CHANGES: u64 = 100_000;
const MAX_CONFIRMATIONS: u64 = 5000;
/// The second condition selects the index `zones_under_way`.
pub(super) const IN_ERROR: &str =
    "FROM zones WHERE deleted = '0' AND status <> 'ACTIVE' AND status = 'ERROR'";
/// The parameter is [`NAME_CONFLICT`].
const HAS_NO_CONFLICT: &str =
    "NOT EXISTS (SELECT 1 FROM zone_problems o WHERE o.zone_id = z.id AND o.summary = $1)";

/// The zones whose serial a name server has not confirmed.
#[derive(Debug)]
pub struct Backlog {
    pub nameserver: NameserverId,
    /// With what these zones have a problem, if they have one.
    pub source: Option<Source>,
    pub zones: u64,
    /// When the oldest missing serial was published. A server without any serial may have joined the pool after that,
    /// so its backlog dates from the pool's last change at the earliest.
    pub since: Timestamp,
}

/// Returns the name servers that lag. With a threshold below 100 %, an ACTIVE zone can be missing on a server; it then
/// has a problem. Serials are compared as in RFC 1982.
pub async fn backlogs(tx: &mut dyn Tx) -> Result<Vec<Backlog>, StoreError> {
    let sql = format!(
        "SELECT s.nameserver_id, p.source, count(*) AS zones, MIN(COALESCE(\
                 (SELECT MIN(v.published_at) FROM zone_versions v WHERE v.zone_id = z.id AND v.serial > s.serial), \
                 (SELECT g.updated_at FROM pools g \
                  WHERE g.id = z.pool_id AND s.serial IS NULL AND g.updated_at > z.published_at), \
                 z.published_at, z.created_at)) AS since \
               FROM (SELECT id FROM zones WHERE deleted = '0' AND status <> 'ACTIVE' \
                     UNION SELECT zone_id FROM zone_problems) c \
               CROSS JOIN zones z CROSS JOIN nameserver_states s LEFT JOIN zone_problems p ON p.zone_id = z.id \
               WHERE z.id = c.id AND s.zone_id = z.id AND z.deleted = '0' AND z.action <> 'DELETE' \
                 AND EXISTS (SELECT 1 FROM pool_nameservers n WHERE n.id = s.nameserver_id AND n.pool_id = z.pool_id) \
                 AND (s.serial IS NULL OR (z.serial - s.serial + 4294967296) % 4294967296 BETWEEN 1 AND 2147483647) \
                 AND {HAS_NO_CONFLICT} \
               GROUP BY s.nameserver_id, p.source"
    );
    let read = |mut row: Row| {
        Ok(Backlog {
            nameserver: row.id("nameserver_id")?,
            source: if row.is_null("source")? { None } else { Some(row.json("source")?) },
            zones: row.number("zones")?,
            since: row.time("since")?,
        })
    };
    tx.rows(sql, args![NAME_CONFLICT]).await?.into_iter().map(read).collect()
}

/// Returns each source that has a problem with any zone. A zone whose name is taken on a server does not count.
pub async fn failing(tx: &mut dyn Tx) -> Result<Vec<Failing>, StoreError> {
    let sql = format!(
        "SELECT source, summary, detail, since, name, status, zones FROM (\
           SELECT p.source, p.summary, p.detail, p.since, z.name, z.status, \
             count(*) OVER (PARTITION BY p.source) AS zones, \
             row_number() OVER (PARTITION BY p.source ORDER BY p.since, p.zone_id) AS place \
           FROM zone_problems p CROSS JOIN zones z WHERE z.id = p.zone_id AND z.deleted = '0' AND {HAS_NO_CONFLICT}\
         ) ranked WHERE place = 1"
    );
    let read = |mut row: Row| {
        let problem = Problem {
            source: row.json("source")?,
            summary: row.text("summary")?,
            detail: row.text_opt("detail")?,
        };
        Ok(Failing {
            problem,
            zone: row.text("name")?,
            is_zone_in_error: row.text("status")? == "ERROR",
            since: row.time("since")?,
            zones: row.number("zones")?,
        })
    };
    tx.rows(sql, args![NAME_CONFLICT]).await?.into_iter().map(read).collect()
}

/// Returns the number of zones in ERROR, and the first `limit` of them by name.
pub async fn zones_in_error(tx: &mut dyn Tx, limit: u64) -> Result<(u64, Vec<ZoneId>), StoreError> {
    let count = tx.count(format!("SELECT count(*) AS n {IN_ERROR}"), Vec::new()).await?;
    // Sorting by an expression keeps the planner from walking the index of all names.
    let rows =
        tx.rows(format!("SELECT id {IN_ERROR} ORDER BY name_key || '' LIMIT {limit}"), Vec::new()).await?;
    Ok((count, rows.into_iter().map(|mut row| row.id("id")).collect::<Result<_, _>>()?))
}

/// Counts changed recordsets by the number of their step after `start`. Also returns whether older ones were left out.
pub async fn changes(tx: &mut dyn Tx, start: Timestamp) -> Result<(BTreeMap<i64, u64>, bool), StoreError> {
    let sql = format!(
        "SELECT step, count(*) AS n FROM (SELECT (at - $1) / {STEP_MICROS} AS step FROM zone_journal \
         WHERE at >= $1 AND kind NOT IN ('SOA', 'TYPE0') ORDER BY at DESC LIMIT {MAX_CHANGES}) newest GROUP BY step"
    );
    let mut counts = BTreeMap::new();
    for mut row in tx.rows(sql, args![start]).await? {
        counts.insert(row.int("step")?, row.number::<u64>("n")?);
    }
    let truncated = counts.values().sum::<u64>() >= MAX_CHANGES;
    Ok((counts, truncated))
}

/// Returns when the serials of ACTIVE zones that were published after `start` were published and confirmed.
pub async fn confirmations(
    tx: &mut dyn Tx,
    start: Timestamp,
) -> Result<Vec<(Timestamp, Timestamp)>, StoreError> {
    let sql = format!(
        "SELECT z.published_at, (SELECT MAX(s.seen_at) FROM nameserver_states s \
           WHERE s.zone_id = z.id AND s.serial = z.serial) AS confirmed_at \
         FROM zones z WHERE z.feed_at >= $1 AND z.status = 'ACTIVE' AND z.published_at >= $1 \
         ORDER BY z.feed_at DESC LIMIT {MAX_CONFIRMATIONS}"
    );
    let mut found = Vec::new();
    for mut row in tx.rows(sql, args![start]).await? {
        if !row.is_null("confirmed_at")? {
            found.push((row.time("published_at")?, row.time("confirmed_at")?));
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use ordain_domain::dns::serial::Serial;
    use ordain_domain::pool::threshold::Answer;
    use ordain_domain::zone::Zone;

    use super::*;
    use crate::Store;
    use crate::fixtures::{at, pool, zone};
    use crate::repo::nameserver_states::{self, NameserverState};
    use crate::repo::{pools, zones};

    #[tokio::test]
    async fn server_that_has_just_joined_is_behind_only_since_then() {
        let store = Store::open("sqlite::memory:").await.unwrap();
        store.migrate().await.unwrap();
        let grown = &pool("one");
        let mut first = grown.clone();
        first.nameservers.truncate(1);
        let zone = &Zone { pool_id: grown.id, ..zone("example.org.") };
        let state = |index: usize, answer| {
            (
                zone.id,
                NameserverState { nameserver_id: grown.nameservers[index].id, answer, seen_at: at(600) },
            )
        };
        let states = &[state(0, Answer::Serial(Serial::new(99))), state(1, Answer::Unknown)];
        store.transact(|tx| Box::pin(pools::put(tx, &first, at(1)))).await.unwrap();
        store.transact(|tx| Box::pin(zones::insert(tx, zone, at(1)))).await.unwrap();
        store.transact(|tx| Box::pin(pools::put(tx, grown, at(500)))).await.unwrap();
        store.transact(|tx| Box::pin(nameserver_states::put(tx, states))).await.unwrap();
        let found = store.read(|tx| Box::pin(backlogs(tx))).await.unwrap();
        for (server, since) in grown.nameservers.iter().zip([at(1), at(500)]) {
            assert_eq!(found.iter().find(|one| one.nameserver == server.id).unwrap().since, since);
        }
    }
}
