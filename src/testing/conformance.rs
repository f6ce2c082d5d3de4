//! Validates API responses against the OpenAPI document: path, method, status, media type and body schema.
//!
//! This is stricter than JSON Schema: unknown keywords are errors, and so are object members that are not declared.

use std::cell::RefCell;
use std::collections::HashMap;
use std::collections::hash_map::Entry;

use fancy_regex::Regex;
use serde_json::{Map, Value};
use uuid::Uuid;

use crate::http::Reply;

type Mismatch = String;

/// Annotation keywords, which impose no constraint.
const UNCHECKED: [&str; 7] =
    ["description", "title", "examples", "default", "deprecated", "readOnly", "writeOnly"];

/// Validates a response against the document and describes the first mismatch.
pub(super) fn check(document: &Value, method: &str, target: &str, reply: &Reply) -> Result<(), Mismatch> {
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let status = reply.status.as_u16();
    let Some(operations) = find(document, path) else {
        // The PowerDNS API, the console and Keystone's sign-in are not in the document.
        let is_outside = matches!(path.split('/').nth(1), Some("api" | "console" | "identity"));
        return if status >= 400 || method == "OPTIONS" || is_outside {
            Ok(())
        } else {
            Err(format!("{path} is not declared but returned {status}"))
        };
    };
    let Some(operation) = operations.get(&method.to_ascii_lowercase()) else {
        return if status >= 400 || method == "OPTIONS" {
            Ok(())
        } else {
            Err(format!("{method} {path} is not declared but returned {status}"))
        };
    };
    if status == 405 && query.contains("_method=") {
        return Ok(());
    }
    let declared = operation
        .get("responses")
        .and_then(|responses| responses.get(status.to_string()))
        .ok_or_else(|| format!("{method} {path} does not declare {status}"))?;
    let declared = resolve(document, declared)?;
    if method == "HEAD" {
        // The connection layer strips HEAD bodies, and in-process calls bypass it.
        return Ok(());
    }
    let content = declared.get("content").and_then(Value::as_object);
    if reply.body.is_empty() {
        let may_be_empty = content.is_none();
        return may_be_empty.then_some(()).ok_or_else(|| format!("{method} {path}: {status} without a body"));
    }
    let media = reply.headers.get("content-type").and_then(|value| value.to_str().ok()).unwrap_or_default();
    let media = media.split(';').next().unwrap_or_default().trim();
    let schema = content
        .and_then(|content| content.get(media))
        .and_then(|media| media.get("schema"))
        .ok_or_else(|| format!("{method} {path}: {status} does not declare {media}"))?;
    if media != "application/json" {
        return Ok(());
    }
    let body: Value = serde_json::from_slice(&reply.body).map_err(|error| error.to_string())?;
    conforms(document, schema, &body)
        .map_err(|mismatch| format!("{method} {path}: {status}: {mismatch} in {body}"))
}

/// Returns the operations of the matching path template. Literal segments take precedence over parameters.
fn find<'d>(document: &'d Value, path: &str) -> Option<&'d Map<String, Value>> {
    let path = match path.trim_end_matches('/') {
        "" => "/",
        stripped => stripped,
    };
    let segments: Vec<&str> = path.split('/').collect();
    let fits = |template: &&String| {
        let steps: Vec<&str> = template.split('/').collect();
        steps.len() == segments.len()
            && steps.iter().zip(&segments).all(|(step, segment)| step == segment || step.starts_with('{'))
    };
    let paths = document.get("paths")?.as_object()?;
    let best = paths.keys().filter(fits).min_by_key(|template| template.matches('{').count())?;
    paths.get(best)?.as_object()
}

fn resolve<'d>(document: &'d Value, schema: &'d Value) -> Result<&'d Value, Mismatch> {
    match schema.get("$ref").and_then(Value::as_str) {
        None => Ok(schema),
        Some(reference) => {
            let pointer = reference.strip_prefix('#').ok_or_else(|| format!("{reference} is not local"))?;
            document.pointer(pointer).ok_or_else(|| format!("unresolved reference {reference}"))
        }
    }
}

thread_local! {
    /// Cached because there are few patterns and compiling them dominates matching.
    static PATTERNS: RefCell<HashMap<String, Regex>> = RefCell::default();
}

fn matches(pattern: &str, text: &str) -> Result<bool, Mismatch> {
    PATTERNS.with_borrow_mut(|patterns| {
        let known = match patterns.entry(pattern.to_owned()) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => new.insert(Regex::new(pattern).map_err(|error| error.to_string())?),
        };
        Ok(known.is_match(text).unwrap_or(false))
    })
}

