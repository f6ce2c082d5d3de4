//! `/identity`: Keystone's sign-in with an API token as the secret, for clients that cannot work without one. It is
//! mounted unless Ordain itself uses Keystone. Keystone documents these routes, so they are not in `/openapi.json`.
//!
//! Invariants:
//! - Nothing is stored. The client gets its own token back, which therefore keeps its rules, networks and expiry. Only a
//!   server for tests wraps it in a session of one hour, so that a client's second sign-in can be tested.
//! - No log line or response body contains any part of the request's body.
//! - There is no DELETE, because a client that signs out would destroy a permanent token.

mod public_url;
mod request;
mod view;

use actix_web::dev::HttpServiceFactory;
use actix_web::guard::fn_guard;
use actix_web::http::header::{ALLOW, CACHE_CONTROL, HeaderMap, HeaderValue};
use actix_web::http::{Method, StatusCode};
use actix_web::middleware::{DefaultHeaders, NormalizePath};
use actix_web::{HttpMessage as _, HttpRequest, HttpResponse, ResponseError as _, web};
use ordain_domain::time::Timestamp;
use serde_json::json;

use self::request::SignIn;
use super::Api;
use super::auth::{AUTH_TOKEN, noauth};
use super::error::{ApiError, json, keystone_members};
use super::extract::body::Streamed;
use super::middleware::intercept::Sessions;
use super::middleware::pipeline::ACCESS_LOG;
use super::routes::Routes;
use super::settings::MAX_SIGN_IN_BYTES;
use super::v2::HandlerResult;
use crate::transport::{Fault, FaultCode};

const SUBJECT_TOKEN: &str = "x-subject-token";
const WITHIN_RULES: bool = true;

pub(super) fn routes() -> Routes {
    let mut routes = Routes::with_prefix("/identity");
    routes.at("", async || wrong_method("GET")).undocumented(Method::GET, versions, WITHIN_RULES);
    routes.at("/v3", async || wrong_method("GET")).undocumented(Method::GET, version, WITHIN_RULES);
    routes
        .at("/v3/auth/tokens", async || wrong_method("GET, POST"))
        .undocumented(Method::GET, show_token, WITHIN_RULES)
        .undocumented(Method::POST, sign_in, WITHIN_RULES);
    routes
}

pub(super) fn scope() -> impl HttpServiceFactory + use<> {
    web::scope("/identity")
        .wrap(NormalizePath::trim())
        .wrap(DefaultHeaders::new().add((CACHE_CONTROL, "no-store")))
        .configure(|config| routes().register(config))
        .default_service(web::to(not_implemented))
}

/// Answers the sign-in of a client whose auth URL lacks `/identity`. Must follow [`scope`].
pub(super) fn misdirected() -> impl HttpServiceFactory + use<> {
    let is_sign_in = fn_guard(|request| request.head().uri.path().ends_with("/auth/tokens"));
    web::scope("").guard(is_sign_in).default_service(web::to(not_implemented))
}

async fn versions(api: web::Data<Api>, request: HttpRequest) -> HttpResponse {
    respond(api.public_url(&request).map(|base| {
        json(&mut HttpResponse::MultipleChoices(), &json!({"versions": {"values": [view::version(&base)]}}))
    }))
}

async fn version(api: web::Data<Api>, request: HttpRequest) -> HttpResponse {
    let base = api.public_url(&request);
    respond(base.map(|base| json(&mut HttpResponse::Ok(), &json!({"version": view::version(&base)}))))
}

async fn sign_in(
    api: web::Data<Api>,
    request: HttpRequest,
    body: Result<Streamed, ApiError>,
) -> HttpResponse {
    let attempt = async {
        let given = SignIn::parse(&body?.all().await?)?;
        answer(&api, &request, &given, StatusCode::CREATED).await
    };
    respond_to_sign_in(&api, &request, attempt.await.map_err(name_own_limit))
}

