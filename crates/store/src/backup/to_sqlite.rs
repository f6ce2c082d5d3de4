//! Loads a backup of PostgreSQL into a SQLite file, so that a drill needs no database server.
//!
//! Invariant: no trigger runs during the load, because the backup has the rows that the triggers have written.

use std::error::Error;
use std::path::Path;

use bytes::Buf as _;
use rusqlite::types::Value;
use rusqlite::{Connection, params_from_iter};

use super::BackupFailure;
use super::dump::{Dump, Table, damaged, quoted};
use crate::migrate;

/// A signature, flags and the length of an extension begin each table.
const HEADER_BYTES: usize = 19;

impl Dump {
    /// Creates the database `file`, with the backup's schema version.
    pub fn write_sqlite(&self, file: &Path) -> Result<(), BackupFailure> {
        let mut database = Connection::open(file)?;
        migrate::sqlite_up_to(&mut database, self.version)?;
        database.execute_batch(
            "PRAGMA foreign_keys = OFF; PRAGMA synchronous = OFF; PRAGMA cache_size = -65536; BEGIN",
        )?;
        let sql = "SELECT type, name, sql FROM sqlite_master WHERE type = 'trigger' \
                   OR (type = 'index' AND sql IS NOT NULL) ORDER BY rowid";
        let later: Vec<(String, String, String)> =
            database.prepare(sql)?.query_map([], |row| row.try_into())?.collect::<Result<_, _>>()?;
        for (kind, name, _) in &later {
            database.execute_batch(&format!("DROP {kind} {}", quoted(name)))?;
        }
        for name in migrate::table_names(self.version)? {
            self.load(self.table(&name)?, &database)?;
        }
        for (_, _, definition) in &later {
            database.execute_batch(definition)?;
        }
        Ok(database.execute_batch("COMMIT")?)
    }

    fn load(&self, table: &Table, database: &Connection) -> Result<(), BackupFailure> {
        let places = vec!["?"; table.columns.len()].join(", ");
        // PostgreSQL's `record_keys` may have a row twice.
        let sql = format!("INSERT INTO {} VALUES ({places}) ON CONFLICT DO NOTHING", table.with_columns());
        let mut insert = database.prepare(&sql)?;
        for (number, chunk) in self.chunks(table).enumerate() {
            let chunk = chunk?;
            let mut rest = chunk.get(if number == 0 { HEADER_BYTES } else { 0 }..).unwrap_or_default();
            let invalid = |error: Box<dyn Error>| damaged(&format!("the table {}", table.name), &error);
            while let Some(row) = next_row(&mut rest, table).map_err(invalid)? {
                insert.execute(params_from_iter(row))?;
            }
        }
        Ok(())
    }
}

/// Reads a row of a binary `COPY`. A negative count ends the table, and a negative length stands for NULL.
fn next_row(rest: &mut &[u8], table: &Table) -> Result<Option<Vec<Value>>, Box<dyn Error>> {
    if rest.is_empty() || rest.try_get_i16()? < 0 {
        return Ok(None);
    }
    let mut row = Vec::new();
    for column in &table.columns {
        let Ok(length) = usize::try_from(rest.try_get_i32()?) else {
            row.push(Value::Null);
            continue;
        };
        let mut field = rest.split_off(..length).ok_or("a row is cut short")?;
        row.push(match column.kind.as_str() {
            "bigint" => field.try_get_i64()?.into(),
            "integer" => field.try_get_i32()?.into(),
            "boolean" => field.try_get_u8()?.into(),
            "text" => Value::Text(String::from_utf8(field.to_vec())?),
            _ => Value::Blob(field.to_vec()),
        });
    }
    Ok(Some(row))
}
