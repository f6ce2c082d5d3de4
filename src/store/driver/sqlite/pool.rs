//! Connections that wait for the next transaction.
//!
//! Invariants: at most `size` connections are in use at a time, first come first served; a connection goes back outside
//! of any transaction, whatever became of the one it served; one that is lost on the way is opened anew.

use std::fs::Permissions;
use std::io;
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use rusqlite::config::DbConfig;
use rusqlite::{Connection, OpenFlags, ffi};
use tempfile::TempDir;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

use super::connection::{Desk, STATEMENTS};
use super::group_commit::{Commit, Flush};
use super::{folder, unavailable};
use crate::store::driver::{Held, Mode};
use crate::store::error::StoreError;

/// How long a statement waits for another process's lock on the file.
const BUSY: Duration = Duration::from_secs(5);
/// After about so many rows the log is brought into the main file: up to some 30 MB. Writers wait meanwhile, mostly for the
/// same pages each time.
const LOG: usize = 4000;
/// A transaction of at most so many rows is committed in place.
const LIGHT: usize = 64;

/// What is connected to.
#[derive(Debug)]
pub(super) struct File {
    pub(super) path: PathBuf,
    /// How commits get to the disk; they need not without.
    pub(super) flush: Option<Arc<Flush>>,
    /// Removed once the last connection is closed.
    pub(super) _directory: Option<Arc<TempDir>>,
}

/// Connections of one kind to one file.
#[derive(Debug)]
pub(super) struct Shelf {
    idle: Mutex<Vec<Desk>>,
    seats: Arc<Semaphore>,
    patience: Duration,
    mode: Mode,
    file: File,
    /// About how much was written since the log was last brought into the main file.
    logged: AtomicUsize,
}

impl Shelf {
    /// At most `size` connections; a transaction waits for one as long as `patience`.
    pub(super) fn new(file: File, mode: Mode, size: usize, patience: Duration) -> Self {
        let seats = Arc::new(Semaphore::new(size.clamp(1, Semaphore::MAX_PERMITS)));
        Self { idle: Mutex::default(), seats, patience, mode, file, logged: AtomicUsize::new(0) }
    }

    /// Sees to it that the disk has not failed.
    pub(super) fn expect_kept(&self) -> Result<(), StoreError> {
        match &self.file.flush {
            Some(flush) if flush.has_failed() => Err(unavailable(
                &"the disk has failed: nothing is written until this process is started again",
            )),
            _ => Ok(()),
        }
    }

    /// Waits for a connection to be free. It is opened, if need be, at its first use.
    pub(super) async fn lease(self: Arc<Self>) -> Result<Lease, StoreError> {
        let seat = timeout(self.patience, Arc::clone(&self.seats).acquire_owned()).await;
        let seat = seat.map_err(|_| unavailable(&"no connection came free"))?.map_err(|e| unavailable(&e))?;
        let connection = self.idle.lock().pop();
        Ok(Lease { connection, shelf: self, _seat: seat })
    }

    fn open(&self) -> Result<Connection, rusqlite::Error> {
        if let Some(folder) = folder(&self.file.path) {
            // If this fails, opening the file says why.
            let _opening_tells = std::fs::create_dir_all(folder);
        }
        // It holds secrets. SQLite gives its other files the same mode.
        let made = std::fs::OpenOptions::new().write(true).create_new(true).mode(0o600).open(&self.file.path);
        if made.is_err() {
            hide(&self.file.path);
        }
        let flags = OpenFlags::SQLITE_OPEN_READ_WRITE
            | OpenFlags::SQLITE_OPEN_CREATE
            | OpenFlags::SQLITE_OPEN_NO_MUTEX;
        let connection = Connection::open_with_flags(&self.file.path, flags)?;
        connection.busy_timeout(BUSY)?;
        connection.set_prepared_statement_cache_capacity(STATEMENTS);
        // Otherwise a kept statement is planned anew whenever an argument that an index looks for changes.
        connection.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_QPSG, true)?;
        let synchronous = if self.file.flush.is_some() { "NORMAL" } else { "OFF" };
        // A commit after pages were split goes through all of the cache, so that of the writer is small.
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

/// Lets nobody read a database that is there already but those who own it. Where that is somebody else's, he sees to it.
fn hide(path: &Path) {
    for end in ["", "-wal", "-shm"] {
        let mut file = path.as_os_str().to_owned();
        file.push(end);
        let Ok(about) = std::fs::metadata(&file) else { continue };
        let mode = about.permissions().mode();
        if mode & 0o007 != 0 {
            let _not_ours = std::fs::set_permissions(&file, Permissions::from_mode(mode & !0o007));
        }
    }
}

/// The right to a connection; gives it back when dropped, rolling back what was not committed.
#[derive(Debug)]
pub(super) struct Lease {
    connection: Option<Desk>,
    shelf: Arc<Shelf>,
    /// Given back after `drop` has put the connection back.
    _seat: OwnedSemaphorePermit,
}

impl Lease {
    /// The connection, opened if it is not yet. Blocks.
    pub(super) fn connection(&mut self) -> Result<&mut Desk, rusqlite::Error> {
        let connection = match self.connection.take() {
            Some(connection) => connection,
            None => self.shelf.open()?.into(),
        };
        Ok(self.connection.insert(connection))
    }

    /// Whether the connection is open, so that nothing has to be waited for.
    pub(super) const fn is_open(&self) -> bool {
        self.connection.is_some()
    }

    /// Begins, if that takes no waiting: the connection is open and, for writing, no other process writes.
    pub(super) fn begins_at_once(&mut self, begin: &str) -> bool {
        let Some(connection) = &self.connection else { return false };
        if connection.busy_timeout(Duration::ZERO).is_err() {
            return false;
        }
        let begun = connection.prepare_cached(begin).and_then(|mut begin| begin.raw_execute());
        let patient = connection.busy_timeout(BUSY);
        begun.is_ok() && patient.is_ok()
    }

