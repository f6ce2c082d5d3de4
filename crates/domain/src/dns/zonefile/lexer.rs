//! Splits a zone file into entries and fields.
//!
//! Invariants: an entry is one line unless parentheses continue it; comments and blank lines are skipped; escapes are
//! left intact; a line ends with LF, CRLF or CR; an entry is abandoned as soon as it is too long to be a record.

use super::error::{Problem, ZoneFileError};
use crate::dns::rdata::Field;

/// Maximum characters in the fields of an entry: 65535 octets, each written as `\DDD`, and room for the rest.
const MAX_ENTRY: usize = 4 * 65_535 + 4096;
/// Maximum fields of an entry: one per octet, and the fields before the data.
const MAX_FIELDS: usize = 65_535 + 8;

/// Starts a line that other programs skip as a comment, and that holds an ALIAS record.
pub const ALIAS_COMMENT: &str = "; ordain-alias: ";

/// The start of an entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Entry {
    /// The byte offset of its first line.
    pub(super) at: usize,
    /// The byte offset of its first field.
    pub(super) first: usize,
    pub(super) line: u32,
    /// True if the line starts with whitespace and therefore omits its owner.
    pub(super) is_indented: bool,
    /// The byte offsets of the semicolon and the end of the comment that follows the whole entry.
    pub(super) comment: Option<(usize, usize)>,
}

#[derive(Debug)]
pub(super) struct Lexer<'a> {
    text: &'a str,
    at: usize,
    line: u32,
    /// The number of open parentheses.
    depth: usize,
    seen_comment: bool,
    /// The text is a whole file, so [`ALIAS_COMMENT`] starts an entry.
    is_file: bool,
}

/// Splits the data of one record into fields. Returns `None` if it is malformed, or has a comment or a second entry,
/// which would be ignored.
pub(crate) fn split_record(text: &str) -> Option<Vec<Field<'_>>> {
    let (mut lexer, mut fields) = (Lexer::at(text, 0, 1), Vec::new());
    lexer.next_entry(&mut fields).ok()?;
    (lexer.next_entry(&mut Vec::new()).ok()?.is_none() && !lexer.seen_comment).then_some(fields)
}

impl<'a> Lexer<'a> {
    /// Resumes at a byte offset where an entry begins.
    pub(super) const fn at(text: &'a str, at: usize, line: u32) -> Self {
        Self { text, at, line, depth: 0, seen_comment: false, is_file: false }
    }

    /// Like [`Self::at`], in a whole file.
    pub(super) const fn in_file(text: &'a str, at: usize, line: u32) -> Self {
        Self { is_file: true, ..Self::at(text, at, line) }
    }

    /// Returns the current byte offset and line number.
    pub(super) const fn position(&self) -> (usize, u32) {
        (self.at, self.line)
    }

    /// Reads the next entry into `fields`. Returns `None` at the end of the input.
    pub(super) fn next_entry(&mut self, fields: &mut Vec<Field<'a>>) -> Result<Option<Entry>, ZoneFileError> {
        fields.clear();
        let (mut entry, mut room) = (self.start(), MAX_ENTRY);
        while let Some(octet) = self.peek() {
            match octet {
                b'\n' | b'\r' => {
                    self.end_line();
                    if self.depth > 0 {
                        continue;
                    }
                    if !fields.is_empty() {
                        return Ok(Some(entry));
                    }
                    entry = self.start();
                }
                b' ' | b'\t' => self.at += 1,
                b';' if self.is_file && self.at == entry.at && self.is_at_alias() => {
                    self.at += ALIAS_COMMENT.len();
                    entry = self.start();
                }
                b';' => {
                    let start = self.at;
                    self.seen_comment = true;
                    self.skip_line();
                    entry.comment = (self.depth == 0).then_some((start, self.at));
                }
                b'(' => (self.depth, self.at) = (self.depth + 1, self.at + 1),
                b')' if self.depth == 0 => return Err(self.fail(Problem::Parenthesis)),
                b')' => (self.depth, self.at) = (self.depth - 1, self.at + 1),
                _ => {
                    if fields.is_empty() {
                        (entry.first, entry.line) = (self.at, self.line);
                    }
                    let field = if octet == b'"' { self.quoted(room)? } else { self.word(room)? };
                    room = room.saturating_sub(field.text.len());
                    fields.push(field);
                    if fields.len() > MAX_FIELDS {
                        return Err(ZoneFileError { line: entry.line, problem: Problem::TooLarge });
                    }
                }
            }
        }
        if self.depth > 0 {
            return Err(ZoneFileError { line: entry.line, problem: Problem::Parenthesis });
        }
        Ok((!fields.is_empty()).then_some(entry))
    }

