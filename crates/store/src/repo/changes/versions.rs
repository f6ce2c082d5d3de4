//! Maps a zone's past serials to the generations published under them.
//!
//! The column `zone_versions.generation` also says what a version can be used for:
//!
//! | Stored value | Meaning |
//! |---|---|
//! | 0 or more | The generation itself. The version serves the history, and an IXFR can start from it. |
//! | -1 | The serial was used for two generations. The version serves nothing. |
//! | -2 or less | -2 minus the generation, so generation 5 is stored as -7. The version serves only the history. |
//!
//! Invariants:
//! - For any version that is found, the journal has all later entries.
//! - A serial that was used for two generations, as a secondary zone's masters may do, is never found, because a client
//!   could have either.

use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::ZoneId;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::generation::Generation;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::sql::{Query, insert_many};
use crate::table::statement;
use crate::value::args;

/// Stored instead of a generation for a serial that was used more than once.
const AMBIGUOUS: i64 = -1;
/// SQL expression for the stored form of a version that cannot serve as an IXFR base. Applied to that stored form, the
/// same expression gives the generation back.
pub(in crate::repo) const WITHOUT_IXFR: &str = "-2 - generation";
/// SQL expression for a row's generation, whether or not it is an IXFR base.
pub(super) const GENERATION: &str =
    statement!("(CASE WHEN generation < -1 THEN ", WITHOUT_IXFR, " ELSE generation END)");

/// The value of [`WITHOUT_IXFR`] for a generation.
pub(in crate::repo) fn without_ixfr(generation: Generation) -> i64 {
    -2 - generation.number().cast_signed()
}

/// Records that a generation was published under a serial.
pub async fn record(
    tx: &mut dyn Tx,
    zone: ZoneId,
    serial: Serial,
    generation: Generation,
    at: Timestamp,
) -> Result<(), StoreError> {
    record_all(tx, &[(zone, serial, generation)], at).await
}

/// Like [`record`], for several zones.
pub async fn record_all(
    tx: &mut dyn Tx,
    versions: &[(ZoneId, Serial, Generation)],
    at: Timestamp,
) -> Result<(), StoreError> {
    let insert = "INSERT INTO zone_versions (zone_id, serial, generation, published_at) VALUES";
    let rows = versions.iter().map(|&(zone, serial, generation)| args![zone, serial, generation, at]);
    for Query { mut sql, args } in insert_many(insert, rows) {
        sql.push_str(&format!(
            " ON CONFLICT (zone_id, serial) DO UPDATE SET published_at = excluded.published_at, generation = \
             CASE WHEN zone_versions.generation = excluded.generation THEN excluded.generation ELSE {AMBIGUOUS} END"
        ));
        tx.defer(sql, args).await?;
    }
    Ok(())
}

/// Returns when a serial was last published, if that is still recorded.
pub async fn published_at(
    tx: &mut dyn Tx,
    zone: ZoneId,
    serial: Serial,
) -> Result<Option<Timestamp>, StoreError> {
    let sql = "SELECT published_at FROM zone_versions WHERE zone_id = $1 AND serial = $2";
    tx.row(sql, args![zone, serial]).await?.map(|mut row| row.time("published_at")).transpose()
}

/// Deletes all versions of a zone. Use this when the journal no longer connects them to the current state.
pub async fn forget(tx: &mut dyn Tx, zone: ZoneId) -> Result<(), StoreError> {
    tx.run("DELETE FROM zone_versions WHERE zone_id = $1", args![zone]).await?;
    Ok(())
}

/// Marks the versions before `generation` as unusable for IXFR. They stay usable for the history.
pub async fn end_ixfr_before(
    tx: &mut dyn Tx,
    zone: ZoneId,
    generation: Generation,
) -> Result<(), StoreError> {
    let sql = statement!(
        "UPDATE zone_versions SET generation = ",
        WITHOUT_IXFR,
        " WHERE zone_id = $1 AND generation >= 0 AND generation < $2"
    );
    tx.defer(sql, args![zone, generation]).await
}

