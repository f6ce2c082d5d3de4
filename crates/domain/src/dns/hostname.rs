//! API validation of zone names, recordset names, email addresses and TLDs. The rules are stricter than those of DNS,
//! and the error messages match Designate's.
//!
//! Invariants:
//! - A label is 1 to 63 of `A-Z a-z 0-9 _ -` and does not start or end with `-`. U-labels are rejected. Zone
//!   and owner names allow more; see [`parse_zone_name`] and [`parse_owner`].
//! - An accepted name is a valid [`Name`]. Lengths are counted in characters.
//! - Checks run in a fixed order: total length, label length, trailing dot, pattern.

use serde::{Deserialize, Serialize};
use thiserror::Error;

use super::idna::{IdnaError, to_ascii};
use super::name::{MAX_LABEL, Name};

/// Maximum length of a name or email address, checked before anything else.
pub const MAX_TEXT: usize = 255;
/// Maximum length that the name patterns match, including the trailing dot.
const MAX_PATTERN_LEN: usize = 254;

/// A name validation error. The messages are returned to API clients.
#[derive(Debug, Clone, PartialEq, Eq, Error, Serialize, Deserialize)]
pub enum HostnameError {
    /// The value exceeds 255 characters.
    #[error("Value too long for {field}")]
    TooLong {
        /// The API field name.
        field: String,
    },
    /// A label exceeds 63 characters.
    #[error("Host {label} is too long")]
    LabelTooLong { label: String },
    #[error("Domain {text} does not end with a dot")]
    DomainNotAbsolute { text: String },
    #[error("Domain {text} is invalid")]
    DomainInvalid { text: String },
    #[error("Host name {text} does not end with a dot")]
    HostNotAbsolute { text: String },
    #[error("Host name {text} is invalid")]
    HostInvalid { text: String },
    /// The address does not contain exactly one `@`.
    #[error("{text} is not an email")]
    NotAnEmail { text: String },
    /// The address cannot be represented as a domain name.
    #[error("Email {text} is invalid")]
    EmailInvalid { text: String },
    #[error("{text} is not a TLD")]
    NotATld { text: String },
    /// A label violates IDNA 2008.
    #[error("{text} has no IDNA form: {reason}")]
    NoIdnaForm { text: String, reason: IdnaError },
}

/// Parses the name of a zone, a name server or a record target. Wildcards and the root are rejected. `field` appears in
/// the error if the text exceeds 255 characters.
///
/// # Errors
/// Returns the first failed check.
pub fn parse_domain(text: &str, field: &str) -> Result<Name, HostnameError> {
    check_lengths(text, field)?;
    if !text.ends_with('.') {
        return Err(HostnameError::DomainNotAbsolute { text: text.into() });
    }
    Some(text)
        .filter(|text| is_fqdn(text))
        .and_then(|text| Name::parse(text).ok())
        .ok_or_else(|| HostnameError::DomainInvalid { text: text.into() })
}

/// Parses a recordset owner name: like [`parse_domain`], but allows a leading `*` label.
///
/// # Errors
/// Returns the first failed check.
pub fn parse_host(text: &str, field: &str) -> Result<Name, HostnameError> {
    check_lengths(text, field)?;
    if !text.ends_with('.') {
        return Err(HostnameError::HostNotAbsolute { text: text.into() });
    }
    let fits = text.chars().count() <= MAX_PATTERN_LEN && is_fqdn(text.strip_prefix("*.").unwrap_or(text));
    fits.then_some(text)
        .and_then(|text| Name::parse(text).ok())
        .ok_or_else(|| HostnameError::HostInvalid { text: text.into() })
}

/// Validates a zone's contact address, which must convert to an SOA RNAME. The local part becomes one label (RFC 1035
/// section 8), so it is limited to 63 characters including dots.
///
/// # Errors
/// Fails if the address is too long, does not contain exactly one `@` or does not form a domain name.
pub fn check_email(text: &str) -> Result<(), HostnameError> {
    if text.chars().count() > MAX_TEXT {
        return Err(HostnameError::TooLong { field: "email".into() });
    }
    let quoted = text.rsplit_once('@').and_then(|(local, domain)| Some((unquote_local_part(local)?, domain)));
    let (length, domain) = match (quoted, text.split_once('@')) {
        (Some((local, domain)), _) => (local.len(), domain),
        (_, Some((local, domain))) if !domain.contains('@') => {
            (if is_dot_atom(local) { local.len() } else { 0 }, domain)
        }
        _ => return Err(HostnameError::NotAnEmail { text: text.into() }),
    };
    let fits = (1..=MAX_LABEL).contains(&length) && length + domain.len() + 2 <= MAX_PATTERN_LEN;
    if fits && is_fqdn(&format!("{domain}.")) {
        Ok(())
    } else {
        Err(HostnameError::EmailInvalid { text: text.into() })
    }
}

