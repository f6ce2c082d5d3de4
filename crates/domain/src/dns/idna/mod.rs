//! Converts U-labels to A-labels (IDNA 2008, RFC 5890 to 5893).
//!
//! Only ASCII case is mapped. Mapping input such as `Ü` or a full-width dot is left to user interfaces (RFC 5891
//! section 4.1). Zone and recordset names in the API are ASCII and do not pass through this module.
//!
//! Invariants: every A-label in the output, including those given as input, decodes to a valid U-label that encodes
//! back to the same A-label.

mod bidi;
mod context;
mod property;

use ::idna::punycode;
use icu_normalizer::ComposingNormalizerBorrowed;
use icu_properties::CodePointMapData;
use icu_properties::props::GeneralCategoryGroup;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use self::property::Property;
use super::name::MAX_LABEL;

/// The ACE prefix of A-labels.
const PREFIX: &str = "xn--";

/// A violation of IDNA 2008.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error, Serialize, Deserialize)]
pub enum IdnaError {
    /// A disallowed code point, such as a capital letter, symbol, emoji or ignorable character.
    #[error("U+{0:04X} is not allowed in labels")]
    Disallowed(u32),
    /// A code point that is unassigned in Unicode.
    #[error("U+{0:04X} is not assigned")]
    Unassigned(u32),
    /// A code point that fails its contextual rule.
    #[error("U+{0:04X} is not allowed in this context")]
    Context(u32),
    #[error("the label is not in Unicode normal form C")]
    NotNormal,
    #[error("the label starts with a combining mark")]
    LeadingMark,
    /// A hyphen at the start or end, or hyphens in the third and fourth positions.
    #[error("the label has a hyphen in an invalid position")]
    Hyphens,
    /// A label that violates the Bidi rule.
    #[error("the label violates the Bidi rule for right-to-left names")]
    Bidi,
    #[error("the encoded label is longer than 63 octets")]
    TooLong,
    /// A label with the `xn--` prefix that does not encode a U-label.
    #[error("the label is not a valid A-label")]
    NotAnALabel,
}

/// Converts U-labels to A-labels and lowercases the rest. The caller must check dots and the length and alphabet of
/// ASCII labels.
///
/// # Errors
/// Returns the first violation. The Bidi rule is checked last because it applies to the whole name.
pub(crate) fn to_ascii(name: &str) -> Result<String, IdnaError> {
    let mut ascii = String::with_capacity(name.len());
    let mut unicode = Vec::new();
    for (at, label) in name.split('.').enumerate() {
        if at > 0 {
            ascii.push('.');
        }
        let (encoded, u_label) = convert(label)?;
        ascii.push_str(&encoded);
        unicode.push(u_label);
    }
    let rtl = unicode.iter().any(|label| bidi::is_rtl(label));
    if rtl && !unicode.iter().all(|label| label.is_empty() || bidi::allows(label)) {
        return Err(IdnaError::Bidi);
    }
    Ok(ascii)
}

/// Converts the international labels of a name as people type it, in any case and normal form. ASCII labels stay as
/// they are, so the name may be relative or a pattern.
///
/// # Errors
/// Returns the first violation in an international label.
pub fn from_typed(name: &str) -> Result<String, IdnaError> {
    let normalizer = ComposingNormalizerBorrowed::new_nfkc();
    let convert = |label: &str| match label.is_ascii() {
        true => Ok(label.to_owned()),
        // Each character by itself, because a capital sigma at the end of a label is not a final sigma in IDNA.
        false => {
            to_ascii(&normalizer.normalize(&String::from_iter(label.chars().flat_map(char::to_lowercase))))
        }
    };
    let labels = name.split(['.', '\u{3002}', '\u{ff0e}', '\u{ff61}']).map(convert);
    Ok(labels.collect::<Result<Vec<_>, _>>()?.join("."))
}

