//! Validates the record data that clients submit: Designate's forms, and the standard presentation format of each type.
//!
//! Invariants:
//! - Accepted text is stored as it is, and [`read_stored`] reads the same data from it.
//! - A record that its recordset already holds is always accepted, so imported and older data can be sent back.
//! - Every refusal names its rule.

use std::cell::OnceCell;
use std::collections::HashSet;
use std::net::IpAddr;

use super::recordset_rules::{Volume, check_data};
use crate::dns::hostname::{OWNER_RULE, is_standard_name};
use crate::dns::name::Name;
use crate::dns::rdata::{Field, Flaw, RData, RDataError, SvcKey, Svcb};
use crate::dns::record_type::RecordType;
use crate::dns::zonefile::{read_stored, split_record};
use crate::violation::{PathElement, ValidatorValue, Violation};

/// IANA's registry of TLS ALPN protocol ids. OpenStack's functional tests demand that others are refused.
#[rustfmt::skip]
const ALPN_IDS: &[&str] = &[
    "http/0.9", "http/1.0", "http/1.1", "spdy/1", "spdy/2", "spdy/3", "stun.turn", "stun.nat-discovery", "h2", "h2c",
    "webrtc", "c-webrtc", "ftp", "imap", "pop3", "managesieve", "coap", "co", "xmpp-client", "xmpp-server",
    "acme-tls/1", "mqtt", "dot", "ntske/1", "sunrpc", "h3", "smb", "irc", "nntp", "nnsp", "doq", "sip/2", "tds/8.0",
    "dicom", "postgresql", "radius/1.0", "radius/1.1", "netperfmeter/control", "netperfmeter/data",
];

/// Checking a recordset stops after this many invalid records. An error is a hundred times as large as its record.
const MAX_VIOLATIONS: usize = 100;

const QUOTE_RULE: &str =
    "text that has spaces or ends in a backslash or quote must be enclosed in double quotes";

/// The records that a recordset holds before a change.
#[derive(Debug, Clone, Copy)]
pub enum Held<'a> {
    Records(&'a [String]),
    /// They are not known here, so only the syntax is checked. Central checks the rest.
    Unknown,
}

/// A list of records without duplicates, and what is wrong with it.
#[derive(Debug, Default)]
pub struct Checked {
    pub records: Vec<String>,
    /// One for each of the first 100 invalid records, by its index in the request.
    pub violations: Vec<Violation>,
    pub volume: Volume,
}

/// Validates the records of one recordset. `Err` holds the printed form of an item that is not a string.
pub fn check_records<'t>(
    kind: RecordType,
    name: Option<&Name>,
    texts: impl IntoIterator<Item = Result<&'t str, &'t str>>,
    held: Held<'_>,
) -> Checked {
    check_each(kind, texts, held, |text| check_record(kind, name, text))
}

/// Like [`check_records`], but also accepts the data that only an import of a zone file does.
pub fn check_file_records<'t>(
    kind: RecordType,
    name: &Name,
    texts: impl IntoIterator<Item = Result<&'t str, &'t str>>,
    held: Held<'_>,
) -> Checked {
    let is_loadable = |text: &str, data: &RData| !text.contains('\0') && data.check_loadable().is_ok();
    check_each(kind, texts, held, |text| {
        check_record(kind, Some(name), text)
            .or_else(|rule| read_stored(kind, text).ok().filter(|data| is_loadable(text, data)).ok_or(rule))
    })
}

fn check_each<'t>(
    kind: RecordType,
    texts: impl IntoIterator<Item = Result<&'t str, &'t str>>,
    held: Held<'_>,
    check: impl Fn(&str) -> Result<RData, String>,
) -> Checked {
    let (mut checked, mut seen) = (Checked::default(), HashSet::new());
    let held_texts = OnceCell::<HashSet<&str>>::new();
    for (index, item) in (0_u32..).zip(texts) {
        if checked.violations.len() == MAX_VIOLATIONS {
            break;
        } else if item.is_ok_and(|text| seen.contains(text)) {
            continue;
        }
        let (Ok(text) | Err(text)) = item;
        let data = item.map_err(|_| "a record must be a string".to_owned()).and_then(|text| {
            check(text).or_else(|rule| {
                let is_held = match held {
                    Held::Records(records) => {
                        held_texts.get_or_init(|| records.iter().map(String::as_str).collect()).contains(text)
                    }
                    Held::Unknown => !text.contains('\0'),
                };
                read_stored(kind, text).ok().filter(|_| is_held).ok_or(rule)
            })
        });
        let data = data.and_then(|data| match kind == RecordType::DNAME && !seen.is_empty() {
            true => Err("a name can have only one DNAME record (RFC 6672)".to_owned()),
            false => Ok(data),
        });
        match data {
            Ok(data) => {
                seen.insert(text);
                checked.volume.add(&data);
                checked.records.push(text.to_owned());
            }
            Err(rule) => checked.violations.push(Violation {
                path: vec![PathElement::Name("records".to_owned()), PathElement::Index(index)],
                message: format!("'{text}' is not a '{kind}' Record: {rule}"),
                validator: "format".to_owned(),
                validator_value: ValidatorValue::List(vec![Some(kind.to_string())]),
            }),
        }
    }
    checked
}

