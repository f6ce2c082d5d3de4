//! Request body extractors with size and time limits.
//!
//! Invariants:
//! - No more than the configured number of bytes is buffered, and slow clients time out.
//! - A JSON body whose parsed form is large waits as bytes, and is parsed only with a [permit](Slot::before_parsing).
//! - Any input yields either a value or a typed error.

use std::fmt;
use std::future::{Ready, ready};
use std::pin::Pin;
use std::sync::Weak;
use std::time::Duration;

use actix_web::dev::Payload;
use actix_web::http::Method;
use actix_web::http::header::{CONTENT_LENGTH, CONTENT_TYPE, HeaderMap};
use actix_web::{FromRequest, HttpMessage as _, HttpRequest, web};
use bytes::{Bytes, BytesMut};
use futures::{FutureExt as _, StreamExt};
use ordain_domain::auth::policy::Rule;
use ordain_runtime::sync::fair_limit::Permit;
use serde::de::{Deserialize, Deserializer, MapAccess, Visitor};
use serde_json::Value;
use tokio::time::Instant;

use super::bounded_json::BoundedJson;
use super::json_size;
use crate::http::Api;
use crate::http::context::Ctx;
use crate::http::error::ApiError;
use crate::http::middleware::slot::Slot;
use crate::transport::{Fault, FaultCode};

/// Bytes of a zone file that are read without a permit, so that a slow upload of an ordinary file delays no other.
const SMALL_FILE_BYTES: usize = 1 << 20;

/// A JSON object with its members in request order. Duplicate names are retained, so the last one applied wins.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Object {
    members: Vec<(String, Value)>,
}

impl Object {
    /// Parses a body that must be a single JSON object.
    pub(crate) fn parse(body: &[u8]) -> Result<Self, ApiError> {
        let invalid = |error: serde_json::Error| Fault::invalid("invalid_json", error.to_string());
        match body.trim_ascii() {
            b"" | b"null" => Err(Fault::new(FaultCode::Invalid, "empty_request_body").into()),
            [b'{', ..] => Ok(serde_json::from_slice(body).map_err(invalid)?),
            _ => {
                BoundedJson(0).parse(body).map_err(invalid)?;
                Err(ApiError::invalid_object("Provided object is not a JSON object"))
            }
        }
    }

    /// Wraps a nested object.
    pub(crate) fn of(members: &serde_json::Map<String, Value>) -> Self {
        Self { members: members.iter().map(|(name, value)| (name.clone(), value.clone())).collect() }
    }

    /// Keeps only the last value of each name.
    pub(crate) fn into_value(self) -> Value {
        self.members.into_iter().collect()
    }

    /// The last value of the member `name`.
    pub(crate) fn get(&self, name: &str) -> Option<&Value> {
        self.members.iter().rfind(|(known, _)| known == name).map(|(_, value)| value)
    }

    pub(crate) fn members(&self) -> impl Iterator<Item = (&str, &Value)> {
        self.members.iter().map(|(name, value)| (name.as_str(), value))
    }
}

impl From<serde_json::Map<String, Value>> for Object {
    fn from(members: serde_json::Map<String, Value>) -> Self {
        Self { members: members.into_iter().collect() }
    }
}

impl<'de> Deserialize<'de> for Object {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(ObjectVisitor)
    }
}

struct ObjectVisitor;

impl<'de> Visitor<'de> for ObjectVisitor {
    type Value = Object;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Object, A::Error> {
        let mut members: Vec<(String, Value)> = Vec::with_capacity(8);
        while let Some(member) = map.next_entry()? {
            members.push(member);
        }
        Ok(Object { members })
    }
}

impl FromRequest for Object {
    type Error = ApiError;
    type Future = Pin<Box<dyn Future<Output = Result<Self, ApiError>>>>;

    fn from_request(request: &HttpRequest, payload: &mut Payload) -> Self::Future {
        let (payload, request) = (payload.take(), request.clone());
        Box::pin(async move {
            check_content_type(request.method(), request.headers())?;
            Self::parse(&read_body(&request, payload).await?)
        })
    }
}

/// An optional JSON object. An empty or `null` body yields an object with no members.
#[derive(Debug)]
pub(crate) struct MaybeObject(pub(crate) Object);

impl FromRequest for MaybeObject {
    type Error = ApiError;
    type Future = Pin<Box<dyn Future<Output = Result<Self, ApiError>>>>;

