//! The wire format of requests and replies.
//!
//! ```text
//! "ORDN" | frame version u8 | kind u8 | header schema u16 | header length u32 | header
//!        | method length u8 | method | body schema u16 | body length u32 | body          (integers big-endian)
//! ```
//! Kind 1 is a request, 2 a reply and 3 a fault. Replies and faults have an empty header.
//!
//! Invariants:
//! - Variable parts are length-prefixed, so a reader can skip what it cannot decode and still reply.
//! - Deadlines are sent as remaining time, so hosts need no synchronized clocks.
//!
//! The header has schema 2 for a token that is not project-scoped, and schema 3 for one that was made through the
//! API, as a process of 0.7.0 expects. A golden file records every message's layout. A tracer of our own produces it,
//! because serde-reflection misses enum variants inside lists.

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use ordain_domain::auth::identity::{Identity, TokenScope};
use ordain_domain::ids::RequestId;
use serde::{Deserialize, Serialize};

use super::codec::{self, CodecError, MAX_BODY};
use super::context::{Cx, OnceKey, TraceParent};
use super::fault::{Fault, FaultCode};
use super::message::LaneKey;
use super::payload::{Encoded, MethodName, Parcel, Payload, Want};

const MAGIC: &[u8; 4] = b"ORDN";
const VERSION: u8 = 1;
const REQUEST: u8 = 1;
const REPLY: u8 = 2;
const FAULT: u8 = 3;
/// The schema version of [`Header`]. Increment it on every format change.
pub const HEADER_SCHEMA: u16 = 1;
/// The schema version of [`ScopedHeader`], used only for callers whose token is not project-scoped.
pub const SCOPED_HEADER_SCHEMA: u16 = 2;
/// [`ScopedHeader`] again, for a caller whose token has restrictions. Releases that would ignore them reject this number.
const RESTRICTED_HEADER_SCHEMA: u16 = 3;
/// The fault kind for a frame that the receiver cannot decode.
pub(crate) const UNREADABLE_FRAME: &str = "unreadable_frame";
/// The schema version of [`Fault`]. Increment it on every format change.
pub const FAULT_SCHEMA: u16 = 1;

/// The header of a request frame.
#[derive(Debug, Serialize, Deserialize)]
pub struct Header<'a> {
    request: RequestId,
    caller: Cow<'a, Identity>,
    /// Microseconds left until the deadline.
    budget: u64,
    trace: TraceParent,
    once: Option<OnceKey>,
    lane: Option<LaneKey>,
    want: Want,
}

/// The header for a caller whose token is not project-scoped.
#[derive(Debug, Serialize, Deserialize)]
pub struct ScopedHeader<'a> {
    plain: Header<'a>,
    scope: TokenScope,
}

/// Encodes a request, with a message schema version of at most `ceiling`.
///
/// # Errors
/// `Internal` if the message cannot be encoded, `TooLarge` if it is too long. Nothing has been sent in either case.
pub fn write_request(parcel: &Parcel, ceiling: u16) -> Result<Bytes, Fault> {
    let header = Header {
        request: parcel.cx.request,
        caller: Cow::Borrowed(&parcel.cx.caller),
        budget: u64::try_from(parcel.cx.remaining().as_micros()).unwrap_or(u64::MAX),
        trace: parcel.cx.trace,
        once: parcel.cx.once,
        lane: parcel.lane,
        want: parcel.want,
    };
    let (schema, header) = match parcel.cx.caller.scope {
        scope if parcel.cx.caller.is_restricted() => {
            (RESTRICTED_HEADER_SCHEMA, codec::encode(&ScopedHeader { plain: header, scope }))
        }
        TokenScope::Project => (HEADER_SCHEMA, codec::encode(&header)),
        scope => (SCOPED_HEADER_SCHEMA, codec::encode(&ScopedHeader { plain: header, scope })),
    };
    let header = header.map_err(|error| unsent(&error))?;
    let body = parcel.body.encode(ceiling).map_err(|error| unsent(&error))?;
    Ok(write(REQUEST, schema, &header, parcel.method.as_str(), &body))
}

/// Decodes a frame from [`write_request`].
///
/// # Errors
/// `UnknownSchema` if the frame is malformed, or its version or header schema is unsupported.
pub fn read_request(frame: &Bytes) -> Result<Parcel, Fault> {
    let parts = read(frame)?;
    let unreadable = |error: CodecError| malformed(&error.to_string());
    let (header, scope): (Header<'_>, _) = match (parts.kind, parts.header_schema) {
        (REQUEST, HEADER_SCHEMA) => (codec::decode(&parts.header).map_err(unreadable)?, TokenScope::Project),
        (REQUEST, SCOPED_HEADER_SCHEMA | RESTRICTED_HEADER_SCHEMA) => {
            let ScopedHeader { plain, scope } = codec::decode(&parts.header).map_err(unreadable)?;
            (plain, scope)
        }
        _ => return Err(malformed("not a request, or unsupported header schema")),
    };
    let Header { request, caller, budget, trace, once, lane, want } = header;
    let caller = Identity { scope, ..caller.into_owned() };
    let cx = Cx::new(Arc::new(caller), Duration::from_micros(budget));
    let cx = Cx { once, ..cx.with_request(request).with_trace(trace) };
    let method = MethodName::read(parts.method);
    Ok(Parcel { method, want, cx, lane, repeatable: false, body: Payload::Wire(parts.body) })
}

