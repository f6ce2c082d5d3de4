//! Reads the published state of zones, including the deleted ones that are not purged yet. Those count as withheld.

use std::collections::BTreeMap;

use ordain_domain::ids::{ProjectId, ZoneId};
use ordain_domain::service::problems::local_copy::Unserved;
use ordain_domain::zone::delta::RrSet;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::published::{PublishedZone, columns, read_zone};
use crate::sql::Query;
use crate::value::Value;

/// Returns those of these zones that have a row. There must be at least one id.
pub async fn of(tx: &mut dyn Tx, ids: &[ZoneId]) -> Result<Vec<PublishedZone>, StoreError> {
    let mut query = select();
    query.push(" WHERE id IN ").bind_set(ids.iter().copied().map(Value::from).collect());
    read(tx, query).await
}

/// Returns up to `limit` zones, in the order of their ids.
pub async fn page(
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

/// Returns the project, the masters and the aliases of those of these zones that have a row. There must be at least one id.
pub async fn unserved(tx: &mut dyn Tx, ids: &[ZoneId]) -> Result<BTreeMap<ZoneId, Unserved>, StoreError> {
    let mut query = Query::new(
        "SELECT z.id, z.project_id, z.masters, r.name, r.ttl, r.records FROM zones z \
         LEFT JOIN aliases a ON a.zone_id = z.id LEFT JOIN recordsets r ON r.id = a.recordset_id WHERE z.id IN ",
    );
    query.bind_set(ids.iter().copied().map(Value::from).collect()).push(" ORDER BY a.name_key");
    let mut zones = BTreeMap::<ZoneId, Unserved>::new();
    for mut row in tx.rows(query.sql, query.args).await? {
        let zone = zones.entry(row.id("id")?).or_default();
        zone.project = row.text_opt("project_id")?.map(ProjectId::new);
        zone.masters = row.json("masters").unwrap_or_default();
        // A zone without aliases has NULL here. An unreadable alias must not keep the other zones out.
        if let (Ok(name), Ok(ttl), Ok(records)) = (row.name("name"), row.ttl_opt("ttl"), row.json("records"))
        {
            zone.aliases.push((name, RrSet { ttl, records }));
        }
    }
    Ok(zones)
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