/// Validates a value against a schema, resolving references in `document`.
///
/// # Errors
/// Describes the first mismatch.
pub fn conforms(document: &Value, schema: &Value, value: &Value) -> Result<(), Mismatch> {
    let schema = match schema {
        Value::Bool(true) => return Ok(()),
        schema => resolve(document, schema)?,
    };
    let keywords = schema.as_object().ok_or("a schema is not an object")?;
    let sub = |schema: &Value, value: &Value| conforms(document, schema, value);
    let list = |keyword: &Value| keyword.as_array().cloned().unwrap_or_default();
    for (name, keyword) in keywords {
        let valid = match name.as_str() {
            "type" => match keyword {
                Value::Array(kinds) => kinds.iter().any(|kind| has_type(value, kind)),
                kind => has_type(value, kind),
            },
            "enum" => list(keyword).contains(value),
            "const" => keyword == value,
            "anyOf" | "oneOf" => {
                let tried: Vec<_> = list(keyword).iter().map(|choice| sub(choice, value)).collect();
                if tried.iter().all(Result::is_err) {
                    let mismatch: Vec<Mismatch> = tried.into_iter().filter_map(Result::err).collect();
                    return Err(mismatch.join(", nor "));
                }
                true
            }
            "allOf" => {
                list(keyword).iter().try_for_each(|part| sub(part, value))?;
                true
            }
            "items" => {
                value.as_array().into_iter().flatten().try_for_each(|item| sub(keyword, item))?;
                true
            }
            "properties" | "additionalProperties" => {
                members(document, keywords, value)?;
                true
            }
            "required" => match value.as_object() {
                None => true,
                Some(object) => list(keyword)
                    .iter()
                    .all(|name| name.as_str().is_some_and(|name| object.contains_key(name))),
            },
            "minimum" => {
                value.as_f64().is_none_or(|number| keyword.as_f64().is_some_and(|min| number >= min))
            }
            "maximum" => {
                value.as_f64().is_none_or(|number| keyword.as_f64().is_some_and(|max| number <= max))
            }
            "minLength" => {
                length(value).is_none_or(|length| keyword.as_u64().is_some_and(|min| length >= min))
            }
            "maxLength" => {
                length(value).is_none_or(|length| keyword.as_u64().is_some_and(|max| length <= max))
            }
            "minItems" | "maxItems" => match (value.as_array(), keyword.as_u64()) {
                (Some(items), Some(bound)) if name == "minItems" => items.len() as u64 >= bound,
                (Some(items), Some(bound)) => items.len() as u64 <= bound,
                _ => true,
            },
            "pattern" => match value.as_str() {
                Some(text) => matches(keyword.as_str().unwrap_or_default(), text)?,
                None => true,
            },
            "format" => match (keyword.as_str(), value.as_str()) {
                (Some("uuid"), Some(text)) => Uuid::try_parse(text).is_ok(),
                _ => true,
            },
            name if UNCHECKED.contains(&name) => true,
            name => return Err(format!("unsupported schema keyword {name}")),
        };
        if !valid {
            return Err(format!("{value} violates {name} {keyword}"));
        }
    }
    Ok(())
}

fn members(document: &Value, schema: &Map<String, Value>, value: &Value) -> Result<(), Mismatch> {
    let Some(object) = value.as_object() else { return Ok(()) };
    let own = schema.get("properties").and_then(Value::as_object);
    for (name, value) in object {
        let declared = own.and_then(|own| own.get(name)).or_else(|| schema.get("additionalProperties"));
        match declared {
            None | Some(Value::Bool(false)) => return Err(format!("the member {name} is not declared")),
            Some(declared) => {
                conforms(document, declared, value).map_err(|mismatch| format!("{name}: {mismatch}"))?;
            }
        }
    }
    Ok(())
}

fn has_type(value: &Value, kind: &Value) -> bool {
    match kind.as_str() {
        Some("null") => value.is_null(),
        Some("boolean") => value.is_boolean(),
        Some("integer") => value.is_i64() || value.is_u64(),
        Some("number") => value.is_number(),
        Some("string") => value.is_string(),
        Some("array") => value.is_array(),
        Some("object") => value.is_object(),
        _ => false,
    }
}

fn length(value: &Value) -> Option<u64> {
    value.as_str().map(|text| text.chars().count() as u64)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn fits(schema: &Value, value: &Value) -> bool {
        conforms(&json!({"named": {"type": "integer"}}), schema, value).is_ok()
    }

    #[test]
    fn every_keyword_rejects_invalid_values() {
        for (schema, good, bad) in [
            (json!({"type": ["string", "null"]}), json!(null), json!(1)),
            (json!({"type": "integer", "minimum": 1, "maximum": 3}), json!(3), json!(4)),
            (json!({"type": "integer", "minimum": 1}), json!(1), json!(0)),
            (json!({"type": "integer"}), json!(1), json!(1.5)),
            (json!({"enum": ["a", "b"]}), json!("b"), json!("c")),
            (json!({"const": 401}), json!(401), json!(400)),
            (json!({"anyOf": [{"type": "string"}, {"type": "boolean"}]}), json!(true), json!([])),
            (json!({"allOf": [{"type": "string"}, {"maxLength": 1}]}), json!("é"), json!("ab")),
            (json!({"items": {"type": "string"}, "maxItems": 1}), json!(["a"]), json!([1])),
            (json!({"minItems": 1}), json!([1]), json!([])),
            (json!({"properties": {"a": {"type": "string"}}}), json!({"a": "x"}), json!({"a": 1})),
            (json!({"properties": {"a": {}}}), json!({"a": 1}), json!({"b": 1})),
            (json!({"additionalProperties": {"type": "string"}}), json!({"b": "x"}), json!({"b": 1})),
            (json!({"required": ["a"]}), json!({"a": null}), json!({})),
            (json!({"minLength": 2}), json!("ab"), json!("a")),
            (json!({"pattern": "^a+$"}), json!("aa"), json!("ab")),
            (json!({"format": "uuid"}), json!(Uuid::nil().to_string()), json!("x")),
            (json!({"$ref": "#/named"}), json!(1), json!("1")),
        ] {
            assert!(fits(&schema, &good), "{schema} {good}");
            assert!(!fits(&schema, &bad), "{schema} {bad}");
        }
        assert!(!fits(&json!({"unheardOf": 1}), &json!(1)));
        assert!(!fits(&json!({"$ref": "#/nowhere"}), &json!(1)));
    }
}
