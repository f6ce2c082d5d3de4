//! A SQLite connection with a cache of column names.
//!
//! Invariants: statements list their columns explicitly, so column names depend only on the SQL text.

use std::collections::HashMap;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use rusqlite::{Connection, Statement};

/// Capacity of a connection's prepared statement cache and column name cache.
pub(super) const STATEMENT_CACHE_SIZE: usize = 256;

#[derive(Debug)]
pub(super) struct CachedConnection {
    pub(super) connection: Connection,
    pub(super) columns: Columns,
}

impl From<Connection> for CachedConnection {
    fn from(connection: Connection) -> Self {
        Self { connection, columns: Columns::default() }
    }
}

impl Deref for CachedConnection {
    type Target = Connection;

    fn deref(&self) -> &Connection {
        &self.connection
    }
}

impl DerefMut for CachedConnection {
    fn deref_mut(&mut self) -> &mut Connection {
        &mut self.connection
    }
}

/// Column names, keyed by SQL text.
#[derive(Debug, Default)]
pub(super) struct Columns(HashMap<String, Arc<[String]>>);

impl Columns {
    /// Returns the statement's column names, cached if there is room.
    pub(super) fn of(&mut self, sql: &str, statement: &Statement<'_>) -> Arc<[String]> {
        if let Some(known) = self.0.get(sql) {
            return Arc::clone(known);
        }
        #[allow(clippy::useless_conversion, reason = "older versions of rusqlite return a Vec")]
        let names: Arc<[String]> = statement.column_names().into_iter().map(str::to_owned).collect();
        if self.0.len() < STATEMENT_CACHE_SIZE {
            self.0.insert(sql.to_owned(), Arc::clone(&names));
        }
        names
    }
}
