//! Typed identifiers. No bare `Uuid` or `String` crosses a module edge.
//!
//! Invariants: a UUID id prints lower-case and hyphenated; parsing takes every textual form of a UUID
//! (simple, hyphenated, braced, `urn:`; any case).

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::time::Timestamp;

/// A random UUID of version 4. It comes from the generator of this thread: asking the system itself takes
/// longer than all else that is done with most ids.
fn random() -> Uuid {
    uuid::Builder::from_random_bytes(super::rng::random()).into_uuid()
}

macro_rules! uuid_ids {
    ($($(#[$doc:meta])* $name:ident;)+) => {$(
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
        pub struct $name(Uuid);

        impl $name {
            /// A new random id (UUID version 4, as Designate's are).
            #[must_use]
            pub fn random() -> Self {
                Self(random())
            }

            /// The UUID inside.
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
    )+};
}

uuid_ids! {
    /// A zone.
    ZoneId;
    /// A recordset.
    RecordsetId;
    /// A pool of name servers.
    PoolId;
    /// A target of a pool: one server that zones are pushed to.
    TargetId;
    /// A name server of a pool: one server whose SOA answers decide about propagation.
    NameserverId;
    /// An NS record of a pool.
    NsRecordId;
    /// An extra NOTIFY receiver of a pool.
    AlsoNotifyId;
    /// A TSIG key.
    TsigKeyId;
    /// A top-level domain of the list.
    TldId;
    /// An entry of the blacklist.
    BlacklistId;
    /// A share of a zone with another project.
    ShareId;
    /// An offer of a zone to another project.
    TransferRequestId;
    /// The acceptance of such an offer.
    TransferAcceptId;
    /// An import or an export of a zone.
    TaskId;
    /// A token that an operator made.
    StaticTokenId;
    /// A row of the service statuses.
    ServiceStatusId;
    /// A floating IP of the network service.
    FloatingIpId;
    /// A running process's instance of a service.
    InstanceId;
}

/// Random but for its first 48 bits, the last ones of this number. It looks like any other.
fn beginning_with(start: u64) -> Uuid {
    let mut octets: [u8; 16] = super::rng::random();
    for (octet, given) in octets.iter_mut().zip(start.to_be_bytes().into_iter().skip(2)) {
        *octet = given;
    }
    uuid::Builder::from_random_bytes(octets).into_uuid()
}

impl RecordsetId {
    /// A new id that is greater than those made some milliseconds earlier, and random beyond that: what is made together lies
    /// together in an index, however large that is.
    #[must_use]
    pub fn made_at(now: Timestamp) -> Self {
        Self(beginning_with(now.millis()))
    }

    /// So many of them, least first: rows that get them one after the other are listed in the order in which they lie.
    #[must_use]
    pub fn ascending(now: Timestamp, count: usize) -> Vec<Self> {
        let mut ids: Vec<_> = (0..count).map(|_| Self::made_at(now)).collect();
        ids.sort_unstable();
        ids
    }
}

impl ZoneId {
    /// A new id. Zones made together lie in 64 places of an index, so that few of its pages change, however large it is. They may not
    /// lie in one: the first 12 bits say which producer minds a zone. Six of those are random and six change every 65 seconds.
    #[must_use]
    pub fn made_at(now: Timestamp) -> Self {
        let millis = now.millis();
        let (place, turn) = (super::rng::random::<u64>() >> 58, (millis >> 16) & 63);
        Self(beginning_with((place << 42) | (turn << 36) | ((millis >> 6) & ((1 << 36) - 1))))
    }
}

impl PoolId {
    /// The pool that zones go to unless a scheduler says otherwise; Designate's well-known id.
    pub const DEFAULT: Self = Self(Uuid::from_u128(0x794c_cc2c_d751_44fe_b57f_8894_c9f5_c842));
}

/// A project (tenant): an opaque string given by the identity service.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ProjectId(String);

impl ProjectId {
    /// Wraps the text as it came.
    pub fn new(text: impl Into<String>) -> Self {
        Self(text.into())
    }

    /// The text.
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

/// The id of one request, `req-<uuid>`: in every log line, error body and message of that request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct RequestId(Uuid);

impl RequestId {
    /// A new random id.
    #[must_use]
    pub fn random() -> Self {
        Self(random())
    }

    /// The UUID inside.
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
    fn ids_parse_every_form_and_print_one() {
        let id: ZoneId = "{A86DBA58-0043-4CC6-A1BB-69D5E86F3CA3}".parse().unwrap();
        assert_eq!(id.to_string(), "a86dba58-0043-4cc6-a1bb-69d5e86f3ca3");
        assert_eq!("a86dba5800434cc6a1bb69d5e86f3ca3".parse::<ZoneId>().unwrap(), id);
        assert!("a86dba58".parse::<ZoneId>().is_err());
    }

    #[test]
    fn ids_of_recordsets_follow_time_and_are_of_version_4() {
        let made = |millis: i64| RecordsetId::made_at(Timestamp::from_micros(millis * 1000));
        let ids = [0, 1, 1_766_000_000_000, 1_766_000_000_001].map(made);
        assert!(ids.is_sorted());
        assert_ne!(made(1), made(1));
        let many = RecordsetId::ascending(Timestamp::default(), 100);
        assert!(many.len() == 100 && many.is_sorted_by(|one, next| one < next));
        assert!(ids.iter().all(|id| id.uuid().get_version_num() == 4));
    }

    #[test]
    fn zones_made_together_have_ids_in_few_places_spread_over_all_shards() {
        let at = |millis: i64| ZoneId::made_at(Timestamp::from_micros(millis * 1000)).uuid();
        let places = |ids: &[Uuid], bits: u32| -> BTreeSet<u128> {
            ids.iter().map(|id| id.as_u128() >> (128 - bits)).collect()
        };
        let together: Vec<Uuid> = (0..4096).map(|_| at(1_766_000_000_000)).collect();
        assert!(together.iter().all(|id| id.get_version_num() == 4));
        assert_eq!((places(&together, 6).len(), places(&together, 48).len()), (64, 64));
        let over_hours: Vec<Uuid> = (0..65_536).map(|n| at(1_766_000_000_000 + n * 128)).collect();
        assert!(places(&over_hours, 12).len() > 4000);
    }

    #[test]
    fn the_default_pool_has_its_well_known_id() {
        assert_eq!(PoolId::DEFAULT.to_string(), "794ccc2c-d751-44fe-b57f-8894c9f5c842");
    }
}
