//! Binary encoding of messages. No other module depends on the format.
//!
//! Invariants:
//! - Decoding is bounded by [`MAX_BODY`] and never panics.
//! - Decoding must consume the whole input. The encoding is positional, so trailing bytes indicate a different schema.

use bincode::config;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// Maximum size of an encoded body, in bytes.
pub const MAX_BODY: usize = 32 * 1024 * 1024;

/// Large enough for most headers and bodies.
const INITIAL_CAPACITY: usize = 256;

/// An encoding or decoding error.
#[derive(Debug, thiserror::Error)]
pub enum CodecError {
    /// The encoding cannot represent the value.
    #[error("failed to encode: {0}")]
    Unencodable(#[from] bincode::error::EncodeError),
    /// The bytes are not a valid value of this type.
    #[error("failed to decode: {0}")]
    Undecodable(#[from] bincode::error::DecodeError),
    /// There are trailing bytes after the value.
    #[error("{left} of {length} bytes are left over")]
    LeftOver {
        /// The number of unread bytes.
        left: usize,
        /// The input length in bytes.
        length: usize,
    },
    /// The body exceeds [`MAX_BODY`].
    #[error("{length} bytes exceed the limit of {MAX_BODY}")]
    TooLong {
        /// The length in bytes.
        length: usize,
    },
    /// The message cannot be downgraded to the receiver's schema version.
    #[error("cannot downgrade from schema {schema} to {ceiling}")]
    NoOlderForm {
        /// The current schema version.
        schema: u16,
        /// The highest version that may be sent.
        ceiling: u16,
    },
}

fn format() -> config::Configuration<config::LittleEndian, config::Varint, config::Limit<MAX_BODY>> {
    config::standard().with_limit::<MAX_BODY>()
}

/// Encodes `value`.
///
/// # Errors
/// If the encoding cannot represent its type, or the result exceeds [`MAX_BODY`].
pub fn encode<T: Serialize>(value: &T) -> Result<Vec<u8>, CodecError> {
    let mut bytes = Vec::with_capacity(INITIAL_CAPACITY);
    bincode::serde::encode_into_std_write(value, &mut bytes, format())?;
    if bytes.len() > MAX_BODY {
        return Err(CodecError::TooLong { length: bytes.len() });
    }
    Ok(bytes)
}

/// Decodes a value that spans all of `bytes`.
///
/// # Errors
/// If the input is invalid, too long or has trailing bytes.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, CodecError> {
    if bytes.len() > MAX_BODY {
        return Err(CodecError::TooLong { length: bytes.len() });
    }
    let (value, read) = bincode::serde::decode_from_slice(bytes, format())?;
    if read != bytes.len() {
        return Err(CodecError::LeftOver { left: bytes.len() - read, length: bytes.len() });
    }
    Ok(value)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde::Deserialize;

    use super::*;

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Old {
        name: String,
    }

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct New {
        name: String,
        ttl: Option<u32>,
    }

    #[test]
    fn schema_mismatch_fails_in_both_directions() {
        let old = encode(&Old { name: "a.".into() }).unwrap();
        let new = encode(&New { name: "a.".into(), ttl: Some(1) }).unwrap();
        assert!(matches!(decode::<New>(&old), Err(CodecError::Undecodable(_))));
        assert!(matches!(decode::<Old>(&new), Err(CodecError::LeftOver { left: 2, length: 5 })));
    }

    #[test]
    fn bogus_length_is_rejected_without_allocating() {
        let mut bytes = vec![253];
        bytes.extend(u64::MAX.to_le_bytes());
        assert!(decode::<Vec<u64>>(&bytes).is_err());
    }

    #[test]
    fn oversized_body_is_not_encoded() {
        let long = vec![0_u8; MAX_BODY];
        assert!(matches!(encode(&long), Err(CodecError::TooLong { .. })));
    }

    proptest! {
        #[test]
        fn decoding_arbitrary_bytes_never_panics(bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
            if let Ok(value) = decode::<New>(&bytes) {
                prop_assert_eq!(decode::<New>(&encode(&value).unwrap()).unwrap(), value);
            }
        }
    }
}
