//! `/console/login/oidc`: exchanges an OpenID Connect provider's authorization code for a short-lived token.
//!
//! Invariants:
//! - The browser holds all state between `start` and `finish`, and compares the `state` parameter itself.
//! - Both are open to anyone and cause requests to the provider, so they count against the limits of sign-ins.
//! - No log line or error contains the code or the verifier.

use actix_web::http::StatusCode;
use actix_web::http::header::CACHE_CONTROL;
use actix_web::{HttpRequest, HttpResponse, web};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ordain_domain::auth::identity::Identity;
use ordain_domain::auth::oidc::claims::User;
use ordain_domain::auth::oidc::groups;
use ordain_domain::auth::roles;
use ordain_domain::auth::static_token::{SecretToken, TokenHash};
use ordain_domain::ids::ProjectId;
use ordain_domain::service::problems::fault_kinds;
use ordain_remote::oidc::{OidcError, Provider};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::login::{admit, read_secrets, require_console, respond};
use crate::actors::central::api::creators::IssueSignInTokenTo;
use crate::actors::central::api::tokens::{IssueSignInToken, RevokeSignInToken};
use crate::http::auth::AUTH_TOKEN;
use crate::http::auth::noauth::header;
use crate::http::error::{ApiError, json};
use crate::http::extract::body::Streamed;
use crate::http::openapi::{Body, Operation};
use crate::http::routes::Routes;
use crate::http::{Api, root};
use crate::transport::{Cx, Fault, FaultCode};

/// How many of a user's groups an error lists.
const MAX_LISTED_GROUPS: usize = 50;

#[derive(Serialize, JsonSchema)]
struct AuthorizationRequest<'a> {
    /// The provider's page to send the browser to.
    url: String,
    /// Where the provider sends the browser afterwards, with the parameters code and state.
    redirect_uri: &'a str,
    /// The client must refuse a response with another state.
    state: String,
    /// The PKCE verifier. The client keeps it secret until it finishes the sign-in.
    verifier: String,
}

/// The provider's response to one authorization request.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct AuthorizationCode {
    code: String,
    verifier: String,
    /// The project to work in. Needed only if the user has several.
    project_id: Option<String>,
}

#[derive(Serialize, JsonSchema)]
struct SignedIn<'a> {
    /// The value for X-Auth-Token.
    token: &'a str,
    /// The user's name, for display.
    name: &'a str,
    project_id: &'a str,
}

/// The code is used up. The client signs in again, with one of these as project_id.
#[derive(Serialize, JsonSchema)]
struct ProjectChoice<'a> {
    projects: Vec<&'a str>,
}

pub(super) fn routes(routes: &mut Routes) {
    let not_allowed = async || root::not_allowed("POST");
    routes.at("/console/login/oidc/start", not_allowed).post(start, || {
        Operation::new("startSingleSignOn", "Starts a sign-in at the OpenID Connect provider")
            .answers::<AuthorizationRequest<'_>>(200)
            .fails(&[404, 429, 503])
    });
    routes.at("/console/login/oidc/finish", not_allowed).post(finish, || {
        Operation::new("finishSingleSignOn", "Exchanges the provider's authorization code for a token")
            .takes(Body::of::<AuthorizationCode>())
            .answers::<SignedIn<'_>>(201)
            .answers::<ProjectChoice<'_>>(200)
            .fails(&[401, 403, 404, 429, 500, 503, 504])
    });
}

fn provider(api: &Api) -> Result<&Provider, ApiError> {
    require_console(api)?;
    let missing = || Fault::not_found("oidc_not_found", "[auth.oidc] issuer is not set").into();
    api.console.oidc.as_ref().ok_or_else(missing)
}

fn uncached(status: StatusCode, body: &impl Serialize) -> HttpResponse {
    json(HttpResponse::build(status).insert_header((CACHE_CONTROL, "no-store")), body)
}

async fn start(api: web::Data<Api>, request: HttpRequest) -> HttpResponse {
    let attempt = async {
        let provider = provider(&api)?;
        let _permit = admit(&api, &request).await?;
        let random = || URL_SAFE_NO_PAD.encode(rand::random::<[u8; 32]>());
        let (state, verifier, redirect_uri) = (random(), random(), provider.redirect_uri.as_str());
        let url = provider.authorization_url(&state, &verifier).await.map_err(|error| failure(&error))?;
        Ok(uncached(StatusCode::OK, &AuthorizationRequest { url, redirect_uri, state, verifier }))
    };
    respond(attempt.await)
}