/// Checks the unquoted local part of an email address (RFC 5322 section 3.2.3).
pub(crate) fn is_dot_atom(text: &str) -> bool {
    let is_atom = |b: u8| b.is_ascii_alphanumeric() || b"!#$%&'*+-/=?^_`{|}~".contains(&b);
    text.split('.').all(|word| !word.is_empty() && word.bytes().all(is_atom))
}

/// The content of a quoted local part (RFC 5321 section 4.1.2), or `None` if `text` is not one.
pub(crate) fn unquote_local_part(text: &str) -> Option<Vec<u8>> {
    let (mut octets, mut out) = (text.strip_prefix('"')?.strip_suffix('"')?.bytes(), Vec::new());
    while let Some(octet) = octets.next() {
        out.push(match octet {
            b'"' => return None,
            b'\\' => octets.next()?,
            _ => octet,
        });
    }
    out.iter().all(|octet| matches!(octet, b' '..=b'~')).then_some(out)
}

/// Parses the name of a zone: like [`parse_domain`], but labels may contain `/` (RFC 2317).
///
/// # Errors
/// Returns the first failed check.
pub fn parse_zone_name(text: &str, field: &str) -> Result<Name, HostnameError> {
    parse_domain(text, field)
        .or_else(|error| Name::parse(text).ok().filter(|_| is_fqdn(&text.replace('/', "_"))).ok_or(error))
}

/// Parses the owner of a recordset: like [`parse_host`], but labels may contain `/` (RFC 2317) and escapes (RFC 1035
/// section 5.1), and the instance label of a service may contain any printable ASCII (RFC 6763 section 4.1.1).
///
/// # Errors
/// Returns the first failed check.
pub fn parse_owner(text: &str, field: &str) -> Result<Name, HostnameError> {
    parse_host(text, field).or_else(|error| {
        let below_wildcard = text.strip_prefix("*.").unwrap_or(text);
        Name::parse(text).ok().filter(|_| is_standard_name(below_wildcard)).ok_or(error)
    })
}

/// Returns true if the labels of `text` follow the rules of [`parse_owner`], without a wildcard. Lengths are not
/// checked.
pub(crate) fn is_standard_name(text: &str) -> bool {
    // Escapes and slashes become a character that every label allows.
    let (mut plain, mut chars) = (String::new(), text.chars());
    while let Some(c) = chars.next() {
        if c == '\\' && chars.next().is_some_and(|escaped| escaped.is_ascii_digit()) {
            chars.nth(1);
        }
        plain.push(if matches!(c, '\\' | '/') { 'x' } else { c });
    }
    let Some(labels) = plain.strip_suffix('.') else { return false };
    let labels: Vec<&str> = labels.split('.').collect();
    let is_instance = matches!(labels.as_slice(), [instance, service, protocol, ..]
        if instance.is_ascii() && service.starts_with('_') && protocol.starts_with('_'));
    labels.iter().skip(usize::from(is_instance)).all(|label| is_label(label))
}

impl HostnameError {
    /// The message, followed by the rule if the message does not state it.
    #[must_use]
    pub fn explain(&self) -> String {
        let rule = match self {
            Self::TooLong { .. } => "the limit is 255 characters",
            Self::LabelTooLong { .. } => "a label has at most 63 characters",
            Self::NotATld { .. } => {
                "it consists of labels of letters, digits, _ and inner hyphens, without a final dot"
            }
            Self::DomainInvalid { .. } => {
                "labels consist of letters, digits, _ and inner hyphens, in at most 254 characters; write \
                 international names as xn-- labels"
            }
            Self::HostInvalid { .. } => OWNER_RULE,
            Self::NotAnEmail { .. } => "it needs exactly one @",
            Self::EmailInvalid { .. } => {
                "it needs a local part of 1 to 63 ASCII characters (RFC 5321) and a domain without a final dot"
            }
            _ => return self.to_string(),
        };
        format!("{self}: {rule}")
    }
}

