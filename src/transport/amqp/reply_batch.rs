//! Batches concurrent replies to the same caller into one message, since broker cost is per message rather than per
//! byte.
//!
//! The first task with a reply for an address yields once, and then sends everything that was added in the meantime.
//!
//! Invariants:
//! - Only the task that added the first reply sends a batch.
//! - Batches go only to callers that opt in with a correlation id prefix, which older builds echo unchanged.
//! - Large replies are sent individually.

use std::collections::HashMap;

use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};
use lapin::types::ShortString;
use parking_lot::Mutex;

/// The correlation id of a reply batch.
pub(super) const BATCH_ID: &str = "*";
/// Larger replies are not batched.
const MAX_BATCHED_LEN: usize = 16 * 1024;
/// Each reply is prefixed with its request number (8 bytes) and length (4 bytes).
const HEADER_LEN: usize = 12;

/// A reply that is ready to send.
#[derive(Debug)]
pub(super) struct ReadyReply {
    /// The request number.
    pub(super) number: u64,
    pub(super) frame: Bytes,
    /// The delivery to acknowledge once the reply is written.
    pub(super) tag: Option<u64>,
}

/// Open batches, by reply queue.
#[derive(Debug, Default)]
pub(super) struct ReplyBatcher(Mutex<HashMap<ShortString, Vec<ReadyReply>>>);

impl ReplyBatcher {
    /// True if the reply is small enough to batch.
    pub(super) fn can_batch(frame: &Bytes) -> bool {
        frame.len() <= MAX_BATCHED_LEN
    }

    /// Adds a reply. Returns true if it opens a new batch, which the caller must then send.
    pub(super) fn add(&self, to: &ShortString, reply: ReadyReply) -> bool {
        let mut waiting = self.0.lock();
        if let Some(replies) = waiting.get_mut(to) {
            replies.push(reply);
            return false;
        }
        waiting.insert(to.clone(), vec![reply]);
        true
    }

    /// Removes and returns the batch for a queue.
    pub(super) fn take(&self, to: &ShortString) -> Vec<ReadyReply> {
        self.0.lock().remove(to).unwrap_or_default()
    }
}

/// Encodes a batch.
pub(super) fn write(replies: &[ReadyReply]) -> Bytes {
    let length = replies.iter().map(|reply| HEADER_LEN + reply.frame.len()).sum();
    let mut body = BytesMut::with_capacity(length);
    for ReadyReply { number, frame, .. } in replies {
        body.put_u64(*number);
        // Bounded by `MAX_BATCHED_LEN`.
        body.put_u32(u32::try_from(frame.len()).unwrap_or_default());
        body.put_slice(frame);
    }
    body.freeze()
}

/// Decodes a batch into request numbers and frames. Stops at a truncated entry.
pub(super) fn read(mut body: Bytes) -> impl Iterator<Item = (u64, Bytes)> {
    std::iter::from_fn(move || {
        let number = body.try_get_u64().ok()?;
        let length = usize::try_from(body.try_get_u32().ok()?).ok()?;
        (length <= body.len()).then(|| (number, body.split_to(length)))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reply(number: u64, text: &'static str) -> ReadyReply {
        ReadyReply { number, frame: Bytes::from_static(text.as_bytes()), tag: None }
    }

    #[test]
    fn first_reply_opens_batch_for_its_address() {
        let (batcher, here, there) = (ReplyBatcher::default(), "here".into(), "there".into());
        assert!(batcher.add(&here, reply(1, "a")));
        assert!(batcher.add(&there, reply(1, "b")));
        assert!(!batcher.add(&here, reply(2, "c")));
        let numbers = |to| batcher.take(to).iter().map(|reply| reply.number).collect::<Vec<_>>();
        assert_eq!((numbers(&here), numbers(&there), numbers(&here)), (vec![1, 2], vec![1], vec![]));
        assert!(batcher.add(&here, reply(3, "d")));
    }

    #[test]
    fn batch_round_trips_and_drops_truncated_entry() {
        let body = write(&[reply(7, "seven"), reply(u64::MAX, ""), reply(9, "nine")]);
        let read = |body: Bytes| read(body).map(|(number, frame)| (number, frame.len())).collect::<Vec<_>>();
        assert_eq!(read(body.clone()), [(7, 5), (u64::MAX, 0), (9, 4)]);
        for length in 0..body.len() {
            assert!(read(body.slice(..length)).len() < 3);
        }
    }
}
