//! Remembers that the database is a copy, so that it does not take over when it starts while its original is down.

use super::recovery::lock;
use crate::driver::Tx;
use crate::error::StoreError;
use crate::value::args;

/// Changes when a process runs on the database.
const LAST_USE: &str = "(SELECT COALESCE(MAX(heartbeated_at), 0) FROM service_statuses)";

/// Records the address at which the original answers.
pub async fn record(tx: &mut dyn Tx, original: &str) -> Result<(), StoreError> {
    lock(tx).await?;
    let sql = format!("UPDATE database_mark SET original = $1, copy_used_at = {LAST_USE}");
    tx.run(sql, args![original]).await.map(drop)
}

/// The recorded address, unless the database has been used since.
pub async fn original(tx: &mut dyn Tx) -> Result<Option<String>, StoreError> {
    let sql = format!(
        "SELECT original FROM database_mark WHERE original IS NOT NULL AND copy_used_at >= {LAST_USE}"
    );
    tx.row(sql, args![]).await?.map(|mut row| row.text("original")).transpose()
}

/// True from [`record`] until [`forget`].
pub async fn is_recorded(tx: &mut dyn Tx) -> Result<bool, StoreError> {
    Ok(tx.row("SELECT 1 AS n FROM database_mark WHERE original IS NOT NULL", args![]).await?.is_some())
}

pub async fn forget(tx: &mut dyn Tx) -> Result<(), StoreError> {
    tx.run("UPDATE database_mark SET original = NULL", args![]).await.map(drop)
}
