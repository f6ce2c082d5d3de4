//! `[alias]`: the resolvers and limits for ALIAS records.

use std::net::SocketAddr;
use std::time::Duration;

use ordain_domain::dns::host_port::HostPort;
use ordain_domain::zone::alias::refresh::Intervals;

use crate::parse::section::section;

section! {
    /// `[alias]`, read by central.
    #[derive(Debug, Clone, PartialEq, Eq)]
    #[non_exhaustive]
    pub struct AliasConfig {
        /// Recursive resolvers, as address and port, through which workers look up the targets of ALIAS
        /// records. They should validate DNSSEC and see only public names. Without any, ALIAS is refused.
        pub resolvers: Vec<SocketAddr> = get(Vec::new());
        /// Shortest time between two lookups of an alias, whatever its target's TTL. Must not be zero.
        pub min_interval: Duration = nonzero(Duration::from_secs(30));
        /// Longest time between two lookups of an alias. Must not be zero.
        pub max_interval: Duration = nonzero(Duration::from_secs(3600));
        check("min_interval", min_interval <= max_interval, "must not exceed max_interval");
        /// After five changes in quick succession, an alias's addresses change at most once per this interval;
        /// 0s for no limit.
        pub rewrite_interval: Duration = get(Duration::from_secs(900));
        /// Maximum aliases in the zones of one project.
        pub max_per_project: u32 = get(1000);
    }
    impl Default;
}

impl AliasConfig {
    pub const fn is_enabled(&self) -> bool {
        !self.resolvers.is_empty()
    }

    pub fn resolver_addresses(&self) -> Vec<HostPort> {
        self.resolvers.iter().map(|at| HostPort::new(at.ip().to_string(), at.port())).collect()
    }

    pub const fn intervals(&self) -> Intervals {
        Intervals { min: self.min_interval, max: self.max_interval, rewrite: self.rewrite_interval }
    }
}
