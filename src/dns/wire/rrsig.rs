//! The fields of RRSIG data that the server needs (RFC 4034, section 3.1).

use super::header::kind;

/// The type that a signature covers.
pub(crate) fn covered(data: &[u8]) -> Option<u16> {
    data.first_chunk().copied().map(u16::from_be_bytes)
}

/// When a signature expires, in seconds since 1970.
pub(crate) fn expiration(data: &[u8]) -> Option<u32> {
    data.get(8..)?.first_chunk().copied().map(u32::from_be_bytes)
}

/// The TTL of a record in a set whose TTL is `of_set`. One set holds the signatures of all types at a name, so each
/// takes its own Original TTL field.
pub(crate) fn ttl(kind: u16, of_set: u32, data: &[u8]) -> u32 {
    match data.get(4..).and_then(<[u8]>::first_chunk) {
        Some(original) if kind == kind::RRSIG => u32::from_be_bytes(*original),
        _ => of_set,
    }
}
