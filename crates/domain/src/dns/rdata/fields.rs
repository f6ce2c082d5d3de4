//! Field-level parsing of record data, for the strict API format and the lenient zone file format.
//!
//! Invariants: a quoted field is never accepted as a name or number; relative names require an origin.

use std::str::FromStr;

use super::encoding::{decode_base64, decode_hex};
use super::error::Flaw;
use super::strings::unescape;
use crate::dns::hostname;
use crate::dns::name::{Name, NameError};

/// A whitespace- or quote-delimited zone file field, with escapes intact.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Field<'a> {
    /// The text, without quotes.
    pub text: &'a str,
    /// True if the field was quoted.
    pub quoted: bool,
}

/// A cursor over the RDATA fields of one zone file record.
#[derive(Debug, Clone)]
pub struct Fields<'a> {
    rest: &'a [Field<'a>],
    origin: Option<&'a Name>,
}

impl<'a> Fields<'a> {
    /// Creates a cursor that resolves relative names against `origin`.
    #[must_use]
    pub const fn new(fields: &'a [Field<'a>], origin: Option<&'a Name>) -> Self {
        Self { rest: fields, origin }
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.rest.is_empty()
    }

    pub(super) fn next(&mut self) -> Result<Field<'a>, Flaw> {
        let (first, rest) = self.rest.split_first().ok_or(Flaw::FieldCount)?;
        self.rest = rest;
        Ok(*first)
    }

    /// Reads an unquoted field.
    pub(super) fn word(&mut self) -> Result<&'a str, Flaw> {
        let field = self.next()?;
        if field.quoted { Err(Flaw::Quoting) } else { Ok(field.text) }
    }

    pub(super) fn number<T: FromStr>(&mut self) -> Result<T, Flaw> {
        number(self.word()?)
    }

    /// Reads seconds, as a number or with units such as `1h30m`.
    pub(super) fn seconds(&mut self) -> Result<u32, Flaw> {
        parse_seconds(self.word()?).ok_or(Flaw::Number)
    }

    pub(super) fn name(&mut self) -> Result<Name, Flaw> {
        complete_name(self.word()?, self.origin).map_err(|_| Flaw::Name)
    }

    /// Reads a string of any length, quoted or not.
    pub(super) fn text(&mut self) -> Result<Vec<u8>, Flaw> {
        unescape(self.next()?.text)
    }

    /// Reads a character string of at most 255 octets.
    pub(super) fn string(&mut self) -> Result<Vec<u8>, Flaw> {
        self.text().and_then(short_string)
    }

    /// Concatenates the remaining fields and decodes them as hexadecimal.
    pub(super) fn hex(&mut self) -> Result<Vec<u8>, Flaw> {
        decode_hex(&self.joined()?).ok_or(Flaw::Hex)
    }

    /// Concatenates the remaining fields and decodes them as base64.
    pub(super) fn base64(&mut self) -> Result<Vec<u8>, Flaw> {
        decode_base64(&self.joined()?).ok_or(Flaw::Base64)
    }

    fn joined(&mut self) -> Result<String, Flaw> {
        let mut all = String::new();
        while !self.is_empty() {
            all.push_str(self.word()?);
        }
        Ok(all)
    }
}

/// Parses a zone file name: absolute, relative to the origin, or `@` for the origin itself.
///
/// # Errors
/// Fails like [`Name::parse`], including for a relative name without an origin.
pub(crate) fn complete_name(text: &str, origin: Option<&Name>) -> Result<Name, NameError> {
    if !text.is_ascii() {
        return complete_name(&escape_non_ascii(text), origin);
    }
    let Some(origin) = origin else { return Name::parse(text) };
    if text == "@" {
        return Ok(origin.clone());
    }
    match Name::parse(text) {
        Err(NameError::NotAbsolute) if origin.is_root() => Name::parse(&format!("{text}.")),
        Err(NameError::NotAbsolute) => Name::parse(&format!("{text}.{origin}")),
        result => result,
    }
}

