//! Tells a record's value from the TTL and the priority beside it, where no header row names the columns.

use super::cells::{self, is_among, is_blank};
use super::row::Row;
use crate::dns::record_type::RecordType;
use crate::dns::zonefile::split_record;
use crate::zone::check::spf;
use crate::zone::record_rules::{is_text, target_field};

/// A lower number in a column of its own is a priority.
const MIN_TTL: u32 = 60;
/// The tags with which DKIM keys and mail policies start.
const FIRST_TAGS: [&str; 5] = ["v", "k", "p", "h", "t"];
const UNCLEAR: &str =
    "it is unclear which cell is the value, the TTL or the priority; write NAME [TTL] TYPE [PRIORITY] VALUE";

/// Sets the value of a row, and perhaps its TTL, from the text after its name and type.
pub(super) fn fill(row: &mut Row, text: &str) -> Result<(), String> {
    let mut parts = cells::split(text, '\t').ok_or("a quote is not closed")?;
    parts.retain(|cell| !cell.is_empty());
    if parts.first().ok_or("the value is missing; write NAME [TTL] TYPE VALUE")?.starts_with("\\#") {
        row.value = parts.join(" ");
        return Ok(());
    }
    let fields = field_count(row.kind);
    let words = Vec::from_iter(parts.iter().flat_map(|cell| cell.split_whitespace()));
    let has_spare = fields.is_none_or(|fields| words.len() > fields);
    if fields.is_some() && parts.len() == 1 && !text.contains('\\') {
        parts = words;
    }
    // The fields of other types may be numbers with tabs between them, so only a whole value can have a TTL after it.
    let is_whole = |cell: &&str| row.kind == RecordType::OPENPGPKEY || cell.split_whitespace().count() > 2;
    let has_columns = fields.is_some() || is_text(row.kind) || parts.first().is_some_and(is_whole);
    if parts.len() > 1 && has_spare && has_columns && row.kind != RecordType::LOC {
        parts.retain(|cell| !is_blank(cell));
        take_ttl(row, &mut parts)?;
    }
    if let (RecordType::Mx | RecordType::Srv, [target, priority]) = (row.kind, parts.as_slice())
        && target.parse::<u16>().is_err()
        && priority.parse::<u16>().is_ok()
    {
        if is_ttl(priority) && row.ttl.is_none() {
            return Err(UNCLEAR.into());
        }
        parts.reverse();
    }
    let is_cell = row.is_from_table && text.contains('\t');
    row.value = if is_text(row.kind) { text_of(&parts, is_cell)? } else { parts.join(" ") };
    Ok(())
}

/// The number of fields of the types whose value ends with an address or a host.
fn field_count(kind: RecordType) -> Option<usize> {
    match (kind, target_field(kind)) {
        (RecordType::A | RecordType::Aaaa, _) => Some(1),
        (RecordType::Mx | RecordType::Srv, Some(at)) | (_, Some(at @ 0)) => Some(at + 1),
        _ => None,
    }
}

fn is_ttl(cell: &str) -> bool {
    cells::ttl(cell).is_some() && !cell.parse::<u32>().is_ok_and(|number| number < MIN_TTL)
}

/// Moves the only cell that can be a TTL into the row.
fn take_ttl(row: &mut Row, parts: &mut Vec<&str>) -> Result<(), String> {
    let last = parts.len().saturating_sub(1);
    // A port is as large as a TTL.
    let may_be_port = |at: usize| row.kind == RecordType::Srv && at != 0 && at != last;
    let found = parts.iter().enumerate().filter(|(at, cell)| is_ttl(cell) && !may_be_port(*at));
    let found = Vec::from_iter(found.map(|(at, _)| at));
    match found.as_slice() {
        [] if !parts.is_empty() => {}
        [at] if row.ttl.is_none() && last > 0 => {
            row.ttl = cells::ttl(parts.remove(*at)).flatten();
            row.is_from_table = true;
        }
        _ => return Err(UNCLEAR.into()),
    }
    Ok(())
}

/// A zone file would join bare words without their spaces, and drop what follows a semicolon. A table's cell means all of it.
fn text_of(parts: &[&str], is_cell: bool) -> Result<String, String> {
    let text = parts.join(" ");
    if text.starts_with('"') {
        return Ok(text);
    }
    if parts.len() > 1 {
        return Err(UNCLEAR.into());
    }
    let words = Vec::from_iter(text.split_whitespace());
    let is_one_field =
        split_record(&text).is_some_and(|fields| fields.iter().any(|field| field.text == text));
    // The lexer does not split at a no-break space.
    if is_one_field && (words.len() == 1 || text.is_ascii()) {
        return Ok(format!("\"{text}\""));
    }
    let ends = [words.chunks(1).next(), words.rchunks(1).next(), words.rchunks(2).next()];
    if ends.into_iter().flatten().any(|end| cells::ttl(&end.join(" ")).is_some()) {
        return Err("a word of the text may be a TTL; write NAME [TTL] TXT \"TEXT\"".into());
    }
    let is_policy = spf::after_version(&text).is_some() && !text.contains(';') || is_tag_list(&text);
    let is_whole = is_policy || is_cell && !text.contains(" ;");
    if is_whole && !text.contains(['"', '\\', '\n']) {
        return Ok(text);
    }
    if text.starts_with(['\u{201c}', '\u{201d}', '\u{201e}']) {
        return Err("the text is in curly quotes; replace them with straight ones".into());
    }
    Err("outside quotes, a space ends a string and a semicolon starts a comment; quote the whole text".into())
}

/// Whether a text is like `v=DMARC1; p=none`, and has nothing that could be a comment or another column.
fn is_tag_list(text: &str) -> bool {
    let is_tag = |part: &str| part.contains('=') && !part.trim_start().replace(", ", ",").contains(' ');
    text.split_once('=').is_some_and(|(first, _)| is_among(first, &FIRST_TAGS))
        && text.split_terminator(';').all(is_tag)
}
