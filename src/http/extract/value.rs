//! Coerces JSON values to field types, with Designate's conversion rules and error messages.
//!
//! Invariants:
//! - Arrays and objects never coerce to scalars, and null is accepted only for optional fields.
//! - Strings never contain NUL, which PostgreSQL cannot store.

use std::borrow::Cow;
use std::fmt;

use ordain_domain::dns::ttl::Ttl;
use serde_json::Value;
use uuid::Uuid;

use super::path_id;
use crate::http::error::ApiError;

/// In characters.
pub(crate) const MAX_DESCRIPTION: usize = 160;
/// Maximum length of a project id, in characters.
pub(crate) const MAX_PROJECT: usize = 36;
const NOT_VALID: &str = "Provided object is not valid.";

/// Builds a field error that names a Python exception class, as Designate does.
pub(crate) fn rejected(class: &str, detail: impl fmt::Display) -> ApiError {
    let article = if class.starts_with(['A', 'I']) { "an" } else { "a" };
    ApiError::invalid_object(format!("{NOT_VALID} Got {article} {class} error with message {detail}"))
}

/// Builds the error for a value that has the right type but is not allowed.
pub(crate) fn bad_value(detail: impl fmt::Display) -> ApiError {
    rejected("ValueError", detail)
}

/// Removes the wording of [`rejected`] from an error, for the routes that Designate does not have.
pub(crate) fn plain(mut error: ApiError) -> ApiError {
    if let ApiError::Fault(fault) = &mut error
        && let Some(rest) = fault.message.as_deref().and_then(|text| text.strip_prefix(NOT_VALID))
        && let Some((_, detail)) = rest.split_once(" error with message ")
    {
        fault.message = Some(detail.to_owned());
    }
    error
}

fn null_error(field: &str) -> ApiError {
    bad_value(format_args!("Field `{field}' cannot be None"))
}

/// Coerces a scalar to a string of at most `max_chars` characters.
pub(crate) fn text<'v>(value: &'v Value, field: &str, max_chars: usize) -> Result<Cow<'v, str>, ApiError> {
    let text = match value {
        Value::Null => return Err(null_error(field)),
        Value::Array(_) | Value::Object(_) => {
            let given = type_name(value);
            return Err(bad_value(format_args!("A string is required in field {field}, not a {given}")));
        }
        scalar => printed(scalar),
    };
    checked(&text, field, max_chars)?;
    Ok(text)
}

/// Rejects a string that is too long or contains NUL.
pub(crate) fn checked(text: &str, field: &str, max_chars: usize) -> Result<(), ApiError> {
    if text.contains('\0') {
        return Err(bad_value(format_args!("A NUL character is not allowed in field {field}")));
    }
    // The byte length bounds the character count, so most strings need no counting.
    if text.len() > max_chars && text.chars().count() > max_chars {
        return Err(bad_value(format_args!("Value too long for {field}")));
    }
    Ok(())
}

pub(crate) fn optional_text(
    value: &Value,
    field: &str,
    max_chars: usize,
) -> Result<Option<String>, ApiError> {
    match value {
        Value::Null => Ok(None),
        value => text(value, field, max_chars).map(|text| Some(text.into_owned())),
    }
}

/// Coerces to an integer, saturating at the bounds of `i64`.
pub(crate) fn integer(value: &Value, field: &str) -> Result<i64, ApiError> {
    match value {
        Value::Null => Err(null_error(field)),
        Value::Bool(flag) => Ok(i64::from(*flag)),
        Value::Number(number) => Ok(number.as_i64().unwrap_or_else(|| {
            // The cast truncates towards zero and saturates, as intended.
            number.as_f64().map_or(i64::MAX, |float| float as i64)
        })),
        Value::String(text) => digits(text)
            .ok_or_else(|| bad_value(format_args!("invalid literal for int() with base 10: '{text}'"))),
        Value::Array(_) | Value::Object(_) => {
            let given = type_name(value);
            Err(rejected("TypeError", format_args!("a number is required in field {field}, not '{given}'")))
        }
    }
}

fn digits(text: &str) -> Option<i64> {
    let text = text.trim();
    let (negative, digits) = match text.strip_prefix('-') {
        Some(digits) => (true, digits),
        None => (false, text.strip_prefix('+').unwrap_or(text)),
    };
    if digits.is_empty() || !digits.bytes().all(|b| b.is_ascii_digit()) {
        return None;
    }
    Some(text.parse().unwrap_or(if negative { i64::MIN } else { i64::MAX }))
}

