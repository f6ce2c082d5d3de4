//! The zone fields that only the PowerDNS API has.

use std::collections::HashMap;

use ordain_domain::ids::ZoneId;
use ordain_domain::zone::powerdns::EchoedFields;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::row::Row;
use crate::sql::Query;
use crate::value::{Value, args};

/// The fields of those of these zones that have any.
pub async fn get_all(tx: &mut dyn Tx, zones: &[ZoneId]) -> Result<HashMap<ZoneId, EchoedFields>, StoreError> {
    let mut query = Query::new(
        "SELECT zone_id, is_master, account, catalog, soa_edit_api FROM powerdns_zones WHERE zone_id IN ",
    );
    query.bind_set(zones.iter().copied().map(Value::from).collect());
    tx.rows(query.sql, query.args).await?.into_iter().map(read).collect()
}

/// Saves the fields of a locked zone.
pub async fn put(tx: &mut dyn Tx, zone: ZoneId, fields: EchoedFields) -> Result<(), StoreError> {
    let sql = "INSERT INTO powerdns_zones (zone_id, is_master, account, catalog, soa_edit_api) \
               VALUES ($1, $2, $3, $4, $5) ON CONFLICT (zone_id) DO UPDATE SET is_master = excluded.is_master, \
               account = excluded.account, catalog = excluded.catalog, soa_edit_api = excluded.soa_edit_api";
    let EchoedFields { is_master, account, catalog, soa_edit_api } = fields;
    tx.defer(sql, args![zone, is_master, account, catalog, soa_edit_api]).await
}

fn read(mut row: Row) -> Result<(ZoneId, EchoedFields), StoreError> {
    let fields = EchoedFields {
        is_master: row.bool("is_master")?,
        account: row.text("account")?,
        catalog: row.text("catalog")?,
        soa_edit_api: row.text("soa_edit_api")?,
    };
    Ok((row.id("zone_id")?, fields))
}
