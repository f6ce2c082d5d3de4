//! The service and message traits that callers and handlers share.
//!
//! Invariants:
//! - These traits are independent of actors and brokers.
//! - Wire names are never reused. Any format change of a message or its reply increments [`Message::SCHEMA`], except
//!   for a new field in a reply that is wrapped in `Open`.
//! - A reply uses the schema version of its request.

use std::future::Future;
use std::hash::{Hash, Hasher};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::address::Endpoint;
use super::context::Cx;
use super::fault::Fault;

/// A zero-sized marker type that identifies a service, such as `Central` or `Worker`.
pub trait Service: Send + Sync + 'static {
    /// The name under which instances are mounted.
    const NAME: &'static str;

    /// Creates an endpoint for a new instance of this service, with a random id.
    #[must_use]
    fn endpoint() -> Endpoint
    where
        Self: Sized,
    {
        Endpoint::new::<Self>()
    }

    /// Decides whether the caller may send the message with this wire name. Every route of the service calls it before
    /// the handler. By default all callers may.
    ///
    /// # Errors
    /// Returns the fault that the caller gets instead of a reply.
    fn admit(_cx: &Cx, _message: &str) -> Result<(), Fault> {
        Ok(())
    }
}

/// A request to a service. Implement it with [`rpcs!`](crate::rpcs).
pub trait Message: Serialize + DeserializeOwned + Clone + Send + 'static {
    /// The service that handles it.
    type To: Service;
    /// The reply type. Must be `()` for a message that can be cast.
    type Reply: Serialize + DeserializeOwned + Send + 'static;
    /// The wire name. It is unique within the service and never reused.
    const NAME: &'static str;
    /// The schema version. Increment it whenever the format of the message or its reply changes.
    const SCHEMA: u16 = 1;
    /// True if the handler is idempotent. Such messages are acknowledged after they run, and are retried even if an
    /// earlier attempt may have taken effect.
    const REPEATABLE: bool = false;

    /// True if the handler records [`Cx::once`] in the transaction that does the work. A retry with the same key then
    /// returns the first outcome without repeating the work. Calls of such messages always carry a key.
    const ONCE: bool = false;

    /// True if the handler batches concurrent messages. Consecutive batchable messages in a lane are then started in
    /// order and run concurrently.
    const TOGETHER: bool = false;

    /// The lane key. An instance handles messages with equal keys one at a time, in arrival order.
    fn key(&self) -> Option<LaneKey> {
        None
    }

    /// Decodes a message from an older schema version.
    fn upgrade(_from: u16, _body: &[u8]) -> Option<Self> {
        None
    }

    /// Encodes this message in an older schema version, for receivers that have not been upgraded.
    fn downgrade(&self, _to: u16) -> Option<Vec<u8>> {
        None
    }

    /// Decodes a reply from an older schema version.
    fn upgrade_reply(_from: u16, _body: &[u8]) -> Option<Self::Reply> {
        None
    }

    /// Encodes a reply in the older schema version of its request.
    fn downgrade_reply(_reply: &Self::Reply, _to: u16) -> Option<Vec<u8>> {
        None
    }
}

/// Converts a message and its reply to and from older schema versions. Selected with `older = Type` in
/// [`rpcs!`](crate::rpcs).
///
/// Each function defaults to `None`, which means that the version is unsupported.
pub trait Older<M: Message> {
    /// Decodes a message from schema version `from`.
    fn read(_from: u16, _body: &[u8]) -> Option<M> {
        None
    }

    /// Encodes a message in schema version `to`.
    fn write(_message: &M, _to: u16) -> Option<Vec<u8>> {
        None
    }

    /// Decodes a reply from schema version `from`.
    fn read_reply(_from: u16, _body: &[u8]) -> Option<M::Reply> {
        None
    }

    /// Encodes a reply in schema version `to`.
    fn write_reply(_reply: &M::Reply, _to: u16) -> Option<Vec<u8>> {
        None
    }
}

/// The handler for message type `M`, implemented by a service's state.
pub trait Handle<M: Message>: Send + Sync + 'static {
    /// Handles the message. It is not cancelled if the caller stops waiting, so it should bound its own waits by
    /// [`Cx::remaining`]. For a tenant's repeatable message, reads of the database stop at the deadline by themselves.
    fn handle(&self, cx: &Cx, message: M) -> impl Future<Output = Result<M::Reply, Fault>> + Send;
}

/// Identifies a lane, which is a per-key FIFO queue of messages that are handled one at a time.
///
/// It is a hash that is identical in every process. Colliding keys share a lane, which only reduces concurrency.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct LaneKey(u64);

impl LaneKey {
    /// Hashes `value` into a lane key.
    #[must_use]
    pub fn of<T: Hash + ?Sized>(value: &T) -> Self {
        let mut hasher = Fnv(0xcbf2_9ce4_8422_2325);
        value.hash(&mut hasher);
        Self(hasher.finish())
    }
}

/// FNV-1a that hashes integers as little-endian, so that the result is the same on all platforms.
struct Fnv(u64);

impl Hasher for Fnv {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.0 = (self.0 ^ u64::from(*byte)).wrapping_mul(0x0000_0100_0000_01b3);
        }
    }

    fn write_u16(&mut self, value: u16) {
        self.write(&value.to_le_bytes());
    }

    fn write_u32(&mut self, value: u32) {
        self.write(&value.to_le_bytes());
    }

    fn write_u64(&mut self, value: u64) {
        self.write(&value.to_le_bytes());
    }

    fn write_u128(&mut self, value: u128) {
        self.write(&value.to_le_bytes());
    }

    fn write_usize(&mut self, value: usize) {
        self.write(&(value as u64).to_le_bytes());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lane_key_is_stable() {
        assert_eq!(LaneKey::of("example.org."), LaneKey(0xda2f_6d05_36ba_40f6));
        assert_eq!(LaneKey::of("example.org."), LaneKey::of(&String::from("example.org.")));
        assert_ne!(LaneKey::of("example.org."), LaneKey::of("example.com."));
    }
}
