//! Authentication of API callers, by token or (in no-auth mode) by unverified headers.
//!
//! Invariants:
//! - With token authentication, identity headers sent by the client are ignored.
//! - Authentication fails closed, and tokens never appear in logs. Only `/identity` returns a caller's token, in a header.
//!
//! The token is resolved to an `Identity`. The identity travels in each message header; the token goes to no other
//! service of Ordain, so the API calls Neutron itself.

mod api_tokens;
mod cache;
mod keystone;
pub(crate) mod noauth;
mod revocations;
mod static_tokens;

use std::sync::Arc;
use std::time::Duration;

use actix_web::dev::RequestHead;
use actix_web::http::header::{HeaderMap, HeaderValue};
use ordain_config::{AuthConfig, AuthStrategy};
use ordain_domain::auth::credentials::{Catalogue, Revocation, Verified};
use ordain_domain::auth::identity::Identity;
use ordain_domain::auth::static_token::SecretToken;
use ordain_domain::ids::{ProjectId, StaticTokenId};
use ordain_domain::service::problems::fault_kinds;
use ordain_net::http::{Token, TrustError};
use ordain_remote::keystone::Keystone;
use ordain_runtime::clock::Clock;
use ordain_runtime::sync::spawn::SpawnBoxed as _;
use tokio::runtime::Handle;

use self::api_tokens::ApiTokens;
use self::cache::{Limits, TokenCache, TokenSource};
pub(crate) use self::revocations::RevocationWatch;
use self::static_tokens::StaticTokens;
use super::Api;
use super::error::ApiError;
use crate::actors::central::api::Central;
use crate::transport::{Fault, ServiceRef};

/// The header in which the clients of `/v2` send their token.
pub(super) const AUTH_TOKEN: &str = "x-auth-token";
/// Timeout for a token lookup in central.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of concurrent token lookups in central.
const MAX_LOOKUPS: usize = 64;
/// Upper bound on the cache TTL of a token that central stores.
const STATIC_TTL: Duration = Duration::from_secs(5);
/// Longer tokens are rejected without a lookup.
const MAX_TOKEN_BYTES: usize = 4096;
const MAY_NOT_DELEGATE: &str = "A restricted application credential, a trust, an EC2 credential or other delegated \
                                access cannot make tokens or keys, and neither can an unknown authentication method. \
                                Sign in as the user, or use an unrestricted application credential without access \
                                rules";

/// The API's authentication strategy.
#[derive(Debug, Clone)]
pub struct Authentication(Kind);

#[derive(Debug, Clone)]
enum Kind {
    NoAuth,
    Tokens(TokenAuth),
}

#[derive(Debug, Clone)]
struct TokenAuth {
    cache: TokenCache,
    /// For tokens that were made through the API or by signing in, if those are accepted.
    api_tokens: Option<TokenCache>,
    challenge: HeaderValue,
    service_roles: Arc<[String]>,
    /// Reject a service token that has none of `service_roles`.
    service_role_required: bool,
    /// This service's type, as named in application credential access rules.
    service: Arc<str>,
    keystone: Option<Arc<Keystone>>,
    /// Runs the Keystone requests that bypass the cache.
    runtime: Handle,
}

/// An authenticated caller and its service catalogue.
#[derive(Debug)]
pub(super) struct Caller {
    pub(super) identity: Identity,
    pub(super) catalogue: Arc<Catalogue>,
    pub(super) token: Presented,
}

/// What is known of a caller's token. At most one field is set.
#[derive(Debug, Default)]
pub(super) struct Presented {
    /// The token to forward to other OpenStack services.
    pub(super) keystone: Option<Token>,
    /// The id of one of Ordain's own tokens.
    pub(super) own: Option<StaticTokenId>,
}

impl Authentication {
    /// No authentication: identity headers are trusted as sent.
    #[must_use]
    pub const fn none() -> Self {
        Self(Kind::NoAuth)
    }

