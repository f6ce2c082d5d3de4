//! Strict hexadecimal and base64 (RFC 4648): non-alphabet characters and incorrect padding are rejected.

use std::fmt::{self, Write};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use data_encoding::{HEXLOWER, HEXLOWER_PERMISSIVE};

/// Decodes an even number of hexadecimal digits of either case.
pub(super) fn decode_hex(text: &str) -> Option<Vec<u8>> {
    HEXLOWER_PERMISSIVE.decode(text.as_bytes()).ok()
}

/// Writes octets as lower-case hexadecimal digits.
pub(super) fn write_hex(f: &mut impl Write, octets: &[u8]) -> fmt::Result {
    HEXLOWER.encode_write(octets, f)
}

/// Decodes padded base64; unused bits of the last group must be zero.
pub(super) fn decode_base64(text: &str) -> Option<Vec<u8>> {
    // data-encoding would accept padding in the middle.
    STANDARD.decode(text).ok()
}

/// Writes octets as padded base64.
pub(super) fn write_base64(f: &mut impl Write, octets: &[u8]) -> fmt::Result {
    f.write_str(&STANDARD.encode(octets))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn base64(octets: &[u8]) -> String {
        let mut out = String::new();
        write_base64(&mut out, octets).unwrap();
        out
    }

    /// The test vectors from RFC 4648 section 10.
    #[test]
    fn rfc4648_section_10() {
        for (plain, encoded) in [
            ("", ""),
            ("f", "Zg=="),
            ("fo", "Zm8="),
            ("foo", "Zm9v"),
            ("foob", "Zm9vYg=="),
            ("fooba", "Zm9vYmE="),
            ("foobar", "Zm9vYmFy"),
        ] {
            assert_eq!(base64(plain.as_bytes()), encoded);
            assert_eq!(decode_base64(encoded).unwrap(), plain.as_bytes());
        }
        assert_eq!(decode_hex("666F6f"), Some(b"foo".to_vec()));
    }

    #[test]
    fn rejects_malformed_text() {
        for text in ["Z", "Zg", "Zg=", "Zg==Zg==", "Zh==", "Zm9=", "=m9v", "Z===", "Zm9\n", "Zm9-"] {
            assert_eq!(decode_base64(text), None, "{text}");
        }
        for text in ["0", "0g", "+1", "ää"] {
            assert_eq!(decode_hex(text), None, "{text}");
        }
    }

    proptest! {
        #[test]
        fn encodings_round_trip(octets in prop::collection::vec(any::<u8>(), 0..50)) {
            let mut hex = String::new();
            write_hex(&mut hex, &octets).unwrap();
            prop_assert_eq!(decode_hex(&hex).unwrap(), octets.clone());
            prop_assert_eq!(decode_base64(&base64(&octets)).unwrap(), octets);
        }
    }
}