/// Returns the ASCII and Unicode forms of a label.
fn convert(label: &str) -> Result<(String, String), IdnaError> {
    if !label.is_ascii() {
        return Ok((encode(label)?, label.to_owned()));
    }
    let lower = label.to_ascii_lowercase();
    if let Some(rest) = lower.strip_prefix(PREFIX) {
        // Punycode decoding takes quadratic time.
        if lower.len() > MAX_LABEL {
            return Err(IdnaError::TooLong);
        }
        let unicode = punycode::decode_to_string(rest).filter(|unicode| !unicode.is_ascii());
        let unicode = unicode.ok_or(IdnaError::NotAnALabel)?;
        return if encode(&unicode)? == lower { Ok((lower, unicode)) } else { Err(IdnaError::NotAnALabel) };
    }
    // Other labels of the form `??--` are reserved (RFC 5890 section 2.3.1).
    if has_prefix_hyphens(&lower) { Err(IdnaError::Hyphens) } else { Ok((lower.clone(), lower)) }
}

/// Validates a U-label and returns its A-label (RFC 5891 sections 4.2 and 4.4).
fn encode(label: &str) -> Result<String, IdnaError> {
    let chars: Vec<char> = label.chars().collect();
    if chars.len() > MAX_LABEL {
        return Err(IdnaError::TooLong);
    }
    if !ComposingNormalizerBorrowed::new_nfc().is_normalized(label) {
        return Err(IdnaError::NotNormal);
    }
    if label.starts_with('-') || label.ends_with('-') || has_prefix_hyphens(label) {
        return Err(IdnaError::Hyphens);
    }
    if chars.first().is_some_and(|c| GeneralCategoryGroup::Mark.contains(CodePointMapData::new().get(*c))) {
        return Err(IdnaError::LeadingMark);
    }
    for (at, c) in chars.iter().enumerate() {
        let code = u32::from(*c);
        match property::of(*c) {
            Property::Valid => {}
            Property::ContextJ | Property::ContextO if context::allows(&chars, at) => {}
            Property::ContextJ | Property::ContextO => return Err(IdnaError::Context(code)),
            Property::Disallowed => return Err(IdnaError::Disallowed(code)),
            Property::Unassigned => return Err(IdnaError::Unassigned(code)),
        }
    }
    let encoded = punycode::encode_str(label).ok_or(IdnaError::TooLong)?;
    if PREFIX.len() + encoded.len() > MAX_LABEL {
        Err(IdnaError::TooLong)
    } else {
        Ok(format!("{PREFIX}{encoded}"))
    }
}

