//! Patterns for domain names: `*` stands for any characters, dots included, and `\*` for a star. Case is ignored.

use super::name::Name;

/// Splits a pattern at each `*` that is not escaped. Other escapes are part of the name.
pub(crate) fn split_at_wildcards(pattern: &str) -> Vec<String> {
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

/// True if the pattern matches the whole name, with its final dot.
pub(crate) fn matches(pattern: &str, name: &Name) -> bool {
    let (literals, name) = (split_at_wildcards(&comparable(pattern)), comparable(name.as_str()));
    match literals.as_slice() {
        [first, middle @ .., last] => {
            let rest = name.strip_prefix(first.as_str()).and_then(|rest| rest.strip_suffix(last.as_str()));
            let skip = |rest, literal: &String| str::split_once(rest, literal.as_str()).map(|(_, rest)| rest);
            rest.and_then(|rest| middle.iter().try_fold(rest, skip)).is_some()
        }
        _ => literals == [name],
    }
}

/// False if the end of the pattern rules out every name of the zone.
pub(crate) fn may_match_in(pattern: &str, zone: &Name) -> bool {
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
            ("a*b*c.org.", "a1c.org.", false),
            ("ab*ba.org.", "aba.org.", false),
            ("\\*.example.org.", "*.example.org.", true),
            ("\\*.example.org.", "a.example.org.", false),
            ("*.lab.example.org.", "a\\.lab.example.org.", false),
            ("*.lab.example.org.", "a\\\\.lab.example.org.", true),
        ] {
            assert_eq!(matches(pattern, &Name::parse(name).unwrap()), expected, "{pattern} {name}");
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
