//! Which pools the built-in name server shows to unsigned requests.
//!
//! A change of a pool's name or targets applies within `[mdns] follow_interval`.
//!
//! Invariants:
//! - Without a list, these are the default pool and the native pools whose `nameservers` name this mdns. A list
//!   replaces that rule.
//! - For a name in several visible pools the default pool wins, and then the pool that is listed first.
//!   Among the rest, the zone with the lowest id wins.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::{IpAddr, SocketAddr};

use serde::{Deserialize, Serialize};

use super::ns_addresses;
use crate::ids::PoolId;

/// The list entry that matches every pool.
pub const ALL_POOLS: &str = "*";

/// True for an attribute that adds a server's addresses to `[mdns] allow_transfer`, such as
/// `allow_transfer_1: "ns4.example.org. 198.51.100.4"`.
pub fn is_transfer_attribute(key: &str) -> bool {
    key.starts_with("allow_transfer_")
}

/// The addresses that a pool's attributes allow to transfer zones.
pub fn secondaries(attributes: &BTreeMap<String, String>) -> BTreeSet<IpAddr> {
    let values = attributes.iter().filter(|(key, _)| is_transfer_attribute(key));
    values.filter_map(|(_, value)| ns_addresses::parse(value)).flat_map(|(_, addresses)| addresses).collect()
}

/// True if a pool with these name servers asks to be served wherever this mdns is reached: at each address that the
/// default pool names, and at each listener beyond loopback. An mdns shows a pool on all of them, so a pool that names
/// only a private address would become public.
pub fn names_mdns(
    servers: &[SocketAddr],
    of_default: &[SocketAddr],
    listen: &[SocketAddr],
    own: &[IpAddr],
) -> bool {
    let is_here = |server: &&SocketAddr| listen.iter().any(|listener| reaches(**server, *listener, own));
    let specific = listen.iter().filter(|at| !at.ip().is_loopback() && !at.ip().is_unspecified());
    let mut required = of_default.iter().filter(is_here).chain(specific);
    servers.iter().any(|server| is_here(&server)) && required.all(|address| servers.contains(address))
}

/// True if a query to `server` arrives at `listener`, on a host with the addresses `own`.
fn reaches(server: SocketAddr, listener: SocketAddr, own: &[IpAddr]) -> bool {
    let has_family = listener.is_ipv6() || server.is_ipv4();
    let is_own = server.ip().is_loopback() || own.contains(&server.ip());
    let is_covered = listener.ip().is_unspecified() && has_family && is_own;
    server.port() == listener.port() && (server.ip() == listener.ip() || is_covered)
}

/// What decides whether a pool is visible, and to whom it is transferred.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PoolSummary {
    pub id: PoolId,
    pub name: String,
    /// The pool has a `native` target, and asks this mdns to serve it. Local copies store this under its former name.
    #[serde(rename = "has_native_target")]
    pub names_this_mdns: bool,
    /// The addresses that the pool allows to transfer zones.
    #[serde(default)]
    pub secondaries: BTreeSet<IpAddr>,
}

/// The pools that exist, and which of them unsigned requests see.
#[derive(Debug, Clone)]
pub struct Visibility {
    default: PoolId,
    /// The names or ids in `[mdns] pools`.
    list: Option<Vec<String>>,
    pools: Vec<PoolSummary>,
    ranks: HashMap<PoolId, Option<usize>>,
    /// Kept apart from `ranks`, so that most queries need no lookup.
    default_rank: Option<usize>,
    /// For pools that are newer than `pools`.
    unknown_rank: Option<usize>,
    /// Those of the visible pools.
    secondaries: BTreeSet<IpAddr>,
}

impl Visibility {
    pub fn new(default: PoolId, list: Option<Vec<String>>, pools: Vec<PoolSummary>) -> Self {
        let listed = |matches: &dyn Fn(&str) -> bool| {
            Some(list.as_ref()?.iter().position(|entry| entry == ALL_POOLS || matches(entry))? + 1)
        };
        let rank = |pool: &PoolSummary| match list {
            Some(_) => listed(&|entry| pool.is_named_by(entry)),
            None => pool.names_this_mdns.then_some(1),
        };
        let ranks: HashMap<_, _> = pools.iter().map(|pool| (pool.id, rank(pool))).collect();
        let shows_default = list.is_none()
            || ranks.get(&default).is_some_and(Option::is_some)
            || listed(&|entry| is_id_of(entry, default)).is_some();
        let (default_rank, unknown_rank) = (shows_default.then_some(0), listed(&|_| false));
        let mut this =
            Self { default, list, pools, ranks, default_rank, unknown_rank, secondaries: BTreeSet::new() };
        let visible = this.pools.iter().filter(|pool| this.rank(pool.id).is_some());
        this.secondaries = visible.flat_map(|pool| pool.secondaries.iter().copied()).collect();
        this
    }

    /// Shows every pool, and prefers the one with Designate's default id.
    pub fn all() -> Self {
        Self::new(PoolId::DEFAULT, Some(vec![ALL_POOLS.to_owned()]), Vec::new())
    }

    /// The same rule, applied to these pools.
    pub fn with_pools(&self, pools: Vec<PoolSummary>) -> Self {
        Self::new(self.default, self.list.clone(), pools)
    }

    /// `None` for a hidden pool. Among zones of one name, the one with the lowest rank is served.
    pub fn rank(&self, pool: PoolId) -> Option<usize> {
        if pool == self.default {
            return self.default_rank;
        }
        self.ranks.get(&pool).copied().unwrap_or(self.unknown_rank)
    }

