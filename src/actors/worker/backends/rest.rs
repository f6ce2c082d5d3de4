//! The JSON-over-HTTP client of the drivers that use a REST API.
//!
//! After a 429, the pause lasts as long as the response's headers say, and at most five minutes. Workers do not share
//! their pauses.
//!
//! Invariants:
//! - Every request has a timeout.
//! - No request is sent while the target is paused for its rate limit.
//! - Certificate files are read at the first request, because pools are validated on machines that lack them.

use std::time::Duration;

use bytes::Bytes;
use hyper::header::{HeaderName, HeaderValue};
use hyper::{Method, StatusCode};
use ordain_domain::pool::options::CA_PEM;
use ordain_net::http::{HttpClient, HttpRequest, HttpResponse};
use ordain_net::proxy::Proxies;
use ordain_net::tls::ClientTls;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::sync::OnceCell;

use super::BackendError;
use super::options::Options;
use super::rate_limit::RateLimit;

pub(super) const MAX_CONCURRENT_CALLS: usize = 4;
/// How often a request that gets a 429 is sent, before the call fails.
const MAX_ATTEMPTS: u32 = 4;
/// A list of half a million zones fits.
const MAX_RESPONSE_BYTES: usize = 256 << 20;
/// Characters of a server's error message that are kept.
const MAX_MESSAGE_CHARS: usize = 300;

#[derive(Debug)]
pub(super) struct RestClient {
    pub(super) tls: ClientTls,
    pub(super) timeout: Duration,
    pub(super) rate_limit: RateLimit,
    client: OnceCell<HttpClient>,
}

/// A response of any status.
#[derive(Debug)]
pub(super) struct Response {
    /// The method and URL, for errors.
    request: String,
    pub(super) http: HttpResponse,
}

impl RestClient {
    /// Reads the options `timeout`, and `api_ca_cert` or `ca_pem`.
    pub(super) fn new(options: Options<'_>) -> Result<Self, BackendError> {
        Ok(Self {
            tls: ClientTls { authorities: options.pem("api_ca_cert", CA_PEM), pinned: true, identity: None },
            timeout: options.timeout("timeout")?,
            rate_limit: RateLimit::default(),
            client: OnceCell::new(),
        })
    }

    pub(super) async fn http(&self) -> Result<&HttpClient, BackendError> {
        let load = async || {
            let client = HttpClient::with_proxies(&self.tls, self.timeout, Proxies::from_environment())
                .map_err(BackendError::misconfigured)?;
            Ok(client.with_response_limit(MAX_RESPONSE_BYTES))
        };
        self.client.get_or_try_init(load).await
    }

    pub(super) async fn send(
        &self,
        method: Method,
        url: &str,
        credential: Option<(HeaderName, HeaderValue)>,
        body: Option<&Value>,
    ) -> Result<Response, BackendError> {
        self.send_signed(&method, url, || Ok(credential.clone()), body).await
    }

    /// Like [`Self::send`], with a credential that is made just before each attempt.
    ///
    /// A 429 is retried here. If the whole call were, its first request could use up the limit every time.
    pub(super) async fn send_signed(
        &self,
        method: &Method,
        url: &str,
        sign: impl Fn() -> Result<Option<(HeaderName, HeaderValue)>, BackendError> + Send,
        body: Option<&Value>,
    ) -> Result<Response, BackendError> {
        let (http, request) = (self.http().await?, format!("{method} {url}"));
        let body = body.map(|body| Bytes::from(body.to_string()));
        let mut attempt = 1;
        loop {
            self.rate_limit.wait().await;
            let headers = Vec::from_iter(sign()?);
            let http_request =
                HttpRequest { method: method.clone(), url: url.to_owned(), headers, body: body.clone() };
            let response = http
                .send(http_request)
                .await
                .map_err(|error| BackendError::unreachable(format!("{request}: {error}")))?;
            self.rate_limit.observe(response.status, &response.headers);
            if response.status != StatusCode::TOO_MANY_REQUESTS || attempt == MAX_ATTEMPTS {
                return Ok(Response { request, http: response });
            }
            attempt += 1;
        }
    }
}

impl Response {
    pub(super) fn is(&self, status: StatusCode) -> bool {
        self.http.status == status
    }

    /// Fails unless the status is 2xx.
    pub(super) fn success(&self) -> Result<&Self, BackendError> {
        let status = self.http.status;
        if status.is_success() {
            return Ok(self);
        }
        let body: Value = serde_json::from_slice(&self.http.body).unwrap_or_default();
        let message =
            ["error", "message", "detail", "text", "title"].iter().find_map(|key| body.get(key)?.as_str());
        let message: String = message.unwrap_or_default().chars().take(MAX_MESSAGE_CHARS).collect();
        let reason = format!("{} returned {status} {message}", self.request).trim_end().to_owned();
        Err(match status {
            StatusCode::UNAUTHORIZED => BackendError::Misconfigured { reason },
            _ => BackendError::Refused { reason },
        })
    }

    /// Parses the body of a 2xx response.
    pub(super) fn json<T: DeserializeOwned>(&self) -> Result<T, BackendError> {
        serde_json::from_slice(&self.success()?.http.body).map_err(|error| {
            // The parser's own message can quote the body, which may contain a key.
            let place = format!("line {}, column {}", error.line(), error.column());
            BackendError::unreachable(format!("{} returned unexpected JSON at {place}", self.request))
        })
    }

    /// Like [`Self::json`], with `None` for 404.
    pub(super) fn json_if_found<T: DeserializeOwned>(&self) -> Result<Option<T>, BackendError> {
        if self.is(StatusCode::NOT_FOUND) { Ok(None) } else { self.json().map(Some) }
    }

    /// The result of a DELETE, for which 404 is no error.
    pub(super) fn deleted(&self) -> Result<super::Effect, BackendError> {
        if self.is(StatusCode::NOT_FOUND) {
            return Ok(super::Effect::Unchanged);
        }
        self.success().map(|_| super::Effect::Changed)
    }
}
