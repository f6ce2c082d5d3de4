//! Reads typed options and builds the tree of Ordain's keys, remembering where each came from.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::{Map, Value};

use super::options::{Given, Options};
use crate::parse::{duration, ini};

/// A section and a key of Designate's. Alternative keys are separated by `|`, and the first that is set counts.
pub(super) type Opt<'a> = (&'a str, &'a str);

/// An option cannot be mapped.
pub(super) struct Problem {
    /// The key of Ordain's that it would have set.
    pub(super) key: String,
    pub(super) place: String,
    pub(super) problem: String,
}

/// A parsed option.
#[derive(Clone)]
pub(super) struct Found<T> {
    pub(super) place: String,
    pub(super) value: T,
}

/// Parses an option's text. `None` means that the option counts as unset.
pub(super) type Parse<T> = fn(&str) -> Result<Option<T>, String>;

pub(super) struct Mapper {
    pub(super) options: Options,
    pub(super) tree: Value,
    /// The place of the option behind each key.
    pub(super) origins: BTreeMap<String, String>,
    pub(super) problems: Vec<Problem>,
    pub(super) warnings: Vec<String>,
}

impl Mapper {
    pub(super) fn new(options: Options) -> Self {
        let (tree, origins) = (Value::Object(Map::new()), BTreeMap::new());
        Self { options, tree, origins, problems: Vec::new(), warnings: Vec::new() }
    }

    /// Reads the last value of an option. A failure is recorded as a problem of `key`.
    pub(super) fn get<T>(
        &mut self,
        (section, names): Opt<'_>,
        key: &str,
        parse: Parse<T>,
    ) -> Option<Found<T>> {
        let given: Vec<Given> =
            names.split('|').filter_map(|name| self.options.all(section, name).pop()).collect();
        self.parse(given.into_iter().next()?, key, parse)
    }

    /// Reads all values of an option that may be repeated.
    pub(super) fn get_all(&mut self, (section, name): Opt<'_>, key: &str) -> Vec<Found<String>> {
        let given = self.options.all(section, name);
        given.into_iter().filter_map(|given| self.parse(given, key, text)).collect()
    }

    fn parse<T>(&mut self, Given { place, value }: Given, key: &str, parse: Parse<T>) -> Option<Found<T>> {
        match value.and_then(|text| parse(&text)) {
            Ok(value) => Some(Found { place, value: value? }),
            Err(problem) => {
                self.fail(key, &place, problem);
                None
            }
        }
    }

    /// Reads a boolean that is false by default.
    pub(super) fn is_on(&mut self, option: Opt<'_>, key: &str) -> bool {
        self.get(option, key, boolean).is_some_and(|found| found.value)
    }

    /// Sets `key` from an option, if that is set.
    pub(super) fn copy<T: Into<Value>>(&mut self, option: Opt<'_>, key: &str, parse: Parse<T>) {
        if let Some(Found { place, value }) = self.get(option, key, parse) {
            self.set_from(key, &place, value);
        }
    }

    pub(super) fn set_from(&mut self, key: &str, place: &str, value: impl Into<Value>) {
        self.origins.insert(key.to_owned(), place.to_owned());
        self.set(key, value);
    }

    /// Sets the key with this dotted path.
    pub(super) fn set(&mut self, key: &str, value: impl Into<Value>) {
        let nest = |inner, name: &str| Value::Object(Map::from_iter([(name.to_owned(), inner)]));
        super::merge(&mut self.tree, key.rsplit('.').fold(value.into(), nest));
    }

    pub(super) fn fail(&mut self, key: &str, place: &str, problem: impl Into<String>) {
        self.problems.push(Problem { key: key.to_owned(), place: place.to_owned(), problem: problem.into() });
    }

    pub(super) fn warn(&mut self, place: &str, warning: &str) {
        self.warnings.push(format!("{place}: {warning}"));
    }
}

pub(super) fn text(text: &str) -> Result<Option<String>, String> {
    if text.contains('\n') {
        return Err(String::from("the indented line below it continues its value; remove the indentation"));
    }
    Ok((!text.is_empty()).then(|| text.to_owned()))
}

pub(super) fn boolean(text: &str) -> Result<Option<bool>, String> {
    ini::boolean(text).map(Some).ok_or_else(|| expected("true or false", text))
}

pub(super) fn integer(text: &str) -> Result<Option<i64>, String> {
    (!text.is_empty()).then(|| text.parse().map_err(|_| expected("a whole number", text))).transpose()
}

/// Reads seconds, and returns a duration in Ordain's syntax.
pub(super) fn seconds(text: &str) -> Result<Option<String>, String> {
    let parse = || {
        let time = text.parse().ok().and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
        let millis = time.and_then(|time| u64::try_from((time.as_micros() + 500) / 1000).ok());
        millis
            .map(|millis| duration::print(Duration::from_millis(millis)))
            .ok_or_else(|| expected("seconds", text))
    };
    (!text.is_empty()).then(parse).transpose()
}

pub(super) fn list(text: &str) -> Result<Option<Vec<String>>, String> {
    let items = ini::list(text).into_iter().filter(|item| !item.is_empty());
    items.map(|item| self::text(item).map(Option::unwrap_or_default)).collect::<Result<_, _>>().map(Some)
}

/// Quotes only the first line, since a continuation line may be another option with a password.
pub(super) fn expected(what: &str, found: &str) -> String {
    match found.split_once('\n') {
        Some((first, _)) => format!("expected {what}, found {first:?} continued by an indented line"),
        None => format!("expected {what}, found {found:?}"),
    }
}
