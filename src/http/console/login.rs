//! `/console/login`: how to sign in, the exchange of a Keystone password for a token, and signing out.
//!
//! The browser cannot ask Keystone itself: the console may connect to no other origin.
//!
//! Invariants:
//! - The password goes only to Keystone. No log line or error contains any part of the request's body.
//! - Keystone sees only this process's address, so attempts are limited here, per client address and in total.

use actix_web::http::StatusCode;
use actix_web::http::header::CACHE_CONTROL;
use actix_web::{HttpRequest, HttpResponse, web};
use ordain_domain::auth::identity::Identity;
use ordain_domain::auth::static_token::SecretToken;
use ordain_domain::ids::RequestId;
use ordain_domain::service::problems::fault_kinds;
use ordain_net::http::Token;
use ordain_remote::keystone::{Keystone, KeystoneError, UserLogin};
use ordain_runtime::sync::fair_limit::{self, FairLimit, Permit};
use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::single_sign_on;
use crate::http::Api;
use crate::http::auth::noauth::header;
use crate::http::error::{ApiError, json};
use crate::http::extract::body::{Streamed, unsupported};
use crate::http::middleware::rate_limit::RateLimiter;
use crate::http::openapi::{Body, Operation};
use crate::http::root::not_allowed;
use crate::http::routes::Routes;
use crate::transport::{Fault, FaultCode};

const ATTEMPTS_PER_SECOND: u32 = 1;
const ATTEMPT_BURST: u32 = 10;
/// The attempts of all clients together.
const ATTEMPTS: fair_limit::Limits =
    fair_limit::Limits { admitted_per_key: 64, running_per_key: 16, ..fair_limit::Limits::NONE };

#[derive(Debug)]
pub(super) struct Limits {
    per_client: Option<RateLimiter>,
    in_flight: FairLimit,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            per_client: RateLimiter::new(ATTEMPTS_PER_SECOND, ATTEMPT_BURST),
            in_flight: FairLimit::new(ATTEMPTS),
        }
    }
}

#[derive(Serialize, JsonSchema)]
struct LoginMethod {
    /// The configured authentication: none, token or keystone.
    #[schemars(example = &"keystone")]
    strategy: &'static str,
    /// Whether single sign-on with OpenID Connect is configured.
    oidc: bool,
}

/// A Keystone user and the project to work in.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Credentials {
    username: String,
    password: String,
    /// The project's name.
    project: String,
    /// The name of the user's domain, usually Default.
    user_domain: String,
    /// The name of the project's domain, usually Default.
    project_domain: String,
}

#[derive(Serialize, JsonSchema)]
struct IssuedToken {
    /// The value for X-Auth-Token.
    token: String,
}

pub(super) fn routes(routes: &mut Routes) {
    routes
        .at("/console/login", async || not_allowed("GET, POST, DELETE"))
        .get(method, || {
            Operation::new("getLoginMethod", "Shows how users of the web console sign in")
                .answers::<LoginMethod>(200)
                .fails(&[404])
        })
        .post(log_in, || {
            Operation::new("logIn", "Exchanges a Keystone password for a token, if the web console is on")
                .takes(Body::of::<Credentials>())
                .answers::<IssuedToken>(201)
                .fails(&[401, 404, 429, 503])
        })
        .delete(log_out, || {
            Operation::new(
                "logOut",
                "Revokes the Keystone or sign-in token in X-Auth-Token, if the web console is on",
            )
            .done(204)
            .fails(&[403, 404, 429, 500, 503, 504])
        });
}

/// These routes are outside the pipeline, which would otherwise render the error.
pub(super) fn respond(result: Result<HttpResponse, ApiError>) -> HttpResponse {
    result.unwrap_or_else(|error| error.respond(Some(RequestId::random())))
}

pub(super) fn require_console(api: &Api) -> Result<(), ApiError> {
    match api.console.is_enabled {
        true => Ok(()),
        false => Err(Fault::not_found("console_not_found", "[api] console is off").into()),
    }
}

