//! Splits a snippet into entries, words and cells, and reads the cells that hold a type or a TTL.

use crate::dns::rdata::parse_seconds;
use crate::dns::record_type::RecordType;
use crate::dns::ttl::Ttl;

/// What stands between cells, besides two or more spaces.
pub(super) const SEPARATORS: [char; 4] = ['\t', '|', ',', ';'];
/// A line with more cells is no header row.
pub(super) const MAX_COLUMNS: usize = 40;
/// A line break inside a cell, as Markdown writes it, and the console for a copied table.
const LINE_BREAK: &str = " <br> ";
/// What tables show in a cell that does not apply.
const BLANKS: [&str; 6] = ["", "-", "--", "\u{2013}", "\u{2014}", "n/a"];
#[rustfmt::skip]
pub(super) const WORDS_FOR_RECORD: [&str; 10] = [
    "record", "records", "entry", "entries", "eintrag", "einträge", "enregistrement", "enregistrements", "registro",
    "registros",
];
const DEFAULT_TTLS: [&str; 6] = ["auto", "automatic", "default", "automatisch", "automatique", "automático"];
const UNITS: [(&[&str], u32); 5] = [
    (&["sec", "second", "sekunden", "seconde", "segundo"], 1),
    (&["min", "minute", "minuten", "minuto"], 60),
    (&["hr", "hour", "stunde", "stunden", "heure", "hora"], 3600),
    (&["day"], 86_400),
    (&["week"], 604_800),
];

/// Follows quotes and escapes through a text.
#[derive(Default)]
struct Quoting {
    is_quoted: bool,
    is_escaped: bool,
}

impl Quoting {
    /// Takes the next character, and returns whether it is neither quoted nor escaped.
    const fn is_plain(&mut self, c: char) -> bool {
        let was_escaped = self.is_escaped;
        self.is_escaped = c == '\\' && !was_escaped;
        self.is_quoted ^= c == '"' && !was_escaped;
        !was_escaped && !self.is_quoted
    }
}

/// A line, with those that parentheses join to it.
///
/// The lexer of zone files drops what tells a table from a zone file: the tabs, and the text after a semicolon.
pub(super) struct Entry<'a> {
    pub(super) raw: &'a str,
    /// `raw` with spaces for its comments, its parentheses and the whitespace between those. Offsets stay the same.
    pub(super) code: String,
    /// Its quotes and parentheses match.
    pub(super) is_closed: bool,
}

impl<'a> Entry<'a> {
    pub(super) fn first_of(text: &'a str) -> Self {
        let mut code = String::new();
        let mut quoting = Quoting::default();
        let mut depth = 0_isize;
        let mut is_comment = false;
        for c in text.chars() {
            let is_continued = if quoting.is_quoted { quoting.is_escaped } else { depth > 0 };
            if c == '\n' && !is_continued {
                break;
            }
            is_comment &= c != '\n';
            let is_plain = !is_comment && quoting.is_plain(c);
            match c {
                ';' if is_plain => is_comment = true,
                '(' if is_plain && depth >= 0 => depth += 1,
                ')' if is_plain => depth -= 1,
                _ => {}
            }
            if is_comment || is_plain && (matches!(c, '(' | ')') || depth > 0 && c.is_whitespace()) {
                code.extend(std::iter::repeat_n(' ', c.len_utf8()));
            } else {
                code.push(c);
            }
        }
        Self {
            raw: text.get(..code.len()).unwrap_or(text),
            code,
            is_closed: depth == 0 && !quoting.is_quoted,
        }
    }
}

/// The first word of a text, and all that follows it.
pub(super) fn first_word(text: &str) -> (&str, &str) {
    let text = text.trim_start();
    let mut quoting = Quoting::default();
    let end = text.find(|c: char| quoting.is_plain(c) && c.is_whitespace());
    end.and_then(|end| text.split_at_checked(end)).unwrap_or((text, ""))
}

/// The trimmed cells of a row. `None` if a quote is not closed.
pub(super) fn split(text: &str, separator: char) -> Option<Vec<&str>> {
    let mut quoting = Quoting::default();
    let cells = text.split(|c: char| quoting.is_plain(c) && c == separator).map(str::trim).collect();
    (!quoting.is_quoted).then_some(cells)
}

/// The cells of a row, without the syntax of CSV or Markdown. A space as `separator` stands for two or more.
pub(super) fn of(line: &str, separator: char) -> Option<Vec<String>> {
    let cells = split(line, separator)?;
    Some(match separator {
        ',' | ';' => cells.into_iter().map(unquoted).collect(),
        // With tabs, quotes belong to a text unless every cell has them.
        '\t' if cells.iter().all(|cell| cell.is_empty() || cell.starts_with('"')) => {
            cells.into_iter().map(unquoted).collect()
        }
        ' ' => {
            let groups = cells.split(|word| word.is_empty());
            groups.filter(|words| !words.is_empty()).map(|words| words.join(" ")).collect()
        }
        '|' => {
            let cells = cells.strip_prefix(&[""]).unwrap_or(&cells);
            let cells = cells.strip_suffix(&[""]).unwrap_or(cells);
            cells.iter().map(|cell| without_markdown(&cell.replace("\\|", "|"))).collect()
        }
        _ => cells.into_iter().map(str::to_owned).collect(),
    })
}

