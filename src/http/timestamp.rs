//! The API's timestamp format: `2026-11-23T00:43:10.000000`.
//!
//! Always UTC, truncated to whole seconds, and without a zone designator, which Go clients reject.

use std::fmt;

use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use ordain_domain::time::Timestamp;
use serde::{Serialize, Serializer};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ApiTime(pub(super) Timestamp);

impl ApiTime {
    /// Parses a time in a request. It is in UTC unless it has an offset.
    pub(super) fn parse(text: &str) -> Option<Timestamp> {
        let utc = || text.parse::<DateTime>().ok()?.to_zoned_datetime(TimeZone::UTC).ok();
        let at = text.parse::<jiff::Timestamp>().ok().or_else(|| utc().map(|time| time.timestamp()));
        at.map(|at| Timestamp::from_micros(at.as_microsecond()))
    }
}

impl fmt::Display for ApiTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let at = jiff::Timestamp::from_second(self.0.seconds()).unwrap_or_default();
        write!(f, "{}.000000", TimeZone::UTC.to_datetime(at))
    }
}

impl Serialize for ApiTime {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_whole_seconds_without_zone() {
        let shown = |micros| ApiTime(Timestamp::from_micros(micros)).to_string();
        assert_eq!(shown(1_795_394_590_999_999), "2026-11-23T00:43:10.000000");
        assert_eq!(shown(0), "1970-01-01T00:00:00.000000");
        assert_eq!(shown(-1), "1969-12-31T23:59:59.000000");
    }
}
