//! Sends requests to the API, and repeats those that are safe to repeat.
//!
//! Invariant: the token is sent only to the client's URL. Redirects and links in responses are not followed.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use hyper::StatusCode;
use hyper::header::{HeaderName, HeaderValue};
use ordain_net::http::{HttpClient, HttpRequest, ProxyError, Token};
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::time::{Instant, sleep};

use crate::retry::Attempts;
use crate::{ApiError, Error, Request, Result};

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(300);
/// A longer timeout could overflow a deadline.
const MAX_TIMEOUT: Duration = Duration::from_secs(u32::MAX as u64);
const DEFAULT_RETRIES: u32 = 3;
const MAX_RESPONSE_BYTES: usize = 1 << 30;

/// A client for one API and one token. Clones are cheap, and share their connections.
#[derive(Debug, Clone)]
pub struct Client {
    http: HttpClient,
    url: Arc<str>,
    token: Option<Token>,
    timeout: Duration,
    pub(crate) retries: u32,
    project_header: Option<(HeaderName, HeaderValue)>,
}

/// The options of a [`Client`].
#[derive(Clone)]
#[must_use]
pub struct Builder {
    url: String,
    token: Option<String>,
    ca_file: Option<PathBuf>,
    timeout: Duration,
    retries: u32,
}

impl Builder {
    /// A token from `ordain token create` or from Keystone. White space around it is ignored.
    pub fn token(self, token: impl Into<String>) -> Self {
        Self { token: Some(token.into()), ..self }
    }

    /// PEM certificates to trust instead of the system's: authorities, or the server's self-signed certificate.
    pub fn ca_file(self, file: impl Into<PathBuf>) -> Self {
        Self { ca_file: Some(file.into()), ..self }
    }

    /// The time limit for each response and each wait, after which no request is repeated. The default is five minutes.
    pub fn timeout(self, timeout: Duration) -> Self {
        Self { timeout: timeout.min(MAX_TIMEOUT), ..self }
    }

    /// How often a [safe request](crate#retries) is repeated after a failure. The default is 3.
    pub fn retries(self, retries: u32) -> Self {
        Self { retries, ..self }
    }

    /// Makes the client, without connecting. Fails if the URL, the token or the CA file is invalid.
    pub fn build(self) -> Result<Client> {
        let url = root_of(self.url.trim());
        let Some((scheme @ ("http" | "https"), rest)) = url.split_once("://") else {
            return Err(Error::Invalid(String::from("the URL must start with http:// or https://")));
        };
        // A user and a password in the URL are never sent, and errors must not show them.
        let host_start =
            rest.split('/').next().and_then(|authority| authority.rfind('@')).map_or(0, |at| at + 1);
        let url = format!("{scheme}://{}", rest.get(host_start..).unwrap_or(rest));
        let token = self.token.as_deref().map(str::trim).filter(|token| !token.is_empty());
        let invalid_token = || Error::Invalid(String::from("the token has invalid characters"));
        let http = HttpClient::pinning(self.ca_file.as_deref(), self.timeout)
            .map_err(|error| Error::Invalid(error.to_string()))?;
        Ok(Client {
            http: http.with_response_limit(MAX_RESPONSE_BYTES),
            url: url.into(),
            token: token.map(|token| Token::new(token).ok_or_else(invalid_token)).transpose()?,
            timeout: self.timeout,
            retries: self.retries,
            project_header: None,
        })
    }
}

impl fmt::Debug for Builder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Builder").field("url", &self.url).finish_non_exhaustive()
    }
}

impl Client {
    /// A client with the default options. The URL may end in `/v2`. Proxy variables do not apply.
    pub fn new(url: &str, token: &str) -> Result<Self> {
        Self::builder(url).token(token).build()
    }

    /// Begins a client with further options, or without a token.
    pub fn builder(url: &str) -> Builder {
        Builder {
            url: url.to_owned(),
            token: None,
            ca_file: None,
            timeout: DEFAULT_TIMEOUT,
            retries: DEFAULT_RETRIES,
        }
    }

    /// A client that acts as another project, which needs the admin role.
    pub fn for_project(&self, project_id: &str) -> Result<Self> {
        let id = HeaderValue::try_from(project_id)
            .map_err(|_| Error::Invalid(String::from("the project has invalid characters")))?;
        let header = (HeaderName::from_static("x-auth-sudo-project-id"), id);
        Ok(Self { project_header: Some(header), ..self.clone() })
    }

    /// A client that sees the resources of all projects, which needs the admin role.
    #[must_use]
    pub fn for_all_projects(&self) -> Self {
        let header = (HeaderName::from_static("x-auth-all-projects"), HeaderValue::from_static("true"));
        Self { project_header: Some(header), ..self.clone() }
    }

