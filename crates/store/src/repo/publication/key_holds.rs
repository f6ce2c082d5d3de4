//! The zones that are not published because a name server has DNSSEC keys that the database lacks.
//!
//! Invariant: a zone's row changes only under the zone's lock.

use ordain_domain::dns::name::Name;
use ordain_domain::dnssec::newer_copy::KeyHold;
use ordain_domain::ids::ZoneId;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::row::Row;
use crate::value::{args, json};

/// Returns a zone's hold, and whether its owner has lifted it.
pub async fn get(tx: &mut dyn Tx, zone: ZoneId) -> Result<Option<(KeyHold, bool)>, StoreError> {
    let row = tx.row("SELECT served, is_confirmed FROM key_holds WHERE zone_id = $1", args![zone]).await?;
    row.map(|mut row| Ok((row.json("served")?, row.bool("is_confirmed")?))).transpose()
}

/// Returns a zone's hold, unless its owner has lifted it.
pub async fn in_force(tx: &mut dyn Tx, zone: ZoneId) -> Result<Option<KeyHold>, StoreError> {
    Ok(get(tx, zone).await?.and_then(|(hold, is_confirmed)| (!is_confirmed).then_some(hold)))
}

/// Returns up to `limit` holds in force with the names of their zones, in the order of the names.
pub async fn list(tx: &mut dyn Tx, limit: u32) -> Result<Vec<(Name, KeyHold)>, StoreError> {
    let sql = "SELECT z.name, h.served FROM key_holds h CROSS JOIN zones z WHERE z.id = h.zone_id \
               AND NOT h.is_confirmed AND z.deleted || '' = '0' ORDER BY z.name || '' LIMIT $1";
    let read = |mut row: Row| Ok((row.name("name")?, row.json("served")?));
    tx.rows(sql, args![limit]).await?.into_iter().map(read).collect()
}

pub async fn put(
    tx: &mut dyn Tx,
    zone: ZoneId,
    hold: &KeyHold,
    is_confirmed: bool,
) -> Result<(), StoreError> {
    let sql = "INSERT INTO key_holds (zone_id, served, is_confirmed) VALUES ($1, $2, $3) ON CONFLICT (zone_id) \
               DO UPDATE SET served = excluded.served, is_confirmed = excluded.is_confirmed";
    tx.defer(sql, args![zone, json(hold)?, is_confirmed]).await
}

pub async fn remove(tx: &mut dyn Tx, zone: ZoneId) -> Result<(), StoreError> {
    tx.defer("DELETE FROM key_holds WHERE zone_id = $1", args![zone]).await
}