/// The lines of a cell. There is at least one.
pub(super) fn lines(cell: &str) -> impl Iterator<Item = &str> {
    cell.split(LINE_BREAK)
}

/// Removes the marks of code and emphasis, and the escapes before `_` and `*`.
pub(super) fn without_markdown(cell: &str) -> String {
    let plain = |line: &str| {
        let line = without_pairs(line, "**");
        let inner = line.strip_prefix('*').and_then(|rest| rest.strip_suffix('*'));
        let line = inner.filter(|inner| inner.starts_with(char::is_alphabetic)).unwrap_or(&line);
        without_pairs(line, "`").replace("\\_", "_").replace("\\*", "*")
    };
    let cell = cell.replace("<br/>", "<br>").replace("<br />", "<br>");
    let lines = cell.split("<br>").map(str::trim).filter(|line| !line.is_empty());
    Vec::from_iter(lines.map(plain)).join(LINE_BREAK)
}

/// A mark without its partner is data.
fn without_pairs(line: &str, mark: &str) -> String {
    if line.matches(mark).count() == 1 { line.to_owned() } else { line.replace(mark, "") }
}

/// Whether a line is empty, an empty row, a table's rule, a fence of Markdown, or a spreadsheet's `sep=;`.
pub(super) fn is_decoration(line: &str) -> bool {
    let line = line.trim();
    let is_gap = |c: char| c.is_whitespace() || SEPARATORS.contains(&c);
    let is_rule = line.len() > 2 && line.chars().all(|c| is_gap(c) || "-=+:\u{2500}".contains(c));
    let names_separator = line.strip_prefix("sep=").is_some_and(|rest| rest.len() < 2);
    line.chars().all(is_gap) || is_rule || names_separator || line.starts_with("```")
}

/// Removes the quotes that CSV puts around a cell (RFC 4180). Several strings, or one with escapes, keep theirs.
pub(super) fn unquoted(cell: &str) -> String {
    let inner = cell.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
    let is_csv = |inner: &&str| {
        !inner.replace("\"\"", "").contains('"') && (inner.starts_with('"') || !inner.contains('\\'))
    };
    inner.filter(is_csv).map_or_else(|| cell.to_owned(), |inner| inner.replace("\"\"", "\""))
}

pub(super) fn is_among(cell: &str, words: &[&str]) -> bool {
    words.iter().any(|word| cell.eq_ignore_ascii_case(word))
}

pub(super) fn is_blank(cell: &str) -> bool {
    is_among(cell, &BLANKS)
}

/// Splits `3600 (or the default)` before its parenthesis.
fn split_remark(cell: &str) -> (&str, &str) {
    let parts = cell.strip_suffix(')').and_then(|rest| rest.split_once('('));
    parts.map_or((cell, ""), |(text, remark)| (text.trim_end(), remark))
}

/// Reads `MX`, `MX Record` or `CNAME (Alias)`.
pub(super) fn kind(cell: &str) -> Option<RecordType> {
    let (text, remark) = split_remark(cell.trim());
    let parts = text.rsplit_once([' ', '-', '\u{a0}']).filter(|(_, last)| is_among(last, &WORDS_FOR_RECORD));
    let kind: RecordType = parts.map_or(text, |(word, _)| word.trim_end()).parse().ok()?;
    // In a zone file, the parenthesis holds the data.
    let is_remark = remark.chars().all(|c| c.is_alphanumeric() || c == ' ') && !remark.starts_with(' ');
    let other = remark.split(' ').filter_map(RecordType::from_uppercase).find(|other| *other != kind);
    match (kind, other) {
        (RecordType::Txt | RecordType::Spf, Some(RecordType::Txt | RecordType::Spf)) => Some(RecordType::Txt),
        (_, None) if is_remark => Some(kind),
        _ => None,
    }
}

pub(super) const fn has_priority(kind: RecordType) -> bool {
    matches!(kind, RecordType::Mx | RecordType::Srv | RecordType::Https | RecordType::Svcb)
}

/// Like [`ttl`], for a cell that is known to hold the TTL.
pub(super) fn ttl_with_remark(cell: &str) -> Option<Option<Ttl>> {
    ttl(split_remark(cell).0)
}

/// Gives a bare number the unit that its column's title names, as `TTL (minutes)` does.
pub(super) fn with_unit_of(title: &str, ttl: String) -> String {
    let (_, remark) = split_remark(title);
    let with_unit = format!("{ttl} {}", remark.trim_start_matches("in "));
    let is_bare = ttl.parse::<u32>().is_ok() && !remark.is_empty();
    if is_bare && self::ttl(&with_unit).is_some() { with_unit } else { ttl }
}

/// Reads `3600`, `1h` or `1 hour`. The inner `None` is for a word such as `Auto`.
pub(super) fn ttl(cell: &str) -> Option<Option<Ttl>> {
    if cell.split('/').all(|word| is_among(word.trim(), &DEFAULT_TTLS)) {
        return Some(None);
    }
    let in_words = || {
        let (count, unit) = cell.split_at_checked(cell.find(|c: char| !c.is_ascii_digit())?)?;
        let unit = unit.trim_start().trim_end_matches(['s', 'S']);
        let (_, seconds) = UNITS.iter().find(|(names, _)| is_among(unit, names))?;
        count.parse::<u32>().ok()?.checked_mul(*seconds)
    };
    Ttl::try_from(parse_seconds(cell).or_else(in_words)?).ok().map(Some)
}
