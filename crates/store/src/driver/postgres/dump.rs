//! Reads all tables into a backup, from one snapshot.
//!
//! Invariant: the tables are locked against a migration or a restore before the snapshot is taken. Writers go on.

use std::pin::pin;

use futures::TryStreamExt as _;
use tokio_postgres::Client;
use tokio_postgres::types::ToSql;
use tokio_util::task::AbortOnDropHandle;

use super::{PostgresDriver, failure};
use crate::backup::dump::{Column, Table, Writer, quoted};
use crate::backup::{BackupFailure, Draft};
use crate::error::StoreError;
use crate::migrate;

/// Lists the readable tables in the schema that has the migration history. A table with another owner counts too.
const TABLES: &str = "SELECT t.relname::text FROM pg_class t JOIN pg_class h ON h.relnamespace = t.relnamespace \
    WHERE h.oid = to_regclass('refinery_schema_history') AND t.relkind = 'r' AND t.oid <> h.oid \
    AND has_table_privilege(t.oid, 'SELECT') ORDER BY 1";
const COLUMNS: &str = "SELECT attname::text, format_type(atttypid, NULL) FROM pg_attribute \
    WHERE attrelid = to_regclass($1) AND attnum > 0 AND NOT attisdropped AND attgenerated = '' ORDER BY attnum";
/// Statements take as long as their tables need. The server still ends the session of a process that has died or hangs,
/// which frees its locks.
const LONG_SESSION: &str = "SET statement_timeout = 0; SET lock_timeout = '1min'; \
    SET idle_in_transaction_session_timeout = '10min'; SET tcp_user_timeout = '10min'";

/// A connection outside the pool, for work on whole tables.
#[derive(Debug)]
pub(super) struct Session {
    pub(super) client: Client,
    _task: AbortOnDropHandle<()>,
}

impl PostgresDriver {
    pub(crate) async fn dump(&self, draft: &Draft) -> Result<(), BackupFailure> {
        let session = self.session().await?;
        let tables = session.tables().await?;
        session.run("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY").await?;
        session.lock(&tables, "ACCESS SHARE").await?;
        session.dump(draft).await
    }

    pub(super) async fn session(&self) -> Result<Session, StoreError> {
        self.check_pooler().await?;
        let (client, task) = self.connector.open().await?;
        let session = Session { client, _task: task };
        session.run(LONG_SESSION).await?;
        Ok(session)
    }
}

impl Session {
    pub(super) async fn run(&self, sql: &str) -> Result<(), StoreError> {
        self.client.batch_execute(sql).await.map_err(|error| failure(&error))
    }

    /// Returns the first column of a query.
    pub(super) async fn texts(
        &self,
        sql: &str,
        args: &[&(dyn ToSql + Sync)],
    ) -> Result<Vec<String>, StoreError> {
        let rows = self.client.query(sql, args).await;
        rows.and_then(|rows| rows.iter().map(|row| row.try_get(0)).collect()).map_err(|error| failure(&error))
    }

    pub(super) async fn tables(&self) -> Result<Vec<String>, StoreError> {
        self.texts(TABLES, &[]).await
    }

    pub(super) async fn lock(&self, tables: &[String], mode: &str) -> Result<(), StoreError> {
        if tables.is_empty() {
            return Ok(());
        }
        let list = Vec::from_iter(tables.iter().map(|name| quoted(name))).join(", ");
        self.run(&format!("LOCK TABLE {list} IN {mode} MODE")).await
    }

    /// The session's transaction must see one state of the database: by its snapshot, or by locks against writers.
    pub(super) async fn dump(&self, draft: &Draft) -> Result<(), BackupFailure> {
        let Some(version) = migrate::postgres_version(&self.client).await? else {
            return Err(StoreError::Unavailable { reason: String::from("it is empty") }.into());
        };
        let tables = self.tables().await?;
        // Such a backup could not be restored, and would displace those that can.
        if let Some(name) = migrate::table_names(version)?.into_iter().find(|name| !tables.contains(name)) {
            let reason = format!("its table {name} is missing, or the role may not read it");
            return Err(StoreError::Unavailable { reason }.into());
        }
        let mut writer = Writer::new(draft)?;
        let mut database_id = None;
        for name in tables {
            if name == "deployment" {
                database_id = self.texts("SELECT database_id FROM deployment", &[]).await?.pop();
            }
            let table = Table { columns: self.columns(&name).await?, name, chunks: 0..0 };
            let copy = format!("COPY {} TO STDOUT (FORMAT binary)", table.with_columns());
            let mut rows = pin!(self.client.copy_out(&copy).await.map_err(|error| failure(&error))?);
            while let Some(row) = rows.try_next().await.map_err(|error| failure(&error))? {
                writer.add_row(&row)?;
            }
            writer.end_table(table)?;
        }
        writer.finish(version, database_id.as_deref())
    }

    async fn columns(&self, table: &str) -> Result<Vec<Column>, StoreError> {
        let read = |row: &tokio_postgres::Row| Ok(Column { name: row.try_get(0)?, kind: row.try_get(1)? });
        let rows = self.client.query(COLUMNS, &[&quoted(table)]).await;
        rows.and_then(|rows| rows.iter().map(read).collect()).map_err(|error| failure(&error))
    }
}