/// Returns the serial of the oldest recorded version that includes `generation`, if that is published.
pub async fn first_with(
    tx: &mut dyn Tx,
    zone: ZoneId,
    generation: Generation,
) -> Result<Option<Serial>, StoreError> {
    let sql = format!(
        "SELECT serial FROM zone_versions WHERE zone_id = $1 AND {GENERATION} >= $2 ORDER BY {GENERATION} LIMIT 1"
    );
    let Some(mut row) = tx.row(sql, args![zone, generation]).await? else { return Ok(None) };
    Ok(Some(Serial::new(row.number("serial")?)))
}

/// Pairs each generation with the serial of the last recorded version before it, if there is one.
///
/// For example, if generations 3 and 6 were published, then 4, 5 and 6 get the serial of 3, and 7 gets that of 6.
pub async fn last_before(
    tx: &mut dyn Tx,
    zone: ZoneId,
    generations: &[Generation],
) -> Result<Vec<(Generation, Serial)>, StoreError> {
    let Some(&first) = generations.iter().min() else { return Ok(Vec::new()) };
    let last = generations.iter().copied().max().unwrap_or(first);
    // One query reads every version that can be needed: from the last one before `first` to the last one before `last`.
    let sql = format!(
        "SELECT serial, {GENERATION} AS published FROM zone_versions WHERE zone_id = $1 AND {GENERATION} < $3 \
         AND {GENERATION} >= COALESCE((SELECT MAX({GENERATION}) FROM zone_versions WHERE zone_id = $1 \
         AND {GENERATION} >= 0 AND {GENERATION} < $2), 0) ORDER BY published, published_at"
    );
    let mut versions = Vec::new();
    for mut row in tx.rows(sql, args![zone, first, last]).await? {
        let published = row.generation("published")?;
        let serial = Serial::new(row.number("serial")?);
        versions.push((published, serial));
    }
    let mut pairs = Vec::new();
    for &generation in generations {
        let earlier_count = versions.partition_point(|(published, _)| *published < generation);
        if let Some(last_earlier) = earlier_count.checked_sub(1)
            && let Some(&(_, serial)) = versions.get(last_earlier)
        {
            pairs.push((generation, serial));
        }
    }
    Ok(pairs)
}

/// Returns the generation published under a serial, if the journal still reaches back to it.
pub async fn find(tx: &mut dyn Tx, zone: ZoneId, serial: Serial) -> Result<Option<Generation>, StoreError> {
    let sql = "SELECT generation FROM zone_versions WHERE zone_id = $1 AND serial = $2 AND generation >= 0";
    tx.row(sql, args![zone, serial]).await?.map(|mut row| row.generation("generation")).transpose()
}

/// Like [`find`], but includes versions that cannot serve as an IXFR base.
pub async fn find_any(
    tx: &mut dyn Tx,
    zone: ZoneId,
    serial: Serial,
) -> Result<Option<Generation>, StoreError> {
    let sql = format!(
        "SELECT {GENERATION} AS generation FROM zone_versions WHERE zone_id = $1 AND serial = $2 AND generation <> {AMBIGUOUS}"
    );
    tx.row(sql, args![zone, serial]).await?.map(|mut row| row.generation("generation")).transpose()
}

/// True if the journal has every change since `generation`. May be a false negative for a generation between two
/// serials.
pub(crate) async fn reach_back_to(
    tx: &mut dyn Tx,
    zone: ZoneId,
    generation: Generation,
) -> Result<bool, StoreError> {
    let sql = format!(
        "SELECT 1 AS n FROM zone_versions WHERE zone_id = $1 AND {GENERATION} BETWEEN 0 AND $2 LIMIT 1"
    );
    Ok(tx.row(sql, args![zone, generation]).await?.is_some())
}
