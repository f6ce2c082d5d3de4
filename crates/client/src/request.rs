//! A request to any route, and the reading of its reply.

use std::fmt;

use bytes::Bytes;
use hyper::Method;
use hyper::header::{ACCEPT, CONTENT_TYPE, HeaderName, HeaderValue};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::{Error, Result};

const ZONE_FILE: HeaderValue = HeaderValue::from_static("text/dns");

/// A request for [`Client::call`](crate::Client::call), to a route that has no method of its own.
#[derive(Clone)]
#[must_use]
pub struct Request {
    pub(crate) method: Method,
    pub(crate) path: String,
    pub(crate) headers: Vec<(HeaderName, HeaderValue)>,
    pub(crate) body: Option<Bytes>,
    pub(crate) is_repeatable: bool,
}

impl Request {
    /// The path begins at the API's root, as `/v2/zones` does, and may have a query. It must be percent-encoded.
    pub fn new(method: Method, path: impl Into<String>) -> Self {
        let is_repeatable = method == Method::GET;
        Self { method, path: path.into(), headers: Vec::new(), body: None, is_repeatable }
    }

    /// A read.
    pub fn get(path: impl Into<String>) -> Self {
        Self::new(Method::GET, path)
    }

    /// Sets the body. Fails if it cannot be written as JSON.
    pub fn json(self, body: &impl Serialize) -> Result<Self> {
        let json = serde_json::to_vec(body).map_err(|error| Error::Invalid(error.to_string()))?;
        Ok(Self { body: Some(json.into()), ..self })
    }

    /// Sets the body to a zone file.
    pub fn zone_file(mut self, file: impl Into<Vec<u8>>) -> Self {
        self.headers.push((CONTENT_TYPE, ZONE_FILE));
        Self { body: Some(file.into().into()), ..self }
    }

    /// Says whether the request may be sent again after a failure. By default, only a GET may.
    pub fn repeatable(self, is_repeatable: bool) -> Self {
        Self { is_repeatable, ..self }
    }

    pub(crate) fn accepting_zone_file(mut self) -> Self {
        self.headers.push((ACCEPT, ZONE_FILE));
        self
    }

    /// Refuses an id that would change the route. A proxy reads `/zones/ID/recordsets/..` as the zone itself, and
    /// without the first slash the path would be part of the host.
    pub(crate) fn check_path(&self) -> Result<()> {
        let is_usable = |segment| !matches!(segment, "" | "." | "..");
        if self.route().strip_prefix('/').is_some_and(|route| route.split('/').all(is_usable)) {
            return Ok(());
        }
        let rule = "it must begin with a slash, and no id in it may be empty or only dots";
        Err(Error::Invalid(format!("the path {:?} is invalid: {rule}", self.route())))
    }

    fn route(&self) -> &str {
        self.path.split_once('?').map_or(&self.path, |(route, _query)| route)
    }

    /// Reads the reply, or a part of it. A missing field is an error, so it never reads as "no" or "none".
    pub(crate) fn read<T: DeserializeOwned>(&self, json: Value) -> Result<T> {
        serde_json::from_value(json).map_err(|cause| self.unexpected(cause))
    }

    pub(crate) fn unexpected(&self, cause: impl fmt::Display) -> Error {
        Error::Unexpected { request: format!("{} {}", self.method, self.route()), cause: cause.to_string() }
    }
}

/// Leaves out the body, which may hold keys.
impl fmt::Debug for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.method, self.path)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn path_cannot_lead_to_another_route_or_host() {
        for (path, is_valid) in [
            ("/v2/zones?name=a..b/", true),
            ("/v2/zones/1/recordsets/..", false),
            ("/v2/zones/./recordsets", false),
            ("/v2/zones/", false),
            (".evil.example/v2", false),
        ] {
            assert_eq!(Request::get(path).check_path().is_ok(), is_valid, "{path}");
        }
    }
}
