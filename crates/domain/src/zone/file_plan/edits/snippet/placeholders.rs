//! Finds what instructions write where the customer's own value belongs. What may also be real data gets a warning.

use super::cells::is_among;
use super::fields::Fields;
use super::words;
use crate::dns::rdata::RData;
use crate::dns::zonefile::excerpt;
use crate::zone::check::{named_host, text_of};

/// What instructions call the customer's domain, without hyphens and underscores.
const DOMAINS: [&str; 6] =
    ["yourdomain", "yourdomainname", "ihredomain", "deinedomain", "votredomaine", "tudominio"];
/// As in `your-domain-name-com`.
const MAX_DOMAIN_WORDS: usize = 4;
/// The words by which a placeholder differs from real data in brackets, such as `env=[prod]`.
#[rustfmt::skip]
const TELLING_WORDS: [&str; 20] = [
    "your", "token", "code", "key", "value", "domain", "selector", "string", "id", "email", "address", "unique",
    "verification", "here", "insert", "from", "example", "optional", "placeholder", "provided",
];
/// The words that instructions put into names and codes, as in `your-site` and `domain.tld`.
const STAND_INS: [&str; 8] =
    ["your", "yoursite", "yourapp", "yourname", "username", "tld", "placeholder", "changeme"];
const BRACKETS: [(char, char); 4] = [('<', '>'), ('[', ']'), ('{', '}'), ('(', ')')];
const CURLY_QUOTES: [char; 4] = ['\u{201c}', '\u{201d}', '\u{201e}', '\u{ab}'];

/// Checks an owner or a target in the zone `domain`.
pub(super) fn check_name(name: &str, domain: &str) -> Result<(), String> {
    // The instance name of a service may have such characters in escapes.
    let has_mark =
        name != "@" && !name.contains('\\') && name.contains(['@', '<', '>', '{', '}', '[', ']', '$', '%']);
    if has_mark {
        let rule = "only {zone} and {zone-with-hyphens} are replaced";
        return Err(format!("{} has a placeholder; {rule}", excerpt(name)));
    }
    check_domain(name, domain)
}

/// Whether a whole name is what instructions call the customer's domain.
pub(super) fn is_domain(name: &str) -> bool {
    is_among(&name.replace('-', ""), &DOMAINS)
}

/// Checks a text as it is written. One with a backslash is taken as it is, so that any text can be pasted.
pub(super) fn check_text(text: &str, domain: &str) -> Result<(), String> {
    if text.contains('\\') {
        return Ok(());
    }
    let is_quoted = text.starts_with('"');
    let text = text.trim_matches('"');
    let has_tag = text.split(' ').next().is_some_and(|word| word.contains('='));
    if !is_quoted && text.starts_with(CURLY_QUOTES) {
        return Err("the text is in curly quotes; replace them with straight ones".into());
    }
    // A sentence may end in dots too.
    let is_cut = |word: &str| {
        ["...", "\u{2026}"]
            .iter()
            .any(|dots| word.starts_with(dots) || word.contains('=') && word.contains(dots))
    };
    let is_masked = text.contains("XXXXXX") || text.contains("######") || text.split(' ').any(is_cut);
    if has_tag && is_masked || has_bracketed_words(text, is_quoted) {
        return Err(format!(
            "'{}' has a placeholder; replace it with the value from your provider",
            excerpt(text)
        ));
    }
    let remark = text.strip_suffix(')').and_then(|rest| rest.rsplit_once(" ("));
    let is_policy = text.starts_with("v=") || text.starts_with("k=");
    if has_tag && !is_quoted && remark.is_some_and(|(_, remark)| is_policy || is_telling(remark)) {
        return Err("the text seems to end in a remark; remove that, or quote the whole text".into());
    }
    check_domain(text, domain)
}

