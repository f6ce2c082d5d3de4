//! Reads a zone file entry by entry: applies directives, expands `$GENERATE`, and continues after errors.
//!
//! Invariants: a scanner retains no records; every call must pass the same text; [`reread`] returns the owner and data
//! that the scanner returned for the same [`Source`].

use super::entry::{Failure, Head, TSIG, WINS, invalid_data, read_data, read_head, read_name, read_ttl};
use super::error::Problem;
use super::generate::{Generator, Word};
use super::lexer::{Entry, Lexer};
use super::report::{Findings, excerpt};
use super::ttls::Ttls;
use super::{MAX_RECORDS, MAX_TEXT, ZoneRecord};
use crate::dns::name::Name;
use crate::dns::rdata::{Field, RData};
use crate::dns::record_type::RecordType;
use crate::dns::ttl::Ttl;

const BYTE_ORDER_MARK: char = '\u{feff}';
/// [`reread`] reads a `$GENERATE` directive again for each record, with its comments and padding. That counts against
/// the limit too, but divided by this, so that a line of ordinary length does not lower it.
const REREAD_DISCOUNT: usize = 4;

/// Where a record is written. Sources sort in file order.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Source {
    /// The byte offset of the entry.
    pub(super) at: u32,
    /// The counter of a generated record. Otherwise the offset of the field that names the owner.
    pub(super) detail: u32,
}

#[derive(Debug)]
pub(super) enum Event {
    Record(ZoneRecord, Source),
    /// `$ORIGIN`; see [`Scanner::origin`].
    Origin,
    /// `$GENERATE` with this many records, which follow.
    Range(u32, u64),
    /// A record that only makes sense on the server that wrote the file. Its data was not read.
    Skipped(u32, RecordType),
    /// A skipped DNSKEY record, with its owner and the fields of its data.
    Key(u32, Name, Vec<String>),
    /// A skipped RRSIG record, with the tag of its key.
    Signature(u32, RecordType, u16),
    Error(u32, Failure),
}

#[derive(Debug, Default)]
pub(super) struct Scanner {
    at: usize,
    line: u32,
    pub(super) origin: Option<Name>,
    /// The offset and origin of the last entry that named an owner.
    pub(super) owner_origin: Option<(u32, Name)>,
    /// True if the next `$ORIGIN` is absolute although it lacks the final dot.
    pub(super) expects_undotted_origin: bool,
    /// The owner that an indented line inherits, and the offset of its field. `Err` if that owner was malformed.
    owner: Option<Result<(Name, u32), ()>>,
    pub(super) ttls: Ttls,
    generator: Option<Generator>,
    /// Octets produced by `$GENERATE`. Short records are rounded up, which also enforces the record limit.
    pub(super) generated: usize,
    /// Set for an import: gives recordsets one TTL, and checks that name servers load the data.
    is_import: bool,
    /// The offset of the owner that is the zone although it lacks the final dot, and the zone.
    pub(super) apex: Option<(u32, Name)>,
    pub(super) warnings: Findings,
    /// [`Entry::comment`] of the last entry.
    pub(super) comment: Option<(usize, usize)>,
}

impl Scanner {
    pub(super) fn new(origin: Option<Name>, is_import: bool) -> Self {
        Self { line: 1, origin, is_import, ..Self::default() }
    }

    /// Returns the next event, or `None` at the end of the file.
    pub(super) fn next(&mut self, text: &str) -> Option<Event> {
        if let Some(event) = self.generate() {
            return Some(event);
        }
        if self.at == 0 && text.starts_with(BYTE_ORDER_MARK) {
            self.at = BYTE_ORDER_MARK.len_utf8();
        }
        let (mut lexer, mut fields) = (Lexer::in_file(text, self.at, self.line), Vec::new());
        loop {
            let entry = lexer.next_entry(&mut fields);
            match &entry {
                Err(error) if error.problem == Problem::TooLarge => {
                    lexer = Lexer::at(text, text.len(), error.line);
                }
                Err(_) => lexer.recover(),
                Ok(_) => {}
            }
            (self.at, self.line) = lexer.position();
            let entry = match entry {
                Ok(entry) => entry?,
                Err(error) => {
                    self.owner.get_or_insert(Err(()));
                    return Some(Event::Error(error.line, error.problem.into()));
                }
            };
            self.comment = entry.comment;
            let event = match fields.as_slice() {
                [Field { text, quoted: false }, values @ ..] if text.starts_with('$') => {
                    self.directive(entry, text, values)
                }
                fields => self.written(entry, fields),
            };
            if let Some(event) = event.unwrap_or_else(|failure| Some(Event::Error(entry.line, failure))) {
                return Some(event);
            }
        }
    }