    /// Reads only the field at [`Entry::first`]. Many records may inherit their owner from one long entry.
    pub(super) fn first_field(mut self) -> Option<Field<'a>> {
        match self.peek()? {
            b'"' => self.quoted(MAX_ENTRY).ok(),
            _ => self.word(MAX_ENTRY).ok(),
        }
    }

    /// After an error, skips the rest of its line and any lines up to the closing parenthesis.
    pub(super) fn recover(&mut self) {
        if self.depth > 0 {
            let rest = self.text.get(self.at..).unwrap_or_default();
            let end = self.at + rest.find(')').unwrap_or(rest.len());
            self.skip_line();
            while self.at < end {
                self.end_line();
                self.skip_line();
            }
        }
        self.skip_line();
        self.depth = 0;
    }

    fn start(&self) -> Entry {
        Entry {
            at: self.at,
            first: self.at,
            line: self.line,
            is_indented: matches!(self.peek(), Some(b' ' | b'\t')),
            comment: None,
        }
    }

    fn is_at_alias(&self) -> bool {
        self.text.get(self.at..).is_some_and(|rest| rest.starts_with(ALIAS_COMMENT))
    }

    fn peek(&self) -> Option<u8> {
        self.text.as_bytes().get(self.at).copied()
    }

    const fn fail(&self, problem: Problem) -> ZoneFileError {
        ZoneFileError { line: self.line, problem }
    }

    /// Consumes the line break at the current position. CRs before an LF belong to it.
    fn end_line(&mut self) {
        let is_return = self.peek() == Some(b'\r');
        self.at += 1;
        if is_return {
            let rest = self.text.as_bytes().get(self.at..).unwrap_or_default();
            self.at +=
                [&b"\n"[..], b"\r\n"].iter().find(|end| rest.starts_with(end)).map_or(0, |end| end.len());
        }
        self.line = self.line.saturating_add(1);
    }

    fn skip_line(&mut self) {
        while self.peek().is_some_and(|octet| octet != b'\n' && octet != b'\r') {
            self.at += 1;
        }
    }

    /// Reads an unquoted field, which ends at whitespace, a quote or a special character.
    fn word(&mut self, room: usize) -> Result<Field<'a>, ZoneFileError> {
        let start = self.at;
        self.scan(false, room)?;
        Ok(Field { text: self.text.get(start..self.at).unwrap_or_default(), quoted: false })
    }

    /// Reads a quoted field, which must close on the same line unless the line break is escaped.
    fn quoted(&mut self, room: usize) -> Result<Field<'a>, ZoneFileError> {
        self.at += 1;
        let start = self.at;
        self.scan(true, room)?;
        if self.peek() != Some(b'"') {
            return Err(self.fail(Problem::Quote));
        }
        let text = self.text.get(start..self.at).unwrap_or_default();
        self.at += 1;
        Ok(Field { text, quoted: true })
    }

    /// Advances to the end of a field of at most `room` characters.
    fn scan(&mut self, is_quoted: bool, room: usize) -> Result<(), ZoneFileError> {
        let limit = self.at + room;
        while let Some(octet) = self.peek() {
            match octet {
                b'"' | b'\n' => break,
                b' ' | b'\t' | b'\r' | b';' | b'(' | b')' if !is_quoted => break,
                _ if self.at >= limit => return Err(self.fail(Problem::TooLarge)),
                _ => self.at += 1,
            }
            if octet == b'\\' {
                match self.peek() {
                    Some(b'\n') if is_quoted => self.end_line(),
                    None | Some(b'\n' | b'\r') => return Err(self.fail(Problem::Escape)),
                    Some(_) => self.at += 1,
                }
            }
        }
        Ok(())
    }
}
