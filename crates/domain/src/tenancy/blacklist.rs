//! Matches zone names against blacklist patterns. Patterns use Python's `re` syntax and are translated for the Rust
//! engine.
//!
//! Invariants:
//! - Matching takes linear time. Lookarounds and backreferences have a step limit, and exceeding it counts as a match.
//! - A pattern is searched anywhere in the name, including its trailing dot, both as written and in lower case.
//! - A pattern that does not compile matches every name, so the blacklist fails closed.

use std::iter::Peekable;
use std::str::Chars;

use fancy_regex::{Regex, RegexBuilder};

use crate::dns::name::Name;

/// Maximum size of a compiled pattern, in bytes.
const SIZE_LIMIT: usize = 1 << 20;
/// Maximum backtracking steps, which take a few milliseconds.
const BACKTRACK_LIMIT: usize = 100_000;

/// Returns true if any pattern matches `name`.
#[must_use]
pub fn matches(patterns: &[String], name: &Name) -> bool {
    let (written, lower) = (name.as_str(), name.as_str().to_ascii_lowercase());
    let is_found = |regex: &Regex, text: &str| regex.is_match(text).unwrap_or(true);
    patterns.iter().any(|pattern| {
        compile(pattern)
            .is_none_or(|regex| is_found(&regex, written) || lower != written && is_found(&regex, &lower))
    })
}

/// Returns true if the pattern compiles.
#[must_use]
pub fn is_pattern(text: &str) -> bool {
    compile(text).is_some()
}

fn compile(pattern: &str) -> Option<Regex> {
    RegexBuilder::new(&translate(pattern))
        .backtrack_limit(BACKTRACK_LIMIT)
        .delegate_size_limit(SIZE_LIMIT)
        .build()
        .ok()
}

/// Translates Python syntax: disables nested classes and escapes that Python lacks, and rewrites `{,n}` as `{0,n}`.
fn translate(pattern: &str) -> String {
    let mut out = String::with_capacity(pattern.len() + 8);
    let mut rest = pattern.chars().peekable();
    while let Some(c) = rest.next() {
        match c {
            '\\' => translate_escape(&mut rest, &mut out),
            '[' => translate_class(&mut rest, &mut out),
            '{' if rest.peek() == Some(&',') => out.push_str("{0"),
            _ => out.push(c),
        }
    }
    out
}

/// Translates an escape. Alphanumeric escapes are unchanged except `\Z`; all others are literals.
fn translate_escape(rest: &mut Peekable<Chars<'_>>, out: &mut String) {
    match rest.next() {
        None => out.push('\\'),
        Some('Z') => out.push_str("\\z"),
        Some(c) if c.is_ascii_alphanumeric() || r"\.+*?()|[]{}^$#&-~".contains(c) => out.extend(['\\', c]),
        Some(c) => out.push(c),
    }
}

/// Translates a character class, escaping the operators that are literal in Python.
fn translate_class(rest: &mut Peekable<Chars<'_>>, out: &mut String) {
    out.push('[');
    out.extend(rest.next_if_eq(&'^'));
    if rest.next_if_eq(&']').is_some() {
        out.push_str("\\]");
    }
    while let Some(c) = rest.next() {
        match c {
            ']' => {
                out.push(']');
                return;
            }
            '\\' => translate_escape(rest, out),
            '[' | '&' | '~' => out.extend(['\\', c]),
            _ => out.push(c),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn blocked(pattern: &str, name: &str) -> bool {
        matches(&[pattern.to_owned()], &Name::parse(name).unwrap())
    }

    #[test]
    fn pattern_is_unanchored() {
        assert!(blocked("^www\\.", "www.example.org."));
        assert!(blocked("bank", "my-bank.example.org."));
        assert!(!blocked("^bank", "my-bank.example.org."));
        assert!(!blocked("BANK", "bank.example.org."));
        assert!(blocked("org\\.$", "example.org."));
    }

    #[test]
    fn uppercase_does_not_bypass_pattern() {
        assert!(blocked("^bank\\.", "Bank.example.org."));
        assert!(blocked("[A-Z]", "Bank.example.org.") && !blocked("[A-Z]", "bank.example.org."));
    }

    /// Each case has a name that matches and one that does not in Python 3.
    #[test]
    fn matches_like_python() {
        for (pattern, found, not_found) in [
            (r"^(?!www\.).*\.org\.$", "a.example.org.", "www.example.org."),
            (r"(?<!my-)bank\.", "bank.example.", "my-bank.example."),
            (r"(?<=a\.)b\.", "a.b.", "c.b."),
            (r"^(.+)\.\1\.$", "a.a.", "a.b."),
            (r"^(?P<label>\w+)\.(?P=label)\.", "a.a.b.", "a.b."),
            (r"(?i)BANK", "bank.example.", "shop.example."),
            (r"\Aa\.b\.\Z", "a.b.", "a.b.c."),
            (r"^a{,2}\.", "aa.b.", "aaa.b."),
            (r"^[[a]+\.", "a.b.", "b.b."),
            (r"^[]a-]\.", "a.b.", "b.b."),
            (r"^[^]a]\.", "b.b.", "a.b."),
            (r"^[a&&b]+\.c", "ab.c.", "d.c."),
            (r"^a\-b\_c\.", "a-b_c.d.", "ab.c."),
            (r"(?:^|\.)evil\.", "so.evil.org.", "medieval.org."),
            (r"^(a|b)(?(1)c)\.", "ac.b.", "a.b."),
            (r"\bx\b", "a-x.b.", "ax.b."),
        ] {
            assert!(blocked(pattern, found), "{pattern} {found}");
            assert!(!blocked(pattern, not_found), "{pattern} {not_found}");
            assert!(is_pattern(pattern), "{pattern}");
        }
        assert!(!blocked(r"\<a", "a.b."), "escaped punctuation is literal in Python");
    }

    #[test]
    fn backtracking_is_bounded() {
        let long = format!("{}.{}.{}.", "a".repeat(60), "a".repeat(60), "b".repeat(60));
        assert!(!blocked("^(a+)+$", &long));
        assert!(blocked(r"^((a+)+\2)+(?=c)$", &long), "exceeding the step limit counts as a match");
    }

    #[test]
    fn invalid_pattern_blocks_all_names() {
        for pattern in ["(", "[a", "*", r"\"] {
            assert!(blocked(pattern, "example.org.") && !is_pattern(pattern), "{pattern}");
        }
        assert!(!matches(&[], &Name::parse("example.org.").unwrap()));
    }
}
