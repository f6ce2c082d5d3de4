//! Goes through a snippet's lines, and decides for each whether it starts a table, a record, a directive or prose.

mod choice;
mod directives;

use self::choice::{Chosen, Unclear};
use super::cells::{self, Entry};
use super::fields::{Fields, Found};
use super::grid::{Grid, Table};
use super::header::{Header, Titles};
use super::ignored::{self, Mark, Objection};
use super::labels::{self, Labelled};
use super::row::{Completed, Row, empty_name_doubt};
use super::titles::{self, Column};
use super::{Context, Correction, Input, MAX_BYTES, MAX_RECORDS, domains, line, roles, words};
use crate::dns::name::Name;
use crate::dns::record_type::RecordType;
use crate::dns::zonefile::{ALIAS_COMMENT, Finding, Findings, excerpt};

/// The lines that one row may take, and from which the content of columns is judged.
const LOOKAHEAD: usize = 64;
/// A longer line is read only by itself, which bounds the work of looking ahead.
const MAX_LOOKAHEAD_BYTES: usize = 4096;
/// How many lines of prose may stand above the first table.
const MAX_INTRODUCTION: usize = 8;

pub(super) struct Reading<'a> {
    pub(super) context: Context<'a>,
    corrections: &'a [Correction],
    /// The user has given the columns their roles.
    has_roles: bool,
    header: Option<Header>,
    /// A header row or a labelled record was seen.
    has_table: bool,
    /// The type that the last heading names, until a table takes it.
    heading: Option<RecordType>,
    /// A heading such as `Remove these records`, up to one that asks to add.
    unwanted: Option<String>,
    /// A heading such as `Current records`, up to one that asks to add.
    current_heading: Option<String>,
    /// The lines of the rows that a heading or a cell calls current, each with that text.
    current: Vec<(u32, String)>,
    /// A cell, or a heading below current rows, calls rows new.
    has_new: bool,
    /// The number of rows above the heading that `unwanted` is from.
    unwanted_start: usize,
    /// The subdomain that a heading names.
    subdomain: Option<String>,
    /// The lines of the rows that are taken to be for the zone itself, because their table has no names.
    nameless: Vec<u32>,
    /// The number of records above the last header row.
    table_start: usize,
    bytes: usize,
    /// The number of headings, header rows and rows that were left out.
    skipped: usize,
    unclear: Vec<Unclear>,
    /// The text's cells, if its columns were not recognized.
    pub(super) table: Option<Table>,
    pub(super) rows: Vec<(u32, Fields)>,
    pub(super) records: Vec<(u32, Completed)>,
    pub(super) errors: Vec<Finding>,
    pub(super) notes: Findings,
    pub(super) warnings: Vec<(u32, String)>,
}

impl<'a> Reading<'a> {
    /// `None` beyond the budget.
    pub(super) fn of(input: Input<'a>, zone: &'a Name) -> Option<Self> {
        let context = Context::new(zone);
        let mut reading = Self {
            bytes: input.texts().map(|text| context.expanded_size(text)).sum(),
            context,
            corrections: input.corrections,
            has_roles: !input.columns.is_empty(),
            header: None,
            has_table: !input.columns.is_empty(),
            heading: None,
            unwanted: None,
            current_heading: None,
            current: Vec::new(),
            has_new: false,
            unwanted_start: 0,
            subdomain: None,
            nameless: Vec::new(),
            table_start: 0,
            skipped: 0,
            unclear: Vec::new(),
            table: None,
            rows: Vec::new(),
            records: Vec::new(),
            errors: Vec::new(),
            notes: Findings::default(),
            warnings: Vec::new(),
        };
        if reading.is_too_large() {
            return None;
        }
        if reading.has_roles
            && let Err(message) = roles::check(input.columns)
        {
            reading.errors.push(Finding { line: None, message });
            return Some(reading);
        }
        let text = input.text.trim_start_matches('\u{feff}').replace("\r\n", "\n").replace('\r', "\n");
        let domain = reading.context.domain();
        let chosen =
            reading.has_roles.then(|| Chosen { grid: Grid::of(&text, domain), roles: input.columns });
        let mut rest = text.as_str();
        let mut number = 1_u32;
        while !rest.is_empty() && !reading.is_too_large() {
            rest = rest.strip_prefix(ALIAS_COMMENT).unwrap_or(rest);
            let is_chosen = chosen.as_ref().is_some_and(|chosen| reading.take_chosen(chosen, number));
            let used = if is_chosen { 1 } else { reading.take(rest, number) };
            for _ in 0..used {
                rest = rest.split_once('\n').map_or("", |(_, after)| after);
                number = number.saturating_add(1);
            }
        }
        if reading.is_too_large() {
            return None;
        }
        reading.check_nameless();
        reading.check_current();
        reading.errors.sort_by_key(|error| error.line);
        reading.offer_columns(&text);
        Some(reading)
    }