async fn finish(api: web::Data<Api>, request: HttpRequest, body: Result<Streamed, ApiError>) -> HttpResponse {
    let attempt = async {
        let provider = provider(&api)?;
        let given: AuthorizationCode = read_secrets(body?, "code and verifier").await?;
        let _permit = admit(&api, &request).await?;
        let user = provider.user(&given.code, &given.verifier).await.map_err(|error| failure(&error))?;
        sign_in(&api, provider, &user, given.project_id.as_deref()).await
    };
    respond(attempt.await)
}

/// Issues a token for the `wanted` project or the user's only one. Otherwise lists the projects to choose from.
async fn sign_in(
    api: &Api,
    provider: &Provider,
    user: &User,
    wanted: Option<&str>,
) -> Result<HttpResponse, ApiError> {
    let config = &provider.config;
    let received = user.groups.as_ref();
    let projects = received.map(|all| groups::projects(all, &config.groups, config.group_pattern.as_deref()));
    let Some(projects) = projects.filter(|projects| !projects.is_empty()) else {
        return Err(no_project(user, &config.groups_claim));
    };
    let chosen = match wanted {
        Some(project) => projects.get_key_value(project),
        None => projects.first_key_value().filter(|_| projects.len() == 1),
    };
    let Some((project, granted)) = chosen else {
        return Ok(uncached(StatusCode::OK, &ProjectChoice { projects: projects.keys().copied().collect() }));
    };
    let granted: Vec<String> = granted.iter().map(ToString::to_string).collect();
    let caller = Identity { roles: roles::with_implied(&granted), ..Identity::default() };
    if api.settings.maintenance && !caller.has_role(&api.settings.maintenance_role) {
        return Err(ApiError::Maintenance);
    }
    let secret = SecretToken::for_api(rand::random());
    let token = IssueSignInToken {
        hash: TokenHash::of(secret.reveal()),
        user: user.id.clone(),
        project: ProjectId::new(*project),
        roles: caller.roles,
        expires_at: provider.clock.now().plus(config.token_lifetime),
    };
    let cx = Cx::system(api.settings.call_timeout);
    let message = IssueSignInTokenTo { token, user_name: Some(user.name.clone()) };
    let token = api.central.call(&cx, message).await?.into_inner();
    let (name, roles) = (user.name.as_str(), token.roles.join(","));
    tracing::info!(user = user.id, name, project = *project, roles, token_id = %token.id, "user signed in");
    Ok(uncached(StatusCode::CREATED, &SignedIn { token: secret.reveal(), name, project_id: project }))
}

/// Revokes the request's token if a sign-in has issued it. Only a valid token reaches central, so no limit applies.
pub(super) async fn sign_out(api: &Api, request: &HttpRequest) -> Result<(), ApiError> {
    let Some(token) = header(request.headers(), AUTH_TOKEN) else { return Ok(()) };
    if let Err(error) = api.authenticate(request.head(), AUTH_TOKEN).await {
        return if matches!(error, ApiError::Unauthorized(_)) { Ok(()) } else { Err(error) };
    }
    let message = RevokeSignInToken { hash: TokenHash::of(token.trim()) };
    if api.central.call(&Cx::system(api.settings.call_timeout), message).await? {
        api.auth.reject(&token);
    }
    Ok(())
}

fn no_project(user: &User, claim: &str) -> ApiError {
    let reason = match &user.groups {
        Some(groups) if groups.is_empty() => "The identity provider lists no groups for you".to_owned(),
        Some(groups) => {
            let mut listed: Vec<&str> = groups.iter().take(MAX_LISTED_GROUPS).map(String::as_str).collect();
            listed.extend((groups.len() > MAX_LISTED_GROUPS).then_some("and more"));
            format!("None of your groups gives access to a project: {}", listed.join(", "))
        }
        None => format!(
            "The identity provider sent no claim {claim:?} with your groups; check [auth.oidc] scopes and \
             groups_claim"
        ),
    };
    tracing::info!(user = user.id, name = user.name, reason, "single sign-on refused");
    Fault::forbidden("no_matching_group", reason).into()
}

fn failure(error: &OidcError) -> ApiError {
    let reason = error.to_string();
    tracing::warn!(reason, "single sign-on failed");
    ApiError::from(match error {
        // The reason describes the operator's network.
        OidcError::Unavailable { .. } => Fault::unavailable(
            fault_kinds::IDENTITY_UNAVAILABLE,
            "The identity provider is unavailable. Tokens still work.",
        ),
        OidcError::Misconfigured(_) => Fault::unavailable("identity_misconfigured", reason),
        OidcError::CodeRefused | OidcError::Claims(_) => {
            Fault::new(FaultCode::Other(401), "invalid_credentials").with_message(reason)
        }
    })
}
