//! Completes names and record data as people type them, into the forms that the API takes.
//!
//! Invariant: data that the API accepts is never changed.

mod owners;
mod zones;

use std::net::IpAddr;

pub use self::owners::{owner, reverse_name};
pub use self::zones::{hostmaster, new_zone, zone};
use super::record_rules::{check_record, is_text, target_field};
use crate::dns::idna::{IdnaError, from_typed};
use crate::dns::rdata::{Text, unescape};
use crate::dns::record_type::RecordType;
use crate::dns::zonefile::split_record;

const MAX_STRING_OCTETS: usize = 255;

/// Converts the international labels of a name. The instance name of a service stays UTF-8, in escapes, because
/// DNS-SD shows it to people (RFC 6763, section 4.1.1).
///
/// # Errors
/// Fails for a label that has no `xn--` form.
pub(crate) fn name(text: &str) -> Result<String, IdnaError> {
    let is_service = |rest: &str| {
        let mut labels = rest.split('.');
        labels.next().is_some_and(|label| label.starts_with('_'))
            && matches!(labels.next(), Some("_tcp" | "_udp"))
    };
    match text.split_once('.').filter(|(instance, rest)| !instance.is_ascii() && is_service(rest)) {
        Some((instance, rest)) => {
            let escaped = |octet: u8| match octet.is_ascii_graphic() {
                true => char::from(octet).to_string(),
                false => format!("\\{octet:03}"),
            };
            Ok(format!("{}.{}", instance.bytes().map(escaped).collect::<String>(), from_typed(rest)?))
        }
        None => from_typed(text),
    }
}

/// Quotes and splits a text, and makes a target absolute: one with a dot gets its final dot, and any other lies in
/// `zone`, which is absolute. What cannot be completed is left for the API to refuse.
///
/// # Errors
/// Fails for an international target that has no `xn--` form.
pub fn record(kind: RecordType, text: &str, zone: &str) -> Result<String, IdnaError> {
    if check_record(kind, None, text).is_ok() || text.starts_with("\\# ") {
        return Ok(text.to_owned());
    } else if is_text(kind) {
        return Ok(strings(text).unwrap_or_else(|| text.to_owned()));
    }
    let Some(at) = target_field(kind) else { return Ok(text.to_owned()) };
    // The instance name in a PTR record may have spaces.
    let fields = if at == 0 && !text.is_ascii() { None } else { split_record(text) };
    let target = match &fields {
        Some(fields) => fields.get(at).filter(|field| !field.quoted).map(|field| field.text),
        None => (at == 0).then_some(text),
    };
    let Some(target) = target.filter(|target| target.parse::<IpAddr>().is_err()) else {
        return Ok(text.to_owned());
    };
    let target = match name(target)? {
        name if name == "@" => zone.to_owned(),
        name if name.ends_with('.') => name,
        name if name.contains('.') => format!("{name}."),
        name => format!("{name}.{zone}"),
    };
    let Some(fields) = fields else { return Ok(target) };
    let printed = fields.iter().enumerate().map(|(index, field)| match field.quoted {
        _ if index == at => target.clone(),
        true => format!("\"{}\"", field.text),
        false => field.text.to_owned(),
    });
    Ok(printed.collect::<Vec<_>>().join(" "))
}

/// Reads any text as pasted records, for `fuzz/`.
#[cfg(feature = "fuzzing")]
pub fn fuzz_snippet(text: &str) {
    super::file_plan::edits::snippet::fuzz(text);
}

/// Plain text, or quoted strings of any length, as strings of at most 255 octets. `None` if quotes are malformed.
fn strings(text: &str) -> Option<String> {
    quoted_strings(text).or_else(|| (!text.starts_with('"')).then(|| plain_strings(text)))
}

