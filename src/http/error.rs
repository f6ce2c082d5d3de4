//! Maps failures to Designate-compatible error responses.
//!
//! Invariants:
//! - [`ApiError::respond`] renders every error.
//! - An unexpected internal error reveals only the request id.
//! - A structured validation error has `errors` and no `message`.

use std::fmt;

use actix_web::http::StatusCode;
use actix_web::http::header::{CONTENT_TYPE, HeaderValue, RETRY_AFTER, WWW_AUTHENTICATE};
use actix_web::{HttpResponse, ResponseError};
use serde::ser::SerializeSeq;
use serde::{Serialize, Serializer};

use crate::domain::ids::RequestId;
use crate::domain::service::fault_kinds;
use crate::domain::violation::{PathElement, ValidatorValue, Violation};
use crate::remote::policy::NoAnswer;
use crate::transport::{Fault, FaultCode};

/// `Retry-After`, in seconds, when a dependency is unavailable or overloaded.
const RETRY_SOON: HeaderValue = HeaderValue::from_static("1");
/// `Retry-After`, in seconds, in maintenance mode.
const RETRY_LATER: HeaderValue = HeaderValue::from_static("60");
/// The error type for a message that its receiver is too old to know.
pub(super) const UPGRADE_INCOMPLETE: &str = "upgrade_incomplete";
/// The 500 error types that clients know. All others are reported as `unknown`.
const KNOWN_INTERNAL: [&str; 6] = [
    "no_servers_configured",
    "no_filters_configured",
    "multiple_pools_found",
    "no_pool_targets_configured",
    "configuration_error",
    "quota_resource_unknown",
];

#[derive(Debug)]
pub(crate) enum ApiError {
    Fault(Fault),
    /// 406, rendered in the given format.
    NotAcceptable(BodyFormat),
    BodyTooLarge,
    /// The token is missing or invalid. Holds the `WWW-Authenticate` challenge.
    Unauthorized(HeaderValue),
    /// Policy denied a request flag, such as sudo, to a token-authenticated caller.
    FlagDenied,
    /// The project exceeded its rate limit. Holds `Retry-After` in seconds.
    RateLimited(u64),
    /// Maintenance mode is on and the caller lacks the maintenance role.
    Maintenance,
}

/// Format of a 406 response body.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BodyFormat {
    Json,
    Html,
    Text,
}

impl ApiError {
    pub(super) fn no_such_path() -> Self {
        Fault::not_found("not_found", "resource not found").into()
    }

    pub(super) fn method_not_allowed() -> Self {
        Fault::new(FaultCode::Other(405), "method_not_allowed").into()
    }

    pub(super) fn forbidden() -> Self {
        Fault::new(FaultCode::Forbidden, "forbidden").into()
    }

    pub(super) fn bad_request(message: impl Into<String>) -> Self {
        Fault::invalid("bad_request", message).into()
    }

    /// The body does not match the resource's schema.
    pub(super) fn invalid_object(message: impl Into<String>) -> Self {
        Fault::invalid("invalid_object", message).into()
    }

    /// Whether the error's `type` string is `kind`.
    pub(super) fn is(&self, kind: &str) -> bool {
        matches!(self, Self::Fault(fault) if fault.kind == kind)
    }

    pub(super) fn respond(&self, request: Option<RequestId>) -> HttpResponse {
        match self {
            Self::Fault(fault) => respond_fault(fault, request),
            Self::NotAcceptable(BodyFormat::Json) => {
                let body = Unacceptable { code: 406, title: "Not Acceptable", description: None };
                json(&mut HttpResponse::NotAcceptable(), &body)
            }
            Self::NotAcceptable(BodyFormat::Html) => HttpResponse::NotAcceptable()
                .content_type("text/html; charset=UTF-8")
                .body("<!DOCTYPE html><title>Not Acceptable</title><h1>406 Not Acceptable</h1>"),
            Self::NotAcceptable(BodyFormat::Text) => HttpResponse::NotAcceptable()
                .content_type("text/plain; charset=UTF-8")
                .body("406 Not Acceptable"),
            Self::BodyTooLarge => HttpResponse::PayloadTooLarge()
                .content_type("text/plain; charset=UTF-8")
                .body("Request body is too large."),
            Self::Unauthorized(challenge) => {
                let error = Stranger {
                    code: 401,
                    title: "Unauthorized",
                    message: "The request you have made requires authentication.",
                };
                let mut response = HttpResponse::Unauthorized();
                response.insert_header((WWW_AUTHENTICATE, challenge.clone()));
                json(&mut response, &StrangerBody { error })
            }
            Self::RateLimited(seconds) => {
                let fault = Fault::new(FaultCode::Other(429), "too_many_requests");
                let mut response = respond_fault(&fault, request);
                response.headers_mut().insert(RETRY_AFTER, HeaderValue::from(*seconds));
                response
            }
            Self::FlagDenied => HttpResponse::Forbidden().content_type("text/html; charset=UTF-8").finish(),
            Self::Maintenance => {
                HttpResponse::ServiceUnavailable().insert_header((RETRY_AFTER, RETRY_LATER)).finish()
            }
        }
    }
}

