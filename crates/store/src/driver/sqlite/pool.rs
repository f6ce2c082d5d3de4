//! Pool of SQLite connections.
//!
//! Invariants:
//! - At most `size` connections are in use at a time. Waiters are served in FIFO order.
//! - A connection is never returned to the pool with an open transaction. A lost connection is reopened.

use std::fs::Permissions;
use std::io;
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use ordain_runtime::system::disk_space;
use parking_lot::Mutex;
use percent_encoding::{NON_ALPHANUMERIC, percent_encode};
use rusqlite::config::DbConfig;
use rusqlite::{Connection, OpenFlags, ffi};
use tempfile::TempDir;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

use super::connection::{CachedConnection, STATEMENT_CACHE_SIZE};
use super::group_commit::{Commit, GroupCommit};
use super::{folder, unavailable};
use crate::driver::{Held, Mode};
use crate::error::StoreError;

/// How long a statement waits for another process's lock on the file.
const BUSY_TIMEOUT: Duration = Duration::from_secs(5);
/// Checkpoint the WAL after about this many rows (up to roughly 30 MB). Writers wait during a checkpoint, which mostly
/// rewrites the same pages each time.
const CHECKPOINT_ROWS: usize = 4000;
/// Transactions of up to this many rows are committed on the calling thread.
const MAX_INLINE_COMMIT_ROWS: usize = 64;
/// The free bytes at which other processes may open the file again.
const MIN_FREE_SPACE: u64 = 1 << 20;

/// The database file.
#[derive(Debug)]
pub(super) struct File {
    pub(super) path: PathBuf,
    pub(super) is_read_only: bool,
    /// While this is set, new connections lock other processes out, and keep the WAL's index in memory. They then need
    /// no room on the disk. All open connections must agree on it.
    pub(super) is_exclusive: Arc<AtomicBool>,
    /// `None` for a temporary database, whose commits need not be durable.
    pub(super) group_commit: Option<Arc<GroupCommit>>,
    /// Removed once the last connection is closed.
    pub(super) _directory: Option<Arc<TempDir>>,
}

/// Either the read connections or the write connection of one file.
#[derive(Debug)]
pub(super) struct Pool {
    idle: Mutex<Vec<CachedConnection>>,
    permits: Arc<Semaphore>,
    size: u32,
    acquire_timeout: Duration,
    mode: Mode,
    file: File,
    /// Approximate number of rows written since the last checkpoint.
    wal_rows: AtomicUsize,
}

impl Pool {
    pub(super) fn new(file: File, mode: Mode, size: usize, acquire_timeout: Duration) -> Self {
        let size = u16::try_from(size).unwrap_or(u16::MAX).max(1);
        let permits = Arc::new(Semaphore::new(size.into()));
        Self {
            idle: Mutex::default(),
            permits,
            size: size.into(),
            acquire_timeout,
            mode,
            file,
            wal_rows: AtomicUsize::new(0),
        }
    }

    /// Fails if a WAL sync has failed.
    pub(super) fn check_disk(&self) -> Result<(), StoreError> {
        match &self.file.group_commit {
            Some(group_commit) if group_commit.has_failed() => {
                Err(unavailable(&"disk sync failed; writes are disabled until the process is restarted"))
            }
            _ => Ok(()),
        }
    }

    /// Waits until the commits that readers can have seen are durable, or their sync has failed.
    pub(super) async fn wait_for_syncs(&self) {
        if let Some(group_commit) = &self.file.group_commit {
            // Writers report a failed sync, and reads go on after it.
            let _reported_by_writers = Arc::clone(group_commit).wait_for_visible().await;
        }
    }

    /// Ends the exclusive use of the file once its disk has room again, and no connection is in use. May block.
    pub(super) fn share_again(&self, readers: &Self) {
        let has_room = disk_space(&self.file.path).is_ok_and(|disk| disk.available >= MIN_FREE_SPACE);
        if has_room
            && let Ok(_all_writers) = self.permits.try_acquire_many(self.size)
            && let Ok(_all_readers) = readers.permits.try_acquire_many(readers.size)
        {
            readers.idle.lock().clear();
            self.idle.lock().clear();
            self.file.is_exclusive.store(false, Ordering::Relaxed);
            tracing::info!("the disk has room again; other processes can open the database");
        }
    }

    pub(super) fn is_exclusive(&self) -> bool {
        self.file.is_exclusive.load(Ordering::Relaxed)
    }

