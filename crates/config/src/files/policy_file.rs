//! Parses a policy file: a YAML map from rule names to `oslo.policy` expressions.
//!
//! Invariants: every error has a line number; a value that is not understood never grants access.

use std::fmt;

use serde::Deserialize;
use serde::de::{Deserializer, MapAccess, Visitor};
use serde_yaml_ng::Value;

/// A rule and its position in the file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RuleLine {
    /// The rule name.
    pub name: String,
    /// The rule expression.
    pub text: String,
    /// The 1-based line number.
    pub line: usize,
}

/// An invalid policy file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {problem}")]
pub struct PolicyFileError {
    /// The 1-based line number.
    pub line: usize,
    /// The error message.
    pub problem: String,
}

/// Reads a policy file as `oslo.policy` does, and returns its rules and warnings. A rule may appear several times.
///
/// # Errors
/// Fails if the file is not a YAML or JSON map.
pub fn read(text: &str) -> Result<(Vec<RuleLine>, Vec<PolicyFileError>), PolicyFileError> {
    let text = text.trim_start_matches('\u{feff}');
    let (mut rules, mut warnings, mut from) = (Vec::<RuleLine>::new(), Vec::new(), 0);
    for (name, value) in pairs(text)? {
        let at = find_key_line(text, &name, from);
        let source = text.lines().nth(at).unwrap_or_default();
        // In a file written as one line, the next rule is on the same line.
        from = at + usize::from(!source.trim_start().starts_with('{'));
        let mut warn = |problem: &str| {
            warnings.push(PolicyFileError { line: at + 1, problem: format!("rule {name}: {problem}") });
        };
        if rules.iter().any(|rule| rule.name == name) {
            warn("is defined twice; this definition applies");
        }
        // An unquoted `!` is an empty YAML tag, but is meant to deny.
        let is_tag = source.split('#').next().is_some_and(|code| code.trim_end().ends_with('!'));
        let is_empty = value.is_null() || value.as_str() == Some("");
        let text = match value {
            _ if is_empty && is_tag => None,
            Value::Null => {
                // `oslo.policy` allows everyone here, but the usual cause is a value that was deleted or commented out.
                warn("has no value and never grants access; to allow everyone, write \"@\"");
                Some(UNCLEAR.to_owned())
            }
            Value::Sequence(alternatives) => from_list(&alternatives, &mut warn),
            value => value.as_str().map(str::to_owned),
        };
        let text = text.unwrap_or_else(|| {
            warn("is not a quoted string and never grants access");
            UNCLEAR.to_owned()
        });
        rules.push(RuleLine { name, text, line: at + 1 });
    }
    Ok((rules, warnings))
}

/// The expression of a rule whose value is not one. It is not a check either, so not even its negation grants access.
pub const UNCLEAR: &str = "<invalid>";

/// Converts the legacy list form, in which each string is a single check and empty alternatives are skipped.
fn from_list(alternatives: &[Value], warn: &mut dyn FnMut(&str)) -> Option<String> {
    let mut terms = Vec::new();
    for alternative in alternatives {
        let checks = match alternative {
            Value::Sequence(checks) => checks.as_slice(),
            Value::Null => &[],
            check if check.as_str() == Some("") => &[],
            check => std::slice::from_ref(check),
        };
        let mut all = Vec::new();
        for check in checks {
            let check = check.as_str()?;
            let is_single = (check.contains(':') || check == "@" || check == "!")
                && !check.contains(char::is_whitespace)
                && !check.starts_with('(')
                && !check.ends_with(')');
            if !is_single {
                warn(&format!("the list item {check:?} is not a single check and is always false"));
            }
            all.push(if is_single { check } else { "!" });
        }
        terms.extend((!all.is_empty()).then(|| format!("({})", all.join(" and "))));
    }
    Some(if terms.is_empty() && !alternatives.is_empty() { "!".into() } else { terms.join(" or ") })
}

