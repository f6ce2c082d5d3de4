//! Joins a zone file and those that it includes into one text, as a client does before it sends the file.
//!
//! Invariants:
//! - The text has the records that BIND reads: after an `$INCLUDE`, the origin and the last owner are as before it.
//! - Each line of the text can be traced to its file.
//! - Syntax errors stay in the text, for the import to report.

use std::path::{Path, PathBuf};

use super::entry::read_head;
use super::error::Problem;
use super::lexer::Lexer;
use crate::dns::name::Name;
use crate::dns::rdata::{Field, complete_name};
use crate::dns::record_type::RecordType;

const MAX_DEPTH: usize = 16;
/// Files that include each other twice would otherwise multiply.
const MAX_FILES: usize = 10_000;
/// The size of the largest import that a server accepts by default.
const MAX_INCLUDED_BYTES: usize = 128 << 20;

/// Given the name in an `$INCLUDE` and the file that has it, returns the path and the text of the included file.
type Read<'a> = dyn FnMut(&str, &Path) -> Result<(PathBuf, String), String> + 'a;

/// The text of a zone file with its included files.
#[derive(Debug, Default)]
pub struct Joined {
    text: String,
    lines: u32,
    /// The zone file, and then each included one.
    files: Vec<PathBuf>,
    spans: Vec<Span>,
    included_bytes: usize,
    /// The number of `$ORIGIN` lines that the files have.
    origin_lines: usize,
    has_soa: bool,
    has_records: bool,
}

/// Consecutive lines of the text.
#[derive(Debug)]
struct Span {
    start: u32,
    /// The index of their file and their first line there. `None` for a line that was added.
    source: Option<(usize, u32)>,
}

/// What a record's names depend on.
#[derive(Debug, Clone, PartialEq)]
struct State {
    origin: Option<Name>,
    owner: Option<Name>,
}

impl Joined {
    /// `zone` is the zone's name, if it is known.
    ///
    /// # Errors
    /// Fails with the file, the line and the cause if an `$INCLUDE` cannot be followed.
    pub fn new(path: &Path, text: &str, zone: Option<&Name>, read: &mut Read<'_>) -> Result<Self, String> {
        let (mut joined, mut state) = (Self::default(), State { origin: zone.cloned(), owner: None });
        joined.add_file(path, text, &mut state, &mut Vec::new(), read)?;
        Ok(joined)
    }

    /// The part of a zone file that may name its zone: all of it if it has an SOA record, and otherwise the directives
    /// before its first record or `$INCLUDE`. A later `$ORIGIN` is only for a part of the zone.
    #[must_use]
    pub fn naming_part(text: &str) -> &str {
        let (mut lexer, mut fields, mut end) = (Lexer::in_file(text, 0, 1), Vec::new(), None);
        loop {
            let entry = match lexer.next_entry(&mut fields) {
                Ok(Some(entry)) => entry,
                Ok(None) => return text.get(..end.unwrap_or(text.len())).unwrap_or(text),
                // The import reports the error, with the name that it finds.
                Err(_) => return text,
            };
            let head = fields.get(usize::from(!entry.is_indented)..).and_then(|rest| read_head(rest).ok());
            let is = |name: &&str| fields.first().is_some_and(|first| first.text.eq_ignore_ascii_case(name));
            if head.is_some_and(|head| head.rtype == RecordType::Soa) && !is(&"$INCLUDE") {
                return text;
            } else if !["$ORIGIN", "$TTL"].iter().any(is) {
                end = end.or(Some(entry.at));
            }
        }
    }

    #[must_use]
    pub fn text(&self) -> &str {
        &self.text
    }

    /// The files that were included.
    #[must_use]
    pub fn included(&self) -> &[PathBuf] {
        self.files.get(1..).unwrap_or_default()
    }

    #[must_use]
    pub const fn has_soa(&self) -> bool {
        self.has_soa
    }

    /// Gives a text that has records, but no SOA record, the one that a new zone would get. Returns whether it did.
    pub fn add_missing_soa(&mut self, zone: &Name) -> bool {
        let is_missing = self.has_records && !self.has_soa;
        if is_missing {
            self.add_line(&format!("{zone} 3600 IN SOA {zone} hostmaster.{zone} 1 3600 600 86400 3600"));
            self.has_soa = true;
        }
        is_missing
    }

    /// Where a line of the text is from: the included file, if it is from one, and the line there. `None` if it was added.
    #[must_use]
    pub fn source(&self, line: u32) -> Option<(Option<&Path>, u32)> {
        let span = self.spans.get(self.spans.partition_point(|span| span.start <= line).checked_sub(1)?)?;
        let (file, first) = span.source?;
        Some((self.files.get(file).filter(|_| file > 0).map(PathBuf::as_path), first + (line - span.start)))
    }

