//! Splits a whole text into the cells of one table, as a spreadsheet's import does, whatever its titles are.
//!
//! Invariant: the rows that a user is shown are those that are read with the roles which the user then gives.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::cells::{self, MAX_COLUMNS, is_blank};
use super::roles::Role;
use super::titles::Column;
use super::{MAX_RECORDS, line, words};

/// A text with more rows and headings is beyond its budget, so its further lines need not be split.
const MAX_LINES: usize = 2 * MAX_RECORDS + 1;

/// In the order in which they are tried.
const SEPARATORS: [Separator; 5] =
    [Separator::Mark('|'), Separator::Mark(';'), Separator::Mark(','), Separator::Mark(' '), Separator::Word];

/// The cells of a text whose columns were not recognized.
#[derive(Debug, PartialEq, Eq)]
pub struct Table {
    /// One for each column. It is empty if there is none.
    pub titles: Vec<String>,
    /// The role of each column, if its title or its cells leave no doubt.
    pub roles: Vec<Option<Role>>,
    /// Each row with its line. It has one cell for each column.
    pub rows: Vec<(u32, Vec<String>)>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Separator {
    /// As [`cells::of`] takes it.
    Mark(char),
    /// Any whitespace outside quotes.
    Word,
}

pub(super) struct Grid<'t> {
    pub(super) separator: Separator,
    /// The header row, with its line's number.
    pub(super) header: Option<(u32, &'t str)>,
    /// The rows, by their lines' numbers.
    pub(super) rows: BTreeMap<u32, &'t str>,
}

impl Separator {
    /// A tab is always a separator. Another one is preferred if it gives a cell that is a type.
    fn of(lines: &[(u32, &str)]) -> Self {
        if lines.iter().any(|(_, line)| line.trim().contains('\t')) {
            return Self::Mark('\t');
        }
        // The commas of a sentence separate no cells.
        let mut deciding = Vec::from_iter(lines.iter().map(|(_, line)| *line));
        if deciding.iter().any(|line| words::has_data(line)) {
            deciding.retain(|line| words::has_data(line));
        }
        let gives_type = |separator: &Self| {
            let mut rows = deciding.iter().filter_map(|line| separator.row(line));
            rows.any(|row| row.iter().any(|cell| separator.is_type(cell)))
        };
        let splits = |separator: &Self| deciding.iter().any(|line| separator.row(line).is_some());
        let with_type = SEPARATORS.into_iter().find(gives_type);
        with_type.or_else(|| SEPARATORS.into_iter().find(splits)).unwrap_or(Self::Word)
    }

    /// The character for which the checks of a row's width are made.
    pub(super) const fn mark(self) -> char {
        match self {
            Self::Mark(mark) => mark,
            Self::Word => ' ',
        }
    }

    /// `None` if a quote is not closed.
    pub(super) fn cells(self, line: &str) -> Option<Vec<String>> {
        let Self::Mark(mark) = self else {
            let line = line.replace('\u{a0}', " ");
            let words = cells::split(&line, ' ')?.into_iter().filter(|word| !word.is_empty());
            return Some(words.map(str::to_owned).collect());
        };
        cells::of(line, mark)
    }

    /// The cells of a line that has several, without the empty ones that a spreadsheet adds at its end.
    fn row(self, line: &str) -> Option<Vec<String>> {
        let mut row = self.cells(line)?;
        let last = row.iter().rposition(|cell| !cell.is_empty()).filter(|last| *last > 0)?;
        if self != Self::Mark('|') {
            row.truncate(last + 1);
        }
        Some(row)
    }

    /// Among the words of a line, `a` and `key` are no types.
    fn is_type(self, cell: &str) -> bool {
        cells::kind(cell).is_some() && (self != Self::Word || !cell.contains(char::is_lowercase))
    }

