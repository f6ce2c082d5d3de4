//! Backups of a database that is in use. Each is a SQLite file: a copy of the database, or a [`Dump`] of PostgreSQL.
//!
//! Invariants:
//! - A backup is one snapshot in one file, which only its owner can read. Taking it does not block writers.
//! - It appears under its name only once it is complete and durable.
//! - A copy of SQLite is marked as a backup, so that central notices when it is restored.

pub(crate) mod dump;
mod to_sqlite;

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ordain_domain::service::problems::alarm::lacks_room_for_backup;
use ordain_runtime::system::disk_space;
use rusqlite::{Connection, OpenFlags};
use tempfile::{NamedTempFile, PersistError};
use thiserror::Error;

pub use self::dump::Dump;
use super::driver::PostgresDriver;
pub use super::driver::Replacement;
use super::repo::identity::MARK_AS_BACKUP;
use super::sqlite_file::{has_table, other};
use super::{Store, StoreError};

const DRAFT_PREFIX: &str = ".ordain-backup-";
/// A draft that nothing has written for this long was left by a process that was killed.
const MAX_DRAFT_PAUSE: Duration = Duration::from_secs(2 * 3600);

/// Why a backup could not be written or read.
#[derive(Debug, Error)]
pub enum BackupFailure {
    #[error(transparent)]
    File(#[from] io::Error),
    #[error(transparent)]
    Database(#[from] StoreError),
}

impl From<rusqlite::Error> for BackupFailure {
    fn from(error: rusqlite::Error) -> Self {
        other(&error).into()
    }
}

/// A backup that has no name yet. Dropping it deletes the file.
#[derive(Debug)]
pub struct Draft {
    file: NamedTempFile,
}

impl Draft {
    /// Also deletes the abandoned drafts in `folder`, which would otherwise fill its disk.
    pub fn in_folder(folder: &Path) -> io::Result<Self> {
        // An absolute path cannot be mistaken for an SQLite URI.
        let folder = std::path::absolute(folder)?;
        let file = tempfile::Builder::new().prefix(DRAFT_PREFIX).tempfile_in(&folder)?;
        for entry in folder.read_dir().into_iter().flatten().flatten() {
            let pause = || entry.metadata().ok()?.modified().ok()?.elapsed().ok();
            if entry.file_name().to_string_lossy().starts_with(DRAFT_PREFIX)
                && pause() > Some(MAX_DRAFT_PAUSE)
            {
                // Another user's draft may be out of reach, and must not prevent this backup.
                drop(std::fs::remove_file(entry.path()));
            }
        }
        Ok(Self { file })
    }

    /// A draft in the folder of `file`, which must not exist.
    pub fn for_file(file: &Path) -> io::Result<Self> {
        if file.symlink_metadata().is_ok() {
            return Err(io::Error::new(io::ErrorKind::AlreadyExists, "the file exists"));
        }
        let file = std::path::absolute(file)?;
        Self::in_folder(file.parent().unwrap_or(&file))
    }

    pub fn path(&self) -> &Path {
        self.file.path()
    }

    /// Fails if this many bytes would leave the draft's disk nearly full.
    pub fn expect_room(&self, bytes: u64) -> io::Result<()> {
        expect_room(self.path(), bytes)
    }

    /// Fills the draft from a SQLite file, unless that would leave its disk nearly full.
    pub fn copy_sqlite(&self, database: &Path) -> io::Result<()> {
        let sql = "SELECT (page_count - freelist_count) * page_size \
                   FROM pragma_page_count, pragma_freelist_count, pragma_page_size";
        let size = open(database).and_then(|source| source.query_row(sql, [], |row| row.get::<_, i64>(0)));
        self.expect_room(size.map_err(|error| other(&error))?.unsigned_abs())?;
        self.vacuum_from(database)
    }

    /// Fills the draft from the PostgreSQL database of `store`. It stops before its disk is nearly full.
    pub async fn dump_postgres(&self, store: &Store) -> Result<(), BackupFailure> {
        postgres_of(store)?.dump(self).await
    }

    fn vacuum_from(&self, database: &Path) -> io::Result<()> {
        let name = self.path().to_str().ok_or_else(|| io::Error::other("the path is not UTF-8"))?;
        let copy = || {
            open(database)?.execute("VACUUM INTO ?1", [name])?;
            let backup = self.connect()?;
            // A database of an earlier release has no place for the mark.
            if has_table(&backup, "database_identity")? {
                backup.execute(MARK_AS_BACKUP, [])?;
            }
            // The files of an archive must not get into a restored database.
            backup.execute_batch("PRAGMA secure_delete = ON; DROP TABLE IF EXISTS sqlar")
        };
        copy().map_err(|error| other(&error))
    }

    /// Opens the draft, to add to it.
    pub fn connect(&self) -> rusqlite::Result<Connection> {
        let connection = Connection::open(self.path())?;
        // The file is not in use yet, and is synced afterwards.
        connection.execute_batch("PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF")?;
        Ok(connection)
    }

    /// The id of the database that the draft was filled from, if that has one.
    pub fn database_id(&self) -> rusqlite::Result<Option<String>> {
        let backup = open(self.path())?;
        for table in [dump::HEAD_TABLE, "deployment"] {
            if has_table(&backup, table)? {
                return backup
                    .query_row(&format!("SELECT (SELECT database_id FROM {table})"), [], |row| row.get(0));
            }
        }
        Ok(None)
    }

    /// Names the backup `file`, in the draft's folder. Blocks until it is durable.
    pub fn finish(self, file: &Path) -> io::Result<()> {
        self.name(|draft| draft.persist_noclobber(file))
    }

    /// Like [`Self::finish`], but takes the place of any file of that name.
    pub fn replace(self, file: &Path) -> io::Result<()> {
        self.name(|draft| draft.persist(file))
    }

    fn name(self, persist: impl FnOnce(NamedTempFile) -> Result<File, PersistError>) -> io::Result<()> {
        let folder = self.path().parent().map(PathBuf::from).unwrap_or_default();
        self.file.as_file().sync_all()?;
        persist(self.file)?;
        File::open(folder)?.sync_all()
    }
}

/// Writes a backup of the SQLite file `database` to `file`. It may use all room of the disk, as a restore needs.
///
/// # Errors
/// If `file` exists or cannot be written, or `database` is not a readable database.
pub fn backup_sqlite(database: &Path, file: &Path) -> io::Result<()> {
    let draft = Draft::for_file(file)?;
    draft.vacuum_from(database)?;
    draft.finish(file)
}

/// Fails if `bytes` more of backups would leave the disk of `path` nearly full.
pub(crate) fn expect_room(path: &Path, bytes: u64) -> io::Result<()> {
    let disk = disk_space(path)?;
    match lacks_room_for_backup(bytes, disk.available, disk.total) {
        Some(reason) => Err(io::Error::new(io::ErrorKind::StorageFull, reason)),
        None => Ok(()),
    }
}

pub(crate) fn postgres_of(store: &Store) -> Result<&PostgresDriver, StoreError> {
    let misuse = || StoreError::Argument { reason: String::from("this database is not PostgreSQL") };
    store.driver.postgres().ok_or_else(misuse)
}

fn open(file: &Path) -> rusqlite::Result<Connection> {
    Connection::open_with_flags(file, OpenFlags::SQLITE_OPEN_READ_ONLY)
}