async fn method(api: web::Data<Api>) -> HttpResponse {
    let strategy = match (api.auth.keystone_client(), api.auth.is_by_token()) {
        (Some(_), _) => "keystone",
        (None, true) => "token",
        (None, false) => "none",
    };
    let method = LoginMethod { strategy, oidc: api.console.oidc.is_some() };
    respond(require_console(&api).map(|()| json(&mut HttpResponse::Ok(), &method)))
}

fn keystone(api: &Api) -> Result<&Keystone, ApiError> {
    require_console(api)?;
    let missing = || Fault::not_found("keystone_not_found", "[auth] strategy is not keystone").into();
    api.auth.keystone_client().ok_or_else(missing)
}

/// Counts one request to Keystone or the OpenID Connect provider against the limits.
pub(super) async fn admit(api: &Api, request: &HttpRequest) -> Result<Permit, ApiError> {
    let client = api.origin(request.head()).client;
    let bucket = Identity { user: client.map(|address| address.to_string()), ..Identity::default() };
    let Limits { per_client, in_flight } = &api.console.logins;
    if let Some(Err(wait)) = per_client.as_ref().map(|limiter| limiter.take(&bucket)) {
        return Err(ApiError::RateLimited(wait.as_secs() + 1));
    }
    let ticket = in_flight.admit(&()).map_err(|_| ApiError::RateLimited(1))?;
    let permit = ticket.run_before(Instant::now() + api.settings.call_timeout).await;
    permit.map_err(|_| Fault::unavailable("overloaded", "Too many sign-ins are in progress").into())
}

fn unavailable(error: &KeystoneError) -> ApiError {
    tracing::warn!(%error, "keystone request for the console failed");
    Fault::unavailable(fault_kinds::IDENTITY_UNAVAILABLE, "The identity service is unavailable").into()
}

/// Reads a JSON object with the strings `fields`. The parser's message is dropped, because it could quote one.
pub(super) async fn read_secrets<T: DeserializeOwned>(
    mut body: Streamed,
    fields: &str,
) -> Result<T, ApiError> {
    // Another site's page cannot send this type without a preflight.
    if body.media != "application/json" {
        return Err(unsupported(&body.media));
    }
    serde_json::from_slice(&body.all().await?)
        .map_err(|_| ApiError::invalid_object(format!("Expected an object with the strings {fields}")))
}

async fn log_in(api: web::Data<Api>, request: HttpRequest, body: Result<Streamed, ApiError>) -> HttpResponse {
    let attempt = async {
        let keystone = keystone(&api)?;
        let fields = "username, password, project, user_domain and project_domain";
        let given: Credentials = read_secrets(body?, fields).await?;
        let _permit = admit(&api, &request).await?;
        let login = UserLogin {
            user: &given.username,
            user_domain: &given.user_domain,
            password: &given.password,
            project: &given.project,
            project_domain: &given.project_domain,
        };
        let Some(token) = keystone.issue_token(&login).await.map_err(|error| unavailable(&error))? else {
            let refused = Fault::new(FaultCode::Other(401), "invalid_credentials");
            return Err(refused.with_message("Keystone refused this user name, password or project").into());
        };
        let mut response = HttpResponse::build(StatusCode::CREATED);
        Ok(json(response.insert_header((CACHE_CONTROL, "no-store")), &IssuedToken { token }))
    };
    respond(attempt.await)
}

async fn log_out(api: web::Data<Api>, request: HttpRequest) -> HttpResponse {
    let attempt = async {
        if api.console.oidc.is_some() {
            single_sign_on::sign_out(&api, &request).await?;
            return Ok(HttpResponse::NoContent().finish());
        }
        let keystone = keystone(&api)?;
        // Keystone must not see an API token. Signing out leaves that valid, as it does with single sign-on.
        if let Some(text) = header(request.headers(), "x-auth-token")
            && !SecretToken::is_for_api(text.trim())
            && let Some(token) = Token::new(&text)
        {
            let _permit = admit(&api, &request).await?;
            keystone.revoke(&token).await.map_err(|error| unavailable(&error))?;
            api.auth.reject(&text);
        }
        Ok(HttpResponse::NoContent().finish())
    };
    respond(attempt.await)
}
