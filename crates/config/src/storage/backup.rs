//! `[backup]`: how often backups are expected.

use std::time::Duration;

use crate::parse::section::section;
use crate::{DatabaseUrl, Settings};

const DEFAULT_MAX_AGE: Duration = Duration::from_secs(2 * 86_400);

section! {
    /// `[backup]`.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    #[non_exhaustive]
    pub struct BackupConfig {
        /// Report a finding once `ordain db backup` has not succeeded for this time. Without it, the limit is two
        /// days, which on SQLite begin with the first primary zone.
        pub max_age: Option<Duration> = optional(DEFAULT_MAX_AGE);
        /// Another program makes the backups, so Ordain expects none.
        pub external: bool = get(false);
        check("max_age", max_age != Some(Duration::ZERO), "must not be zero");
    }
    impl Default;
}

impl Settings {
    /// The age at which the last backup is overdue, if backups are expected.
    #[must_use]
    pub fn max_backup_age(&self) -> Option<Duration> {
        let has_default =
            matches!(self.database.url, DatabaseUrl::Postgres(_)) || self.backups_await_a_zone();
        self.backup.max_age.or(has_default.then_some(DEFAULT_MAX_AGE)).filter(|_| !self.backup.external)
    }

    /// True if backups are expected only once there is a primary zone. A SQLite file may be a second server's, which holds
    /// only copies.
    #[must_use]
    pub const fn backups_await_a_zone(&self) -> bool {
        matches!(self.database.url, DatabaseUrl::SqliteFile(_))
            && self.backup.max_age.is_none()
            && !self.is_for_testing
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn backups_are_expected_unless_another_program_makes_them() {
        for (url, backup, days) in [
            ("postgresql://db/ordain", json!({}), Some(2)),
            ("postgresql://db/ordain", json!({"max_age": "7d"}), Some(7)),
            ("postgresql://db/ordain", json!({"external": true}), None),
            ("sqlite:/ordain.db", json!({}), Some(2)),
            ("sqlite::memory:", json!({}), None),
            ("sqlite:/ordain.db", json!({"max_age": "2d"}), Some(2)),
            ("sqlite:/ordain.db", json!({"max_age": "2d", "external": true}), None),
        ] {
            let settings = Settings::from_tree(json!({"database": {"url": url}, "backup": backup})).unwrap();
            assert_eq!(settings.max_backup_age().map(|age| age.as_secs() / 86_400), days, "{url} {backup}");
        }
    }
}
