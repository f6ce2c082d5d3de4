//! The serials that a zone has had, each with the generation it showed.
//!
//! Invariants: a version that is found can be brought to the present one by the journal's lines after its generation. A serial
//! that stood for two generations, as serials of a secondary zone's masters may, is not found: nobody knows which of them
//! somebody has.

use std::borrow::Cow;

use crate::domain::dns::serial::Serial;
use crate::domain::ids::ZoneId;
use crate::domain::time::Timestamp;
use crate::domain::zone::generation::Generation;
use crate::store::driver::Tx;
use crate::store::error::StoreError;
use crate::store::sql::{Query, insert_many};
use crate::store::value::{Value, args};

/// What is kept in place of a generation for a serial that has shown several.
const SEVERAL: i64 = -1;
/// The generation of a row. That of a version which cannot be compared with the present one in DNS is kept as a number below
/// [`SEVERAL`].
pub(super) const GENERATION: &str = "(CASE WHEN generation < -1 THEN -2 - generation ELSE generation END)";

/// Notes that a serial shows a generation.
///
/// # Errors
/// If the database fails.
pub async fn record(
    tx: &mut dyn Tx,
    zone: ZoneId,
    serial: Serial,
    generation: Generation,
    at: Timestamp,
) -> Result<(), StoreError> {
    record_all(tx, &[(zone, serial, generation)], at).await
}

/// As [`record`], of several zones.
///
/// # Errors
/// If the database fails.
pub async fn record_all(
    tx: &mut dyn Tx,
    shown: &[(ZoneId, Serial, Generation)],
    at: Timestamp,
) -> Result<(), StoreError> {
    let insert = "INSERT INTO zone_versions (zone_id, serial, generation, published_at) VALUES";
    let rows = shown.iter().map(|&(zone, serial, generation)| args![zone, serial, generation, at]);
    for Query { mut sql, args } in insert_many(insert, rows) {
        sql.push_str(&format!(
            " ON CONFLICT (zone_id, serial) DO UPDATE SET published_at = excluded.published_at, generation = \
             CASE WHEN zone_versions.generation = excluded.generation THEN excluded.generation ELSE {SEVERAL} END"
        ));
        tx.soon(sql, args).await?;
    }
    Ok(())
}

/// When a serial was published last; `None` if that is not known any more.
///
/// # Errors
/// If the database fails.
pub async fn published_at(
    tx: &mut dyn Tx,
    zone: ZoneId,
    serial: Serial,
) -> Result<Option<Timestamp>, StoreError> {
    let sql = "SELECT published_at FROM zone_versions WHERE zone_id = $1 AND serial = $2";
    tx.row(sql, args![zone, serial]).await?.map(|mut row| row.time("published_at")).transpose()
}

/// Forgets all of a zone's serials: nothing leads from them to what is there now.
///
/// # Errors
/// If the database fails.
pub async fn forget(tx: &mut dyn Tx, zone: ZoneId) -> Result<(), StoreError> {
    tx.run("DELETE FROM zone_versions WHERE zone_id = $1", args![zone]).await?;
    Ok(())
}

/// The generation that a serial showed, if the journal still reaches back to it.
///
/// # Errors
/// If the database fails.
pub async fn find(tx: &mut dyn Tx, zone: ZoneId, serial: Serial) -> Result<Option<Generation>, StoreError> {
    let (sql, args) = find_query(zone, serial);
    tx.row(sql, args).await?.map(|mut row| row.generation("generation")).transpose()
}

/// As [`find`], also of a version that cannot be compared with the present one in DNS.
///
/// # Errors
/// If the database fails.
pub async fn find_any(
    tx: &mut dyn Tx,
    zone: ZoneId,
    serial: Serial,
) -> Result<Option<Generation>, StoreError> {
    let sql = format!(
        "SELECT {GENERATION} AS generation FROM zone_versions WHERE zone_id = $1 AND serial = $2 AND generation <> {SEVERAL}"
    );
    tx.row(sql, args![zone, serial]).await?.map(|mut row| row.generation("generation")).transpose()
}

/// True if the journal still has every change since a generation. It may say no of one between two serials.
///
/// # Errors
/// If the database fails.
pub async fn reach_back_to(
    tx: &mut dyn Tx,
    zone: ZoneId,
    generation: Generation,
) -> Result<bool, StoreError> {
    let sql = format!(
        "SELECT 1 AS n FROM zone_versions WHERE zone_id = $1 AND {GENERATION} BETWEEN 0 AND $2 LIMIT 1"
    );
    Ok(tx.row(sql, args![zone, generation]).await?.is_some())
}

/// The query of [`find`].
pub(super) fn find_query(zone: ZoneId, serial: Serial) -> (Cow<'static, str>, Vec<Value>) {
    let sql = "SELECT generation FROM zone_versions WHERE zone_id = $1 AND serial = $2 AND generation >= 0";
    (sql.into(), args![zone, serial])
}
