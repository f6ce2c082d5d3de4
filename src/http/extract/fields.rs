//! The table of a request body's fields, which gives their access, limits, parsers and OpenAPI description.
//!
//! Invariants:
//! - Fields are processed in request order, and unknown fields are rejected.
//! - A read-only field is accepted only with its current value. An immutable field may also be set while it is null.
//!
//! `Body::create` and `Body::changes` build the OpenAPI schema from the rows and from the response's fields of the
//! same names. If the response has no such fields, give each row a type with `typed` and use `Body::named`. A
//! response's links are a `Links`.

use std::borrow::Cow;
use std::cell::OnceCell;

use ordain_domain::violation::{PathElement, ValidatorValue, Violation};
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::Serialize;
use serde_json::Value;

use super::body::Object;
use super::value::{self, bad_value};
use crate::http::error::ApiError;
use crate::transport::Fault;

/// Generates a schema and registers the schemas it references.
pub(crate) type SchemaFn = fn(&mut SchemaGenerator) -> Schema;
type Setter<T> = fn(&mut T, Input<'_>) -> Result<(), ApiError>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Access {
    Write,
    /// The client may set it once.
    Immutable,
    ReadOnly,
}

/// Everything about a field except its parser.
#[derive(Clone, Copy)]
pub(crate) struct Spec {
    pub(crate) name: &'static str,
    pub(crate) access: Access,
    /// Whether a create request must have it.
    pub(crate) required: bool,
    /// In characters.
    pub(crate) max_length: Option<usize>,
    pub(crate) range: Option<(i64, i64)>,
    /// The schema and description, if the response has no such field to take them from.
    pub(crate) schema: Option<(SchemaFn, &'static str)>,
    pub(crate) example: Option<&'static str>,
}

/// Starts the declaration of a writable, optional field.
pub(crate) const fn field(name: &'static str) -> Spec {
    Spec {
        name,
        access: Access::Write,
        required: false,
        max_length: None,
        range: None,
        schema: None,
        example: None,
    }
}

impl Spec {
    pub(crate) const fn access(self, access: Access) -> Self {
        Self { access, ..self }
    }

    pub(crate) const fn required(self) -> Self {
        Self { required: true, ..self }
    }

    pub(crate) const fn max(self, characters: usize) -> Self {
        Self { max_length: Some(characters), ..self }
    }

    pub(crate) const fn range(self, min: i64, max: i64) -> Self {
        Self { range: Some((min, max)), ..self }
    }

    /// Documents the field as a `V`. The description may be empty.
    pub(crate) const fn typed<V: JsonSchema>(self, description: &'static str) -> Self {
        Self { schema: Some((SchemaGenerator::subschema_for::<V>, description)), ..self }
    }

    pub(crate) const fn example(self, example: &'static str) -> Self {
        Self { example: Some(example), ..self }
    }

    /// Ends the declaration with the function that parses the value into a `T`.
    pub(crate) const fn set<T>(self, set: Setter<T>) -> Field<T> {
        Field { spec: self, set }
    }

    /// Ends the declaration of a field that the caller parses later, because it depends on others.
    pub(crate) const fn deferred<T>(self) -> Field<T> {
        self.set(|_, _| Ok(()))
    }
}

/// One row of a [`FieldSet`].
pub(crate) struct Field<T> {
    spec: Spec,
    set: Setter<T>,
}

/// A field's value in a request. Its methods apply the field's limits.
#[derive(Clone, Copy)]
pub(crate) struct Input<'a> {
    pub(crate) value: &'a Value,
    pub(crate) spec: &'a Spec,
}

impl<'a> Input<'a> {
    pub(crate) fn text(self) -> Result<Cow<'a, str>, ApiError> {
        value::text(self.value, self.spec.name, self.spec.max_length.unwrap_or(usize::MAX))
    }

    pub(crate) fn string(self) -> Result<String, ApiError> {
        self.text().map(Cow::into_owned)
    }

    pub(crate) fn optional_string(self) -> Result<Option<String>, ApiError> {
        (!self.value.is_null()).then(|| self.string()).transpose()
    }

    pub(crate) fn integer(self) -> Result<i64, ApiError> {
        let name = self.spec.name;
        match (value::integer(self.value, name)?, self.spec.range) {
            (number, Some((min, _))) if number < min => {
                Err(bad_value(format_args!("Value must be >= {min} for field {name}")))
            }
            (number, Some((_, max))) if number > max => {
                Err(bad_value(format_args!("Value too high for {name}")))
            }
            (number, _) => Ok(number),
        }
    }
}

