//! Tells data from prose: what a word, a cell or a line holds, judged by its content alone.

use std::net::IpAddr;

use super::cells::{WORDS_FOR_RECORD, is_among, is_blank};
use super::placeholders;
use super::titles::Column;
use crate::dns::record_type::RecordType;

const PUNCTUATION: [char; 11] = ['.', ',', ':', ';', '!', '?', '(', ')', '*', '`', '\''];
const BULLETS: [&str; 5] = ["-", "*", "+", ">", "\u{2022}"];
/// A longer word is a key or a token.
const MAX_WORD_BYTES: usize = 25;
/// The length of `DMARC`. A longer word in capitals may be the end of a wrapped key.
const MAX_ACRONYM_BYTES: usize = 5;
/// The end of an RSA key in base64, which holds the exponent 65537.
const END_OF_KEY: &str = "IDAQAB";
/// A name, a TTL, a class and a type.
pub(super) const MAX_HEAD_WORDS: usize = 4;
const CONJUNCTIONS: [&str; 11] = ["and", "or", "for", "the", "your", "+", "&", "und", "für", "et", "pour"];
#[rustfmt::skip]
const WORDS_FOR_APEX: [&str; 13] =
    ["@", "blank", "empty", "none", "root", "apex", "leer", "vide", "blanco", "branco", "vuoto", "leeg", "puste"];
/// The other words of phrases such as `Leave blank or use @`.
#[rustfmt::skip]
const WORDS_AROUND_APEX: [&str; 23] = [
    "or", "leave", "use", "it", "this", "field", "the", "domain", "oder", "lassen", "ou", "laisser", "o", "en", "em",
    "dejar", "deixar", "lasciare", "of", "laten", "lub", "pozostaw", "zostaw",
];

fn bare(word: &str) -> &str {
    word.trim_matches(PUNCTUATION)
}

/// Whether a word is a name, an address, a tag or a key, even a malformed one.
pub(super) fn is_data(word: &str) -> bool {
    let is_ipv6 = word.contains("::") || word.matches(':').count() > 2;
    let word = bare(word);
    // `e.g.` and dates have dots too.
    let has_label = word.split('.').any(|label| label.len() > 1 && label.contains(char::is_alphabetic));
    let is_dotted = word.contains('.') && has_label || word.matches('.').count() > 2;
    let is_token = word.len() > MAX_WORD_BYTES && word.is_ascii();
    is_ipv6 || is_dotted || is_token || word == "@" || word.starts_with('_') || word.contains(['=', '"', '{'])
}

pub(super) fn has_data(text: &str) -> bool {
    text.split_whitespace().any(is_data)
}

/// The types, in capitals, among the words with which a record would start.
pub(super) fn leading_types(text: &str) -> impl Iterator<Item = RecordType> {
    text.split_whitespace().take(MAX_HEAD_WORDS).filter_map(|word| RecordType::from_uppercase(bare(word)))
}

/// Whether a text could be a whole record, or one without its name.
pub(super) fn is_record(text: &str) -> bool {
    leading_types(text).next().is_some() && has_data(text)
}

/// A line without its indentation, and without the bullet or the number of a list.
pub(super) fn without_bullet(line: &str) -> &str {
    let line = line.trim();
    let Some((first, rest)) = line.split_once(char::is_whitespace) else { return line };
    // Without a label after it, `a.` is a name.
    let is_letter = |mark: &str| mark.len() == 1 && rest.contains(": ");
    let is_number =
        first.strip_suffix(['.', ')']).is_some_and(|mark| mark.parse::<u8>().is_ok() || is_letter(mark));
    if is_number || BULLETS.contains(&first) { rest.trim_start() } else { line }
}

pub(super) fn starts_like_sentence(text: &str) -> bool {
    text.starts_with(|c: char| c.is_uppercase() || !c.is_ascii() && !c.is_lowercase())
}

/// Whether a word that stands alone may be a code, or a piece of a wrapped key.
pub(super) fn is_token(word: &str) -> bool {
    word.contains(|c: char| c.is_ascii_digit() || c == '+' || c == '/')
        || word.len() > MAX_ACRONYM_BYTES && word.bytes().all(|byte| byte.is_ascii_uppercase())
        || word.ends_with(END_OF_KEY)
        || END_OF_KEY.ends_with(word)
}

/// Whether a text starts like a sentence, and has no data except the zone's name `domain`.
pub(super) fn is_prose(text: &str, domain: &str) -> bool {
    let text = without_bullet(text).trim_start_matches(['(', '*']);
    let words =
        Vec::from_iter(text.split([' ', '\t', ',', ';', '|']).map(bare).filter(|word| !word.is_empty()));
    starts_like_sentence(text)
        && !text.contains("::")
        && !matches!(words.as_slice(), [word] if is_token(word))
        && words.iter().all(|word| !is_data(word) || word.eq_ignore_ascii_case(domain))
}

