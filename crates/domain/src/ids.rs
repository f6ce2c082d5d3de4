//! Typed identifiers, used instead of bare `Uuid` or `String` values between modules.
//!
//! Invariants: UUIDs print in lowercase with hyphens and parse from any form (simple, hyphenated, braced or `urn:`, in
//! any case).

use std::fmt;
use std::str::FromStr;

use schemars::{Schema, json_schema};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::json_schema::inline_schema;
use super::time::Timestamp;

/// The id in the examples of the API's description.
pub const EXAMPLE_ID: &str = "a86dba58-0043-4cc6-a1bb-69d5e86f3ca3";

/// The JSON schema of an id that is a UUID.
#[must_use]
pub fn uuid_schema() -> Schema {
    json_schema!({"type": "string", "format": "uuid", "examples": [EXAMPLE_ID]})
}

/// Generates a version 4 UUID from the thread-local RNG, because a system call would dominate the cost of most ids.
fn random() -> Uuid {
    uuid::Builder::from_random_bytes(super::rng::random()).into_uuid()
}

macro_rules! uuid_ids {
    ($($(#[$doc:meta])* $name:ident;)+) => {$(
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
        pub struct $name(Uuid);

        impl $name {
            /// Generates a random version 4 UUID, as Designate does.
            #[must_use]
            pub fn random() -> Self {
                Self(random())
            }

            #[must_use]
            pub const fn uuid(self) -> Uuid {
                self.0
            }
        }

        impl From<Uuid> for $name {
            fn from(uuid: Uuid) -> Self {
                Self(uuid)
            }
        }

        impl FromStr for $name {
            type Err = uuid::Error;

            fn from_str(text: &str) -> Result<Self, Self::Err> {
                Uuid::parse_str(text).map(Self)
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.as_hyphenated().fmt(f)
            }
        }

        inline_schema!($name => uuid_schema());
    )+};
}

uuid_ids! {
    ZoneId;
    RecordsetId;
    /// A pool of name servers.
    PoolId;
    /// A target of a pool: one server that zones are pushed to.
    TargetId;
    /// A name server of a pool, polled to confirm propagation.
    NameserverId;
    /// An NS record of a pool.
    NsRecordId;
    /// An additional NOTIFY recipient of a pool.
    AlsoNotifyId;
    TsigKeyId;
    /// A key for dynamic updates of a zone.
    UpdateKeyId;
    TldId;
    BlacklistId;
    /// A share of a zone with another project.
    ShareId;
    /// A zone ownership transfer request.
    TransferRequestId;
    /// An accepted zone ownership transfer.
    TransferAcceptId;
    /// A zone import or export.
    TaskId;
    /// A token that Ordain has issued.
    StaticTokenId;
    /// A service status row.
    ServiceStatusId;
    /// A Neutron floating IP.
    FloatingIpId;
    /// One running instance of a service.
    InstanceId;
}

/// Builds a version 4 UUID whose first 48 bits are the low 48 bits of `start`.
fn with_prefix(start: u64) -> Uuid {
    let mut octets: [u8; 16] = super::rng::random();
    for (octet, given) in octets.iter_mut().zip(start.to_be_bytes().into_iter().skip(2)) {
        *octet = given;
    }
    uuid::Builder::from_random_bytes(octets).into_uuid()
}

impl RecordsetId {
    /// Generates an id with a millisecond timestamp prefix, so that rows created together are adjacent in the index.
    #[must_use]
    pub fn made_at(now: Timestamp) -> Self {
        Self(with_prefix(now.millis()))
    }

    /// Generates `count` ids in ascending order, so that insertion order matches index order.
    #[must_use]
    pub fn ascending(now: Timestamp, count: usize) -> Vec<Self> {
        let mut ids: Vec<_> = (0..count).map(|_| Self::made_at(now)).collect();
        ids.sort_unstable();
        ids
    }
}

impl ZoneId {
    /// Generates a zone id. Ids created together cluster in 64 index ranges, so inserts touch few pages. A single range
    /// would put them all in one shard (the first 12 bits), so six of those bits are random and six change every 65
    /// seconds.
    #[must_use]
    pub fn made_at(now: Timestamp) -> Self {
        let millis = now.millis();
        let (range, period) = (super::rng::random::<u64>() >> 58, (millis >> 16) & 63);
        Self(with_prefix((range << 42) | (period << 36) | ((millis >> 6) & ((1 << 36) - 1))))
    }
}

impl PoolId {
    /// Designate's well-known id of the default pool.
    pub const DEFAULT: Self = Self(Uuid::from_u128(0x794c_cc2c_d751_44fe_b57f_8894_c9f5_c842));
}

/// A project (tenant) id: an opaque string from the identity service.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ProjectId(String);

inline_schema!(ProjectId => json_schema!({"type": "string", "examples": ["4335d1f0f2a44d5c8dd6bcb3e1e0d3bb"]}));

impl ProjectId {
    pub fn new(text: impl Into<String>) -> Self {
        Self(text.into())
    }

    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for ProjectId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// A request id, `req-<uuid>`, included in all logs, error bodies and messages of the request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct RequestId(Uuid);

impl RequestId {
    pub const fn of(uuid: Uuid) -> Self {
        Self(uuid)
    }

    #[must_use]
    pub fn random() -> Self {
        Self(random())
    }

    #[must_use]
    pub const fn uuid(self) -> Uuid {
        self.0
    }
}

impl fmt::Display for RequestId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "req-{}", self.0.as_hyphenated())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn parses_all_forms_and_prints_canonically() {
        let id: ZoneId = "{A86DBA58-0043-4CC6-A1BB-69D5E86F3CA3}".parse().unwrap();
        assert_eq!(id.to_string(), "a86dba58-0043-4cc6-a1bb-69d5e86f3ca3");
        assert_eq!("a86dba5800434cc6a1bb69d5e86f3ca3".parse::<ZoneId>().unwrap(), id);
        assert!("a86dba58".parse::<ZoneId>().is_err());
    }

    #[test]
    fn recordset_ids_are_time_ordered_v4() {
        let made = |millis: i64| RecordsetId::made_at(Timestamp::from_micros(millis * 1000));
        let ids = [0, 1, 1_766_000_000_000, 1_766_000_000_001].map(made);
        assert!(ids.is_sorted());
        assert_ne!(made(1), made(1));
        let many = RecordsetId::ascending(Timestamp::default(), 100);
        assert!(many.len() == 100 && many.is_sorted_by(|one, next| one < next));
        assert!(ids.iter().all(|id| id.uuid().get_version_num() == 4));
    }

    #[test]
    fn zone_ids_cluster_but_cover_all_shards() {
        let at = |millis: i64| ZoneId::made_at(Timestamp::from_micros(millis * 1000)).uuid();
        let prefixes = |ids: &[Uuid], bits: u32| -> BTreeSet<u128> {
            ids.iter().map(|id| id.as_u128() >> (128 - bits)).collect()
        };
        let same_instant: Vec<Uuid> = (0..4096).map(|_| at(1_766_000_000_000)).collect();
        assert!(same_instant.iter().all(|id| id.get_version_num() == 4));
        assert_eq!((prefixes(&same_instant, 6).len(), prefixes(&same_instant, 48).len()), (64, 64));
        let over_hours: Vec<Uuid> = (0..65_536).map(|n| at(1_766_000_000_000 + n * 128)).collect();
        assert!(prefixes(&over_hours, 12).len() > 4000);
    }

    #[test]
    fn default_pool_id_matches_designate() {
        assert_eq!(PoolId::DEFAULT.to_string(), "794ccc2c-d751-44fe-b57f-8894c9f5c842");
    }
}
