//! Splits large frames, because RabbitMQ 4 closes a channel that publishes more than 16 MiB in one message.
//!
//! A large request becomes a sequence of [`Part`] requests. The first goes to the original address, and its reply names
//! the instance that gets the others. That instance handles the last part as if it were the whole request. A large
//! reply becomes a sequence of messages with the same correlation id.
//!
//! Invariants:
//! - No message exceeds [`MAX_MESSAGE`].
//! - A request has no effect before its last part arrives.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use lapin::types::ShortString;
use ordain_domain::ids::InstanceId;
use ordain_runtime::sync::uploads::{UploadError, Uploads};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::Amqp;
use super::connection::Session;
use super::publisher::{Request, Unanswered};
use super::replies::RequestInfo;
use crate::transport::codec::MAX_BODY;
use crate::transport::{Address, Cx, Fault, FaultCode, Message, Parcel, Service, Want, frame};

/// Larger frames are split into parts of this size.
pub(super) const PART_BYTES: usize = 4 << 20;
/// The largest message that is ever published.
pub(super) const MAX_MESSAGE: usize = (16 << 20) - (64 << 10);
/// The largest frame: a body and room for its header.
const MAX_FRAME: usize = MAX_BODY + (1 << 20);
/// Memory for the unfinished requests of one instance.
const MAX_UNFINISHED_BYTES: usize = 256 << 20;

/// One part of a request frame. The transport handles it for every service.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Part {
    upload: Uuid,
    index: u32,
    is_last: bool,
    bytes: Bytes,
}

#[derive(Debug)]
pub(super) struct AnyService;

impl Service for AnyService {
    const NAME: &'static str = "transport";
}

impl Message for Part {
    type To = AnyService;
    type Reply = InstanceId;
    const NAME: &'static str = "transport.part";
}

impl Amqp {
    /// Sends all parts of a large request but the last. Returns the message that remains to be sent, and its address.
    pub(super) async fn send_leading_parts(
        &self,
        session: &Arc<Session>,
        mut to: Address,
        (cx, want): (&Cx, Want),
        whole: Bytes,
    ) -> Result<(Address, Bytes), Fault> {
        if whole.len() <= PART_BYTES || matches!(to, Address::All(_)) {
            return Ok((to, within_limit(whole)?));
        }
        let (upload, mut rest, mut index) = (Uuid::new_v4(), whole, 0);
        loop {
            let bytes = rest.split_to(rest.len().min(PART_BYTES));
            let is_last = rest.is_empty();
            let want = if is_last { want } else { Want::Reply };
            let part = Parcel::new(cx.clone(), want, Part { upload, index, is_last, bytes });
            let frame = frame::write_request(&part, u16::MAX)?;
            if is_last {
                return Ok((to, frame));
            }
            let (info, stamp) = (RequestInfo::of(to, &part), self.0.stamper.stamp());
            let request = Request { route: self.route(to), frame, stamp, method: Part::NAME, cx };
            to = match session.publisher.send(info, request).await {
                Ok(reply) => Address::One(to.service(), reply.into_reply::<Part>()?),
                Err(Unanswered::Fault(fault)) if index == 0 || fault.code != FaultCode::Unreachable => {
                    return Err(Fault { maybe_done: false, ..fault });
                }
                Err(_) => return Err(lost()),
            };
            index += 1;
        }
    }
}

/// Returns a frame that must be sent whole, if the broker would accept it.
fn within_limit(frame: Bytes) -> Result<Bytes, Fault> {
    if frame.len() <= MAX_MESSAGE {
        return Ok(frame);
    }
    let why =
        format!("{} bytes exceed the limit of {MAX_MESSAGE} for a message that cannot be split", frame.len());
    Err(Fault::too_large("message_too_long", why))
}

fn lost() -> Fault {
    Fault::unavailable("instance_lost", "the instance lost the first parts of a large request")
}

/// The unfinished large requests of one instance.
#[derive(Debug)]
pub(super) struct RequestParts(Uploads<Bytes>);

impl Default for RequestParts {
    fn default() -> Self {
        Self(Uploads::new(MAX_FRAME, MAX_UNFINISHED_BYTES))
    }
}

impl RequestParts {
    /// Adds a [`Part`]. After the last one, returns the whole frame and its request.
    pub(super) fn add(&self, service: &str, part: Parcel) -> Result<Option<(Bytes, Parcel)>, Fault> {
        let (Part { upload, index, is_last, bytes }, _) = part.body.into_message()?;
        let refusal = |error| match error {
            UploadError::Missing => lost(),
            UploadError::TooLarge => Fault::too_large("message_too_long", "the parts exceed the size limit"),
            UploadError::Busy => Fault::overloaded(service),
        };
        let length = bytes.len();
        self.0.add(upload, index, bytes, length).map_err(refusal)?;
        if !is_last {
            return Ok(None);
        }
        let whole = Bytes::from(self.0.take(upload, index.saturating_add(1)).map_err(refusal)?.concat());
        let parcel = frame::read_request(&whole)?;
        // The request's own deadline does not include the time that its parts took.
        let cx = parcel.cx.within(part.cx.remaining());
        Ok(Some((whole, Parcel { cx, ..parcel })))
    }
}

/// The parts of one reply that have arrived.
#[derive(Debug, Default)]
pub(super) struct ReplyParts {
    by: Option<ShortString>,
    count: usize,
    bytes: BytesMut,
}

impl ReplyParts {
    /// Adds part `index` of `count` from instance `by`, and returns the frame once it is whole. A redelivered request
    /// is answered twice, so a first part starts over, and parts of the other reply are ignored.
    pub(super) fn add(
        &mut self,
        by: Option<&ShortString>,
        (index, count): (usize, usize),
        part: &[u8],
    ) -> Option<Bytes> {
        if index == 0 {
            *self = Self { by: by.cloned(), ..Self::default() };
        }
        if self.by.as_ref() != by || index != self.count || self.bytes.len() + part.len() > MAX_FRAME {
            return None;
        }
        self.bytes.extend_from_slice(part);
        self.count += 1;
        (self.count == count).then(|| std::mem::take(&mut self.bytes).freeze())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn interleaved_replies_are_not_mixed() {
        let (first, second) = (ShortString::from("first"), ShortString::from("second"));
        let mut parts = ReplyParts::default();
        assert_eq!(parts.add(Some(&first), (0, 2), b"a"), None);
        assert_eq!(parts.add(Some(&second), (0, 3), b"x"), None);
        assert_eq!(parts.add(Some(&first), (1, 2), b"b"), None);
        assert_eq!(parts.add(Some(&second), (2, 3), b"?"), None, "out of order");
        assert_eq!(parts.add(Some(&second), (1, 3), b"y"), None);
        assert_eq!(parts.add(Some(&second), (2, 3), b"z"), Some(Bytes::from("xyz")));
    }
}
