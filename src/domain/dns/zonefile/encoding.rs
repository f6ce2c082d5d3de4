//! Decodes the bytes of a zone file: UTF-8, UTF-16, or an 8-bit encoding such as Latin-1.
//!
//! Invariants: line numbers are preserved; in an 8-bit file every octet keeps its value, as it does in BIND; the result
//! is at most 1.5 times as long as the input, plus a constant.

use super::report::Finding;

/// Bytes by which escapes may lengthen a file beyond half its size.
const SLACK: usize = 1 << 20;

/// Returns the reader of code units if a file that begins with `start` is UTF-16: it has a byte order mark, or begins
/// with two ASCII characters.
fn utf16_order(start: &[u8]) -> Option<fn([u8; 2]) -> u16> {
    match start {
        [0xff, 0xfe, ..] | [1..=127, 0, 1..=127, 0, ..] => Some(u16::from_le_bytes),
        [0xfe, 0xff, ..] | [0, 1..=127, 0, 1..=127, ..] => Some(u16::from_be_bytes),
        _ => None,
    }
}

/// Returns true if a file that begins with these four or more bytes is UTF-16.
#[must_use]
pub fn is_utf16(start: &[u8]) -> bool {
    utf16_order(start).is_some()
}

/// Returns true if [`decode`] makes a converted copy of the file.
pub(crate) fn needs_conversion(bytes: &[u8]) -> bool {
    is_utf16(bytes) || str::from_utf8(bytes).is_err()
}

/// Says what to do about a file that begins with `start`, if it is in one of BIND's binary formats.
pub(crate) fn binary_format(start: &[u8]) -> Option<&'static str> {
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

/// Converts a file to text. Valid UTF-8 is not copied.
///
/// # Errors
/// Fails if the bytes are not text.
pub fn decode(bytes: Vec<u8>) -> Result<String, Finding> {
    if let Some(message) = binary_format(&bytes) {
        return Err(Finding { line: None, message: message.into() });
    }
    let mut text = match utf16_order(&bytes) {
        Some(unit) => from_utf16(&bytes, unit)?,
        None => String::from_utf8(bytes).or_else(|error| escape_octets(error.as_bytes()))?,
    };
    if let Some((before, _)) = text.split_once('\0') {
        return Err(after(before, "the file contains a NUL character"));
    }
    // DOS tools end a file with Ctrl-Z.
    if text.ends_with('\u{1a}') {
        text.pop();
    }
    Ok(text)
}

fn from_utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String, Finding> {
    let (pairs, rest) = bytes.as_chunks::<2>();
    let chars = || char::decode_utf16(pairs.iter().copied().map(unit));
    let mut text = String::with_capacity(chars().map(|c| c.map_or(0, char::len_utf8)).sum());
    for c in chars() {
        text.push(c.map_err(|_| after(&text, "the file is not valid UTF-16"))?);
    }
    if rest.is_empty() {
        Ok(text)
    } else {
        Err(after(&text, "the file ends in the middle of a UTF-16 character"))
    }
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

    #[test]
    fn utf16_is_recognised_with_and_without_a_mark() {
        for text in ["\u{feff}a TXT \"ü𝄞\"\r\n", "a TXT \"ü𝄞\"\r\n"] {
            for order in [u16::to_le_bytes, u16::to_be_bytes] {
                assert_eq!(decode(text.encode_utf16().flat_map(order).collect()).unwrap(), text);
            }
        }
        assert_eq!(decode(b"\xff\xfea\0\n\0\0\xd8".to_vec()).unwrap_err().line, Some(2));
    }

    #[test]
    fn eight_bit_octets_keep_their_value() {
        let decoded = decode(b"a TXT \"\xfc\\\xfc\\\\\xfc \xc3\xbc\"\n\x1a".to_vec());
        assert_eq!(decoded.unwrap(), "a TXT \"\\252\\252\\\\\\252 ü\"\n");
        assert_eq!(decode(b"ab\n\nc\0".to_vec()).unwrap_err().line, Some(3));
        assert_eq!(decode(vec![0xf8; SLACK]).unwrap_err().line, None);
    }
}
