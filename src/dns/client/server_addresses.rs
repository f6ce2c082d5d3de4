//! The addresses of this host, and of the servers that the operator has named.
//!
//! Invariant: a name keeps its last addresses while its lookups fail, so a resolver's outage changes no decision.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use futures::StreamExt as _;
use nix::sys::socket::SockaddrStorage;
use ordain_runtime::sync::host_lookups::HostLookups;
use tokio::sync::Mutex;
use tokio::time::Instant;

const LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);
const LOOKUP_INTERVAL: Duration = Duration::from_secs(60);
const CONCURRENT_LOOKUPS: usize = 16;

/// Addresses by host. A name that has never resolved has none.
pub(crate) type Addresses = BTreeMap<String, Vec<IpAddr>>;

/// The addresses of this host's interfaces. That an address can be bound proves nothing, because hosts with a floating
/// address often allow any.
pub(crate) fn of_interfaces() -> Vec<IpAddr> {
    let addresses =
        nix::ifaddrs::getifaddrs().into_iter().flatten().filter_map(|interface| interface.address);
    let ip = |address: SockaddrStorage| {
        let v4 = address.as_sockaddr_in().map(|at| IpAddr::V4(at.ip()));
        v4.or_else(|| address.as_sockaddr_in6().map(|at| IpAddr::V6(at.ip())))
    };
    addresses.filter_map(ip).collect()
}

/// Resolves one set of hosts, at most once a minute unless the set changes.
#[derive(Debug, Default)]
pub struct ServerAddresses {
    lookups: HostLookups,
    last: Mutex<Option<(Instant, Addresses)>>,
}

impl ServerAddresses {
    pub async fn of(&self, hosts: BTreeSet<String>) -> Addresses {
        let mut last = self.last.lock().await;
        let known = match &*last {
            Some((at, known)) if at.elapsed() < LOOKUP_INTERVAL && known.keys().eq(&hosts) => {
                return known.clone();
            }
            Some((_, known)) => known.clone(),
            None => Addresses::new(),
        };
        let lookups = futures::stream::iter(hosts).map(|host| self.look_up(host, &known));
        let found: Addresses = lookups.buffer_unordered(CONCURRENT_LOOKUPS).collect().await;
        *last = Some((Instant::now(), found.clone()));
        found
    }

    async fn look_up(&self, host: String, known: &Addresses) -> (String, Vec<IpAddr>) {
        let addresses = match self.lookups.addresses(&host, &host, LOOKUP_TIMEOUT).await {
            Ok(addresses) => addresses.iter().map(IpAddr::to_canonical).collect(),
            Err(error) => {
                tracing::debug!(host, %error, "failed to resolve a server's name");
                known.get(&host).cloned().unwrap_or_default()
            }
        };
        (host, addresses)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn name_keeps_its_addresses_while_lookups_fail() {
        let (lookups, silence) = HostLookups::fake();
        drop(silence);
        let former = vec![IpAddr::from([192, 0, 2, 9])];
        let known = Addresses::from([("dead.test".into(), former.clone()), ("gone.test".into(), Vec::new())]);
        let servers = ServerAddresses { lookups, last: Mutex::new(Some((Instant::now(), known))) };
        let found = servers.of(["dead.test", "live.test", "new.test"].map(String::from).into()).await;
        let live = vec![IpAddr::from([192, 0, 2, 7])];
        assert_eq!(Vec::from_iter(found.into_values()), [former, live, Vec::new()]);
    }
}
