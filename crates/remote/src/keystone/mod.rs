//! Keystone v3 client for token validation.
//!
//! Requests use the service user's token, obtained by password or application credential, and renewed before it
//! expires or when it is rejected.
//!
//! Invariants:
//! - Only a fully parsed 200 makes a token valid, and only 400 or 404 makes it invalid. Anything else is an error.
//! - Tokens and passwords are sent only to Keystone and never appear in errors or logs.

mod token;
mod user;

use std::sync::Arc;
use std::time::Duration;

use hyper::header::{HeaderName, HeaderValue};
use hyper::{Method, StatusCode};
use ordain_config::KeystoneConfig;
use ordain_domain::auth::credentials::{Catalogue, Revocation, Verified};
use ordain_domain::ids::ProjectId;
use ordain_domain::time::Timestamp;
use ordain_runtime::clock::Clock;
use serde_json::{Value, json};
use tokio::sync::Mutex;
use tokio::time::Instant;

pub use self::user::UserLogin;
use ordain_net::http::{HttpClient, HttpError, HttpRequest, HttpResponse, Token, TrustError, encoded};
use ordain_net::tls::{ClientTls, Pem};

const AUTH_TOKEN: HeaderName = HeaderName::from_static("x-auth-token");
/// Declares support for access rules. Without it, Keystone rejects tokens that have any.
const ACCESS_RULES: HeaderName = HeaderName::from_static("openstack-identity-access-rules");
const SUBJECT_TOKEN: HeaderName = HeaderName::from_static("x-subject-token");
/// Names token validation in errors.
const VALIDATION: &str = "token validation";
/// The service token is renewed this long before it expires.
const RENEWAL_MARGIN: Duration = Duration::from_secs(60);
/// Delay after a failed login. It keeps a wrong password from locking the account quickly, and lets queued requests
/// fail fast when Keystone hangs.
const LOGIN_BACKOFF: Duration = Duration::from_secs(2);

/// A Keystone request failed.
#[derive(Debug, thiserror::Error)]
pub enum KeystoneError {
    /// Keystone is unreachable or timed out.
    #[error("keystone is unreachable: {0}")]
    Silent(#[from] HttpError),
    /// Keystone returned an unexpected status.
    #[error("keystone returned status {status} for {asked}")]
    Unexpected {
        status: u16,
        /// The operation that failed.
        asked: &'static str,
    },
    /// Keystone rejected the service user.
    #[error("keystone rejected the service user (status {status})")]
    Stranger { status: u16 },
    /// The service login failed recently and is backing off.
    #[error("keystone service login failed recently; backing off")]
    Paused,
    /// The response could not be parsed.
    #[error("failed to parse keystone response for {asked}")]
    Unreadable {
        /// The operation that failed.
        asked: &'static str,
    },
}

/// What Keystone says about the holder of a token.
#[derive(Debug)]
pub struct TokenHolder {
    pub name: Option<String>,
    /// Whether the holder may create credentials that outlast the token.
    pub may_delegate: bool,
}

/// A Keystone client.
#[derive(Debug)]
pub struct Keystone {
    http: HttpClient,
    clock: Clock,
    config: KeystoneConfig,
    base: String,
    session: Mutex<Session>,
}

/// The cached service token and the time of the last failed login.
#[derive(Debug, Default)]
struct Session {
    token: Option<ServiceToken>,
    failed: Option<Instant>,
}

#[derive(Clone)]
struct ServiceToken {
    header: HeaderValue,
    expires_at: Timestamp,
    catalog: Arc<Catalogue>,
    project: Option<ProjectId>,
}

impl std::fmt::Debug for ServiceToken {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ServiceToken").field("expires_at", &self.expires_at).finish_non_exhaustive()
    }
}

impl Keystone {
    /// Creates a client without contacting Keystone.
    ///
    /// # Errors
    /// If the CA file or the client certificate cannot be loaded.
    pub fn new(config: KeystoneConfig, clock: Clock) -> Result<Self, TrustError> {
        let identity = config
            .cert_file
            .as_deref()
            .map(|cert| (Pem::file(cert), Pem::file(config.key_file.as_deref().unwrap_or(cert))));
        let tls =
            ClientTls { authorities: config.ca_file.as_deref().map(Pem::file), pinned: false, identity };
        Ok(Self::over(HttpClient::with_tls(&tls, config.timeout)?, config, clock))
    }

