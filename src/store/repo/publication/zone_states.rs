//! Reads the published state of zones, including the deleted ones that are not purged yet. Those count as withheld.

use crate::domain::ids::ZoneId;
use crate::store::driver::Tx;
use crate::store::error::StoreError;
use crate::store::repo::published::{PublishedZone, columns, read_zone};
use crate::store::sql::Query;
use crate::store::value::Value;

/// Returns those of these zones that have a row. There must be at least one id.
pub(crate) async fn of(tx: &mut dyn Tx, ids: &[ZoneId]) -> Result<Vec<PublishedZone>, StoreError> {
    let mut query = select();
    query.push(" WHERE id IN ").bind_set(ids.iter().copied().map(Value::from).collect());
    read(tx, query).await
}

/// Returns up to `limit` zones, in the order of their ids.
pub(crate) async fn page(
    tx: &mut dyn Tx,
    after: Option<ZoneId>,
    limit: u32,
) -> Result<Vec<PublishedZone>, StoreError> {
    let mut query = select();
    if let Some(after) = after {
        query.push(" WHERE id > ").bind(after);
    }
    query.push(" ORDER BY id LIMIT ").bind(limit);
    read(tx, query).await
}

fn select() -> Query {
    Query::new(&format!("SELECT {}, deleted <> '0' AS is_deleted FROM zones", columns()))
}

async fn read(tx: &mut dyn Tx, query: Query) -> Result<Vec<PublishedZone>, StoreError> {
    let mut zones = Vec::new();
    for mut row in tx.rows(query.sql, query.args).await? {
        let is_deleted = row.bool("is_deleted")?;
        let zone = read_zone(row)?;
        zones.push(if is_deleted { PublishedZone { withheld: true, missing: false, ..zone } } else { zone });
    }
    Ok(zones)
}