    /// Abandons the current `$GENERATE`.
    pub(super) fn skip_range(&mut self) {
        self.generator = None;
    }

    fn directive(
        &mut self,
        entry: Entry,
        name: &str,
        values: &[Field<'_>],
    ) -> Result<Option<Event>, Failure> {
        let value = match values {
            [Field { text, quoted: false }] => Ok(*text),
            _ => Err(Problem::Directive { directive: name.into() }),
        };
        match name.to_ascii_uppercase().as_str() {
            "$ORIGIN" => {
                let value = value?;
                if std::mem::take(&mut self.expects_undotted_origin) {
                    let origin = read_name(value, Some(&Name::root()))?;
                    self.warn(entry, format!("$ORIGIN {value} has no final dot and was read as {origin}"));
                    self.origin = Some(origin);
                    return Ok(Some(Event::Origin));
                }
                let origin = read_name(value, self.origin.as_ref())?;
                if let Some(previous) = self.origin.replace(origin.clone())
                    && origin.as_str().eq_ignore_ascii_case(&format!("{previous}{previous}"))
                {
                    self.warn(
                        entry,
                        format!("$ORIGIN {value} has no final dot and therefore means {origin}"),
                    );
                }
                Ok(Some(Event::Origin))
            }
            "$TTL" => {
                let ttl = self.ttl(entry, read_ttl(value?)?)?;
                self.ttls.set_default(ttl);
                Ok(None)
            }
            "$GENERATE" => {
                let generator = self.generator.insert(Generator::read(entry, values)?);
                Ok(Some(Event::Range(entry.line, generator.remaining())))
            }
            // BIND writes the time of a dump.
            "$DATE" => Ok(None),
            refused @ "$INCLUDE" => Err(Problem::Refused { directive: refused.into() }.into()),
            _ => Err(Problem::Directive { directive: name.into() }.into()),
        }
    }

    /// Returns the next record of the current `$GENERATE`, if any. An error ends the directive.
    fn generate(&mut self) -> Option<Event> {
        let mut generator = self.generator.take()?;
        let (entry, number) = (generator.entry, generator.advance()?);
        let event = generator.expand(number).map_err(Failure::from).and_then(|words| {
            let fields: Vec<_> = words.iter().map(Word::field).collect();
            let produced: usize = fields.iter().map(|field| field.text.len()).sum();
            let reread = self.at.saturating_sub(entry.at) / REREAD_DISCOUNT;
            self.generated += produced.max(reread).max(MAX_TEXT / MAX_RECORDS);
            if self.generated > MAX_TEXT {
                let message = format!(
                    "$GENERATE may produce at most {MAX_RECORDS} records and {MAX_TEXT} bytes per file"
                );
                return Err(Failure { problem: Problem::TooLarge, message });
            }
            let (owner, rest) = fields.split_first().ok_or(Problem::NoOwner)?;
            let name = read_name(owner.text, Some(self.origin.as_ref().ok_or(Problem::NoOrigin)?))?;
            self.record(entry, name, rest, Source { at: offset(entry), detail: number }, true)
        });
        self.generator = event.is_ok().then_some(generator);
        Some(event.unwrap_or_else(|failure| Event::Error(entry.line, failure)))
    }

    /// Reads a record that is written out. Returns `None` if it inherits a malformed owner, which has been reported.
    fn written(&mut self, entry: Entry, mut fields: &[Field<'_>]) -> Result<Option<Event>, Failure> {
        let origin = self.origin.as_ref().ok_or(Problem::NoOrigin)?;
        if !entry.is_indented
            && let Some((owner, rest)) = fields.split_first()
        {
            self.owner = Some(Err(()));
            let name = read_owner(*owner, owner_offset(entry), origin, self.apex.as_ref())?;
            if self.is_import {
                self.owner_origin = Some((offset(entry), origin.clone()));
            }
            if owner.text.contains('\u{a0}') {
                self.warn(entry, "no-break spaces do not separate fields; use ordinary spaces");
            } else if !owner.text.is_ascii() {
                let message =
                    "has non-ASCII characters, which stay raw octets; browsers look up its xn-- form";
                self.warn(entry, format!("the name '{}' {message}", excerpt(owner.text)));
            } else if owner.text == "\\052" || owner.text.starts_with("\\052.") {
                self.warn(
                    entry,
                    "\\052 is the digit 4 in a zone file; if this is a wildcard from Route 53, write *",
                );
            } else if owner.text.ends_with(".@") {
                self.warn(
                    entry,
                    "@ means the zone only if it stands alone; if this name is from GoDaddy, remove the final .@",
                );
            }
            self.ttls.enter(&name);
            (self.owner, fields) = (Some(Ok((name, owner_offset(entry)))), rest);
        }
        let Ok((name, detail)) = self.owner.clone().ok_or(Problem::NoOwner)? else { return Ok(None) };
        self.record(entry, name, fields, Source { at: offset(entry), detail }, false).map(Some)
    }

    fn record(
        &mut self,
        entry: Entry,
        name: Name,
        fields: &[Field<'_>],
        source: Source,
        is_generated: bool,
    ) -> Result<Event, Failure> {
        let head = read_head(fields)?;
        let own = head.ttl.map(|seconds| self.ttl(entry, seconds)).transpose()?;
        if self.is_import && is_skipped(&head) {
            self.ttls.resolve(own, None);
            if head.rtype == RecordType::DNSKEY {
                return Ok(Event::Key(entry.line, name, key_fields(&head)));
            }
            return Ok(match signer_tag(&head) {
                Some(tag) => Event::Signature(entry.line, head.rtype, tag),
                None => Event::Skipped(entry.line, head.rtype),
            });
        }
        let (data, was_split) = read_data(&head, self.origin.as_ref())?;
        if was_split {
            self.warn(
                entry,
                format!("a {} string is longer than 255 octets and was split into several", head.rtype),
            );
        }
        let minimum = if let RData::Soa(soa) = &data { Some(Ttl::from_wire(soa.minimum)) } else { None };
        let mut ttl = self.ttls.resolve(own, minimum);
        if self.is_import {
            let invalid =
                |rule: String| Failure { problem: Problem::NoType, message: invalid_data(&head, &rule) };
            data.check_loadable().map_err(invalid)?;
            if let Some(alone) = ttl {
                let shared = match is_generated {
                    true => self.ttls.pending(&name, head.rtype).unwrap_or(alone),
                    false => self.ttls.join(&data, alone),
                };
                if shared != alone {
                    self.warn(entry, mixed_ttls(&name, head.rtype, alone, shared));
                }
                ttl = Some(shared);
            }
        }
        Ok(Event::Record(ZoneRecord { line: entry.line, name, ttl, data }, source))
    }

    /// An import treats a TTL with the top bit set as 0 (RFC 2181 section 8).
    fn ttl(&mut self, entry: Entry, seconds: u32) -> Result<Ttl, Problem> {
        Ttl::try_from(seconds).or_else(|_| {
            self.warn(entry, format!("TTL {seconds} is above the maximum of {} and becomes 0", Ttl::MAX));
            if self.is_import { Ok(Ttl::ZERO) } else { Err(Problem::Ttl) }
        })
    }

    fn warn(&mut self, entry: Entry, message: impl Into<String>) {
        self.warnings.add(Some(entry.line), message);
    }
}

/// The warning for a record whose TTL is replaced by that of its recordset.
pub(super) fn mixed_ttls(name: &Name, rtype: RecordType, own: Ttl, shared: Ttl) -> String {
    format!("TTL {own} becomes {shared}, because all {rtype} records of {name} share one TTL")
}

fn is_skipped(head: &Head<'_, '_>) -> bool {
    head.rtype.is_signing_data() || head.rtype == TSIG || head.rtype == WINS && !is_generic(head)
}

/// True for data in the form `\# length hex` (RFC 3597), which the export of a secondary zone has for its signatures.
fn is_generic(head: &Head<'_, '_>) -> bool {
    head.values.first().is_some_and(|first| first.text == "\\#")
}

/// The fields of a DNSKEY record in the presentation format, even if it is written in the generic form.
fn key_fields(head: &Head<'_, '_>) -> Vec<String> {
    if is_generic(head)
        && let Ok(data) = RData::from_fields(head.rtype, head.values, None)
    {
        return data.to_string().split_whitespace().map(str::to_owned).collect();
    }
    head.values.iter().map(|field| field.text.to_owned()).collect()
}

/// The key tag of an RRSIG record. It is the seventh field, and follows 16 octets (RFC 4034, section 3).
fn signer_tag(head: &Head<'_, '_>) -> Option<u16> {
    if head.rtype.mnemonic() != Some("RRSIG") {
        return None;
    }
    if !is_generic(head) {
        return head.values.get(6)?.text.parse().ok();
    }
    let wire = RData::from_fields(head.rtype, head.values, None).ok()?.to_wire();
    Some(u16::from_be_bytes([*wire.get(16)?, *wire.get(17)?]))
}

/// Imports are limited to less than 4 GiB, so offsets fit.
fn offset(entry: Entry) -> u32 {
    u32::try_from(entry.at).unwrap_or(u32::MAX)
}

fn owner_offset(entry: Entry) -> u32 {
    u32::try_from(entry.first).unwrap_or(u32::MAX)
}

fn read_owner(field: Field<'_>, at: u32, origin: &Name, apex: Option<&(u32, Name)>) -> Result<Name, Failure> {
    match apex {
        Some((owner, zone)) if *owner == at => Ok(zone.clone()),
        _ if field.quoted => read_name(&field.text.replace(' ', "\\032"), Some(origin)),
        _ => read_name(field.text, Some(origin)),
    }
}

/// The fields of the entry at a byte offset.
fn fields_at(text: &str, at: u32) -> Option<(Entry, Vec<Field<'_>>)> {
    let mut fields = Vec::new();
    let entry = Lexer::at(text, usize::try_from(at).ok()?, 1).next_entry(&mut fields).ok()??;
    Some((entry, fields))
}

/// The text of a record's trailing comment.
pub(super) fn comment_of(text: &str, source: Source) -> Option<&str> {
    let (start, end) = fields_at(text, source.at)?.0.comment?;
    text.get(start..end)
}

/// Reads the owner and data of a record again. `origin_at` gives the origin at a byte offset.
pub(super) fn reread<'o>(
    text: &str,
    source: Source,
    origin_at: impl Fn(u32) -> Option<&'o Name>,
    apex: Option<&(u32, Name)>,
) -> Option<(Name, RData)> {
    let ((entry, fields), origin) = (fields_at(text, source.at)?, origin_at(source.at)?);
    let data = |fields: &[Field<'_>]| Some(read_data(&read_head(fields).ok()?, Some(origin)).ok()?.0);
    let (first, rest) = fields.split_first()?;
    if !first.quoted && first.text.starts_with('$') {
        let words = Generator::read(entry, rest).ok()?.expand(source.detail).ok()?;
        let fields: Vec<_> = words.iter().map(Word::field).collect();
        let (first, rest) = fields.split_first()?;
        return Some((read_name(first.text, Some(origin)).ok()?, data(rest)?));
    }
    let (owner, rest) = match entry.is_indented {
        true => (Lexer::at(text, usize::try_from(source.detail).ok()?, 1).first_field()?, fields.as_slice()),
        false => (*first, rest),
    };
    Some((read_owner(owner, source.detail, origin_at(source.detail)?, apex).ok()?, data(rest)?))
}
