//! Finds a table's header row, and splits the lines below it into the cells of rows.
//!
//! Invariant: a row whose cells may have moved into other columns is in doubt.

use super::cells::{self, MAX_COLUMNS, SEPARATORS, is_blank};
use super::columns::{Columns, Sample};
use super::fields::{Fields, Found};
use super::titles::Column;
use super::{ignored, labels, words};
use crate::dns::record_type::RecordType;

pub(super) struct Header {
    /// A space stands for two or more, which is what a terminal makes of tabs.
    pub(super) separator: char,
    pub(super) columns: Columns,
}

/// The titles with which some lines start.
pub(super) struct Titles {
    /// The number of lines that they take.
    pub(super) used: usize,
    separator: char,
    texts: Vec<String>,
}

impl Titles {
    pub(super) fn first_of(lines: &[&str]) -> Option<Self> {
        let (first, below) = lines.split_first()?;
        // Above the lines of a zone file, `# Name   Type   Value` is a comment.
        let separators = SEPARATORS.into_iter().chain((!first.starts_with('#')).then_some(' '));
        let mut candidates = separators.filter(|separator| first.contains(*separator));
        let in_one_line = candidates.find_map(|separator| {
            let mut texts = cells::of(first, separator)?;
            // A spreadsheet may add any number of empty columns.
            if texts.iter().skip(MAX_COLUMNS).all(String::is_empty) {
                texts.truncate(MAX_COLUMNS);
            }
            are_titles(&texts, separator, below).then_some(Self { used: 1, separator, texts })
        });
        in_one_line.or_else(|| Self::one_to_a_line(lines))
    }

    fn one_to_a_line(lines: &[&str]) -> Option<Self> {
        let is_known = |line: &str| Column::titled(line) != Column::Unknown;
        if !is_known(lines.first()?.trim()) {
            return None;
        }
        let is_title = |line: &str| {
            words::is_prose(line, "")
                && !line.contains('\t')
                && cells::kind(line).is_none()
                && cells::ttl(line).is_none()
        };
        let filled = lines.iter().map(|line| line.trim()).enumerate().filter(|(_, line)| !line.is_empty());
        let mut titles = Vec::from_iter(filled.take(MAX_COLUMNS).take_while(|(_, line)| is_title(line)));
        // What follows the last known title may be the first cell.
        titles.truncate(titles.iter().rposition(|(_, line)| is_known(line))? + 1);
        let (last, _) = titles.last()?;
        let has_value = titles.iter().any(|(_, line)| Column::titled(line) == Column::Value);
        let texts = titles.iter().map(|(_, line)| (*line).to_owned()).collect();
        (titles.len() > 1 && has_value).then_some(Self { used: last + 1, separator: '\t', texts })
    }
}

/// Whether some cells are titles: two are known, or none is data and the next row has a type.
fn are_titles(texts: &[String], separator: char, below: &[&str]) -> bool {
    let width = texts.len();
    let texts = Vec::from_iter(texts.iter().map(String::as_str).filter(|text| !text.is_empty()));
    // `Type: A  Name: www` is a record, although each of its cells starts with a title.
    let labelled = texts.iter().filter(|text| labels::has_label(text)).count();
    if texts.len() < 2 || width > MAX_COLUMNS || labelled > 1 {
        return false;
    }
    let unknown =
        Vec::from_iter(texts.iter().copied().filter(|text| Column::titled(text) == Column::Unknown));
    let known = texts.len() - unknown.len();
    let has_type = |text: &&str| text.split_whitespace().any(|word| cells::kind(word).is_some());
    let are_capitalized = texts.iter().all(|text| words::starts_like_sentence(text));
    // `host CNAME target` is a record, although `CNAME target` is a title.
    let may_be_type = if known > 2 || are_capitalized { &unknown } else { &texts };
    if may_be_type.iter().any(has_type)
        || unknown.iter().any(|text| words::is_data(text) && !text.contains(' '))
    {
        return false;
    }
    let has_typed_row = || {
        let next =
            below.iter().find(|line| !cells::is_decoration(line)).and_then(|line| cells::of(line, separator));
        next.is_some_and(|row| row.len() >= texts.len() && row.iter().any(|cell| cells::kind(cell).is_some()))
    };
    known >= 2 || texts.len() > 2 && separator != ' ' && are_capitalized && has_typed_row()
}

impl Header {
    /// `below` are the lines after the titles, and `heading` is the type that the line above them names.
    pub(super) fn of(titles: &Titles, below: &[&str], heading: Option<RecordType>, domain: &str) -> Self {
        let Titles { separator, texts, .. } = titles;
        let lines = below.iter().filter(|line| !cells::is_decoration(line));
        let rows = lines.map_while(|line| cells::of(line, *separator));
        let rows = rows.take_while(|row| !are_titles(row, *separator, &[]));
        let rows = Vec::from_iter(rows.filter(|row| !is_one_cell(row)));
        let whole = Vec::from_iter(rows.iter().filter(|row| row.len() >= texts.len()).cloned());
        let columns = Columns::of(&Sample { titles: texts, rows: &whole, heading, domain });
        Self::with_buttons(*separator, columns, &rows)
    }

    /// Finds the column that has a button `Delete` in each of the first `rows`.
    pub(super) fn with_buttons(separator: char, mut columns: Columns, rows: &[Vec<String>]) -> Self {
        // An instruction usually stands before its record, and a button after it.
        let value = columns.position(Column::Value).unwrap_or(columns.titles.len());
        columns.buttons = columns.titles.iter().enumerate().skip(value + 1).find_map(|(at, title)| {
            let cells = rows.iter().map(|row| row.get(at).map_or("", String::as_str));
            ignored::has_buttons(title, cells).then_some(at)
        });
        Self { separator, columns }
    }