    /// Creates a client that sends its requests with `http`.
    pub fn over(http: HttpClient, config: KeystoneConfig, clock: Clock) -> Self {
        Self { http, clock, base: config.base(), config, session: Mutex::default() }
    }

    /// Validates a token and returns `None` if it is invalid. With `allow_expired`, an expired token is accepted for as
    /// long as Keystone permits.
    ///
    /// # Errors
    /// If the token's validity cannot be determined.
    pub async fn validate(
        &self,
        token: &str,
        allow_expired: bool,
    ) -> Result<Option<Verified>, KeystoneError> {
        let Ok(subject) = HeaderValue::from_str(token) else { return Ok(None) };
        let Some(response) = self.describe(subject, allow_expired).await? else { return Ok(None) };
        token::parse(&response.body).map(Some).ok_or(KeystoneError::Unreadable { asked: VALIDATION })
    }

    /// Validates the token of a caller who wants to create a credential. `None` if it is no longer valid.
    pub async fn holder(&self, token: &Token) -> Result<Option<TokenHolder>, KeystoneError> {
        let (_, subject) = token.header();
        let read = |HttpResponse { body, .. }| TokenHolder {
            name: token::user_name(&body),
            may_delegate: token::may_delegate(&body),
        };
        Ok(self.describe(subject, false).await?.map(read))
    }

    /// Keystone's description of a token, or `None` if it is invalid.
    async fn describe(
        &self,
        mut subject: HeaderValue,
        allow_expired: bool,
    ) -> Result<Option<HttpResponse>, KeystoneError> {
        subject.set_sensitive(true);
        let query = if allow_expired { "?allow_expired=1" } else { "" };
        let path = format!("/auth/tokens{query}");
        let response = self
            .get_as_service(&path, &[(SUBJECT_TOKEN, subject), (ACCESS_RULES, HeaderValue::from_static("1"))])
            .await?;
        match response.status {
            StatusCode::OK => Ok(Some(response)),
            StatusCode::NOT_FOUND | StatusCode::BAD_REQUEST => Ok(None),
            status => Err(KeystoneError::Unexpected { status: status.as_u16(), asked: VALIDATION }),
        }
    }

    /// Returns the revocation events at or after `since`.
    ///
    /// # Errors
    /// If the request fails or the response is invalid.
    pub async fn revoked_since(&self, since: Timestamp) -> Result<Vec<Revocation>, KeystoneError> {
        const OPERATION: &str = "revocation events";
        let since = jiff::Timestamp::from_second(since.seconds()).unwrap_or_default();
        let path = format!("/OS-REVOKE/events?since={}", since.strftime("%Y-%m-%dT%H:%M:%S.000000Z"));
        let response = self.get_as_service(&path, &[]).await?;
        match response.status {
            StatusCode::OK => {
                token::revocations(&response.body).ok_or(KeystoneError::Unreadable { asked: OPERATION })
            }
            status => Err(KeystoneError::Unexpected { status: status.as_u16(), asked: OPERATION }),
        }
    }

    /// Looks up a project with the caller's token. Returns false only on 404, since an inaccessible project may exist.
    ///
    /// # Errors
    /// If Keystone is unreachable.
    pub async fn may_have_project(&self, token: &Token, project: &ProjectId) -> Result<bool, KeystoneError> {
        let url = format!("{}/projects/{}", self.base, encoded(project.as_str()));
        let response = self
            .http
            .send(HttpRequest { url, headers: vec![token.header()], ..HttpRequest::default() })
            .await?;
        Ok(response.status != StatusCode::NOT_FOUND)
    }

    /// The project that the service user's token is scoped to.
    pub async fn service_project(&self) -> Result<Option<ProjectId>, KeystoneError> {
        self.session(None).await?;
        let session = self.session.lock().await;
        Ok(session.token.as_ref().and_then(|token| token.project.clone()))
    }

