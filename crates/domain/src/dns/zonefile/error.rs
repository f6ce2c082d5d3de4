//! Zone file parse errors.

use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::dns::name::NameError;
use crate::dns::rdata::RDataError;

/// A parse error with its line number.
#[derive(Debug, Clone, PartialEq, Eq, Error, Serialize, Deserialize)]
#[error("line {line}: {problem}")]
pub struct ZoneFileError {
    /// The 1-based line number. For a multi-line entry, the line of its first field.
    pub line: u32,
    pub problem: Problem,
}

/// The kind of a zone file error.
#[derive(Debug, Clone, PartialEq, Eq, Error, Serialize, Deserialize)]
pub enum Problem {
    /// A record precedes any `$ORIGIN`, and no default origin was given.
    #[error("a record comes before $ORIGIN")]
    NoOrigin,
    /// A line omits its owner, but there is no previous record to inherit it from.
    #[error("the first record has no owner")]
    NoOwner,
    #[error("{error}")]
    Name { error: NameError },
    #[error("the TTL is malformed or out of range")]
    Ttl,
    #[error("class {class} is not IN")]
    Class { class: String },
    #[error("the record has no type")]
    NoType,
    /// The type field is not a known record type.
    #[error("'{word}' is not a record type")]
    Type { word: String },
    /// The record data is invalid for its type.
    #[error("{error}")]
    Data { error: RDataError },
    /// A forbidden directive: `$INCLUDE`.
    #[error("{directive} is not allowed")]
    Refused {
        /// The directive in upper case.
        directive: String,
    },
    /// A directive is unknown or has the wrong arguments.
    #[error("{directive} is malformed or unknown")]
    Directive { directive: String },
    /// A quote is not closed on the same line.
    #[error("a quote is not closed")]
    Quote,
    /// Parentheses are unbalanced or nested.
    #[error("parentheses do not match")]
    Parenthesis,
    /// A backslash at the end of a line or of the file.
    #[error("a backslash has nothing to escape")]
    Escape,
    /// The file exceeds the size or record limit.
    #[error("the file is too large")]
    TooLarge,
}