    /// Authenticates with Keystone tokens. Requests to Keystone run on `runtime`.
    ///
    /// # Errors
    /// If the CA file cannot be loaded.
    pub(crate) fn keystone(config: &AuthConfig, clock: Clock, runtime: Handle) -> Result<Self, TrustError> {
        let keystone = Arc::new(Keystone::new(config.keystone.clone(), clock)?);
        let source: Arc<dyn TokenSource> = Arc::clone(&keystone) as _;
        let (max_in_flight, request_timeout) = (config.keystone.max_requests, config.keystone.timeout);
        Ok(Self(Kind::Tokens(TokenAuth {
            cache: TokenCache::new(
                source,
                limits(config, max_in_flight, request_timeout),
                clock,
                runtime.clone(),
            ),
            api_tokens: None,
            challenge: challenge(&config.keystone.challenge()),
            service_roles: config.keystone.service_token_roles.clone().into(),
            service_role_required: config.keystone.service_token_roles_required,
            service: config.keystone.service_type.as_str().into(),
            keystone: Some(keystone),
            runtime,
        })))
    }

    /// Authenticates with the tokens that operators and users have made. Lookups in central run on `runtime`.
    #[must_use]
    pub fn tokens(config: &AuthConfig, central: ServiceRef<Central>, clock: Clock, runtime: Handle) -> Self {
        let source = Arc::new(StaticTokens { central: central.clone(), timeout: LOOKUP_TIMEOUT });
        Self(Kind::Tokens(TokenAuth {
            cache: TokenCache::new(source, lookup_limits(config), clock, runtime.clone()),
            api_tokens: None,
            challenge: HeaderValue::from_static("X-Auth-Token realm=\"ordain\""),
            service_roles: Arc::default(),
            service_role_required: false,
            service: Arc::default(),
            keystone: None,
            runtime,
        }))
        .with_api_tokens(config, central, clock)
    }

    /// Also accepts the tokens that were made through the API or by signing in.
    pub(crate) fn with_api_tokens(
        mut self,
        config: &AuthConfig,
        central: ServiceRef<Central>,
        clock: Clock,
    ) -> Self {
        if let Kind::Tokens(auth) = &mut self.0 {
            let source = Arc::new(ApiTokens { central, timeout: LOOKUP_TIMEOUT });
            auth.api_tokens =
                Some(TokenCache::new(source, lookup_limits(config), clock, auth.runtime.clone()));
        }
        self
    }

    /// Whether a token that is made through the API would work.
    pub(super) const fn accepts_api_tokens(&self) -> bool {
        matches!(self.0, Kind::Tokens(TokenAuth { api_tokens: Some(_), .. }))
    }

    /// Drops a deleted token from the cache. Other processes notice when their entries expire.
    pub(super) fn forget(&self, id: StaticTokenId) {
        if let Kind::Tokens(TokenAuth { api_tokens: Some(cache), .. }) = &self.0 {
            cache.evict_revoked(&[Revocation { audit_id: Some(id.to_string()), ..Revocation::default() }]);
        }
    }

    /// Returns the background task that polls Keystone for revocations, or `None` if polling is disabled.
    #[must_use]
    pub fn revocations(&self, config: &AuthConfig, clock: Clock) -> Option<RevocationWatch> {
        let Kind::Tokens(TokenAuth { cache, keystone: Some(keystone), .. }) = &self.0 else { return None };
        let interval = config.keystone.revocation_interval;
        let enabled = config.strategy == AuthStrategy::Keystone && !interval.is_zero();
        enabled.then(|| RevocationWatch::new(Arc::clone(keystone), cache.clone(), interval, clock))
    }

    pub(super) const fn is_by_token(&self) -> bool {
        matches!(self.0, Kind::Tokens(_))
    }

    /// The Keystone client, if that is the strategy.
    pub(super) fn keystone_client(&self) -> Option<&Keystone> {
        let Kind::Tokens(TokenAuth { keystone, .. }) = &self.0 else { return None };
        keystone.as_deref()
    }

    /// Stops accepting a token that was just revoked, without waiting for the revocation event.
    pub(super) fn reject(&self, token: &str) {
        if let Kind::Tokens(auth) = &self.0
            && let Some(cache) = auth.cache_for(token.trim())
        {
            cache.reject(token.trim());
        }
    }

