//! Reads a record whose parts have labels, as in `Type: TXT`, as a table with one row.

use super::cells;
use super::columns::{Columns, Sample};
use super::fields::Found;
use super::titles::Column;
use super::words;
use crate::dns::record_type::RecordType;

const MAX_LABEL_CHARS: usize = 48;

#[derive(Default)]
pub(super) struct Labelled {
    /// The number of lines that the record takes.
    pub(super) used: usize,
    labels: Vec<String>,
    cells: Vec<String>,
}

impl Labelled {
    /// The record with which some lines start. It ends before a label repeats.
    pub(super) fn first_of(lines: &[&str]) -> Option<Self> {
        let mut record = Self::default();
        let mut roles = Vec::new();
        let mut has_gaps = false;
        while roles.len() < cells::MAX_COLUMNS
            && let Some(at) = next_filled(lines, record.used)
            && let Some((used, pairs)) = lines.get(at..).and_then(pairs_of)
        {
            let new = Vec::from_iter(pairs.iter().map(|(label, _)| Column::titled(label)));
            let repeats = new.iter().any(|role| !role.is_ignored() && roles.contains(role));
            // An empty line ends a record, unless its lines are paragraphs.
            let follows_gap = at > record.used;
            let is_whole = roles.contains(&Column::Name) && roles.contains(&Column::Value);
            if repeats
                || follows_gap && is_whole && !has_gaps
                || roles.is_empty() && new.first()?.is_ignored()
            {
                break;
            }
            has_gaps |= follows_gap;
            roles.extend(new);
            record.used = at + used;
            for (label, cell) in pairs {
                record.labels.push(label);
                record.cells.push(cell);
            }
        }
        let has_value =
            roles.iter().zip(&record.cells).any(|(role, cell)| *role == Column::Value && !cell.is_empty());
        (has_value && roles.len() > 1).then_some(record)
    }

    /// `heading` is the type that the line above the record names.
    pub(super) fn read(self, heading: Option<RecordType>, domain: &str) -> Found {
        let rows = [self.cells];
        let columns = Columns::of(&Sample { titles: &self.labels, rows: &rows, heading, domain });
        let [row] = &rows;
        let mut found = Found::in_row(&columns, row, domain);
        // The lines above may have the name, for several values.
        if columns.position(Column::Name).or(columns.position(Column::Service)).is_none() {
            found.fields.name.clear();
            found.doubt("no name is given; add it, or @ for the zone itself".into());
        }
        if found.fields.value.contains(' ') && words::is_prose(&found.fields.value, domain) {
            found.doubt("the value seems to be an instruction; replace it, or quote it".into());
        }
        found.notes.extend(columns.notes);
        found
    }
}

/// Whether a line gives a part of a record, as `TTL: 300` does.
pub(super) fn has_label(line: &str) -> bool {
    with_colon(words::without_bullet(line)).is_some_and(|(role, _, rest)| {
        !role.is_ignored() && role != Column::Domain && !rest.trim().is_empty()
    })
}

/// Whether a line starts with a label and seems to have another, as `Type: A  Name: www` does.
pub(super) fn has_several(line: &str) -> bool {
    has_label(line) && line.matches(": ").count() > 1
}

fn next_filled(lines: &[&str], from: usize) -> Option<usize> {
    lines.iter().enumerate().skip(from).find(|(_, line)| !cells::is_decoration(line)).map(|(at, _)| at)
}

/// The labels and cells with which some lines start, and the number of lines that they take.
fn pairs_of(lines: &[&str]) -> Option<(usize, Vec<(String, String)>)> {
    let line = words::without_bullet(lines.first()?);
    if let Some(pair) = in_two_cells(line) {
        return Some((1, vec![pair]));
    }
    if is_lone_label(line) {
        let at = next_filled(lines, 1)?;
        let next = words::without_bullet(lines.get(at)?);
        let is_label =
            is_lone_label(next) || with_colon(next).is_some_and(|(role, ..)| role != Column::Unknown);
        if !is_label && !next.contains('\t') && !words::is_record(next) {
            return Some((at + 1, vec![(line.replace('*', ""), cells::without_markdown(next))]));
        }
    }
    let (role, mut label, mut rest) = with_colon(line)?;
    // The data after an unknown label may be a further value, which must not be dropped.
    if role == Column::Unknown
        && (rest.trim().is_empty() || words::has_data(rest) || !words::is_prose(label, ""))
    {
        return None;
    }
    let mut pairs = Vec::new();
    while pairs.len() < cells::MAX_COLUMNS {
        let next = rest.match_indices(cells::SEPARATORS).take(cells::MAX_COLUMNS).find_map(|(at, _)| {
            let (role, label, after) = with_colon(rest.get(at + 1..)?)?;
            // In a line with one label, `note:` may be a part of the text.
            let is_label = !role.is_ignored() || role == Column::Remark && !pairs.is_empty();
            is_label.then_some((rest.get(..at)?, label, after))
        });
        let Some((cell, next_label, after)) = next else { break };
        pairs.push((label.to_owned(), cells::without_markdown(cell)));
        (label, rest) = (next_label, after);
    }
    pairs.push((label.to_owned(), cells::without_markdown(rest)));
    Some((1, pairs))
}

fn is_lone_label(line: &str) -> bool {
    let label = line.trim_matches(['*', ':']);
    words::starts_like_sentence(label)
        && !label.contains([':', '\t'])
        && Column::titled(label) != Column::Unknown
}

/// Reads a row of a table that has the labels in its first column.
fn in_two_cells(line: &str) -> Option<(String, String)> {
    let separator = ['\t', '|'].into_iter().find(|separator| line.contains(*separator))?;
    let [label, cell] = <[String; 2]>::try_from(cells::of(line, separator)?).ok()?;
    // `Host<TAB>A 192.0.2.1` is a line of a zone file.
    let is_record = Column::titled(&label) != Column::Type && words::leading_types(&cell).next().is_some();
    (is_lone_label(&label) && !is_lone_label(&cell) && !is_record).then_some((label, cell))
}

/// Splits `Label: rest`, also with the label in Markdown's bold.
fn with_colon(text: &str) -> Option<(Column, &str, &str)> {
    let (at, _) = text.char_indices().take(MAX_LABEL_CHARS).find(|(_, c)| *c == ':')?;
    let (label, rest) = (text.get(..at)?.trim(), text.get(at + 1..)?);
    let is_bold = label.starts_with("**") && !label.ends_with("**");
    let rest = if is_bold { rest.strip_prefix("**")? } else { rest };
    let label = label.trim_matches('*');
    let is_label = label.chars().all(|c| c.is_alphabetic() || " /()'-\u{a0}".contains(c));
    is_label.then(|| (Column::titled(label), label, rest))
}
