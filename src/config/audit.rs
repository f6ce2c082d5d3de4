//! `[producer.audit]`: the continuous comparison of zones with their name servers.

use std::time::Duration;

use super::parse::reader::Section;

/// `[producer.audit]`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct AuditConfig {
    /// The time within which every zone is compared once. Zero means only after a restore.
    pub interval: Duration,
    /// Zones per second that one producer has compared at most.
    pub max_rate: u32,
}

impl Default for AuditConfig {
    fn default() -> Self {
        Self { interval: Duration::from_secs(3600), max_rate: 500 }
    }
}

impl AuditConfig {
    pub(super) fn read(s: &mut Section<'_>) -> Self {
        let default = Self::default();
        Self {
            interval: s.get(
                "interval",
                default.interval,
                "Time within which every zone is compared once; 0s compares them only after a restore of the \
                 database.",
            ),
            max_rate: s.within(
                "max_rate",
                default.max_rate,
                1..=100_000,
                "Maximum zones compared per second and producer. It takes precedence over the interval.",
            ),
        }
    }
}
