//! CORS response headers (Fetch standard, section 3.2). `actix-cors` is not used because it answers a refused preflight
//! with 400.
//!
//! Invariants:
//! - A request from an origin that is not allowed is served normally, without CORS headers.
//! - A preflight is granted in full or not at all.
//! - Credentials are never allowed for the wildcard origin.

use actix_web::Error;
use actix_web::body::MessageBody;
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::http::Method;
use actix_web::http::header::{
    ACCESS_CONTROL_ALLOW_CREDENTIALS, ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS,
    ACCESS_CONTROL_ALLOW_ORIGIN, ACCESS_CONTROL_EXPOSE_HEADERS, ACCESS_CONTROL_MAX_AGE,
    ACCESS_CONTROL_REQUEST_HEADERS, ACCESS_CONTROL_REQUEST_METHOD, HeaderMap, HeaderName, HeaderValue,
    ORIGIN, VARY,
};
use actix_web::middleware::Next;
use actix_web::web;
use ordain_config::CorsConfig;

use crate::http::Api;

const ALLOWED_METHODS: [&str; 6] = ["GET", "PUT", "POST", "DELETE", "PATCH", "HEAD"];
/// Request headers allowed in addition to [`SAFELISTED_HEADERS`].
const ALLOWED_HEADERS: [&str; 8] = [
    "x-auth-token",
    "x-auth-sudo-tenant-id",
    "x-auth-sudo-project-id",
    "x-auth-all-projects",
    "x-designate-edit-managed-records",
    "x-designate-hard-delete",
    "x-designate-delete-shares",
    "openstack-dns-hide-counts",
];
/// CORS-safelisted request headers. They can still appear in a preflight: only three content types are safelisted.
const SAFELISTED_HEADERS: [&str; 5] =
    ["accept", "accept-language", "content-language", "content-type", "range"];
/// Response headers exposed in addition to the safelisted ones.
const EXPOSED_HEADERS: &str = "X-OpenStack-Request-ID,Host";

type CorsHeaders = Vec<(HeaderName, HeaderValue)>;

/// Middleware that wraps the whole application.
pub(crate) async fn run<B: MessageBody + 'static>(
    request: ServiceRequest,
    next: Next<B>,
) -> Result<ServiceResponse<B>, Error> {
    let granted = match request.app_data::<web::Data<Api>>() {
        Some(api) => cors_headers(&api.settings.cors, request.method(), request.headers()),
        None => None,
    };
    let mut response = next.call(request).await?;
    for (name, value) in granted.into_iter().flatten() {
        response.headers_mut().append(name, value);
    }
    Ok(response)
}

/// Returns the CORS headers for a request, or `None` if it gets none.
fn cors_headers(config: &CorsConfig, method: &Method, headers: &HeaderMap) -> Option<CorsHeaders> {
    if config.allowed_origin.is_empty() {
        return None;
    }
    let origin = headers.get(ORIGIN)?;
    let is_listed = config.allowed_origin.iter().any(|allowed| allowed.as_bytes() == origin.as_bytes());
    let mut granted = CorsHeaders::new();
    if *method == Method::OPTIONS {
        let requested = headers.get(ACCESS_CONTROL_REQUEST_METHOD)?;
        ALLOWED_METHODS.iter().find(|method| method.as_bytes() == requested.as_bytes())?;
        granted.push((ACCESS_CONTROL_ALLOW_METHODS, requested.clone()));
        if let Some(requested) = headers.get(ACCESS_CONTROL_REQUEST_HEADERS) {
            let names = requested.to_str().ok()?.split(',').map(str::trim).filter(|name| !name.is_empty());
            let known = |name: &str| {
                ALLOWED_HEADERS
                    .iter()
                    .chain(&SAFELISTED_HEADERS)
                    .any(|known| known.eq_ignore_ascii_case(name))
            };
            if !names.into_iter().all(known) {
                return None;
            }
            granted.push((ACCESS_CONTROL_ALLOW_HEADERS, requested.clone()));
        }
        granted.push((ACCESS_CONTROL_MAX_AGE, HeaderValue::from(config.max_age.as_secs())));
    } else {
        granted.push((ACCESS_CONTROL_EXPOSE_HEADERS, HeaderValue::from_static(EXPOSED_HEADERS)));
    }
    if is_listed {
        granted.push((ACCESS_CONTROL_ALLOW_ORIGIN, origin.clone()));
        granted.push((VARY, HeaderValue::from_static("Origin")));
        if config.allow_credentials {
            granted.push((ACCESS_CONTROL_ALLOW_CREDENTIALS, HeaderValue::from_static("true")));
        }
    } else if config.allowed_origin.iter().any(|allowed| allowed == "*") {
        granted.push((ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*")));
    } else {
        return None;
    }
    Some(granted)
}