    /// Fails unless Keystone confirms that the holder of `token` may create a credential that outlasts it. Returns
    /// the holder's name, to record with that credential.
    ///
    /// It bypasses the cache, which may hold a revoked token. A caller without a Keystone token is left to central.
    pub(super) async fn check_delegation(&self, token: Option<&Token>) -> Result<Option<String>, ApiError> {
        let Kind::Tokens(auth) = &self.0 else { return Ok(None) };
        let (Some(keystone), Some(token)) = (auth.keystone.clone(), token.cloned()) else { return Ok(None) };
        match auth.runtime.spawn_boxed(async move { keystone.holder(&token).await }).await {
            Ok(Ok(Some(holder))) if holder.may_delegate => Ok(holder.name),
            Ok(Ok(Some(_))) => Err(Fault::forbidden("forbidden", MAY_NOT_DELEGATE).into()),
            Ok(Ok(None)) => Err(auth.unauthorized()),
            Ok(Err(error)) => {
                tracing::warn!(%error, "failed to validate token with keystone");
                Err(identity_unavailable())
            }
            Err(_) => Err(identity_unavailable()),
        }
    }

    /// The project of Ordain's own user in Keystone, or `None` without Keystone.
    pub(super) async fn service_project(&self) -> Result<Option<ProjectId>, ApiError> {
        let Kind::Tokens(TokenAuth { keystone: Some(keystone), runtime, .. }) = &self.0 else {
            return Ok(None);
        };
        let keystone = Arc::clone(keystone);
        match runtime.spawn_boxed(async move { keystone.service_project().await }).await {
            Ok(Ok(project)) => Ok(project),
            Ok(Err(error)) => {
                tracing::warn!(%error, "failed to log in to keystone");
                Err(identity_unavailable())
            }
            Err(_) => Err(identity_unavailable()),
        }
    }

    /// Returns false only if Keystone reports that the project does not exist. Access denied and outages count as true.
    pub(super) async fn may_have_project(&self, token: Option<&Token>, project: &ProjectId) -> bool {
        let Kind::Tokens(TokenAuth { keystone: Some(keystone), runtime, .. }) = &self.0 else { return true };
        let (Some(token), false) = (token.cloned(), project.as_str().is_empty()) else { return true };
        let (keystone, project) = (Arc::clone(keystone), project.clone());
        let lookup = runtime.spawn_boxed(async move { keystone.may_have_project(&token, &project).await });
        match lookup.await {
            Ok(Ok(answer)) => answer,
            Ok(Err(error)) => {
                tracing::warn!(%error, "failed to look up project in keystone; assuming it exists");
                true
            }
            Err(_) => true,
        }
    }
}

impl Api {
    /// Authenticates a request by the token in `header`, and checks that the token may be used from its address.
    pub(super) async fn authenticate(&self, request: &RequestHead, header: &str) -> Result<Caller, ApiError> {
        match &self.auth.0 {
            Kind::NoAuth => Ok(Caller {
                identity: noauth::claimed(request.headers()),
                catalogue: Arc::default(),
                token: Presented::default(),
            }),
            Kind::Tokens(gate) => {
                let caller = gate.caller(request, header).await.map_err(|error| self.explain(error))?;
                api_tokens::check_networks(self, &caller.identity, request)?;
                Ok(caller)
            }
        }
    }

    /// Like [`Self::authenticate`], for the secret of a sign-in. Returns `None` if there is no authentication.
    pub(super) async fn verify_secret(
        &self,
        request: &RequestHead,
        secret: &str,
    ) -> Result<Option<Arc<Verified>>, ApiError> {
        let Kind::Tokens(gate) = &self.auth.0 else { return Ok(None) };
        let verified = gate.verify(secret, false).await.map_err(|error| self.explain(error))?;
        api_tokens::check_networks(self, &verified.identity, request)?;
        Ok(Some(verified))
    }

    fn explain(&self, error: ApiError) -> ApiError {
        match error {
            ApiError::Fault(fault) => self.with_cause(fault).into(),
            other => other,
        }
    }
}

