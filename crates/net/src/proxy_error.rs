//! Recognises a response that a reverse proxy sent in place of Ordain's or Designate's API.
//!
//! Its status says nothing about the resource: a proxy's 404 does not mean that a zone is gone, and its 401 is not
//! about the token. The API's own responses have a request id or a JSON body.

use std::fmt;

use hyper::header::{CONTENT_TYPE, LOCATION, SERVER};
use hyper::{Method, StatusCode};
use serde_json::{Map, Value};

use super::http::HttpResponse;

/// Characters of a header's value that are kept.
const MAX_HEADER_CHARS: usize = 300;

/// A response that did not come from the API.
#[derive(Debug)]
pub struct ProxyError {
    pub status: StatusCode,
    request: String,
    server: Option<String>,
    location: Option<String>,
}

impl ProxyError {
    /// Checks the response to a request below `/v2`.
    ///
    /// # Errors
    /// If the API did not send it.
    pub fn check(method: &Method, url: &str, response: &HttpResponse) -> Result<(), Self> {
        let HttpResponse { status, headers, body } = response;
        if headers.contains_key("x-openstack-request-id") {
            return Ok(());
        }
        let header = |name| -> Option<String> {
            Some(headers.get(name)?.to_str().ok()?.chars().take(MAX_HEADER_CHARS).collect())
        };
        let is_from_proxy = match status.as_u16() {
            // A sign-in page, or Caddy's empty response for a path without a route.
            200 => {
                body.is_empty() || header(CONTENT_TYPE).is_some_and(|media| media.starts_with("text/html"))
            }
            201..=299 => false,
            300..=399 => true,
            _ => serde_json::from_slice::<Map<String, Value>>(body).is_err(),
        };
        if !is_from_proxy {
            return Ok(());
        }
        let request = format!("{method} {}", url.split_once('?').map_or(url, |(path, _query)| path));
        Err(Self { status: *status, request, server: header(SERVER), location: header(LOCATION) })
    }

    const fn advice(&self) -> &'static str {
        match self.status.as_u16() {
            300..=399 => "redirects are not followed, so use the API's final URL",
            401 | 407 => "the proxy demands its own authentication, so exempt the API from that",
            413 => "raise the proxy's limit on request bodies",
            502..=504 => "the proxy got no answer from the API",
            200 | 404 => "check the URL's path, port and scheme, and that a proxy removes any prefix",
            _ => "check the URL and the proxy's log",
        }
    }
}

impl fmt::Display for ProxyError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.server {
            Some(server) => write!(f, "a proxy ({server})")?,
            None => f.write_str("a proxy or another listener")?,
        }
        write!(f, " answered {} with {}", self.request, self.status)?;
        if let Some(location) = &self.location {
            write!(f, " to {location}")?;
        }
        write!(f, "; {}", self.advice())
    }
}

impl std::error::Error for ProxyError {}
