//! Patterns for domain names: `*` stands for any characters, dots included, and `\*` for a star. Case is ignored.

use super::name::Name;

/// Splits a pattern at each `*` that is not escaped. Other escapes are part of the name.
pub fn split_at_wildcards(pattern: &str) -> Vec<String> {
    let (mut literals, mut current, mut chars) = (Vec::new(), String::new(), pattern.chars());
    while let Some(c) = chars.next() {
        match c {
            '*' => literals.push(std::mem::take(&mut current)),
            '\\' => match chars.next() {
                Some('*') => current.push('*'),
                next => current.extend(std::iter::once(c).chain(next)),
            },
            _ => current.push(c),
        }
    }
    literals.push(current);
    literals
}

/// Stands for `*` in a [`Pattern`]. Comparable text has no capital letters.
const WILDCARD: char = 'W';

/// A pattern that is prepared for matching many names.
#[derive(Debug, Clone)]
pub(crate) struct Pattern(String);

/// A name that is prepared for matching many patterns.
#[derive(Debug)]
pub(crate) struct Candidate(String);

impl Candidate {
    pub(crate) fn of(name: &Name) -> Self {
        Self(comparable(name.as_str()))
    }
}

impl Pattern {
    pub(crate) fn new(text: &str) -> Self {
        Self(split_at_wildcards(&comparable(text)).join(&WILDCARD.to_string()))
    }

    /// True if the pattern matches the whole name, with its final dot.
    pub(crate) fn matches(&self, Candidate(name): &Candidate) -> bool {
        let mut literals = self.0.split(WILDCARD);
        let (Some(first), Some(last)) = (literals.next(), literals.next_back()) else {
            return self.0 == *name;
        };
        let rest = name.strip_prefix(first).and_then(|rest| rest.strip_suffix(last));
        let skip = |rest, literal: &str| str::split_once(rest, literal).map(|(_, rest)| rest);
        rest.and_then(|rest| literals.try_fold(rest, skip)).is_some()
    }
}

/// False if the end of the pattern rules out every name of the zone.
pub fn may_match_in(pattern: &str, zone: &Name) -> bool {
    let literals = split_at_wildcards(&comparable(pattern));
    let (apex, end) = (comparable(zone.as_str()), literals.last().map_or("", String::as_str));
    let below = if zone.is_root() { apex.clone() } else { format!(".{apex}") };
    end == apex || end.ends_with(&below) || literals.len() > 1 && below.ends_with(end)
}

/// Lowercases, and respells a dot inside a label so that it cannot pass for the end of one.
fn comparable(text: &str) -> String {
    text.to_ascii_lowercase().replace("\\\\", "\\092").replace("\\.", "\\046")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pattern_matches_whole_names() {
        for (pattern, name, expected) in [
            ("www.example.org.", "WWW.example.org.", true),
            ("www.example.org.", "a.www.example.org.", false),
            ("*.Example.org.", "a.b.example.org.", true),
            ("*.example.org.", "example.org.", false),
            ("_acme-challenge.*", "_acme-challenge.www.example.org.", true),
            ("_acme-challenge.*", "x._acme-challenge.example.org.", false),
            ("a*b*c.org.", "a1b2c.org.", true),
            ("W.org.", "a.org.", false),
            ("*", "W.org.", true),
            ("a**.org.", "a.org.", true),
            ("a*b*c.org.", "a1c.org.", false),
            ("ab*ba.org.", "aba.org.", false),
            ("\\*.example.org.", "*.example.org.", true),
            ("\\*.example.org.", "a.example.org.", false),
            ("*.lab.example.org.", "a\\.lab.example.org.", false),
            ("*.lab.example.org.", "a\\\\.lab.example.org.", true),
        ] {
            let candidate = Candidate::of(&Name::parse(name).unwrap());
            assert_eq!(Pattern::new(pattern).matches(&candidate), expected, "{pattern} {name}");
        }
    }

    #[test]
    fn pattern_for_another_zone_is_recognized() {
        let zone = Name::parse("example.org.").unwrap();
        for pattern in ["*", "host*", "*.org.", "example.org.", "*.example.org.", "www.example.org."] {
            assert!(may_match_in(pattern, &zone), "{pattern}");
        }
        for pattern in ["", "www", "org.", "*.example.org", "*.example.net.", "myexample.org."] {
            assert!(!may_match_in(pattern, &zone), "{pattern}");
        }
    }
}
