//! `[delegation]`: how zones are compared with their parents' NS, glue and DS records.

use std::net::SocketAddr;
use std::time::Duration;

use crate::parse::section::section;

section! {
    /// `[delegation]`, read by central.
    #[derive(Debug, Clone, PartialEq, Eq)]
    #[non_exhaustive]
    pub struct DelegationConfig {
        /// Recursive resolvers, as address and port, through which workers find the servers of a parent zone.
        /// Its DS records can stop a change that removes a key, but never advance a rollover. If empty, the
        /// resolvers of the section dnssec are used. Without any, the system's are asked, except before
        /// the creation of an empty zone.
        pub resolvers: Vec<SocketAddr> = get(Vec::new());
        /// How often the zones of the default pool are checked for a lost delegation, a wrong DS record or wrong
        /// glue, which `ordain status` then reports; 0 for never.
        pub check_interval: Duration = get(Duration::ZERO);
    }
    impl Default;
}
