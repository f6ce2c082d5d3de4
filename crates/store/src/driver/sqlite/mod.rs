//! SQLite driver: one writer and several readers on one file in WAL mode, for processes on a single host.
//!
//! Invariants:
//! - A commit to a persistent file is durable when it returns.
//! - Slow statements run on tokio's blocking pool rather than a dedicated thread, so a paused test clock waits for
//!   them.
//! - An "in-memory" database is a temporary directory, so that readers and the writer are as independent as with a
//!   file.

mod connection;
mod failure;
mod group_commit;
mod interrupt;
mod pool;
mod tx;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures::future::BoxFuture;
use rusqlite::Connection;
use tempfile::TempDir;
use tokio::task::spawn_blocking;

use self::group_commit::GroupCommit;
use self::pool::{File, Pool};
use self::tx::SqliteTx;
use super::{Driver, Mode, Tx};
use crate::connections::Connections;
use crate::error::StoreError;
use crate::{is_disk_full, migrate};

/// A driver for one SQLite database file.
#[derive(Debug)]
pub struct SqliteDriver {
    writer: Arc<Pool>,
    readers: Arc<Pool>,
}

impl SqliteDriver {
    /// Opens the file, creating it if necessary.
    ///
    /// # Errors
    /// If the file cannot be opened or is not a database, or if it belongs to another application.
    pub async fn open(path: impl Into<PathBuf>, connections: Connections) -> Result<Self, StoreError> {
        let path = path.into();
        let checked = spawn_blocking(move || migrate::expect_own_sqlite(&path).map(|()| path));
        Self::start(checked.await.map_err(|e| unavailable(&e))??, connections, None).await
    }

    /// Opens an existing file without changing it or creating its WAL files. Writes fail.
    pub async fn open_read_only(path: &Path) -> Result<Self, StoreError> {
        let pool = |mode| {
            let file = File {
                path: path.to_owned(),
                is_read_only: true,
                is_exclusive: Arc::default(),
                group_commit: None,
                _directory: None,
            };
            Arc::new(Pool::new(file, mode, 1, Connections::default().patience))
        };
        let driver = Self { writer: pool(Mode::Write), readers: pool(Mode::Read) };
        driver.with_writer(|connection| migrate::expect_own_connection(connection)).await?;
        Ok(driver)
    }

    /// Creates a temporary database that is deleted with its driver.
    ///
    /// # Errors
    /// If the temporary directory cannot be created.
    pub async fn in_memory(connections: Connections) -> Result<Self, StoreError> {
        let made = spawn_blocking(|| tempfile::Builder::new().prefix("ordain-").tempdir()).await;
        let directory = made.map_err(|e| unavailable(&e))?.map_err(|e| unavailable(&e))?;
        Self::start(directory.path().join("memory.db"), connections, Some(directory)).await
    }

    /// With a `directory`, the database is temporary, and its commits are not synced.
    pub async fn start(
        path: PathBuf,
        connections: Connections,
        directory: Option<TempDir>,
    ) -> Result<Self, StoreError> {
        let directory = directory.map(Arc::new);
        let group_commit = directory.is_none().then(|| Arc::new(GroupCommit::of(&path)));
        let is_exclusive = Arc::<AtomicBool>::default();
        let pool = |mode, size| {
            let file = File {
                path: path.clone(),
                is_read_only: false,
                is_exclusive: Arc::clone(&is_exclusive),
                group_commit: group_commit.clone(),
                _directory: directory.clone(),
            };
            Arc::new(Pool::new(file, mode, size, connections.patience))
        };
        let driver = Self { writer: pool(Mode::Write, 1), readers: pool(Mode::Read, connections.readers) };
        // This also switches the file to WAL mode before any reader connects.
        match driver.with_writer(|_| Ok(())).await {
            Err(error) if is_disk_full(&error) => {
                tracing::warn!(%error, "no room beside the database; other processes cannot open it until there is");
                is_exclusive.store(true, Ordering::Relaxed);
                driver.with_writer(|_| Ok(())).await?;
            }
            opened => opened?,
        }
        Ok(driver)
    }

    /// Runs blocking work on the write connection, outside a transaction.
    async fn with_writer<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Connection) -> Result<T, StoreError> + Send + 'static,
    ) -> Result<T, StoreError> {
        let mut lease = Arc::clone(&self.writer).lease().await?;
        let done = spawn_blocking(move || {
            let done = work(lease.connection().map_err(|e| failure::read(&e))?)?;
            Ok((done, lease.release()))
        });
        let (done, pending_sync) = done.await.map_err(|e| unavailable(&e))??;
        pending_sync.wait(Box::new(())).await?;
        Ok(done)
    }
}

impl Driver for SqliteDriver {
    fn begin(&self, mode: Mode) -> BoxFuture<'_, Result<Box<dyn Tx>, StoreError>> {
        let pool = match mode {
            Mode::Read => Arc::clone(&self.readers),
            Mode::Write => Arc::clone(&self.writer),
        };
        Box::pin(async move {
            if mode == Mode::Write && pool.is_exclusive() {
                pool.share_again(&self.readers);
            }
            Ok(Box::new(SqliteTx::new(pool.lease().await?, mode)) as Box<dyn Tx>)
        })
    }

    fn migrate(&self, token: Option<u64>) -> BoxFuture<'_, Result<(), StoreError>> {
        Box::pin(self.with_writer(move |connection| migrate::sqlite(connection, token)))
    }

    fn is_remote(&self) -> bool {
        false
    }

    fn expect_writable(&self) -> Result<(), StoreError> {
        self.writer.check_disk()
    }

    fn wait_for_syncs(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.writer.wait_for_syncs())
    }

    fn schema_version(&self) -> BoxFuture<'_, Result<Option<u32>, StoreError>> {
        Box::pin(self.with_writer(migrate::sqlite_version))
    }
}

fn unavailable(error: &impl ToString) -> StoreError {
    StoreError::Unavailable { reason: error.to_string() }
}

/// The parent directory, if the path has one.
fn folder(path: &Path) -> Option<&Path> {
    path.parent().filter(|p| !p.as_os_str().is_empty())
}
