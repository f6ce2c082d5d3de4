//! `[auth.tokens]`: the tokens that users make through the API.

use std::time::Duration;

use crate::parse::section::section;

section! {
    /// The limits on tokens that are made through the API, and whether they work beside Keystone.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    #[non_exhaustive]
    pub struct TokenConfig {
        /// Accept these tokens under the keystone strategy too. The token strategy always accepts them. They
        /// keep their project and roles when their creator loses them in Keystone.
        pub accept_with_keystone: bool = get(false);
        /// Longest lifetime of a new token, and that of one without an expiry. By default there is no limit.
        pub max_lifetime: Option<Duration> = optional(Duration::from_secs(365 * 86_400));
        /// Maximum tokens of one project, expired ones included.
        pub max_per_project: u32 = within(100, 1..=1_000_000);
        /// Maximum rules of one token.
        pub max_rules: usize = within(64, 1..=1000);
        check("max_lifetime", max_lifetime != Some(Duration::ZERO), "must not be zero");
    }
    impl Default;
}
