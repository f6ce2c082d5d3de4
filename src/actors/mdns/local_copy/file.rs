//! The SQLite file `zones.db`. All functions block.
//!
//! It has a rollback journal instead of a WAL, so that reading it needs no room on the disk and creates no file.
//!
//! Invariant: each write is one durable transaction.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::ids::ZoneId;
use ordain_domain::pool::visibility::PoolSummary;
use ordain_domain::service::problems::local_copy::Unserved;
use ordain_domain::time::Timestamp;
use ordain_runtime::system::disk_space;
use rusqlite::{Connection, ErrorCode, OpenFlags, OptionalExtension as _, Params, Transaction, params};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use super::row::{self, Header, Row};
use crate::dns::zone::ZoneData;

pub(crate) const FILE_NAME: &str = "zones.db";
/// Raise this with any change of the tables or of their values. A file of another format is rebuilt.
const FORMAT: i32 = 2;
const SCHEMA: &str = "CREATE TABLE parts (name TEXT PRIMARY KEY, value BLOB NOT NULL); \
    CREATE TABLE zones (id BLOB PRIMARY KEY, name_key TEXT NOT NULL, signed_until INTEGER, header BLOB NOT NULL, \
        sets BLOB NOT NULL); \
    CREATE TABLE comments (id BLOB PRIMARY KEY, value BLOB NOT NULL) WITHOUT ROWID; \
    CREATE TABLE expiries (id BLOB PRIMARY KEY, at INTEGER NOT NULL) WITHOUT ROWID;";
/// Created after the first fill, which they would slow down severalfold.
const INDEXES: &str = "CREATE INDEX IF NOT EXISTS zones_name ON zones (name_key); \
    CREATE INDEX IF NOT EXISTS zones_signed ON zones (signed_until) WHERE signed_until IS NOT NULL;";
/// The copy leaves this many bytes, or a twentieth of a small disk, to the coordinator.
const SPARED_SPACE: u64 = 32 << 20;

#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub(crate) enum CopyError {
    /// Only a new file helps.
    #[error("{0}")]
    Invalid(String),
    /// The disk, a permission or another process is in the way.
    #[error("{0}")]
    Unavailable(String),
}

impl From<rusqlite::Error> for CopyError {
    fn from(error: rusqlite::Error) -> Self {
        match error.sqlite_error_code() {
            None | Some(ErrorCode::DatabaseCorrupt | ErrorCode::NotADatabase | ErrorCode::Unknown) => {
                Self::Invalid(error.to_string())
            }
            Some(_) => Self::Unavailable(error.to_string()),
        }
    }
}

impl From<io::Error> for CopyError {
    fn from(error: io::Error) -> Self {
        Self::Unavailable(error.to_string())
    }
}

fn damaged() -> CopyError {
    CopyError::Invalid(String::from("a checksum is wrong"))
}

/// What a name server needs beside the zones and keys.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct State {
    /// The database's id.
    pub(super) deployment: String,
    pub(super) pools: Vec<PoolSummary>,
    /// The addresses of each pool's built-in name servers.
    pub(super) servers: Vec<BTreeSet<HostPort>>,
    /// `None` until the file has every zone. It is not served before that.
    pub(super) confirmed: Option<Confirmed>,
}

/// The last moment at which the file had every change of the database.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Confirmed {
    /// By this host's clock.
    pub(super) at: Timestamp,
    pub(super) heartbeat: Option<Timestamp>,
    /// The pools' rounds of checks, which a restore changes.
    pub(super) rounds: Vec<i64>,
}

#[derive(Debug)]
pub(super) struct CopyFile {
    connection: Connection,
    folder: PathBuf,
}

impl CopyFile {
    /// Returns `None` if the folder has no copy.
    pub(super) fn open(folder: &Path) -> Result<Option<Self>, CopyError> {
        if !folder.join(FILE_NAME).try_exists()? {
            return Ok(None);
        }
        let file = Self::connect(folder)?;
        match file.connection.pragma_query_value(None, "user_version", |row| row.get(0))? {
            FORMAT => Ok(Some(file)),
            // The process has ended before the first transaction.
            0 if folder.join(FILE_NAME).metadata()?.len() == 0 => Ok(None),
            other => Err(CopyError::Invalid(format!("its format {other} is unknown to this release"))),
        }
    }

