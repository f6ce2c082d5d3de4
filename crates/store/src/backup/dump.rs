//! The file format of a backup of PostgreSQL. It is stored data, so every later release must read it.
//!
//! A SQLite file holds the schema version, and each table's rows as PostgreSQL's binary `COPY` writes them. The schema
//! itself is not stored: the migrations up to that version create it, on either engine and on any version of PostgreSQL.
//!
//! Invariants:
//! - The rows are cut into chunks between two rows. Each chunk is compressed with zlib, whose checksum shows damage.
//! - A table names its chunks, so one that is missing shows too.

use std::io::{self, Read as _, Write as _};
use std::ops::Range;
use std::path::{Path, PathBuf};

use flate2::Compression;
use flate2::read::ZlibDecoder;
use flate2::write::ZlibEncoder;
use rusqlite::{Connection, params};
use serde::{Deserialize, Serialize};

use super::{BackupFailure, Draft, expect_room, open};
use crate::sqlite_file::has_table;
use crate::{Store, StoreError};

pub(super) const HEAD_TABLE: &str = "postgres_dump";
const SCHEMA: &str = "BEGIN; \
    CREATE TABLE postgres_dump (schema_version INTEGER NOT NULL, database_id TEXT, tables TEXT NOT NULL); \
    CREATE TABLE postgres_chunks (number INTEGER PRIMARY KEY, data BLOB NOT NULL)";
const CHUNK_BYTES: usize = 1 << 20;

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Table {
    pub(crate) name: String,
    pub(crate) columns: Vec<Column>,
    pub(crate) chunks: Range<i64>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Column {
    pub(crate) name: String,
    /// The type, as PostgreSQL names it.
    pub(crate) kind: String,
}

impl Table {
    /// The table with its columns, as `COPY` and `INSERT` take them.
    pub(crate) fn with_columns(&self) -> String {
        let columns = Vec::from_iter(self.columns.iter().map(|column| quoted(&column.name)));
        format!("{} ({})", quoted(&self.name), columns.join(", "))
    }
}

/// A name as an SQL identifier.
pub(crate) fn quoted(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

pub(crate) struct Writer {
    file: Connection,
    path: PathBuf,
    rows: Vec<u8>,
    next_chunk: i64,
    tables: Vec<Table>,
}

impl Writer {
    pub(crate) fn new(draft: &Draft) -> Result<Self, BackupFailure> {
        let file = draft.connect()?;
        file.execute_batch(SCHEMA)?;
        Ok(Self { file, path: draft.path().to_owned(), rows: Vec::new(), next_chunk: 0, tables: Vec::new() })
    }

    pub(crate) fn add_row(&mut self, row: &[u8]) -> Result<(), BackupFailure> {
        self.rows.extend_from_slice(row);
        if self.rows.len() >= CHUNK_BYTES { self.write_chunk() } else { Ok(()) }
    }

    /// Says that the rows since the previous call are those of `table`.
    pub(crate) fn end_table(&mut self, table: Table) -> Result<(), BackupFailure> {
        self.write_chunk()?;
        let first = self.tables.last().map_or(0, |previous| previous.chunks.end);
        self.tables.push(Table { chunks: first..self.next_chunk, ..table });
        Ok(())
    }

    fn write_chunk(&mut self) -> Result<(), BackupFailure> {
        let mut encoder = ZlibEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(&self.rows)?;
        let data = encoder.finish()?;
        expect_room(&self.path, data.len() as u64)?;
        self.file.execute("INSERT INTO postgres_chunks VALUES (?1, ?2)", params![self.next_chunk, data])?;
        self.next_chunk += 1;
        self.rows.clear();
        Ok(())
    }

    pub(crate) fn finish(self, version: u32, database_id: Option<&str>) -> Result<(), BackupFailure> {
        let tables = serde_json::to_string(&self.tables).map_err(io::Error::other)?;
        self.file.execute(
            "INSERT INTO postgres_dump VALUES (?1, ?2, ?3)",
            params![version, database_id, tables],
        )?;
        Ok(self.file.execute_batch("COMMIT")?)
    }
}

/// An open backup of PostgreSQL.
#[derive(Debug)]
pub struct Dump {
    file: Connection,
    pub version: u32,
    pub database_id: Option<String>,
    tables: Vec<Table>,
}

impl Dump {
    /// Returns `None` for another SQLite file, such as a backup of SQLite. Fails for a backup of a later release.
    pub fn open(path: &Path) -> Result<Option<Self>, BackupFailure> {
        let file = open(&std::path::absolute(path)?)?;
        if !has_table(&file, HEAD_TABLE)? {
            return Ok(None);
        }
        let sql = "SELECT schema_version, database_id, tables FROM postgres_dump";
        let (version, database_id, tables): (u32, _, String) =
            file.query_row(sql, [], |row| row.try_into())?;
        let supported = Store::latest_version();
        if version > supported {
            let reason = format!("schema version {version} is newer than the supported version {supported}");
            return Err(StoreError::Migration { reason }.into());
        }
        let tables = serde_json::from_str(&tables).map_err(|error| damaged("its list of tables", &error))?;
        Ok(Some(Self { file, version, database_id, tables }))
    }

    /// The table of this name, which the schema of the dump's version has.
    pub(crate) fn table(&self, name: &str) -> io::Result<&Table> {
        let found = self.tables.iter().find(|table| table.name == name);
        found.ok_or_else(|| damaged(&format!("the table {name}"), &"it is missing"))
    }

    /// The rows of a table, in chunks.
    pub(crate) fn chunks<'a>(&'a self, table: &'a Table) -> impl Iterator<Item = io::Result<Vec<u8>>> + 'a {
        let read = |number: i64| {
            let sql = "SELECT data FROM postgres_chunks WHERE number = ?1";
            let data: Vec<u8> = self.file.query_row(sql, [number], |row| row.get(0))?;
            let mut rows = Vec::new();
            ZlibDecoder::new(data.as_slice()).read_to_end(&mut rows)?;
            Ok::<_, BackupFailure>(rows)
        };
        let part = format!("the table {}", table.name);
        table.chunks.clone().map(move |number| read(number).map_err(|error| damaged(&part, &error)))
    }
}

pub(super) fn damaged(part: &str, cause: &dyn std::fmt::Display) -> io::Error {
    io::Error::other(format!("it is damaged in {part}: {cause}"))
}