/// Rewrites non-ASCII characters as `\DDD` escapes of their UTF-8 octets, which is how name servers read them.
fn escape_non_ascii(text: &str) -> String {
    let (mut out, mut escaped) = (String::new(), false);
    for octet in text.bytes() {
        match octet {
            0..=127 => out.push(char::from(octet)),
            _ => out.push_str(&format!("{}{octet}", if escaped { "" } else { "\\" })),
        }
        escaped = octet == b'\\' && !escaped;
    }
    out
}

/// Parses seconds, as a number or with the case-insensitive units w, d, h, m and s.
#[must_use]
pub fn parse_seconds(text: &str) -> Option<u32> {
    let (mut total, mut digits) = (0_u32, None);
    for c in text.chars() {
        if let Some(digit) = c.to_digit(10) {
            digits = Some(digits.unwrap_or(0_u32).checked_mul(10)?.checked_add(digit)?);
            continue;
        }
        let unit = match c.to_ascii_lowercase() {
            'w' => 604_800,
            'd' => 86_400,
            'h' => 3600,
            'm' => 60,
            's' => 1,
            _ => return None,
        };
        total = total.checked_add(digits.take()?.checked_mul(unit)?)?;
    }
    match digits {
        Some(rest) => total.checked_add(rest),
        None if text.is_empty() => None,
        None => Some(total),
    }
}

/// Splits `text` into exactly `N` fields separated by single spaces.
pub(super) fn split_exactly<const N: usize>(text: &str) -> Result<[&str; N], Flaw> {
    let fields: Vec<&str> = text.splitn(N + 1, ' ').collect();
    fields.try_into().map_err(|_| Flaw::FieldCount)
}

/// Parses a decimal number, allowing leading zeros.
pub(super) fn number<T: FromStr>(text: &str) -> Result<T, Flaw> {
    if text.bytes().all(|b| b.is_ascii_digit()) {
        text.parse().map_err(|_| Flaw::Number)
    } else {
        Err(Flaw::Number)
    }
}

/// Parses a decimal number, rejecting leading zeros.
pub(super) fn canonical_number<T: FromStr>(text: &str) -> Result<T, Flaw> {
    if text.len() > 1 && text.starts_with('0') { Err(Flaw::Number) } else { number(text) }
}

/// Parses a domain name in record data under the API's rules.
pub(super) fn domain(text: &str) -> Result<Name, Flaw> {
    hostname::parse_domain(text, "record").map_err(|_| Flaw::Name)
}

/// Like [`domain`], but also accepts the root.
pub(super) fn domain_or_root(text: &str) -> Result<Name, Flaw> {
    if text == "." { Ok(Name::root()) } else { domain(text) }
}

/// Enforces the 255-octet limit of a character string.
pub(super) fn short_string(octets: Vec<u8>) -> Result<Vec<u8>, Flaw> {
    if octets.len() > 255 { Err(Flaw::TooLong) } else { Ok(octets) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_seconds_with_units() {
        for (text, seconds) in
            [("0", 0), ("3600", 3600), ("1h", 3600), ("1H30m", 5400), ("2w1d", 1_296_000), ("1m5", 65)]
        {
            assert_eq!(parse_seconds(text), Some(seconds), "{text}");
        }
        for text in ["", "h", "1x", "-1", "1hm", "4294967296", "9999999w", " 1"] {
            assert_eq!(parse_seconds(text), None, "{text}");
        }
    }

    #[test]
    fn relative_names_need_an_origin() {
        let origin = Name::parse("example.org.").unwrap();
        let complete = |text| complete_name(text, Some(&origin)).unwrap().to_string();
        assert_eq!(complete("@"), "example.org.");
        assert_eq!(complete("a.b"), "a.b.example.org.");
        assert_eq!(complete("a."), "a.");
        assert_eq!(complete("a\\."), "a\\..example.org.");
        assert_eq!(complete_name("a", Some(&Name::root())).unwrap().to_string(), "a.");
        assert_eq!(complete_name("a", None), Err(NameError::NotAbsolute));
    }
}
