//! Builds the commands that Ordain suggests, and makes users' text safe to print.
//!
//! Invariant: a value is one word to a POSIX shell, and never an option to the command.

use std::fmt::Display;

/// Returns `template` with the next of `values` in place of each `{}`, which must be a word of its own. A final
/// `{}` takes all remaining values.
///
/// Prefer an id to a name, because a name can mean something else in another project.
#[must_use]
pub fn suggest(template: &'static str, values: &[&dyn Display]) -> String {
    suggest_in_scope(template, values, &[])
}

/// Like [`suggest`], and adds the caller's own options, such as `--all-projects`.
#[must_use]
pub fn suggest_in_scope(template: &'static str, values: &[&dyn Display], scope: &[String]) -> String {
    let mut values = values.iter().map(ToString::to_string);
    let mut words = Vec::new();
    let mut end_of_options = None;
    let further = values.len().saturating_sub(template.matches("{}").count());
    for word in template.split(' ').chain(std::iter::repeat_n("{}", further)) {
        if word != "{}" {
            words.push(word.to_owned());
            continue;
        }
        let value = values.next().unwrap_or_default();
        if value.starts_with('-') && end_of_options.is_none() {
            end_of_options = Some(words.len());
            words.push("--".to_owned());
        }
        words.push(quoted(&value));
    }
    let operands = words.split_off(end_of_options.unwrap_or(words.len()));
    words.extend(scope.iter().map(|word| quoted(word)));
    words.extend(operands);
    words.join(" ")
}

fn quoted(word: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.,:/@=+".contains(c);
    // zsh expands a word that starts with `=`.
    if !word.is_empty() && !word.starts_with('=') && word.chars().all(is_plain) {
        return word.to_owned();
    }
    format!("'{}'", printable(word).replace('\'', r"'\''"))
}

/// True for a character that controls a terminal, breaks a line or reorders the text around it.
#[must_use]
pub fn is_unprintable(c: char) -> bool {
    c.is_control()
        || matches!(c, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Returns `text` with an escape in place of each [unprintable](is_unprintable) character.
#[must_use]
pub fn printable(text: &str) -> String {
    text.chars()
        .map(|c| if is_unprintable(c) { c.escape_default().to_string() } else { c.to_string() })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn value_stays_one_operand() {
        for (value, expected) in [
            ("example.org.", "show example.org. --all"),
            ("office laptop", "show 'office laptop' --all"),
            ("ci; echo $HOME", "show 'ci; echo $HOME' --all"),
            ("ada's", r"show 'ada'\''s' --all"),
            ("*.example.org.", "show '*.example.org.' --all"),
            ("=ls", "show '=ls' --all"),
            ("{}", "show '{}' --all"),
            ("", "show '' --all"),
            ("a\nb\u{202e}\u{9b}", r"show 'a\nb\u{202e}\u{9b}' --all"),
            ("--yes", "show --all -- --yes"),
        ] {
            assert_eq!(suggest_in_scope("show {}", &[&value], &["--all".to_owned()]), expected);
        }
        assert_eq!(suggest("add {}", &[&"a", &"b c"]), "add a 'b c'");
        assert_eq!(suggest("set {} A --ttl {}", &[&"www", &60]), "set www A --ttl 60");
    }
}