/// Stores a successfully parsed value.
pub(crate) fn put<V>(slot: &mut Option<V>, parsed: Result<V, ApiError>) -> Result<(), ApiError> {
    parsed.map(|value| *slot = Some(value))
}

/// The fields of a request body that is parsed into a `T`.
pub(crate) struct FieldSet<T: 'static> {
    /// Resource name used in error messages.
    pub(crate) resource: &'static str,
    /// The names that a client may only send back unchanged, unless they are in `fields` too.
    pub(crate) read_only: &'static [&'static str],
    pub(crate) fields: &'static [Field<T>],
}

impl<T: Default> FieldSet<T> {
    /// Parses a body that has no stored resource to compare with.
    pub(crate) fn read(&self, object: &Object) -> Result<T, ApiError> {
        self.read_into(T::default(), object, &())
    }

    /// Parses `object` into `given`. `current` is the existing resource's view, or `()` on create. It is rendered only if
    /// a field has to be compared.
    pub(crate) fn read_into(
        &self,
        mut given: T,
        object: &Object,
        current: &impl Serialize,
    ) -> Result<T, ApiError> {
        let rendered = OnceCell::new();
        let render = || serde_json::to_value(current).unwrap_or_default();
        let stored = |name: &str| rendered.get_or_init(render).get(name).unwrap_or(&Value::Null);
        let mut refused = Vec::new();
        for (name, value) in object.members() {
            let settable = |field: &&Field<T>| match field.spec.access {
                Access::Write => true,
                Access::Immutable => stored(name).is_null(),
                Access::ReadOnly => false,
            };
            if let Some(Field { spec, set }) = self.field(name).filter(settable) {
                set(&mut given, Input { value, spec })?;
            } else if !self.has(name) {
                refused.push(name);
            } else if stored(name) != value {
                refused.push(name);
                break;
            }
        }
        if refused.is_empty() { Ok(given) } else { Err(refuse(self.resource, &refused)) }
    }

    /// The fields, for the OpenAPI description.
    pub(crate) fn specs(&self) -> Vec<Spec> {
        self.fields.iter().map(|field| field.spec).collect()
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.read_only.contains(&name) || self.field(name).is_some()
    }

    fn field(&self, name: &str) -> Option<&Field<T>> {
        self.fields.iter().find(|field| field.spec.name == name)
    }

    /// Builds the error that lists the required fields that `object` lacks.
    pub(crate) fn missing(&self, object: &Object) -> ApiError {
        let absent =
            self.fields.iter().filter(|field| field.spec.required && object.get(field.spec.name).is_none());
        Fault::violations(absent.map(|field| missing(field.spec.name)).collect()).into()
    }
}

fn refuse(resource: &str, names: &[&str]) -> ApiError {
    let quoted: Vec<String> = names.iter().map(|name| quoted(name)).collect();
    ApiError::invalid_object(format!(
        "Provided object does not match schema. Keys [{}] are not valid for {resource}",
        quoted.join(", "),
    ))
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
fn missing(name: &str) -> Violation {
    Violation {
        path: vec![name_at("records"), PathElement::Index(0), name_at(name)],
        message: format!("'{name}' is a required property"),
        validator: "required".to_owned(),
        validator_value: list(name),
    }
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

    const FIELDS: FieldSet<Vec<String>> = FieldSet {
        resource: "thing",
        read_only: &["status", "updated_at"],
        fields: &[field("name").access(Access::Immutable).set(note), field("size").range(1, 9).set(note)],
    };

    fn note(set: &mut Vec<String>, input: Input<'_>) -> Result<(), ApiError> {
        if input.spec.range.is_some() {
            input.integer()?;
        }
        set.push(input.spec.name.to_owned());
        Ok(())
    }

    /// Returns the names of the fields set, or the error message.
    fn read(body: &str, current: &Value) -> Result<Vec<String>, String> {
        let object = Object::parse(body.as_bytes()).unwrap();
        FIELDS.read_into(Vec::new(), &object, current).map_err(|error| error.to_string())
    }

    #[test]
    fn declared_range_is_enforced() {
        assert!(read(r#"{"size": 9}"#, &Value::Null).is_ok());
        assert!(
            read(r#"{"size": 0}"#, &Value::Null).unwrap_err().ends_with("Value must be >= 1 for field size")
        );
        assert!(read(r#"{"size": 10}"#, &Value::Null).unwrap_err().ends_with("Value too high for size"));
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