impl TokenAuth {
    async fn caller(&self, request: &RequestHead, header: &str) -> Result<Caller, ApiError> {
        let headers = request.headers();
        let via_service = match headers.contains_key("x-service-token") {
            true => {
                let service = self.verified(headers, "x-service-token", false).await?;
                // Only Keystone can vouch for a service.
                let is_service = !service.identity.is_restricted()
                    && self.service_roles.iter().any(|role| service.identity.has_role(role));
                if self.service_role_required && !is_service {
                    return Err(self.unauthorized());
                }
                is_service
            }
            false => false,
        };
        let verified = self.verified(headers, header, via_service).await?;
        let (method, path) = (request.method.as_str(), request.uri.path());
        if !verified.covers(&self.service, method, path, via_service) {
            return Err(self.unauthorized());
        }
        // Forward only Keystone tokens. Ordain's own must not leak to other services.
        let token = headers.get(header).filter(|_| self.keystone.is_some());
        let token = token.and_then(|token| token.to_str().ok()).map(str::trim);
        let token = token.filter(|token| !SecretToken::is_for_api(token)).and_then(Token::new);
        let (identity, catalogue) = (verified.identity.clone(), Arc::clone(&verified.catalogue));
        let own = verified.audit_ids.first().filter(|_| token.is_none()).and_then(|id| id.parse().ok());
        Ok(Caller { identity, catalogue, token: Presented { keystone: token, own } })
    }

    async fn verified(
        &self,
        headers: &HeaderMap,
        name: &str,
        allow_expired: bool,
    ) -> Result<Arc<Verified>, ApiError> {
        let mut tokens = headers.get_all(name);
        let (Some(token), None) = (tokens.next(), tokens.next()) else { return Err(self.unauthorized()) };
        self.verify(token.to_str().unwrap_or_default().trim(), allow_expired).await
    }

    async fn verify(&self, token: &str, allow_expired: bool) -> Result<Arc<Verified>, ApiError> {
        if !(1..=MAX_TOKEN_BYTES).contains(&token.len()) || !token.bytes().all(|byte| byte.is_ascii_graphic())
        {
            return Err(self.unauthorized());
        }
        let Some(cache) = self.cache_for(token) else { return Err(self.unauthorized()) };
        match cache.look_up(token, allow_expired && !SecretToken::is_for_api(token)).await {
            Ok(Some(verified)) => Ok(verified),
            Ok(None) => Err(self.unauthorized()),
            Err(cache::SourceUnavailable(None)) => Err(identity_unavailable()),
            Err(cache::SourceUnavailable(Some(fault))) => Err(lookup_failure(fault)),
        }
    }

    /// The cache for this kind of token, if that is accepted.
    fn cache_for(&self, token: &str) -> Option<&TokenCache> {
        if SecretToken::is_for_api(token) { self.api_tokens.as_ref() } else { Some(&self.cache) }
    }

    fn unauthorized(&self) -> ApiError {
        ApiError::Unauthorized(self.challenge.clone())
    }
}

/// The reply to a request whose token central has failed to look up. The request has not begun, so the client may send
/// it again.
fn lookup_failure(fault: Fault) -> ApiError {
    match fault.code.status() {
        503 => Fault { maybe_done: false, ..fault }.into(),
        504 => Fault::unreachable("central")
            .with_message("central did not answer in time; it or its database may be failing")
            .into(),
        _ => identity_unavailable(),
    }
}

fn identity_unavailable() -> ApiError {
    Fault::unavailable(fault_kinds::IDENTITY_UNAVAILABLE, "The identity service is unavailable").into()
}

const fn limits(config: &AuthConfig, max_in_flight: usize, request_timeout: Duration) -> Limits {
    Limits {
        ttl: config.cache_ttl,
        negative_ttl: config.cache_negative_ttl,
        grace: config.outage_grace,
        capacity: config.cache_capacity,
        max_in_flight,
        request_timeout,
    }
}

/// The limits for tokens that central stores. Lookups are cheap and there are no revocation events, so the TTL is short.
///
/// There is no grace: a request needs central anyway, so serving a stale entry could only help a revoked token.
fn lookup_limits(config: &AuthConfig) -> Limits {
    let limits = limits(config, MAX_LOOKUPS, LOOKUP_TIMEOUT);
    Limits { ttl: limits.ttl.min(STATIC_TTL), grace: Duration::ZERO, ..limits }
}

/// Config validation has already checked that `text` is a valid header value.
fn challenge(text: &str) -> HeaderValue {
    HeaderValue::try_from(text).unwrap_or(HeaderValue::from_static("Keystone"))
}

#[cfg(test)]
mod tests;
