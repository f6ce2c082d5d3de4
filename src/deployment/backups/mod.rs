//! The commands for a backup or a copy of the database: `ordain db backup`, `db restore`, `db drill`,
//! `db detach`, `db unpack`, `db accept-empty` and `db export-copy`.

mod accept_empty;
mod detach;
mod drill;
mod export_copy;
mod ledger;
mod record;
mod restore;
mod unpack;

use std::fs::Permissions;
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use ordain_config::{DatabaseUrl, PostgresUrl, Settings};
use ordain_store::backup::{BackupFailure, Dump};
use ordain_store::sqlite_file::Unused;
use ordain_store::{Store, StoreError, backup_sqlite, sqlite_file};
use tempfile::TempDir;
use thiserror::Error;

pub use self::accept_empty::accept_empty;
pub use self::detach::detach;
pub use self::drill::drill;
pub use self::export_copy::export_copy;
pub use self::record::{dump_postgres, record_backup};
pub(super) use self::restore::report::{print_credentials, revoke_all};
pub use self::restore::{KeyChoice, RestoreOptions, restore};
pub use self::unpack::unpack;
use super::{StartError, open_store};

/// Receives the lines that a command prints.
pub(crate) type Print<'a> = &'a dyn Fn(&str);

/// Why a command stopped.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum BackupError {
    /// The text names the cause, and what to do.
    #[error("{0}")]
    Refused(String),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Open(#[from] StartError),
}

/// Describes a failure of an operation on a file, such as "read".
fn failed<'a>(operation: &'a str, path: &'a Path) -> impl Fn(io::Error) -> BackupError + 'a {
    move |error| BackupError::Refused(format!("cannot {operation} {}: {error}", path.display()))
}

/// Like [`failed`], where the database can fail too.
fn failed_with<'a>(operation: &'a str, path: &'a Path) -> impl Fn(BackupFailure) -> BackupError + 'a {
    move |failure| match failure {
        BackupFailure::File(error) => failed(operation, path)(error),
        BackupFailure::Database(error) => error.into(),
    }
}

/// Checks a backup file. Returns `None` if it is not one of PostgreSQL.
fn open_dump(file: &Path) -> Result<Option<Dump>, BackupError> {
    sqlite_file::check(file).map_err(failed("use the backup", file))?;
    Dump::open(file).map_err(failed_with("use the backup", file))
}

/// Opens a PostgreSQL database other than the configured one.
async fn open_url(config: &Settings, url: &str) -> Result<Store, BackupError> {
    if let Some(problem) = Store::url_problem(url) {
        return Err(BackupError::Refused(format!("invalid URL: {problem}")));
    }
    let mut config = config.clone();
    config.database.url = DatabaseUrl::Postgres(PostgresUrl::new(url.to_owned()));
    Ok(open_store(&config).await?)
}

/// Opens a SQLite database other than the configured one.
async fn open_file(config: &Settings, file: &Path) -> Result<Store, BackupError> {
    let mut config = config.clone();
    config.database.url = DatabaseUrl::SqliteFile(file.to_owned());
    Ok(open_store(&config).await?)
}

/// A checked copy of a backup file with the current schema, which is deleted when this is dropped.
#[derive(Debug)]
struct PrivateCopy {
    store: Store,
    folder: TempDir,
}

impl PrivateCopy {
    const FILE: &str = "copy.db";
    const PREFIX: &str = ".ordain-copy-";

    /// Deletes the copies that interrupted restores have left in `parent`, except one that contains `backup`.
    fn remove_leftovers(parent: &Path, backup: &Path) -> io::Result<()> {
        let backup = backup.canonicalize()?;
        for entry in parent.canonicalize()?.read_dir()? {
            let entry = entry?;
            let is_copy = entry.file_name().to_string_lossy().starts_with(Self::PREFIX);
            if is_copy && entry.file_type()?.is_dir() && !backup.starts_with(entry.path()) {
                std::fs::remove_dir_all(entry.path())?;
            }
        }
        Ok(())
    }

    /// Copies `file` to a new folder in `parent`.
    async fn of(config: &Settings, file: &Path, parent: &Path) -> Result<Self, BackupError> {
        let dump = open_dump(file)?;
        let folder = Self::new_folder(parent)?;
        let target = folder.path().join(Self::FILE);
        match dump {
            Some(dump) => dump.write_sqlite(&target).map_err(failed_with("use the backup", file))?,
            None => backup_sqlite(file, &target).map_err(failed("copy", file))?,
        }
        let copy = Self::open(config, folder).await?;
        copy.ok_or_else(|| BackupError::Refused(format!("{} is not a database of Ordain", file.display())))
    }

    /// Copies a database to a new folder beside it. `None` if it is missing, damaged, or not of a known release.
    async fn of_unused(config: &Settings, database: &Unused) -> Result<Option<Self>, BackupError> {
        let folder = Self::new_folder(database.folder())?;
        let file = folder.path().join(Self::FILE);
        if !database.copy_to(&file).map_err(failed("write", &file))? {
            return Ok(None);
        }
        match Self::open(config, folder).await {
            Err(BackupError::Store(error)) if error.may_pass() => Err(error.into()),
            opened => Ok(opened.ok().flatten()),
        }
    }

    fn new_folder(parent: &Path) -> Result<TempDir, BackupError> {
        tempfile::Builder::new()
            .prefix(Self::PREFIX)
            .permissions(Permissions::from_mode(0o700))
            .tempdir_in(parent)
            .map_err(failed("write to", parent))
    }

    /// Opens and migrates the copy in `folder`. `None` if it lacks Ordain's schema.
    async fn open(config: &Settings, folder: TempDir) -> Result<Option<Self>, BackupError> {
        let store = open_file(config, &folder.path().join(Self::FILE)).await?;
        let Some(version) = store.schema_version().await? else { return Ok(None) };
        if version < Store::latest_version() {
            store.migrate().await?;
        }
        store.expect_schema().await?;
        Ok(Some(Self { store, folder }))
    }
}
