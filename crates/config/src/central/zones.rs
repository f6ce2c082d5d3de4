//! `[central.zones]`: the names and SOA timers that the owners of zones may choose.

use ordain_domain::dns::hostname::is_label;
use ordain_domain::dns::name::Name;
use ordain_domain::zone::timers::{Bounds, TimerLimits};

use crate::parse::section::section;

const MAX_SECONDS: u32 = i32::MAX as u32;
const DAY: u32 = 86_400;

section! {
    /// `[central.zones]`, with all times in seconds.
    #[derive(Debug, Clone, PartialEq, Eq)]
    #[non_exhaustive]
    pub struct ZonesConfig {
        /// Names of one label, such as lan, that a zone may have. Creating one also needs the policy rule
        /// create_one_label_zone, because no other project can then create a zone below it.
        pub one_label_names: Vec<String> = get(Vec::new());
        check("one_label_names", one_label_names.iter().all(|name| is_label(undotted(name))),
            "each name must be a single label, such as lan");
        /// Lowest SOA REFRESH that an owner may set, in seconds.
        pub min_soa_refresh: u32 = within(300, 1..=MAX_SECONDS);
        /// Highest SOA REFRESH that an owner may set, in seconds.
        pub max_soa_refresh: u32 = within(DAY, 1..=MAX_SECONDS);
        check("min_soa_refresh", min_soa_refresh <= max_soa_refresh, "must not exceed max_soa_refresh");
        /// Lowest SOA RETRY that an owner may set, in seconds.
        pub min_soa_retry: u32 = within(60, 1..=MAX_SECONDS);
        /// Highest SOA RETRY that an owner may set, in seconds.
        pub max_soa_retry: u32 = within(DAY, 1..=MAX_SECONDS);
        check("min_soa_retry", min_soa_retry <= max_soa_retry, "must not exceed max_soa_retry");
        /// Lowest SOA EXPIRE that an owner may set, in seconds. Name servers drop a zone when mdns is
        /// unreachable for that long.
        pub min_soa_expire: u32 = within(DAY, 1..=MAX_SECONDS);
        /// Highest SOA EXPIRE that an owner may set, in seconds. DNSSEC signatures cover at most the default.
        pub max_soa_expire: u32 = within(56 * DAY, 1..=MAX_SECONDS);
        check("min_soa_expire", min_soa_expire <= max_soa_expire, "must not exceed max_soa_expire");
        /// Lowest SOA MINIMUM, the TTL of negative answers, that an owner may set, in seconds. central.min_ttl
        /// applies too.
        pub min_soa_minimum: u32 = within(30, 0..=MAX_SECONDS);
        /// Highest SOA MINIMUM that an owner may set, in seconds.
        pub max_soa_minimum: u32 = within(DAY, 0..=MAX_SECONDS);
        check("min_soa_minimum", min_soa_minimum <= max_soa_minimum, "must not exceed max_soa_minimum");
        /// Move the SOA timers of imported zone files into these bounds, with a warning. Otherwise an import
        /// keeps the file's timers.
        pub limit_imported_soa: bool = get(false);
    }
    impl Default;
}

impl ZonesConfig {
    /// True if `name` is one of `one_label_names`.
    #[must_use]
    pub fn lists(&self, name: &Name) -> bool {
        let label = undotted(name.as_str());
        self.one_label_names.iter().any(|listed| undotted(listed).eq_ignore_ascii_case(label))
    }

    pub const fn timer_limits(&self) -> TimerLimits {
        TimerLimits {
            refresh: Bounds { min: self.min_soa_refresh, max: self.max_soa_refresh },
            retry: Bounds { min: self.min_soa_retry, max: self.max_soa_retry },
            expire: Bounds { min: self.min_soa_expire, max: self.max_soa_expire },
            minimum: Bounds { min: self.min_soa_minimum, max: self.max_soa_minimum },
        }
    }
}

fn undotted(name: &str) -> &str {
    name.strip_suffix('.').unwrap_or(name)
}
