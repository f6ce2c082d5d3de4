//! Decodes the bytes of a zone file. It is UTF-16 if a byte order mark says so, and otherwise octets, as in BIND.
//!
//! Invariants: line numbers are preserved; unless the file is UTF-16, every octet keeps its value; the result
//! is at most 1.5 times as long as the input, plus a constant.

use encoding_rs::{DecoderResult, Encoding, UTF_8};

use super::report::Finding;

/// Bytes by which escapes may lengthen a file beyond half its size.
const SLACK: usize = 1 << 20;
const NUL_CHARACTER: &str = "the file contains a NUL character, as binary files and UTF-16 without a byte order mark do; save it as UTF-8";

/// Returns the encoding of a file that begins with `start`, and the length of its byte order mark.
fn encoding_of(start: &[u8]) -> (&'static Encoding, usize) {
    Encoding::for_bom(start).unwrap_or((UTF_8, 0))
}

/// Returns true if a file that begins with `start` is UTF-16.
#[must_use]
pub fn is_utf16(start: &[u8]) -> bool {
    encoding_of(start).0 != UTF_8
}

/// Returns true if [`decode`] makes a converted copy of the file.
pub fn needs_conversion(bytes: &[u8]) -> bool {
    is_utf16(bytes) || str::from_utf8(bytes).is_err()
}

/// The error for a file that begins with `start`, has a NUL octet, and is not UTF-16.
pub fn explain_nul(start: &[u8]) -> &'static str {
    binary_format(start).unwrap_or(NUL_CHARACTER)
}

/// Says what to do about a file that begins with `start`, if it is in one of BIND's binary formats.
fn binary_format(start: &[u8]) -> Option<&'static str> {
    match start {
        [0, 0, 0, 2, 0, 0, 0, 0 | 1, ..] => Some(
            "the file is in BIND's raw format; take the zone from the running server with `ordain zone import --from \
             ADDRESS ZONE`, or convert it with `named-compilezone -j -f raw -o NEW_FILE ZONE FILE`",
        ),
        _ if start.starts_with(b";BIND LOG V9") && start.contains(&0) => Some(
            "the file is a journal of BIND; take the zone from the running server with `ordain zone import --from \
             ADDRESS ZONE`, or run `rndc sync` and import the zone file",
        ),
        _ => None,
    }
}

/// Converts a file to text without a byte order mark. Valid UTF-8 is not copied.
///
/// # Errors
/// Fails if the bytes are not text.
pub fn decode(mut bytes: Vec<u8>) -> Result<String, Finding> {
    if let Some(message) = binary_format(&bytes) {
        return Err(Finding { line: None, message: message.into() });
    }
    let (encoding, mark_length) = encoding_of(&bytes);
    bytes.drain(..mark_length);
    let mut text = if encoding == UTF_8 {
        String::from_utf8(bytes).or_else(|error| escape_octets(error.as_bytes()))?
    } else {
        convert(&bytes, encoding)?
    };
    if let Some((before, _)) = text.split_once('\0') {
        return Err(after(before, NUL_CHARACTER));
    }
    // A tool that takes the mark for text writes its own before it.
    text.drain(..text.len() - text.trim_start_matches('\u{feff}').len());
    // DOS tools end a file with Ctrl-Z.
    if text.ends_with('\u{1a}') {
        text.pop();
    }
    Ok(text)
}

fn convert(bytes: &[u8], encoding: &'static Encoding) -> Result<String, Finding> {
    let mut decoder = encoding.new_decoder_without_bom_handling();
    let capacity = decoder.max_utf8_buffer_length_without_replacement(bytes.len());
    let mut text = String::with_capacity(capacity.unwrap_or_default());
    let (result, _) = decoder.decode_to_string_without_replacement(bytes, &mut text, true);
    if result != DecoderResult::InputEmpty {
        return Err(after(&text, "the file is not valid UTF-16"));
    }
    text.shrink_to_fit();
    Ok(text)
}

/// Rewrites the octets that are not UTF-8 as `\DDD`.
fn escape_octets(bytes: &[u8]) -> Result<String, Finding> {
    let growth: usize = bytes.utf8_chunks().map(|chunk| 3 * chunk.invalid().len()).sum();
    if growth > bytes.len() / 2 + SLACK {
        return Err(Finding {
            line: None,
            message: "the file is not text in UTF-8, UTF-16 or Latin-1".into(),
        });
    }
    let mut text = String::with_capacity(bytes.len() + growth);
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());
        for octet in chunk.invalid() {
            let is_escaped = text.bytes().rev().take_while(|b| *b == b'\\').count() % 2 == 1;
            text.push_str(&format!("{}{octet}", if is_escaped { "" } else { "\\" }));
        }
    }
    Ok(text)
}

/// An error at the end of `text`.
fn after(text: &str, message: &str) -> Finding {
    Finding { line: u32::try_from(text.matches('\n').count() + 1).ok(), message: message.into() }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "a TXT \"ü𝄞\"\r\n";

    fn utf16(text: &str) -> [Vec<u8>; 2] {
        [u16::to_le_bytes, u16::to_be_bytes].map(|order| text.encode_utf16().flat_map(order).collect())
    }

    #[test]
    fn byte_order_mark_names_the_encoding_and_is_removed() {
        let marked = format!("\u{feff}{TEXT}");
        let marked_twice = format!("\u{feff}{marked}");
        let others = [marked.clone().into_bytes(), marked_twice.clone().into_bytes(), TEXT.into()];
        for file in utf16(&marked).into_iter().chain(utf16(&marked_twice)).chain(others) {
            assert_eq!(decode(file).unwrap(), TEXT);
        }
        assert_eq!(decode(b"\xef\xbb\xbfa TXT \xfc".to_vec()).unwrap(), "a TXT \\252");
    }

    #[test]
    fn broken_utf16_is_refused_with_its_line() {
        for file in [&b"\xff\xfea\0\n\0\0\xd8"[..], b"\xff\xfea\0\n\0\0\xdc\n\0", b"\xfe\xff\0a\0\n\0"] {
            let error = decode(file.to_vec()).unwrap_err();
            assert_eq!((error.line, error.message.as_str()), (Some(2), "the file is not valid UTF-16"));
        }
    }

    #[test]
    fn utf16_without_a_mark_is_refused_with_the_cause() {
        for file in utf16(TEXT) {
            assert!(!is_utf16(&file));
            assert_eq!(explain_nul(&file), NUL_CHARACTER);
            assert_eq!(decode(file).unwrap_err().message, NUL_CHARACTER);
        }
    }

    #[test]
    fn eight_bit_octets_keep_their_value() {
        let decoded = decode(b"a TXT \"\xfc\\\xfc\\\\\xfc \xc3\xbc\"\n\x1a".to_vec());
        assert_eq!(decoded.unwrap(), "a TXT \"\\252\\252\\\\\\252 ü\"\n");
        assert_eq!(decode(b"ab\n\nc\0".to_vec()).unwrap_err().line, Some(3));
        assert_eq!(decode(vec![0xf8; SLACK]).unwrap_err().line, None);
    }
}
