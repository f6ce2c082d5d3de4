//! A client of an OpenID Connect provider: the authorization code flow with PKCE (RFC 7636).
//!
//! An ID token's issuer, audience, authorized party (`azp`), nonce and expiry are checked.
//!
//! No library is used, because without a signature to verify, what remains is three kinds of request and a few
//! comparisons of claims. The crate `openidconnect` (4.1) would add a second set of cryptographic crates beside `ring`,
//! among them `rsa` 0.9, which has the advisory RUSTSEC-2023-0071.
//!
//! Invariants:
//! - Nothing is stored between calls. Any process can finish a sign-in, and none needs the provider to start.
//! - An ID token is taken only from the token endpoint, whose TLS certificate stands in for the token's signature
//!   (OpenID Connect Core 1.0, section 3.1.3.7). The access token is opaque, and goes only to the userinfo endpoint.
//! - No error contains a code, a token or the client secret.

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, HeaderName, HeaderValue};
use hyper::{Method, StatusCode};
use ordain_config::{OidcConfig, Settings};
use ordain_domain::auth::oidc::claims::{ClaimError, Claims, Expected, User};
use ordain_domain::url::encode;
use ordain_runtime::clock::Clock;
use serde::Deserialize;
use sha2::{Digest as _, Sha256};

use ordain_net::http::{HttpClient, HttpRequest, HttpResponse, TrustError};
use ordain_net::proxy::Proxies;
use ordain_net::tls::{ClientTls, Pem};

const MAX_RESPONSE_BYTES: usize = 1024 * 1024;
const MAX_DESCRIPTION_CHARS: usize = 600;
const BASIC_METHOD: &str = "client_secret_basic";

/// The configured identity provider.
#[derive(Debug)]
pub struct Provider {
    pub config: OidcConfig,
    /// The console's address. It comes from the configuration, never from a request.
    pub redirect_uri: String,
    pub clock: Clock,
    http: HttpClient,
}

#[derive(Debug, thiserror::Error)]
pub enum OidcError {
    /// No response, or a server error.
    #[error("request to {url} failed: {reason}")]
    Unavailable { url: String, reason: String },
    /// The provider and `[auth.oidc]` do not fit together.
    #[error("{0}")]
    Misconfigured(String),
    #[error("The identity provider refused the authorization code, which may be used or expired")]
    CodeRefused,
    #[error(transparent)]
    Claims(#[from] ClaimError),
}

/// The discovery document, as far as it is used.
#[derive(Debug, Deserialize)]
pub struct Metadata {
    issuer: String,
    authorization_endpoint: String,
    token_endpoint: String,
    userinfo_endpoint: Option<String>,
    token_endpoint_auth_methods_supported: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct Tokens {
    id_token: String,
    access_token: String,
}

#[derive(Deserialize)]
struct ErrorResponse {
    error: String,
    #[serde(default)]
    error_description: serde_json::Value,
}

impl Provider {
    /// Returns `None` if single sign-on is off. Makes no request.
    pub fn new(settings: &Settings, clock: Clock) -> Result<Option<Self>, TrustError> {
        let config = settings.auth.oidc.clone();
        if !config.is_on() {
            return Ok(None);
        }
        // A proxy would see, and could answer, plain HTTP.
        let proxies = if config.is_on_loopback() { Proxies::default() } else { Proxies::from_environment() };
        let tls = &ClientTls {
            authorities: config.ca_file.as_deref().map(Pem::file),
            pinned: false,
            identity: None,
        };
        let http =
            HttpClient::with_proxies(tls, config.timeout, proxies)?.with_response_limit(MAX_RESPONSE_BYTES);
        let redirect_uri = format!("{}/console/", settings.api.api_base_uri.trim_end_matches('/'));
        Ok(Some(Self { config, redirect_uri, clock, http }))
    }

