//! `[central.searches]`: limits on the lists that no index can answer.

use std::time::Duration;

use super::parse::reader::Section;

/// The limits of one central on searches: lists of zones or recordsets that read far more rows than they return.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct SearchConfig {
    /// Maximum searches that run concurrently.
    pub max_running: usize,
    /// Like `max_running`, for one project.
    pub max_running_per_project: usize,
    /// Maximum searches that run or wait.
    pub max_accepted: usize,
    /// Like `max_accepted`, for one project.
    pub max_accepted_per_project: usize,
    /// How long a search may wait.
    pub queue_timeout: Duration,
}

impl Default for SearchConfig {
    fn default() -> Self {
        Self {
            max_running: 4,
            max_running_per_project: 1,
            max_accepted: 32,
            max_accepted_per_project: 6,
            queue_timeout: Duration::from_secs(10),
        }
    }
}

impl SearchConfig {
    pub(super) fn read(s: &mut Section<'_>) -> Self {
        let default = Self::default();
        Self {
            max_running: s.within(
                "max_running",
                default.max_running,
                1..=10_000,
                "Maximum searches that run concurrently. Each uses one database connection and one core.",
            ),
            max_running_per_project: s.within(
                "max_running_per_project",
                default.max_running_per_project,
                1..=10_000,
                "Maximum searches of one project that run concurrently.",
            ),
            max_accepted: s.within(
                "max_accepted",
                default.max_accepted,
                1..=10_000,
                "Maximum searches that run or wait; further ones get 503. Keep it well below [transport] permits, \
                 because each holds a permit.",
            ),
            max_accepted_per_project: s.within(
                "max_accepted_per_project",
                default.max_accepted_per_project,
                1..=10_000,
                "Maximum searches of one project that run or wait; further ones get 429.",
            ),
            queue_timeout: s.get(
                "queue_timeout",
                default.queue_timeout,
                "How long a search may wait before it gets 429 or 503.",
            ),
        }
    }
}
