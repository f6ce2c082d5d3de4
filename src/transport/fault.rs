//! The only error type that crosses a service boundary.
//!
//! Invariants:
//! - Services convert their errors to [`Fault`], so local and remote failures look the same to the caller.
//! - `maybe_done` is false only if the request certainly had no effect.

use std::borrow::Cow;
use std::fmt;

use ordain_domain::service::problems::fault_kinds;
use ordain_domain::violation::Violation;
use serde::{Deserialize, Serialize};

/// An error from a handler or from the transport.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fault {
    /// The error class.
    pub code: FaultCode,
    /// The error type that API clients see, such as `zone_not_found`.
    pub kind: Cow<'static, str>,
    /// A human-readable description.
    pub message: Option<String>,
    /// Validation errors. If there are any, `message` is `None`.
    pub details: Vec<Violation>,
    /// True if the request may have taken effect despite the error.
    pub maybe_done: bool,
}

/// Error classes. New variants must be appended and require a new fault schema version.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum FaultCode {
    /// The request is invalid (400).
    Invalid,
    /// The caller is not authenticated (401).
    Unauthorized,
    /// The caller is not authorized (403).
    Forbidden,
    /// The resource does not exist (404).
    NotFound,
    /// The request conflicts with the current state (409).
    Conflict,
    /// A size limit or quota would be exceeded (413).
    TooLarge,
    /// An internal error (500).
    Internal,
    /// The service is temporarily unavailable (503).
    Unavailable,
    /// The service has no reachable instance (503).
    Unreachable,
    /// The service is overloaded (503).
    Overloaded,
    /// The deadline passed without a reply (504).
    Timeout,
    /// The receiver does not support this message or its schema version (500).
    UnknownSchema,
    /// Any other HTTP status.
    Other(u16),
}

impl FaultCode {
    /// True if the fault gives no verdict on the request, because it was not accepted or no reply arrived.
    #[must_use]
    pub const fn is_silence(self) -> bool {
        matches!(self, Self::Unavailable | Self::Unreachable | Self::Overloaded | Self::Timeout)
    }

    /// The HTTP status code for this class.
    #[must_use]
    pub const fn status(self) -> u16 {
        match self {
            Self::Invalid => 400,
            Self::Unauthorized => 401,
            Self::Forbidden => 403,
            Self::NotFound => 404,
            Self::Conflict => 409,
            Self::TooLarge => 413,
            Self::Internal | Self::UnknownSchema => 500,
            Self::Unavailable | Self::Unreachable | Self::Overloaded => 503,
            Self::Timeout => 504,
            Self::Other(status) => status,
        }
    }
}

macro_rules! constructors {
    ($($(#[$doc:meta])* $name:ident => $code:ident;)+) => {$(
        $(#[$doc])*
        #[must_use]
        #[cold]
        #[inline(never)]
        pub fn $name(kind: impl Into<Cow<'static, str>>, message: impl Into<String>) -> Self {
            Self::new(FaultCode::$code, kind).with_message(message)
        }
    )+};
}

// The constructors are not inlined, because hundreds of refusals would each hold a copy.
impl Fault {
    /// The fault kind for an unsupported schema version.
    pub const UNKNOWN_SCHEMA: &'static str = "unknown_schema";

    /// The fault kind for a missing broker connection.
    pub const BROKER_AWAY: &'static str = fault_kinds::BROKER_AWAY;

    /// Creates a fault without a message, for a request that had no effect.
    #[must_use]
    #[cold]
    #[inline(never)]
    pub fn new(code: FaultCode, kind: impl Into<Cow<'static, str>>) -> Self {
        Self { code, kind: kind.into(), message: None, details: Vec::new(), maybe_done: false }
    }

    constructors! {
        /// The request is invalid (400).
        invalid => Invalid;
        /// The caller is not authenticated (401).
        unauthorized => Unauthorized;
        /// The caller is not authorized (403).
        forbidden => Forbidden;
        /// The resource does not exist (404).
        not_found => NotFound;
        /// The request conflicts with the current state (409).
        conflict => Conflict;
        /// A size limit or quota would be exceeded (413).
        too_large => TooLarge;
        /// An internal error (500).
        internal => Internal;
        /// The service is temporarily unavailable (503).
        unavailable => Unavailable;
    }

    /// Validation failed (400, `invalid_object`).
    #[must_use]
    pub fn violations(details: Vec<Violation>) -> Self {
        Self { details, ..Self::new(FaultCode::Invalid, "invalid_object") }
    }

    /// No instance of `service` is reachable.
    #[must_use]
    pub fn unreachable(service: &str) -> Self {
        Self::new(FaultCode::Unreachable, "unreachable")
            .with_message(format!("no instance of {service} is reachable"))
    }

    /// The receiver's queue is full.
    #[must_use]
    pub fn overloaded(service: &str) -> Self {
        Self::new(FaultCode::Overloaded, "overloaded").with_message(format!("{service} is overloaded"))
    }

    /// The deadline passed without a reply. The request may have taken effect.
    #[must_use]
    pub fn timeout() -> Self {
        Self::new(FaultCode::Timeout, "timeout")
            .with_message("no answer before the deadline")
            .and_maybe_done()
    }

    /// The deadline passed before the handler started.
    #[must_use]
    pub fn expired() -> Self {
        Self::new(FaultCode::Timeout, "timeout").with_message("the deadline passed before the work began")
    }

    /// The receiver does not support this schema version of the message.
    #[must_use]
    pub fn unknown_schema(method: &str, schema: u16) -> Self {
        Self::new(FaultCode::UnknownSchema, Self::UNKNOWN_SCHEMA)
            .with_message(format!("unsupported schema {schema} of {method}"))
    }

    /// The receiver has no handler for this method.
    #[must_use]
    pub fn unknown_method(service: &str, method: &str) -> Self {
        Self::new(FaultCode::UnknownSchema, "unknown_method")
            .with_message(format!("{service} has no method {method}"))
    }

    /// Sets the human-readable description.
    #[must_use]
    #[cold]
    #[inline(never)]
    pub fn with_message(self, message: impl Into<String>) -> Self {
        Self { message: Some(message.into()), ..self }
    }

    /// Marks the request as possibly having taken effect.
    #[must_use]
    pub fn and_maybe_done(self) -> Self {
        Self { maybe_done: true, ..self }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.kind)?;
        if let Some(message) = &self.message {
            write!(f, ": {message}")?;
        }
        if !self.details.is_empty() {
            write!(f, " ({} violations)", self.details.len())?;
        }
        Ok(())
    }
}

impl std::error::Error for Fault {}