    /// Refuses the current rows beside new ones. Alone, they may be a zone that moves here, and get one warning.
    fn check_current(&mut self) {
        if self.has_new {
            let refusal =
                |(line, text): &(u32, String)| Finding { line: Some(*line), message: ignored::refusal(text) };
            self.errors.extend(self.current.iter().map(refusal));
        } else if let Some((line, text)) = self.current.first() {
            let warning = format!("'{text}' may mark rows that are to be replaced, but every row is added");
            self.warnings.push((*line, warning));
        }
    }

    /// Refuses the rows without a name, if the rest of the text sets up the mail of a subdomain.
    fn check_nameless(&mut self) {
        let of_record = |(_, record): &(u32, Completed)| domains::mail_subdomain(record, self.context.zone);
        let Some(subdomain) = self.records.iter().find_map(of_record).or(self.subdomain.take()) else {
            return;
        };
        for (line, fields) in self.rows.iter_mut().filter(|(line, _)| self.nameless.contains(line)) {
            fields.name.clear();
            let message = format!(
                "the missing name may mean the zone or {}; write @ or that name",
                excerpt(&subdomain)
            );
            self.errors.push(Finding { line: Some(*line), message });
        }
    }

    const fn is_too_large(&self) -> bool {
        self.bytes > MAX_BYTES
            || self.records.len() + self.errors.len() > MAX_RECORDS
            || self.skipped > MAX_RECORDS
            || self.corrections.len() > MAX_RECORDS
    }

    /// Reads the first line of `text`, and those that belong to it. Returns their number, which is at least 1.
    fn take(&mut self, text: &str, number: u32) -> usize {
        let first = text.split('\n').next().unwrap_or_default();
        let has_semicolons = self.header.as_ref().is_some_and(|header| header.separator == ';');
        let is_row = has_semicolons && first.matches(';').count() > 1;
        if cells::is_decoration(first) || line::is_comment(first) && !is_row {
            if ignored::points_at_removal(first) {
                self.warnings.push((number, ignored::warning(first)));
            }
            return 1;
        }
        let below =
            text.split('\n').skip(1).take(LOOKAHEAD).take_while(|line| line.len() <= MAX_LOOKAHEAD_BYTES);
        let lines = Vec::from_iter(std::iter::once(first).chain(below));
        let in_table = if self.has_roles { None } else { self.take_from_table(&lines, number) };
        in_table.unwrap_or_else(|| self.take_line(text, &lines, number))
    }

    /// Reads a labelled record, a header row, or a row below one.
    fn take_from_table(&mut self, lines: &[&str], number: u32) -> Option<usize> {
        let domain = self.context.domain();
        let (used, found) = if let Some(labelled) = Labelled::first_of(lines) {
            self.header = None;
            (labelled.used, labelled.read(self.heading, domain))
        } else if let Some(titles) = Titles::first_of(lines) {
            let below = lines.get(titles.used..).unwrap_or_default();
            self.start_table(Header::of(&titles, below, self.heading, domain), number);
            return Some(titles.used);
        } else {
            self.header.as_ref()?.row(lines, domain)?
        };
        self.add_found(found, number);
        Some(used)
    }

    fn start_table(&mut self, mut header: Header, number: u32) {
        self.note_all(number, std::mem::take(&mut header.columns.notes));
        if header.columns.buttons.is_some() {
            let warning =
                "every row ends in a word for Delete, which is read as a button, so the rows are added";
            self.warnings.push((number, warning.into()));
        }
        self.header = Some(header);
        self.table_start = self.records.len();
        self.has_table = true;
        self.skipped += 1;
        self.heading = None;
    }

    /// Adds a row of a table, or a labelled record.
    fn add_found(&mut self, found: Found, number: u32) {
        self.has_table = true;
        let Found { fields, doubt, notes, mut warnings, assumes_apex, current, is_new, is_unwanted } = found;
        let mut record =
            doubt.map_or_else(|| Row::of(&fields), Err).and_then(|row| row.complete(&self.context));
        let above = self.records.iter().skip(self.table_start).next_back().filter(|_| fields.name.is_empty());
        let pair = record.as_ref().ok().zip(above);
        match pair.and_then(|(record, (_, above))| domains::check_empty_name(record, above)) {
            Some(Objection::Refusal(why) | Objection::Removal(why)) => record = Err(why),
            Some(Objection::Warning(why)) => warnings.push(why),
            None => {}
        }
        if self.correction(number).is_none() {
            self.note_all(number, notes);
            self.warnings.extend(warnings.into_iter().map(|warning| (number, warning)));
            self.check_name(&record, number);
            if let Some(Header { columns, .. }) = self.header.as_ref().filter(|_| record.is_err())
                && (columns.doubt.is_some() || columns.first_unknown.is_some() && !is_unwanted)
            {
                let unknown_title = columns.first_unknown.clone().filter(|_| columns.doubt.is_none());
                self.unclear.push(Unclear { line: number, unknown_title });
            }
            self.nameless.extend((assumes_apex && record.is_ok()).then_some(number));
            let current = current.filter(|_| record.is_ok() && self.current_heading.is_none());
            self.current.extend(current.map(|cell| (number, excerpt(&cell))));
        }
        self.has_new |= is_new;
        self.context.is_owner_unknown = record.is_err();
        self.add(number, fields, record);
    }

