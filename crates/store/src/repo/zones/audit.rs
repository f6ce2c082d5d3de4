//! Selects the zones that are compared with their name servers.

use ordain_domain::ids::ZoneId;
use ordain_domain::zone::Zone;

use super::row::{self, COLUMNS, FROM};
use crate::driver::Tx;
use crate::error::StoreError;
use crate::sql::Query;
use crate::value::args;

/// Returns those of the `limit` zones published last whose pool has other servers than mdns, which reads the database.
pub async fn last_published(tx: &mut dyn Tx, limit: u32) -> Result<Vec<ZoneId>, StoreError> {
    let sql = "SELECT z.id FROM (SELECT id, pool_id FROM zones ORDER BY feed_at DESC LIMIT $1) z \
               WHERE z.pool_id IN (SELECT t.pool_id FROM pool_targets t WHERE t.driver <> 'native')";
    tx.rows(sql, args![limit]).await?.into_iter().map(|mut row| row.id("id")).collect()
}

/// Returns the `limit` live zones that were published last.
pub async fn recent_audit_page(tx: &mut dyn Tx, limit: u32) -> Result<Vec<Zone>, StoreError> {
    let sql = format!(
        "SELECT {COLUMNS} FROM {FROM} WHERE z.deleted || '' = '0' \
         AND z.id IN (SELECT id FROM zones ORDER BY feed_at DESC LIMIT $1)"
    );
    tx.rows(sql, args![limit]).await?.into_iter().map(row::zone).collect()
}

/// Like [`super::mark_pending`], but also ends the backoff of zones that are PENDING or in ERROR. Returns
/// the number of zones.
pub async fn propagate_again(tx: &mut dyn Tx, zones: &[ZoneId]) -> Result<u64, StoreError> {
    // The concatenation hides the index `zones_under_way`. PostgreSQL takes it to be empty, and would read all of it
    // for each batch of a recheck, which fills it.
    let mut query = Query::new(
        "UPDATE zones SET attempts = 0, next_attempt_at = 0 WHERE deleted = '0' AND status || '' <> 'ACTIVE' \
         AND id IN ",
    );
    query.bind_list(zones.iter().copied());
    Ok(tx.run(query.sql, query.args).await? + super::mark_pending(tx, zones).await?)
}
