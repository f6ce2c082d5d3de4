//! Reads the zones whose recovery has failed, which the name servers keep serving from their local copies.

use std::collections::BTreeMap;

use ordain_domain::ids::ZoneId;
use ordain_domain::zone::generation::Generation;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::value::args;

/// For each zone, the lowest generation that a local copy must have to be served instead of the database. A host that
/// was off before the backup has a lower one.
pub type Unrecovered = BTreeMap<ZoneId, Generation>;

/// Returns the latest round of checks of each pool that has had one, in order, and the unrecovered zones. This is one
/// statement, because every mdns polls it. Its condition begins with that of an index.
pub async fn with_rounds(tx: &mut dyn Tx) -> Result<(Vec<i64>, Unrecovered), StoreError> {
    tx.expect_one();
    let sql = "SELECT round AS n, NULL AS zone_id FROM pool_checks UNION ALL \
               SELECT MIN(CASE WHEN z.published_generation >= r.generation THEN r.generation \
               ELSE COALESCE(z.published_generation + 1, 0) END), r.zone_id \
               FROM recovered_zones r LEFT JOIN zones z ON z.id = r.zone_id \
               WHERE r.outcome IN ('failed', 'unsaved') AND NOT r.is_dismissed AND r.outcome = 'failed' \
               GROUP BY r.zone_id ORDER BY n";
    let (mut rounds, mut zones) = (Vec::new(), Unrecovered::new());
    for mut row in tx.rows(sql, args![]).await? {
        match row.id_opt("zone_id")? {
            Some(id) => zones.extend([(id, row.generation("n")?)]),
            None => rounds.push(row.int("n")?),
        }
    }
    Ok((rounds, zones))
}

/// True if a version of the zone was applied, and the published one is still older.
pub async fn awaits_publication(tx: &mut dyn Tx, id: ZoneId) -> Result<bool, StoreError> {
    let sql = "SELECT 1 AS n FROM recovered_zones r JOIN zones z ON z.id = r.zone_id WHERE r.zone_id = $1 \
               AND r.outcome = 'applied' AND z.deleted = '0' AND z.published_generation <= r.generation \
               AND z.published_generation < z.generation LIMIT 1";
    Ok(tx.row(sql, args![id]).await?.is_some())
}
