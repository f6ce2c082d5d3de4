//! The task that reads and writes the socket of one connection.
//!
//! Invariant: a commit whose wait for the synchronous standby was cancelled never succeeds. PostgreSQL sends a warning
//! and then reports success, so the connection is closed in between, and the caller sees an unknown outcome.

use std::future::poll_fn;

use tokio::io::{AsyncRead, AsyncWrite};
use tokio_postgres::{AsyncMessage, Connection};

/// The server's function that sends the warning. The text depends on `lc_messages`, and the SQLSTATE is generic.
const STANDBY_WAIT: &str = "SyncRepWaitForLSN";

/// Runs until the connection ends or must be closed, or until `superseded` returns.
pub(super) async fn drive<S, T>(connection: Connection<S, T>, superseded: impl Future<Output = ()>)
where
    S: AsyncRead + AsyncWrite + Unpin,
    T: AsyncRead + AsyncWrite + Unpin,
{
    tokio::select! {
        biased;
        () = exchange(connection) => {}
        () = superseded => {}
    }
}

async fn exchange<S, T>(mut connection: Connection<S, T>)
where
    S: AsyncRead + AsyncWrite + Unpin,
    T: AsyncRead + AsyncWrite + Unpin,
{
    while let Some(message) = poll_fn(|cx| connection.poll_message(cx)).await {
        match message {
            Ok(AsyncMessage::Notice(notice)) if notice.routine() == Some(STANDBY_WAIT) => {
                tracing::warn!(
                    "the wait for the synchronous standby was cancelled; a fail-over can lose this commit"
                );
                return;
            }
            Ok(AsyncMessage::Notice(notice)) => tracing::debug!(text = notice.message(), "database warning"),
            Ok(_) => {}
            Err(error) => {
                tracing::debug!(%error, "database connection closed with an error");
                return;
            }
        }
    }
}