    /// Reads the cells of a row that takes one line.
    pub(super) fn read(&self, cells: &[String], domain: &str) -> Found {
        let mut found = Found::in_row(&self.columns, cells, domain);
        found.doubt = self.check_width(cells).err().or(found.doubt.take());
        found
    }

    /// The row with which some lines start, and the number of its lines. `None` if the first is no row of this table.
    pub(super) fn row(&self, lines: &[&str], domain: &str) -> Option<(usize, Found)> {
        let first = lines.first()?;
        let Some(cells) = cells::of(first, self.separator) else {
            let doubt = Some("a quote is not closed".into());
            return Some((1, Found { fields: Fields::roughly(first), doubt, ..Found::default() }));
        };
        let in_one_line = (!is_one_cell(&cells)).then(|| (1, self.read(&cells, domain)));
        if self.separator != '\t' || in_one_line.as_ref().is_some_and(|(_, found)| found.doubt.is_none()) {
            return in_one_line;
        }
        let in_several = self.one_cell_to_a_line(lines).filter(|(used, _)| *used > 1);
        in_several.map(|(used, cells)| (used, Found::in_row(&self.columns, &cells, domain))).or(in_one_line)
    }

    /// Editors remove the empty cells at a row's end. Any other gap would move cells into the wrong columns.
    fn check_width(&self, cells: &[String]) -> Result<(), String> {
        let roles = &self.columns.roles;
        let mut missing = roles.iter().skip(cells.len());
        let mut before_value = roles.iter().take_while(|role| **role != Column::Value);
        let may_hide_gap = matches!(self.separator, ' ' | '|') || before_value.any(|role| role.is_ignored());
        let is_optional =
            |role: &Column| !may_hide_gap && !matches!(role, Column::Type | Column::Name | Column::Value);
        let separators = match self.separator {
            ';' => "semicolons",
            '|' => "bars",
            ' ' => "spaces",
            '\t' => "tabs",
            _ => "commas",
        };
        // A spreadsheet adds empty cells. Between bars, one more means that a value has a bar.
        let is_padding = |cell: &String| cell.is_empty() && self.separator != '|';
        if !missing.all(is_optional) || !cells.iter().skip(roles.len()).all(is_padding) {
            let expected = if self.columns.is_chosen {
                format!("{} columns are named", roles.len())
            } else {
                format!("the header has {}", roles.len())
            };
            let counts = format!("the row has {} cells, but {expected}", cells.len());
            return Err(format!("{counts}; write - in an empty cell, and quote a value with {separators}"));
        }
        let after_value = roles.iter().zip(cells).skip_while(|(role, _)| **role != Column::Value).nth(1);
        let continues_value = after_value.is_some_and(|(role, cell)| match self.separator {
            ';' => role.is_ignored() && cell.split(' ').next().is_some_and(|word| word.contains('=')),
            ',' => role.is_ignored() && cell.starts_with("mailto:"),
            _ => false,
        });
        if continues_value {
            return Err(format!(
                "the value seems to continue in the next cell; quote a value with {separators}"
            ));
        }
        Ok(())
    }

    /// A browser copies a cell that holds a paragraph as a line, and an empty cell as nothing. So each cell must
    /// fit its column, and only a priority, a weight and a port may be missing.
    fn one_cell_to_a_line(&self, lines: &[&str]) -> Option<(usize, Vec<String>)> {
        let numbered = lines.iter().enumerate();
        let all = numbered.flat_map(|(at, line)| line.split('\t').map(move |cell| (at, cell.trim())));
        let mut all = all.filter(|(_, cell)| !matches!(*cell, "" | "Copy")).peekable();
        let mut row = Vec::new();
        let mut kind = None;
        let mut last_line = 0;
        let mut follows_value = false;
        for role in self.columns.roles.iter().copied() {
            let fits = |(_, cell): &(usize, &str)| fits(role, cell, kind, follows_value);
            let cell = all.next_if(fits);
            if cell.is_none() && !role.is_number() {
                return None;
            }
            let (at, cell) = cell.unwrap_or((last_line, ""));
            kind = kind.or(cells::kind(cell).filter(|_| role == Column::Type));
            follows_value |= role == Column::Value;
            last_line = at;
            row.push(cell.to_owned());
        }
        all.peek().is_none_or(|(at, _)| *at > last_line).then_some((last_line + 1, row))
    }
}

fn fits(role: Column, cell: &str, kind: Option<RecordType>, follows_value: bool) -> bool {
    let is_type = RecordType::from_uppercase(cell).is_some();
    match role {
        Column::Type => cells::kind(cell).is_some(),
        Column::Ttl => is_blank(cell) || cells::ttl_with_remark(cell).is_some(),
        _ if role.is_number() => {
            is_blank(cell)
                || cell == "0"
                || cell.parse::<u16>().is_ok() && kind.is_none_or(cells::has_priority)
        }
        _ if words::is_record(cell) => false,
        Column::Value => !is_type && cells::ttl(cell).is_none() && !words::is_prose(cell, ""),
        Column::Name => words::describes_apex(cell) || !is_type && !words::is_prose(cell, ""),
        // A remark must not take the next row's type, a second value or the rest of a wrapped one.
        _ => {
            let is_value = !cell.contains(' ') && (words::is_data(cell) || words::is_token(cell));
            !follows_value || is_blank(cell) || !is_type && !is_value
        }
    }
}

/// Whether only the first cell is filled, as in a heading that spans the table.
fn is_one_cell(cells: &[String]) -> bool {
    cells.iter().skip(1).all(String::is_empty)
}
