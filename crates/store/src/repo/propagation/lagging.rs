//! The zones that one name server of a pool lacks.

use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::{NameserverId, PoolId, ZoneId};
use ordain_domain::time::Timestamp;
use ordain_domain::zone::problem::{MISSED_DELETION, Source};

use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::published::WITHHELD;
use crate::row::Row;
use crate::sql::Query;
use crate::value::{args, json};

/// A zone with its name and serial.
pub(crate) type Version = (ZoneId, Name, Serial);

pub(super) fn version(mut row: Row) -> Result<Version, StoreError> {
    Ok((row.id("id")?, row.name("name")?, Serial::new(row.number("serial")?)))
}

/// Returns up to `limit` zones that a server has not been seen to serve, or has a problem with. Each comes with whether
/// it is forgotten: ACTIVE and without such a problem, so that nothing will ask the server for it again.
pub async fn unserved(
    tx: &mut dyn Tx,
    pool: PoolId,
    server: NameserverId,
    limit: u32,
) -> Result<Vec<(ZoneId, bool)>, StoreError> {
    let has_problem = "EXISTS (SELECT 1 FROM zone_problems p WHERE p.zone_id = zones.id AND p.source = $3)";
    let sql = format!(
        "SELECT id, status = 'ACTIVE' AND NOT {has_problem} AS is_forgotten FROM zones \
         WHERE pool_id = $1 AND deleted = '0' AND kind <> 'CATALOG' AND NOT {WITHHELD} \
         AND ({has_problem} OR NOT EXISTS (SELECT 1 FROM nameserver_states s WHERE s.zone_id = zones.id \
         AND s.nameserver_id = $2 AND s.status = 'SERIAL')) LIMIT $4"
    );
    let rows = tx.rows(sql, args![pool, server, json(&Source::Nameserver(server))?, limit]).await?;
    rows.into_iter().map(|mut row| Ok((row.id("id")?, row.bool("is_forgotten")?))).collect()
}

/// Returns a page of the zones whose propagation has missed a server `since` then. ACTIVE zones with a problem are left
/// out, because the workers' probes bring those to the server.
pub async fn missed(
    tx: &mut dyn Tx,
    server: NameserverId,
    since: Timestamp,
    after: Option<ZoneId>,
    limit: u32,
) -> Result<Vec<ZoneId>, StoreError> {
    let mut query = Query::new(
        "SELECT z.id FROM nameserver_states s CROSS JOIN zones z WHERE z.id = s.zone_id AND z.deleted || '' = '0' \
         AND s.status = 'UNKNOWN' AND s.nameserver_id = ",
    );
    query.bind(server).push(" AND s.seen_at >= ").bind(since);
    query.push(
        " AND (z.status <> 'ACTIVE' OR NOT EXISTS (SELECT 1 FROM zone_problems p WHERE p.zone_id = z.id))",
    );
    if let Some(after) = after {
        query.push(" AND s.zone_id > ").bind(after);
    }
    query.push(" ORDER BY s.zone_id LIMIT ").bind(limit);
    tx.rows(query.sql, query.args).await?.into_iter().map(|mut row| row.id("id")).collect()
}

/// Returns up to `limit` deleted zones that a server may still have.
pub async fn missed_deletions(
    tx: &mut dyn Tx,
    server: NameserverId,
    limit: u32,
) -> Result<Vec<Version>, StoreError> {
    let sql = "SELECT z.id, z.name, z.serial FROM zone_problems p CROSS JOIN zones z \
               WHERE z.id = p.zone_id AND p.source = $1 AND p.summary = $2 AND z.deleted <> '0' \
               ORDER BY p.zone_id LIMIT $3";
    let rows = tx.rows(sql, args![json(&Source::Nameserver(server))?, MISSED_DELETION, limit]).await?;
    rows.into_iter().map(version).collect()
}

/// Returns the ACTIVE zones of a pool among the `limit` zones that were published last.
pub async fn last_published(tx: &mut dyn Tx, pool: PoolId, limit: u32) -> Result<Vec<Version>, StoreError> {
    let sql = "SELECT z.id, z.name, z.serial FROM (SELECT id FROM zones ORDER BY feed_at DESC LIMIT $2) r \
               CROSS JOIN zones z WHERE z.id = r.id AND z.pool_id = $1 AND z.deleted || '' = '0' \
               AND z.status || '' = 'ACTIVE' AND z.kind <> 'CATALOG'";
    tx.rows(sql, args![pool, limit]).await?.into_iter().map(version).collect()
}
