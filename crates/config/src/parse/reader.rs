//! Reads a configuration tree key by key, recording every error and every declared key.
//!
//! One call per key, `section.get("default_ttl", 3600, "…")`, drives parsing, the unknown-key check, the
//! sample file and `config show`, so they cannot diverge. A derived deserializer would stop at the first
//! error and could not list defaults or descriptions. Most calls are rows of `section!`.
//!
//! Invariants: reading never fails, it records a [`ValidationError`] and falls back to the default; an undeclared key is an
//! error; an explicit null counts as absent.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::RangeInclusive;
use std::time::Duration;

use serde_json::{Map, Value};

use super::setting::{Setting, expected};

/// A configuration validation error.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ValidationError {
    /// The key's path, such as `producer.zone_purge.interval`, or `[0].targets[1].type` in a pool file.
    pub path: String,
    /// The error message.
    pub problem: String,
}

impl fmt::Display for ValidationError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.path.is_empty() {
            f.write_str(&self.problem)
        } else {
            write!(f, "{}: {}", self.path, self.problem)
        }
    }
}

/// A declared section or key.
#[derive(Debug)]
pub(crate) enum Line {
    Section { path: String, about: &'static str },
    Key { path: String, key: &'static str, about: &'static str, default: Fallback, value: Option<String> },
}

/// The default of a key, or an example if it has none, as TOML.
#[derive(Debug)]
pub(crate) enum Fallback {
    Default(String),
    Nothing { example: String },
}

/// The errors and declarations collected while reading.
#[derive(Debug, Default)]
pub(crate) struct Findings {
    pub(crate) errors: Vec<ValidationError>,
    pub(crate) lines: Vec<Line>,
}

/// A section (TOML table) being read.
#[derive(Debug)]
pub(crate) struct Section<'f> {
    path: String,
    unread: Map<String, Value>,
    known: Vec<&'static str>,
    findings: &'f mut Findings,
}

