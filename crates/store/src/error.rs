//! Engine-independent database errors.
//!
//! Invariants: messages never contain passwords or statement arguments. [`StoreError::is_retry`] is true only if
//! rerunning the whole transaction can help.

use thiserror::Error;

/// A database error.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum StoreError {
    /// A unique constraint was violated.
    #[error("unique constraint {constraint} is violated")]
    Unique {
        /// The name, as `table_column_column` in every engine.
        constraint: String,
    },
    /// A foreign key constraint was violated.
    #[error("foreign key constraint is violated")]
    Reference,
    /// The transaction conflicted with a concurrent one and may succeed if retried.
    #[error("conflict with a concurrent transaction: {reason}")]
    Retry {
        /// The engine's error message.
        reason: String,
    },
    /// The database currently cannot be reached, opened or written to.
    #[error("database is unavailable: {reason}")]
    Unavailable {
        /// The error message from the engine or the connection pool.
        reason: String,
    },
    /// The commit outcome is unknown, because the connection was lost or the disk failed during the commit.
    #[error("commit outcome unknown after a database or disk failure: {reason}")]
    Unsettled {
        /// The underlying error message.
        reason: String,
    },
    /// A stored value is invalid for its column.
    #[error("column {column} contains an invalid value: {reason}")]
    Corrupt {
        /// The column name.
        column: String,
        /// Why the value is invalid.
        reason: String,
    },
    /// The pagination marker does not match any row of the list.
    #[error("marker is not in the list")]
    MarkerNotFound,
    /// A writer with a newer fencing token has already written.
    #[error("stale fencing token for {resource}")]
    Fenced {
        /// The fenced resource.
        resource: String,
    },
    /// The engine rejected an argument, such as a filter that exceeds its limits or an unsupported character.
    #[error("database rejected an argument: {reason}")]
    Argument {
        /// The engine's error message.
        reason: String,
    },
    /// The engine rejected the statement, or the transaction had already failed. This indicates a bug.
    #[error("statement failed: {reason}")]
    Statement {
        /// The engine's error message.
        reason: String,
    },
    /// The schema cannot be migrated to this build's version.
    #[error("migration failed: {reason}")]
    Migration {
        /// The cause.
        reason: String,
    },
    /// The schema is out of date, and this process is not allowed to migrate it.
    #[error("schema version is {found}, but {wanted} is required: run `ordain db migrate`")]
    Behind {
        /// The current schema version, or 0 for an empty database.
        found: u32,
        /// The required schema version.
        wanted: u32,
    },
    /// Another host has upgraded the schema, and this one has yet to be upgraded.
    #[error("schema version {found} is newer than the supported version {wanted}: upgrade this host too")]
    Ahead {
        /// The current schema version.
        found: u32,
        /// The required schema version.
        wanted: u32,
    },
    /// The database URL is invalid.
    #[error(
        "database url must be sqlite::memory:, sqlite:PATH or postgresql://USER:PASSWORD@HOST/DATABASE; the optional sslmode parameter must be disable, allow, prefer, require, verify-ca or verify-full"
    )]
    Url,
}

impl StoreError {
    pub fn empty_replacement() -> Self {
        Self::Unavailable { reason: String::from("it is empty, but this host has served zones") }
    }

    /// True if retrying the transaction can help.
    #[must_use]
    pub const fn is_retry(&self) -> bool {
        matches!(self, Self::Retry { .. })
    }

    /// True if the error may be transient, so that waiting can help.
    #[must_use]
    pub const fn may_pass(&self) -> bool {
        matches!(
            self,
            Self::Retry { .. }
                | Self::Unavailable { .. }
                | Self::Unsettled { .. }
                | Self::Behind { .. }
                | Self::Ahead { .. }
        )
    }

    /// True if this is a violation of the named unique constraint (`table_column_column`).
    #[must_use]
    pub fn is_unique(&self, name: &str) -> bool {
        matches!(self, Self::Unique { constraint } if constraint == name)
    }

    /// The error of a read that was stopped at its request's deadline.
    pub fn deadline_passed() -> Self {
        Self::Unavailable { reason: "the request's deadline has passed".into() }
    }

    pub fn corrupt(column: &str, reason: &(impl ToString + ?Sized)) -> Self {
        Self::Corrupt { column: column.to_owned(), reason: reason.to_string() }
    }
}
