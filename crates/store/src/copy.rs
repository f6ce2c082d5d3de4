//! Copies the rows of a SQLite database into another database with the same schema version.
//!
//! Invariants:
//! - Tables, columns and their order come from the schemas, so a new migration needs no change here.
//! - Tables that triggers derive from others are not copied. The target's triggers fill them.
//! - Encrypted secrets are copied as they are stored.

use std::collections::BTreeSet;

use super::driver::{Dialect, Tx};
use super::error::StoreError;
use super::row::Row;
use super::sql::Query;
use super::value::{Value, args};

const DERIVED_TABLES: [&str; 3] = ["list_counts", "record_keys", "record_targets"];
const ROWS_PER_PAGE: usize = 4096;
/// For tables with a BLOB column, whose values have up to 1 MiB.
const LARGE_ROWS_PER_PAGE: usize = 16;

/// A table of the source. Its names are leaked, because [`Tx::insert_all`] takes static ones: a few KiB per copy.
#[derive(Debug)]
pub struct Table {
    pub name: &'static str,
    columns: &'static [&'static str],
    /// The primary key, or `rowid`.
    key: Vec<String>,
    parents: BTreeSet<String>,
}

/// Lists the tables of a SQLite database, each after those that it references.
pub async fn tables(source: &mut dyn Tx) -> Result<Vec<Table>, StoreError> {
    let sql = "SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT GLOB 'sqlite_*' \
               AND name <> 'refinery_schema_history' ORDER BY name";
    let mut left = Vec::new();
    for name in names(source.rows(sql, args![]).await?)? {
        if DERIVED_TABLES.contains(&name.as_str()) {
            continue;
        }
        let mut list = async |sql: &'static str| names(source.rows(sql, args![name.as_str()]).await?);
        let columns = list("SELECT name FROM pragma_table_info($1) ORDER BY cid").await?;
        let mut key = list("SELECT name FROM pragma_table_info($1) WHERE pk > 0 ORDER BY pk").await?;
        let parents = list("SELECT \"table\" AS name FROM pragma_foreign_key_list($1)").await?;
        if key.is_empty() {
            key.push(String::from("rowid"));
        }
        let parents = parents.into_iter().filter(|parent| *parent != name).collect();
        let columns: Vec<&str> = columns.into_iter().map(|column| &*column.leak()).collect();
        left.push(Table { name: name.leak(), columns: columns.leak(), key, parents });
    }
    let mut ordered: Vec<Table> = Vec::new();
    while !left.is_empty() {
        let is_listed = |name: &String| ordered.iter().any(|table| table.name == name);
        let Some(next) = left.iter().position(|table| table.parents.iter().all(is_listed)) else {
            return Err(StoreError::Migration { reason: String::from("the foreign keys form a cycle") });
        };
        ordered.push(left.remove(next));
    }
    Ok(ordered)
}

fn names(rows: Vec<Row>) -> Result<Vec<String>, StoreError> {
    rows.into_iter().map(|mut row| row.text("name")).collect()
}

impl Table {
    /// True if `tx`, the source or the target, has no row in this table.
    pub async fn is_empty_in(&self, tx: &mut dyn Tx) -> Result<bool, StoreError> {
        Ok(tx.row(format!("SELECT 1 AS n FROM {} LIMIT 1", self.name), args![]).await?.is_none())
    }

    /// Deletes this table's rows in the target.
    pub async fn clear(&self, target: &mut dyn Tx) -> Result<(), StoreError> {
        target.run(format!("DELETE FROM {}", self.name), args![]).await.map(drop)
    }

    /// Copies all rows and returns their number.
    pub async fn copy(&self, source: &mut dyn Tx, target: &mut dyn Tx) -> Result<u64, StoreError> {
        let types = self.target_types(target).await?;
        let has_blobs = types.iter().any(|kind| kind == "bytea");
        let limit = if has_blobs { LARGE_ROWS_PER_PAGE } else { ROWS_PER_PAGE };
        let (columns, key) = (self.columns.join(", "), self.key.join(", "));
        let aliases: Vec<String> =
            self.key.iter().map(|column| format!("{column} AS cursor_{column}")).collect();
        let select = format!("SELECT {columns}, {} FROM {}", aliases.join(", "), self.name);
        let (mut after, mut copied) = (Vec::new(), 0);
        loop {
            let mut query = Query::new(&select);
            if !after.is_empty() {
                query.push(&format!(" WHERE ({key}) > ")).bind_list(after);
            }
            query.push(&format!(" ORDER BY {key} LIMIT {limit}"));
            let mut page = source.rows(query.sql, query.args).await?;
            let Some(last) = page.last_mut() else { break };
            after = self
                .key
                .iter()
                .map(|column| last.value(&format!("cursor_{column}")))
                .collect::<Result<_, _>>()?;
            let convert = |mut row: Row| {
                self.columns.iter().zip(&types).map(|(column, kind)| take(&mut row, column, kind)).collect()
            };
            let rows: Vec<Vec<Value>> = page.into_iter().map(convert).collect::<Result<_, _>>()?;
            copied += rows.len() as u64;
            target.insert_all(self.name, self.columns, rows).await?;
        }
        self.advance_sequences(target).await?;
        Ok(copied)
    }

    /// The PostgreSQL type of each column. SQLite needs no conversion, so its types are empty.
    async fn target_types(&self, target: &mut dyn Tx) -> Result<Vec<String>, StoreError> {
        let mut types = vec![String::new(); self.columns.len()];
        if target.dialect() == Dialect::Postgres {
            let sql = "SELECT attname::text AS name, format_type(atttypid, NULL) AS kind FROM pg_attribute \
                       WHERE attrelid = to_regclass($1) AND attnum > 0 AND NOT attisdropped";
            for mut row in target.rows(sql, args![self.name]).await? {
                let name = row.text("name")?;
                if let Some((_, kind)) =
                    self.columns.iter().zip(&mut types).find(|(column, _)| **column == name)
                {
                    *kind = row.text("kind")?;
                }
            }
        }
        Ok(types)
    }

    /// Makes PostgreSQL generate ids above the copied ones.
    async fn advance_sequences(&self, target: &mut dyn Tx) -> Result<(), StoreError> {
        if target.dialect() == Dialect::Postgres {
            let sql = "SELECT attname::text AS name FROM pg_attribute WHERE attrelid = to_regclass($1) \
                       AND attidentity <> ''";
            for column in names(target.rows(sql, args![self.name]).await?)? {
                let sql = format!(
                    "SELECT setval(pg_get_serial_sequence($1, $2), MAX({column})) FROM {}",
                    self.name
                );
                target.rows(sql, args![self.name, column]).await?;
            }
        }
        Ok(())
    }
}

/// Takes a value, converting SQLite's storage forms of UUIDs and booleans.
fn take(row: &mut Row, column: &str, kind: &str) -> Result<Value, StoreError> {
    Ok(match kind {
        _ if row.is_null(column)? => Value::Null,
        "uuid" => Value::Uuid(row.id(column)?),
        "boolean" => Value::Bool(row.bool(column)?),
        _ => row.value(column)?,
    })
}