/// The usual message for a large body names settings that do not apply to a sign-in.
fn name_own_limit(error: ApiError) -> ApiError {
    if !matches!(error, ApiError::BodyTooLarge) {
        return error;
    }
    let message = format!("Request body is too large. A sign-in may have {} KiB.", MAX_SIGN_IN_BYTES >> 10);
    Fault::too_large("request_too_large", message).into()
}

/// gophercloud sends this instead of a POST if it has a token and no scope.
async fn show_token(api: web::Data<Api>, request: HttpRequest) -> HttpResponse {
    let token = noauth::header(request.headers(), AUTH_TOKEN).unwrap_or_default();
    let subject = noauth::header(request.headers(), SUBJECT_TOKEN);
    if api.auth.is_by_token() && subject.is_some_and(|subject| subject != token) {
        let refusal = Fault::forbidden("forbidden", "X-Subject-Token must equal X-Auth-Token");
        return respond_to_sign_in(&api, &request, Err(refusal.into()));
    }
    let result = answer(&api, &request, &SignIn::unscoped(&token), StatusCode::OK).await;
    respond_to_sign_in(&api, &request, result)
}

async fn answer(api: &Api, request: &HttpRequest, given: &SignIn, status: StatusCode) -> HandlerResult {
    let base = api.public_url(request)?;
    let sessions = request.extensions().get::<Sessions>().cloned();
    let session = sessions.map(|sessions| sessions.sign_in(&given.secret)).transpose();
    let session =
        session.map_err(|_| unauthorized("The session has ended; sign in again with the credential"))?;
    let secret = session.as_ref().map_or(&given.secret, |session| &session.credential);
    let (holder, mut issued_at, mut expires_at) = match api.verify_secret(request.head(), secret).await {
        Ok(Some(verified)) => {
            given.check_scope(verified.identity.project.as_ref()).map_err(unauthorized)?;
            (verified.identity.clone(), verified.issued_at, verified.expires_at)
        }
        Ok(None) => (noauth::claimed(&HeaderMap::new()), Timestamp::default(), None),
        Err(ApiError::Unauthorized(_)) => {
            return Err(unauthorized(
                "The secret must be a token from `ordain token create` that is still valid",
            ));
        }
        Err(error) => return Err(error),
    };
    // Without authentication, the secret can be any text.
    let is_usable = !secret.is_empty() && HeaderValue::from_str(secret).is_ok();
    let mut token = if is_usable { secret.clone() } else { String::from("noauth") };
    if let Some(mut session) = session {
        session.credential = token;
        token = session.token();
        issued_at = session.issued_at;
        expires_at = expires_at.into_iter().chain([session.expires_at()]).min();
    }
    let body = view::token(&holder, issued_at, expires_at, &base);
    Ok(json(HttpResponse::build(status).insert_header((SUBJECT_TOKEN, token)), &body))
}

fn unauthorized(message: impl Into<String>) -> ApiError {
    Fault::new(FaultCode::Other(401), "unauthorized").with_message(message).into()
}

fn wrong_method(allowed: &'static str) -> HttpResponse {
    let mut response = respond(Err(ApiError::method_not_allowed()));
    response.headers_mut().insert(ALLOW, HeaderValue::from_static(allowed));
    response
}

async fn not_implemented() -> HttpResponse {
    let message = "Of Keystone, Ordain serves only the sign-in, whose auth URL ends in /identity/v3";
    respond(Err(Fault::not_found("not_found", message).into()))
}

/// These routes are outside the pipeline, which would otherwise write a refusal to the access log.
fn respond_to_sign_in(api: &Api, request: &HttpRequest, result: HandlerResult) -> HttpResponse {
    if let Err(error) = &result
        && api.settings.access_log
    {
        let client = api.origin(request.head()).client.map(tracing::field::display);
        let status = error.status_code().as_u16();
        tracing::info!(target: ACCESS_LOG, client, method = %request.method(), path = request.path(), status, "sign-in refused");
    }
    respond(result)
}

/// Adds Keystone's members to an error, because keystoneauth shows only those.
fn respond(result: HandlerResult) -> HttpResponse {
    result.unwrap_or_else(|error| {
        let status = error.status_code();
        error.respond_with(None, status, Some(&keystone_members(status, &error.message())))
    })
}
