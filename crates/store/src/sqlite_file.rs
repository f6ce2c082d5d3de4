//! Checks a SQLite file, and replaces a database by another.
//!
//! Invariants:
//! - The database's name always leads to a whole database: first the old one, and after one rename the new one.
//! - The old database is kept under another name, and no process has it open meanwhile.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, chown};
use std::path::{Path, PathBuf};
use std::time::Duration;

use rusqlite::{Connection, ErrorCode, OpenFlags};

/// The files that SQLite keeps beside a database.
const SIDE_FILES: [&str; 3] = ["-wal", "-shm", "-journal"];
const PG_DUMP_SIGNATURE: &[u8] = b"PGDMP";

pub(super) fn other(error: &rusqlite::Error) -> io::Error {
    io::Error::other(error.to_string())
}

/// Replaces `Connection::table_exists`, which the oldest supported rusqlite lacks.
pub(super) fn has_table(connection: &Connection, name: &str) -> rusqlite::Result<bool> {
    connection.prepare("SELECT 1 FROM sqlite_master WHERE type = 'table' AND name = ?1")?.exists([name])
}

fn is_damage(error: &rusqlite::Error) -> bool {
    matches!(error.sqlite_error_code(), Some(ErrorCode::NotADatabase | ErrorCode::DatabaseCorrupt))
}

/// Returns an error unless the file is a whole and undamaged SQLite database.
pub fn check(file: &Path) -> io::Result<()> {
    let mut start = Vec::new();
    File::open(file)?.take(PG_DUMP_SIGNATURE.len() as u64).read_to_end(&mut start)?;
    if start == PG_DUMP_SIGNATURE {
        return Err(io::Error::other(
            "`pg_dump` has made it; load it into a new database with `pg_restore`, and pass that database's URL",
        ));
    }
    let size = file.metadata()?.len();
    let read = || {
        let connection = Connection::open_with_flags(file, OpenFlags::SQLITE_OPEN_READ_ONLY)?;
        let page_size: u32 = connection.query_row("PRAGMA page_size", [], |row| row.get(0))?;
        Ok((page_size, connection.query_row("PRAGMA integrity_check(1)", [], |row| row.get::<_, String>(0))?))
    };
    match read().map_err(|error| other(&error))? {
        // SQLite reads the missing end of a page as zeros.
        (page_size, _) if size == 0 || !size.is_multiple_of(page_size.into()) => {
            Err(io::Error::other("it is cut short"))
        }
        (_, verdict) if verdict != "ok" => Err(io::Error::other(format!("it is damaged: {verdict}"))),
        _ => Ok(()),
    }
}

/// A database that no other process uses, and that none can use until this is dropped.
#[derive(Debug)]
pub struct Unused {
    path: PathBuf,
    /// `None` if the database is missing or damaged.
    connection: Option<Connection>,
}

impl Unused {
    /// Fails with [`io::ErrorKind::ResourceBusy`] if another process has the database open.
    pub fn lock(path: &Path) -> io::Result<Self> {
        if !path.try_exists()? {
            return Ok(Self { path: std::path::absolute(path)?, connection: None });
        }
        let path = path.canonicalize()?;
        let open = || {
            let connection = Connection::open_with_flags(&path, OpenFlags::SQLITE_OPEN_READ_WRITE)?;
            connection.busy_timeout(Duration::ZERO)?;
            // In WAL mode, every connection keeps a shared lock on the file, also while it is idle.
            connection.execute_batch("PRAGMA locking_mode = EXCLUSIVE; BEGIN EXCLUSIVE; COMMIT")?;
            Ok::<_, rusqlite::Error>(connection)
        };
        let connection = match open() {
            Ok(connection) => Some(connection),
            Err(error) if is_damage(&error) => None,
            Err(error) if error.sqlite_error_code() == Some(ErrorCode::DatabaseBusy) => {
                return Err(io::ErrorKind::ResourceBusy.into());
            }
            Err(error) => return Err(other(&error)),
        };
        Ok(Self { path, connection })
    }

    pub fn folder(&self) -> &Path {
        self.path.parent().unwrap_or(&self.path)
    }

    /// Copies the database to a new file that only its owner can read. Returns false if it is missing or damaged.
    pub fn copy_to(&self, file: &Path) -> io::Result<bool> {
        let Some(connection) = &self.connection else { return Ok(false) };
        let name = file.to_str().ok_or_else(|| io::Error::other("the path is not UTF-8"))?;
        File::options().write(true).create_new(true).mode(0o600).open(file)?;
        match connection.execute("VACUUM INTO ?1", [name]) {
            Ok(_) => Ok(true),
            Err(error) if is_damage(&error) => Ok(false),
            Err(error) => Err(other(&error)),
        }
    }

    /// Puts `new`, a file on the same file system, in the database's place. Returns the old database's new name, which
    /// ends in `suffix`.
    pub fn replace(self, new: &Path, suffix: &str) -> io::Result<Option<PathBuf>> {
        let exists = self.path.try_exists()?;
        // A restore by root must not leave a file that the service cannot open.
        let owner = if exists { self.path.metadata()? } else { self.folder().metadata()? };
        if new.metadata()?.uid() == 0 {
            chown(new, Some(owner.uid()), Some(owner.gid()))?;
        }
        // This moves the WAL into the file. A service that has opened the old file meanwhile cannot write to it.
        let is_whole =
            match self.connection.as_ref().map(|old| old.execute_batch("PRAGMA journal_mode = DELETE")) {
                Some(Err(error)) if !is_damage(&error) => return Err(other(&error)),
                result => matches!(result, Some(Ok(()))),
            };
        let aside = with_suffix(&self.path, suffix);
        if exists {
            fs::hard_link(&self.path, &aside)?;
        }
        // The side files must not stay, or SQLite would apply their contents to the new database. Those of a damaged
        // database are kept beside it, because they may help to recover it.
        for side in SIDE_FILES {
            let file = with_suffix(&self.path, side);
            match if is_whole { fs::remove_file(file) } else { fs::rename(file, with_suffix(&aside, side)) } {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                _ => {}
            }
        }
        let folder = File::open(self.folder())?;
        folder.sync_all()?;
        fs::rename(new, &self.path)?;
        folder.sync_all()?;
        Ok(exists.then_some(aside))
    }
}

fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = OsString::from(path);
    name.push(suffix);
    name.into()
}
