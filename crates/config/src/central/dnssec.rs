//! `[dnssec]`: key lifetimes, and how the DS records of parent zones are checked.

use std::net::SocketAddr;
use std::time::Duration;

use ordain_domain::dnssec::lifecycle::Policy;

use crate::parse::section::section;

const DAY: Duration = Duration::from_secs(86_400);

section! {
    /// `[dnssec]`, read by central.
    #[derive(Debug, Clone, PartialEq, Eq)]
    #[non_exhaustive]
    pub struct DnssecConfig {
        /// Recursive resolvers, as address and port, through which workers find the servers of a parent zone
        /// that is not hosted here. Without any, a zone's owner confirms each change of its DS records.
        pub resolvers: Vec<SocketAddr> = get(Vec::new());
        /// Age at which a zone-signing key is replaced; 0 for never. An imported key of any role stays.
        pub zsk_lifetime: Duration = get(30 * DAY);
        /// Age at which a key-signing or combined key is replaced, which needs a new DS record; 0 for never.
        pub ksk_lifetime: Duration = get(Duration::ZERO);
        /// TTL assumed for a parent's DS records that were never seen. It counts from the owner's
        /// confirmation.
        pub parent_ds_ttl: Duration = get(DAY);
        /// Added to every wait for caches to drop old records.
        pub margin: Duration = get(Duration::from_secs(60));
    }
    impl Default;
}

impl DnssecConfig {
    pub fn policy(&self) -> Policy {
        let [zsk_lifetime, ksk_lifetime] = [self.zsk_lifetime, self.ksk_lifetime]
            .map(|lifetime| Some(lifetime).filter(|one| !one.is_zero()));
        Policy { zsk_lifetime, ksk_lifetime, parent_ds_ttl: self.parent_ds_ttl, margin: self.margin }
    }
}