fn pairs(text: &str) -> Result<Vec<(String, Value)>, PolicyFileError> {
    // YAML does not allow the tabs that JSON may be indented with.
    let parsed: Option<Pairs> = serde_json::from_str(text)
        .or_else(|_| serde_yaml_ng::from_str(text))
        .map_err(|error| PolicyFileError {
            line: error.location().map_or(1, |location| location.line()),
            problem: error.to_string(),
        })?;
    Ok(parsed.map_or_else(Vec::new, |Pairs(pairs)| pairs))
}

/// Returns the 0-based line of `key`, searching from line `from`. Falls back to `from` if it is not found.
fn find_key_line(text: &str, key: &str, from: usize) -> usize {
    let is_here = |line: &str| {
        let line = line.trim_start();
        let rest = ["\"", "'", ""]
            .iter()
            .find_map(|quote| line.strip_prefix(quote)?.strip_prefix(key)?.strip_prefix(quote));
        rest.is_some_and(|rest| rest.trim_start().starts_with(':'))
    };
    let found = text.lines().enumerate().skip(from).find(|(_, line)| is_here(line));
    found.map_or(from, |(at, _)| at)
}

/// The entries of a map in file order, including duplicate keys.
struct Pairs(Vec<(String, Value)>);

impl<'de> Deserialize<'de> for Pairs {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Rules;
        impl<'de> Visitor<'de> for Rules {
            type Value = Pairs;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a map from rule names to expressions")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Pairs, A::Error> {
                let mut pairs = Vec::new();
                while let Some(pair) = map.next_entry()? {
                    pairs.push(pair);
                }
                Ok(Pairs(pairs))
            }
        }
        deserializer.deserialize_map(Rules)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Vec<(String, String, usize)> {
        super::read(text).unwrap().0.into_iter().map(|rule| (rule.name, rule.text, rule.line)).collect()
    }

    fn error_line(text: &str) -> usize {
        super::read(text).unwrap_err().line
    }

    #[test]
    fn parses_rules_with_line_numbers() {
        let text = "# ours\n---\n\n\"get_zone\": \"role:reader\"\n\nhelper : '@'\n'owner': >\n  role:a\n  or role:b\nget_tld: ''\n";
        let at = |name: &str, text: &str, line| (name.to_owned(), text.to_owned(), line);
        assert_eq!(
            read(text),
            [
                at("get_zone", "role:reader", 4),
                at("helper", "@", 6),
                at("owner", "role:a or role:b\n", 7),
                at("get_tld", "", 10)
            ]
        );
        let lists = "a: [['role:x', 'role:y'], 'role:z', ['@']]\nb: []\n";
        assert_eq!(read(lists), [at("a", "(role:x and role:y) or (role:z) or (@)", 1), at("b", "", 2)]);
        assert_eq!(read("# nothing\n"), []);
        assert_eq!(read(""), []);
        assert_eq!(read("{\"a\": \"@\"}"), [at("a", "@", 1)]);
    }

    #[test]
    fn lenient_reading_warns_about_every_odd_value() {
        let text =
            "\u{feff}a: '@'\nb: !\nc:\nd: false\ne: [[], 'role:x or @', ['role:y']]\nf: [[]]\na: '!'\n";
        let (rules, warnings) = super::read(text).unwrap();
        let texts: Vec<&str> = rules.iter().map(|rule| rule.text.as_str()).collect();
        assert_eq!(texts, ["@", UNCLEAR, UNCLEAR, UNCLEAR, "(!) or (role:y)", "!", "!"]);
        assert_eq!(warnings.iter().map(|warning| warning.line).collect::<Vec<_>>(), [2, 3, 4, 5, 7]);
        assert_eq!(super::read("{\n\t\"a\": \"@\"\n}").unwrap().0[0].line, 2);
    }

    #[test]
    fn errors_report_line_number() {
        assert_eq!(error_line("a: '@'\nb: [\n"), 3);
        assert_eq!(error_line("- a\n"), 1);
    }
}