    fn add_line(&mut self, line: &str) {
        self.spans.push(Span { start: self.lines + 1, source: None });
        self.text.extend([line, "\n"]);
        self.lines += 1;
    }

    /// `open` has the files that are being read.
    fn add_file(
        &mut self,
        path: &Path,
        text: &str,
        state: &mut State,
        open: &mut Vec<PathBuf>,
        read: &mut Read<'_>,
    ) -> Result<(), String> {
        let file = self.files.len();
        self.files.push(path.to_owned());
        open.push(path.to_owned());
        let (mut lexer, mut fields) = (Lexer::in_file(text, 0, 1), Vec::new());
        // The text before `copied` is done, and the open span starts at `first_line`. The first record of an included
        // file may follow another include too.
        let (mut copied, mut first_line, mut follows_include) = (0, 1, file > 0);
        self.spans.push(Span { start: self.lines + 1, source: Some((file, first_line)) });
        loop {
            let entry = match lexer.next_entry(&mut fields) {
                Ok(Some(entry)) => entry,
                Err(error) if error.problem != Problem::TooLarge => {
                    lexer.recover();
                    continue;
                }
                _ => break,
            };
            let is = |field: &Field<'_>, directive: &str| {
                !field.quoted && field.text.eq_ignore_ascii_case(directive)
            };
            match fields.as_slice() {
                [first, value] if is(first, "$ORIGIN") => {
                    state.origin = new_origin(value.text, state.origin.as_ref());
                    self.origin_lines += 1;
                }
                [first, values @ ..] if is(first, "$INCLUDE") => {
                    self.text.push_str(text.get(copied..entry.at).unwrap_or_default());
                    self.lines += entry.line - first_line;
                    let place = || format!("line {} of {}", entry.line, path.display());
                    self.include(values, state, open, read)
                        .map_err(|cause| format!("{}: {cause}", place()))?;
                    ((copied, first_line), follows_include) = (lexer.position(), true);
                    self.spans.push(Span { start: self.lines + 1, source: Some((file, first_line)) });
                }
                [first, ..] if first.text.starts_with('$') => self.has_records |= is(first, "$GENERATE"),
                [first, rest @ ..] => {
                    let owner = state.owner.as_ref().filter(|_| entry.is_indented && follows_include);
                    if let Some(owner) = owner {
                        self.text.extend([text.get(copied..entry.at).unwrap_or_default(), owner.as_str()]);
                        copied = entry.at;
                    } else if !entry.is_indented {
                        state.owner = complete_name(first.text, state.origin.as_ref()).ok();
                    }
                    let kind =
                        read_head(if entry.is_indented { &fields } else { rest }).ok().map(|head| head.rtype);
                    self.has_soa |= kind == Some(RecordType::Soa);
                    (self.has_records, follows_include) = (self.has_records || kind.is_some(), false);
                }
                [] => {}
            }
        }
        let rest = text.get(copied..).unwrap_or_default();
        self.text.push_str(rest);
        self.lines += lexer.position().1 - first_line;
        if !rest.is_empty() && !rest.ends_with(['\n', '\r']) {
            self.text.push('\n');
            self.lines += 1;
        }
        open.pop();
        Ok(())
    }

    fn include(
        &mut self,
        values: &[Field<'_>],
        state: &State,
        open: &mut Vec<PathBuf>,
        read: &mut Read<'_>,
    ) -> Result<(), String> {
        let (name, origin) = match values {
            [name] => (name, None),
            [name, origin] => (name, Some(origin.text)),
            _ => return Err(String::from("expected $INCLUDE <file> [<origin>]")),
        };
        let (path, text) = read(name.text, open.last().map_or(Path::new(""), PathBuf::as_path))?;
        self.included_bytes += text.len();
        if open.contains(&path) || open.len() > MAX_DEPTH {
            return Err(format!(
                "{} includes itself, or is more than {MAX_DEPTH} levels deep",
                path.display()
            ));
        } else if self.files.len() > MAX_FILES || self.included_bytes > MAX_INCLUDED_BYTES {
            return Err(format!("more than {MAX_FILES} files, or more than 128 MiB, are included"));
        }
        let unnamed = || {
            String::from("the origin at this $INCLUDE is not known; name the zone, or add $ORIGIN above it")
        };
        let (mut inner, origin_lines) = (state.clone(), self.origin_lines);
        if let Some(text) = origin {
            let origin = complete_name(text, Some(state.origin.as_ref().ok_or_else(unnamed)?));
            let origin =
                origin.map_err(|error| format!("the origin of $INCLUDE is no valid name: {error}"))?;
            self.add_line(&format!("$ORIGIN {origin}"));
            inner.origin = Some(origin);
        }
        self.add_file(&path, &text, &mut inner, open, read)?;
        if origin.is_some() || self.origin_lines > origin_lines {
            self.add_line(&format!("$ORIGIN {}", state.origin.as_ref().ok_or_else(unnamed)?));
        }
        Ok(())
    }
}

