//! Pipelines a batch of statements, optionally followed by COMMIT.
//!
//! Responses arrive in order. After a statement fails, the server rejects the rest and commits nothing, so a
//! batch is atomic as long as all of it is sent.
//!
//! Invariants:
//! - Nothing is sent until every statement is prepared and every argument is type-checked.
//! - Row count requirements are enforced by the server.
//! - A COMMIT with an unknown outcome is reported as unknown.

use std::borrow::Cow;

use deadpool_postgres::Object;
use futures::future::{BoxFuture, join, join_all, try_join_all};
use tokio_postgres::error::SqlState;
use tokio_postgres::types::ToSql;
use tokio_postgres::{Error, SimpleQueryMessage, Statement};

use super::failure;
use crate::driver::{Mode, Must};
use crate::error::StoreError;
use crate::row::Row;
use crate::value::Value;

/// Longer statements are multi-row inserts. They are large and rarely repeat, so they are not cached.
const MAX_CACHED_SQL_LEN: usize = 8 * 1024;
/// Prepared statements cached per connection.
const STATEMENT_CACHE_SIZE: usize = 256;

/// Commits, and returns a row if there is a synchronous standby but the commit has not waited for it.
const CHECK_AND_COMMIT: &str = "SELECT 1 WHERE pg_current_xact_id_if_assigned() IS NULL \
                                AND current_setting('synchronous_standby_names') <> ''; COMMIT";
/// Commits an empty WAL record, and so waits until the standby has all earlier commits. Any role may do this.
const WAIT_FOR_STANDBY: &str = "SELECT pg_logical_emit_message(true, 'ordain', '')";

/// A statement with its arguments.
#[derive(Debug)]
pub(super) struct Step {
    sql: Cow<'static, str>,
    args: Vec<Value>,
    has_rows: bool,
    /// The error to return if the statement changes too few rows.
    otherwise: Option<StoreError>,
}

impl Step {
    /// A statement that returns rows.
    pub(super) const fn query(sql: Cow<'static, str>, args: Vec<Value>) -> Self {
        Self { sql, args, has_rows: true, otherwise: None }
    }

    /// A statement that returns the number of rows changed.
    pub(super) const fn execute(sql: Cow<'static, str>, args: Vec<Value>) -> Self {
        Self { sql, args, has_rows: false, otherwise: None }
    }

    /// A deferred statement. With `must`, it is wrapped so that changing too few rows raises a division by zero.
    pub(super) fn later(sql: Cow<'static, str>, mut args: Vec<Value>, must: Option<Must>) -> Self {
        let sql = match &must {
            Some(Must { change, .. }) => {
                // The count is an argument, so that it does not multiply the prepared statements.
                args.push(Value::from(*change));
                let count = args.len();
                format!("WITH changed AS ({sql} RETURNING 1) SELECT 1 / (count(*) / ${count}) FROM changed")
                    .into()
            }
            None => sql,
        };
        Self { sql, args, has_rows: false, otherwise: must.map(|must| must.otherwise) }
    }

    pub(super) fn only_reads(&self) -> bool {
        self.sql.starts_with("SELECT")
    }
}

/// The result of a statement.
#[derive(Debug)]
pub(super) enum StatementResult {
    Changed(u64),
    Found(Vec<tokio_postgres::Row>),
}

impl StatementResult {
    pub(super) const fn changed(&self) -> u64 {
        match self {
            Self::Changed(count) => *count,
            Self::Found(..) => 0,
        }
    }

    pub(super) fn rows(self) -> Result<Vec<Row>, Error> {
        let Self::Found(rows) = self else { return Ok(Vec::new()) };
        let Some(first) = rows.first() else { return Ok(Vec::new()) };
        let columns = first.columns().iter().map(|column| column.name().to_owned()).collect();
        rows.into_iter().map(|row| Row::read(&columns, |at| row.try_get(at))).collect()
    }
}

/// The stage at which a batch failed.
#[derive(Debug)]
pub(super) enum Failed {
    /// BEGIN failed, so there is no transaction.
    Begin(Error),
    /// Preparing failed. Nothing was sent.
    Prepare(Error),
    /// The arguments do not match the statement's parameters. Nothing was sent.
    Misfit(String),
    /// The statement at this index failed.
    Step(usize, Error),
    /// The commit outcome is unknown.
    Unsettled(Error),
    /// COMMIT failed.
    Commit(Error),
}

impl Failed {
    /// True if a writer found a read-only server. A standby rejects `BEGIN READ WRITE` as an unsupported feature.
    pub(super) fn is_read_only(&self, mode: Mode) -> bool {
        let is = |error: &Error, code| mode == Mode::Write && error.code() == Some(&code);
        match self {
            Self::Begin(error) if is(error, SqlState::FEATURE_NOT_SUPPORTED) => true,
            Self::Begin(error) | Self::Prepare(error) | Self::Step(_, error) => {
                is(error, SqlState::READ_ONLY_SQL_TRANSACTION)
            }
            Self::Misfit(_) | Self::Unsettled(_) | Self::Commit(_) => false,
        }
    }

