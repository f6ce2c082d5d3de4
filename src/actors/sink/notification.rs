//! Decodes oslo.messaging notifications, with the 2.0 envelope (driver `messagingv2`) or without (driver `messaging`).
//!
//! Invariant: decoding needs only the event type, so an event that no handler wants is never rejected for its content.

use std::borrow::Cow;
use std::io::Read as _;

use flate2::bufread::ZlibDecoder;
use ordain_domain::time::Timestamp;
use serde_json::{Map, Value};
use thiserror::Error;

/// Maximum size of a decompressed message. RabbitMQ 4 has the same default limit for any message.
const MAX_DECOMPRESSED_MIB: usize = 16;

/// A notification cannot be processed. The message becomes the reason in the dead-letter queue.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{0}")]
pub struct Malformed(String);

impl Malformed {
    /// Creates the error. `reason` should name the field at fault.
    #[must_use]
    pub fn new(reason: impl Into<String>) -> Self {
        Self(reason.into())
    }
}

/// A notification of another service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Notification {
    event_type: String,
    message: Map<String, Value>,
}

impl Notification {
    /// Decodes a message body, which the publisher may have compressed with `kombu_compression = gzip`.
    ///
    /// # Errors
    /// If it is not a JSON object with an `event_type`, or has an envelope of another version.
    pub fn parse(body: &[u8]) -> Result<Self, Malformed> {
        let mut message = object(&decompressed(body)?, "the message")?;
        if let (Some(version), Some(inner)) = (message.get("oslo.version"), message.get("oslo.message")) {
            if version != "2.0" {
                return Err(Malformed::new("oslo.version must be \"2.0\""));
            }
            let inner = inner.as_str().ok_or_else(|| Malformed::new("oslo.message must be a string"))?;
            message = object(inner.as_bytes(), "oslo.message")?;
        }
        let event_type = message.get("event_type").and_then(Value::as_str);
        let event_type = event_type.ok_or_else(|| Malformed::new("event_type is missing or not a string"))?;
        Ok(Self { event_type: event_type.to_owned(), message })
    }

    /// The event type, such as `compute.instance.create.end`.
    #[must_use]
    pub fn event_type(&self) -> &str {
        &self.event_type
    }

    /// The value at a dotted path, such as `payload.fixed_ips.0.address` or `_context_project_name`.
    #[must_use]
    pub fn get(&self, path: &str) -> Option<&Value> {
        let mut steps = path.split('.');
        let first = self.message.get(steps.next()?)?;
        steps.try_fold(first, |value, step| match value {
            Value::Array(items) => items.get(step.parse::<usize>().ok()?),
            value => value.get(step),
        })
    }

    /// The string at a dotted path.
    ///
    /// # Errors
    /// If there is none.
    pub fn text(&self, path: &str) -> Result<&str, Malformed> {
        let text = self.get(path).and_then(Value::as_str);
        text.ok_or_else(|| Malformed(format!("{path} is missing or not a string")))
    }

    /// When the event was published, or `None` if it does not say. A time without an offset is UTC.
    pub(super) fn timestamp(&self) -> Result<Option<Timestamp>, Malformed> {
        let Some(value) = self.get("timestamp").filter(|value| !value.is_null()) else { return Ok(None) };
        let parse = |text: &str| text.parse().or_else(|_| format!("{text}Z").parse::<jiff::Timestamp>()).ok();
        let time = value.as_str().and_then(parse);
        let time =
            time.ok_or_else(|| Malformed::new("timestamp is not a time like 2026-01-31 12:00:00.000000"))?;
        Ok(Some(Timestamp::from_micros(time.as_microsecond())))
    }
}

/// Recognises compression by the content, because files and older dead letters lack kombu's `compression` header.
fn decompressed(body: &[u8]) -> Result<Cow<'_, [u8]>, Malformed> {
    match body {
        // What kombu calls gzip is the zlib format of RFC 1950.
        [0x78, 0x01 | 0x5e | 0x9c | 0xda, ..] => {
            let (mut plain, limit) = (Vec::new(), MAX_DECOMPRESSED_MIB << 20);
            let read = ZlibDecoder::new(body).take(limit as u64 + 1).read_to_end(&mut plain);
            if read.map_err(|error| Malformed(format!("the message cannot be decompressed: {error}")))?
                > limit
            {
                return Err(Malformed(format!(
                    "the decompressed message exceeds {MAX_DECOMPRESSED_MIB} MiB"
                )));
            }
            Ok(Cow::Owned(plain))
        }
        _ if body.starts_with(b"{") || str::from_utf8(body).is_ok() => Ok(Cow::Borrowed(body)),
        _ => Err(Malformed::new(
            "the message is binary and not gzip: the publisher's kombu_compression must be gzip or unset",
        )),
    }
}

fn object(json: &[u8], what: &str) -> Result<Map<String, Value>, Malformed> {
    match serde_json::from_slice(json) {
        Ok(Value::Object(object)) => Ok(object),
        Ok(_) => Err(Malformed(format!("{what} is not a JSON object"))),
        Err(error) => Err(Malformed(format!("{what} is not valid JSON: {error}"))),
    }
}
