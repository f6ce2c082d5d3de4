//! What an instance reports about itself in its heartbeats, and the map of texts in which that is sent and stored.
//!
//! Invariants:
//! - Keys and values never change, because processes of different releases read each other's heartbeats.
//! - An unknown key or an unreadable value counts as absent. Central stores the map as it was sent, so nothing is lost.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use crate::service::guards::clock::Jump;
use crate::service::guards::open_apis::Access;
use crate::service::instances::status::LEASE;
use crate::service::problems::finding::Finding;

type Map = BTreeMap<String, String>;

pub(crate) const CLOCK: &str = "clock";
pub(crate) const CLOCK_OFFSET: &str = "clock_offset";

macro_rules! capabilities {
    ($($(#[$doc:meta])* $field:ident: $type:ty = $key:expr;)*) => {
        /// The capabilities of one instance. An earlier release leaves out those that it does not know.
        #[derive(Debug, Clone, Default, PartialEq, Eq)]
        pub struct Capabilities {
            $($(#[$doc])* pub $field: $type,)*
        }

        impl Capabilities {
            pub(crate) fn from_map(map: &Map) -> Self {
                Self { $($field: Field::read(map, $key),)* }
            }

            pub fn to_map(&self) -> Map {
                let mut map = Map::new();
                $(self.$field.write(&mut map, $key);)*
                map
            }
        }
    };
}

capabilities! {
    /// The instance holds a coordinator lease, and is considered gone once that is lost.
    has_lease: bool = LEASE;
    /// The sender's time in microseconds. Central replaces it by `clock_offset`.
    clock: Option<i64> = CLOCK;
    /// The seconds by which the sender's clock is ahead. Absent within the tolerance.
    clock_offset: Option<i64> = CLOCK_OFFSET;
    /// The last jump of the database's clock that no majority has confirmed, for the sender's next start.
    clock_jump: Option<Jump> = "clock_jump";
    /// The instance is part of a cluster, and so is expected back after an orderly stop.
    is_clustered: bool = "clustered";
    /// The process runs all services and a Raft node, as one of a cluster's equal hosts.
    is_equal_host: bool = "equal_host";
    /// The process has just started or loaded another policy, so the others may be about to follow.
    has_recently_changed: bool = "recently_changed";
    /// For each group of instances that must agree, the keys that are not at their default.
    settings: BTreeMap<String, Map> = "settings.";
    /// The health conditions that have failed for some time, with their reasons.
    problems: Map = "problem.";
    /// The problems that the process has found by its own checks.
    findings: BTreeMap<String, Finding> = "finding.";
    /// A digest of the policy files of an api or a central.
    policy: Option<String> = "policy";
    /// The digest of each pool in a central's pool file, or [`crate::service::problems::setup::OUTDATED`].
    pools: Map = "pool.";
    /// Whom an api lets in.
    access: Option<Access> = "access";
    /// An api's `maintenance_mode`.
    is_in_maintenance: bool = "maintenance_mode";
    /// An api's `rate_limit`, if it has one.
    rate_limit: Option<u32> = "rate_limit";
    /// The burst that goes with `rate_limit`.
    rate_burst: Option<u32> = "rate_burst";
    /// An mdns applies the apis' limits to dynamic updates, as all do. Only 0.7.0 reads it.
    applies_update_limits: bool = "brakes_updates";
    /// An mdns answers `get_query_counts`, as all do. Only 0.7.0 reads it.
    counts_queries: bool = "counts_queries";
    /// An mdns reads a message that announces several zones, as all do. Only 0.7.0 reads it.
    reads_lists: bool = "reads_lists";
    /// The addresses on which an mdns listens.
    dns_addresses: Option<Vec<SocketAddr>> = "dns_addresses";
    /// A producer's coordinator: [`crate::service::problems::setup::SOLO`], or the id of its Raft cluster.
    coordinator: Option<String> = "coordinator";
    /// The address of a producer's Raft node.
    raft_address: Option<String> = "raft_address";
}

impl Capabilities {
    /// Adds a finding. Its subject goes into the key, because its JSON has no field for that.
    pub fn add_finding(&mut self, finding: Finding) {
        self.findings.insert(format!("{}.{}", finding.check.name(), finding.subject), finding);
    }
}

/// How a field becomes entries of the map.
trait Field {
    fn read(map: &Map, key: &str) -> Self;
    fn write(&self, map: &mut Map, key: &str);
}

/// A flag is set if its key is present.
impl Field for bool {
    fn read(map: &Map, key: &str) -> Self {
        map.contains_key(key)
    }

    fn write(&self, map: &mut Map, key: &str) {
        let text = if key == LEASE { "held" } else { "true" };
        map.extend(self.then(|| (key.to_owned(), text.to_owned())));
    }
}

impl<T: Value> Field for Option<T> {
    fn read(map: &Map, key: &str) -> Self {
        T::from_text(map.get(key)?)
    }

    fn write(&self, map: &mut Map, key: &str) {
        map.extend(self.iter().map(|value| (key.to_owned(), value.to_text())));
    }
}

/// Each name has an entry of its own, whose key is the name after a prefix.
impl<T: Value> Field for BTreeMap<String, T> {
    fn read(map: &Map, prefix: &str) -> Self {
        map.iter()
            .filter_map(|(key, text)| Some((key.strip_prefix(prefix)?.to_owned(), T::from_text(text)?)))
            .collect()
    }

    fn write(&self, map: &mut Map, prefix: &str) {
        map.extend(self.iter().map(|(name, value)| (format!("{prefix}{name}"), value.to_text())));
    }
}

/// How a value becomes the text of one entry.
trait Value: Sized {
    fn from_text(text: &str) -> Option<Self>;
    fn to_text(&self) -> String;
}

macro_rules! values {
    ($($($type:ty),+ => $from_text:expr, $to_text:expr;)*) => {$($(
        impl Value for $type {
            fn from_text(text: &str) -> Option<Self> {
                let from_text: fn(&str) -> Option<Self> = $from_text;
                from_text(text)
            }

            fn to_text(&self) -> String {
                let to_text: fn(&Self) -> String = $to_text;
                to_text(self)
            }
        }
    )+)*};
}

values! {
    String, i64, u32 => |text| text.parse().ok(), ToString::to_string;
    Finding, Map => |text| serde_json::from_str(text).ok(), |value| serde_json::to_string(value).unwrap_or_default();
    Access => |text| Self::ALL.into_iter().find(|one| one.as_str() == text), |access| access.as_str().to_owned();
    Jump => Self::parse, |jump| jump.text();
    Vec<SocketAddr> =>
        |text| Some(text.split(' ').filter_map(|address| address.parse().ok()).collect()),
        |addresses| Vec::from_iter(addresses.iter().map(ToString::to_string)).join(" ");
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::service::problems::check::Check;

    fn map(entries: &[(&str, &str)]) -> Map {
        entries.iter().map(|(key, text)| ((*key).to_owned(), (*text).to_owned())).collect()
    }

    #[test]
    fn every_field_has_its_released_key_and_text() {
        let released = map(&[
            ("access", "open by default"),
            ("brakes_updates", "true"),
            ("clock", "1800000000000000"),
            ("clock_jump", "-7200 30"),
            ("clock_offset", "-600"),
            ("clustered", "true"),
            ("coordinator", "solo"),
            ("counts_queries", "true"),
            ("dns_addresses", "192.0.2.1:53 [::]:53"),
            ("equal_host", "true"),
            ("finding.disk.", r#"{"check":"disk","problem":"full","fix":"enlarge it"}"#),
            ("lease", "held"),
            ("maintenance_mode", "true"),
            ("policy", "0123456789ab"),
            ("pool.default", "outdated"),
            ("problem.database", "refused"),
            ("raft_address", "ns1.example.org:9005"),
            ("rate_burst", "20"),
            ("rate_limit", "5"),
            ("reads_lists", "true"),
            ("recently_changed", "true"),
            ("settings.api.open", r#"{"api.rate_limit":"5"}"#),
        ]);
        let mut typed = Capabilities {
            has_lease: true,
            clock: Some(1_800_000_000_000_000),
            clock_offset: Some(-600),
            clock_jump: Some(Jump { seconds: -7200, age: std::time::Duration::from_secs(30) }),
            is_clustered: true,
            is_equal_host: true,
            has_recently_changed: true,
            settings: BTreeMap::from([("api.open".into(), map(&[("api.rate_limit", "5")]))]),
            problems: map(&[("database", "refused")]),
            findings: BTreeMap::new(),
            policy: Some("0123456789ab".into()),
            pools: map(&[("default", "outdated")]),
            access: Some(Access::OpenByDefault),
            is_in_maintenance: true,
            rate_limit: Some(5),
            rate_burst: Some(20),
            applies_update_limits: true,
            counts_queries: true,
            reads_lists: true,
            dns_addresses: Some(vec!["192.0.2.1:53".parse().unwrap(), "[::]:53".parse().unwrap()]),
            coordinator: Some("solo".into()),
            raft_address: Some("ns1.example.org:9005".into()),
        };
        typed.add_finding(Finding::new(Check::Disk, "full", "enlarge it"));
        assert_eq!(typed.to_map(), released);
        assert_eq!(Capabilities::from_map(&released), typed);
        assert_eq!(Capabilities::default().to_map(), Map::new());
    }

    #[test]
    fn unknown_keys_and_unreadable_values_count_as_absent() {
        let later = map(&[("new", "1"), ("access", "new"), ("rate_limit", "0.5"), ("finding.new.", "[]")]);
        assert_eq!(Capabilities::from_map(&later), Capabilities::default());
    }
}
