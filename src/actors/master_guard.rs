//! Decides which addresses the masters of secondary zones may have.
//!
//! A tenant chooses the masters, and Ordain connects to them. An internal address would let the tenant reach services
//! that trust Ordain's hosts, such as an mdns that transfers every zone to them.
//!
//! Invariant: central, the workers and the check before an upgrade all use [`MasterRule::allows`].

use std::collections::BTreeSet;
use std::net::IpAddr;

use ordain_config::{CoordinatorKind, DatabaseUrl, Network, Settings, TransportKind};
use ordain_domain::pool::Pool;
use ordain_store::driver::PostgresDriver;

use crate::dns::client::server_addresses::{self, ServerAddresses};

pub(crate) const ALLOW_MASTERS: &str = "worker.xfr.allow_masters";
/// As a value of `allow_masters`, this means the same as leaving it out.
pub(crate) const OUTSIDE_MASTERS: [&str; 2] = ["0.0.0.0/0", "::/0"];

/// Finds the deployment's own addresses, for a `MasterRule`.
#[derive(Debug)]
pub struct MasterGuard {
    listed: Option<Vec<Network>>,
    has_open_defaults: bool,
    /// The hosts of the database, the broker and the coordinator.
    configured_hosts: Vec<String>,
    addresses: ServerAddresses,
    /// What a refusal tells the operator.
    remedy: String,
}

/// Which masters are allowed at this moment.
#[derive(Debug)]
pub struct MasterRule {
    listed: Option<Vec<Network>>,
    /// `None` if no address counts as internal.
    own: Option<BTreeSet<IpAddr>>,
}

impl MasterGuard {
    pub fn new(settings: &Settings) -> Self {
        let listed = settings.worker.xfr.allow_masters.clone();
        let mut blocks = match &listed {
            Some(_) => vec!["…"],
            None => OUTSIDE_MASTERS.to_vec(),
        };
        blocks.push("ADDRESS");
        Self {
            listed,
            has_open_defaults: settings.has_open_defaults(),
            configured_hosts: configured_hosts(settings),
            addresses: ServerAddresses::default(),
            remedy: format!(
                "the operator can allow an address with {}",
                settings.line(ALLOW_MASTERS, &blocks)
            ),
        }
    }

    /// True if there is nothing to check, not even a name to resolve.
    pub(crate) const fn allows_all(&self) -> bool {
        self.has_open_defaults && self.listed.is_none()
    }

    /// False if [`Self::rule`] ignores the pools.
    pub(crate) const fn needs_pools(&self) -> bool {
        !self.has_open_defaults
    }

    pub fn remedy(&self) -> &str {
        &self.remedy
    }

    /// True if `[worker.xfr] allow_masters` is set.
    pub const fn has_list(&self) -> bool {
        self.listed.is_some()
    }

    pub async fn rule(&self, pools: &[Pool]) -> MasterRule {
        let listed = self.listed.clone();
        if self.has_open_defaults {
            return MasterRule { listed, own: None };
        }
        let mut hosts = BTreeSet::from_iter(self.configured_hosts.iter().cloned());
        hosts.extend(pools.iter().flat_map(Pool::own_hosts));
        let named = self.addresses.of(hosts).await.into_values().flatten();
        MasterRule { listed, own: Some(named.chain(server_addresses::of_interfaces()).collect()) }
    }
}

impl MasterRule {
    /// An internal address must be in a block that can belong to one organisation, so `0.0.0.0/0` does not list it.
    pub(crate) fn allows(&self, address: IpAddr) -> bool {
        let address = address.to_canonical();
        let is_internal = self.own.as_ref().is_some_and(|own| is_local(address) || own.contains(&address));
        let admits = |block: &Network| block.contains(address) && (!is_internal || block.is_narrow());
        self.listed.as_ref().map_or(!is_internal, |blocks| blocks.iter().any(admits))
    }

    /// True if a zone whose masters have these addresses cannot be refreshed. Without any, that is unknown.
    pub fn refuses_all(&self, addresses: &[IpAddr]) -> bool {
        !addresses.is_empty() && !addresses.iter().any(|address| self.allows(*address))
    }
}

/// True for an address that leads to this host or its link, whichever host that is. Linux takes the unspecified address
/// for loopback.
fn is_local(address: IpAddr) -> bool {
    let is_on_link = match address {
        IpAddr::V4(address) => address.is_link_local() || address.is_broadcast(),
        IpAddr::V6(address) => address.is_unicast_link_local(),
    };
    is_on_link || address.is_loopback() || address.is_unspecified() || address.is_multicast()
}

fn configured_hosts(settings: &Settings) -> Vec<String> {
    let mut hosts = Vec::from_iter(settings.mdns.listen.iter().map(|at| at.ip().to_string()));
    if let DatabaseUrl::Postgres(url) = &settings.database.url {
        hosts.extend(PostgresDriver::hosts_to_resolve(url.secret()));
    }
    if settings.transport.kind == TransportKind::Amqp {
        hosts.extend(settings.transport.amqp.urls.iter().map(|url| url.uri().authority.host));
    }
    if settings.coordinator.kind == CoordinatorKind::Raft {
        let peers = settings.coordinator.raft.peers.iter().filter_map(|peer| peer.rsplit_once(':'));
        hosts.extend(peers.map(|(host, _)| host.to_owned()));
    }
    hosts.iter().map(|host| host.trim_matches(['[', ']']).to_owned()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn internal_address_needs_a_block_of_its_own() {
        let allows = |blocks: Option<&[&str]>, address: &str| {
            let listed = blocks.map(|blocks| blocks.iter().map(|block| block.parse().unwrap()).collect());
            let own = Some([IpAddr::from([192, 0, 2, 53])].into());
            MasterRule { listed, own }.allows(address.parse().unwrap())
        };
        for internal in [
            "127.0.0.1",
            "127.8.9.1",
            "::1",
            "::ffff:127.0.0.1",
            "0.0.0.0",
            "::",
            "169.254.0.7",
            "fe80::7",
            "224.0.0.251",
            "192.0.2.53",
            "::ffff:192.0.2.53",
        ] {
            assert!(!allows(None, internal), "{internal}");
            assert!(!allows(Some(&OUTSIDE_MASTERS), internal), "{internal}");
            assert!(allows(Some(&[internal]), internal), "{internal}");
        }
        for outside in ["192.0.2.54", "10.0.0.1", "2001:db8::1"] {
            assert!(allows(None, outside) && allows(Some(&OUTSIDE_MASTERS), outside), "{outside}");
            assert!(!allows(Some(&["198.51.100.0/24"]), outside) && !allows(Some(&[]), outside), "{outside}");
        }
    }

    #[tokio::test]
    async fn hosts_of_the_configuration_are_internal() {
        let settings = Settings::from_tree(serde_json::json!({
            "database": {"url": "postgresql://u@192.0.2.1,192.0.2.2/d"},
            "transport": {"kind": "amqp", "amqp": {"urls": ["amqp://u:p@192.0.2.3"]}},
            "coordinator": {"kind": "raft", "raft": {"peers": ["[2001:db8::4]:9005"], "secret": "0123456789abcdef"}},
        }));
        let rule = MasterGuard::new(&settings.unwrap()).rule(&[]).await;
        for own in ["192.0.2.1", "192.0.2.2", "192.0.2.3", "2001:db8::4"] {
            assert!(!rule.allows(own.parse().unwrap()), "{own}");
        }
        assert!(server_addresses::of_interfaces().into_iter().all(|own| !rule.allows(own)));
        assert!(rule.allows("198.51.100.1".parse().unwrap()));
    }
}
