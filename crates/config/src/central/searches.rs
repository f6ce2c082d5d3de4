//! `[central.searches]`: limits on the lists that no index can answer.

use std::time::Duration;

use crate::parse::section::section;

section! {
    /// The limits of one central on searches: lists of zones or recordsets that read far more rows than
    /// they return.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    #[non_exhaustive]
    pub struct SearchConfig {
        /// Maximum searches that run concurrently. Each uses one database connection and one core.
        pub max_running: usize = within(4, 1..=10_000);
        /// Maximum searches of one project that run concurrently, up to half of `max_running`, rounded up.
        pub max_running_per_project: usize = within(1, 1..=10_000);
        /// Maximum searches that run or wait in central; further ones wait in the API. Keep it well below
        /// [transport] permits, because each holds a permit.
        pub max_accepted: usize = within(32, 1..=10_000);
        /// Maximum searches of one project that run or wait in central; further ones wait in the API.
        pub max_accepted_per_project: usize = within(6, 1..=10_000);
        /// How long a search may wait in central before it goes back to the API's queue.
        pub queue_timeout: Duration = get(Duration::from_secs(10));
    }
    impl Default;
}
