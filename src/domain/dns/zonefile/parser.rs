//! Parses zone file entries into directives and records.

use super::error::{Problem, ZoneFileError};
use super::generate::{Generator, Word};
use super::lexer::{Entry, Lexer};
use super::{MAX_RECORDS, MAX_TEXT, ZoneFile, ZoneRecord};
use crate::domain::dns::name::Name;
use crate::domain::dns::rdata::{Field, RData, complete_name, parse_seconds};
use crate::domain::dns::record_type::RecordType;
use crate::domain::dns::ttl::Ttl;

/// Parses a zone file. Names are relative to `default_origin` until an `$ORIGIN` appears. Without a default, `$ORIGIN`
/// must precede the first record.
///
/// # Errors
/// Returns the first error and its line.
pub fn parse(text: &str, default_origin: Option<&Name>) -> Result<ZoneFile, ZoneFileError> {
    if text.len() > MAX_TEXT {
        return Err(ZoneFileError { line: 1, problem: Problem::TooLarge });
    }
    let mut reader = Reader::new(default_origin);
    let mut records = Vec::new();
    while let Some(record) = reader.next(text)? {
        if records.len() >= MAX_RECORDS {
            return Err(ZoneFileError { line: record.line, problem: Problem::TooLarge });
        }
        records.push(record);
    }
    Ok(ZoneFile { origin: reader.origin()?.clone(), default_ttl: reader.state.first_ttl, records })
}

/// A streaming zone file parser. It does not own the input: every call must pass the same text.
#[derive(Debug)]
pub struct Reader {
    at: usize,
    line: u32,
    state: State,
}

impl Reader {
    /// Starts at the beginning of a file. See [`parse`] for `default_origin`.
    #[must_use]
    pub fn new(default_origin: Option<&Name>) -> Self {
        let state =
            State { given: default_origin.cloned(), origin: default_origin.cloned(), ..State::default() };
        Self { at: 0, line: 1, state }
    }

    /// Returns the next record, or `None` at the end of the file.
    ///
    /// # Errors
    /// Returns the first error and its line. The reader must not be used afterwards.
    pub fn next(&mut self, text: &str) -> Result<Option<ZoneRecord>, ZoneFileError> {
        if let Some(record) = self.state.generated()? {
            return Ok(Some(record));
        }
        if self.at == 0 && text.starts_with(BYTE_ORDER_MARK) {
            self.at = BYTE_ORDER_MARK.len_utf8();
        }
        let mut lexer = Lexer::at(text, self.at, self.line);
        let mut fields = Vec::new();
        while let Some(entry) = lexer.next_entry(&mut fields)? {
            (self.at, self.line) = lexer.position();
            let failed = |problem| ZoneFileError { line: entry.line, problem };
            match fields.as_slice() {
                [Field { text, quoted: false }, values @ ..] if text.eq_ignore_ascii_case("$GENERATE") => {
                    self.state.generator = Some(Generator::read(entry.line, values).map_err(failed)?);
                    if let Some(record) = self.state.generated()? {
                        return Ok(Some(record));
                    }
                }
                [Field { text, quoted: false }, values @ ..] if text.starts_with('$') => {
                    self.state.apply_directive(text, values).map_err(failed)?;
                }
                fields => return self.state.record(entry, fields).map(Some).map_err(failed),
            }
        }
        (self.at, self.line) = lexer.position();
        Ok(None)
    }

    /// Returns the zone name, which is fixed once a record has been read. In order of preference: the owner of a
    /// leading SOA record if there is no default origin, the first `$ORIGIN` if it precedes all records, the default
    /// origin.
    ///
    /// # Errors
    /// Fails if the file has no origin.
    pub fn origin(&self) -> Result<&Name, ZoneFileError> {
        let origin = self.state.zone.as_ref().or(self.state.given.as_ref());
        origin.ok_or(ZoneFileError { line: 1, problem: Problem::NoOrigin })
    }
}

const BYTE_ORDER_MARK: char = '\u{feff}';

#[derive(Debug, Default)]
struct State {
    /// The default origin passed by the caller.
    given: Option<Name>,
    /// The zone name, if the file determines it.
    zone: Option<Name>,
    origin: Option<Name>,
    owner: Option<Name>,
    first_ttl: Option<Ttl>,
    default_ttl: Option<Ttl>,
    last_ttl: Option<Ttl>,
    /// True once a record has been read.
    seen_record: bool,
    generator: Option<Generator>,
    /// Octets produced by `$GENERATE`. Short records are rounded up, which also enforces the record limit.
    generated: usize,
}