    /// True if a transaction of so many rows may be committed in place: it writes to the log, not to the disk. The first one in
    /// a log waits for the disk.
    pub(super) fn is_light(&self, rows: usize) -> bool {
        let logged = self.shelf.logged.load(Ordering::Relaxed);
        rows <= LIGHT && logged > 0 && logged + rows < LOG
    }

    /// Commits a transaction of about so many rows and gives the connection back. Blocks, unless it is a light one.
    pub(super) fn commit(mut self, rows: usize) -> Result<Flushing, rusqlite::Error> {
        let committed = self.connection()?.prepare_cached("COMMIT")?.raw_execute();
        committed.inspect_err(|error| self.heed(error))?;
        let rows = rows.max(1);
        if self.shelf.logged.fetch_add(rows, Ordering::Relaxed) + rows >= LOG {
            self.shelf.logged.store(0, Ordering::Relaxed);
            // What readers are in the way of is brought there the next time.
            let checkpoint = self.connection()?.query_row("PRAGMA wal_checkpoint(PASSIVE)", [], |_| Ok(()));
            if let Err(error) = checkpoint {
                self.heed(&error);
                tracing::warn!(%error, "the log was not brought into the database file");
            }
        }
        Ok(self.give_back())
    }

    /// The disk tells its failure once: if SQLite hears of it, nobody else does.
    fn heed(&self, error: &rusqlite::Error) {
        let code = error.sqlite_error().map(|error| error.extended_code);
        if let (Some(ffi::SQLITE_IOERR_FSYNC), Some(flush)) = (code, &self.shelf.file.flush) {
            flush.failed();
        }
    }

    /// Gives the connection back after a commit.
    pub(super) fn give_back(self) -> Flushing {
        // Noted before another may write.
        Flushing(self.shelf.file.flush.clone().map(|flush| (flush.committed(), flush)))
    }
}

/// A commit on its way to the disk.
#[must_use]
#[derive(Debug)]
pub(super) struct Flushing(Option<(Commit, Arc<Flush>)>);

impl Flushing {
    /// Resolves when it is there. What is `held` is dropped when the disk is not busy with earlier ones any more. After a failure
    /// others see what was done, but it may not survive.
    pub(super) async fn wait(self, held: Held) -> Result<(), StoreError> {
        match self.0 {
            Some((commit, flush)) => {
                let unsettled = |error: io::Error| StoreError::Unsettled { reason: error.to_string() };
                flush.kept(commit, held).await.map_err(unsettled)
            }
            None => Ok(()),
        }
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        let Some(connection) = self.connection.take() else { return };
        // A rollback only forgets pages in memory. A connection that cannot even do that is closed.
        let roll_back = || connection.prepare_cached("ROLLBACK")?.raw_execute();
        if connection.is_autocommit() || roll_back().is_ok() {
            self.shelf.idle.lock().push(connection);
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot;
    use tokio::task::JoinHandle;

    use super::super::SqliteDriver;
    use super::*;
    use crate::store::{Connections, Store};

    /// A database with a table, and its way to the disk.
    async fn open(folder: &TempDir) -> (Store, Arc<Flush>) {
        let driver =
            SqliteDriver::open(folder.path().join("ordain.db"), Connections::default()).await.unwrap();
        let flush = driver.writer.file.flush.clone().unwrap();
        let store = Store::new(driver);
        work(&store, "CREATE TABLE t (n INTEGER)").0.await.unwrap().unwrap();
        (store, flush)
    }

    /// Works within a turn; also tells when that has ended.
    fn work(
        store: &Store,
        sql: &'static str,
    ) -> (JoinHandle<Result<u64, StoreError>>, oneshot::Receiver<()>) {
        let ((turn, ended), store) = (oneshot::channel::<()>(), store.clone());
        let work = async move { store.transact_within(turn, |tx| Box::pin(tx.run(sql, Vec::new()))).await };
        (tokio::spawn(work), ended)
    }

    #[tokio::test]
    async fn a_database_is_hidden_from_others_also_if_it_was_there() {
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
    fn a_turn_ends_while_the_disk_is_waited_for() {
        // One thread for what blocks: while it is taken, nothing gets to the disk.
        let runtime =
            tokio::runtime::Builder::new_current_thread().max_blocking_threads(1).enable_all().build();
        runtime.unwrap().block_on(async {
            let folder = tempfile::tempdir().unwrap();
            let (store, _) = open(&folder).await;
            let (free, taken) = std::sync::mpsc::channel::<()>();
            let taken = tokio::task::spawn_blocking(move || taken.recv());
            let (work, ended) = work(&store, "INSERT INTO t VALUES (1)");
            assert!(ended.await.is_err(), "it was dropped");
            assert!(!work.is_finished(), "nothing is on the disk");
            drop(free);
            work.await.unwrap().unwrap();
            assert!(taken.await.unwrap().is_err());
        });
    }

    #[tokio::test]
    async fn a_turn_lasts_while_the_disk_is_busy_with_earlier_ones() {
        let folder = tempfile::tempdir().unwrap();
        let (store, flush) = open(&folder).await;
        flush.stall();
        let (work, mut ended) = work(&store, "INSERT INTO t VALUES (1)");
        while !flush.is_waited_for() {
            tokio::task::yield_now().await;
        }
        assert!(ended.try_recv().is_err_and(|error| error == oneshot::error::TryRecvError::Empty));
        while flush.serve() {}
        assert!(ended.await.is_err(), "it was dropped");
        work.await.unwrap().unwrap();
    }
}