    /// True if a visible pool allows this address to transfer zones.
    pub fn is_secondary(&self, address: IpAddr) -> bool {
        self.secondaries.contains(&address.to_canonical())
    }

    pub const fn default_pool(&self) -> PoolId {
        self.default
    }

    pub fn pools(&self) -> &[PoolSummary] {
        &self.pools
    }

    /// True if the pool is hidden only because it is newer than this value, and might be visible.
    pub fn is_undecided(&self, pool: PoolId) -> bool {
        self.rank(pool).is_none() && !self.ranks.contains_key(&pool)
    }

    /// The entries of the list that name no pool.
    pub fn unmatched(&self) -> impl Iterator<Item = &str> {
        let entries = self.list.iter().flatten().map(String::as_str);
        entries.filter(|entry| *entry != ALL_POOLS && !self.pools.iter().any(|pool| pool.is_named_by(entry)))
    }
}

impl PoolSummary {
    fn is_named_by(&self, entry: &str) -> bool {
        entry == self.name || is_id_of(entry, self.id)
    }
}

fn is_id_of(entry: &str, pool: PoolId) -> bool {
    entry.parse::<PoolId>().is_ok_and(|id| id == pool)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn list_replaces_the_default_rule() {
        let pool = |id, name: &str| PoolSummary {
            id,
            name: name.into(),
            names_this_mdns: name == "own",
            secondaries: BTreeSet::new(),
        };
        let pools =
            [pool(PoolId::random(), "main"), pool(PoolId::random(), "own"), pool(PoolId::DEFAULT, "corp")];
        let ids = [pools[0].id, pools[1].id, pools[2].id, PoolId::random()];
        let corp = ids[2].to_string();
        for (list, ranks) in [
            (None, [Some(0), Some(1), None, None]),
            (Some(vec![]), [None; 4]),
            (Some(vec!["*"]), [Some(0), Some(1), Some(1), Some(1)]),
            (Some(vec![corp.as_str()]), [None, None, Some(1), None]),
            (Some(vec!["corp", "own", "main"]), [Some(0), Some(2), Some(1), None]),
            (Some(vec!["corp", "*"]), [Some(0), Some(2), Some(1), Some(2)]),
        ] {
            let entries = list.as_ref().map(|list| list.iter().map(ToString::to_string).collect());
            let visibility = Visibility::new(ids[0], entries, pools.to_vec());
            assert_eq!(ids.map(|id| visibility.rank(id)), ranks, "{list:?}");
            assert_eq!(visibility.unmatched().count(), 0);
        }
        let mistyped = Visibility::new(ids[0], Some(vec!["crop".into()]), pools.to_vec());
        assert_eq!(mistyped.unmatched().collect::<Vec<_>>(), ["crop"]);
    }

    #[test]
    fn pool_must_name_the_mdns_wherever_it_is_reached() {
        let own = [IpAddr::from([192, 0, 2, 1]), IpAddr::from([10, 0, 0, 1])];
        let list =
            |hosts: &str| Vec::from_iter(hosts.split(' ').map(|host| format!("{host}:53").parse().unwrap()));
        for (servers, of_default, listen, expected) in [
            ("192.0.2.1 192.0.2.3", "192.0.2.1 192.0.2.2", "192.0.2.1", true),
            ("127.0.0.1", "127.0.0.1", "0.0.0.0", true),
            ("10.0.0.1", "192.0.2.2", "10.0.0.1", true),
            ("10.0.0.1", "192.0.2.1", "0.0.0.0", false),
            ("10.0.0.1", "127.0.0.1", "0.0.0.0", false),
            ("10.0.0.1", "192.0.2.2", "192.0.2.1 10.0.0.1", false),
            ("10.0.0.2", "192.0.2.2", "0.0.0.0", false),
        ] {
            let found = names_mdns(&list(servers), &list(of_default), &list(listen), &own);
            assert_eq!(found, expected, "{servers} on {listen}");
        }
    }

    #[test]
    fn wildcard_listener_is_reached_only_at_the_hosts_own_addresses() {
        let own = [IpAddr::from([192, 0, 2, 1])];
        for (server, listener, expected) in [
            ("192.0.2.1:53", "192.0.2.1:53", true),
            ("192.0.2.1:53", "0.0.0.0:53", true),
            ("192.0.2.1:53", "[::]:53", true),
            ("127.0.0.1:53", "0.0.0.0:53", true),
            ("[::1]:53", "0.0.0.0:53", false),
            ("192.0.2.2:53", "0.0.0.0:53", false),
            ("192.0.2.1:5354", "192.0.2.1:53", false),
            ("127.0.0.2:53", "127.0.0.1:53", false),
        ] {
            let found = reaches(server.parse().unwrap(), listener.parse().unwrap(), &own);
            assert_eq!(found, expected, "{server} at {listener}");
        }
    }

    #[test]
    fn only_a_visible_pool_allows_its_secondaries() {
        let pool = |id, address: &str| {
            let attributes = [(String::from("allow_transfer_1"), format!("ns.example. {address}"))].into();
            PoolSummary {
                id,
                name: String::new(),
                names_this_mdns: false,
                secondaries: secondaries(&attributes),
            }
        };
        let pools = vec![pool(PoolId::DEFAULT, "192.0.2.1"), pool(PoolId::random(), "192.0.2.2")];
        let visibility = Visibility::new(PoolId::DEFAULT, None, pools);
        let addresses = ["192.0.2.1", "::ffff:192.0.2.1", "192.0.2.2", "192.0.2.3"];
        assert_eq!(
            addresses.map(|ip| visibility.is_secondary(ip.parse().unwrap())),
            [true, true, false, false]
        );
    }
}
