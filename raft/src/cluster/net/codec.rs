//! bincode encoding of message bodies, with a limit on decoder allocations.
use bytes::Bytes;
use serde::{Serialize, de::DeserializeOwned};

/// Maximum bytes that decoding one body may allocate.
const MAX_DECODED_BYTES: usize = 64 << 20;
/// Large enough for most bodies, to avoid reallocation.
const INITIAL_CAPACITY: usize = 1024;

/// Returns `None` if serialization fails, which is not expected for any message type.
pub(super) fn encode<T: Serialize>(value: &T) -> Option<Bytes> {
    let mut encoded = Vec::with_capacity(INITIAL_CAPACITY);
    bincode::serde::encode_into_std_write(value, &mut encoded, bincode::config::standard()).ok()?;
    Some(encoded.into())
}

/// Returns `None` unless `bytes` is exactly one value.
pub(super) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    let config = bincode::config::standard().with_limit::<MAX_DECODED_BYTES>();
    let (value, read) = bincode::serde::decode_from_slice(bytes, config).ok()?;
    (read == bytes.len()).then_some(value)
}
