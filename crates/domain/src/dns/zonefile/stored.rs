//! The database format of record data: the API format where it is lossless, otherwise zone file format.
//!
//! The API format is what [`RData::parse`] reads. Clients, imports and masters also supply data that only the zone file
//! format can express.
//!
//! Invariants: [`to_stored`] and [`read_stored`] round-trip; text that is valid in the API format is always read as
//! such.

use std::borrow::Cow;

use super::lexer::Lexer;
use crate::dns::rdata::{RData, RDataError};
use crate::dns::record_type::RecordType;

/// Parses stored record data.
///
/// # Errors
/// Returns the API format's error if the text is invalid in both formats.
pub fn read_stored(rtype: RecordType, text: &str) -> Result<RData, RDataError> {
    RData::parse(rtype, text).or_else(|error| parse_zone_file_rdata(rtype, text).ok_or(error))
}

/// Formats transferred record data for storage. Types without their own variant get the generic form, which every
/// release can serve.
#[must_use]
pub fn to_stored(data: &RData) -> String {
    if matches!(data, RData::Other(_)) { data.to_generic() } else { to_text(data) }
}

/// Formats record data so that [`read_stored`] reads it back: in its presentation format, if that is lossless.
#[must_use]
pub fn to_text(data: &RData) -> String {
    let text = data.to_string();
    if matches!(data, RData::A(_) | RData::Aaaa(_)) {
        return text;
    }
    match read_stored(data.record_type(), &text) {
        // Compare wire formats: `==` ignores the case of names, which must be preserved.
        Ok(read) if read.to_wire() == data.to_wire() => text,
        _ => data.to_generic(),
    }
}

/// Converts stored record data to one line in zone file format, in which some API strings would parse differently.
#[must_use]
pub fn to_zone_file(rtype: RecordType, text: &str) -> Cow<'_, str> {
    // Addresses are the same in both formats.
    if matches!(rtype, RecordType::A | RecordType::Aaaa) && !text.starts_with('\\') {
        return Cow::Borrowed(text);
    }
    let Ok(data) = read_stored(rtype, text) else { return Cow::Borrowed(text) };
    let is_equivalent =
        |text: &str| parse_zone_file_rdata(rtype, text).is_some_and(|read| read.to_wire() == data.to_wire());
    // The API accepts spellings of the other types that some name servers do not.
    let is_portable = !matches!(data, RData::Other(_)) && RData::parse(rtype, text).is_ok();
    if is_portable && !text.contains(char::is_control) && is_equivalent(text) {
        return Cow::Borrowed(text);
    }
    let text = data.to_string();
    Cow::Owned(if is_equivalent(&text) { text } else { data.to_generic() })
}

/// Parses record data as one line of a zone file without an origin.
pub fn parse_zone_file_rdata(rtype: RecordType, text: &str) -> Option<RData> {
    let (mut lexer, mut fields) = (Lexer::at(text, 0, 1), Vec::new());
    lexer.next_entry(&mut fields).ok()??;
    let data = RData::from_fields(rtype, &fields, None).ok()?;
    lexer.next_entry(&mut fields).ok()?.is_none().then_some(data)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn non_api_data_is_stored_in_zone_file_format() {
        for (rtype, octets, text) in [
            (RecordType::Other(43), vec![0x12, 0x34, 8, 2], "\\# 4 12340802"),
            (RecordType::Other(65280), vec![], "\\# 0"),
            (RecordType::A, vec![192, 0, 2, 1], "192.0.2.1"),
            (RecordType::Txt, b"\x03a b\x01\\".to_vec(), "\"a b\" \"\\\\\""),
            (RecordType::Cname, b"\x03a b\x00".to_vec(), "a\\032b."),
            (RecordType::Srv, vec![0, 1, 0, 2, 0, 3, 0], "1 2 3 ."),
        ] {
            let data = RData::from_wire(rtype, &octets).unwrap();
            assert_eq!(to_stored(&data), text);
            assert_eq!(read_stored(rtype, text).unwrap().to_wire(), octets, "{text}");
        }
        assert_eq!(read_stored(RecordType::A, "\\# 4 c0000201"), RData::parse(RecordType::A, "192.0.2.1"));
        for text in ["", "x", "192.0.2.1\n192.0.2.2", "192.0.2.1 (", "\\# 5 c0000201"] {
            assert_eq!(read_stored(RecordType::A, text), RData::parse(RecordType::A, text), "{text}");
        }
    }

    #[test]
    fn zone_file_conversion_preserves_data() {
        for (rtype, text) in [
            (RecordType::Txt, "v=DKIM1;k=rsa;p=MIG"),
            (RecordType::Txt, "in\"side"),
            (RecordType::Txt, "a(b"),
            (RecordType::Txt, ""),
            (RecordType::Txt, "\"two words\" \"say \\\"hi\\\"\""),
            (RecordType::Caa, "0 issue ;"),
            (RecordType::Caa, "0 issue ca.org; a=b"),
            (RecordType::Mx, "10 Mail.example.org."),
        ] {
            let expected = RData::parse(rtype, text).unwrap().to_wire();
            let written = to_zone_file(rtype, text);
            assert_eq!(
                parse_zone_file_rdata(rtype, &written).unwrap().to_wire(),
                expected,
                "{text} as {written}"
            );
        }
        for text in ["\"two words\"", "word"] {
            assert_eq!(to_zone_file(RecordType::Txt, text), text);
        }
    }

    #[test]
    fn zone_file_conversion_escapes_control_characters() {
        for (rtype, text, expected) in [
            (RecordType::Txt, "\"a\u{1b}[2J\"", r#""a\027[2J""#),
            (RecordType::Txt, "a\u{9b}b", r#""a\194\155b""#),
            (RecordType::Spf, "a\u{7f}", r#""a\127""#),
        ] {
            assert_eq!(to_zone_file(rtype, text), expected);
        }
    }

    proptest! {
        #[test]
        fn wire_data_round_trips_through_storage(number in 1_u16..300, octets in prop::collection::vec(any::<u8>(), 0..80)) {
            let rtype = RecordType::from_number(number);
            if let Ok(data) = RData::from_wire(rtype, &octets) {
                prop_assert_eq!(read_stored(rtype, &to_stored(&data)).unwrap().to_wire(), data.to_wire());
            }
        }
    }
}
