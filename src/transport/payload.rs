//! Message envelopes and their payloads, which are typed values in process and bytes on the wire.
//!
//! Invariants: a typed payload can always be encoded for the receiver's schema version, and both forms yield the same
//! value.

use std::any::Any;
use std::borrow::Cow;
use std::fmt;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::codec::{self, CodecError};
use super::context::Cx;
use super::fault::Fault;
use super::message::{LaneKey, Message};

/// The envelope of one message.
#[derive(Debug)]
pub struct Parcel {
    /// The message's wire name within its service.
    pub method: MethodName,
    /// Whether the sender waits for a reply or only for acceptance.
    pub want: Want,
    /// The request context.
    pub cx: Cx,
    /// The lane key, if the message has one.
    pub lane: Option<LaneKey>,
    /// True if the message is idempotent or has an idempotency key. Only valid on the sending side; receivers ask their
    /// [`Inbox`](super::Inbox).
    pub repeatable: bool,
    /// The message.
    pub body: Payload,
}

impl Parcel {
    /// Wraps `message` in an envelope.
    #[must_use]
    pub fn new<M: Message>(cx: Cx, want: Want, message: M) -> Self {
        Self {
            method: MethodName::of::<M>(),
            want,
            lane: message.key(),
            repeatable: M::REPEATABLE || (M::ONCE && cx.once.is_some()),
            cx,
            body: Payload::Typed(Box::new(RequestBody(message))),
        }
    }

    /// Returns a copy, or `None` if the payload is a typed reply.
    #[must_use]
    pub fn duplicate(&self) -> Option<Self> {
        Some(Self {
            method: self.method.clone(),
            want: self.want,
            cx: self.cx.clone(),
            lane: self.lane,
            repeatable: self.repeatable,
            body: self.body.duplicate()?,
        })
    }
}

/// What the sender waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Want {
    /// The handler's reply.
    Reply,
    /// Only confirmation that the message was accepted.
    Acceptance,
}

/// The wire name of a message.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct MethodName(Cow<'static, str>);

impl MethodName {
    /// The name of `M`.
    #[must_use]
    pub const fn of<M: Message>() -> Self {
        Self(Cow::Borrowed(M::NAME))
    }

    /// Wraps a name decoded from a frame.
    #[must_use]
    pub const fn read(name: String) -> Self {
        Self(Cow::Owned(name))
    }

    /// The name.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for MethodName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// A message or a reply.
pub enum Payload {
    /// A typed value.
    Typed(Box<dyn Body>),
    /// An encoded value.
    Wire(Encoded),
    /// The empty result of an accepted cast or fanout.
    Accepted,
}

impl fmt::Debug for Payload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Typed(_) => f.write_str("Typed"),
            Self::Wire(encoded) => write!(f, "Wire(schema {}, {} bytes)", encoded.schema, encoded.body.len()),
            Self::Accepted => f.write_str("Accepted"),
        }
    }
}

/// An encoded message or reply with its schema version.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Encoded {
    /// The schema version.
    pub schema: u16,
    /// The encoded bytes.
    pub body: Bytes,
}

/// A type-erased value that can be encoded when it leaves the process.
pub trait Body: Send {
    /// Encodes the value in its current schema version, or in `ceiling` if that is lower.
    ///
    /// # Errors
    /// If it cannot be encoded or downgraded.
    fn encode(&self, ceiling: u16) -> Result<Encoded, CodecError>;

    /// The current schema version of the message type.
    fn schema(&self) -> u16;

    /// Clones a request. Returns `None` for a reply, which has a single receiver.
    fn duplicate(&self) -> Option<Box<dyn Body>>;

    /// Converts to `Any` for downcasting.
    fn into_any(self: Box<Self>) -> Box<dyn Any>;
}

struct RequestBody<M>(M);

impl<M: Message> Body for RequestBody<M> {
    fn encode(&self, ceiling: u16) -> Result<Encoded, CodecError> {
        write(M::SCHEMA, ceiling, &|| codec::encode(&self.0), &|to| self.0.downgrade(to))
    }

    fn schema(&self) -> u16 {
        M::SCHEMA
    }

    fn duplicate(&self) -> Option<Box<dyn Body>> {
        Some(Box::new(Self(self.0.clone())))
    }

    fn into_any(self: Box<Self>) -> Box<dyn Any> {
        self
    }
}

struct ReplyBody<M: Message> {
    reply: M::Reply,
    /// The request's schema version, which the caller can decode.
    schema: u16,
}

impl<M: Message> Body for ReplyBody<M> {
    fn encode(&self, ceiling: u16) -> Result<Encoded, CodecError> {
        let ceiling = ceiling.min(self.schema);
        write(M::SCHEMA, ceiling, &|| codec::encode(&self.reply), &|to| M::downgrade_reply(&self.reply, to))
    }