/// Encodes a reply or fault. A reply that cannot be encoded becomes a fault, so that the caller always gets a response.
#[must_use]
pub fn write_reply(method: &str, outcome: &Result<Payload, Fault>) -> Bytes {
    match outcome {
        Ok(payload) => match payload.encode(u16::MAX) {
            Ok(body) => write(REPLY, 0, &[], method, &body),
            Err(error) => write_fault(method, &unsent(&error).and_maybe_done()),
        },
        Err(fault) => write_fault(method, fault),
    }
}

/// Decodes a frame from [`write_reply`].
///
/// # Errors
/// The fault in the frame, or `UnknownSchema` marked as maybe done if it cannot be decoded.
pub fn read_reply(frame: &Bytes) -> Result<Payload, Fault> {
    let parts = read(frame).map_err(Fault::and_maybe_done)?;
    match parts.kind {
        REPLY => Ok(Payload::Wire(parts.body)),
        FAULT if parts.body.schema == FAULT_SCHEMA => Err(match codec::decode(&parts.body.body) {
            Ok(fault) => fault,
            Err(error) => malformed(&error.to_string()).and_maybe_done(),
        }),
        _ => Err(malformed("not a reply, or unsupported fault schema").and_maybe_done()),
    }
}

fn write_fault(method: &str, fault: &Fault) -> Bytes {
    // Faults contain only strings and numbers, so this cannot fail. An empty body would be reported as unreadable.
    let body = codec::encode(fault).unwrap_or_default();
    write(FAULT, 0, &[], method, &Encoded { schema: FAULT_SCHEMA, body: body.into() })
}

fn write(kind: u8, header_schema: u16, header: &[u8], method: &str, body: &Encoded) -> Bytes {
    let method = method.as_bytes();
    let method = method.get(..usize::from(u8::MAX)).unwrap_or(method);
    let mut frame = BytesMut::with_capacity(19 + header.len() + method.len() + body.body.len());
    frame.put_slice(MAGIC);
    frame.put_u8(VERSION);
    frame.put_u8(kind);
    frame.put_u16(header_schema);
    put_length(&mut frame, header.len());
    frame.put_slice(header);
    frame.put_u8(u8::try_from(method.len()).unwrap_or(u8::MAX));
    frame.put_slice(method);
    frame.put_u16(body.schema);
    put_length(&mut frame, body.body.len());
    frame.put_slice(&body.body);
    frame.freeze()
}

/// Encoding has already limited lengths to [`MAX_BODY`].
fn put_length(frame: &mut BytesMut, length: usize) {
    frame.put_u32(u32::try_from(length).unwrap_or(u32::MAX));
}

struct Parts {
    kind: u8,
    header_schema: u16,
    header: Bytes,
    method: String,
    body: Encoded,
}

fn read(frame: &Bytes) -> Result<Parts, Fault> {
    let mut rest = frame.clone();
    if take(&mut rest, MAGIC.len())?.as_ref() != MAGIC {
        return Err(malformed("bad magic number"));
    }
    if u8_of(&mut rest)? != VERSION {
        return Err(malformed("unsupported frame version"));
    }
    let kind = u8_of(&mut rest)?;
    let header_schema = u16_of(&mut rest)?;
    let length = length_of(&mut rest)?;
    let header = take(&mut rest, length)?;
    let length = usize::from(u8_of(&mut rest)?);
    let method = String::from_utf8(take(&mut rest, length)?.to_vec())
        .map_err(|_| malformed("method name is not UTF-8"))?;
    let schema = u16_of(&mut rest)?;
    let length = length_of(&mut rest)?;
    let body = take(&mut rest, length)?;
    if rest.has_remaining() {
        return Err(malformed("trailing bytes"));
    }
    Ok(Parts { kind, header_schema, header, method, body: Encoded { schema, body } })
}

fn take(rest: &mut Bytes, length: usize) -> Result<Bytes, Fault> {
    if rest.len() < length { Err(malformed("truncated")) } else { Ok(rest.split_to(length)) }
}

fn u8_of(rest: &mut Bytes) -> Result<u8, Fault> {
    Ok(take(rest, 1)?.get_u8())
}

fn u16_of(rest: &mut Bytes) -> Result<u16, Fault> {
    Ok(take(rest, 2)?.get_u16())
}

fn length_of(rest: &mut Bytes) -> Result<usize, Fault> {
    let length = usize::try_from(take(rest, 4)?.get_u32()).unwrap_or(usize::MAX);
    if length > MAX_BODY { Err(malformed("part exceeds the size limit")) } else { Ok(length) }
}

fn malformed(why: &str) -> Fault {
    Fault::new(FaultCode::UnknownSchema, UNREADABLE_FRAME).with_message(format!("unreadable frame: {why}"))
}

fn unsent(error: &CodecError) -> Fault {
    match error {
        CodecError::TooLong { .. } => Fault::too_large("message_too_long", error.to_string()),
        _ => Fault::internal("unencodable", error.to_string()),
    }
}
