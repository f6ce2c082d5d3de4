//! Escaping and unescaping of character strings (RFC 1035 section 5.1).
//!
//! Invariants: escaping round-trips; non-ASCII characters are treated as their UTF-8 octets.

use std::fmt::{self, Write};

use super::error::Flaw;

/// Decodes `\DDD` and `\X` escapes.
pub(crate) fn unescape(text: &str) -> Result<Vec<u8>, Flaw> {
    let mut out = Vec::with_capacity(text.len());
    let mut octets = text.bytes();
    while let Some(octet) = octets.next() {
        if octet != b'\\' {
            out.push(octet);
            continue;
        }
        let first = octets.next().ok_or(Flaw::Escape)?;
        if !first.is_ascii_digit() {
            out.push(first);
            continue;
        }
        let mut value = u16::from(first - b'0');
        for _ in 0..2 {
            let digit = octets.next().filter(u8::is_ascii_digit).ok_or(Flaw::Escape)?;
            value = value * 10 + u16::from(digit - b'0');
        }
        out.push(u8::try_from(value).map_err(|_| Flaw::Escape)?);
    }
    Ok(out)
}

/// Writes octets as a quoted string.
pub(super) fn write_quoted(f: &mut impl Write, octets: &[u8]) -> fmt::Result {
    f.write_char('"')?;
    for octet in octets {
        match octet {
            b'"' | b'\\' => write!(f, "\\{}", char::from(*octet))?,
            b' '..=b'~' => f.write_char(char::from(*octet))?,
            _ => write!(f, "\\{octet:03}")?,
        }
    }
    f.write_char('"')
}

/// Strips optional quotes from a single API string. Rejects whitespace, unbalanced quotes and unescaped inner quotes.
pub(super) fn unquote_word(text: &str) -> Result<&str, Flaw> {
    if text.contains(char::is_whitespace) {
        return Err(Flaw::FieldCount);
    }
    let inside = match text.strip_prefix('"') {
        Some(rest) => rest.strip_suffix('"').ok_or(Flaw::Quoting)?,
        None => text,
    };
    if has_bare_quote(inside) { Err(Flaw::Quoting) } else { Ok(inside) }
}

/// Returns true if the text has an unescaped `"` or ends in an incomplete escape.
pub(super) fn has_bare_quote(text: &str) -> bool {
    let mut escaped = false;
    for octet in text.bytes() {
        if octet == b'"' && !escaped {
            return true;
        }
        escaped = octet == b'\\' && !escaped;
    }
    escaped
}
