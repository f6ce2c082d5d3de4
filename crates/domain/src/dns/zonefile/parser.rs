//! Parses a zone file into its records, stopping at the first error.

use super::error::{Problem, ZoneFileError};
use super::scanner::{Event, Scanner};
use super::{MAX_RECORDS, MAX_TEXT, ZoneFile, ZoneRecord};
use crate::dns::name::Name;
use crate::dns::rdata::RData;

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
    Ok(ZoneFile { origin: reader.origin()?.clone(), default_ttl: reader.scanner.ttls.first_default, records })
}

/// A streaming zone file parser. It does not own the input: every call must pass the same text.
#[derive(Debug)]
pub struct Reader {
    scanner: Scanner,
    /// The default origin passed by the caller.
    given: Option<Name>,
    /// The zone name, if the file determines it.
    zone: Option<Name>,
    seen_record: bool,
}

impl Reader {
    /// Starts at the beginning of a file. See [`parse`] for `default_origin`.
    #[must_use]
    pub fn new(default_origin: Option<&Name>) -> Self {
        let given = default_origin.cloned();
        Self { scanner: Scanner::new(given.clone(), false), given, zone: None, seen_record: false }
    }

    /// Returns the next record, or `None` at the end of the file.
    ///
    /// # Errors
    /// Returns the first error and its line. The reader must not be used afterwards.
    pub fn next(&mut self, text: &str) -> Result<Option<ZoneRecord>, ZoneFileError> {
        while let Some(event) = self.scanner.next(text) {
            match event {
                Event::Record(record, _) => {
                    // BIND writes names relative to the parent zone, so the first `$ORIGIN` may not be the zone name.
                    if !self.seen_record && self.given.is_none() && matches!(record.data, RData::Soa(_)) {
                        self.zone = Some(record.name.clone());
                    }
                    self.seen_record = true;
                    return Ok(Some(record));
                }
                Event::Origin if self.zone.is_none() && !self.seen_record => {
                    self.zone.clone_from(&self.scanner.origin);
                }
                Event::Error(line, failure) => return Err(failure.at(line)),
                Event::Origin
                | Event::Range(..)
                | Event::Skipped(..)
                | Event::Key(..)
                | Event::Signature(..) => {}
            }
        }
        Ok(None)
    }

    /// Returns the zone name, which is fixed once a record has been read. In order of preference: the owner of a
    /// leading SOA record if there is no default origin, the first `$ORIGIN` if it precedes all records, the default
    /// origin.
    ///
    /// # Errors
    /// Fails if the file has no origin.
    pub fn origin(&self) -> Result<&Name, ZoneFileError> {
        let origin = self.zone.as_ref().or(self.given.as_ref());
        origin.ok_or(ZoneFileError { line: 1, problem: Problem::NoOrigin })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generate_output_is_bounded() {
        let mut reader = Reader::new(Some(&Name::parse("example.org.").unwrap()));
        reader.scanner.generated = MAX_TEXT - 2 * (MAX_TEXT / MAX_RECORDS);
        let text = "$GENERATE 0-4294967295 a$ A 192.0.2.1\n";
        assert!(reader.next(text).unwrap().is_some());
        assert!(reader.next(text).unwrap().is_some());
        assert_eq!(reader.next(text), Err(ZoneFileError { line: 1, problem: Problem::TooLarge }));
    }
}