/// Quotes plain text. Letters of all scripts stay readable, and no character is split between two strings.
fn plain_strings(text: &str) -> String {
    let mut quoted = String::from('"');
    let mut string_length = 0;
    for character in text.chars() {
        if string_length + character.len_utf8() > MAX_STRING_OCTETS {
            quoted.push_str("\" \"");
            string_length = 0;
        }
        string_length += character.len_utf8();
        match character {
            '"' | '\\' => quoted.extend(['\\', character]),
            _ if character.is_alphanumeric() || matches!(character, ' '..='~') => quoted.push(character),
            _ => quoted.extend(character.to_string().bytes().map(|octet| format!("\\{octet:03}"))),
        }
    }
    quoted + "\""
}

/// Reads quoted strings on any number of lines. A comment may follow their parentheses, as in the files of opendkim.
fn quoted_strings(text: &str) -> Option<String> {
    let is_comment = |after: &str| after.trim_start().starts_with(';') && !after.contains('"');
    let enclosed = match text.rsplit_once(')').filter(|(_, after)| is_comment(after)) {
        Some((before, _)) => format!("({})", before.trim_start().trim_start_matches('(')),
        None => format!("({text})"),
    };
    let fields = split_record(&enclosed)
        .filter(|fields| !fields.is_empty() && fields.iter().all(|field| field.quoted))?;
    let split = fields.iter().map(|field| Some(Text::from_octets(&unescape(field.text).ok()?).to_string()));
    Some(split.collect::<Option<Vec<_>>>()?.join(" "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_is_completed_only_if_the_api_would_refuse_it() {
        let (long, split) = ("k".repeat(300), format!("\"{}\" \"{}\"", "k".repeat(255), "k".repeat(45)));
        let quoted = format!("\"{long}\"");
        for (kind, typed, expected) in [
            ("TXT", "word", "word"),
            ("TXT", "\"a\"  \"b\"", "\"a\"  \"b\""),
            ("TXT", "v=DKIM1; k=\"a\" \\", "\"v=DKIM1; k=\\\"a\\\" \\\\\""),
            ("TXT", "\"open", "\"open"),
            (
                "TXT",
                "( \"k=rsa; \"\n\t\"p=AB\" )  ; ----- DKIM key s for a.example\n",
                "\"k=rsa; \" \"p=AB\"",
            ),
            ("TXT", "\"k=rsa; \"\n\t\"p=AB\"", "\"k=rsa; \" \"p=AB\""),
            ("TXT", "\"v=DMARC1\"; p=none", "\"v=DMARC1\"; p=none"),
            ("TXT", "(a b) ; c", "\"(a b) ; c\""),
            ("TXT", "Grüße\tan alle", "\"Grüße\\009an alle\""),
            ("TXT", &format!("{}é", "k".repeat(254)), &format!("\"{}\" \"é\"", "k".repeat(254))),
            ("TXT", &long, &split),
            ("TXT", &quoted, &split),
            ("CNAME", "pages.example.net", "pages.example.net."),
            ("CNAME", "www", "www.example.org."),
            ("ALIAS", "@", "example.org."),
            ("CNAME", "192.0.2.1", "192.0.2.1"),
            ("MX", "10 mail.müller.example", "10 mail.xn--mller-kva.example."),
            ("MX", "0 .", "0 ."),
            ("MX", "10", "10"),
            ("HTTPS", "1 bücher.example alpn=h2", "1 xn--bcher-kva.example. alpn=h2"),
            (
                "NAPTR",
                "1 1 \"S\" \"SIP+D2U\" \"\" _sip._udp.a.example",
                "1 1 \"S\" \"SIP+D2U\" \"\" _sip._udp.a.example.",
            ),
            ("PTR", "Büro 1._ipp._tcp.example.org", "B\\195\\188ro\\0321._ipp._tcp.example.org."),
            ("A", "nonsense", "nonsense"),
        ] {
            assert_eq!(record(kind.parse().unwrap(), typed, "example.org.").unwrap(), expected, "{typed}");
        }
    }
}