impl State {
    fn apply_directive(&mut self, directive: &str, values: &[Field<'_>]) -> Result<(), Problem> {
        let value = match values {
            [Field { text, quoted: false }] => Ok(*text),
            _ => Err(Problem::Directive { directive: directive.into() }),
        };
        match directive.to_ascii_uppercase().as_str() {
            "$ORIGIN" => {
                let origin = self.name(value?)?;
                if self.zone.is_none() && !self.seen_record {
                    self.zone = Some(origin.clone());
                }
                self.origin = Some(origin);
                Ok(())
            }
            "$TTL" => {
                self.default_ttl = Some(read_ttl(value?).ok_or(Problem::Ttl)??);
                self.first_ttl = self.first_ttl.or(self.default_ttl);
                Ok(())
            }
            refused @ "$INCLUDE" => Err(Problem::Refused { directive: refused.into() }),
            _ => Err(Problem::Directive { directive: directive.into() }),
        }
    }

    /// Returns the next record of the active `$GENERATE`, if any.
    fn generated(&mut self) -> Result<Option<ZoneRecord>, ZoneFileError> {
        let Some(generator) = &mut self.generator else { return Ok(None) };
        let line = generator.line;
        let failed = |problem| ZoneFileError { line, problem };
        let Some(words) = generator.next().map_err(failed)? else {
            self.generator = None;
            return Ok(None);
        };
        let text: usize = words.iter().map(|word| word.field().text.len()).sum();
        self.generated += text.max(MAX_TEXT / MAX_RECORDS);
        if self.generated > MAX_TEXT {
            return Err(failed(Problem::TooLarge));
        }
        let fields: Vec<_> = words.iter().map(Word::field).collect();
        let owner = self.owner.clone();
        let record = self.record(Entry { line, is_indented: false }, &fields);
        // Generated records do not change the owner that the following lines inherit.
        self.owner = owner;
        record.map(Some).map_err(failed)
    }

    fn record(&mut self, entry: Entry, fields: &[Field<'_>]) -> Result<ZoneRecord, Problem> {
        if self.origin.is_none() {
            return Err(Problem::NoOrigin);
        }
        let mut rest = fields;
        if !entry.is_indented
            && let Some((owner, after)) = fields.split_first()
        {
            self.owner = Some(self.name(unquoted(*owner).ok_or(Problem::NoOwner)?)?);
            rest = after;
        }
        let name = self.owner.clone().ok_or(Problem::NoOwner)?;
        let (own_ttl, rtype, values) = read_head(rest)?;
        let data = RData::from_fields(rtype, values, self.origin.as_ref())
            .map_err(|error| Problem::Data { error })?;
        let ttl = own_ttl.or(self.default_ttl).or(self.last_ttl).or_else(|| match &data {
            RData::Soa(soa) => Some(Ttl::from_wire(soa.minimum)),
            _ => None,
        });
        self.last_ttl = ttl;
        // BIND writes names relative to the parent zone, so the first `$ORIGIN` may not be the zone name.
        if !self.seen_record && self.given.is_none() && matches!(data, RData::Soa(_)) {
            self.zone = Some(name.clone());
        }
        self.seen_record = true;
        Ok(ZoneRecord { line: entry.line, name, ttl, data })
    }

    fn name(&self, text: &str) -> Result<Name, Problem> {
        complete_name(text, self.origin.as_ref()).map_err(|error| Problem::Name { error })
    }
}

/// Parses the fields between owner and RDATA: optional TTL and class in either order, then the type.
fn read_head<'f, 'a>(fields: &'f [Field<'a>]) -> Result<(Option<Ttl>, RecordType, &'f [Field<'a>]), Problem> {
    let (mut ttl, mut has_class, mut rest) = (None, false, fields);
    loop {
        let (field, after) = rest.split_first().ok_or(Problem::NoType)?;
        let word = unquoted(*field).ok_or_else(|| Problem::Type { word: field.text.into() })?;
        if let Some(seconds) = read_ttl(word).filter(|_| ttl.is_none()) {
            ttl = Some(seconds?);
        } else if !has_class && is_class(word) {
            if !word.eq_ignore_ascii_case("IN") && !word.eq_ignore_ascii_case("CLASS1") {
                return Err(Problem::Class { class: word.into() });
            }
            has_class = true;
        } else {
            let rtype = word.parse().map_err(|_| Problem::Type { word: word.into() })?;
            return Ok((ttl, rtype, after));
        }
        rest = after;
    }
}

fn unquoted<'a>(field: Field<'a>) -> Option<&'a str> {
    (!field.quoted).then_some(field.text)
}

/// Returns `None` if the word does not start with a digit and so is not a TTL.
fn read_ttl(word: &str) -> Option<Result<Ttl, Problem>> {
    word.starts_with(|c: char| c.is_ascii_digit())
        .then(|| parse_seconds(word).and_then(|s| Ttl::try_from(s).ok()).ok_or(Problem::Ttl))
}

fn is_class(word: &str) -> bool {
    let is_generic = || {
        word.get(..5).is_some_and(|head| head.eq_ignore_ascii_case("CLASS"))
            && word.bytes().skip(5).all(|b| b.is_ascii_digit())
    };
    ["IN", "CH", "HS", "CS"].iter().any(|class| word.eq_ignore_ascii_case(class)) || is_generic()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generate_output_is_bounded() {
        let mut reader = Reader::new(Some(&Name::parse("example.org.").unwrap()));
        reader.state.generated = MAX_TEXT - 2 * (MAX_TEXT / MAX_RECORDS);
        let text = "$GENERATE 0-4294967295 a$ A 192.0.2.1\n";
        assert!(reader.next(text).unwrap().is_some());
        assert!(reader.next(text).unwrap().is_some());
        assert_eq!(reader.next(text), Err(ZoneFileError { line: 1, problem: Problem::TooLarge }));
    }
}
