//! `[dnssec]`: key lifetimes, and how the DS records of parent zones are checked.

use std::net::SocketAddr;
use std::time::Duration;

use super::parse::reader::Section;
use crate::domain::dnssec::lifecycle::Policy;

const DAY: Duration = Duration::from_secs(86_400);

/// `[dnssec]`, read by central.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct DnssecConfig {
    /// Recursive resolvers that find the servers of parent zones. Without any, owners confirm DS changes.
    pub resolvers: Vec<SocketAddr>,
    /// The age at which a zone-signing key is replaced. Zero means never.
    pub zsk_lifetime: Duration,
    /// The same for key-signing and combined keys.
    pub ksk_lifetime: Duration,
    /// The TTL that is assumed for a DS set that was never seen.
    pub parent_ds_ttl: Duration,
    /// Added to every wait for caches.
    pub margin: Duration,
}

impl Default for DnssecConfig {
    fn default() -> Self {
        Self {
            resolvers: Vec::new(),
            zsk_lifetime: 30 * DAY,
            ksk_lifetime: Duration::ZERO,
            parent_ds_ttl: DAY,
            margin: Duration::from_secs(60),
        }
    }
}

impl DnssecConfig {
    pub(crate) fn policy(&self) -> Policy {
        let [zsk_lifetime, ksk_lifetime] = [self.zsk_lifetime, self.ksk_lifetime]
            .map(|lifetime| Some(lifetime).filter(|one| !one.is_zero()));
        Policy { zsk_lifetime, ksk_lifetime, parent_ds_ttl: self.parent_ds_ttl, margin: self.margin }
    }

    pub(super) fn read(s: &mut Section<'_>) -> Self {
        let default = Self::default();
        Self {
            resolvers: s.get(
                "resolvers",
                default.resolvers,
                "Recursive resolvers, as address and port, through which workers find the servers of a parent zone \
                 that is not hosted here. Without any, a zone's owner confirms each change of its DS records.",
            ),
            zsk_lifetime: s.get(
                "zsk_lifetime",
                default.zsk_lifetime,
                "Age at which a zone-signing key is replaced; 0 for never.",
            ),
            ksk_lifetime: s.get(
                "ksk_lifetime",
                default.ksk_lifetime,
                "Age at which a key-signing or combined key is replaced, which needs a new DS record; 0 for never.",
            ),
            parent_ds_ttl: s.get(
                "parent_ds_ttl",
                default.parent_ds_ttl,
                "TTL assumed for a parent's DS records that were never seen. It counts from the owner's confirmation.",
            ),
            margin: s.get("margin", default.margin, "Added to every wait for caches to drop old records."),
        }
    }
}
