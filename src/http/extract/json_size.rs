//! Estimates the memory that a JSON text takes once it is parsed, without parsing it.
//!
//! The text need not be valid. A parser stops at the first error, so the estimate is then too high.

use crate::transport::Fault;

/// The first node of a map, which has room for eleven members.
const OBJECT_BYTES: usize = 640;
/// A vector starts with room for four values.
const ARRAY_BYTES: usize = 128;
/// A value, with the spare capacity of its vector or the allocation of its text.
const VALUE_BYTES: usize = 64;
/// A body is large if it takes more than this once it is parsed. A change set of about 500 items does.
const MAX_SMALL_BYTES: usize = 512 << 10;
/// Any body may have this many objects and arrays.
const MIN_CONTAINER_LIMIT: usize = 10_000;
/// A longer body may have one for each so many bytes. The shortest that a route accepts in such numbers is a PowerDNS
/// record, `{"content":"a."},`.
const BYTES_PER_CONTAINER: usize = 16;

/// Returns whether the parsed form of `text` is large. Refuses a text that is little else than objects and arrays,
/// because that would take a hundred times its size.
pub(super) fn is_large(text: &[u8]) -> Result<bool, Fault> {
    let (mut objects, mut arrays, mut values) = (0, 0, 0);
    let (mut is_in_string, mut is_escaped) = (false, false);
    for byte in text {
        match byte {
            _ if is_escaped => is_escaped = false,
            b'"' => is_in_string = !is_in_string,
            _ if is_in_string => is_escaped = *byte == b'\\',
            b'{' => objects += 1,
            b'[' => arrays += 1,
            b',' => values += 1,
            _ => {}
        }
    }
    let limit = MIN_CONTAINER_LIMIT.max(text.len() / BYTES_PER_CONTAINER);
    if objects + arrays > limit {
        let message = format!("A body of this size may have at most {limit} objects and arrays");
        return Err(Fault::invalid("invalid_json", message));
    }
    Ok(text.len() + objects * OBJECT_BYTES + arrays * ARRAY_BYTES + values * VALUE_BYTES > MAX_SMALL_BYTES)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn structure_counts_and_the_content_of_strings_does_not() {
        let item = r#"{"op":"upsert","name":"www.example.org.","type":"A","records":["192.0.2.1"]},"#;
        for (piece, times, expected) in [
            (item, 100, Some(false)),
            (item, 1000, Some(true)),
            (r#""a","#, 20_000, Some(true)),
            (r#""{[,\"{[,\\""#, 20_000, Some(false)),
            ("a", 1 << 20, Some(true)),
            (r#"{"line":1,"omit":true},"#, 44_000, Some(true)),
            (r#"{"content":"a."},"#, 60_000, Some(true)),
            (r#"{"":0},"#, 10_000, Some(true)),
            (r#"{"":0},"#, 10_001, None),
            ("[0],", 250_000, None),
        ] {
            assert_eq!(is_large(piece.repeat(times).as_bytes()).ok(), expected, "{times} times {piece}");
        }
    }
}