    /// Waits for a free slot. The connection is opened lazily.
    pub(super) async fn lease(self: Arc<Self>) -> Result<Lease, StoreError> {
        let permit = timeout(self.acquire_timeout, Arc::clone(&self.permits).acquire_owned()).await;
        let permit = permit
            .map_err(|_| unavailable(&"timed out waiting for a pooled connection"))?
            .map_err(|e| unavailable(&e))?;
        let connection = self.idle.lock().pop();
        Ok(Lease { connection, pool: self, _permit: permit })
    }

    fn open(&self) -> Result<Connection, rusqlite::Error> {
        if self.file.is_read_only {
            return open_read_only(&self.file.path);
        }
        if let Some(folder) = folder(&self.file.path) {
            // If this fails, opening the file reports the cause.
            let _best_effort = std::fs::create_dir_all(folder);
        }
        // The database contains secrets. SQLite gives its WAL and shared-memory files the same mode.
        let made = std::fs::OpenOptions::new().write(true).create_new(true).mode(0o600).open(&self.file.path);
        if made.is_err() {
            restrict_permissions(&self.file.path);
        } else if self.file.group_commit.is_some() {
            sync_folders_above(&self.file.path);
        }
        let flags = OpenFlags::SQLITE_OPEN_READ_WRITE
            | OpenFlags::SQLITE_OPEN_CREATE
            | OpenFlags::SQLITE_OPEN_NO_MUTEX;
        let connection = if self.is_exclusive() {
            let connection = Connection::open_with_flags_and_vfs(&self.file.path, flags, "unix-excl")?;
            // The WAL must outlast `share_again`, because a commit in it may still wait for its sync.
            connection.set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, true)?;
            connection
        } else {
            Connection::open_with_flags(&self.file.path, flags)?
        };
        connection.busy_timeout(BUSY_TIMEOUT)?;
        connection.set_prepared_statement_cache_capacity(STATEMENT_CACHE_SIZE);
        // Without this, a cached statement is replanned whenever an argument used in an index lookup changes.
        connection.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_QPSG, true)?;
        let synchronous = if self.file.group_commit.is_some() { "NORMAL" } else { "OFF" };
        // A commit after a page split scans the whole page cache, so the writer's cache is small. The probe
        // in `store::disk_full` must exceed it.
        let (query_only, cache_kib) = if self.mode == Mode::Read { ("ON", 16_384) } else { ("OFF", 3072) };
        if self.mode == Mode::Write {
            connection.execute_batch(
                "PRAGMA journal_mode = WAL; PRAGMA journal_size_limit = 67108864; \
                 PRAGMA wal_autocheckpoint = 0;",
            )?;
        }
        connection.execute_batch(&format!(
            "PRAGMA synchronous = {synchronous}; PRAGMA foreign_keys = ON; PRAGMA temp_store = MEMORY; \
             PRAGMA cache_size = -{cache_kib}; PRAGMA query_only = {query_only};"
        ))?;
        Ok(connection)
    }
}

/// Even a read-only connection creates missing WAL files, and leaves them behind. If there are none, no process has the
/// database open and the file is complete, so it is read as immutable.
fn open_read_only(path: &Path) -> Result<Connection, rusqlite::Error> {
    let path = path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let mut wal = path.clone().into_os_string();
    wal.push("-wal");
    let is_immutable = !Path::new(&wal).exists();
    let name = percent_encode(path.as_os_str().as_encoded_bytes(), NON_ALPHANUMERIC);
    let flags =
        OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_URI | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    Connection::open_with_flags(format!("file:{name}?immutable={is_immutable}"), flags)
}

/// Makes the path of a new database durable. SQLite syncs only the file's own folder, but that folder and those above
/// it may be just as new. Best effort: a folder of another user may not be readable.
fn sync_folders_above(path: &Path) {
    let path = path.canonicalize().unwrap_or_else(|_| path.to_owned());
    for above in path.ancestors().skip(1) {
        let _best_effort = std::fs::File::open(above).and_then(|opened| opened.sync_all());
    }
}

/// Removes world permissions from existing database files. Best effort: they may belong to another user.
fn restrict_permissions(path: &Path) {
    for end in ["", "-wal", "-shm"] {
        let mut file = path.as_os_str().to_owned();
        file.push(end);
        let Ok(metadata) = std::fs::metadata(&file) else { continue };
        let mode = metadata.permissions().mode();
        if mode & 0o007 != 0 {
            let _best_effort_chmod = std::fs::set_permissions(&file, Permissions::from_mode(mode & !0o007));
        }
    }
}