    /// Reads a directive, a record without titles, or prose.
    fn take_line(&mut self, text: &str, lines: &[&str], number: u32) -> usize {
        let first = lines.first().copied().unwrap_or_default();
        let is_directive = first.trim_start().starts_with('$');
        let in_cells = line::with_cells(first, &self.context).filter(|_| !is_directive);
        // In a cell, a parenthesis joins no lines.
        let has_cells = in_cells.is_some() || self.has_roles;
        let entry = Entry::first_of(if has_cells { first } else { text });
        let used = entry.raw.split('\n').count();
        if entry.is_closed && is_directive {
            let outcome = self.directive(&self.context.expand(&entry.code), number);
            self.errors.extend(outcome.err().map(|message| Finding { line: Some(number), message }));
            return used;
        }
        let record = if self.has_roles {
            Err("the line is no row of the table whose columns are named, or has an open quote".into())
        } else if let Some(record) = in_cells {
            record
        } else if entry.is_closed {
            self.context.is_zone_file |= line::has_class(&entry);
            line::with_spaces(&entry, &mut self.context)
        } else {
            Err("quotes or parentheses do not match".into())
        };
        if let Some(prose) = self.prose(lines, record.is_ok()) {
            if !cells::is_decoration(prose) {
                self.take_heading(prose, number);
                self.notes.add(Some(number), format!("'{}' is no record, and is ignored", excerpt(prose)));
            }
            // The lines that an open parenthesis has joined are read again.
            self.bytes += entry.raw.len().saturating_sub(first.len());
            self.skipped += 1;
            return 1;
        }
        self.heading = None;
        if !self.context.is_zone_file && !self.has_roles && self.correction(number).is_none() {
            if first.contains('\t') || record.as_ref().is_ok_and(|record| record.is_from_table) {
                self.check_name(&record, number);
            }
            let may_have_columns = if labels::has_label(first) {
                labels::has_several(first)
            } else {
                has_cells || !line::has_plain_head(&entry)
            };
            if record.is_err() && may_have_columns {
                self.unclear.push(Unclear { line: number, unknown_title: None });
            }
        }
        if record.is_err() {
            line::follow_faulty(&entry, &mut self.context);
        }
        let record = record.map_err(|error| self.reason(first).map_or(error, str::to_owned));
        let fields =
            record.as_ref().map_or_else(|_| Fields::roughly(entry.raw), |record| record.fields.clone());
        self.add(number, fields, record);
        used
    }

    /// Warns of a name cell that may mean an empty name, but is not refused: a word of an unknown language, or a
    /// known word in a row that is also a valid line of a zone file.
    fn check_name(&mut self, record: &Result<Completed, String>, number: u32) {
        let Ok(Completed { fields: Fields { name, .. }, .. }) = record else { return };
        if words::may_mean_apex(name) || !name.is_ascii() && !name.contains('.') {
            self.warnings.push((number, empty_name_doubt(name)));
        }
    }

    /// Remembers what a heading or a sentence says about the rows below it.
    fn take_heading(&mut self, prose: &str, number: u32) {
        self.heading = titles::named_type([prose].into_iter()).filter(|_| is_short(prose));
        let domain = self.context.domain();
        if let Some((_, name)) = words::heading_for(prose, domain) {
            self.subdomain = Some(name.to_owned());
        }
        match ignored::mark(prose) {
            Some(Mark::Wanted) => {
                // Before any row, the sentence may only explain the heading, as `You can add them again` does.
                if let Some(heading) = self.unwanted.take().filter(|_| self.unwanted_start == self.rows.len())
                {
                    self.warnings.push((number, ignored::warning(&heading)));
                }
                self.current_heading = None;
                self.has_new |= !self.current.is_empty();
            }
            Some(Mark::Unwanted) => {
                self.unwanted = Some(excerpt(prose));
                self.unwanted_start = self.rows.len();
            }
            Some(Mark::Current) => self.current_heading = Some(excerpt(prose)),
            Some(Mark::Unclear) => self.warnings.push((number, ignored::warning(prose))),
            None => {}
        }
    }

