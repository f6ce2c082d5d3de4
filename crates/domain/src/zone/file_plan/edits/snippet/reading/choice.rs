//! Offers the cells of a text whose columns were not recognized, and reads them with the roles that the user gives.
//!
//! Invariant: once roles are given, no line is read by a guess. It is a row, a directive, prose or an error.

use super::super::columns::{Columns, Sample};
use super::super::grid::{self, Grid, Separator};
use super::super::header::{Header, Titles};
use super::super::roles::Role;
use super::super::titles::Column;
use super::{LOOKAHEAD, Reading};
use crate::dns::zonefile::{Finding, excerpt};

const ADVICE: &str = "say what each column is";

/// A faulty row that may be right with other roles of its columns.
pub(super) struct Unclear {
    pub(super) line: u32,
    /// The title of a column that was ignored because it is unknown, if the other columns were enough to read the row.
    pub(super) unknown_title: Option<String>,
}

/// The table of a text for which the user has given roles.
pub(super) struct Chosen<'t> {
    pub(super) grid: Grid<'t>,
    pub(super) roles: &'t [Role],
}

impl Reading<'_> {
    /// Keeps the text's cells and adds an error that says so, if an unclear row is among them.
    pub(super) fn offer_columns(&mut self, text: &str) {
        if self.unclear.is_empty() {
            return;
        }
        let grid = Grid::of(text, self.context.domain());
        // Beside a table or labelled lines, the words of a faulty line are no cells.
        if grid.rows.is_empty() || self.has_table && grid.separator == Separator::Word {
            return;
        }
        let header = grid.header.map(|(number, _)| number);
        let is_in_grid = |one: &&Unclear| grid.rows.contains_key(&one.line) || header == Some(one.line);
        let Some(unclear) = self.unclear.iter().find(is_in_grid) else { return };
        self.table = Some(grid.table());
        // A header row that was read as a record has an error of its own.
        if let Some(error) = self.errors.iter_mut().find(|error| header.is_some() && error.line == header) {
            error.message = format!("this header row was not recognized; {ADVICE}");
            return;
        }
        let subject = match (&unclear.unknown_title, header) {
            (Some(title), _) => format!("the column {title} was"),
            (None, Some(number)) => format!("the header row in line {number} was"),
            (None, None) => "the columns were".into(),
        };
        self.errors.push(Finding { line: None, message: format!("{subject} not recognized; {ADVICE}") });
    }

    /// Reads the line `number` if it is the header row or a row of the chosen table, and returns whether it is.
    pub(super) fn take_chosen(&mut self, chosen: &Chosen<'_>, number: u32) -> bool {
        let grid = &chosen.grid;
        let header_row = grid.header.filter(|(at, _)| *at == number);
        let row = grid.rows.get(&number);
        if header_row.is_none() && row.is_none() {
            return false;
        }
        if self.header.is_none() {
            self.start_table(chosen.header(self), number);
        }
        if let Some((_, line)) = header_row {
            self.skip_header(line, grid.separator, number);
        }
        let Some((line, header)) = row.zip(self.header.as_ref()) else { return true };
        // A table that spans pages repeats its header row.
        if grid.header.is_some_and(|(_, first)| first == *line) {
            self.skipped += 1;
            return true;
        }
        let cells = grid.separator.cells(line).unwrap_or_default();
        let mut found = header.read(&cells, self.context.domain());
        if Titles::first_of(&[line]).is_some() {
            found.doubt = Some("this is the header row of another table; merge each table by itself".into());
        }
        self.add_found(found, number);
        true
    }

    fn skip_header(&mut self, line: &str, separator: Separator, number: u32) {
        let titles = separator.cells(line).unwrap_or_default();
        let message = format!("'{}' is read as the header row", excerpt(&titles.join(" ")));
        if grid::are_like_titles(&titles) {
            self.notes.add(Some(number), message);
        } else {
            self.warnings.push((number, message));
        }
        // Without a known title, or among single words, the line may rather be a sentence about the rows.
        if separator == Separator::Word || titles.iter().all(|title| Column::titled(title) == Column::Unknown)
        {
            self.take_heading(line, number);
        }
    }
}

impl Chosen<'_> {
    fn header(&self, reading: &Reading<'_>) -> Header {
        let separator = self.grid.separator;
        let mut titles = self.grid.titles();
        titles.resize(self.roles.len(), String::new());
        let lines = self.grid.rows.values().take(LOOKAHEAD);
        let rows = Vec::from_iter(lines.filter_map(|line| separator.cells(line)));
        let sample = Sample {
            titles: &titles,
            rows: &rows,
            heading: reading.heading,
            domain: reading.context.domain(),
        };
        Header::with_buttons(separator.mark(), Columns::chosen(&sample, self.roles), &rows)
    }
}
