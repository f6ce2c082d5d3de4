//! Parses the fields of one record, and words the errors.

use super::error::{Problem, ZoneFileError};
use super::report::excerpt;
use crate::dns::name::Name;
use crate::dns::rdata::{
    Field, Flaw, MAX_RDATA, RData, RDataError, Text, complete_name, parse_seconds, unescape,
};
use crate::dns::record_type::RecordType;

/// An error with a message that shows the offending value and the rule.
#[derive(Debug)]
pub(super) struct Failure {
    pub(super) problem: Problem,
    pub(super) message: String,
}

impl Failure {
    pub(super) fn at(self, line: u32) -> ZoneFileError {
        ZoneFileError { line, problem: self.problem }
    }
}

impl From<Problem> for Failure {
    fn from(problem: Problem) -> Self {
        let message = match &problem {
            Problem::NoOwner => {
                "the record has no owner: its line starts with whitespace, and no record precedes it".into()
            }
            Problem::NoType => "the record has no type; expected <owner> [<TTL>] [IN] <type> <data>".into(),
            Problem::Class { class } => format!("class {} is not supported, only IN", excerpt(class)),
            Problem::Type { word } if ["ANAME", "AWS", "LUA"].contains(&word.as_str()) => format!(
                "'{word}' is a feature of one DNS provider and not a record type; replace it with A, AAAA, CNAME or ALIAS"
            ),
            Problem::Type { word } => format!("'{}' is not a TTL, a class or a record type", excerpt(word)),
            Problem::Refused { directive } => {
                format!(
                    "{directive} is not allowed in a zone file; paste the content of the other file instead, or use `ordain zone import`"
                )
            }
            Problem::Directive { directive } => match directive.to_ascii_uppercase().as_str() {
                "$GENERATE" => {
                    "expected $GENERATE <start>-<stop>[/<step>] <owner> [<TTL>] <type> <data>, with $ or \
                                ${<offset>,<width>,<base>} for the counter"
                        .into()
                }
                known @ ("$ORIGIN" | "$TTL") => format!("{known} takes exactly one unquoted value"),
                _ => format!(
                    "'{}' is not a directive; known are $ORIGIN, $TTL and $GENERATE",
                    excerpt(directive)
                ),
            },
            Problem::TooLarge => format!("the record is longer than 65535 octets; the limit is {MAX_RDATA}"),
            other => other.to_string(),
        };
        Self { problem, message }
    }
}

/// The fields between owner and data.
#[derive(Debug)]
pub(super) struct Head<'f, 'a> {
    pub(super) ttl: Option<u32>,
    pub(super) rtype: RecordType,
    pub(super) values: &'f [Field<'a>],
}

/// The type number that Windows DNS uses for WINS. WINSR is treated alike.
pub(super) const WINS: RecordType = RecordType::Other(65281);
pub(super) const TSIG: RecordType = RecordType::Other(250);

/// Parses an optional TTL and class in either order, then the type. Skips the `[AGE:n]` stamp of Windows DNS.
pub(super) fn read_head<'f, 'a>(fields: &'f [Field<'a>]) -> Result<Head<'f, 'a>, Failure> {
    let (mut ttl, mut has_class, mut rest) = (None, false, fields);
    loop {
        let (field, values) = rest.split_first().ok_or(Problem::NoType)?;
        let word = field.text;
        let is_word = |name: &str| word.eq_ignore_ascii_case(name);
        if field.quoted {
            return Err(Problem::Type { word: word.into() }.into());
        } else if ttl.is_none() && word.starts_with(|c: char| c.is_ascii_digit()) {
            ttl = Some(read_ttl(word)?);
        } else if !has_class && is_class(word) {
            if !is_word("IN") && !is_word("CLASS1") {
                return Err(Problem::Class { class: word.into() }.into());
            }
            has_class = true;
        } else if word == "ANY" && values.first().is_some_and(|next| next.text == "TSIG") {
            return Ok(Head { ttl: None, rtype: TSIG, values });
        } else if is_word("WINS") || is_word("WINSR") {
            return Ok(Head { ttl, rtype: WINS, values });
        } else if !(word.starts_with("[AGE:") && word.ends_with(']')) {
            let rtype = word.parse().map_err(|_| Problem::Type { word: word.into() })?;
            return Ok(Head { ttl, rtype, values });
        }
        rest = values;
    }
}

pub(super) fn read_ttl(word: &str) -> Result<u32, Failure> {
    parse_seconds(word).ok_or_else(|| Failure {
        problem: Problem::Ttl,
        message: format!(
            "'{}' is not a TTL; expected up to 2147483647 seconds, or units as in 1h30m",
            excerpt(word)
        ),
    })
}

pub(super) fn read_name(text: &str, origin: Option<&Name>) -> Result<Name, Failure> {
    complete_name(text, origin).map_err(|error| Failure {
        message: format!("'{}' is not a valid name: {error}", excerpt(text)),
        problem: Problem::Name { error },
    })
}

/// Parses record data. The flag is true if a TXT or SPF string was too long and has been split.
pub(super) fn read_data(head: &Head<'_, '_>, origin: Option<&Name>) -> Result<(RData, bool), Failure> {
    let error = match RData::from_fields(head.rtype, head.values, origin) {
        Ok(data) => return Ok((data, false)),
        Err(error) => error,
    };
    let is_long_text = error.flaw == Flaw::TooLong && matches!(head.rtype, RecordType::Txt | RecordType::Spf);
    match if is_long_text { split_strings(head) } else { Err(error) } {
        Ok(data) => Ok((data, true)),
        Err(error) => {
            let rule = match is_long_text && error.flaw == Flaw::TooLong {
                true => format!("a record holds at most {MAX_RDATA} octets"),
                false => error.explain(),
            };
            Err(Failure { message: invalid_data(head, &rule), problem: Problem::Data { error } })
        }
    }
}

/// The message for record data that breaks `rule`.
pub(super) fn invalid_data(head: &Head<'_, '_>, rule: &str) -> String {
    let shown = |field: &Field<'_>| match field.quoted {
        true => format!("\"{}\"", excerpt(field.text)),
        false => excerpt(field.text),
    };
    let values: Vec<String> = head.values.iter().take(40).map(shown).collect();
    format!("'{}' is not valid {} data: {rule}", excerpt(&values.join(" ")), head.rtype)
}

fn split_strings(head: &Head<'_, '_>) -> Result<RData, RDataError> {
    let mut wire = Vec::new();
    for field in head.values {
        let octets = unescape(field.text).map_err(|flaw| RDataError { rtype: head.rtype, flaw })?;
        RData::Txt(Text::from_octets(&octets)).write_wire(&mut wire);
    }
    RData::from_wire(head.rtype, &wire)
}

fn is_class(word: &str) -> bool {
    let is_generic = || {
        word.get(..5).is_some_and(|head| head.eq_ignore_ascii_case("CLASS"))
            && word.bytes().skip(5).all(|b| b.is_ascii_digit())
    };
    ["IN", "CH", "HS", "CS"].iter().any(|class| word.eq_ignore_ascii_case(class)) || is_generic()
}