/// A pooled connection. Dropping it rolls back any open transaction and returns the connection.
#[derive(Debug)]
pub(super) struct Lease {
    connection: Option<CachedConnection>,
    pool: Arc<Pool>,
    /// Released after `drop` has returned the connection to the pool.
    _permit: OwnedSemaphorePermit,
}

impl Lease {
    /// Returns the connection, opening it if necessary. May block.
    pub(super) fn connection(&mut self) -> Result<&mut CachedConnection, rusqlite::Error> {
        let connection = match self.connection.take() {
            Some(connection) => connection,
            None => self.pool.open()?.into(),
        };
        Ok(self.connection.insert(connection))
    }

    /// True if [`Self::connection`] will not block.
    pub(super) const fn is_open(&self) -> bool {
        self.connection.is_some()
    }

    /// Begins a transaction without blocking. Fails if the connection is not open or another process has the write
    /// lock.
    pub(super) fn try_begin(&mut self, begin: &str) -> bool {
        let Some(connection) = &self.connection else { return false };
        if connection.busy_timeout(Duration::ZERO).is_err() {
            return false;
        }
        let begun = connection.prepare_cached(begin).and_then(|mut begin| begin.raw_execute());
        let restored = connection.busy_timeout(BUSY_TIMEOUT);
        begun.is_ok() && restored.is_ok()
    }

    /// True if committing this many rows only appends to the WAL. The first commit after a checkpoint waits for the
    /// disk.
    pub(super) fn can_commit_inline(&self, rows: usize) -> bool {
        let wal_rows = self.pool.wal_rows.load(Ordering::Relaxed);
        rows <= MAX_INLINE_COMMIT_ROWS && wal_rows > 0 && wal_rows + rows < CHECKPOINT_ROWS
    }

    /// Commits about `rows` rows and releases the connection. Blocks unless [`Self::can_commit_inline`] holds.
    pub(super) fn commit(mut self, rows: usize) -> Result<PendingSync, rusqlite::Error> {
        if let Some(group_commit) = &self.pool.file.group_commit {
            group_commit.begin_commit();
        }
        if let Err(error) = self.run_commit() {
            self.record_sync_error(&error);
            if let Some(group_commit) = &self.pool.file.group_commit {
                group_commit.cancel_commit();
            }
            return Err(error);
        }
        let rows = rows.max(1);
        if self.pool.wal_rows.fetch_add(rows, Ordering::Relaxed) + rows >= CHECKPOINT_ROWS {
            self.pool.wal_rows.store(0, Ordering::Relaxed);
            // Frames that readers still need are left for the next checkpoint.
            let checkpoint = self.connection()?.query_row("PRAGMA wal_checkpoint(PASSIVE)", [], |_| Ok(()));
            if let Err(error) = checkpoint {
                self.record_sync_error(&error);
                tracing::warn!(%error, "WAL checkpoint failed");
            }
        }
        Ok(self.release())
    }

    fn run_commit(&mut self) -> Result<usize, rusqlite::Error> {
        self.connection()?.prepare_cached("COMMIT")?.raw_execute()
    }

    /// Forwards an fsync error to the group commit. The kernel reports it only once, so it would otherwise be missed.
    fn record_sync_error(&self, error: &rusqlite::Error) {
        let code = error.sqlite_error().map(|error| error.extended_code);
        if let (Some(ffi::SQLITE_IOERR_FSYNC), Some(group_commit)) = (code, &self.pool.file.group_commit) {
            group_commit.failed();
        }
    }

    /// Releases the connection after a commit.
    pub(super) fn release(self) -> PendingSync {
        // Register the commit before another writer can start.
        PendingSync(
            self.pool.file.group_commit.clone().map(|group_commit| (group_commit.committed(), group_commit)),
        )
    }
}

/// A commit that is not yet known to be durable.
#[must_use]
#[derive(Debug)]
pub(super) struct PendingSync(Option<(Commit, Arc<GroupCommit>)>);

