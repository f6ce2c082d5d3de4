//! Declares the fields of a request body and which of them the client may set.
//!
//! Invariants:
//! - Fields are processed in request order, and unknown fields are rejected.
//! - A read-only field is accepted only with its current value. An immutable field may also be set while it is null.

use std::cell::OnceCell;

use serde_json::Value;

use super::body::Object;
use crate::domain::violation::{PathElement, ValidatorValue, Violation};
use crate::http::error::ApiError;
use crate::transport::Fault;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Access {
    Write,
    /// The client may set it once.
    Immutable,
    ReadOnly,
}

/// The fields of one resource type.
#[derive(Debug)]
pub(crate) struct FieldSet {
    /// Resource name used in error messages.
    pub(crate) resource: &'static str,
    pub(crate) members: &'static [(&'static str, Access)],
}

impl FieldSet {
    /// Validates `object` and calls `set` for each field to apply. `current` renders the existing resource (null on
    /// create). It is called at most once, and only if a field has to be compared.
    pub(crate) fn read<'o>(
        &self,
        object: &'o Object,
        current: impl Fn() -> Value,
        mut set: impl FnMut(&'o str, &'o Value) -> Result<(), ApiError>,
    ) -> Result<(), ApiError> {
        let rendered = OnceCell::new();
        let stored = |name: &str| rendered.get_or_init(&current).get(name).unwrap_or(&Value::Null);
        let mut refused = Vec::new();
        for (name, value) in object.members() {
            let access = self.members.iter().find(|(known, _)| *known == name).map(|(_, access)| *access);
            match access {
                None => refused.push(name),
                Some(Access::Write) => set(name, value)?,
                Some(Access::Immutable) if stored(name).is_null() => set(name, value)?,
                Some(Access::Immutable | Access::ReadOnly) if stored(name) == value => {}
                Some(Access::Immutable | Access::ReadOnly) => {
                    refused.push(name);
                    break;
                }
            }
        }
        if refused.is_empty() { Ok(()) } else { Err(self.refuse(&refused)) }
    }

    fn refuse(&self, names: &[&str]) -> ApiError {
        let quoted: Vec<String> = names.iter().map(|name| quoted(name)).collect();
        ApiError::invalid_object(format!(
            "Provided object does not match schema. Keys [{}] are not valid for {}",
            quoted.join(", "),
            self.resource
        ))
    }
}

/// Quotes a string like Python's `repr`.
fn quoted(text: &str) -> String {
    let quote = if text.contains('\'') && !text.contains('"') { '"' } else { '\'' };
    let mut out = String::with_capacity(text.len() + 2);
    out.push(quote);
    for c in text.chars() {
        match c {
            '\\' => out.push_str("\\\\"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            c if c == quote => out.extend(['\\', c]),
            c => out.push(c),
        }
    }
    out.push(quote);
    out
}

/// Builds the violation for a missing required field.
pub(crate) fn missing(name: &str) -> Violation {
    Violation {
        path: vec![name_at("records"), PathElement::Index(0), name_at(name)],
        message: format!("'{name}' is a required property"),
        validator: "required".to_owned(),
        validator_value: list(name),
    }
}

/// Unwraps required fields, or reports all that are missing.
pub(crate) fn required<T, const N: usize>(members: [(&str, Option<T>); N]) -> Result<[T; N], ApiError> {
    let absent: Vec<Violation> =
        members.iter().filter(|(_, value)| value.is_none()).map(|(name, _)| missing(name)).collect();
    let values: Vec<T> = members.into_iter().filter_map(|(_, value)| value).collect();
    values.try_into().map_err(|_| Fault::violations(absent).into())
}

pub(crate) fn name_at(name: &str) -> PathElement {
    PathElement::Name(name.to_owned())
}

pub(crate) fn list(text: &str) -> ValidatorValue {
    ValidatorValue::List(vec![Some(text.to_owned())])
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const FIELDS: FieldSet = FieldSet {
        resource: "thing",
        members: &[
            ("name", Access::Immutable),
            ("size", Access::Write),
            ("status", Access::ReadOnly),
            ("updated_at", Access::ReadOnly),
        ],
    };

    /// Returns the names of the fields set, or the error message.
    fn read(body: &str, current: &Value) -> Result<Vec<String>, String> {
        let object = Object::parse(body.as_bytes()).unwrap();
        let mut set = Vec::new();
        FIELDS
            .read(
                &object,
                || current.clone(),
                |name, _| {
                    set.push(name.to_owned());
                    Ok(())
                },
            )
            .map_err(|error| error.to_string())?;
        Ok(set)
    }

    fn refused(body: &str, current: &Value) -> String {
        let text = read(body, current).unwrap_err();
        let text = text.strip_prefix("invalid_object: Provided object does not match schema. Keys ").unwrap();
        text.strip_suffix(" are not valid for thing").unwrap().to_owned()
    }

    #[test]
    fn create_accepts_all_but_read_only_fields() {
        assert_eq!(
            read(r#"{"size": 1, "name": "n", "status": null}"#, &Value::Null).unwrap(),
            ["size", "name"]
        );
        assert_eq!(refused(r#"{"status": "ACTIVE"}"#, &Value::Null), "['status']");
    }

    #[test]
    fn unchanged_read_only_fields_are_accepted() {
        let current = json!({"name": "n", "size": 1, "status": "ACTIVE", "updated_at": null});
        let echo = r#"{"name": "n", "status": "ACTIVE", "updated_at": null}"#;
        assert_eq!(read(echo, &current).unwrap(), [""; 0]);
        assert_eq!(refused(r#"{"name": "m"}"#, &current), "['name']");
        assert_eq!(refused(r#"{"status": "ERROR"}"#, &current), "['status']");
    }

    #[test]
    fn unknown_fields_are_listed_up_to_first_read_only_field() {
        assert_eq!(refused(r#"{"b": 1, "size": 2, "a'": 3}"#, &Value::Null), r#"['b', "a'"]"#);
        assert_eq!(refused(r#"{"b": 1, "status": 2, "c": 3}"#, &Value::Null), "['b', 'status']");
        assert_eq!(refused(r#"{"a'\"\\": 1}"#, &Value::Null), r#"['a\'"\\']"#);
    }
}