/// The rule of [`parse_owner`] in words.
pub(crate) const OWNER_RULE: &str = "labels consist of letters, digits, _, / and inner hyphens, in at most 254 \
    characters; escape other characters, as in \\032 for a space, and write international names as xn-- labels";

/// Validates a TLD name: dot-separated labels without a trailing dot.
///
/// # Errors
/// Fails if the name is too long or malformed.
pub fn check_tld(text: &str) -> Result<(), HostnameError> {
    if text.chars().count() > MAX_TEXT {
        return Err(HostnameError::TooLong { field: "name".into() });
    }
    if text.chars().count() > MAX_PATTERN_LEN || !text.split('.').all(is_label) {
        return Err(HostnameError::NotATld { text: text.into() });
    }
    Ok(())
}

/// Returns true for valid labels with a trailing dot, at most 254 characters in total.
#[must_use]
pub fn is_fqdn(text: &str) -> bool {
    text.chars().count() <= MAX_PATTERN_LEN
        && text.strip_suffix('.').is_some_and(|labels| labels.split('.').all(is_label))
}

/// Returns true if `text` is a valid label under the API's rules.
#[must_use]
pub fn is_label(text: &str) -> bool {
    (1..=MAX_LABEL).contains(&text.len())
        && text.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'_' || b == b'-')
        && !text.starts_with('-')
        && !text.ends_with('-')
}

/// Converts U-labels to A-labels (IDNA 2008), lowercases ASCII and validates the result like [`parse_domain`]. Used
/// only for floating IP names; U-labels are rejected elsewhere.
///
/// # Errors
/// Fails if a label cannot be converted or the result is not a valid domain name.
pub fn parse_international(text: &str, field: &str) -> Result<Name, HostnameError> {
    if text.chars().count() > MAX_TEXT {
        return Err(HostnameError::TooLong { field: field.into() });
    }
    let ascii = to_ascii(text).map_err(|reason| HostnameError::NoIdnaForm { text: text.into(), reason })?;
    parse_domain(&ascii, field)
}

