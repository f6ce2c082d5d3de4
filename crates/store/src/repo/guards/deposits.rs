//! What a second server keeps for a first server. It cannot read any of it.
//!
//! Invariant: a write succeeds only for a sender that names the present head, so a replaced or rolled back first server
//! changes nothing before it has read what its successor has left.

use std::path::Path;

use ordain_domain::service::deposit::{Change, Entry};

use crate::backup;
use crate::driver::{Dialect, Tx};
use crate::error::StoreError;
use crate::row::Row;
use crate::value::args;

/// Returns the empty text if there is no such deposit.
pub async fn head(tx: &mut dyn Tx, id: &str) -> Result<String, StoreError> {
    let row = tx.row("SELECT head FROM deposits WHERE id = $1", args![id]).await?;
    Ok(row.map(|mut row| row.text("head")).transpose()?.unwrap_or_default())
}

/// Returns the entries after a name, in the order of their names.
pub async fn page(tx: &mut dyn Tx, id: &str, after: &str, limit: u32) -> Result<Vec<Entry>, StoreError> {
    let sql = "SELECT name, sealed, expires_at FROM deposit_entries WHERE deposit_id = $1 AND name > $2 \
               ORDER BY name LIMIT $3";
    let read = |mut row: Row| {
        Ok(Entry {
            name: row.text("name")?,
            sealed: Some(row.text("sealed")?),
            expires_at: row.int_opt("expires_at")?,
        })
    };
    tx.rows(sql, args![id, after, limit]).await?.into_iter().map(read).collect()
}

/// Fails if these entries would leave the disk of a SQLite database nearly full.
pub async fn expect_room(tx: &mut dyn Tx, entries: &[Entry]) -> Result<(), StoreError> {
    let bytes: usize = entries.iter().filter_map(|entry| entry.sealed.as_ref()).map(String::len).sum();
    if tx.dialect() != Dialect::Sqlite || bytes == 0 {
        return Ok(());
    }
    // The file need not grow while it has free pages, as those of an earlier backup.
    let sql = "SELECT file FROM pragma_database_list, pragma_freelist_count, pragma_page_size \
               WHERE name = 'main' AND freelist_count * page_size < $1";
    let Some(mut row) = tx.row(sql, args![bytes as u64]).await? else { return Ok(()) };
    backup::expect_room(Path::new(&row.text("file")?), bytes as u64)
        .map_err(|error| StoreError::Unavailable { reason: error.to_string() })
}

/// Returns false, and changes nothing, if the deposit has another head than the change expects.
pub async fn write(tx: &mut dyn Tx, id: &str, change: &Change) -> Result<bool, StoreError> {
    let Change { expected_head, head, time, entries } = change;
    tx.run("INSERT INTO deposits (id, head) VALUES ($1, '') ON CONFLICT (id) DO NOTHING", args![id]).await?;
    let sql = "UPDATE deposits SET head = $1 WHERE id = $2 AND head = $3";
    if tx.run(sql, args![head.as_str(), id, expected_head.as_str()]).await? == 0 {
        return Ok(false);
    }
    let put = "INSERT INTO deposit_entries (deposit_id, name, sealed, expires_at) VALUES ($1, $2, $3, $4) \
               ON CONFLICT (deposit_id, name) DO UPDATE SET sealed = excluded.sealed, expires_at = excluded.expires_at";
    let delete = "DELETE FROM deposit_entries WHERE deposit_id = $1 AND name = $2";
    for Entry { name, sealed, expires_at } in entries {
        match sealed {
            Some(sealed) => tx.defer(put, args![id, name.as_str(), sealed.as_str(), *expires_at]).await?,
            None => tx.defer(delete, args![id, name.as_str()]).await?,
        }
    }
    tx.run("DELETE FROM deposit_entries WHERE deposit_id = $1 AND expires_at < $2", args![id, *time]).await?;
    Ok(true)
}
