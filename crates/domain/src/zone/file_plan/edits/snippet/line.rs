//! Finds the name and the type in a line that no header row explains: `NAME [TTL] [IN] TYPE …` or `TYPE NAME …`.

use super::cells::{self, Entry, first_word, is_among};
use super::row::{Completed, Row};
use super::words::{self, MAX_HEAD_WORDS};
use super::{Context, value};
use crate::dns::name::Name;
use crate::dns::record_type::RecordType;
use crate::zone::record_rules::is_text;
use crate::zone::typed;

const EXPECTED: &str = "write NAME [TTL] TYPE VALUE";
const CLASSES: [&str; 2] = ["IN", "CLASS1"];
const HOUR: u32 = 3600;
const DAY: u32 = 86_400;

/// A row without its value, and the text that follows.
type Head<'a> = (Row, &'a str);

pub(super) fn has_class(entry: &Entry<'_>) -> bool {
    let words = Vec::from_iter(entry.code.split_whitespace().take(MAX_HEAD_WORDS));
    words.split_last().is_some_and(|(_, head)| head.contains(&"IN"))
}

/// Whether a line starts as one of a zone file does, and has no tabs that could separate further cells.
pub(super) fn has_plain_head(entry: &Entry<'_>) -> bool {
    let (first, rest) = first_word(&entry.code);
    let head = after_owner(first, rest)
        .or_else(|| after_owner("", &entry.code).filter(|_| entry.raw.starts_with(' ')));
    head.is_some() && !entry.raw.contains('\t')
}

/// Whether a line is a comment, and no row with semicolons whose first cell is empty.
pub(super) fn is_comment(line: &str) -> bool {
    let mut rest = line.split(';').skip(1).skip_while(|cell| cells::ttl(cell).is_some() || *cell == "IN");
    let has_type = rest.next().and_then(RecordType::from_uppercase).is_some() && rest.next().is_some();
    line.trim_start().starts_with(';') && !has_type
}

/// The text of a heading or a comment that starts with `#`. It may be empty or a rule. `#www` may be a name.
pub(super) fn after_hashes(line: &str) -> Option<&str> {
    let rest = line.strip_prefix('#')?.trim_start_matches('#');
    rest.strip_prefix(' ').or_else(|| cells::is_decoration(rest).then_some(rest))
}

/// `None` if no separator stands between the line's first fields, or if it may be a line of a zone file.
pub(super) fn with_cells(line: &str, context: &Context<'_>) -> Option<Result<Completed, String>> {
    let cells = [',', ';', '|', '\t'].into_iter().find_map(|separator| plain_cells(line, separator))?;
    let apex = if cells.first()?.is_empty() { "@" } else { "" };
    let raw = format!("{apex}{}", cells.join("\t"));
    Some(read(&Entry { raw: &raw, code: raw.clone(), is_closed: true }, context, true))
}

/// The cells of a row, with a bare type for `CNAME (Alias)` and `@` for `Blank or @`.
fn plain_cells(line: &str, separator: char) -> Option<Vec<String>> {
    let mut row = cells::of(line, separator).filter(|row| row.len() >= 3)?;
    let at = row.iter().take(MAX_HEAD_WORDS).position(|cell| cells::kind(cell).is_some())?;
    let is_last = at + 1 == row.len();
    let mut is_changed = false;
    for (index, cell) in row.iter_mut().enumerate().take(at.max(1) + 1) {
        if let Some(kind) = cells::kind(cell).filter(|_| index == at && !is_last && cell.contains('(')) {
            (*cell, is_changed) = (kind.to_string(), true);
        } else if index <= 1 && words::describes_apex(cell) {
            (*cell, is_changed) = ("@".into(), true);
        }
    }
    let has_head = !row.iter().take(at).any(|cell| cell.contains(char::is_whitespace));
    (has_head && (is_changed || separator != '\t')).then_some(row)
}

/// In a zone file, an indented line has no name. Where that cannot be meant, the whole text is indented.
pub(super) fn with_spaces(entry: &Entry<'_>, context: &mut Context<'_>) -> Result<Completed, String> {
    let raw = entry.raw.trim_start();
    let (indentation, code) = entry.code.split_at_checked(entry.raw.len() - raw.len()).unwrap_or_default();
    let unindented = Entry { raw, code: code.to_owned(), is_closed: true };
    if !indentation.is_empty() && context.indentation == indentation {
        return read(&unindented, context, false);
    }
    let as_it_is = read(entry, context, false);
    if indentation.is_empty() || as_it_is.is_ok() || !starts_with_name(code, context) {
        return as_it_is;
    }
    let record = read(&unindented, context, false)?;
    indentation.clone_into(&mut context.indentation);
    Ok(record)
}