impl From<Fault> for ApiError {
    fn from(fault: Fault) -> Self {
        if fault.code == FaultCode::UnknownSchema && fault.kind == "unknown_method" && !fault.maybe_done {
            let message =
                "A service of an earlier release does not know this request. Try again after its upgrade";
            return Self::Fault(Fault::unavailable(UPGRADE_INCOMPLETE, message));
        }
        Self::Fault(fault)
    }
}

impl From<NoAnswer> for ApiError {
    fn from(error: NoAnswer) -> Self {
        tracing::warn!(%error, "failed to evaluate remote policy rule");
        Fault::unavailable(fault_kinds::POLICY_UNAVAILABLE, "The policy server is unavailable").into()
    }
}

impl fmt::Display for ApiError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Fault(fault) => fault.fmt(f),
            Self::NotAcceptable(_) => f.write_str("not acceptable"),
            Self::BodyTooLarge => f.write_str("body too large"),
            Self::Unauthorized(_) => f.write_str("unauthorized"),
            Self::RateLimited(_) => f.write_str("too many requests"),
            Self::FlagDenied => f.write_str("request flag denied by policy"),
            Self::Maintenance => f.write_str("maintenance"),
        }
    }
}

impl std::error::Error for ApiError {}

impl ResponseError for ApiError {
    fn status_code(&self) -> StatusCode {
        match self {
            Self::Fault(fault) => status(fault.code),
            Self::NotAcceptable(_) => StatusCode::NOT_ACCEPTABLE,
            Self::BodyTooLarge => StatusCode::PAYLOAD_TOO_LARGE,
            Self::Unauthorized(_) => StatusCode::UNAUTHORIZED,
            Self::FlagDenied => StatusCode::FORBIDDEN,
            Self::RateLimited(_) => StatusCode::TOO_MANY_REQUESTS,
            Self::Maintenance => StatusCode::SERVICE_UNAVAILABLE,
        }
    }

    /// Returns a placeholder. The pipeline renders the body later, because it has the request id.
    fn error_response(&self) -> HttpResponse {
        HttpResponse::new(self.status_code())
    }
}

fn status(code: FaultCode) -> StatusCode {
    StatusCode::from_u16(code.status()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
}

fn respond_fault(fault: &Fault, request: Option<RequestId>) -> HttpResponse {
    let status = status(fault.code);
    let unexpected =
        status == StatusCode::INTERNAL_SERVER_ERROR && !KNOWN_INTERNAL.contains(&fault.kind.as_ref());
    if status.is_server_error() {
        let request = request.map(tracing::field::display);
        tracing::error!(
            request, request_id = request, code = ?fault.code, kind = %fault.kind, reason = fault.message,
            "request failed"
        );
    }
    let body = ErrorBody {
        code: status.as_u16(),
        kind: if unexpected { "unknown" } else { &fault.kind },
        message: fault.message.as_deref().filter(|_| !unexpected && fault.details.is_empty()),
        errors: (!fault.details.is_empty()).then_some(Errors { errors: Violations(&fault.details) }),
        request_id: request.map(Printed),
    };
    let mut response = HttpResponse::build(status);
    if matches!(status, StatusCode::SERVICE_UNAVAILABLE | StatusCode::TOO_MANY_REQUESTS) {
        response.insert_header((RETRY_AFTER, RETRY_SOON));
    }
    json(&mut response, &body)
}

/// Finishes a response with a JSON body.
pub(super) fn json<T: Serialize + ?Sized>(
    response: &mut actix_web::HttpResponseBuilder,
    body: &T,
) -> HttpResponse {
    match serde_json::to_vec(body) {
        Ok(bytes) => {
            response.insert_header((CONTENT_TYPE, HeaderValue::from_static("application/json"))).body(bytes)
        }
        Err(error) => {
            tracing::error!(%error, "failed to serialize response");
            HttpResponse::InternalServerError().finish()
        }
    }
}

/// The 401 body, in the Keystone format that clients expect.
#[derive(Serialize)]
struct StrangerBody {
    error: Stranger,
}

#[derive(Serialize)]
struct Stranger {
    code: u16,
    title: &'static str,
    message: &'static str,
}

#[derive(Serialize)]
struct Unacceptable {
    code: u16,
    title: &'static str,
    description: Option<&'static str>,
}

#[derive(Serialize)]
struct ErrorBody<'a> {
    code: u16,
    #[serde(rename = "type")]
    kind: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    message: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    errors: Option<Errors<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    request_id: Option<Printed<RequestId>>,
}

/// Clients expect the list wrapped in an object.
#[derive(Serialize)]
struct Errors<'a> {
    errors: Violations<'a>,
}

struct Violations<'a>(&'a [Violation]);