    pub(super) fn into_store_error(self, steps: &[Step], mode: Mode) -> StoreError {
        match self {
            Self::Begin(_) if self.is_read_only(mode) => {
                StoreError::Unavailable { reason: "the server is a read-only standby".into() }
            }
            Self::Begin(error) | Self::Prepare(error) => failure::read(&error, mode),
            Self::Misfit(reason) => StoreError::Statement { reason },
            Self::Step(at, error) => {
                let otherwise = steps.get(at).and_then(|step| step.otherwise.clone());
                match otherwise {
                    Some(otherwise) if error.code() == Some(&SqlState::DIVISION_BY_ZERO) => otherwise,
                    _ => failure::read(&error, mode),
                }
            }
            Self::Unsettled(error) => {
                StoreError::Unsettled { reason: failure::read(&error, mode).to_string() }
            }
            Self::Commit(error) => match failure::read(&error, mode) {
                StoreError::Unavailable { reason } => StoreError::Unsettled { reason },
                other => other,
            },
        }
    }
}

/// A prepared statement with type-checked arguments.
pub(super) struct Prepared<'s> {
    statement: Statement,
    step: &'s Step,
}

/// Prepares the statements and type-checks their arguments.
pub(super) async fn prepare<'s>(connection: &Object, steps: &'s [Step]) -> Result<Vec<Prepared<'s>>, Failed> {
    let statements = try_join_all(steps.iter().map(|step| prepare_one(connection, &step.sql))).await;
    let statements = statements.map_err(Failed::Prepare)?;
    let prepared = steps.iter().zip(statements).map(|(step, statement)| {
        let expected = statement.params();
        let fits = expected.len() == step.args.len()
            && step.args.iter().zip(expected).all(|(value, ty)| value.fits(ty));
        if fits {
            Ok(Prepared { statement, step })
        } else {
            Err(Failed::Misfit(format!("statement expects parameter types {expected:?}: {}", step.sql)))
        }
    });
    prepared.collect()
}

/// Prepares a statement, using the connection's cache.
async fn prepare_one(connection: &Object, sql: &str) -> Result<Statement, Error> {
    if sql.len() > MAX_CACHED_SQL_LEN {
        return connection.prepare(sql).await;
    }
    if connection.statement_cache.size() >= STATEMENT_CACHE_SIZE {
        connection.statement_cache.clear();
    }
    connection.prepare_cached(sql).await
}

/// Sends all statements and waits for every response.
pub(super) async fn run(
    connection: &Object,
    prepared: Vec<Prepared<'_>>,
) -> Result<Vec<StatementResult>, Failed> {
    let results = join_all(send(connection, &prepared)).await;
    results
        .into_iter()
        .enumerate()
        .map(|(at, answer)| answer.map_err(|error| Failed::Step(at, error)))
        .collect()
}

/// Sends all statements followed by COMMIT. `surely_writes` saves the check whether the transaction wrote anything.
///
/// A commit is visible before the standby has it if its wait was cancelled, or ended by a restart. A retry then finds
/// its work done and writes nothing, so PostgreSQL would not wait. Such a transaction waits in a second round trip.
pub(super) async fn commit(
    connection: &Object,
    prepared: Vec<Prepared<'_>>,
    surely_writes: bool,
) -> Result<(), Failed> {
    let sql = if surely_writes { "COMMIT" } else { CHECK_AND_COMMIT };
    let steps = join_all(send(connection, &prepared));
    // `join` polls in argument order, so COMMIT is sent last.
    let (results, committed) = join(steps, connection.simple_query(sql)).await;
    for (at, answer) in results.into_iter().enumerate() {
        match answer {
            Ok(_) => {}
            // The server rejected the statement, so nothing was committed.
            Err(error) if error.as_db_error().is_some() => return Err(Failed::Step(at, error)),
            Err(error) => return Err(Failed::Unsettled(error)),
        }
    }
    let committed = committed.map_err(Failed::Commit)?;
    let has_not_waited = committed.iter().any(|message| matches!(message, SimpleQueryMessage::Row(_)));
    if has_not_waited {
        connection.batch_execute(WAIT_FOR_STANDBY).await.map_err(Failed::Unsettled)?;
    }
    Ok(())
}

/// Returns futures that each send their statement when first polled.
fn send<'c>(
    connection: &'c Object,
    prepared: &'c [Prepared<'_>],
) -> impl Iterator<Item = BoxFuture<'c, Result<StatementResult, Error>>> {
    prepared.iter().map(move |Prepared { statement, step }| -> BoxFuture<'c, _> {
        Box::pin(async move {
            let args: Vec<_> = step.args.iter().map(|value| value as &(dyn ToSql + Sync)).collect();
            if step.has_rows {
                connection.query(statement, &args).await.map(StatementResult::Found)
            } else {
                connection.execute(statement, &args).await.map(StatementResult::Changed)
            }
        })
    })
}
