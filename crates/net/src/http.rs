//! An HTTP/1.1 client with optional TLS (rustls with the ring provider).
//!
//! Invariants:
//! - One timeout covers the whole request, from connecting to the last byte. Redirects are not followed.
//! - Certificates are always verified, against the CA file if there is one and the system roots otherwise.
//! - Proxy variables apply only to a client that asks for them.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::header::{HeaderMap, HeaderName, HeaderValue};
use hyper::{Method, StatusCode, Uri};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::proxy::matcher::Intercept;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::error_chain::format_chain;
use super::proxy::{Connector, Proxies, is_https};
pub use super::proxy_error::ProxyError;
use super::tls::{ClientTls, Pem};

const MAX_RESPONSE_BYTES: usize = 4 * 1024 * 1024;
const POOL_IDLE_TIMEOUT: Duration = Duration::from_secs(20);
const MAX_IDLE_PER_HOST: usize = 16;

/// An HTTP client. Cheap to clone. Connections run on the runtime of the task that opens them.
#[derive(Debug, Clone)]
pub struct HttpClient {
    client: Client<HttpsConnector<Connector>, Full<Bytes>>,
    proxies: Arc<Proxies>,
    timeout: Duration,
    response_limit: usize,
}

/// A caller's token, forwarded to other OpenStack services. Redacted in `Debug` output.
#[derive(Debug, Clone)]
pub struct Token(HeaderValue);

impl Token {
    /// Returns `None` if `text` is not a valid header value.
    #[must_use]
    pub fn new(text: &str) -> Option<Self> {
        let mut value = HeaderValue::from_str(text).ok()?;
        value.set_sensitive(true);
        Some(Self(value))
    }

    /// Returns the `X-Auth-Token` header.
    #[must_use]
    pub fn header(&self) -> (HeaderName, HeaderValue) {
        (HeaderName::from_static("x-auth-token"), self.0.clone())
    }
}

/// An HTTP request.
#[derive(Debug, Default)]
pub struct HttpRequest {
    pub method: Method,
    /// The absolute URL.
    pub url: String,
    /// Values that contain secrets must be marked as sensitive.
    pub headers: Vec<(HeaderName, HeaderValue)>,
    /// Sent as JSON unless `headers` sets a content type.
    pub body: Option<Bytes>,
}

/// An HTTP response.
#[derive(Debug)]
pub struct HttpResponse {
    pub status: StatusCode,
    pub headers: HeaderMap,
    pub body: Bytes,
}

/// A request failed without a complete response.
#[derive(Debug, thiserror::Error)]
pub enum HttpError {
    #[error("request timed out after {} ms", limit.as_millis())]
    Timeout { limit: Duration },
    /// No connection was made, so nothing was sent.
    #[error("{reason}")]
    NotConnected { reason: String },
    /// Sending or receiving failed.
    #[error("{reason}")]
    Failed { reason: String },
    /// The URL is invalid.
    #[error("invalid URL; expected http://host:port/path")]
    Address,
}

/// Certificates or a key could not be loaded.
#[derive(Debug, thiserror::Error)]
#[error("failed to load certificates from {file}: {reason}")]
pub struct TrustError {
    pub file: String,
    pub reason: String,
}

impl HttpClient {
    /// Creates a client that trusts the CA file `authorities`, or the system roots if it is `None`.
    ///
    /// # Errors
    /// If the CA file cannot be loaded.
    pub fn new(authorities: Option<&Path>, timeout: Duration) -> Result<Self, TrustError> {
        Self::with_tls(
            &ClientTls { authorities: authorities.map(Pem::file), pinned: false, identity: None },
            timeout,
        )
    }

    /// Like [`Self::new`], but also accepts a server that presents a certificate from the CA file itself, whatever
    /// its name and dates. That is how a self-signed certificate is trusted.
    ///
    /// # Errors
    /// If the CA file cannot be loaded.
    pub fn pinning(authorities: Option<&Path>, timeout: Duration) -> Result<Self, TrustError> {
        Self::with_tls(
            &ClientTls { authorities: authorities.map(Pem::file), pinned: true, identity: None },
            timeout,
        )
    }

