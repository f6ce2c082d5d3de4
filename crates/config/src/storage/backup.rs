//! `[backup]`: how often backups are expected.

use std::time::Duration;

use crate::parse::section::section;

section! {
    /// `[backup]`.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    #[non_exhaustive]
    pub struct BackupConfig {
        /// Report a finding once `ordain db backup` has not succeeded for this time. By default no backups are
        /// expected; leave it so if another program makes them.
        pub max_age: Option<Duration> = optional(Duration::from_secs(2 * 86_400));
        check("max_age", max_age != Some(Duration::ZERO), "must not be zero");
    }
    impl Default;
}