/// Validates one new record.
///
/// # Errors
/// Returns the rule that it breaks.
pub fn check_record(kind: RecordType, name: Option<&Name>, text: &str) -> Result<RData, String> {
    let data = match RData::parse(kind, text) {
        Ok(data) if !matches!(data, RData::Other(_)) => data,
        Err(error) if error.flaw == Flaw::TooLong && is_text(kind) => return Err(error.explain()),
        _ => presentation_form(kind, text)?,
    };
    data.check_loadable()?;
    check_content(name, &data).map(|()| data)
}

/// The rules for data that name servers load, but that clients cannot use. An import only warns of these.
pub(crate) fn check_content(name: Option<&Name>, data: &RData) -> Result<(), String> {
    let is_digest = |kind: u8, octets: usize| matches!((kind, octets), (1, 32) | (2, 64) | (0 | 3.., _));
    let digest_rule = "matching type 1 needs 64 hexadecimal digits, and matching type 2 needs 128";
    match data {
        RData::Svcb(svcb) | RData::Https(svcb) => check_service(svcb)?,
        RData::Caa(caa) => caa.check_value()?,
        RData::Tlsa(tlsa) if !is_digest(tlsa.matching_type, tlsa.association.len()) => {
            return Err(digest_rule.into());
        }
        RData::Other(other) if other.record_type() == RecordType::SMIMEA => match other.octets() {
            [_, _, matching, digest @ ..] if is_digest(*matching, digest.len()) => {}
            _ => return Err(digest_rule.into()),
        },
        RData::Naptr(naptr) if !naptr.flags.iter().all(u8::is_ascii_alphanumeric) => {
            return Err("flags are letters and digits (RFC 3403)".into());
        }
        _ => {}
    }
    if name.is_some_and(|name| check_data(name, data).is_err()) {
        return Err("below _dns a service needs alpn, and dohpath if it offers h2 or h3 (RFC 9461)".into());
    }
    Ok(())
}

pub(super) const fn is_text(kind: RecordType) -> bool {
    matches!(kind, RecordType::Txt | RecordType::Spf)
}

/// Parses the zone file syntax, except where a client is likely to mean something else by it.
fn presentation_form(kind: RecordType, text: &str) -> Result<RData, String> {
    let malformed = |flaw| RDataError { rtype: kind, flaw }.explain();
    if text.contains('\0') {
        return Err("write the character U+0000 as \\000".into());
    }
    if text.trim() != text {
        return Err("the data cannot begin or end with whitespace".into());
    }
    let Some(fields) = split_record(text) else {
        // Mail providers show DKIM and DMARC values with semicolons, and without quotes.
        if is_text(kind) && text.contains(' ') && !text.contains('"') {
            return Err(QUOTE_RULE.into());
        }
        return Err(
            "quotes and parentheses must match, a backslash must escape a character, and ; and line breaks \
                    must be quoted or escaped"
                .into(),
        );
    };
    let is_generic = matches!(fields.as_slice(), [Field { text: "\\#", quoted: false }, length, ..]
        if length.text.parse::<u16>().is_ok());
    if !is_generic {
        // Unquoted words would be separate strings, which most readers join without the spaces.
        if is_text(kind) && fields.iter().any(|field| !field.quoted) {
            return Err(QUOTE_RULE.into());
        }
        if let Some(target) = target_field(kind).and_then(|at| fields.get(at)) {
            let may_be_root =
                !matches!(kind, RecordType::Cname | RecordType::Ns | RecordType::Ptr | RecordType::ALIAS);
            if target.text.parse::<IpAddr>().is_ok() {
                return Err(format!(
                    "{} is an address; name a host that has it in an A or AAAA record",
                    target.text
                ));
            }
            if target.text == "." && !may_be_root {
                return Err(format!("the target of {kind} cannot be the root"));
            }
            if !target.text.ends_with('.') && fields.len() == target_field(kind).map_or(0, |at| at + 1) {
                return Err(format!("the name {} must end with a dot", target.text));
            }
            if target.text.ends_with('.') && !(is_standard_name(target.text) || target.text == ".") {
                return Err(format!("in the name {}, {OWNER_RULE}", target.text));
            }
        }
    }
    RData::from_fields(kind, &fields, None).map_err(|error| malformed(error.flaw))
}

/// The index of the field that names a host.
pub(super) fn target_field(kind: RecordType) -> Option<usize> {
    match kind {
        RecordType::Cname | RecordType::Ns | RecordType::Ptr | RecordType::DNAME | RecordType::ALIAS => {
            Some(0)
        }
        RecordType::Mx | RecordType::Svcb | RecordType::Https | RecordType::RP => Some(1),
        RecordType::Srv => Some(3),
        RecordType::Naptr => Some(5),
        _ => None,
    }
}

fn check_service(svcb: &Svcb) -> Result<(), String> {
    if svcb.priority == 0 && svcb.params().next().is_some() {
        return Err("an alias (priority 0) has no parameters (RFC 9460)".into());
    }
    if svcb.params().any(|(key, value)| key == SvcKey::INVALID || key == SvcKey::ECH && value.is_empty()) {
        return Err("ech needs a value in base64, and key65535 is reserved (RFC 9460)".into());
    }
    // Servers still advertise drafts of HTTP/3, such as h3-29.
    let is_draft = |id: &str| id.strip_prefix("h3-").is_some_and(|draft| draft.parse::<u8>().is_ok());
    let mut ids = svcb.protocols().map(|id| id.escape_ascii().to_string());
    match ids.find(|id| !ALPN_IDS.contains(&id.as_str()) && !is_draft(id)) {
        Some(id) => {
            Err(format!("alpn {id} is not in IANA's ALPN registry, which has h2, h3, http/1.1 and others"))
        }
        None => Ok(()),
    }
}
