//! The `names` and `types` of update keys and token rules, and other lists that restrict a credential.

use ordain_domain::dns::record_type::RecordType;
use serde_json::Value;

use crate::http::error::ApiError;
use crate::http::extract::fields::Input;
use crate::http::extract::value::{bad_value, text};

/// Maximum entries of a list.
pub(super) const MAX_ENTRIES: usize = 64;
/// Maximum characters of an entry.
const MAX_ENTRY: usize = 255;

pub(super) fn names(input: Input<'_>) -> Result<Option<Vec<String>>, ApiError> {
    restriction(input, |name| Ok(name.to_owned()))
}

pub(super) fn types(input: Input<'_>) -> Result<Option<Vec<RecordType>>, ApiError> {
    restriction(input, |text| {
        let kind =
            RecordType::from_uppercase(text).filter(|kind| kind.is_data() || *kind == RecordType::ALIAS);
        kind.ok_or_else(|| bad_value(format_args!("'{text}' in types is not a record type")))
    })
}

/// Parses a list of what is allowed. An empty one is refused, so that a client's empty result never grants everything.
pub(super) fn restriction<T>(
    input: Input<'_>,
    parse: impl Fn(&str) -> Result<T, ApiError>,
) -> Result<Option<Vec<T>>, ApiError> {
    let field = input.spec.name;
    match input.value {
        Value::Null => Ok(None),
        Value::Array(items) if (1..=MAX_ENTRIES).contains(&items.len()) => {
            items.iter().map(|item| parse(&text(item, field, MAX_ENTRY)?)).collect::<Result<_, _>>().map(Some)
        }
        _ => Err(bad_value(format_args!(
            "{field} must be a list of 1 to {MAX_ENTRIES} strings; omit it to allow all {field}"
        ))),
    }
}
