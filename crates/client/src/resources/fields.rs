//! Reads the fields for which serde's defaults do not fit the API.

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::Offset;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};

/// Reads a field that may be null, but must be present. By itself, serde reads a missing `Option` as `None`, and a
/// caller that wrote it back would clear the value.
pub(super) fn nullable<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
    from: D,
) -> Result<Option<T>, D::Error> {
    Option::deserialize(from)
}

/// The API's times are in UTC, but do not say so.
pub(super) fn time<'de, D: Deserializer<'de>>(from: D) -> Result<Timestamp, D::Error> {
    Offset::UTC.to_timestamp(DateTime::deserialize(from)?).map_err(D::Error::custom)
}

pub(super) fn nullable_time<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Timestamp>, D::Error> {
    let time = Option::<DateTime>::deserialize(from)?;
    time.map(|time| Offset::UTC.to_timestamp(time).map_err(D::Error::custom)).transpose()
}