    /// Sends a GET with the service token. On 401, logs in again and retries once.
    async fn get_as_service(
        &self,
        path: &str,
        headers: &[(HeaderName, HeaderValue)],
    ) -> Result<HttpResponse, KeystoneError> {
        let mut refused = None;
        loop {
            let (auth_token, _) = self.session(refused.as_ref()).await?;
            let mut all = headers.to_vec();
            all.push((AUTH_TOKEN, auth_token.clone()));
            let url = format!("{}{path}", self.base);
            let response =
                self.http.send(HttpRequest { url, headers: all, ..HttpRequest::default() }).await?;
            match (response.status, &refused) {
                (StatusCode::UNAUTHORIZED, None) => refused = Some(auth_token),
                (status @ (StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN), _) => {
                    return Err(KeystoneError::Stranger { status: status.as_u16() });
                }
                _ => return Ok(response),
            }
        }
    }

    /// Returns a service token other than `refused` with its catalog, logging in if needed. Concurrent callers share one
    /// login.
    pub async fn session(
        &self,
        refused: Option<&HeaderValue>,
    ) -> Result<(HeaderValue, Arc<Catalogue>), KeystoneError> {
        let mut session = self.session.lock().await;
        if let Some(ServiceToken { header, expires_at, catalog, .. }) = &session.token {
            let is_fresh = *expires_at > self.clock.now().plus(RENEWAL_MARGIN);
            if is_fresh && refused != Some(header) {
                return Ok((header.clone(), Arc::clone(catalog)));
            }
        }
        session.token = None;
        if session.failed.is_some_and(|at| at.elapsed() < LOGIN_BACKOFF) {
            return Err(KeystoneError::Paused);
        }
        match self.log_in().await {
            Ok(token) => {
                *session = Session { token: Some(token.clone()), failed: None };
                Ok((token.header, token.catalog))
            }
            Err(error) => {
                session.failed = Some(Instant::now());
                Err(error)
            }
        }
    }

    async fn log_in(&self) -> Result<ServiceToken, KeystoneError> {
        const OPERATION: &str = "service login";
        let body = login_request(&self.config);
        let url = format!("{}/auth/tokens", self.base);
        let body = Some(body.to_string().into());
        let response =
            self.http.send(HttpRequest { method: Method::POST, url, headers: Vec::new(), body }).await?;
        match response.status {
            StatusCode::CREATED => {
                let unreadable = || KeystoneError::Unreadable { asked: OPERATION };
                let mut header = response.headers.get(SUBJECT_TOKEN).cloned().ok_or_else(unreadable)?;
                header.set_sensitive(true);
                let parsed = token::parse(&response.body).ok_or_else(unreadable)?;
                let expires_at = parsed.expires_at.ok_or_else(unreadable)?;
                Ok(ServiceToken {
                    header,
                    expires_at,
                    catalog: parsed.catalogue,
                    project: parsed.identity.project,
                })
            }
            status if status.is_client_error() => Err(KeystoneError::Stranger { status: status.as_u16() }),
            status => Err(KeystoneError::Unexpected { status: status.as_u16(), asked: OPERATION }),
        }
    }
}

/// The body of the service user's token request. An ID takes precedence over a name.
fn login_request(config: &KeystoneConfig) -> Value {
    let reference = |id: &Option<String>, name: &str, domain_id: &Option<String>, domain_name: &str| match (
        id, domain_id,
    ) {
        (Some(id), _) => json!({ "id": id }),
        (None, Some(domain)) => json!({ "name": name, "domain": { "id": domain } }),
        (None, None) => json!({ "name": name, "domain": { "name": domain_name } }),
    };
    let mut user =
        reference(&config.user_id, &config.username, &config.user_domain_id, &config.user_domain_name);
    let secret = config.application_credential_secret.secret();
    let credential = match (&config.application_credential_id, &config.application_credential_name) {
        (Some(id), _) => json!({ "id": id, "secret": secret }),
        (None, Some(name)) => json!({ "name": name, "user": user, "secret": secret }),
        (None, None) => {
            if let Some(user) = user.as_object_mut() {
                user.insert(String::from("password"), config.password.secret().into());
            }
            let KeystoneConfig { project_id, project_domain_id, .. } = config;
            let project =
                reference(project_id, &config.project_name, project_domain_id, &config.project_domain_name);
            return json!({ "auth": {
                "identity": { "methods": ["password"], "password": { "user": user } },
                "scope": { "project": project },
            }});
        }
    };
    // An application credential has its own scope, and Keystone refuses a request that names one.
    json!({ "auth": { "identity": { "methods": ["application_credential"], "application_credential": credential } } })
}
