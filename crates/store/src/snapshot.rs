//! A SQLite database's contents in memory, from which a test's deployment starts again.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rusqlite::{Connection, OpenFlags};
use tokio::task::spawn_blocking;

use super::driver::SqliteDriver;
use super::{Connections, Store, StoreError};

/// The bytes of a database file. Unlike a backup, it is neither durable nor marked.
#[derive(Clone)]
pub struct Snapshot(Arc<[u8]>);

impl fmt::Debug for Snapshot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Snapshot").finish_non_exhaustive()
    }
}

impl Snapshot {
    pub async fn of(store: &Store) -> Result<Self, StoreError> {
        if store.is_remote() {
            return Err(failed("only a SQLite database has snapshots"));
        }
        let sql = "SELECT file FROM pragma_database_list WHERE name = 'main'";
        let row = store.read(|tx| Box::pin(async move { tx.row(sql, Vec::new()).await })).await?;
        let file = PathBuf::from(row.ok_or_else(|| failed("it has no file"))?.text("file")?);
        spawn_blocking(move || read(&file)).await.map_err(failed)?
    }

    /// Opens a new database with these contents and the keys of `like`. It is in a directory below `parent`, which is
    /// deleted with the store.
    pub async fn open(&self, like: &Store, parent: &Path, limits: Connections) -> Result<Store, StoreError> {
        let directory = tempfile::Builder::new().prefix("ordain-").tempdir_in(parent).map_err(failed)?;
        let file = directory.path().join("memory.db");
        tokio::fs::write(&file, Arc::clone(&self.0)).await.map_err(failed)?;
        let driver = SqliteDriver::start(file, limits, Some(directory)).await?;
        Ok(Store::on(driver, limits).with_vault(like.vault.clone()))
    }
}

fn read(database: &Path) -> Result<Snapshot, StoreError> {
    let copy = tempfile::NamedTempFile::new_in(database.parent().unwrap_or(database)).map_err(failed)?;
    let connection =
        Connection::open_with_flags(database, OpenFlags::SQLITE_OPEN_READ_ONLY).map_err(failed)?;
    connection.execute("VACUUM INTO ?1", [copy.path().to_string_lossy()]).map_err(failed)?;
    Ok(Snapshot(std::fs::read(copy.path()).map_err(failed)?.into()))
}

fn failed(cause: impl fmt::Display) -> StoreError {
    StoreError::Unavailable { reason: format!("its snapshot has failed: {cause}") }
}
