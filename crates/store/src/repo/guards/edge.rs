//! What an edge or a second server knows of its masters, and of the other name servers of their pool.

use std::collections::BTreeSet;
use std::net::IpAddr;

use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::{PoolId, ZoneId};
use ordain_domain::service::guards::edge;
use ordain_domain::time::Timestamp;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::admin::trouble::{self, Affected, SECONDARY};
use crate::repo::{pools, published, recordsets};
use crate::row::Row;
use crate::value::args;

/// The most names and addresses of other name servers that are returned.
const MAX_SERVERS: usize = 32;

/// A zone that was transferred.
#[derive(Debug)]
pub struct CopiedZone {
    pub id: ZoneId,
    pub name: Name,
    pub serial: Serial,
    pub masters: Vec<HostPort>,
}

/// True if `ordain init --secondary-of` has made this database, and it has no zone of its own.
pub async fn is_edge(tx: &mut dyn Tx, pool: PoolId) -> Result<bool, StoreError> {
    let sql = "SELECT 1 AS n FROM static_tokens WHERE project_id = $1 LIMIT 1";
    Ok(tx.row(sql, args![edge::TOKEN]).await?.is_some() && !trouble::has_primary_zone(tx, pool).await?)
}

/// When a master last confirmed or transferred any zone.
pub async fn last_contact(tx: &mut dyn Tx) -> Result<Option<Timestamp>, StoreError> {
    let row = tx.row("SELECT max(checked_at) AS latest FROM zone_refreshes", args![]).await?;
    Ok(row.map(|mut row| row.time_opt("latest")).transpose()?.flatten())
}

/// The expired zones that were still valid at `contact`. The others have expired although a master answered.
pub async fn expired_since(
    tx: &mut dyn Tx,
    contact: Timestamp,
) -> Result<Option<Affected<Name>>, StoreError> {
    let sql = format!(
        "SELECT z.name, count(*) OVER () AS n FROM {SECONDARY} AND f.expired \
         AND ($1 - f.checked_at) / 1000000 <= z.expire ORDER BY z.name_key || '' LIMIT 1"
    );
    let read = |mut row: Row| Ok(Affected { count: row.number("n")?, first: row.name("name")? });
    tx.row(sql, args![contact]).await?.map(read).transpose()
}

/// Returns up to `limit` zones by id.
pub async fn zones(tx: &mut dyn Tx, after: ZoneId, limit: u32) -> Result<Vec<CopiedZone>, StoreError> {
    let sql = format!(
        "SELECT z.id, z.name, z.serial, z.masters FROM {SECONDARY} AND z.transferred_at IS NOT NULL \
         AND f.zone_id > $1 ORDER BY f.zone_id LIMIT $2"
    );
    let read = |mut row: Row| {
        Ok(CopiedZone {
            id: row.id("id")?,
            name: row.name("name")?,
            serial: Serial::new(row.number("serial")?),
            masters: row.json("masters")?,
        })
    };
    tx.rows(sql, args![after, limit]).await?.into_iter().map(read).collect()
}

/// The hosted addresses of the other name servers of the zone that contains this server's name. The NS records of any
/// other zone may be a tenant's, whose server could claim to be newer.
pub async fn other_servers(tx: &mut dyn Tx, pool: PoolId) -> Result<BTreeSet<IpAddr>, StoreError> {
    let mut found = BTreeSet::new();
    let Some(pool) = pools::get(tx, pool).await? else { return Ok(found) };
    let Some(own) = pool.ns_in_order().first().map(|ns| ns.hostname.clone()) else { return Ok(found) };
    let Some((zone, apex)) = closest_zone(tx, &own).await? else { return Ok(found) };
    let servers = records(tx, zone, &apex, RecordType::Ns).await?;
    let names = Vec::from_iter(servers.iter().filter_map(|text| Name::parse(text).ok()).take(MAX_SERVERS));
    for name in names.iter().filter(|name| **name != own) {
        let Some((zone, _)) = closest_zone(tx, name).await? else { continue };
        for kind in [RecordType::A, RecordType::Aaaa] {
            found.extend(
                records(tx, zone, name, kind).await?.iter().filter_map(|text| text.parse::<IpAddr>().ok()),
            );
        }
    }
    Ok(found.into_iter().take(MAX_SERVERS).collect())
}

async fn closest_zone(tx: &mut dyn Tx, name: &Name) -> Result<Option<(ZoneId, Name)>, StoreError> {
    let names = Vec::from_iter(name.ancestors().chain([name.clone()]));
    let enclosing = published::find_all(tx, &names).await?.into_iter().flatten();
    Ok(enclosing.max_by_key(|zone| zone.name.label_count()).map(|zone| (zone.id, zone.name)))
}

async fn records(
    tx: &mut dyn Tx,
    zone: ZoneId,
    name: &Name,
    kind: RecordType,
) -> Result<Vec<String>, StoreError> {
    Ok(recordsets::by_name_type(tx, zone, name, kind).await?.map(|set| set.records).unwrap_or_default())
}
