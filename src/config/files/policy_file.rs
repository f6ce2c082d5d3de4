//! Parses a policy file: a YAML map from rule names to `oslo.policy` expressions.
//!
//! Invariants: every error has a line number; a rule may appear only once per file.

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

/// Parses a policy file. An empty file has no rules.
///
/// # Errors
/// Returns the first error in the file.
pub fn parse(text: &str) -> Result<Vec<RuleLine>, PolicyFileError> {
    let parsed: Option<Pairs> = serde_yaml_ng::from_str(text).map_err(|error| PolicyFileError {
        line: error.location().map_or(1, |location| location.line()),
        problem: error.to_string(),
    })?;
    let mut rules: Vec<RuleLine> = Vec::new();
    let mut from = 0;
    for (name, value) in parsed.map_or_else(Vec::new, |Pairs(pairs)| pairs) {
        from = find_key_line(text, &name, from);
        let line = from + 1;
        let problem = match value {
            _ if rules.iter().any(|rule| rule.name == name) => format!("rule {name} is defined twice"),
            value => match to_expression(&value) {
                Some(text) => {
                    rules.push(RuleLine { name, text, line });
                    from += 1;
                    continue;
                }
                None => format!("rule {name} must be a quoted string"),
            },
        };
        return Err(PolicyFileError { line, problem });
    }
    Ok(rules)
}

/// Converts a YAML value to a rule expression. Also accepts the legacy list form: a list of alternatives, each a check
/// or a list of checks that must all pass.
fn to_expression(value: &Value) -> Option<String> {
    let all = |checks: &Vec<Value>| {
        let checks: Option<Vec<_>> = checks.iter().map(Value::as_str).collect();
        Some(format!("({})", checks.filter(|checks| !checks.is_empty())?.join(" and ")))
    };
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Sequence(alternatives) => {
            let alternatives: Option<Vec<_>> = alternatives
                .iter()
                .map(|alternative| match alternative {
                    Value::String(check) => Some(check.clone()),
                    Value::Sequence(checks) => all(checks),
                    _ => None,
                })
                .collect();
            Some(alternatives?.join(" or "))
        }
        _ => None,
    }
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
        parse(text).unwrap().into_iter().map(|rule| (rule.name, rule.text, rule.line)).collect()
    }

    fn error_line(text: &str) -> usize {
        parse(text).unwrap_err().line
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
        assert_eq!(read(lists), [at("a", "(role:x and role:y) or role:z or (@)", 1), at("b", "", 2)]);
        assert_eq!(read("# nothing\n"), []);
        assert_eq!(read(""), []);
        assert_eq!(read("{\"a\": \"@\"}"), [at("a", "@", 1)]);
    }

    #[test]
    fn errors_report_line_number() {
        assert_eq!(error_line("a: '@'\nb: [\n"), 3);
        assert_eq!(error_line("a: '@'\n\nb: !\n"), 3);
        assert_eq!(error_line("a: '@'\nb:\n"), 2);
        assert_eq!(error_line("a: '@'\nb: [['role:admin', 7]]\n"), 2);
        assert_eq!(error_line("a: '@'\nc: '@'\na: '!'\n"), 3);
        assert_eq!(error_line("- a\n"), 1);
    }
}
