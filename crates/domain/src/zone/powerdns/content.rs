//! Converts record data between the stored text and the `content` of the PowerDNS API, which is zone file syntax.
//!
//! Clients compare what they read with what they wrote, so text is rewritten only where it must be.
//!
//! Invariants: both directions keep the data; content that PowerDNS accepts is read back as it was written.

use std::borrow::Cow;

use crate::dns::rdata::{Field, RData};
use crate::dns::record_type::RecordType;
use crate::dns::zonefile::{read_stored, split_record, to_text};

/// Maximum octets in a character string.
const MAX_STRING: usize = 255;
/// Separates the parts of a string that was too long. Content has single spaces, so the second marks where to join.
const SPLIT: &str = "\"  \"";

/// The text to store for `content`. Invalid content is left for the validation of records to explain.
pub(crate) fn stored(kind: RecordType, content: &str) -> String {
    if is_text(kind) {
        return split_long_strings(content);
    }
    match (parse(kind, content), read_stored(kind, content)) {
        (Some(meant), Ok(read)) if meant.to_wire() != read.to_wire() => to_text(&meant),
        _ => content.to_owned(),
    }
}

/// The content for a stored text.
pub fn shown(kind: RecordType, text: &str) -> Cow<'_, str> {
    if is_text(kind) && text.contains(SPLIT) {
        let joined = join_split_strings(text);
        if split_long_strings(&joined) == text {
            return Cow::Owned(joined);
        }
    }
    let Ok(data) = read_stored(kind, text) else { return Cow::Borrowed(text) };
    let canonical = data.to_string();
    if canonical == text || is_content(text, &data, &canonical) {
        Cow::Borrowed(text)
    } else {
        Cow::Owned(canonical)
    }
}

/// TXT and SPF, whose content is a list of quoted strings.
pub const fn is_text(kind: RecordType) -> bool {
    matches!(kind, RecordType::Txt | RecordType::Spf)
}

fn parse(kind: RecordType, text: &str) -> Option<RData> {
    RData::from_fields(kind, &split_record(text)?, None).ok()
}

/// Whether `text` is a spelling of `data` with the fields and quotes of `canonical`. Clients split content at single
/// spaces, and cut off quotes without looking.
fn is_content(text: &str, data: &RData, canonical: &str) -> bool {
    let kind = data.record_type();
    let (Some(fields), Some(expected)) = (split_record(text), split_record(canonical)) else { return false };
    let is_same_data = parse(kind, text).is_some_and(|read| read.to_wire() == data.to_wire());
    if !is_same_data || text.starts_with("\\#") && !canonical.starts_with("\\#") {
        return false;
    }
    // Quotes around their parameters are optional.
    if matches!(kind, RecordType::Svcb | RecordType::Https) {
        return true;
    }
    let print = |field: &Field<'_>| match field.quoted {
        true => format!("\"{}\"", field.text),
        false => field.text.to_owned(),
    };
    fields.iter().map(|field| field.quoted).eq(expected.iter().map(|field| field.quoted))
        && fields.iter().map(print).collect::<Vec<_>>().join(" ") == text
}

/// Splits quoted strings of more than 255 octets, between characters and escapes.
fn split_long_strings(content: &str) -> String {
    let mut out = String::with_capacity(content.len());
    let (mut chars, mut length) = (content.chars(), 0);
    while let Some(first) = chars.next() {
        let escaped = if first == '\\' { chars.next() } else { None };
        let octets = escaped.unwrap_or(first).len_utf8();
        if first == '"' {
            length = 0;
        } else if length + octets > MAX_STRING {
            out.push_str(SPLIT);
            length = octets;
        } else {
            length += octets;
        }
        out.push(first);
        out.extend(escaped);
        if escaped.is_some_and(|escaped| escaped.is_ascii_digit()) {
            out.extend(chars.by_ref().take(2));
        }
    }
    out
}

/// Removes each [`SPLIT`] that begins at the end of a string.
fn join_split_strings(text: &str) -> String {
    let (mut out, mut chars, mut is_quoted) = (String::with_capacity(text.len()), text.chars(), false);
    loop {
        if is_quoted && let Some(rest) = chars.as_str().strip_prefix(SPLIT) {
            chars = rest.chars();
        }
        let Some(first) = chars.next() else { return out };
        out.push(first);
        match first {
            '\\' => out.extend(chars.next()),
            '"' => is_quoted = !is_quoted,
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::dns::rdata::unescape;

    #[test]
    fn stored_text_gets_the_fields_and_quotes_of_a_zone_file() {
        for (kind, text, content) in [
            (RecordType::Txt, "v=DKIM1;k=rsa", "\"v=DKIM1;k=rsa\""),
            (RecordType::Txt, "\"a\"  \"b\"", "\"a\" \"b\""),
            (RecordType::Caa, "0 issue ca.example.net", "0 issue \"ca.example.net\""),
            (RecordType::Mx, "10   mail.example.org.", "10 mail.example.org."),
            (RecordType::HINFO, "\\# 4 01610162", "\"a\" \"b\""),
        ] {
            assert_eq!(shown(kind, text), content);
        }
    }

    #[test]
    fn content_is_read_back_as_written() {
        let two_strings = format!("\"{}\" \"b\"", "a".repeat(255));
        let like_a_split = format!("\"  \" \"{}\\\"  \"", "a".repeat(300));
        for (kind, content) in [
            (RecordType::Txt, like_a_split.as_str()),
            (RecordType::Txt, "\"a\\;b \u{fc}\""),
            (RecordType::Txt, two_strings.as_str()),
            (RecordType::Aaaa, "2001:DB8:0::1"),
            (RecordType::Https, "1 . alpn=h2,h3 port=443"),
            (RecordType::LOC, "48 8 7.250 N 11 34 0.000 E 520.00m 1.00m 10000.00m 10.00m"),
            (RecordType::Other(65280), "\\# 1 00"),
        ] {
            assert_eq!(shown(kind, &stored(kind, content)), content);
        }
    }

    proptest! {
        #[test]
        fn long_strings_keep_their_octets_and_spelling(inside in r#"([a ;\u{fc}]|\\"|\\\\|\\009){0,700}"#) {
            let content = format!("\"{inside}\"");
            let text = stored(RecordType::Txt, &content);
            let Ok(RData::Txt(data)) = read_stored(RecordType::Txt, &text) else { panic!("{text}") };
            prop_assert_eq!(data.strings().concat(), unescape(&inside).unwrap());
            prop_assert_eq!(shown(RecordType::Txt, &text), content);
        }
    }
}
