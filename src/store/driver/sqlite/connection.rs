//! A connection with what is known of its statements.
//!
//! Invariant: a statement names its columns, so their names depend on nothing but its text.

use std::collections::HashMap;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use rusqlite::{Connection, Statement};

/// Prepared statements, and names of columns, kept by a connection.
pub(super) const STATEMENTS: usize = 256;

/// An open connection.
#[derive(Debug)]
pub(super) struct Desk {
    pub(super) connection: Connection,
    pub(super) columns: Columns,
}

impl From<Connection> for Desk {
    fn from(connection: Connection) -> Self {
        Self { connection, columns: Columns::default() }
    }
}

impl Deref for Desk {
    type Target = Connection;

    fn deref(&self) -> &Connection {
        &self.connection
    }
}

impl DerefMut for Desk {
    fn deref_mut(&mut self) -> &mut Connection {
        &mut self.connection
    }
}

/// Names of the columns of statements, by their text.
#[derive(Debug, Default)]
pub(super) struct Columns(HashMap<String, Arc<[String]>>);

impl Columns {
    /// Those of a statement with this text.
    pub(super) fn of(&mut self, sql: &str, statement: &Statement<'_>) -> Arc<[String]> {
        if let Some(known) = self.0.get(sql) {
            return Arc::clone(known);
        }
        let names: Arc<[String]> = statement.column_names().map(str::to_owned).collect();
        if self.0.len() < STATEMENTS {
            self.0.insert(sql.to_owned(), Arc::clone(&names));
        }
        names
    }
}