fn check_lengths(text: &str, field: &str) -> Result<(), HostnameError> {
    if text.chars().count() > MAX_TEXT {
        return Err(HostnameError::TooLong { field: field.into() });
    }
    match text.split('.').find(|label| label.chars().count() > MAX_LABEL) {
        Some(label) => Err(HostnameError::LabelTooLong { label: label.into() }),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dns::rdata::Soa;

    fn long_name(characters: usize) -> String {
        let mut text = "a2345678.".repeat(characters / 9);
        text.insert_str(0, &"b".repeat(characters % 9));
        assert_eq!(text.len(), characters);
        text
    }

    #[test]
    fn domain_requires_valid_labels_and_trailing_dot() {
        for text in ["a.", "example.org.", "_x-y.xn--bcher-kva.example.", "1.2.3.4.", "A-b.C."] {
            assert_eq!(parse_domain(text, "name").unwrap().as_str(), text);
        }
        for text in
            [".", "a..b.", ".a.", "*.a.", "-a.b.", "a-.b.", "a b.", "bücher.de.", "a\\.b.", "a\\046.", "a/b."]
        {
            let error = parse_domain(text, "name").unwrap_err();
            assert_eq!(error.to_string(), format!("Domain {text} is invalid"));
        }
        for text in ["a", "", "a.b", "a.\n", "a. ", "*"] {
            let error = parse_domain(text, "name").unwrap_err();
            assert_eq!(error.to_string(), format!("Domain {text} does not end with a dot"));
        }
    }

    #[test]
    fn checks_run_in_fixed_order() {
        let label = "a".repeat(64);
        let message = |text: &str| parse_domain(text, "name").unwrap_err().to_string();
        assert_eq!(message(&format!("-.{label}")), format!("Host {label} is too long"));
        assert_eq!(message(&"a".repeat(256)), "Value too long for name");
        assert_eq!(message(&long_name(255)), format!("Domain {} is invalid", long_name(255)));
        assert!(parse_domain(&long_name(254), "name").is_ok());
        assert_eq!(message("-a"), "Domain -a does not end with a dot");
    }

    #[test]
    fn hosts_may_start_with_a_wildcard_label() {
        for text in ["*.example.org.", "*.a.", "a.b.", "_sip._tcp.a."] {
            assert_eq!(parse_host(text, "name").unwrap().as_str(), text);
        }
        for text in ["*.", "**.a.", "*a.b.", "a.*.b.", "*.*.b.", ".", "*..", "a\\*.b.", "ä.b."] {
            let error = parse_host(text, "name").unwrap_err();
            assert_eq!(error.to_string(), format!("Host name {text} is invalid"));
        }
        assert_eq!(parse_host("a", "name").unwrap_err().to_string(), "Host name a does not end with a dot");
        let label = "a".repeat(64);
        assert_eq!(parse_host(&label, "name").unwrap_err().to_string(), format!("Host {label} is too long"));
        let wild = format!("*.{}", long_name(252));
        assert!(parse_host(&wild, "name").is_ok());
        assert!(parse_host(&format!("*.{}", long_name(253)), "name").is_err());
    }

    #[test]
    fn owners_and_zones_allow_the_standard_forms() {
        let owners =
            ["0/25.2.0.192.in-addr.arpa.", "Room\\0324\\.B._ipp._tcp.a.", "Jo's+1._http._tcp.a.", "a\\+b.c."];
        for text in owners {
            assert_eq!(parse_owner(text, "name"), Ok(Name::parse(text).unwrap()), "{text}");
        }
        for text in ["a+b.c.", "a b._ipp._tcp.a.", "ä._ipp._tcp.a.", "a.*.b.", "-a.b.", "a/b", "*.", "a\\."]
        {
            assert!(parse_owner(text, "name").is_err(), "{text}");
        }
        assert!(parse_zone_name(owners[0], "name").is_ok());
        assert!(parse_zone_name(owners[3], "name").is_err());
    }

    #[test]
    fn email_must_form_a_domain_name() {
        for text in ["hostmaster@example.org", "a@localhost", "a.b@c.d", "a_b-c@d", "o'n+dns@d", "\"a @b\"@d"]
        {
            assert_eq!(check_email(text), Ok(()), "{text}");
        }
        for text in ["", "a", "a@b@c", "a.b."] {
            assert_eq!(check_email(text).unwrap_err().to_string(), format!("{text} is not an email"));
        }
        let long_part = format!("{}@b", "a".repeat(64));
        // Each dot-separated part is short, but together they form one label of the SOA RNAME.
        let long_local = format!("{}a@b", "a.".repeat(32));
        for text in ["@b", "a@", "\"a@c", "a b@c", "a@b.", "a..b@c", "ä@b", &long_part, &long_local] {
            assert_eq!(check_email(text).unwrap_err().to_string(), format!("Email {text} is invalid"));
        }
        for local in ["a".repeat(63), format!("{}a", "a.".repeat(31))] {
            let text = format!("{local}@b");
            assert_eq!(check_email(&text), Ok(()), "{text}");
            assert!(Soa::rname_of(&text).is_ok_and(|name| name.label_count() == 2), "{text}");
        }
        let error = check_email(&format!("{}@b", "a.".repeat(127))).unwrap_err();
        assert_eq!(error.to_string(), "Value too long for email");
    }

    #[test]
    fn tlds_have_no_final_dot() {
        for text in ["com", "co.uk", "xn--p1ai", "a"] {
            assert_eq!(check_tld(text), Ok(()), "{text}");
        }
        for text in ["com.", "*.com", "", ".", "a..b", "-a", "рф"] {
            assert_eq!(check_tld(text).unwrap_err().to_string(), format!("{text} is not a TLD"));
        }
    }

    #[test]
    fn u_labels_become_a_labels() {
        let parse = |text: &str| parse_international(text, "ptrdname");
        assert_eq!(parse("bücher.example.").unwrap().as_str(), "xn--bcher-kva.example.");
        assert_eq!(parse("Example.ORG.").unwrap().as_str(), "example.org.");
        let error = parse("☃.example.").unwrap_err().to_string();
        assert_eq!(error, "☃.example. has no IDNA form: U+2603 is not allowed in labels");
        assert!(matches!(parse("bücher"), Err(HostnameError::DomainNotAbsolute { .. })));
        assert!(matches!(parse(&"é.".repeat(128)), Err(HostnameError::TooLong { .. })));
    }
}