    /// Replaces the folder's copy by an empty one. The old file is kept, because it may be the last trace of its zones.
    pub(super) fn create(folder: &Path) -> Result<Self, CopyError> {
        let path = folder.join(FILE_NAME);
        std::fs::create_dir_all(folder)?;
        if path.metadata().is_ok_and(|file| file.len() > 0) {
            std::fs::rename(&path, folder.join(format!("{FILE_NAME}.former")))?;
        }
        match std::fs::remove_file(folder.join(format!("{FILE_NAME}-journal"))) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error.into()),
            _ => {}
        }
        std::fs::File::options().write(true).create(true).truncate(true).mode(0o600).open(path)?;
        let mut file = Self::connect(folder)?;
        file.write(|tx| {
            tx.execute_batch(SCHEMA)?;
            Ok(tx.pragma_update(None, "user_version", FORMAT)?)
        })?;
        Ok(file)
    }

    fn connect(folder: &Path) -> Result<Self, CopyError> {
        let flags = OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_NO_MUTEX;
        let connection = Connection::open_with_flags(folder.join(FILE_NAME), flags)?;
        connection.execute_batch("PRAGMA journal_mode = TRUNCATE; PRAGMA secure_delete = FAST;")?;
        Ok(Self { connection, folder: folder.to_owned() })
    }

    /// Lets commits return before they are on the disk.
    pub(super) fn skip_syncs(&self) -> Result<(), CopyError> {
        Ok(self.connection.pragma_update(None, "synchronous", "OFF")?)
    }

    fn write(
        &mut self,
        work: impl FnOnce(&Transaction<'_>) -> Result<(), CopyError>,
    ) -> Result<(), CopyError> {
        let disk = disk_space(&self.folder)?;
        if disk.available < SPARED_SPACE.min(disk.total / 20) {
            return Err(CopyError::Unavailable(String::from("its disk is full")));
        }
        let tx = self.connection.transaction()?;
        work(&tx)?;
        Ok(tx.commit()?)
    }

    pub(super) fn state(&self) -> Result<State, CopyError> {
        Ok(self.part("state")?.unwrap_or_default())
    }

    pub(super) fn put_state(&mut self, state: &State) -> Result<(), CopyError> {
        self.write(|tx| {
            if state.confirmed.is_some() {
                tx.execute_batch(INDEXES)?;
            }
            put_part(tx, "state", state)
        })
    }

    /// The TSIG keys, as the vault has sealed them.
    pub(super) fn keys(&self) -> Result<Option<String>, CopyError> {
        self.part("keys")
    }

    pub(super) fn put_keys(&mut self, sealed: &str) -> Result<(), CopyError> {
        self.write(|tx| put_part(tx, "keys", &sealed))
    }

    fn part<T: DeserializeOwned>(&self, name: &str) -> Result<Option<T>, CopyError> {
        let sql = "SELECT value FROM parts WHERE name = ?1";
        let stored: Option<Vec<u8>> = self.connection.query_row(sql, [name], |row| row.get(0)).optional()?;
        let decode = |stored: Vec<u8>| serde_json::from_slice(row::verified(&stored)?).ok();
        stored.map(|stored| decode(stored).ok_or_else(damaged)).transpose()
    }

    /// When each secondary zone expires.
    pub(super) fn expiries(&self) -> Result<BTreeMap<ZoneId, Timestamp>, CopyError> {
        let mut statement = self.connection.prepare("SELECT id, at FROM expiries")?;
        let rows = statement.query_map([], |row| {
            Ok((uuid::Uuid::from_bytes(row.get(0)?).into(), Timestamp::from_micros(row.get(1)?)))
        })?;
        Ok(rows.collect::<Result<_, _>>()?)
    }

    /// `None` says that a zone is no secondary zone any more.
    pub(super) fn put_expiries(&mut self, changes: &[(ZoneId, Option<Timestamp>)]) -> Result<(), CopyError> {
        self.write(|tx| {
            let mut put = tx.prepare_cached("REPLACE INTO expiries VALUES (?1, ?2)")?;
            let mut delete = tx.prepare_cached("DELETE FROM expiries WHERE id = ?1")?;
            for (id, at) in changes {
                match at {
                    Some(at) => put.execute(params![key(*id), at.micros()])?,
                    None => delete.execute([key(*id)])?,
                };
            }
            Ok(())
        })
    }

    /// The lines that end a zone's file. Damaged ones are left out, so that the records can still be saved.
    pub(super) fn comments(&self, id: ZoneId) -> Result<String, CopyError> {
        let mut statement = self.connection.prepare_cached("SELECT value FROM comments WHERE id = ?1")?;
        let stored: Option<Vec<u8>> = statement.query_row([key(id)], |row| row.get(0)).optional()?;
        let text = stored.as_deref().and_then(row::verified).unwrap_or_default();
        Ok(String::from_utf8_lossy(text).into_owned())
    }

    /// Writes only those that differ, and whose zones are in the file.
    pub(super) fn put_comments(&mut self, zones: &BTreeMap<ZoneId, Unserved>) -> Result<(), CopyError> {
        self.write(|tx| {
            let mut put = tx.prepare_cached(
                "INSERT INTO comments SELECT id, ?2 FROM zones WHERE id = ?1 \
                 ON CONFLICT (id) DO UPDATE SET value = excluded.value WHERE value <> excluded.value",
            )?;
            for (id, zone) in zones {
                put.execute(params![key(*id), row::with_checksum(zone.comments().into_bytes())])?;
            }
            Ok(())
        })
    }

    /// When the first signature of a primary zone expires. Those of secondary zones are their masters' concern.
    pub(super) fn first_signature_expiry(&self) -> Result<Option<i64>, CopyError> {
        let sql = "SELECT signed_until FROM zones WHERE signed_until IS NOT NULL \
                   AND id NOT IN (SELECT id FROM expiries) ORDER BY signed_until LIMIT 1";
        Ok(self.connection.query_row(sql, [], |row| row.get(0)).optional()?)
    }

    pub(super) fn header(&self, id: ZoneId) -> Result<Option<Header>, CopyError> {
        let header = self.headers("SELECT header FROM zones WHERE id = ?1", [key(id)])?.pop();
        if header.as_ref().is_some_and(|header| header.entry.id != id) { Err(damaged()) } else { Ok(header) }
    }

    /// The zones of this name, in any pool.
    pub(super) fn named(&self, name: &Name) -> Result<Vec<Header>, CopyError> {
        self.headers("SELECT header FROM zones WHERE name_key = ?1", [name.key()])
    }

    /// Up to `limit` zones, in the order of their ids.
    pub(super) fn page(&self, after: Option<ZoneId>, limit: u32) -> Result<Vec<Header>, CopyError> {
        let after = after.map(|id| key(id).to_vec()).unwrap_or_default();
        self.headers("SELECT header FROM zones WHERE id > ?1 ORDER BY id LIMIT ?2", params![after, limit])
    }

    /// Like [`Self::page`], but also checks the RRsets, so that damage shows before the copy is needed.
    pub(super) fn checked_page(&self, after: Option<ZoneId>, limit: u32) -> Result<Vec<Header>, CopyError> {
        let after = after.map(|id| key(id).to_vec()).unwrap_or_default();
        self.headers(
            "SELECT header, sets FROM zones WHERE id > ?1 ORDER BY id LIMIT ?2",
            params![after, limit],
        )
    }

    /// Decodes the first column, and checks the RRsets if the query has them as a second one.
    fn headers(&self, sql: &str, params: impl Params) -> Result<Vec<Header>, CopyError> {
        let mut statement = self.connection.prepare_cached(sql)?;
        let has_sets = statement.column_count() > 1;
        let mut rows = statement.query(params)?;
        let mut found = Vec::new();
        while let Some(row) = rows.next()? {
            let header = Header::decode(blob(row, 0)?).ok_or_else(damaged)?;
            if has_sets && !header.fits(blob(row, 1)?) {
                return Err(damaged());
            }
            found.push(header);
        }
        Ok(found)
    }

    /// Returns `None` if the file lacks the zone, or has it as missing.
    pub(super) fn zone(&self, id: ZoneId, only_soa: bool) -> Result<Option<ZoneData>, CopyError> {
        let mut statement = self.connection.prepare_cached("SELECT header, sets FROM zones WHERE id = ?1")?;
        let mut rows = statement.query([key(id)])?;
        let Some(row) = rows.next()? else { return Ok(None) };
        let header =
            Header::decode(blob(row, 0)?).filter(|header| header.entry.id == id).ok_or_else(damaged)?;
        if header.entry.is_missing {
            return Ok(None);
        }
        header.zone(blob(row, 1)?, only_soa).map(Some).ok_or_else(damaged)
    }

    pub(super) fn put_zones(&mut self, rows: &[Row], removed: &[ZoneId]) -> Result<(), CopyError> {
        if rows.is_empty() && removed.is_empty() {
            return Ok(());
        }
        self.write(|tx| {
            // An update leaves the index of names alone, which REPLACE would not.
            let mut update = tx.prepare_cached(
                "UPDATE zones SET signed_until = ?3, header = ?4, sets = ?5 WHERE id = ?1 AND name_key = ?2",
            )?;
            let mut insert = tx.prepare_cached("REPLACE INTO zones VALUES (?1, ?2, ?3, ?4, ?5)")?;
            for Row { header, sets, signed_until } in rows {
                let encoded = header.encode().ok_or_else(damaged)?;
                let values =
                    params![key(header.entry.id), header.entry.name.key(), signed_until, encoded, sets];
                if update.execute(values)? == 0 {
                    insert.execute(values)?;
                }
            }
            let mut delete = tx.prepare_cached("DELETE FROM zones WHERE id = ?1")?;
            let mut delete_comments = tx.prepare_cached("DELETE FROM comments WHERE id = ?1")?;
            for id in removed {
                delete.execute([key(*id)])?;
                delete_comments.execute([key(*id)])?;
            }
            Ok(())
        })
    }
}

fn put_part(tx: &Transaction<'_>, name: &str, value: &impl Serialize) -> Result<(), CopyError> {
    let stored = row::with_checksum(serde_json::to_vec(value).map_err(io::Error::from)?);
    tx.execute("REPLACE INTO parts VALUES (?1, ?2)", params![name, stored])?;
    Ok(())
}

fn blob<'r>(row: &'r rusqlite::Row<'_>, column: usize) -> Result<&'r [u8], CopyError> {
    row.get_ref(column)?.as_blob().map_err(|_| damaged())
}

const fn key(id: ZoneId) -> [u8; 16] {
    id.uuid().into_bytes()
}