/// Whether prose has a word that no record has there, although `DKIM TXT record` is a valid line of a zone file.
pub(super) fn is_surely_prose(text: &str) -> bool {
    let words = Vec::from_iter(text.split_whitespace().map(bare));
    // `CNAME Record www shop` is a record.
    let skipped = if words.len() == MAX_HEAD_WORDS { 2 } else { 1 };
    text.trim_end().ends_with(':')
        || words.iter().skip(1).any(|word| is_among(word, &CONJUNCTIONS))
        || words.iter().skip(skipped).any(|word| is_among(word, &WORDS_FOR_RECORD))
}

/// Whether a short text with a type is a heading, as `1) CNAME`, `SPF Setup` and `Tracking CNAME (optional)` are.
pub(super) fn is_heading_with_type(text: &str) -> bool {
    let rest = without_bullet(text);
    match Vec::from_iter(rest.split(' ')).as_slice() {
        [_] => rest != text,
        [_, last] | [_, _, last] if is_among(last, &["(optional)", "(required)", "(recommended)"]) => true,
        [_, last] => is_among(last, &["setup", "settings", "configuration"]),
        _ => false,
    }
}

/// Splits a heading such as `MX records for mail.example.org` into its start and a name below the zone `domain`.
pub(super) fn heading_for<'a>(text: &'a str, domain: &str) -> Option<(&'a str, &'a str)> {
    let (start, name) = text.trim_end_matches(':').rsplit_once(" for ")?;
    let is_below = is_in(name, domain) && !name.contains(' ') && !is_among(bare(name), &[domain, "{zone}"]);
    (is_below && is_among(start.rsplit(' ').next()?, &WORDS_FOR_RECORD)).then_some((start, name))
}

/// Whether a further line of a cell explains the first, and is neither more of it nor a second value.
pub(super) fn is_explanation(line: &str) -> bool {
    let is_word = |word: &str| !word.is_ascii() || word.bytes().all(|byte| byte.is_ascii_lowercase());
    let has_words = line.starts_with('(') || line.split_whitespace().any(is_word);
    line == "Copy" || has_words && is_prose(line, "")
}

/// Whether a cell says in several words that the name is the zone's, as `Blank or @` does.
pub(super) fn describes_apex(cell: &str) -> bool {
    let is_gap = |c: char| c.is_whitespace() || ",.\"'()[]/\u{201c}\u{201d}".contains(c);
    let words = Vec::from_iter(cell.split(is_gap).filter(|word| !word.is_empty()));
    cell.contains([' ', '(', '[', '/'])
        && words.iter().any(|word| is_among(word, &WORDS_FOR_APEX))
        && words.iter().all(|word| is_among(word, &WORDS_FOR_APEX) || is_among(word, &WORDS_AROUND_APEX))
}

/// Whether a name of one word may stand for an empty cell or for the zone, as `empty` and `Domain` do.
pub(super) fn may_mean_apex(name: &str) -> bool {
    // `NA` is `N/A` without its slash, but `na` is an ordinary name.
    let is_empty = is_blank(name) || name == "NA" || is_among(name, &WORDS_FOR_APEX);
    let is_domain =
        Column::titled(name) == Column::Domain && !name.contains('-') || placeholders::is_domain(name);
    !matches!(name, "" | "@") && !name.contains(['.', '_']) && (is_empty || is_domain)
}

/// Whether a name is the zone's name `domain` or ends in it.
pub(super) fn is_in(name: &str, domain: &str) -> bool {
    let name = format!(".{}", name.trim_end_matches('.').to_ascii_lowercase());
    name.ends_with(".{zone}") || name.ends_with(&format!(".{}", domain.to_ascii_lowercase()))
}

/// Whether a cell is an owner name, and could hardly be a value or a remark.
pub(super) fn is_surely_name(cell: &str, domain: &str) -> bool {
    let is_service = cell.rsplit('.').take(2).any(|label| label.starts_with('_'));
    let is_one_name = !cell.contains([' ', '=', '"', ':']);
    describes_apex(cell)
        || is_one_name && (is_among(cell, &["@", "*", "www"]) || is_service || is_in(cell, domain))
}

/// The only type that can have a value, in which any priority, weight and port stand first.
pub(super) fn type_of(value: &str) -> Option<RecordType> {
    let words = Vec::from_iter(value.split_whitespace());
    let numbers = words.iter().take_while(|word| word.parse::<u16>().is_ok()).count();
    let has_host = words.last().is_some_and(|target| target.contains('.'));
    match (value.parse::<IpAddr>(), numbers, words.len()) {
        (Ok(IpAddr::V4(_)), ..) => Some(RecordType::A),
        (Ok(IpAddr::V6(_)), ..) => Some(RecordType::Aaaa),
        (_, 1, 2) if has_host => Some(RecordType::Mx),
        (_, 3, 4) if has_host => Some(RecordType::Srv),
        (_, 0, _) if words.first().is_some_and(|word| word.contains('=')) => Some(RecordType::Txt),
        _ => None,
    }
}