impl Serialize for Violations<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut list = serializer.serialize_seq(Some(self.0.len()))?;
        for violation in self.0 {
            list.serialize_element(&ViolationView {
                path: Path(&violation.path),
                message: &violation.message,
                validator: &violation.validator,
                validator_value: match &violation.validator_value {
                    ValidatorValue::Text(text) => Wanted::One(text),
                    ValidatorValue::List(list) => Wanted::Many(list),
                },
            })?;
        }
        list.end()
    }
}

#[derive(Serialize)]
struct ViolationView<'a> {
    path: Path<'a>,
    message: &'a str,
    validator: &'a str,
    validator_value: Wanted<'a>,
}

struct Path<'a>(&'a [PathElement]);

impl Serialize for Path<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut list = serializer.serialize_seq(Some(self.0.len()))?;
        for element in self.0 {
            match element {
                PathElement::Name(name) => list.serialize_element(name)?,
                PathElement::Index(index) => list.serialize_element(index)?,
            }
        }
        list.end()
    }
}

#[derive(Serialize)]
#[serde(untagged)]
enum Wanted<'a> {
    One(&'a str),
    Many(&'a [Option<String>]),
}

/// Serializes a value as a JSON string through its `Display` impl.
pub(crate) struct Printed<T>(pub(super) T);

impl<T: fmt::Display> Serialize for Printed<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use actix_web::body::to_bytes;
    use serde_json::{Value, json};

    use super::*;

    async fn rendered(error: impl Into<ApiError>) -> (u16, Option<String>, Value) {
        let response = error.into().respond(None);
        let status = response.status().as_u16();
        let retry = response.headers().get(RETRY_AFTER).map(|value| value.to_str().unwrap().to_owned());
        let bytes = to_bytes(response.into_body()).await.unwrap();
        (status, retry, serde_json::from_slice(&bytes).unwrap_or(Value::Null))
    }

    #[actix_web::test]
    async fn fault_keeps_type_and_message() {
        let (status, retry, body) = rendered(Fault::not_found("zone_not_found", "Could not find Zone")).await;
        assert_eq!((status, retry), (404, None));
        assert_eq!(body, json!({"code": 404, "type": "zone_not_found", "message": "Could not find Zone"}));
        let (_, _, body) = rendered(ApiError::forbidden()).await;
        assert_eq!(body, json!({"code": 403, "type": "forbidden"}));
        let request = RequestId::random();
        let response = ApiError::method_not_allowed().respond(Some(request));
        let bytes = to_bytes(response.into_body()).await.unwrap();
        let text = format!(r#"{{"code":405,"type":"method_not_allowed","request_id":"{request}"}}"#);
        assert_eq!(bytes, text);
    }

    #[actix_web::test]
    async fn internal_error_hides_details() {
        for fault in [Fault::internal("store", "table zones is gone"), Fault::unknown_schema("get_zone", 9)] {
            assert_eq!(rendered(fault).await, (500, None, json!({"code": 500, "type": "unknown"})));
        }
        let (status, _, body) = rendered(Fault::internal("no_servers_configured", "none")).await;
        assert_eq!((status, &body["type"]), (500, &json!("no_servers_configured")));
    }

    #[actix_web::test]
    async fn message_that_an_old_service_lacks_can_be_retried() {
        let fault = Fault::unknown_method("central", "get_zone_soa");
        let (status, retry, body) = rendered(fault.clone()).await;
        assert_eq!((status, retry.as_deref(), &body["type"]), (503, Some("1"), &json!(UPGRADE_INCOMPLETE)));
        assert_eq!(rendered(fault.and_maybe_done()).await.0, 500);
    }

    #[actix_web::test]
    async fn transient_errors_set_retry_after() {
        for fault in
            [Fault::overloaded("central"), Fault::unreachable("central"), Fault::unavailable("x", "y")]
        {
            let (status, retry, _) = rendered(fault).await;
            assert_eq!((status, retry.as_deref()), (503, Some("1")));
        }
        let (status, _, body) = rendered(Fault::timeout()).await;
        assert_eq!((status, &body["type"]), (504, &json!("timeout")));
    }

    #[actix_web::test]
    async fn violations_are_wrapped_in_an_object() {
        let finding = |index, wanted| Violation {
            path: vec![PathElement::Name("records".into()), PathElement::Index(index)],
            message: "'x' is not a 'A' Record".into(),
            validator: "format".into(),
            validator_value: wanted,
        };
        let (status, _, body) = rendered(Fault::violations(vec![
            finding(2, ValidatorValue::List(vec![Some("A".into()), None])),
            finding(3, ValidatorValue::Text("email".into())),
        ]))
        .await;
        assert_eq!(status, 400);
        assert_eq!(
            body,
            json!({"code": 400, "type": "invalid_object", "errors": {"errors": [
                {"path": ["records", 2], "message": "'x' is not a 'A' Record", "validator": "format",
                 "validator_value": ["A", null]},
                {"path": ["records", 3], "message": "'x' is not a 'A' Record", "validator": "format",
                 "validator_value": "email"},
            ]}})
        );
    }
}
