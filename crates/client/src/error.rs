//! Why a call has failed.

use std::fmt;
use std::time::Duration;

use hyper::StatusCode;
use ordain_net::http::{HttpError, ProxyError};
use serde_json::Value;

use crate::Status;

/// The errors of a change set's item whose recordset another writer has changed, created or deleted.
const CONFLICTS: [&str; 3] = ["version_mismatch", "duplicate_recordset", "recordset_not_found"];

/// Why a call has failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The API has answered with an error.
    #[error(transparent)]
    Api(ApiError),
    /// A reverse proxy has answered in place of the API, so the status says nothing about the resource.
    #[error(transparent)]
    Proxy(ProxyError),
    /// No complete response has arrived.
    #[error("no answer from {url}: {cause}")]
    NoAnswer {
        /// The API's root.
        url: String,
        /// What failed.
        cause: HttpError,
    },
    /// A successful response lacks a field, or has one of another type.
    #[error("unexpected answer to {request}: {cause}")]
    Unexpected {
        /// The method and the path.
        request: String,
        /// What is wrong with the response.
        cause: String,
    },
    /// A wait has reached the timeout. The server goes on with the change.
    #[error("accepted, but still PENDING after {} s{}", waited.as_secs(), because(reason.as_deref()))]
    StillPending {
        /// The timeout.
        waited: Duration,
        /// What the zone is waiting for, if the server says.
        reason: Option<String>,
    },
    /// A change is stored, but the name servers have not taken it. The server keeps trying, so do not send it again.
    #[error("accepted, but the zone is {status} and has not reached the name servers{}", because(reason.as_deref()))]
    NotServed {
        /// The zone's status.
        status: Status,
        /// The cause, if the server says.
        reason: Option<String>,
    },
    /// What a wait was for has been deleted.
    #[error("the {0} was deleted in the meantime")]
    Deleted(&'static str),
    /// An import or an export has ended in ERROR.
    #[error("the {task} failed: {message}")]
    TaskFailed {
        /// `import` or `export`.
        task: &'static str,
        /// The server's message.
        message: String,
    },
    /// An import has begun, but the wait for it has failed. [`Client::wait_for_import`](crate::Client::wait_for_import)
    /// can wait again.
    #[error("the import {import_id} has begun, but its outcome is unknown: {cause}")]
    ImportUnfinished {
        /// The task's id.
        import_id: String,
        /// Why the wait has failed.
        cause: Box<Self>,
    },
    /// An argument cannot be used, so nothing was sent.
    #[error("{0}")]
    Invalid(String),
    /// A server for tests has not started, or one of its checks has failed.
    #[cfg(feature = "ephemeral")]
    #[error("{0}")]
    Ephemeral(String),
}

impl Error {
    /// The API's type of the error, such as `duplicate_zone`. Match this, not the message.
    #[must_use]
    pub fn kind(&self) -> Option<&str> {
        self.api().map(ApiError::kind)
    }

    /// The API's error, if it has sent one.
    #[must_use]
    pub const fn api(&self) -> Option<&ApiError> {
        if let Self::Api(error) = self { Some(error) } else { None }
    }

    /// True if the API says that the resource does not exist, as with `zone_not_found`. A wrong URL gives false.
    #[must_use]
    pub fn is_not_found(&self) -> bool {
        self.api().is_some_and(|error| {
            error.status == StatusCode::NOT_FOUND && error.kind().ends_with("_not_found")
        })
    }

    /// True if the write may have been carried out nevertheless. Read the resource before you send it again.
    #[must_use]
    pub fn may_have_happened(&self) -> bool {
        match self {
            Self::Api(_) | Self::Proxy(_) => self.status().is_some_and(|status| status.is_server_error()),
            Self::Invalid(_)
            | Self::TaskFailed { .. }
            | Self::NoAnswer { cause: HttpError::NotConnected { .. }, .. } => false,
            _ => true,
        }
    }

    /// True for a failure that a restart or a fail-over causes.
    pub(crate) fn is_passing(&self) -> bool {
        matches!(
            self,
            Self::NoAnswer { cause: HttpError::NotConnected { .. } | HttpError::Failed { .. }, .. }
        ) || self.status().is_some_and(|status| matches!(status.as_u16(), 502..=504))
    }

    /// The status of the API's or a proxy's response.
    pub(crate) const fn status(&self) -> Option<StatusCode> {
        match self {
            Self::Api(ApiError { status, .. }) | Self::Proxy(ProxyError { status, .. }) => Some(*status),
            _ => None,
        }
    }
}

/// An error response of the API.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct ApiError {
    /// The HTTP status.
    pub status: StatusCode,
    /// The response's `Retry-After`.
    pub retry_after: Option<Duration>,
    /// The whole body, or null if it is not JSON.
    pub body: Value,
}

impl ApiError {
    /// The error's type, such as `duplicate_zone`. Empty if the body has none.
    #[must_use]
    pub fn kind(&self) -> &str {
        text(&self.body, "type")
    }

    /// The id by which an operator finds the request in the server's log. Empty if the body has none.
    #[must_use]
    pub fn request_id(&self) -> &str {
        text(&self.body, "request_id")
    }

    /// The errors of single fields, or of a change set's items. Each has a `path`, a `validator` and a `message`.
    #[must_use]
    pub fn details(&self) -> &[Value] {
        self.body.pointer("/errors/errors").and_then(Value::as_array).map(Vec::as_slice).unwrap_or_default()
    }

    /// The messages of the details, or else the error's own. They lack the Python exception that Designate's routes name.
    pub fn messages(&self) -> impl Iterator<Item = &str> {
        let own = self.details().is_empty().then_some(&self.body);
        own.into_iter().chain(self.details()).map(message).filter(|message| !message.is_empty())
    }

    /// True if a change set failed only because its recordsets are not as they were read.
    #[must_use]
    pub fn is_conflict(&self) -> bool {
        let is_conflict = |detail| CONFLICTS.contains(&text(detail, "validator"));
        !self.details().is_empty() && self.details().iter().all(is_conflict)
    }
}

impl fmt::Display for ApiError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.status)?;
        let kind = Some(self.kind()).filter(|kind| !kind.is_empty());
        let own = self.messages().filter(|_| self.details().is_empty());
        kind.into_iter().chain(own).try_for_each(|part| write!(f, ": {part}"))?;
        for (index, detail) in self.details().iter().enumerate() {
            f.write_str(if index == 0 { ": " } else { "; " })?;
            if let Some(path) = detail.get("path").filter(|path| path.get(0).is_some()) {
                write!(f, "at {path}: ")?;
            }
            f.write_str(message(detail))?;
        }
        Ok(())
    }
}

impl std::error::Error for ApiError {}

fn text<'a>(error: &'a Value, field: &str) -> &'a str {
    error.get(field).and_then(Value::as_str).unwrap_or_default()
}

fn message(error: &Value) -> &str {
    let whole = text(error, "message");
    let rest = whole.strip_prefix("Provided object is not valid. Got ");
    rest.and_then(|rest| rest.split_once(" error with message ")).map_or(whole, |(_, cause)| cause)
}

/// A reason as the end of a message.
fn because(reason: Option<&str>) -> String {
    reason.filter(|reason| !reason.is_empty()).map(|reason| format!(": {reason}")).unwrap_or_default()
}