    /// Fetches and checks the discovery document.
    pub async fn discover(&self) -> Result<Metadata, OidcError> {
        let issuer = &self.config.issuer;
        let url = format!("{}/.well-known/openid-configuration", issuer.trim_end_matches('/'));
        let HttpResponse { status, body, .. } =
            self.send(HttpRequest { url: url.clone(), ..HttpRequest::default() }).await?;
        let metadata = serde_json::from_slice::<Metadata>(&body).ok().filter(|_| status.is_success());
        let Some(metadata) = metadata else {
            return misconfigured(format!(
                "{url} is not an OpenID Connect discovery document (status {status})"
            ));
        };
        if metadata.issuer != *issuer {
            let found = &metadata.issuer;
            return misconfigured(format!(
                "The identity provider has the issuer {found:?}, but [auth.oidc] issuer is {issuer:?}"
            ));
        }
        let required = [&metadata.authorization_endpoint, &metadata.token_endpoint];
        let is_unsafe = |url: &&String| !self.config.allows_endpoint(url);
        if let Some(url) = required.into_iter().chain(&metadata.userinfo_endpoint).find(is_unsafe) {
            return misconfigured(format!("The identity provider's endpoint {url:?} is not an https:// URL"));
        }
        Ok(metadata)
    }

    /// Returns the address at which the user signs in. The browser keeps `state` and `verifier` until it is back.
    pub async fn authorization_url(&self, state: &str, verifier: &str) -> Result<String, OidcError> {
        let endpoint = self.discover().await?.authorization_endpoint;
        let query = form(&[
            ("response_type", "code"),
            ("client_id", &self.config.client_id),
            ("redirect_uri", &self.redirect_uri),
            ("scope", &self.config.scopes.join(" ")),
            ("state", state),
            ("nonce", &nonce(verifier)),
            ("code_challenge", &URL_SAFE_NO_PAD.encode(Sha256::digest(verifier))),
            ("code_challenge_method", "S256"),
        ]);
        Ok(format!("{endpoint}{}{query}", if endpoint.contains('?') { '&' } else { '?' }))
    }

    /// Redeems an authorization code, and returns the user whom it stands for.
    pub async fn user(&self, code: &str, verifier: &str) -> Result<User, OidcError> {
        let OidcConfig { issuer, client_id, groups_claim, .. } = &self.config;
        let metadata = self.discover().await?;
        let tokens = self.redeem(&metadata, code, verifier).await?;
        let Some(claims) = Claims::from_jwt(tokens.id_token.as_bytes()) else {
            return misconfigured(
                "The ID token is malformed or encrypted; turn its encryption off at the provider",
            );
        };
        claims.check(&Expected { issuer, client_id, nonce: &nonce(verifier), now: self.clock.now() })?;
        let userinfo = match &metadata.userinfo_endpoint {
            None => None,
            Some(url) => match self.userinfo(url, &tokens.access_token).await {
                Ok(userinfo) => Some(userinfo),
                Err(error) if claims.has(groups_claim) => {
                    tracing::warn!(%error, "userinfo request failed; using only the groups in the ID token");
                    None
                }
                Err(error) => return Err(error),
            },
        };
        Ok(claims.user(userinfo.as_ref(), groups_claim)?)
    }

