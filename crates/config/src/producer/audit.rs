//! `[producer.audit]`: the continuous comparison of zones with their name servers.

use std::time::Duration;

use crate::parse::section::section;

section! {
    /// `[producer.audit]`.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    #[non_exhaustive]
    pub struct AuditConfig {
        /// Time within which every zone is compared once; 0s compares them only after a restore of the
        /// database.
        pub interval: Duration = get(Duration::from_secs(3600));
        /// Maximum zones compared per second and producer. It takes precedence over the interval.
        pub max_rate: u32 = within(500, 1..=100_000);
    }
    impl Default;
}
