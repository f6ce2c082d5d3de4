//! Maps PostgreSQL errors to [`StoreError`].
//!
//! Invariants:
//! - Only conflicts reported by the server are retryable, so a transaction with an unknown outcome is never rerun.
//! - The error's DETAIL field is omitted because it may contain values.

use deadpool_postgres::{PoolError, TimeoutType};
use ordain_net::error_chain::format_chain;
use tokio_postgres::Error;
use tokio_postgres::error::{DbError, SqlState};

use crate::driver::Mode;
use crate::error::StoreError;

const CA_AS_SERVER: &str = ": the server's certificate is that of a CA; make it again with `openssl req -x509 -addext \
    basicConstraints=critical,CA:FALSE`, or sign one with it";

/// Maps a statement or connection error.
pub(super) fn read(error: &Error, mode: Mode) -> StoreError {
    match error.as_db_error() {
        Some(error) => from_db_error(error, mode),
        // A type mismatch is detected client-side. Any other error is a connection failure.
        None if is_type_mismatch(error) => StoreError::Statement { reason: format_chain(error) },
        None => {
            let mut reason = format_chain(error);
            if reason.contains("CaUsedAsEndEntity") {
                reason += CA_AS_SERVER;
            }
            StoreError::Unavailable { reason }
        }
    }
}

/// Maps a failure to acquire a pooled connection.
pub(super) fn pool(error: &PoolError) -> StoreError {
    match error {
        PoolError::Backend(error) => match read(error, Mode::Write) {
            StoreError::Statement { reason } => StoreError::Unavailable { reason },
            other => other,
        },
        PoolError::Timeout(TimeoutType::Create) => {
            StoreError::Unavailable { reason: "connection timed out".into() }
        }
        PoolError::Timeout(_) => {
            StoreError::Unavailable { reason: "timed out waiting for a pooled connection".into() }
        }
        other => StoreError::Unavailable { reason: other.to_string() },
    }
}

fn from_db_error(error: &DbError, mode: Mode) -> StoreError {
    let code = error.code();
    let reason = format!("{} ({})", error.message(), code.code());
    if *code == SqlState::UNIQUE_VIOLATION {
        return StoreError::Unique { constraint: error.constraint().unwrap_or_default().to_owned() };
    }
    if *code == SqlState::FOREIGN_KEY_VIOLATION {
        return StoreError::Reference;
    }
    if [SqlState::INVALID_SQL_STATEMENT_NAME, SqlState::DUPLICATE_PSTATEMENT].contains(code) {
        return StoreError::Unavailable { reason: format!("{reason}; {}", super::pooler::ADVICE) };
    }
    let class = code.code().get(..2).unwrap_or_default();
    // A read-only server is a standby or a demoted primary.
    let demoted = *code == SqlState::READ_ONLY_SQL_TRANSACTION && mode == Mode::Write;
    // Conditions that an operator can fix: a timeout, a missing database or a missing grant.
    let operational = [
        SqlState::QUERY_CANCELED,
        SqlState::LOCK_NOT_AVAILABLE,
        SqlState::IDLE_IN_TRANSACTION_SESSION_TIMEOUT,
        SqlState::INVALID_CATALOG_NAME,
        SqlState::INSUFFICIENT_PRIVILEGE,
    ]
    .contains(code);
    let bad_argument = [
        SqlState::CHARACTER_NOT_IN_REPERTOIRE,
        SqlState::UNTRANSLATABLE_CHARACTER,
        SqlState::PROGRAM_LIMIT_EXCEEDED,
        SqlState::STATEMENT_TOO_COMPLEX,
    ]
    .contains(code);
    match class {
        // Serialization failures and deadlocks.
        "40" => StoreError::Retry { reason },
        // Connections, credentials, resources, shutdown and crashes, files.
        "08" | "28" | "53" | "57" | "58" | "XX" => StoreError::Unavailable { reason },
        _ if bad_argument => StoreError::Argument { reason },
        _ if demoted || operational => StoreError::Unavailable { reason },
        _ => StoreError::Statement { reason },
    }
}

fn is_type_mismatch(error: &Error) -> bool {
    let text = error.to_string();
    ["error serializing parameter", "error deserializing column", "expected "]
        .iter()
        .any(|s| text.starts_with(s))
}
