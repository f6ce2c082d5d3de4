//! Reads a row's cells, whose roles are known, as the four fields of a record.
//!
//! Invariant: a row in doubt still has its fields, as far as they are known, so that the user can correct them.

use super::cells::{self, is_among, is_blank};
use super::columns::Columns;
use super::ignored::{self, Mark, Objection};
use super::titles::Column;
use super::words;
use crate::dns::record_type::RecordType;
use crate::dns::zonefile::excerpt;

const TYPOGRAPHIC_QUOTES: [(char, char); 3] =
    [('\u{201c}', '\u{201d}'), ('\u{201e}', '\u{201c}'), ('\u{ab}', '\u{bb}')];

/// A record's parts as they are written, with any placeholders for the zone.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Fields {
    /// Empty for the zone itself.
    pub name: String,
    pub kind: String,
    /// Empty if there is none.
    pub ttl: String,
    /// It starts with any priority, weight and port.
    pub value: String,
}

/// What a table has in one row.
#[derive(Default)]
pub(super) struct Found {
    pub(super) fields: Fields,
    /// The first reason why the fields may be wrong.
    pub(super) doubt: Option<String>,
    pub(super) notes: Vec<String>,
    pub(super) warnings: Vec<String>,
    /// The table has no names, and the row is taken to be for the zone itself.
    pub(super) assumes_apex: bool,
    /// The ignored cell that says `Current`.
    pub(super) current: Option<String>,
    /// An ignored cell says `New` or `Add`.
    pub(super) is_new: bool,
    /// An ignored cell says `Delete`, which no other choice of columns changes.
    pub(super) is_unwanted: bool,
}

impl Fields {
    /// Splits a line that cannot be read at its type, as a start for the user's correction.
    pub(super) fn roughly(line: &str) -> Self {
        let words = Vec::from_iter(line.split_whitespace());
        let mut head = words.iter().take(words::MAX_HEAD_WORDS);
        let at = head.position(|word| RecordType::from_uppercase(word).is_some());
        let (name, kind, ttl, value) = match at.and_then(|at| words.split_at_checked(at)) {
            Some(([], [kind, name, value @ ..])) if !value.is_empty() => (*name, *kind, "", value),
            Some((head, [kind, value @ ..])) => {
                let ttl = head.iter().skip(1).copied().find(|word| cells::ttl(word).is_some());
                (head.first().copied().unwrap_or_default(), *kind, ttl.unwrap_or_default(), value)
            }
            _ => ("", "", "", words.as_slice()),
        };
        Self { name: name.into(), kind: kind.into(), ttl: ttl.into(), value: value.join(" ") }
    }
}

impl Found {
    /// Reads a row of a table in the zone `domain`.
    pub(super) fn in_row(columns: &Columns, row: &[String], domain: &str) -> Self {
        let mut found = Self { doubt: columns.doubt.clone(), ..Self::default() };
        let mut cell = |role: Column| found.content(role, columns.position(role).and_then(|at| row.get(at)));
        let [name, zone, kind, ttl, value] =
            [Column::Name, Column::Domain, Column::Type, Column::Ttl, Column::Value].map(&mut cell);
        let mut numbers = Vec::from([Column::Priority, Column::Weight, Column::Port].map(&mut cell));
        let mut service = Vec::from([Column::Service, Column::Protocol].map(&mut cell));
        let [flags, tag] = [Column::Flags, Column::Tag].map(&mut cell);
        numbers.retain(|number| !number.is_empty());
        service.retain(|label| !label.is_empty());
        if value.is_empty() {
            found.doubt("the row has no value".into());
        }
        let name = if words::describes_apex(&name) { "@".into() } else { name };
        let ttl_title = columns.position(Column::Ttl).and_then(|at| columns.titles.get(at));
        let ttl = cells::with_unit_of(ttl_title.map_or("", String::as_str), ttl);
        found.fields = Fields { name, kind, ttl, value };
        found.add_numbers(numbers);
        if columns.position(Column::Type).is_none() {
            found.infer_type(if tag.is_empty() { columns.named_type } else { Some(RecordType::Caa) });
        }
        found.add_flags_and_tag(&flags, &tag);
        if columns.position(Column::Name).is_none() {
            found.infer_name(service.join(".").contains('.'));
        }
        found.check_zone(&zone, domain);
        found.add_service(&service);
        found.check_ignored(columns, row, domain);
        found
    }

    fn check_ignored(&mut self, columns: &Columns, row: &[String], domain: &str) {
        for (at, ((role, title), cell)) in columns.roles.iter().zip(&columns.titles).zip(row).enumerate() {
            if !role.is_ignored() || is_blank(cell) || columns.buttons == Some(at) {
                continue;
            }
            match ignored::mark(cell) {
                Some(Mark::Current) => self.current = Some(cell.clone()),
                Some(Mark::Wanted) => self.is_new = true,
                _ => {}
            }
            match ignored::check(*role, title, cell, self.kind(), &self.fields.value, domain) {
                Some(Objection::Refusal(why)) => self.doubt(why),
                Some(Objection::Removal(why)) => {
                    self.is_unwanted = true;
                    self.doubt(why);
                }
                Some(Objection::Warning(why)) => self.warnings.push(why),
                None => {}
            }
        }
    }

    pub(super) fn doubt(&mut self, why: String) {
        self.doubt.get_or_insert(why);
    }

    fn kind(&self) -> Option<RecordType> {
        cells::kind(&self.fields.kind)
    }

