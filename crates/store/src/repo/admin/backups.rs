//! The last backup, and since when backups are expected.

use ordain_domain::service::problems::alarm::{BACKUP, LastBackup};
use ordain_domain::time::Timestamp;

use super::alarms;
use crate::driver::Tx;
use crate::error::StoreError;
use crate::value::args;

/// The schema version that has the table.
pub const FIRST_VERSION: u32 = 31;

/// Records a backup, which ends the finding of an overdue one.
pub async fn record(tx: &mut dyn Tx, place: &str, now: Timestamp) -> Result<(), StoreError> {
    let sql = "INSERT INTO backups (id, made_at, place) VALUES (1, $1, $2) \
               ON CONFLICT (id) DO UPDATE SET made_at = excluded.made_at, place = excluded.place";
    tx.run(sql, args![now, place]).await?;
    alarms::expire(tx, BACKUP, now).await
}

pub async fn last(tx: &mut dyn Tx) -> Result<Option<LastBackup>, StoreError> {
    let row = tx.row("SELECT made_at, place FROM backups WHERE made_at IS NOT NULL", args![]).await?;
    row.map(|mut row| Ok(LastBackup { at: row.time("made_at")?, place: row.text("place")? })).transpose()
}

pub async fn expected_since(tx: &mut dyn Tx) -> Result<Option<Timestamp>, StoreError> {
    let row = tx.row("SELECT expected_since FROM backups", args![]).await?;
    row.map_or(Ok(None), |mut row| row.time_opt("expected_since"))
}

/// Records that backups are expected from now on, unless they already were.
pub async fn expect(tx: &mut dyn Tx, now: Timestamp) -> Result<(), StoreError> {
    let sql = "INSERT INTO backups (id, expected_since) VALUES (1, $1) ON CONFLICT (id) \
               DO UPDATE SET expected_since = COALESCE(backups.expected_since, excluded.expected_since)";
    tx.run(sql, args![now]).await.map(drop)
}

pub async fn has_primary_zone(tx: &mut dyn Tx) -> Result<bool, StoreError> {
    let sql = "SELECT 1 AS n FROM zones WHERE deleted = '0' AND kind = 'PRIMARY' LIMIT 1";
    Ok(tx.row(sql, args![]).await?.is_some())
}