    pub fn with_tls(tls: &ClientTls, timeout: Duration) -> Result<Self, TrustError> {
        Self::with_proxies(tls, timeout, Proxies::default())
    }

    pub fn with_proxies(tls: &ClientTls, timeout: Duration, proxies: Proxies) -> Result<Self, TrustError> {
        let proxies = Arc::new(proxies);
        let mut plain = HttpConnector::new();
        plain.enforce_http(false);
        plain.set_nodelay(true);
        plain.set_connect_timeout(Some(timeout));
        let tls = HttpsConnectorBuilder::new().with_tls_config(tls.load()?);
        let connector = tls
            .https_or_http()
            .enable_http1()
            .wrap_connector(Connector { tcp: plain, proxies: Arc::clone(&proxies) });
        let client = Client::builder(TokioExecutor::new())
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(POOL_IDLE_TIMEOUT)
            .pool_max_idle_per_host(MAX_IDLE_PER_HOST)
            .build(connector);
        Ok(Self { client, proxies, timeout, response_limit: MAX_RESPONSE_BYTES })
    }

    /// Sets the maximum size of a response body, which is 4 MiB by default.
    #[must_use]
    pub fn with_response_limit(self, bytes: usize) -> Self {
        Self { response_limit: bytes, ..self }
    }

    /// Sends one request. Must be called inside a tokio runtime.
    ///
    /// # Errors
    /// If no complete response arrives within the timeout.
    pub async fn send(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let HttpRequest { method, url, mut headers, body } = request;
        let url: Uri = url.parse().map_err(|_| HttpError::Address)?;
        // For HTTPS, the password goes only into the CONNECT request, which the server does not see.
        if let Some(password) =
            self.proxies.of(&url)?.filter(|_| !is_https(&url)).and_then(Intercept::basic_auth)
        {
            headers.push((hyper::header::PROXY_AUTHORIZATION, password.clone()));
        }
        let mut request = hyper::Request::new(Full::new(body.clone().unwrap_or_default()));
        *request.method_mut() = method;
        *request.uri_mut() = url;
        request.headers_mut().extend(headers);
        request
            .headers_mut()
            .entry(hyper::header::ACCEPT)
            .or_insert(HeaderValue::from_static("application/json"));
        if body.is_some() {
            let json = HeaderValue::from_static("application/json");
            request.headers_mut().entry(hyper::header::CONTENT_TYPE).or_insert(json);
        }
        // hyper sends no length for an empty body. nginx forwards with HTTP/1.0 by default, where a POST must have one.
        let takes_body = [Method::POST, Method::PUT, Method::PATCH].contains(request.method());
        if takes_body && body.as_ref().is_none_or(Bytes::is_empty) {
            request.headers_mut().insert(hyper::header::CONTENT_LENGTH, HeaderValue::from_static("0"));
        }
        let exchange = async {
            let (head, body) =
                self.client.request(request).await.map_err(|error| unanswered(&error))?.into_parts();
            let body =
                Limited::new(body, self.response_limit).collect().await.map_err(|e| failed(&*e))?.to_bytes();
            Ok(HttpResponse { status: head.status, headers: head.headers, body })
        };
        let limit = self.timeout;
        tokio::time::timeout(limit, exchange).await.unwrap_or(Err(HttpError::Timeout { limit }))
    }
}

/// Percent-encodes a path segment or query value (RFC 3986, section 2).
#[must_use]
pub fn encoded(text: &str) -> String {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
    utf8_percent_encode(text, RESERVED).to_string()
}

fn unanswered(error: &hyper_util::client::legacy::Error) -> HttpError {
    if error.is_connect() { HttpError::NotConnected { reason: format_chain(error) } } else { failed(error) }
}

/// Includes the source chain, because hyper's top-level errors omit the cause.
pub(super) fn failed(error: &dyn std::error::Error) -> HttpError {
    HttpError::Failed { reason: format_chain(error) }
}

#[cfg(test)]
mod tests {
    use super::encoded;

    #[test]
    fn url_delimiters_are_percent_encoded() {
        assert_eq!(encoded("a-b_c.d~e"), "a-b_c.d~e");
        assert_eq!(encoded("p&all=1#/ü "), "p%26all%3D1%23%2F%C3%BC%20");
    }
}
