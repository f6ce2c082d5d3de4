//! Maps failures to Designate-compatible error responses.
//!
//! Invariants:
//! - [`ApiError::respond`] renders every error.
//! - Every error is JSON with `code`, `type`, `message` and `request_id`. Designate's other members are beside them.
//! - An unexpected internal error reveals only the request id.

use std::borrow::Cow;
use std::fmt;

use actix_web::http::StatusCode;
use actix_web::http::header::{CONTENT_TYPE, HeaderName, HeaderValue, RETRY_AFTER, WWW_AUTHENTICATE};
use actix_web::{HttpResponse, ResponseError};
use ordain_domain::ids::RequestId;
use ordain_domain::service::problems::fault_kinds;
use ordain_domain::violation::{PathElement, ValidatorValue, Violation};
use ordain_remote::policy::NoAnswer;
use serde::ser::SerializeSeq;
use serde::{Serialize, Serializer};
use serde_json::{Value, json};

use super::error_text;
use crate::transport::{Fault, FaultCode};

pub(super) const REQUEST_ID: HeaderName = HeaderName::from_static("x-openstack-request-id");
/// `Retry-After`, in seconds, when a dependency is unavailable or overloaded.
const RETRY_SOON: HeaderValue = HeaderValue::from_static("1");
/// `Retry-After`, in seconds, in maintenance mode.
const RETRY_LATER: HeaderValue = HeaderValue::from_static("60");
/// The error type for a message that its receiver is too old to know.
const UPGRADE_INCOMPLETE: &str = "upgrade_incomplete";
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
    /// The `Accept` header excludes these media types, which are all that the route has.
    NotAcceptable(String),
    BodyTooLarge,
    /// The token is missing or invalid. Holds the `WWW-Authenticate` challenge.
    Unauthorized(HeaderValue),
    /// The project exceeded its rate limit. Holds `Retry-After` in seconds.
    RateLimited(u64),
    /// Maintenance mode is on and the caller lacks the maintenance role.
    Maintenance,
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

    /// Renders the error. A request outside the pipeline has no id yet, and gets one here.
    pub(super) fn respond(&self, request: Option<RequestId>) -> HttpResponse {
        self.respond_with(request, self.status_code(), self.designate_members().as_ref())
    }

    /// Like [`Self::respond`], with this status and with the members of the object `extra`.
    pub(super) fn respond_with(
        &self,
        request: Option<RequestId>,
        status: StatusCode,
        extra: Option<&Value>,
    ) -> HttpResponse {
        let request = request.unwrap_or_else(RequestId::random);
        if let Self::Fault(fault) = self
            && self.status_code().is_server_error()
        {
            tracing::error!(
                %request, request_id = %request, code = ?fault.code, kind = %fault.kind, reason = fault.message,
                "request failed"
            );
        }
        let fault = self.shown();
        let body = ErrorBody {
            code: status.as_u16(),
            kind: &fault.kind,
            message: error_text::of(&fault),
            errors: (!fault.details.is_empty()).then_some(Errors { errors: Violations(&fault.details) }),
            request_id: Printed(request),
            extra,
        };
        let mut response = HttpResponse::build(status);
        response.insert_header((REQUEST_ID, request.to_string()));
        if let Some(header) = self.header(status) {
            response.insert_header(header);
        }
        json(&mut response, &body)
    }

    /// The `message` of the response.
    pub(super) fn message(&self) -> String {
        error_text::of(&self.shown())
    }

    /// What the client may know of the error.
    fn shown(&self) -> Cow<'_, Fault> {
        let status = self.status_code();
        let bare = |kind: &'static str| Fault::new(FaultCode::Other(status.as_u16()), kind);
        let is_internal = status == StatusCode::INTERNAL_SERVER_ERROR;
        Cow::Owned(match self {
            Self::Fault(fault) if is_internal && !KNOWN_INTERNAL.contains(&fault.kind.as_ref()) => {
                bare("unknown")
            }
            Self::Fault(fault) => return Cow::Borrowed(fault),
            Self::NotAcceptable(offers) => {
                bare("not_acceptable").with_message(format!("The Accept header must allow {offers}"))
            }
            Self::BodyTooLarge => bare("request_too_large"),
            Self::Unauthorized(_) => bare("unauthorized"),
            Self::RateLimited(_) => bare("too_many_requests"),
            Self::Maintenance => bare("maintenance"),
        })
    }

    /// The members of the errors that Designate's middleware renders in other forms.
    fn designate_members(&self) -> Option<Value> {
        match self {
            Self::NotAcceptable(_) => Some(json!({"title": "Not Acceptable", "description": null})),
            Self::Unauthorized(_) => Some(keystone_members(
                StatusCode::UNAUTHORIZED,
                "The request you have made requires authentication.",
            )),
            _ => None,
        }
    }

    fn header(&self, status: StatusCode) -> Option<(HeaderName, HeaderValue)> {
        let is_transient = matches!(status, StatusCode::SERVICE_UNAVAILABLE | StatusCode::TOO_MANY_REQUESTS);
        match self {
            Self::Unauthorized(challenge) => Some((WWW_AUTHENTICATE, challenge.clone())),
            Self::RateLimited(seconds) => Some((RETRY_AFTER, HeaderValue::from(*seconds))),
            Self::Maintenance => Some((RETRY_AFTER, RETRY_LATER)),
            _ => is_transient.then_some((RETRY_AFTER, RETRY_SOON)),
        }
    }
}