pub(crate) fn uuid(value: &Value, field: &str) -> Result<Uuid, ApiError> {
    match value {
        Value::Null => Err(null_error(field)),
        value => value
            .as_str()
            .and_then(path_id::uuid)
            .ok_or_else(|| bad_value("badly formed hexadecimal UUID string")),
    }
}

/// Parses an enum value with `read`.
pub(crate) fn one_of<T>(value: &Value, read: impl Fn(&str) -> Option<T>) -> Result<T, ApiError> {
    let known = value.as_str().and_then(read);
    known.ok_or_else(|| bad_value(format_args!("Field value {} is invalid", printed(value))))
}

pub(crate) fn ttl(value: &Value) -> Result<Ttl, ApiError> {
    Ttl::new(integer(value, "ttl")?).map_err(bad_value)
}

pub(crate) fn optional_ttl(value: &Value) -> Result<Option<Ttl>, ApiError> {
    match value {
        Value::Null => Ok(None),
        value => ttl(value).map(Some),
    }
}

/// Formats a value like Python's `str`, as it appears in Designate's error messages.
pub(crate) fn printed(value: &Value) -> Cow<'_, str> {
    match value {
        Value::String(text) => Cow::Borrowed(text),
        Value::Null => Cow::Borrowed("None"),
        Value::Bool(true) => Cow::Borrowed("True"),
        Value::Bool(false) => Cow::Borrowed("False"),
        other => Cow::Owned(other.to_string()),
    }
}

/// The Python name of the value's type.
pub(crate) fn type_name(value: &Value) -> &'static str {
    match value {
        Value::Null => "NoneType",
        Value::Bool(_) => "bool",
        Value::Number(number) if number.is_f64() => "float",
        Value::Number(_) => "int",
        Value::String(_) => "str",
        Value::Array(_) => "list",
        Value::Object(_) => "dict",
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn message<T: fmt::Debug>(result: Result<T, ApiError>) -> String {
        let text = result.unwrap_err().to_string();
        let text = text.strip_prefix("invalid_object: Provided object is not valid. Got ").unwrap();
        text.to_owned()
    }

    #[test]
    fn scalars_coerce_to_strings() {
        for (value, expected) in
            [(json!("x"), "x"), (json!(5), "5"), (json!(1.5), "1.5"), (json!(true), "True")]
        {
            assert_eq!(text(&value, "email", 5).unwrap(), expected);
        }
        assert_eq!(text(&json!("ééééé"), "email", 5).unwrap(), "ééééé");
        assert_eq!(
            message(text(&json!("abcdef"), "email", 5)),
            "a ValueError error with message Value too long for email"
        );
        assert_eq!(
            message(text(&Value::Null, "email", 5)),
            "a ValueError error with message Field `email' cannot be None"
        );
        assert_eq!(
            message(text(&json!("a\0b"), "email", 5)),
            "a ValueError error with message A NUL character is not allowed in field email"
        );
        assert!(text(&json!([]), "email", 5).is_err());
        assert!(text(&json!({}), "email", 5).is_err());
        assert_eq!(optional_text(&Value::Null, "description", 5).unwrap(), None);
    }

    #[test]
    fn numbers_digits_and_booleans_coerce_to_integers() {
        for (value, expected) in [
            (json!(300), 300),
            (json!("300"), 300),
            (json!(" -7 "), -7),
            (json!("+5"), 5),
            (json!(300.7), 300),
            (json!(-0.5), 0),
            (json!(true), 1),
            (json!(false), 0),
            (json!(18_446_744_073_709_551_615_u64), i64::MAX),
            (json!(1e300), i64::MAX),
            (json!("99999999999999999999"), i64::MAX),
            (json!("-99999999999999999999"), i64::MIN),
        ] {
            assert_eq!(integer(&value, "ttl").unwrap(), expected, "{value}");
        }
        assert_eq!(
            message(integer(&json!("x"), "ttl")),
            "a ValueError error with message invalid literal for int() with base 10: 'x'"
        );
        for value in [
            json!(""),
            json!("-"),
            json!("1.5"),
            json!("0x10"),
            json!("1_000"),
            json!([]),
            json!({}),
            json!(null),
        ] {
            assert!(integer(&value, "ttl").is_err(), "{value}");
        }
    }

    #[test]
    fn ttl_range_is_enforced() {
        assert_eq!(ttl(&json!(2_147_483_647)).unwrap(), Ttl::MAX);
        assert_eq!(
            message(ttl(&json!(2_147_483_648_u64))),
            "a ValueError error with message Value too high for ttl"
        );
        assert_eq!(
            message(ttl(&json!(-1))),
            "a ValueError error with message Value must be >= 0 for field ttl"
        );
        assert_eq!(optional_ttl(&Value::Null).unwrap(), None);
    }
}
