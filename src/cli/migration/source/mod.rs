//! The connection to Designate's database.
//!
//! Invariants:
//! - All queries share one REPEATABLE READ snapshot, and the server refuses writes in it.
//! - Queries name their columns, and take values only as parameters.
//! - Every wait for the server has a time limit.

mod login;
mod row;
mod schema;
mod tls;
pub(super) mod url;

use std::sync::Arc;
use std::time::Duration;

use mysql_async::prelude::Queryable as _;
use mysql_async::{BinaryProtocol, Conn, Params, QueryResult};
use tokio::time::timeout;

pub(super) use self::row::SourceRow;
use self::schema::Schema;
use self::url::SourceUrl;
use super::MigrationError;
use super::findings::Findings;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(30);
/// For one row. The first may have to wait until the server has sorted a large zone.
const ROW_TIMEOUT: Duration = Duration::from_secs(1800);
const SESSION: [&str; 4] = [
    "SET NAMES utf8mb4",
    // The connection is idle, possibly in the middle of a result, while name servers or the target are slow.
    "SET SESSION net_write_timeout = 86400, wait_timeout = 86400",
    "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ",
    "START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY",
];

pub(super) struct Source {
    connection: Conn,
    pub(super) schema: Schema,
}

pub(super) fn unreadable(reason: impl Into<String>) -> MigrationError {
    MigrationError::Source { reason: reason.into() }
}

async fn limited<T>(
    what: &str,
    limit: Duration,
    work: impl Future<Output = mysql_async::Result<T>>,
) -> Result<T, MigrationError> {
    match timeout(limit, work).await {
        Ok(Ok(value)) => Ok(value),
        Ok(Err(mysql_async::Error::Server(error))) => Err(unreadable(format!("{what}: {}", error.message))),
        Ok(Err(error)) => Err(unreadable(format!("{what}: {error}"))),
        Err(_) => Err(unreadable(format!("{what}: no response within {} s", limit.as_secs()))),
    }
}

impl Source {
    /// Connects, takes the snapshot and checks the schema.
    pub(super) async fn open(url: &SourceUrl, findings: &Findings<'_>) -> Result<Self, MigrationError> {
        let (what, limit) = (format!("{url:?}"), url.connect_timeout.unwrap_or(CONNECT_TIMEOUT));
        let connected = timeout(limit, login::connect(url, findings)).await;
        let connected =
            connected.unwrap_or_else(|_| Err(format!("no response within {} s", limit.as_secs())));
        let mut connection = connected.map_err(|problem| unreadable(format!("{what}: {problem}")))?;
        for statement in SESSION {
            limited(&what, CONNECT_TIMEOUT, connection.query_drop(statement)).await?;
        }
        let mut source = Self { connection, schema: Schema::default() };
        source.schema = Schema::read(&mut source, findings).await?;
        Ok(source)
    }

    /// Starts a query. `table` is for error messages.
    pub(super) async fn stream(
        &mut self,
        table: &'static str,
        sql: &str,
        parameters: &[&str],
    ) -> Result<Rows<'_>, MigrationError> {
        let parameters = Params::from(parameters.to_vec());
        let result =
            limited(table, ROW_TIMEOUT, self.connection.exec_iter(sql.to_owned(), parameters)).await?;
        let columns = result.columns_ref().iter().map(|column| column.name_str().into_owned()).collect();
        Ok(Rows { table, columns, result })
    }

    /// Returns all rows of a small result.
    pub(super) async fn all(
        &mut self,
        table: &'static str,
        sql: &str,
    ) -> Result<Vec<SourceRow>, MigrationError> {
        self.stream(table, sql, &[]).await?.collect().await
    }

    pub(super) async fn close(self) {
        // Everything is read, so a failure to disconnect changes nothing.
        drop(timeout(CONNECT_TIMEOUT, self.connection.disconnect()).await);
    }
}

/// A result that is read row by row.
pub(super) struct Rows<'a> {
    table: &'static str,
    columns: Arc<[String]>,
    result: QueryResult<'a, 'static, BinaryProtocol>,
}

impl Rows<'_> {
    pub(super) async fn next(&mut self) -> Result<Option<SourceRow>, MigrationError> {
        let row = limited(self.table, ROW_TIMEOUT, self.result.next()).await?;
        row.map(|row| SourceRow::new(self.table, &self.columns, row)).transpose()
    }

    pub(super) async fn collect(mut self) -> Result<Vec<SourceRow>, MigrationError> {
        let mut rows = Vec::new();
        while let Some(row) = self.next().await? {
            rows.push(row);
        }
        Ok(rows)
    }
}