/// Why a valid record seems to have a description, an example or a shortened value.
pub(super) fn doubt(fields: &Fields, data: &RData) -> Option<String> {
    let text = text_of(data).filter(|_| !fields.value.contains('\\'));
    let is_doubted = match &text {
        Some(text) => {
            is_description(text, fields.value.starts_with('"')) || is_shortened(text) || has_stand_in(text)
        }
        None => named_host(data).is_some() && has_stand_in(&fields.value),
    };
    let doubted =
        if is_doubted { &fields.value } else { Some(&fields.name).filter(|name| is_example_name(name))? };
    let advice = "if so, replace it with the value from your provider";
    Some(format!(
        "'{}' seems to be a description, an example or a shortened value; {advice}",
        excerpt(doubted)
    ))
}

/// Whether a text has only words, as `Site verification token` and `code=API_KEY` do.
fn is_description(text: &str, is_quoted: bool) -> bool {
    let count = text.split_whitespace().count();
    if count > 1 {
        return !text.contains('=') && (is_telling(text) || !is_quoted && count > 2);
    }
    let value = text.rsplit(['=', ':']).next().unwrap_or(text);
    value.contains(['_', '-'])
        && value.chars().all(|c| c.is_alphabetic() || c == '_' || c == '-')
        && is_telling(value)
}

fn is_shortened(text: &str) -> bool {
    let text = text.replace('\u{2026}', "...");
    // A sentence may end in dots too.
    text.trim_end_matches('.').contains("...") || text.ends_with("...") && !text.contains(' ')
}

fn has_stand_in(text: &str) -> bool {
    let is_mask = |word: &str| word.len() > 3 && word.chars().all(|c| c.eq_ignore_ascii_case(&'x'));
    let words = text.split_whitespace().filter(|word| word.contains(['.', '-', '_', '=']) || *word == text);
    let mut parts = words.flat_map(|word| word.split(['.', '-', '_', '=', ':', ';', '@']));
    parts.any(|part| is_among(part, &STAND_INS) || is_mask(part))
}

/// An owner is the user's choice, so only capitals mark a part of it as an example.
fn is_example_name(name: &str) -> bool {
    name.split(['.', '-', '_']).any(|part| part.chars().all(char::is_uppercase) && has_stand_in(part))
}

/// Whether words in brackets stand for the text or a part of a value, as in `code=<your token>`.
fn has_bracketed_words(text: &str, is_quoted: bool) -> bool {
    let is_word = |c: char| c.is_alphabetic() || matches!(c, ' ' | '-' | '_' | '.');
    // Markup, sentences and the templates of URLs have brackets too.
    let is_data =
        |open: char| text.contains("</") || open == '(' && is_quoted || open == '{' && text.contains("://");
    let mut brackets = BRACKETS.into_iter().filter(|(open, _)| !is_data(*open));
    brackets.any(|(open, close)| {
        text.match_indices(open).any(|(at, _)| {
            let (before, after) =
                (text.get(..at).unwrap_or_default(), text.get(at + 1..).unwrap_or_default());
            let rest = after.trim_start_matches(is_word);
            let starts_value = before.is_empty() || before.ends_with(['=', ':', '.', '-', '_', '@', open]);
            let inner = after.strip_suffix(rest).unwrap_or_default();
            let is_placeholder = open == '<' && !is_quoted && inner.len() > 1 || is_telling(inner);
            starts_value && rest.starts_with(close) && is_placeholder
        })
    })
}

fn is_telling(text: &str) -> bool {
    text.split([' ', '-', '_', '.']).any(|word| is_among(word, &TELLING_WORDS))
}

fn check_domain(text: &str, domain: &str) -> Result<(), String> {
    // Only whole words count: `s1-your-domain-com` is a placeholder, and `parkyourdomain` is not.
    let is_example = |label: &str| {
        let mut end = String::new();
        label.rsplit(['-', '_']).take(MAX_DOMAIN_WORDS).any(|word| {
            end.insert_str(0, &word.to_ascii_lowercase());
            DOMAINS.contains(&end.strip_suffix("com").unwrap_or(&end))
        })
    };
    let mut labels = text.split(|c: char| !c.is_alphanumeric() && c != '-' && c != '_');
    match labels.find(|label| is_example(label)) {
        Some(label) if words::has_data(text) && !domain.split('.').any(is_example) => Err(format!(
            "{} is a placeholder for your domain; write {{zone}} for the whole domain",
            excerpt(label)
        )),
        _ => Ok(()),
    }
}