    fn from_request(request: &HttpRequest, payload: &mut Payload) -> Self::Future {
        let (payload, request) = (payload.take(), request.clone());
        Box::pin(async move {
            check_content_type(request.method(), request.headers())?;
            let body = read_body(&request, payload).await?;
            match body.trim_ascii() {
                b"" | b"null" => Ok(Self(Object::default())),
                body => Object::parse(body).map(Self),
            }
        })
    }
}

/// A body that is read on demand, within the size limit and the client timeout.
pub(crate) struct Streamed {
    /// The declared media type: lowercase, without parameters.
    pub(crate) media: String,
    payload: Payload,
    /// The declared length, or 0.
    length: usize,
    bytes_left: usize,
    /// Only time spent waiting for the client counts.
    time_left: Duration,
    /// The request's permits. A sign-in has none, because it does not pass the pipeline.
    slot: Weak<Slot>,
}

impl Streamed {
    fn new(request: &HttpRequest, payload: Payload) -> Result<Self, ApiError> {
        let Some(api) = request.app_data::<web::Data<Api>>() else {
            return Err(Fault::internal("unknown", "no application state").into());
        };
        let length =
            request.headers().get(CONTENT_LENGTH).and_then(|value| value.to_str().ok()?.parse().ok());
        Ok(Self {
            media: media(request.headers()).to_ascii_lowercase(),
            payload,
            length: length.unwrap_or(0),
            // The router's path, in which escapes are decoded.
            bytes_left: api.settings.body_limit(request.match_info().as_str()),
            time_left: api.settings.client_timeout,
            slot: request.extensions().get().cloned().unwrap_or_default(),
        })
    }

    /// Returns the next chunk, or `None` at the end.
    pub(crate) async fn next(&mut self) -> Result<Option<Bytes>, ApiError> {
        let slot = self.slot.upgrade();
        let chunk = if let Some(chunk) = self.payload.next().now_or_never() {
            chunk
        } else {
            if let Some(slot) = &slot {
                slot.pause_for_client();
            }
            let start = Instant::now();
            let chunk = tokio::time::timeout(self.time_left, self.payload.next()).await;
            self.time_left = self.time_left.saturating_sub(start.elapsed());
            chunk.map_err(|_| Fault::new(FaultCode::Other(408), "request_timeout"))?
        };
        let chunk = chunk
            .transpose()
            .map_err(|error| ApiError::bad_request(format!("failed to read request body: {error}")))?;
        if let (None, Some(slot)) = (&chunk, slot) {
            slot.end_upload();
        }
        let length = chunk.as_ref().map_or(0, Bytes::len);
        self.bytes_left = self.bytes_left.checked_sub(length).ok_or(ApiError::BodyTooLarge)?;
        Ok(chunk)
    }

    /// Reads the start of a zone file, which any caller may have in memory. If the file is longer, `rule` must allow the
    /// request. Returns the bytes, and whether they are the whole file.
    pub(in crate::http) async fn start_of_file(
        &mut self,
        ctx: &Ctx,
        rule: Rule,
    ) -> Result<(BytesMut, bool), ApiError> {
        let mut start = BytesMut::new();
        while start.len() < SMALL_FILE_BYTES {
            let Some(chunk) = self.next().await? else { return Ok((start, true)) };
            start.extend_from_slice(&chunk);
        }
        if ctx.may(rule).await? { Ok((start, false)) } else { Err(ApiError::forbidden()) }
    }

    /// Reads a whole zone file. A large one is read only if `rule` allows the request, and with the returned permit.
    pub(in crate::http) async fn whole_file(
        &mut self,
        ctx: &Ctx,
        rule: Rule,
    ) -> Result<(Bytes, Option<Permit>), ApiError> {
        let (start, is_complete) = self.start_of_file(ctx, rule).await?;
        if is_complete {
            return Ok((start.freeze(), None));
        }
        let permit = ctx.large_body_permit().await?;
        Ok((self.rest(start).await?, Some(permit)))
    }

    /// Reads a JSON body for a caller that builds no tree of a large one. That is read only if `rule` allows the
    /// request, and comes with the permit to hold it.
    pub(in crate::http) async fn large_json(
        &mut self,
        ctx: &Ctx,
        rule: Rule,
    ) -> Result<(Bytes, Option<Permit>), ApiError> {
        let (text, permit) = self.whole_file(ctx, rule).await?;
        if permit.is_none() {
            self.before_parsing(&text).await?;
        }
        Ok((text, permit))
    }