/// An error in the form that Keystone's clients read.
pub(super) fn keystone_members(status: StatusCode, message: &str) -> Value {
    json!({"error": {"code": status.as_u16(), "title": status.canonical_reason(), "message": message}})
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

#[derive(Serialize)]
struct ErrorBody<'a> {
    code: u16,
    #[serde(rename = "type")]
    kind: &'a str,
    message: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    errors: Option<Errors<'a>>,
    request_id: Printed<RequestId>,
    #[serde(flatten)]
    extra: Option<&'a Value>,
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

    use super::*;

    async fn rendered(error: impl Into<ApiError>) -> (u16, Option<String>, Value) {
        let response = error.into().respond(None);
        let status = response.status().as_u16();
        let retry = response.headers().get(RETRY_AFTER).map(|value| value.to_str().unwrap().to_owned());
        let bytes = to_bytes(response.into_body()).await.unwrap();
        let mut body: Value = serde_json::from_slice(&bytes).unwrap();
        assert!(body.as_object_mut().unwrap().remove("request_id").is_some());
        (status, retry, body)
    }

    #[actix_web::test]
    async fn fault_keeps_type_and_message() {
        let (status, retry, body) = rendered(Fault::not_found("zone_not_found", "Could not find Zone")).await;
        assert_eq!((status, retry), (404, None));
        assert_eq!(body, json!({"code": 404, "type": "zone_not_found", "message": "Could not find Zone"}));
        let (_, _, body) = rendered(ApiError::forbidden()).await;
        assert!(body["message"].as_str().unwrap().contains("policy"), "{body}");
        let request = RequestId::random();
        let response = ApiError::bad_request("why").respond(Some(request));
        let bytes = to_bytes(response.into_body()).await.unwrap();
        let text = format!(r#"{{"code":400,"type":"bad_request","message":"why","request_id":"{request}"}}"#);
        assert_eq!(bytes, text);
    }

    #[actix_web::test]
    async fn internal_error_hides_details() {
        for fault in [Fault::internal("store", "table zones is gone"), Fault::unknown_schema("get_zone", 9)] {
            let message = "Internal error; the server's log has its cause under the request id";
            assert_eq!(
                rendered(fault).await,
                (500, None, json!({"code": 500, "type": "unknown", "message": message}))
            );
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
        let message = "'x' is not a 'A' Record; 'x' is not a 'A' Record";
        assert_eq!(
            body,
            json!({"code": 400, "type": "invalid_object", "message": message, "errors": {"errors": [
                {"path": ["records", 2], "message": "'x' is not a 'A' Record", "validator": "format",
                 "validator_value": ["A", null]},
                {"path": ["records", 3], "message": "'x' is not a 'A' Record", "validator": "format",
                 "validator_value": "email"},
            ]}})
        );
    }
}
