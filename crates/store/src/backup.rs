//! Backups of a SQLite database that is in use.
//!
//! Invariants:
//! - A backup is one snapshot in one file, which only its owner can read. Taking it does not block writers.
//! - It appears under its name only once it is complete and durable, and never replaces a file.
//! - It is marked as a backup, so that central notices when it is restored.

use std::fs::File;
use std::io;
use std::path::Path;

use rusqlite::{Connection, OpenFlags};

use super::repo::identity::MARK_AS_BACKUP;
use super::sqlite_file::has_table;

/// Writes a backup of the SQLite file `database` to `file`. Blocks until it is durable.
///
/// # Errors
/// If `file` exists or cannot be written, or `database` is not a readable database.
pub fn backup_sqlite(database: &Path, file: &Path) -> io::Result<()> {
    backup_sqlite_with(database, file, &|_| Ok(()))
}

/// Like [`backup_sqlite`]. `finish` may add to the backup before it gets its name.
pub fn backup_sqlite_with(
    database: &Path,
    file: &Path,
    finish: &dyn Fn(&Connection) -> rusqlite::Result<()>,
) -> io::Result<()> {
    if file.symlink_metadata().is_ok() {
        return Err(io::Error::new(io::ErrorKind::AlreadyExists, "the file exists"));
    }
    // An absolute path cannot be mistaken for an SQLite URI.
    let file = std::path::absolute(file)?;
    let folder = file.parent().unwrap_or(&file);
    let partial = tempfile::Builder::new().prefix(".ordain-backup-").tempfile_in(folder)?;
    let name = partial.path().to_str().ok_or_else(|| io::Error::other("the path is not UTF-8"))?;
    Connection::open_with_flags(database, OpenFlags::SQLITE_OPEN_READ_ONLY)
        .and_then(|connection| connection.execute("VACUUM INTO ?1", [name]))
        .and_then(|_| mark(partial.path()))
        .and_then(|backup| finish(&backup))
        .map_err(|error| io::Error::other(error.to_string()))?;
    partial.as_file().sync_all()?;
    partial.persist_noclobber(&file)?;
    File::open(folder)?.sync_all()
}

fn mark(backup: &Path) -> rusqlite::Result<Connection> {
    let connection = Connection::open(backup)?;
    // The file is not in use yet, and is synced afterwards.
    connection.execute_batch("PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF")?;
    // A database of an earlier release has no place for the mark.
    if has_table(&connection, "database_identity")? {
        connection.execute(MARK_AS_BACKUP, [])?;
    }
    // The files of an archive must not get into a restored database.
    connection.execute_batch("PRAGMA secure_delete = ON; DROP TABLE IF EXISTS sqlar")?;
    Ok(connection)
}