/// True if the third and fourth characters are hyphens.
fn has_prefix_hyphens(label: &str) -> bool {
    label.chars().skip(2).take(2).eq(['-', '-'])
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Example A-labels of the IANA root zone and of RFC 5891, 3492 and 5893.
    #[test]
    fn encodes_known_a_labels() {
        for (unicode, ascii) in [
            ("bücher.example.", "xn--bcher-kva.example."),
            ("faß.de.", "xn--fa-hia.de."),
            ("βόλος.com.", "xn--nxasmm1c.com."),
            ("рф.", "xn--p1ai."),
            ("中国.", "xn--fiqs8s."),
            ("भारत.", "xn--h2brj9c."),
            ("한국.", "xn--3e0b707e."),
            ("ישראל.", "xn--4dbrk0ce."),
            ("امارات.", "xn--mgbaam7a8h."),
            ("نامهای.com.", "xn--mgba3gch31f.com."),
            ("نامه\u{200c}ای.com.", "xn--mgba3gch31f060k.com."),
            ("ශ්\u{200d}රී.com.", "xn--10cl1a0b660p.com."),
            ("Example.ORG.", "example.org."),
            ("_tcp.Bücher.", ""),
            ("_tcp.bücher.", "_tcp.xn--bcher-kva."),
            (".", "."),
        ] {
            let converted = to_ascii(unicode);
            if ascii.is_empty() {
                assert_eq!(converted, Err(IdnaError::Disallowed(0x42)));
                continue;
            }
            assert_eq!(converted.as_deref(), Ok(ascii), "{unicode}");
            assert_eq!(to_ascii(ascii).as_deref(), Ok(ascii));
            assert_eq!(
                to_ascii(&ascii.to_uppercase()).as_deref(),
                Ok(ascii),
                "A-labels are case-insensitive"
            );
        }
    }

    #[test]
    fn enforces_rfc5891_section_4_2() {
        use IdnaError::{Bidi, Context, Disallowed, Hyphens, LeadingMark, NotNormal, TooLong, Unassigned};
        for (name, error) in [
            // 4.2.1 normal form
            ("bu\u{308}cher.", NotNormal),
            ("\u{1100}\u{1161}.", NotNormal),
            // 4.2.2 code points that are disallowed or unassigned
            ("Bücher.", Disallowed(0x42)),
            ("Ünder.", Disallowed(0xdc)),
            ("☃.", Disallowed(0x2603)),
            ("i❤.", Disallowed(0x2764)),
            ("😀.", Disallowed(0x1f600)),
            ("a。b.", Disallowed(0x3002)),
            ("ａ.", Disallowed(0xff41)),
            ("ﬁ.", Disallowed(0xfb01)),
            ("a\u{ad}b.", Disallowed(0xad)),
            ("a\u{200b}b.", Disallowed(0x200b)),
            ("ab\u{2060}.", Disallowed(0x2060)),
            ("\u{378}.", Unassigned(0x378)),
            ("é_a.", Disallowed(0x5f)),
            ("é a.", Disallowed(0x20)),
            // 4.2.3.1 hyphens
            ("aé--b.", Hyphens),
            ("-é.", Hyphens),
            ("é-.", Hyphens),
            ("ab--c.", Hyphens),
            // 4.2.3.2 leading combining marks
            ("\u{301}a.", LeadingMark),
            ("\u{903}\u{915}.", LeadingMark),
            // 4.2.3.3 contextual rules
            ("a\u{200d}b.", Context(0x200d)),
            ("a\u{200c}b.", Context(0x200c)),
            ("a\u{b7}b.", Context(0xb7)),
            ("a\u{30fb}b.", Context(0x30fb)),
            ("\u{627}\u{660}\u{6f0}.", Context(0x660)),
            // 4.2.3.4 and RFC 5893
            ("1א.", Bidi),
            ("אa.", Bidi),
            ("1a.א.", Bidi),
            ("_tcp.א.", Bidi),
            // 4.2.4 length of the A-label
            (&format!("{}é.", "a".repeat(60)), TooLong),
            (&"é".repeat(64), TooLong),
        ] {
            assert_eq!(to_ascii(name), Err(error), "{name}");
        }
        assert!(to_ascii("1a.example.").is_ok(), "leading digits are allowed in non-Bidi names");
    }

    #[test]
    fn validates_input_a_labels() {
        for (name, error) in [
            ("xn--.", IdnaError::NotAnALabel),
            ("xn--a.", IdnaError::Disallowed(0x80)),
            ("xn--abc-.", IdnaError::NotAnALabel),
            ("xn--\u{fc}.", IdnaError::Hyphens),
            ("xn--99999999.", IdnaError::NotAnALabel),
            // the encoding of a snowman
            ("xn--n3h.", IdnaError::Disallowed(0x2603)),
            (&format!("xn--{}.", "a".repeat(60)), IdnaError::TooLong),
        ] {
            assert_eq!(to_ascii(name), Err(error), "{name}");
        }
        let decomposed = format!("xn--{}.", punycode::encode_str("bu\u{308}cher").unwrap());
        assert_eq!(to_ascii(&decomposed), Err(IdnaError::NotNormal));
        let capital = format!("xn--{}.", punycode::encode_str("Ünder").unwrap());
        assert_eq!(to_ascii(&capital), Err(IdnaError::Disallowed(0xdc)));
    }
}