impl PendingSync {
    /// Waits until the commit is durable. `held` is dropped once earlier syncs have finished. After an error, the
    /// commit is visible to others but may not survive a crash.
    pub(super) async fn wait(self, held: Held) -> Result<(), StoreError> {
        match self.0 {
            Some((commit, group_commit)) => {
                let unsettled = |error: io::Error| StoreError::Unsettled { reason: error.to_string() };
                group_commit.wait_durable(commit, held).await.map_err(unsettled)
            }
            None => Ok(()),
        }
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        let Some(connection) = self.connection.take() else { return };
        // A rollback only discards pages in memory. If even that fails, the connection is closed.
        let roll_back = || connection.prepare_cached("ROLLBACK")?.raw_execute();
        if connection.is_autocommit() || roll_back().is_ok() {
            self.pool.idle.lock().push(connection);
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use tokio::sync::oneshot;
    use tokio::task::JoinHandle;

    use super::super::SqliteDriver;
    use super::*;
    use crate::{Connections, Store};

    /// Opens a database with one table, and returns it with its group commit state.
    async fn open(folder: &TempDir) -> (Store, Arc<GroupCommit>) {
        let driver =
            SqliteDriver::open(folder.path().join("ordain.db"), Connections::default()).await.unwrap();
        let group_commit = driver.writer.file.group_commit.clone().unwrap();
        let store = Store::new(driver);
        work(&store, "CREATE TABLE t (n INTEGER)").0.await.unwrap().unwrap();
        (store, group_commit)
    }

    /// Runs `sql` under a write guard. The receiver resolves when the guard is dropped.
    fn work(
        store: &Store,
        sql: &'static str,
    ) -> (JoinHandle<Result<u64, StoreError>>, oneshot::Receiver<()>) {
        let ((guard, ended), store) = (oneshot::channel::<()>(), store.clone());
        let work = async move { store.transact_within(guard, |tx| Box::pin(tx.run(sql, Vec::new()))).await };
        (tokio::spawn(work), ended)
    }

    #[tokio::test]
    async fn existing_database_loses_world_permissions() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("ordain.db");
        std::fs::write(&path, "").unwrap();
        std::fs::set_permissions(&path, Permissions::from_mode(0o644)).unwrap();
        let (_store, _) = open(&folder).await;
        for file in std::fs::read_dir(&folder).unwrap() {
            let mode = file.unwrap().metadata().unwrap().permissions().mode();
            assert_eq!(mode & 0o777, 0o640);
        }
    }

    #[test]
    fn write_guard_is_dropped_before_sync_completes() {
        // With the only blocking thread occupied, no sync can run.
        let runtime =
            tokio::runtime::Builder::new_current_thread().max_blocking_threads(1).enable_all().build();
        runtime.unwrap().block_on(async {
            let folder = tempfile::tempdir().unwrap();
            let (store, _) = open(&folder).await;
            let (free, taken) = std::sync::mpsc::channel::<()>();
            let taken = tokio::task::spawn_blocking(move || taken.recv());
            let (work, ended) = work(&store, "INSERT INTO t VALUES (1)");
            assert!(ended.await.is_err(), "the guard was dropped");
            assert!(!work.is_finished(), "the commit is not durable yet");
            drop(free);
            work.await.unwrap().unwrap();
            assert!(taken.await.unwrap().is_err());
        });
    }

    #[tokio::test]
    async fn reader_waits_for_no_sync_after_a_failed_commit() {
        let folder = tempfile::tempdir().unwrap();
        let (store, group_commit) = open(&folder).await;
        // A deferred constraint makes the COMMIT itself fail, as a full disk does.
        let table = "CREATE TABLE tree (id INTEGER PRIMARY KEY, \
                     parent INTEGER REFERENCES tree (id) DEFERRABLE INITIALLY DEFERRED)";
        work(&store, table).0.await.unwrap().unwrap();
        work(&store, "INSERT INTO tree VALUES (1, 2)").0.await.unwrap().unwrap_err();
        group_commit.stall();
        assert!(store.wait_for_syncs().now_or_never().is_some());
    }

    #[tokio::test]
    async fn write_guard_is_held_during_earlier_sync() {
        let folder = tempfile::tempdir().unwrap();
        let (store, group_commit) = open(&folder).await;
        group_commit.stall();
        let (work, mut ended) = work(&store, "INSERT INTO t VALUES (1)");
        while !group_commit.has_waiters() {
            tokio::task::yield_now().await;
        }
        assert!(ended.try_recv().is_err_and(|error| error == oneshot::error::TryRecvError::Empty));
        while group_commit.sync_once() {}
        assert!(ended.await.is_err(), "the guard was dropped");
        work.await.unwrap().unwrap();
    }
}