    async fn redeem(&self, metadata: &Metadata, code: &str, verifier: &str) -> Result<Tokens, OidcError> {
        let (client, secret) = (self.config.client_id.as_str(), self.config.client_secret.secret());
        let mut headers = vec![(CONTENT_TYPE, HeaderValue::from_static("application/x-www-form-urlencoded"))];
        let mut fields = vec![
            ("grant_type", "authorization_code"),
            ("code", code),
            ("redirect_uri", self.redirect_uri.as_str()),
            ("code_verifier", verifier),
        ];
        let methods = metadata.token_endpoint_auth_methods_supported.as_deref();
        let is_basic = match &self.config.token_endpoint_auth_method {
            Some(method) => method == BASIC_METHOD,
            None => methods.is_none_or(|methods| methods.iter().any(|method| method == BASIC_METHOD)),
        };
        // RFC 6749, section 2.3.1: both parts are URL-encoded first.
        let credentials = STANDARD.encode(format!("{}:{}", encode(client), encode(secret)));
        if secret.is_empty() {
            fields.push(("client_id", client));
        } else if is_basic {
            headers.extend(authorization("Basic", &credentials));
        } else {
            fields.extend([("client_id", client), ("client_secret", secret)]);
        }
        let (url, body) = (metadata.token_endpoint.clone(), Some(form(&fields).into()));
        let HttpResponse { status, body, .. } =
            self.send(HttpRequest { method: Method::POST, url, headers, body }).await?;
        if let Ok(ErrorResponse { error, error_description }) = serde_json::from_slice(&body) {
            let description = error_description.as_str().map_or_else(String::new, |text| {
                format!(" ({:?})", without_secrets(text, &[&credentials, secret, code, verifier]))
            });
            return match error.as_str() {
                "invalid_grant" => Err(OidcError::CodeRefused),
                _ => misconfigured(format!(
                    "The identity provider refused the token request with {error:?}{description}; check [auth.oidc] \
                     client_id, client_secret and token_endpoint_auth_method"
                )),
            };
        }
        match serde_json::from_slice(&body) {
            Ok(tokens) if status.is_success() => Ok(tokens),
            _ => misconfigured(format!("The identity provider sent no ID token (status {status})")),
        }
    }

    async fn userinfo(&self, url: &str, access_token: &str) -> Result<Claims, OidcError> {
        let headers = Vec::from_iter(authorization("Bearer", access_token));
        let HttpResponse { status, body, .. } =
            self.send(HttpRequest { url: url.to_owned(), headers, ..HttpRequest::default() }).await?;
        // A provider can be set to sign its response.
        match serde_json::from_slice(&body).ok().or_else(|| Claims::from_jwt(&body)) {
            Some(claims) if status.is_success() => Ok(claims),
            _ => misconfigured(format!(
                "The identity provider's userinfo endpoint sent no claims (status {status})"
            )),
        }
    }

    async fn send(&self, request: HttpRequest) -> Result<HttpResponse, OidcError> {
        let url = request.url.clone();
        let reason = match self.http.send(request).await {
            Ok(HttpResponse { status, .. })
                if status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS =>
            {
                format!("status {status}")
            }
            Ok(response) => return Ok(response),
            Err(error) => error.to_string(),
        };
        Err(OidcError::Unavailable { url, reason })
    }
}

/// The nonce is a hash of the verifier, which appears in no URL. A stolen code is therefore useless even with a
/// provider that ignores PKCE.
fn nonce(verifier: &str) -> String {
    URL_SAFE_NO_PAD.encode(Sha256::new().chain_update("ordain nonce\0").chain_update(verifier).finalize())
}

/// Shortens a provider's error description, which may quote the request. It is withheld if it contains a secret,
/// because anyone who tries to sign in sees it.
fn without_secrets(description: &str, secrets: &[&str]) -> String {
    let is_quoted = |secret: &&str| {
        !secret.is_empty()
            && (description.contains(secret) || description.contains(&encode(secret).to_string()))
    };
    match secrets.iter().any(is_quoted) {
        true => String::from("the description quotes a secret"),
        false => description.chars().take(MAX_DESCRIPTION_CHARS).collect(),
    }
}

fn form(fields: &[(&str, &str)]) -> String {
    let pairs: Vec<String> = fields.iter().map(|(name, value)| format!("{name}={}", encode(value))).collect();
    pairs.join("&")
}

fn authorization(scheme: &str, credentials: &str) -> Option<(HeaderName, HeaderValue)> {
    let mut value = HeaderValue::try_from(format!("{scheme} {credentials}")).ok()?;
    value.set_sensitive(true);
    Some((AUTHORIZATION, value))
}

fn misconfigured<T>(problem: impl Into<String>) -> Result<T, OidcError> {
    Err(OidcError::Misconfigured(problem.into()))
}
