//! The ledger's file: a SQLite database with the newest fact about each subject, for each deployment.
//!
//! Invariants:
//! - Only its owner can read it, and a write is durable when it returns.
//! - A fact that is replaced or removed leaves no bytes behind, because it may have had a secret in plain text.
//! - This is stored data. A file of a later version is neither read nor changed.

use std::collections::HashMap;
use std::fs;
use std::io;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::PathBuf;
use std::time::Duration;

use ordain_domain::service::ledger::{Kind, Stamp, Subject};
use ordain_domain::time::Timestamp;
use ordain_store::repo::ledger::Fact;
use rusqlite::{Connection, ErrorCode, OpenFlags, OptionalExtension as _, TransactionBehavior, params};
use thiserror::Error;
use uuid::Uuid;

/// The version of the table and of the facts' bodies, in SQLite's `user_version`.
const VERSION: i64 = 1;
/// The wait for another process that uses the same folder.
const BUSY_TIMEOUT: Duration = Duration::from_secs(10);
const SCHEMA: &str = "CREATE TABLE facts (deployment TEXT NOT NULL, kind TEXT NOT NULL, subject BLOB NOT NULL, \
    position INTEGER NOT NULL, revision INTEGER NOT NULL, expires_at INTEGER, body TEXT, \
    PRIMARY KEY (deployment, kind, subject)) STRICT";

#[derive(Debug, Error)]
pub(super) enum Failure {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Sqlite(#[from] rusqlite::Error),
    #[error("it has the version {0}, which only a later release reads")]
    Version(i64),
}

impl Failure {
    pub(super) fn is_damage(&self) -> bool {
        let Self::Sqlite(error) = self else { return false };
        matches!(error.sqlite_error_code(), Some(ErrorCode::NotADatabase | ErrorCode::DatabaseCorrupt))
    }
}

/// The facts of one deployment. Every method blocks.
#[derive(Debug)]
pub(super) struct File {
    pub(super) path: PathBuf,
    pub(super) deployment: String,
}

impl File {
    pub(super) fn stamps(&self) -> Result<HashMap<Subject, Stamp>, Failure> {
        let mut found = HashMap::new();
        let Some(connection) = self.open_existing()? else { return Ok(found) };
        let mut select = connection
            .prepare("SELECT kind, subject, position, revision FROM facts WHERE deployment = ?1")?;
        let mut rows = select.query([&self.deployment])?;
        while let Some(row) = rows.next()? {
            if let Some(kind) = Kind::from_text(&row.get::<_, String>(0)?) {
                let stamp = Stamp { position: row.get(2)?, revision: row.get(3)? };
                found.insert(Subject { kind, id: Uuid::from_bytes(row.get(1)?) }, stamp);
            }
        }
        Ok(found)
    }

    pub(super) fn get(&self, subjects: &[Subject]) -> Result<Vec<Fact>, Failure> {
        let mut found = Vec::new();
        let Some(mut connection) = self.open_existing()? else { return Ok(found) };
        let tx = connection.transaction()?;
        for subject in subjects {
            found.extend(self.read(&tx, *subject)?);
        }
        Ok(found)
    }

    /// Stores those facts that replace the file's. Creates the file if it is missing.
    pub(super) fn put(&self, facts: &[Fact]) -> Result<(), Failure> {
        self.create()?;
        let mut connection = self.open()?;
        let tx = connection.transaction_with_behavior(TransactionBehavior::Immediate)?;
        if !has_schema(&tx)? {
            tx.execute_batch(&format!("{SCHEMA}; PRAGMA user_version = {VERSION}"))?;
        }
        let sql = "INSERT OR REPLACE INTO facts VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7)";
        for Fact { subject, stamp, expires_at, body } in facts {
            if stamp.enters_file(self.read(&tx, *subject)?.map(|stored| stored.stamp)) {
                let (kind, id) = (subject.kind.as_str(), subject.id.as_bytes().as_slice());
                let expiry = expires_at.map(Timestamp::micros);
                tx.execute(
                    sql,
                    params![self.deployment, kind, id, stamp.position, stamp.revision, expiry, body],
                )?;
            }
        }
        Ok(tx.commit()?)
    }

    /// Removes the facts about these subjects that have expired before `micros`.
    pub(super) fn remove_expired(&self, subjects: &[Subject], micros: i64) -> Result<(), Failure> {
        if subjects.is_empty() {
            return Ok(());
        }
        let Some(mut connection) = self.open_existing()? else { return Ok(()) };
        let tx = connection.transaction_with_behavior(TransactionBehavior::Immediate)?;
        let sql =
            "DELETE FROM facts WHERE deployment = ?1 AND kind = ?2 AND subject = ?3 AND expires_at < ?4";
        for Subject { kind, id } in subjects {
            tx.execute(sql, params![self.deployment, kind.as_str(), id.as_bytes().as_slice(), micros])?;
        }
        Ok(tx.commit()?)
    }

    /// Renames a damaged file, in which a person may still find keys.
    pub(super) fn set_aside(&self) -> Result<(), Failure> {
        Ok(fs::rename(&self.path, self.path.with_extension("damaged"))?)
    }

    fn read(&self, connection: &Connection, subject: Subject) -> Result<Option<Fact>, Failure> {
        let sql = "SELECT position, revision, expires_at, body FROM facts \
                   WHERE deployment = ?1 AND kind = ?2 AND subject = ?3";
        let (kind, id) = (subject.kind.as_str(), subject.id.as_bytes().as_slice());
        let mut select = connection.prepare_cached(sql)?;
        let fact = select.query_row(params![self.deployment, kind, id], |row| {
            Ok(Fact {
                subject,
                stamp: Stamp { position: row.get(0)?, revision: row.get(1)? },
                expires_at: row.get::<_, Option<i64>>(2)?.map(Timestamp::from_micros),
                body: row.get(3)?,
            })
        });
        Ok(fact.optional()?)
    }

    /// SQLite would give a new file a wider mode. Its journal gets the mode of the file.
    fn create(&self) -> io::Result<()> {
        let Some(folder) = self.path.parent() else { return Ok(()) };
        fs::create_dir_all(folder)?;
        match fs::File::options().write(true).create_new(true).mode(0o600).open(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
            created => created.map(drop).and_then(|()| fs::File::open(folder)?.sync_all()),
        }
    }

    /// `None` if nothing was stored yet.
    fn open_existing(&self) -> Result<Option<Connection>, Failure> {
        if !self.path.try_exists()? {
            return Ok(None);
        }
        let connection = self.open()?;
        Ok(has_schema(&connection)?.then_some(connection))
    }

    /// Also a reader needs the right to write, to roll back a write that was interrupted.
    fn open(&self) -> Result<Connection, Failure> {
        let connection = Connection::open_with_flags(&self.path, OpenFlags::SQLITE_OPEN_READ_WRITE)?;
        connection.busy_timeout(BUSY_TIMEOUT)?;
        connection.execute_batch("PRAGMA synchronous = EXTRA; PRAGMA secure_delete = ON")?;
        Ok(connection)
    }
}

fn has_schema(connection: &Connection) -> Result<bool, Failure> {
    match connection.query_row("PRAGMA user_version", [], |row| row.get::<_, i64>(0))? {
        0 => Ok(false),
        VERSION => Ok(true),
        other => Err(Failure::Version(other)),
    }
}