/// An import takes the zone's own name as absolute even without its final dot.
fn new_origin(text: &str, origin: Option<&Name>) -> Option<Name> {
    let absolute = complete_name(text, Some(&Name::root())).ok();
    if origin.is_none() || absolute.as_ref() == origin { absolute } else { complete_name(text, origin).ok() }
}

#[cfg(test)]
mod tests {
    use super::super::parse;
    use super::*;

    fn join(main: &str) -> Result<Joined, String> {
        let mut read = |name: &str, _: &Path| {
            let text = match name {
                "hosts" => "a A 192.0.2.1\r\n$ORIGIN deep\r\nb A 192.0.2.2",
                "nested" => "\n$include \"hosts\" lab\n",
                "ownerless" => " MX 10 mail\n$ORIGIN z.example\n",
                "ttl" => "$TTL 1\n",
                "huge" => return Ok((PathBuf::from(name), " ".repeat(128 << 20))),
                "loop" => "$INCLUDE loop\n",
                _ => return Err(format!("no {name}")),
            };
            Ok((PathBuf::from(name), text.to_owned()))
        };
        Joined::new(Path::new("main"), main, Some(&Name::parse("z.example.").unwrap()), &mut read)
    }

    #[test]
    fn origin_and_owner_return_after_an_include_and_lines_keep_their_source() {
        let joined =
            join("$ORIGIN z.example.\nwww 1 A 192.0.2.9\n$INCLUDE nested ; why\n  TXT t\nlast A 192.0.2.8")
                .unwrap();
        let records = parse(joined.text(), None).unwrap().records;
        let found = records.iter().map(|record| {
            let (file, line) = joined.source(record.line).unwrap();
            format!("{} {}:{line}", record.name, file.unwrap_or(Path::new("")).display())
        });
        let expected = [
            "www.z.example. :2",
            "a.lab.z.example. hosts:1",
            "b.deep.lab.z.example. hosts:3",
            "www.z.example. :4",
            "last.z.example. :5",
        ];
        assert_eq!(found.collect::<Vec<_>>(), expected);
    }

    #[test]
    fn one_include_passes_nothing_on_to_the_next() {
        let main = "$ORIGIN z.example.\n@ 1 TXT t\n$INCLUDE hosts\n$INCLUDE ownerless\nwww TXT t";
        let records = parse(join(main).unwrap().text(), None).unwrap().records;
        let owners = Vec::from_iter(records.iter().skip(3).map(|record| record.name.as_str()));
        assert_eq!(owners, ["z.example.", "www.z.example."]);
    }

    #[test]
    fn origin_after_a_record_or_an_include_names_no_zone() {
        let with_soa = "$INCLUDE ttl\n$ORIGIN a.example.\n@ SOA a b 1 1 1 1 1";
        for (text, expected) in [
            ("$TTL 1\n$INCLUDE soa\n$ORIGIN lab.a.example.\n", "$TTL 1\n"),
            ("$ORIGIN a.example.\nwww A 192.0.2.1\n$ORIGIN lab\n", "$ORIGIN a.example.\n"),
            (with_soa, with_soa),
        ] {
            assert_eq!(Joined::naming_part(text), expected);
        }
    }

    #[test]
    fn include_that_keeps_the_origin_adds_no_line() {
        assert_eq!(join("$INCLUDE ttl\n$ORIGIN z.example\n").unwrap().text(), "$TTL 1\n$ORIGIN z.example\n");
    }

    #[test]
    fn errors_name_the_file_and_the_line() {
        assert_eq!(join("\n$INCLUDE other").unwrap_err(), "line 2 of main: no other");
        assert!(join("$INCLUDE loop").unwrap_err().contains("line 1 of loop: loop includes itself"));
        let too_much = join("$INCLUDE ttl\n$INCLUDE huge").err().unwrap();
        assert_eq!(too_much, "line 2 of main: more than 10000 files, or more than 128 MiB, are included");
        assert!(join("$INCLUDE").unwrap_err().contains("expected $INCLUDE <file>"));
    }

    #[test]
    fn only_a_file_with_records_gets_an_soa_record() {
        let zone = Name::parse("z.example.").unwrap();
        for (text, expected) in
            [("www A 192.0.2.1", true), ("; Transfer failed.", false), ("@ SOA a b 1 1 1 1 1", false)]
        {
            assert_eq!(join(text).unwrap().add_missing_soa(&zone), expected, "{text}");
        }
    }
}