/// Passes the name of a faulty line on to the lines that omit it, so that they keep it if this one is left out.
pub(super) fn follow_faulty(entry: &Entry<'_>, context: &mut Context<'_>) {
    let code = entry.code.trim_start();
    let indentation = entry.raw.strip_suffix(entry.raw.trim_start()).unwrap_or_default();
    if !indentation.is_empty() && indentation != context.indentation && !starts_with_name(code, context) {
        return;
    }
    let (first, rest) = first_word(code);
    let is_like_type = |word: &str| {
        word.starts_with(|c: char| c.is_ascii_uppercase()) && !word.contains(|c: char| c.is_lowercase())
    };
    let (second, _) = first_word(rest);
    // The fault may be a misspelt type, after the name or in its place.
    let is_name = if after_owner(first, rest).is_some() {
        RecordType::from_uppercase(first).is_none()
    } else {
        !is_like_type(first) && (is_like_type(second) || cells::ttl(second).is_some())
    };
    let whole = typed::owner(&context.expand(first), None, context.origin().as_str());
    let name = whole.ok().and_then(|whole| Name::parse(&whole).ok()).filter(|_| is_name);
    context.is_owner_unknown = name.is_none();
    if name.is_some() {
        context.last_owner = name;
        context.last_written_owner = Some(first.to_owned());
        context.follows_table_row = false;
    }
}

/// Whether an indented line has a name of its own, first or after its type.
fn starts_with_name(code: &str, context: &Context<'_>) -> bool {
    let (first, rest) = first_word(code);
    let (second, _) = first_word(rest);
    let Some(kind) = RecordType::from_uppercase(first) else {
        return cells::ttl(first).is_none() && !is_among(first, &CLASSES);
    };
    // `TXT two words` and `A 192.0.2.1 192.0.2.2` have no name.
    let is_name = words::type_of(second).is_none() && (!is_text(kind) || words::is_data(second));
    is_name && !context.is_zone_file && (context.last_owner.is_none() || context.follows_table_row)
}

fn read(entry: &Entry<'_>, context: &Context<'_>, has_cells: bool) -> Result<Completed, String> {
    let complete = |(mut row, code): Head<'_>| -> Result<Completed, String> {
        // In a text without quotes, a semicolon or a parenthesis may be data.
        let raw = entry.raw.get(entry.code.len() - code.len()..).unwrap_or(code);
        let is_grouped = raw.trim_start().starts_with('(') && !raw.contains(';') && !row.is_from_table;
        let is_bare = is_text(row.kind) && !code.contains('"') && !is_grouped;
        row.is_from_table |= has_cells;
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
    // Some providers verify a domain with a long number as the name.
    let is_code = matches!(kind, RecordType::Cname | RecordType::Txt)
        && owner.parse::<u32>().is_ok_and(|number| number > DAY && number % HOUR != 0);
    let lacks_name =
        kind != RecordType::Ptr && !is_code && is_number(owner) || is_number(rest) || rest.trim().is_empty();
    let row = Row { owner: owner.into(), ttl: None, kind, value: String::new(), is_from_table: true };
    (!is_name_first && !lacks_name).then_some((row, rest))
}

/// A zone file omits the name of the line before, and a table omits that of the zone.
fn omitted_owner(line: &str, context: &Context<'_>) -> Result<String, String> {
    if context.is_owner_unknown {
        return Err("the line has no name, and that of the faulty line above is unclear; add the name".into());
    }
    let cells = line.trim_start_matches(' ').strip_prefix('\t').and_then(|rest| rest.split_once('\t'));
    let may_be_table = !context.is_zone_file && cells.is_some_and(|(second, _)| !second.is_empty());
    match &context.last_owner {
        Some(last) if may_be_table && last != context.zone => {
            Err(format!("the empty name may mean the zone or {last}; write @ or that name"))
        }
        Some(last) => Ok(context.last_written_owner.clone().unwrap_or_else(|| last.to_string())),
        None if may_be_table => Ok("@".into()),
        None => Err(format!("the line has no name, and follows no valid record; {EXPECTED}")),
    }
}
