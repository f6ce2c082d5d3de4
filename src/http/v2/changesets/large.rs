//! Parses a change set item by item, because the tree of a whole large body would take many times its size.

use ordain_domain::ids::ZoneId;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::value::RawValue;

use super::body::{ParsedChangeset, Reader};
use crate::http::error::ApiError;
use crate::http::extract::body::Object;
use crate::http::settings::ApiSettings;
use crate::transport::Fault;

#[derive(Deserialize)]
struct WithChanges<'a> {
    #[serde(borrow)]
    changes: &'a RawValue,
}

pub(super) fn changeset(
    text: &[u8],
    zone_id: ZoneId,
    settings: &ApiSettings,
) -> Result<ParsedChangeset, ApiError> {
    let invalid = |error: serde_json::Error| Fault::invalid("invalid_json", error.to_string());
    let changes = serde_json::from_slice::<WithChanges<'_>>(text).map_err(invalid)?.changes.get();
    if text.len() - changes.len() > settings.max_body {
        return Err(ApiError::BodyTooLarge);
    }
    let start = changes.as_ptr().addr() - text.as_ptr().addr();
    let (before, rest) = text.split_at_checked(start).unwrap_or_default();
    let others = [before, b"[]", rest.get(changes.len()..).unwrap_or_default()].concat();
    let mut reader = Reader::new(&Object::parse(&others)?, zone_id, &settings.supported_types)?;
    // Counting takes no memory.
    let count = serde_json::from_str::<Vec<IgnoredAny>>(changes).map_err(invalid)?.len();
    reader.expect(count, settings.max_changeset_items)?;
    for (at, item) in (0..).zip(serde_json::from_str::<Vec<&RawValue>>(changes).map_err(invalid)?) {
        if item.get().len() > settings.max_bulk_body {
            return Err(ApiError::BodyTooLarge);
        }
        reader.add(at, &serde_json::from_str(item.get()).map_err(invalid)?)?;
    }
    Ok(reader.finish())
}