    /// The API's root, without `/v2`.
    #[must_use]
    pub fn url(&self) -> &str {
        &self.url
    }

    /// The time limit for each response and each wait.
    #[must_use]
    pub const fn timeout(&self) -> Duration {
        self.timeout
    }

    /// Sends a request to any route, and reads the JSON of its response. An empty body reads as null.
    ///
    /// ```no_run
    /// # async fn example(client: ordain_client::Client) -> ordain_client::Result<()> {
    /// let limits: serde_json::Value = client.call(&ordain_client::Request::get("/v2/limits")).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub async fn call<T: DeserializeOwned>(&self, request: &Request) -> Result<T> {
        let body = self.send(request).await?;
        let json = if body.is_empty() { Ok(Value::Null) } else { serde_json::from_slice(&body) };
        request.read(json.map_err(|_| request.unexpected("it is not JSON"))?)
    }

    /// Sends a request to any route, and returns the body of its response.
    pub async fn send(&self, request: &Request) -> Result<Bytes> {
        request.check_path()?;
        let deadline = Instant::now() + self.timeout;
        let mut attempts = Attempts::new(if request.is_repeatable { self.retries } else { 0 });
        let mut earlier_failure = None;
        loop {
            let (error, retry_after) = match self.send_once(request).await {
                Ok(body) => return Ok(body),
                Err(failure) => failure,
            };
            let delay = attempts.delay_after(&error, retry_after);
            match delay.filter(|delay| *delay < deadline.saturating_duration_since(Instant::now())) {
                Some(delay) => sleep(delay).await,
                // A 429 or a refused connection would hide that an earlier attempt may have been carried out.
                None => {
                    let had_no_effect = error.status() == Some(StatusCode::TOO_MANY_REQUESTS)
                        || (error.is_passing() && !error.may_have_happened());
                    return Err(earlier_failure.filter(|_| had_no_effect).unwrap_or(error));
                }
            }
            if error.is_passing() && error.may_have_happened() {
                earlier_failure = Some(error);
            }
        }
    }

    /// A failure comes with the response's `Retry-After`, which a proxy may send too.
    async fn send_once(&self, request: &Request) -> Result<Bytes, (Error, Option<Duration>)> {
        let url = format!("{}{}", self.url, request.path);
        let own_headers = self.token.iter().map(Token::header).chain(self.project_header.clone());
        let sent = self.http.send(HttpRequest {
            method: request.method.clone(),
            url: url.clone(),
            headers: own_headers.chain(request.headers.iter().cloned()).collect(),
            body: request.body.clone(),
        });
        let response =
            sent.await.map_err(|cause| (Error::NoAnswer { url: self.url.to_string(), cause }, None))?;
        let retry_after = crate::retry::retry_after(&response.headers);
        ProxyError::check(&request.method, &url, &response)
            .map_err(|error| (Error::Proxy(error), retry_after))?;
        if response.status.is_success() {
            return Ok(response.body);
        }
        let body = serde_json::from_slice(&response.body).unwrap_or_default();
        Err((Error::Api(ApiError { status: response.status, retry_after, body }), retry_after))
    }
}

/// The API's root, also for the URL of `/v2` or of a page of the console.
fn root_of(url: &str) -> &str {
    let url = url.split_once('#').map_or(url, |(page, _fragment)| page).trim_end_matches('/');
    let root = url.strip_suffix("/v2").or_else(|| url.strip_suffix("/console"));
    // In `http://console`, the suffix is the host.
    root.filter(|root| !root.ends_with(":/")).unwrap_or(url)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn url_may_name_the_version_or_the_console() {
        for (given, root) in [
            ("https://cloud.example/dns/v2/", "https://cloud.example/dns"),
            ("http://127.0.0.1:9001/console/#/zones", "http://127.0.0.1:9001"),
            ("https://user:hunter2@dns.example/a@b", "https://dns.example/a@b"),
            ("http://console", "http://console"),
            ("http://127.0.0.1:9001\n", "http://127.0.0.1:9001"),
        ] {
            assert_eq!(Client::builder(given).build().unwrap().url(), root);
        }
        assert!(matches!(Client::builder("dns.example.org").build(), Err(Error::Invalid(_))));
    }

    #[test]
    fn debug_output_hides_the_token() {
        let builder = Client::builder("http://127.0.0.1:1").token("hunter2");
        assert!(!format!("{builder:?} {:?}", builder.clone().build()).contains("hunter2"));
    }
}
