//! The client's errors, as a command words them.
//!
//! Invariant: the server's text reaches the terminal without control characters.

use std::fmt;
use std::ops::Deref;

use hyper::Method;
use ordain_client::{ApiError, Error, StatusCode};
use serde_json::Value;

use super::address::no_answer;
use crate::cli::client::output::printable;

/// An error response of the API.
#[derive(Debug)]
pub(in crate::cli::client) struct Refusal(ApiError);

/// A successful response whose JSON lacks a field, or has one of another type.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(in crate::cli::client) struct UnexpectedReply(String);

/// Gives each kind of error that a command decides by a type of its own.
pub(in crate::cli::client) fn explain(error: Error, is_url_given: bool) -> anyhow::Error {
    match error {
        Error::Api(refusal) => Refusal(refusal).into(),
        Error::Proxy(proxy) => proxy.into(),
        Error::NoAnswer { url, cause } => no_answer(cause, &url, is_url_given),
        Error::Unexpected { .. } => UnexpectedReply(printable(&error.to_string())).into(),
        _ => anyhow::Error::msg(printable(&error.to_string())),
    }
}

/// False for a read, a plan and a dry run.
pub(in crate::cli::client) fn is_write(method: &Method, path: &str, body: Option<&Value>) -> bool {
    let is_plan =
        path.split('?').next().is_some_and(|path| path.ends_with("/plans") || path.ends_with("/plan"));
    let is_dry_run = body.and_then(|body| body.get("dry_run")) == Some(&Value::Bool(true));
    !(method.is_safe() || is_plan || is_dry_run)
}

/// True if a change set failed only because its recordsets are not as they were read.
pub(in crate::cli::client) fn is_conflict(error: &anyhow::Error) -> bool {
    error.downcast_ref::<Refusal>().is_some_and(|refusal| refusal.is_conflict())
}

impl Deref for Refusal {
    type Target = ApiError;

    fn deref(&self) -> &ApiError {
        &self.0
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut parts = vec![self.status.to_string()];
        // The message of this type names a header, which users of the command do not set.
        if self.kind() != "unauthorized" {
            // Users do not see that a command sends a change set, so that error type would only confuse them.
            let kind = Some(self.kind()).filter(|kind| !matches!(*kind, "" | "invalid_changeset"));
            parts.extend(kind.into_iter().chain(self.messages()).map(str::to_owned));
        }
        if self.status == StatusCode::UNAUTHORIZED {
            parts.push(String::from(
                "pass a valid --token or set ORDAIN_TOKEN; if yours has ended, or a restore has lost it, an operator \
                 makes a new one with `ordain token create`",
            ));
        }
        f.write_str(&printable(&parts.join(": ")))
    }
}

impl std::error::Error for Refusal {}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn plans_and_dry_runs_are_no_writes() {
        for (method, path, body, expected) in [
            (Method::GET, "/zones", None, false),
            (Method::POST, "/zones/z1/plans", Some(json!({"undo": {}})), false),
            (Method::POST, "/zones/tasks/plan?name=example.org.", None, false),
            (Method::POST, "/zones/z1/changesets", Some(json!({"dry_run": true})), false),
            (Method::POST, "/zones/z1/changesets", Some(json!({"dry_run": false})), true),
            (Method::POST, "/zones/tasks/imports?name=a/plan", None, true),
            (Method::DELETE, "/zones/z1", None, true),
        ] {
            assert_eq!(is_write(&method, path, body.as_ref()), expected, "{method} {path}");
        }
    }
}