/// Reads the whole tree. `read` declares the sections.
pub(crate) fn read_tree<T>(tree: Value, read: impl FnOnce(&mut Section<'_>) -> T) -> (T, Findings) {
    let mut findings = Findings::default();
    let result = read_section(String::new(), tree, &mut findings, read);
    (result, findings)
}

/// Reads an empty section, which gives each key its default.
pub(crate) fn defaults<T>(read: impl FnOnce(&mut Section<'_>) -> T) -> T {
    read_tree(Value::Object(Map::new()), read).0
}

fn read_section<T>(
    path: String,
    tree: Value,
    findings: &mut Findings,
    read: impl FnOnce(&mut Section<'_>) -> T,
) -> T {
    let mut section = Section::open(path, tree, findings);
    let result = read(&mut section);
    section.close();
    result
}

/// Reads a list of sections, skipping items for which `read` returns `None`.
pub(crate) fn read_list<T>(
    tree: Value,
    read: impl FnMut(&mut Section<'_>) -> Option<T>,
) -> (Vec<T>, Vec<ValidationError>) {
    let mut findings = Findings::default();
    let items = read_items("", tree, &mut findings, read);
    (items, findings.errors)
}

fn read_items<T>(
    path: &str,
    tree: Value,
    findings: &mut Findings,
    mut read: impl FnMut(&mut Section<'_>) -> Option<T>,
) -> Vec<T> {
    let items = match tree {
        Value::Array(items) => items,
        other => {
            let problem = expected("a list", &other);
            findings.errors.push(ValidationError { path: path.to_owned(), problem });
            Vec::new()
        }
    };
    let read_one = |(index, item)| read_section(format!("{path}[{index}]"), item, findings, &mut read);
    items.into_iter().enumerate().filter_map(read_one).collect()
}

impl<'f> Section<'f> {
    fn open(path: String, value: Value, findings: &'f mut Findings) -> Self {
        let unread = match value {
            Value::Object(table) => table,
            other => {
                let problem = expected("a section with keys", &other);
                findings.errors.push(ValidationError { path: path.clone(), problem });
                Map::new()
            }
        };
        Self { path, unread, known: Vec::new(), findings }
    }

    fn close(self) {
        for key in self.unread.keys() {
            let path = join(&self.path, key);
            let problem = format!("unknown key; known keys: {}", self.known.join(", "));
            self.findings.errors.push(ValidationError { path, problem });
        }
    }

    /// Reads a subsection described by `about`.
    pub(crate) fn section<T>(
        &mut self,
        key: &'static str,
        about: &'static str,
        read: impl FnOnce(&mut Section<'_>) -> T,
    ) -> T {
        let value = self.take(key).unwrap_or_else(|| Value::Object(Map::new()));
        let path = join(&self.path, key);
        self.findings.lines.push(Line::Section { path: path.clone(), about });
        read_section(path, value, self.findings, read)
    }

    /// [`Self::section`] with the description last, as a row of `section!` passes it.
    pub(crate) fn subsection<T>(
        &mut self,
        key: &'static str,
        read: impl FnOnce(&mut Section<'_>) -> T,
        about: &'static str,
    ) -> T {
        self.section(key, about, read)
    }

    /// Leaves a row of `section!` to `read`, which gets the row's key and description.
    pub(crate) fn custom<T>(
        &mut self,
        key: &'static str,
        read: impl FnOnce(&mut Section<'_>, &'static str, &'static str) -> T,
        about: &'static str,
    ) -> T {
        read(self, key, about)
    }

    /// Reads all keys that have not been read yet as subsections with arbitrary names.
    pub(crate) fn other_sections<T>(
        &mut self,
        about: &'static str,
        mut read: impl FnMut(&mut Section<'_>, &str) -> T,
    ) -> Vec<T> {
        let read_one = |(name, value): (String, Value)| {
            let path = join(&self.path, &name);
            self.findings.lines.push(Line::Section { path: path.clone(), about });
            read_section(path, value, self.findings, |s| read(s, &name))
        };
        std::mem::take(&mut self.unread).into_iter().map(read_one).collect()
    }

    /// The sections and keys that have been read so far, in the whole tree.
    pub(crate) fn lines(&self) -> &[Line] {
        &self.findings.lines
    }

    /// Whether a key that has not been read yet is set.
    pub(crate) fn has(&self, key: &str) -> bool {
        self.unread.get(key).is_some_and(|value| !value.is_null())
    }

    /// Reads a key that has a default.
    pub(crate) fn get<T: Setting>(&mut self, key: &'static str, default: T, about: &'static str) -> T {
        let given = self.given(key);
        let fallback = Fallback::Default(default.print());
        let value = given.unwrap_or(default);
        self.findings.lines.push(Line::Key {
            path: join(&self.path, key),
            key,
            about,
            default: fallback,
            value: Some(value.print()),
        });
        value
    }

    /// Reads a number and checks that it is in `range`.
    pub(crate) fn within<T>(
        &mut self,
        key: &'static str,
        default: T,
        range: RangeInclusive<T>,
        about: &'static str,
    ) -> T
    where
        T: Setting + PartialOrd,
    {
        let value = self.get(key, default, about);
        self.check(key, range.contains(&value), || {
            format!(
                "must be from {} to {}, not {}",
                range.start().print(),
                range.end().print(),
                value.print()
            )
        });
        value
    }

    /// Reads a duration and checks that it is not zero.
    pub(crate) fn nonzero(&mut self, key: &'static str, default: Duration, about: &'static str) -> Duration {
        let value = self.get(key, default, about);
        self.check(key, !value.is_zero(), || String::from("must not be zero"));
        value
    }

    /// Reads an optional key. The sample file shows `example`.
    pub(crate) fn optional<T: Setting>(
        &mut self,
        key: &'static str,
        example: impl Into<T>,
        about: &'static str,
    ) -> Option<T> {
        let given = self.given(key);
        let fallback = Fallback::Nothing { example: example.into().print() };
        self.findings.lines.push(Line::Key {
            path: join(&self.path, key),
            key,
            about,
            default: fallback,
            value: given.as_ref().map(T::print),
        });
        given
    }

    /// Reads an optional key without listing it in the sample file.
    pub(crate) fn given<T: Setting>(&mut self, key: &'static str) -> Option<T> {
        match T::read(&self.take(key)?) {
            Ok(value) => Some(value),
            Err(problem) => {
                self.check(key, false, || problem);
                None
            }
        }
    }

    /// Reads a required key. If it returns `None`, an error has been recorded.
    pub(crate) fn required<T: Setting>(&mut self, key: &'static str) -> Option<T> {
        self.check(key, self.has(key), || String::from("is missing"));
        self.given(key)
    }

    /// Reads an optional list of sections, skipping items for which `read` returns `None`.
    pub(crate) fn items<T>(
        &mut self,
        key: &'static str,
        read: impl FnMut(&mut Section<'_>) -> Option<T>,
    ) -> Option<Vec<T>> {
        let list = self.take(key)?;
        Some(read_items(&join(&self.path, key), list, self.findings, read))
    }

    /// Reads an optional subsection.
    pub(crate) fn map<T>(
        &mut self,
        key: &'static str,
        read: impl FnOnce(&mut Section<'_>) -> T,
    ) -> Option<T> {
        let value = self.take(key)?;
        Some(read_section(join(&self.path, key), value, self.findings, read))
    }

    /// Reads an optional map of arbitrary keys to scalars, converting the values to strings.
    pub(crate) fn texts(&mut self, key: &'static str) -> Option<BTreeMap<String, String>> {
        let mut texts = BTreeMap::new();
        let Value::Object(map) = self.take(key)? else {
            self.check(key, false, || String::from("expected a map of keys and values"));
            return Some(texts);
        };
        for (name, value) in map {
            let text = match value {
                Value::String(text) => text,
                Value::Bool(_) | Value::Number(_) => value.to_string(),
                // The error omits the value, which may be a secret.
                _ => {
                    self.check(&join(key, &name), false, || String::from("expected a single value"));
                    continue;
                }
            };
            texts.insert(name, text);
        }
        Some(texts)
    }

    /// Records an error for `key` unless `valid` is true.
    pub(crate) fn check(&mut self, key: &str, valid: bool, problem: impl FnOnce() -> String) {
        if !valid {
            self.findings.errors.push(ValidationError { path: join(&self.path, key), problem: problem() });
        }
    }

    fn take(&mut self, key: &'static str) -> Option<Value> {
        self.known.push(key);
        self.unread.remove(key).filter(|value| !value.is_null())
    }
}

fn join(path: &str, key: &str) -> String {
    if path.is_empty() { key.to_owned() } else { format!("{path}.{key}") }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn read(tree: Value) -> ((u32, Option<bool>), Vec<String>) {
        let (value, findings) = read_tree(tree, |root| {
            root.section("a", "about a", |a| {
                (a.within("n", 5u32, 1..=9, "a number"), a.optional("flag", true, "?"))
            })
        });
        (value, findings.errors.iter().map(ValidationError::to_string).collect())
    }

    #[test]
    fn absent_keys_use_defaults() {
        assert_eq!(read(json!({})), ((5, None), vec![]));
        assert_eq!(read(json!({"a": {"n": 2, "flag": "false"}})), ((2, Some(false)), vec![]));
    }

    #[test]
    fn records_every_error_with_its_path() {
        let (value, errors) = read(json!({"a": {"n": "x", "m": 1, "flag": 3}, "b": {}}));
        assert_eq!(value, (5, None));
        assert_eq!(
            errors,
            [
                "a.n: expected a whole number from 0 to 4294967295, found \"x\"",
                "a.flag: expected true or false, found 3",
                "a.m: unknown key; known keys: n, flag",
                "b: unknown key; known keys: a",
            ]
        );
        assert_eq!(read(json!({"a": {"n": 10}})).1, ["a.n: must be from 1 to 9, not 10"]);
        assert_eq!(read(json!({"a": 1})).1, ["a: expected a section with keys, found 1"]);
    }
}