    /// A cell's text, without the explanations below it.
    fn content(&mut self, role: Column, cell: Option<&String>) -> String {
        let cell = cell.map_or("", String::as_str);
        let mut lines = cells::lines(cell);
        let first = lines.next().unwrap_or_default();
        let more = Vec::from_iter(lines);
        if !more.iter().all(|line| words::is_explanation(line)) {
            let advice = "join them if they are one, or give each its own row";
            self.doubt(format!("the {} has several lines; {advice}", role.noun()));
            return cell.into();
        }
        if let Some(line) = more.first() {
            self.notes.push(format!("'{}' below the {} is ignored", excerpt(line), role.noun()));
        }
        // A text of plain words may end so.
        if first.ends_with("Copy") && (role != Column::Value || words::has_data(first)) {
            self.doubt(format!("the {} ends in Copy, which may be the label of a button", role.noun()));
        }
        let mut quotes = TYPOGRAPHIC_QUOTES.iter();
        if let Some(inner) = quotes.find_map(|(open, close)| first.strip_prefix(*open)?.strip_suffix(*close))
            && !TYPOGRAPHIC_QUOTES.iter().any(|(open, _)| inner.contains(*open))
        {
            self.notes.push(format!("the quotes around the {} are ignored", role.noun()));
            return inner.trim().into();
        }
        if is_blank(first) { String::new() } else { first.into() }
    }

    fn add_numbers(&mut self, mut parts: Vec<String>) {
        let kind = self.kind();
        if let Some(kind) = kind.filter(|kind| !cells::has_priority(*kind)) {
            // Some exports have a 0 in every row.
            if let Some(number) = parts.iter().find(|number| *number != "0") {
                self.doubt(format!(
                    "{kind} has no priority, weight or port, but the row has '{}'",
                    excerpt(number)
                ));
            }
            return;
        }
        let value = std::mem::take(&mut self.fields.value);
        let words = Vec::from_iter(value.split([' ', ',', ':', '(', ')']).filter(|word| !word.is_empty()));
        match words.as_slice() {
            [target, label, number] if Column::titled(label) == Column::Priority => {
                parts.push(format!("{number} {target}"));
            }
            _ => parts.push(value.clone()),
        }
        self.fields.value = parts.join(" ");
    }

    fn add_flags_and_tag(&mut self, flags: &str, tag: &str) {
        // Some exports have a 0 in every row.
        if tag.is_empty() && matches!(flags, "" | "0") {
            return;
        }
        if let Some(kind) = self.kind().filter(|kind| *kind != RecordType::Caa) {
            return self.doubt(format!("{kind} has no flags or tag; leave those cells empty"));
        }
        if flags.is_empty() || tag.is_empty() {
            self.doubt(
                "the row lacks its flags or its tag; write the value as in 0 issue \"ca.example\"".into(),
            );
        }
        let value = &self.fields.value;
        let quote = if value.contains('"') { "" } else { "\"" };
        self.fields.value = format!("{flags} {tag} {quote}{value}{quote}").trim_start().to_owned();
    }

    fn infer_type(&mut self, named: Option<RecordType>) {
        let Fields { name, value, .. } = &self.fields;
        let by_value = words::type_of(value);
        // HTTPS and SVCB look like MX, and the name of a key has either the key or a CNAME.
        let is_like_mx = |kind: &RecordType| by_value == Some(RecordType::Mx) && cells::has_priority(*kind);
        let is_key_alias = name.contains("._domainkey") && value.contains('.') && !value.contains(' ');
        match named.filter(is_like_mx).or(by_value).or(named).or(is_key_alias.then_some(RecordType::Cname)) {
            Some(kind) => {
                self.fields.kind = kind.to_string();
                self.notes.push(format!("no type is given, so the record is read as {kind}"));
            }
            None => self.doubt("no type is given, and the value fits several; add the type".into()),
        }
    }

    /// Instructions omit the name only for the mail servers and the services of the domain itself.
    fn infer_name(&mut self, has_service_and_protocol: bool) {
        if self.kind() == Some(RecordType::Mx) {
            self.fields.name = "@".into();
            self.assumes_apex = true;
            self.notes.push("no name is given, so the record is for the zone itself".into());
        } else if !has_service_and_protocol {
            self.doubt("no name is given; add it, or @ for the zone itself".into());
        }
    }

    /// A relative name belongs to the domain in its row.
    fn check_zone(&mut self, zone: &str, domain: &str) {
        let name = &self.fields.name;
        let is_whole = name.ends_with('.') || words::is_in(name, domain);
        if !is_whole && !is_among(zone.trim_end_matches('.'), &["", "{zone}", domain]) {
            self.doubt(format!(
                "the row is for {}, which is not this zone; write the whole name",
                excerpt(zone)
            ));
        }
    }

    fn add_service(&mut self, service: &[String]) {
        if service.is_empty() {
            return;
        }
        if let Some(kind) = self.kind().filter(|kind| *kind != RecordType::Srv) {
            return self.doubt(format!("{kind} has no service or protocol; leave those cells empty"));
        }
        let mut labels =
            Vec::from_iter(service.iter().map(|label| format!("_{}", label.trim_start_matches('_'))));
        if service.len() > 1 && self.fields.name.starts_with('_') {
            self.doubt("the name repeats the service or the protocol; give them only once".into());
        }
        if !matches!(self.fields.name.as_str(), "" | "@") {
            labels.push(self.fields.name.clone());
        }
        self.fields.name = labels.join(".");
    }
}
