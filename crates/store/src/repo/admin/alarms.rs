//! The failures that periodic checks have seen.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::ids::{NameserverId, PoolId};
use ordain_domain::pool::Nameserver;
use ordain_domain::service::problems::alarm::{Alarm, Failure};
use ordain_domain::time::Timestamp;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::row::Row;
use crate::value::args;

/// How long an expired row is kept, such as that of a removed name server.
const RETENTION: Duration = Duration::from_secs(7 * 86_400);
/// The zones of a pool from which its sample is chosen.
const MAX_CANDIDATES: u32 = 32;

/// A name server with its pool.
#[derive(Debug)]
pub struct PoolServer {
    pub pool_id: PoolId,
    pub server: Nameserver,
}

/// The subject of a name server's alarm.
pub fn subject(server: NameserverId) -> String {
    server.uuid().to_string()
}

/// Records a failure, and raises the alarm once the failures have lasted for their grace.
pub async fn fail(
    tx: &mut dyn Tx,
    subject: &str,
    failure: &Failure,
    now: Timestamp,
) -> Result<(), StoreError> {
    // The time in which nothing was checked does not count towards the grace.
    let sql = "INSERT INTO alarms (subject, reason, since, expires_at, is_raised) VALUES ($1, $2, $3, $4, $5) \
               ON CONFLICT (subject) DO UPDATE SET reason = excluded.reason, expires_at = excluded.expires_at, \
               since = CASE WHEN alarms.expires_at < excluded.since AND NOT alarms.is_raised \
               THEN excluded.since ELSE alarms.since END";
    tx.run(sql, args![subject, failure.reason.as_str(), now, failure.expires_at(now), false]).await?;
    tx.run("DELETE FROM alarms WHERE expires_at < $1", args![now.minus(RETENTION)]).await?;
    let sql = "UPDATE alarms SET is_raised = $1 WHERE subject = $2 AND NOT is_raised AND since <= $3";
    tx.run(sql, args![true, subject, now.minus(failure.grace)]).await.map(drop)
}

/// Forgets a failure.
pub async fn clear(tx: &mut dyn Tx, subject: &str) -> Result<(), StoreError> {
    tx.run("DELETE FROM alarms WHERE subject = $1", args![subject]).await.map(drop)
}

/// Makes a failure stop counting, and leaves it to the next check to clear it.
pub(crate) async fn expire(tx: &mut dyn Tx, subject: &str, now: Timestamp) -> Result<(), StoreError> {
    tx.run("UPDATE alarms SET expires_at = $1 WHERE subject = $2", args![now, subject]).await.map(drop)
}

/// Returns when a recorded failure began.
pub async fn failing_since(tx: &mut dyn Tx, subject: &str) -> Result<Option<Timestamp>, StoreError> {
    let row = tx.row("SELECT since FROM alarms WHERE subject = $1", args![subject]).await?;
    row.map(|mut row| row.time("since")).transpose()
}

/// Returns when each recorded failure expires, by subject.
pub async fn recorded(tx: &mut dyn Tx) -> Result<BTreeMap<String, Timestamp>, StoreError> {
    let rows = tx.rows("SELECT subject, expires_at FROM alarms", args![]).await?;
    rows.into_iter().map(|mut row| Ok((row.text("subject")?, row.time("expires_at")?))).collect()
}

/// Returns the alarms that are raised and have not expired, by subject.
pub async fn raised(tx: &mut dyn Tx, now: Timestamp) -> Result<BTreeMap<String, Alarm>, StoreError> {
    let sql = "SELECT subject, reason, since FROM alarms WHERE is_raised AND expires_at > $1";
    let read = |mut row: Row| {
        Ok((row.text("subject")?, Alarm { reason: row.text("reason")?, since: row.time("since")? }))
    };
    tx.rows(sql, args![now]).await?.into_iter().map(read).collect()
}

/// Returns the name servers of all pools, pool by pool. It reads no secret.
pub async fn servers(tx: &mut dyn Tx) -> Result<Vec<PoolServer>, StoreError> {
    let sql = "SELECT n.id, n.pool_id, n.host, n.port, n.tsigkey_id \
               FROM pool_nameservers n JOIN pools p ON p.id = n.pool_id ORDER BY p.name, n.host, n.port";
    let read = |mut row: Row| {
        let at = HostPort::new(row.text("host")?, row.number("port")?);
        let server = Nameserver { id: row.id("id")?, at, tsigkey_id: row.id_opt("tsigkey_id")? };
        Ok(PoolServer { pool_id: row.id("pool_id")?, server })
    };
    tx.rows(sql, args![]).await?.into_iter().map(read).collect()
}

/// Returns the names of the pools whose [`sample`] is empty, so that their servers are not probed.
pub async fn empty_pools(tx: &mut dyn Tx) -> Result<BTreeSet<String>, StoreError> {
    let sql = "SELECT p.name FROM pools p WHERE NOT EXISTS \
               (SELECT 1 FROM zones z WHERE z.pool_id = p.id AND z.deleted = '0' AND z.kind <> 'CATALOG')";
    tx.rows(sql, args![]).await?.into_iter().map(|mut row| row.text("name")).collect()
}

/// Returns up to `limit` zones of a pool, ACTIVE ones first, and for each whether it is ACTIVE.
pub async fn sample(tx: &mut dyn Tx, pool: PoolId, limit: usize) -> Result<Vec<(Name, bool)>, StoreError> {
    let sql = format!(
        "SELECT name, status FROM zones WHERE pool_id = $1 AND deleted = '0' AND kind <> 'CATALOG' \
         ORDER BY id LIMIT {MAX_CANDIDATES}"
    );
    let mut zones = Vec::new();
    for mut row in tx.rows(sql, args![pool]).await? {
        zones.push((row.name("name")?, row.text("status")? == "ACTIVE"));
    }
    zones.sort_by_key(|(_, is_active)| !*is_active);
    zones.truncate(limit);
    Ok(zones)
}
