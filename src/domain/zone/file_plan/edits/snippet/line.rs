//! Finds the name and the type in a line that no header row explains: `NAME [TTL] [IN] TYPE …` or `TYPE NAME …`.

use super::cells::{self, Entry, first_word, is_among};
use super::row::{Completed, Row};
use super::{Context, value};
use crate::domain::dns::record_type::RecordType;
use crate::domain::zone::record_rules::is_text;

const EXPECTED: &str = "write NAME [TTL] TYPE VALUE, or a table with tabs or commas and a header row";
const CLASSES: [&str; 2] = ["IN", "CLASS1"];
/// A name, a TTL, a class and a type.
const MAX_HEAD_WORDS: usize = 4;

/// A row without its value, and the text that follows.
type Head<'a> = (Row, &'a str);

pub(super) fn has_class(entry: &Entry<'_>) -> bool {
    let words = Vec::from_iter(entry.code.split_whitespace().take(MAX_HEAD_WORDS));
    words.split_last().is_some_and(|(_, head)| head.contains(&"IN"))
}

/// `None` if commas do not separate the line's first fields.
pub(super) fn with_commas(line: &str, context: &Context<'_>) -> Option<Result<Completed, String>> {
    let row = Vec::from_iter(cells::split(line, ',')?.into_iter().map(cells::unquoted));
    let at = row.iter().take(MAX_HEAD_WORDS).position(|cell| cells::kind(cell).is_some())?;
    if row.len() < 3 || row.iter().take(at).any(|cell| cell.contains(char::is_whitespace)) {
        return None;
    }
    let apex = if row.first()?.is_empty() { "@" } else { "" };
    let raw = format!("{apex}{}", row.join("\t"));
    Some(read(&Entry { raw: &raw, code: raw.clone(), is_closed: true }, context, true))
}

pub(super) fn with_spaces(entry: &Entry<'_>, context: &Context<'_>) -> Result<Completed, String> {
    let has_bars = entry.raw.split_whitespace().take(2).any(|word| word.starts_with('|'));
    read(entry, context, false)
        .map_err(|error| if has_bars { format!("| does not separate cells; {EXPECTED}") } else { error })
}

fn read(entry: &Entry<'_>, context: &Context<'_>, has_commas: bool) -> Result<Completed, String> {
    let complete = |(mut row, code): Head<'_>| -> Result<Completed, String> {
        // In a text without quotes, a semicolon or a parenthesis may be data.
        let raw = entry.raw.get(entry.code.len() - code.len()..).unwrap_or(code);
        let is_grouped = raw.trim_start().starts_with('(') && !raw.contains(';') && !row.is_from_table;
        let is_bare = is_text(row.kind) && !code.contains('"') && !is_grouped;
        row.is_from_table |= has_commas;
        value::fill(&mut row, if is_bare { raw } else { code })?;
        row.complete(context)
    };
    let code = entry.code.as_str();
    if entry.raw.starts_with([' ', '\t']) {
        let (row, rest) = after_owner("", code).ok_or_else(|| format!("the line is indented; {EXPECTED}"))?;
        return complete((Row { owner: omitted_owner(code, context)?, ..row }, rest));
    }
    let (first, rest) = first_word(code);
    match (after_owner(first, rest).map(complete), type_first(first, rest).map(complete)) {
        (Some(Ok(_)), Some(Ok(_))) => Err(format!("{first} may be the name or the type; {EXPECTED}")),
        (Some(Ok(record)), _) => Ok(record),
        (_, Some(record)) | (Some(record), None) => record,
        (None, None) => Err(format!("the line lacks a name or a known type; {EXPECTED}")),
    }
}

/// Reads a TTL and a class in either order, and then the type.
fn after_owner<'a>(owner: &str, mut rest: &'a str) -> Option<Head<'a>> {
    let mut ttl = None;
    loop {
        let (word, after) = first_word(rest);
        rest = after;
        if let Ok(kind) = word.parse() {
            let row = Row { owner: owner.into(), ttl, kind, value: String::new(), is_from_table: false };
            return Some((row, rest));
        }
        // Windows DNS writes the age of a record.
        if !is_among(word, &CLASSES) && !word.starts_with("[AGE:") {
            ttl = cells::ttl(word).filter(|_| ttl.is_none())?;
        }
    }
}

/// Names such as `mx` and `mg` are types too, so only a word in upper case counts as a leading type.
fn type_first<'a>(first: &str, rest: &'a str) -> Option<Head<'a>> {
    let kind = RecordType::from_uppercase(first)?;
    let rest = match first_word(rest) {
        (word, after) if word.eq_ignore_ascii_case("record") && rest.starts_with(' ') => after,
        _ => rest,
    };
    let (owner, rest) =
        match rest.strip_prefix('\t').and_then(|cells| cells.split_at_checked(cells.find('\t')?)) {
            Some((owner, rest)) => (owner.trim(), rest),
            None => first_word(rest),
        };
    let next = if owner.is_empty() { first_word(rest).0 } else { owner };
    let is_name_first = RecordType::from_uppercase(next).is_some() || is_among(next, &CLASSES);
    // In `A 3600 192.0.2.1` and `TXT token 3600`, the name is missing.
    let is_number = |text: &str| cells::ttl(text.trim()).flatten().is_some();
    let lacks_name = kind != RecordType::Ptr && is_number(owner) || is_number(rest) || rest.trim().is_empty();
    let row = Row { owner: owner.into(), ttl: None, kind, value: String::new(), is_from_table: true };
    (!is_name_first && !lacks_name).then_some((row, rest))
}

/// A zone file omits the name of the line before, and a table omits that of the zone.
fn omitted_owner(line: &str, context: &Context<'_>) -> Result<String, String> {
    let cells = line.trim_start_matches(' ').strip_prefix('\t').and_then(|rest| rest.split_once('\t'));
    let may_be_table = !context.is_zone_file && cells.is_some_and(|(second, _)| !second.is_empty());
    match &context.last_owner {
        Some(last) if may_be_table && context.follows_table_row && last != context.zone => {
            Err(format!("the empty name may mean the zone or {last}; write @ or that name"))
        }
        Some(last) => Ok(last.to_string()),
        None if may_be_table => Ok("@".into()),
        None => Err(format!("the line has no name, and follows no valid record; {EXPECTED}")),
    }
}