    /// Whether a line has a type or data, and so is neither a header row nor a sentence.
    fn has_record(self, line: &str, row: &[String], domain: &str) -> bool {
        let has_type = row.iter().any(|cell| self.is_type(cell));
        if self == Self::Word {
            // `MX server address Priority` has only titles, but `Host CNAME target` is a record.
            let is_heading =
                words::is_surely_prose(line) || words::is_heading_with_type(line) || known_titles(row) > 2;
            let is_prose = words::is_prose(line, domain) && (is_heading || !has_type);
            let has_data = row.iter().any(|word| is_data(word));
            return !is_prose && (has_type || has_data);
        }
        has_type || row.iter().any(|cell| is_data(cell))
    }
}

/// Whether a cell has data. A title may be long, or have an example.
fn is_data(cell: &str) -> bool {
    let is_title = if cell.contains(' ') {
        words::starts_like_sentence(cell)
    } else {
        Column::titled(cell) != Column::Unknown && !cell.contains('.')
    };
    words::has_data(cell) && !is_title
}

fn known_titles(row: &[String]) -> usize {
    row.iter().filter(|cell| Column::titled(cell) != Column::Unknown).count()
}

/// Whether some cells are more likely titles than a row that has no data.
pub(super) fn are_like_titles(row: &[String]) -> bool {
    known_titles(row) > 0 || row.iter().all(|cell| cell.is_empty() || words::starts_like_sentence(cell))
}

impl<'t> Grid<'t> {
    /// `domain` is the zone's name, without its final dot.
    pub(super) fn of(text: &'t str, domain: &str) -> Self {
        let mut lines = Vec::from_iter((1..).zip(text.split('\n')));
        lines.retain(|(_, line)| {
            let is_directive = line.trim_start().starts_with('$');
            let is_heading = line::after_hashes(line.trim_start()).is_some_and(|rest| !rest.starts_with('|'));
            !cells::is_decoration(line) && !is_directive && !is_heading
        });
        let uncommented = lines.iter().copied().filter(|(_, line)| !line::is_comment(line));
        let separator = Separator::of(&Vec::from_iter(uncommented.take(MAX_LINES)));
        // Between semicolons, a row's first cell may be empty.
        lines.retain(|(_, line)| {
            !line::is_comment(line) || separator == Separator::Mark(';') && line.matches(';').count() > 1
        });
        lines.truncate(MAX_LINES);
        let split = || lines.iter().filter_map(|&(number, line)| Some((number, line, separator.row(line)?)));
        let first = split().find(|(_, line, row)| separator.has_record(line, row, domain));
        let (start, width) = first.map_or((u32::MAX, 0), |(number, _, row)| (number, row.len()));

        let may_be_header = |row: &[String]| match separator {
            // A title may have several words, so their number says nothing.
            Separator::Word => known_titles(row) > 1,
            Separator::Mark(_) => row.len() >= width || known_titles(row) > 1,
        };
        let candidates = split().filter(|(number, _, row)| *number < start && may_be_header(row));
        // Of equally likely lines the first is the header row, so that no row without data is lost above it.
        let likeliest =
            candidates.min_by_key(|(_, _, row)| Reverse((known_titles(row), are_like_titles(row))));
        let header = likeliest.map(|(number, line, _)| (number, line));

        let top = header.map_or(start, |(number, _)| number);
        let is_sentence = |line: &str, row: &[String]| {
            words::is_prose(line, domain) && (separator == Separator::Word || row.len() < width)
        };
        let rows = split().filter(|(number, line, row)| {
            separator.has_record(line, row, domain) || *number > top && !is_sentence(line, row)
        });
        Self { separator, header, rows: rows.map(|(number, line, _)| (number, line)).collect() }
    }

    /// The cells of the header row. Single words are no titles, because a title may have several.
    pub(super) fn titles(&self) -> Vec<String> {
        let titles = self.header.and_then(|(_, line)| self.separator.row(line)).unwrap_or_default();
        let first = self.rows.values().next().and_then(|line| self.separator.row(line)).unwrap_or_default();
        if self.separator == Separator::Word && titles.len() != first.len() { Vec::new() } else { titles }
    }

    pub(super) fn table(&self) -> Table {
        let mut titles = self.titles();
        let split =
            || self.rows.iter().filter_map(|(number, line)| Some((*number, self.separator.row(line)?)));
        // Below titles, and among single words, a row that is longer than the first has a separator in a cell.
        let deciding = if titles.is_empty() && self.separator != Separator::Word { usize::MAX } else { 1 };
        let widest = split().take(deciding).map(|(_, row)| row.len()).max().unwrap_or_default();
        let width = widest.max(titles.len()).min(MAX_COLUMNS);
        titles.resize(width, String::new());
        let rows = Vec::from_iter(split().map(|(number, mut row)| {
            row.resize(width, String::new());
            row.shrink_to_fit();
            (number, row)
        }));

        let role_of = |(at, title): (usize, &String)| {
            let column = || rows.iter().filter_map(|(_, row)| row.get(at));
            let has_types = || column().all(|cell| self.separator.is_type(cell));
            let is_empty = || title.is_empty() && column().all(|cell| is_blank(cell));
            Role::titled(title)
                .or_else(|| has_types().then_some(Role::Type))
                .or_else(|| is_empty().then_some(Role::Ignore))
        };
        let found = Vec::from_iter(titles.iter().enumerate().map(role_of));
        let is_unique = |role: &Role| found.iter().filter(|other| **other == Some(*role)).count() == 1;
        let roles = found.iter().map(|role| role.filter(|role| *role == Role::Ignore || is_unique(role)));
        Table { roles: roles.collect(), titles, rows }
    }
}