    fn schema(&self) -> u16 {
        M::SCHEMA
    }

    fn duplicate(&self) -> Option<Box<dyn Body>> {
        None
    }

    fn into_any(self: Box<Self>) -> Box<dyn Any> {
        self
    }
}

#[inline(never)]
fn write(
    schema: u16,
    ceiling: u16,
    present: &dyn Fn() -> Result<Vec<u8>, CodecError>,
    older: &dyn Fn(u16) -> Option<Vec<u8>>,
) -> Result<Encoded, CodecError> {
    if ceiling >= schema {
        return Ok(Encoded { schema, body: present()?.into() });
    }
    let body = older(ceiling).ok_or(CodecError::NoOlderForm { schema, ceiling })?;
    Ok(Encoded { schema: ceiling, body: body.into() })
}

impl Payload {
    /// Wraps the reply to a request with schema version `schema`.
    #[must_use]
    pub fn reply<M: Message>(reply: M::Reply, schema: u16) -> Self {
        Self::Typed(Box::new(ReplyBody::<M> { reply, schema }))
    }

    /// Extracts the message and the schema version it was sent in.
    ///
    /// # Errors
    /// `UnknownSchema` if the version is unsupported or the bytes are malformed.
    pub fn into_message<M: Message>(self) -> Result<(M, u16), Fault> {
        match self {
            Self::Typed(body) => match body.into_any().downcast::<RequestBody<M>>() {
                Ok(request) => Ok((request.0, M::SCHEMA)),
                Err(_) => Err(mismatch(M::NAME)),
            },
            Self::Wire(Encoded { schema, body }) if schema == M::SCHEMA => match codec::decode(&body) {
                Ok(message) => Ok((message, schema)),
                Err(error) => Err(unreadable(M::NAME, &error)),
            },
            Self::Wire(Encoded { schema, body }) => M::upgrade(schema, &body)
                .map(|message| (message, schema))
                .ok_or_else(|| Fault::unknown_schema(M::NAME, schema)),
            Self::Accepted => Err(mismatch(M::NAME)),
        }
    }

    /// Extracts the reply. Errors are marked as maybe done, since the handler has run.
    ///
    /// # Errors
    /// `UnknownSchema` if the version is unsupported or the bytes are malformed.
    pub fn into_reply<M: Message>(self) -> Result<M::Reply, Fault> {
        let outcome = match self {
            Self::Typed(body) => match body.into_any().downcast::<ReplyBody<M>>() {
                Ok(answer) => Ok(answer.reply),
                Err(_) => Err(mismatch(M::NAME)),
            },
            Self::Wire(Encoded { schema, body }) if schema == M::SCHEMA => {
                codec::decode(&body).map_err(|error| unreadable(M::NAME, &error))
            }
            Self::Wire(Encoded { schema, body }) => {
                M::upgrade_reply(schema, &body).ok_or_else(|| Fault::unknown_schema(M::NAME, schema))
            }
            Self::Accepted => Err(mismatch(M::NAME)),
        };
        outcome.map_err(Fault::and_maybe_done)
    }

    /// Encodes the payload with a schema version of at most `ceiling`.
    ///
    /// # Errors
    /// If it cannot be encoded or downgraded.
    pub fn encode(&self, ceiling: u16) -> Result<Encoded, CodecError> {
        match self {
            Self::Typed(body) => body.encode(ceiling),
            Self::Wire(encoded) => Ok(encoded.clone()),
            Self::Accepted => Ok(Encoded { schema: 0, body: Bytes::new() }),
        }
    }

    /// The current schema version of a typed payload, or the version of an encoded one.
    #[must_use]
    pub fn schema(&self) -> u16 {
        match self {
            Self::Typed(body) => body.schema(),
            Self::Wire(encoded) => encoded.schema,
            Self::Accepted => 0,
        }
    }

    /// Returns a copy, or `None` for a typed reply.
    #[must_use]
    pub fn duplicate(&self) -> Option<Self> {
        match self {
            Self::Typed(body) => body.duplicate().map(Self::Typed),
            Self::Wire(encoded) => Some(Self::Wire(encoded.clone())),
            Self::Accepted => Some(Self::Accepted),
        }
    }
}

#[cold]
#[inline(never)]
fn mismatch(method: &str) -> Fault {
    Fault::internal("payload_mismatch", format!("payload type does not match method {method}"))
}

#[cold]
#[inline(never)]
fn unreadable(method: &str, error: &CodecError) -> Fault {
    Fault::new(super::fault::FaultCode::UnknownSchema, "unreadable_body")
        .with_message(format!("invalid body for {method}: {error}"))
}