    /// Reads the whole JSON body of a route that does not take zone files, and waits until it may be parsed.
    pub(crate) async fn all(&mut self) -> Result<Bytes, ApiError> {
        let text = self.rest(BytesMut::new()).await?;
        self.before_parsing(&text).await?;
        Ok(text)
    }

    async fn before_parsing(&self, text: &[u8]) -> Result<(), ApiError> {
        let is_large = json_size::is_large(text)?;
        if let Some(slot) = self.slot.upgrade() {
            slot.before_parsing(is_large).await?;
        }
        Ok(())
    }

    async fn rest(&mut self, mut body: BytesMut) -> Result<Bytes, ApiError> {
        let capacity = self.length.min(body.len() + self.bytes_left);
        while let Some(chunk) = self.next().await? {
            if body.is_empty() {
                body = BytesMut::from(chunk);
            } else {
                body.reserve(capacity.saturating_sub(body.len()));
                body.extend_from_slice(&chunk);
            }
        }
        Ok(body.freeze())
    }
}

/// Refuses a declared length above the limit before anything is read.
impl FromRequest for Streamed {
    type Error = ApiError;
    type Future = Ready<Result<Self, ApiError>>;

    fn from_request(request: &HttpRequest, payload: &mut Payload) -> Self::Future {
        let fits =
            |body: Self| if body.length > body.bytes_left { Err(ApiError::BodyTooLarge) } else { Ok(body) };
        ready(Self::new(request, payload.take()).and_then(fits))
    }
}

async fn read_body(request: &HttpRequest, payload: Payload) -> Result<Bytes, ApiError> {
    Streamed::new(request, payload)?.all().await
}

fn media(headers: &HeaderMap) -> &str {
    let value = headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
    value.split(';').next().unwrap_or_default().trim()
}

/// Builds the 415 error.
pub(crate) fn unsupported(media: &str) -> ApiError {
    let message = format!("Content-type {media} is not supported for this operation");
    Fault::new(FaultCode::Other(415), "unsupported_content_type").with_message(message).into()
}

/// Accepts JSON. The JSON Patch media type is treated as plain JSON, except on PATCH, where it is rejected.
fn check_content_type(method: &Method, headers: &HeaderMap) -> Result<(), ApiError> {
    check_media(media(headers), method)
}

pub(in crate::http) fn check_media(media: &str, method: &Method) -> Result<(), ApiError> {
    let patch = media.eq_ignore_ascii_case("application/json-patch+json");
    if media.eq_ignore_ascii_case("application/json") || (patch && method != Method::PATCH) {
        return Ok(());
    }
    Err(unsupported(media))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn kind(body: &[u8]) -> String {
        match Object::parse(body).unwrap_err() {
            ApiError::Fault(fault) => fault.kind.into_owned(),
            other => other.to_string(),
        }
    }

    #[test]
    fn member_order_is_preserved() {
        let object = Object::parse(br#" {"z": 1, "a": {"y": null}, "z": [2]} "#).unwrap();
        let members: Vec<_> = object.members().map(|(name, value)| (name, value.clone())).collect();
        assert_eq!(members, [("z", json!(1)), ("a", json!({"y": null})), ("z", json!([2]))]);
    }

    #[test]
    fn non_objects_yield_typed_errors() {
        for body in ["", " \n", "null"] {
            assert_eq!(kind(body.as_bytes()), "empty_request_body", "{body}");
        }
        for body in ["[]", "[{\"name\": 1}, []]", "1", "-1", "1.5", "true", "\"x\""] {
            assert_eq!(kind(body.as_bytes()), "invalid_object", "{body}");
        }
        let deep = format!("{{\"a\": {}1{}}}", "[".repeat(5000), "]".repeat(5000));
        for body in
            ["{", "{\"a\"}", "nul", "{} {}", "{'a': 1}", "[1, 2", "{\"a\": NaN}", "{\"a\": 1e999}", &deep]
        {
            assert_eq!(kind(body.as_bytes()), "invalid_json", "{body}");
        }
        assert_eq!(kind(b"{\"a\": \"\xff\"}"), "invalid_json");
        assert_eq!(kind(b"\xff\xfe"), "invalid_json");
        assert_eq!(kind(br#"{"a": "\ud800"}"#), "invalid_json");
    }
}