    /// The first line's text, if that is a heading or a sentence. `is_valid` says whether it is also a valid record.
    fn prose<'t>(&self, lines: &[&'t str], is_valid: bool) -> Option<&'t str> {
        let (first, below) = lines.split_first()?;
        let text = first.trim_matches(|c: char| c.is_whitespace() || cells::SEPARATORS.contains(&c));
        if let Some(heading) = line::after_hashes(text) {
            return Some(heading);
        }
        // CSV may quote a title.
        let text = if is_valid { text } else { text.trim_matches('"') };
        let domain = self.context.domain();
        let without_name = words::heading_for(text, domain).map_or(text, |(start, _)| start);
        if !words::is_prose(without_name, domain) || labels::has_label(text) {
            return None;
        }
        let filled = below.iter().enumerate().filter(|(_, line)| !cells::is_decoration(line));
        let reach = if self.skipped + self.rows.len() < MAX_INTRODUCTION { MAX_INTRODUCTION } else { 1 };
        let mut tables = filled.take(reach).map(|(at, _)| below.get(at..).is_some_and(starts_table));
        let is_above_table = tables.next() == Some(true);
        let is_sure = words::is_surely_prose(text) || words::is_heading_with_type(text);
        let is_prose = if is_valid {
            let ends_in_title =
                text.rsplit(' ').next().is_some_and(|word| !Column::titled(word).is_ignored());
            let has_number = words::without_bullet(text).split(' ').any(|word| word.parse::<u32>().is_ok());
            let is_record = self.context.is_zone_file || text.contains('\t') || has_number;
            !is_record && (is_sure || is_above_table && ends_in_title)
        } else if words::leading_types(text).next().is_some() {
            // It may be a record with a mistake.
            is_above_table || is_sure && !text.contains('\t')
        } else {
            is_above_table || is_sure || self.has_table || tables.any(|starts| starts)
        };
        is_prose.then_some(text)
    }

    /// Why a line is no record, if it rather is a part of one.
    fn reason(&self, line: &str) -> Option<&'static str> {
        if self.has_roles {
            return None;
        }
        if labels::has_several(line) {
            return Some("the labelled parts are unclear; put each into a line of its own");
        }
        if labels::has_label(line) {
            return Some(
                "the labelled lines around this one lack a part; give each record its Type, Name and Value",
            );
        }
        let is_cell = self.header.is_some() && line.split_whitespace().nth(1).is_none();
        is_cell.then_some(
            "this cell and its neighbours do not fit the table's columns; write one row with one value in each line, and - for an empty cell",
        )
    }

    fn correction(&self, number: u32) -> Option<&'a Correction> {
        self.corrections.iter().find(|correction| correction.line == number)
    }

    fn note_all(&mut self, number: u32, notes: Vec<String>) {
        for note in notes {
            self.notes.add(Some(number), note);
        }
    }

    /// Adds a row, or what the user has put in its place.
    fn add(&mut self, number: u32, fields: Fields, record: Result<Completed, String>) {
        let (fields, record) = match self.correction(number).map(|correction| &correction.fields) {
            None => {
                let record = self.unwanted.as_deref().map(ignored::refusal).map_or(record, Err);
                let heading = self.current_heading.clone().filter(|_| record.is_ok());
                self.current.extend(heading.map(|heading| (number, heading)));
                (fields, record)
            }
            Some(Some(fields)) => {
                (fields.clone(), Row::of(fields).and_then(|row| row.complete(&self.context)))
            }
            Some(None) => {
                // The next line may omit the same name.
                if let Ok(record) = &record {
                    self.follow(record);
                }
                self.skipped += 1;
                return self.rows.push((number, fields));
            }
        };
        self.rows.push((number, fields));
        match record {
            Ok(record) => {
                self.follow(&record);
                self.records.push((number, record));
            }
            Err(message) => self.errors.push(Finding { line: Some(number), message }),
        }
    }

    fn follow(&mut self, record: &Completed) {
        self.context.last_owner = Some(record.name.clone());
        self.context.last_written_owner = Some(record.fields.name.clone());
        self.context.is_owner_unknown = false;
        self.context.follows_table_row = record.is_from_table;
        self.context.last_ttl = record.ttl.filter(|_| !record.is_from_table);
    }
}

fn starts_table(lines: &[&str]) -> bool {
    Labelled::first_of(lines).is_some() || Titles::first_of(lines).is_some()
}

/// A sentence may name a type that is to be deleted, but a short heading names that of its table.
fn is_short(heading: &str) -> bool {
    words::without_bullet(heading).split_whitespace().count() <= 3
}
