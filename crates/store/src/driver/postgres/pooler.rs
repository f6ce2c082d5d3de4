//! Detects a connection pooler in transaction mode, which breaks prepared statements, session settings and the
//! migration lock.
//!
//! Invariant: a direct connection or a pooler in session mode is never reported, because there each client keeps one
//! server process to itself.

use tokio_postgres::{Client, Error, SimpleQueryMessage};

use super::connect::Connector;
use crate::error::StoreError;

pub(super) const ADVICE: &str = "a connection pooler in transaction mode is not supported: connect to PostgreSQL \
                                 directly, or set pool_mode = session";

/// Fails if two clients share a server process, or if one is moved to another.
pub(super) async fn check(connector: &Connector) -> Result<(), StoreError> {
    let (first, _first_task) = connector.open().await?;
    // A server or pooler that allows only one connection gives no verdict.
    let Ok((second, _second_task)) = connector.open().await else { return Ok(()) };
    let probe = async {
        let own = process(&first, "").await?;
        let is_shared = process(&second, "BEGIN; ").await? == own || process(&first, "").await? != own;
        second.batch_execute("ROLLBACK").await?;
        Ok::<_, Error>(is_shared)
    };
    match tokio::time::timeout(connector.timeout(), probe).await {
        Ok(Ok(true)) => Err(StoreError::Unavailable { reason: ADVICE.into() }),
        Ok(Err(error)) => Err(super::failure(&error)),
        Ok(Ok(false)) | Err(_) => Ok(()),
    }
}

/// Identifies the server process. The start time tells processes on different servers apart.
async fn process(client: &Client, before: &str) -> Result<Option<String>, Error> {
    let sql = format!("{before}SELECT pg_backend_pid() || ' ' || pg_postmaster_start_time()");
    Ok(client.simple_query(&sql).await?.iter().find_map(|message| match message {
        SimpleQueryMessage::Row(row) => row.get(0).map(str::to_owned),
        _ => None,
    }))
}
