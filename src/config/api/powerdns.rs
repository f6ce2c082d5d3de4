//! The key of `[api]` that concerns the PowerDNS API.

use crate::config::parse::section::section;

section! {
    /// `[api] powerdns`
    #[derive(Debug, Clone, PartialEq, Eq)]
    #[non_exhaustive]
    pub struct PowerdnsConfig {
        /// Serve the zones and recordsets of the PowerDNS HTTP API at /api/v1, with a token in X-API-Key.
        pub enabled: bool = custom(|s, _, about| s.get("powerdns", false, about));
    }
    impl Default;
}
