//! The `message` of an error response.

use crate::transport::Fault;

/// Maximum number of violations that one message lists.
const MAX_LISTED: usize = 10;

/// Names the cause of a fault. Violations are repeated here, because Designate's clients show only `message` if an
/// error has one.
pub(super) fn of(fault: &Fault) -> String {
    if !fault.details.is_empty() {
        // A change set's item whose error has no message has the error's type in its place.
        let messages = fault.details.iter().map(|violation| violation.message.as_str());
        return joined(messages.map(|message| of_type(message).unwrap_or(message)));
    }
    let message = fault.message.as_deref().or_else(|| of_type(&fault.kind));
    message.map_or_else(|| fault.kind.replace('_', " "), str::to_owned)
}

/// Lists the first messages, and counts the others.
pub(super) fn joined<'a>(mut messages: impl Iterator<Item = &'a str>) -> String {
    let listed = Vec::from_iter(messages.by_ref().take(MAX_LISTED)).join("; ");
    match messages.count() {
        0 => listed,
        more => format!("{listed}; and {more} more"),
    }
}

/// The message for a fault that has only its type.
fn of_type(kind: &str) -> Option<&'static str> {
    Some(match kind {
        "duplicate_zone_transfer_request" => "The zone already has a transfer request",
        "empty_request_body" => "The request needs a JSON object as its body",
        "forbidden" => {
            "You do not have permission to do this. The policy denies it to your roles or project."
        }
        "invalid_marker" => "The marker is malformed; take it from the previous page",
        "maintenance" => "The API is in maintenance mode",
        "method_not_allowed" => "This path does not support the request's method",
        "not_found" => "The path lacks an id",
        "request_timeout" => "The request body did not arrive in time",
        "request_too_large" => {
            "Request body is too large. See [api] max_request_body_size and max_import_size. A change set may have 24 MiB, \
             or 1 KiB for each of [central] max_changeset_items if that is set."
        }
        "timeout" => "The request did not finish before its deadline",
        "too_many_requests" => "The rate limit is exceeded; retry later",
        "unauthorized" => "The X-Auth-Token header is missing, or its token is wrong, expired or revoked",
        "unknown" => "Internal error; the server's log has its cause under the request id",
        _ => return None,
    })
}
