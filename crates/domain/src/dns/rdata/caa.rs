//! CAA records (RFC 8659), including the properties registered with IANA since.

use std::fmt;

use super::Data;
use super::error::Flaw;
use super::fields::{Fields, canonical_number};
use super::strings::{has_bare_quote, unescape, write_quoted};
use super::wire::{Reader, write_string};
use crate::dns::hostname::{is_dot_atom, is_fqdn, is_label};

/// A certification authority authorization.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Caa {
    /// 128 is the critical flag: a CA that does not know the tag must not issue.
    pub flags: u8,
    /// The property name: 1 to 255 alphanumeric characters.
    pub tag: String,
    pub value: Vec<u8>,
}

impl Data for Caa {
    fn from_api(text: &str) -> Result<Self, Flaw> {
        let (flags, rest) = text.split_once(' ').ok_or(Flaw::FieldCount)?;
        let flags = canonical_number(flags)?;
        if !matches!(flags, 0 | 1 | 128) {
            return Err(Flaw::Number);
        }
        let (tag, value) = rest.split_once(' ').ok_or(Flaw::MissingValue)?;
        let (inside, quoted) = match value.strip_prefix('"') {
            Some(rest) => (rest.strip_suffix('"').ok_or(Flaw::Quoting)?, true),
            None => (value, false),
        };
        if has_bare_quote(inside) {
            return Err(Flaw::Quoting);
        }
        let octets = unescape(inside)?;
        let plain = str::from_utf8(&octets).map_err(|_| Flaw::Form)?;
        let is_valid = match tag {
            "issue" | "issuewild" | "issuemail" | "issuevmc" if quoted => is_issue_value(plain),
            "issue" | "issuewild" | "issuemail" | "issuevmc" => is_bare_issue_value(plain),
            "iodef" => is_report_url(plain),
            "contactemail" | "contactphone" => is_graphic(plain),
            _ => return Err(Flaw::Keyword),
        };
        if is_valid { Ok(Self { flags, tag: tag.into(), value: octets }) } else { Err(Flaw::Form) }
    }

    fn from_fields(fields: &mut Fields<'_>) -> Result<Self, Flaw> {
        let (flags, tag, value) = (fields.number()?, fields.word()?, fields.text()?);
        if is_tag(tag) { Ok(Self { flags, tag: tag.into(), value }) } else { Err(Flaw::Keyword) }
    }

    fn from_wire(wire: &mut Reader<'_>) -> Result<Self, Flaw> {
        let (flags, tag, value) = (wire.u8()?, wire.string()?, wire.rest());
        let tag = String::from_utf8(tag).ok().filter(|tag| is_tag(tag)).ok_or(Flaw::Keyword)?;
        Ok(Self { flags, tag, value })
    }

    fn write_wire(&self, out: &mut Vec<u8>) {
        out.push(self.flags);
        write_string(out, self.tag.as_bytes());
        out.extend(&self.value);
    }
}

impl Caa {
    /// Checks the value of the properties whose syntax RFC 8659 defines. A CA treats a malformed one as a prohibition.
    ///
    /// # Errors
    /// Returns the rule that the value breaks.
    pub fn check_value(&self) -> Result<(), &'static str> {
        let value = String::from_utf8_lossy(&self.value);
        match self.tag.to_ascii_lowercase().as_str() {
            "issue" | "issuewild" | "issuemail" | "issuevmc" if !is_issue_value(&value) => Err(
                "the value must be a domain without a final dot, optionally followed by ; key=value (RFC 8659)",
            ),
            "iodef" if !is_report_url(&value) => {
                Err("the value must be a mailto:, http: or https: URL (RFC 8659)")
            }
            _ => Ok(()),
        }
    }
}

impl fmt::Display for Caa {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} ", self.flags, self.tag)?;
        write_quoted(f, &self.value)
    }
}

fn is_tag(text: &str) -> bool {
    (1..=255).contains(&text.len()) && text.bytes().all(|b| b.is_ascii_alphanumeric())
}

fn is_domain(text: &str) -> bool {
    is_fqdn(&format!("{text}."))
}

/// Checks an unquoted issue value: a single `;`, or a domain followed by `; key=value` parameters.
fn is_bare_issue_value(text: &str) -> bool {
    let mut parts = text.split("; ");
    text == ";" || parts.next().is_some_and(is_domain) && parts.all(is_parameter)
}

/// Checks a quoted issue value (RFC 8659 section 4.2). Domain and parameters are optional, and surrounding whitespace
/// is ignored.
fn is_issue_value(text: &str) -> bool {
    let mut parts = text.split(';').map(|part| part.trim_matches([' ', '\t']));
    let issuer = parts.next().unwrap_or_default();
    let items: Vec<&str> = parts.collect();
    (issuer.is_empty() || is_domain(issuer)) && (items == [""] || items.into_iter().all(is_any_parameter))
}

/// Checks `key=value` by the grammar of RFC 8659, which allows hyphens in the key, spaces around `=` and an empty
/// value.
fn is_any_parameter(text: &str) -> bool {
    text.split_once('=').is_some_and(|(key, value)| {
        let (key, value) = (key.trim_end(), value.trim_start());
        is_label(key) && !key.contains('_') && value.bytes().all(|b| b.is_ascii_graphic())
    })
}

/// Checks `key=value`. The key is alphanumeric; the value starts with an alphanumeric and has no spaces or semicolons.
fn is_parameter(text: &str) -> bool {
    text.split_once('=').is_some_and(|(key, value)| {
        !key.is_empty()
            && key.bytes().all(|b| b.is_ascii_alphanumeric())
            && value.starts_with(|c: char| c.is_ascii_alphanumeric())
            && value.bytes().all(|b| b.is_ascii_graphic() && b != b';')
    })
}

fn is_graphic(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|b| b.is_ascii_graphic())
}

/// Checks an iodef URL: `mailto:` with one address, or `http:` or `https:` with a host name.
fn is_report_url(text: &str) -> bool {
    if let Some(address) = text.strip_prefix("mailto:") {
        let (address, _headers) = address.split_once('?').unwrap_or((address, ""));
        return is_graphic(text)
            && address
                .split_once('@')
                .is_some_and(|(local, domain)| is_dot_atom(local) && is_domain(domain));
    }
    let location = text.strip_prefix("http://").or_else(|| text.strip_prefix("https://"));
    location.is_some_and(|location| {
        let (authority, _path) = location.split_at(location.find(['/', '?', '#']).unwrap_or(location.len()));
        let (host, port) = authority.split_once(':').unwrap_or((authority, "0"));
        is_graphic(text) && is_domain(host) && port.parse::<u16>().is_ok()
    })
}
