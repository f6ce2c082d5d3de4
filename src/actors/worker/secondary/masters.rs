//! Decides at which addresses a zone's masters are reached, and whether over TLS.
//!
//! Invariant: requests go only to addresses that were checked, never to a name that the DNS client would resolve again
//! and without a limit.

use std::io;
use std::time::Duration;

use crate::config::MastersConfig;
use crate::dns::client::{TlsClient, Transfers};
use crate::domain::dns::host_port::HostPort;
use crate::domain::ids::ProjectId;
use crate::sync::host_lookups::HostLookups;

/// Addresses of one master that are tried. Each can take a timeout, and the tenant chooses how many there are.
const MAX_ADDRESSES: usize = 16;

#[derive(Debug)]
pub(crate) struct MasterAccess {
    pub(crate) config: MastersConfig,
    tls: TlsClient,
    lookups: HostLookups,
}

impl MasterAccess {
    /// Fails if `tls_ca_file` is unusable.
    pub(crate) fn new(config: &MastersConfig) -> io::Result<Self> {
        let trusting = |file: &std::path::Path| {
            let named =
                |error| io::Error::other(format!("worker.xfr.tls_ca_file {}: {error}", file.display()));
            TlsClient::trusting(file).map_err(named)
        };
        let tls = config.tls_ca_file.as_deref().map(trusting).transpose()?.unwrap_or_default();
        Ok(Self { config: config.clone(), tls, lookups: HostLookups::default() })
    }

    /// The TLS client and the name that the certificate must have, if the master is reached over TLS.
    pub(super) fn tls<'a>(&'a self, master: &'a HostPort) -> Option<(&'a TlsClient, &'a str)> {
        self.config.tls_ports.contains(&master.port).then_some((&self.tls, &master.host))
    }

    /// The allowed addresses of a master of `project`. Without `allow_masters`, a client that has its own meaning for host
    /// names gets the master unchanged.
    pub(super) async fn endpoints(
        &self,
        client: &dyn Transfers,
        project: Option<&ProjectId>,
        master: &HostPort,
        limit: Duration,
    ) -> io::Result<Vec<HostPort>> {
        if !client.uses_system_resolver() && self.config.allow_masters.is_none() {
            return Ok(vec![master.clone()]);
        }
        let found =
            self.lookups.addresses(&project.cloned(), &master.host, limit).await.map_err(io::Error::other)?;
        let allowed = found.into_iter().filter(|address| self.config.allows(*address)).take(MAX_ADDRESSES);
        let allowed: Vec<_> =
            allowed.map(|address| HostPort::new(address.to_string(), master.port)).collect();
        match allowed.is_empty() {
            true => Err(io::Error::other("none of its addresses is in worker.xfr.allow_masters")),
            false => Ok(allowed),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dns::client::SocketExchange;

    #[tokio::test]
    async fn names_are_resolved_within_the_projects_share_without_allow_masters() {
        let (lookups, _silence) = HostLookups::fake();
        let (busy, other) = (ProjectId::new("a"), ProjectId::new("b"));
        lookups.exhaust(&Some(busy.clone())).await;
        let access = MasterAccess { lookups, ..MasterAccess::new(&MastersConfig::default()).unwrap() };
        let (client, master) = (SocketExchange::default(), HostPort::new("live.test", 5300));
        access.endpoints(&client, Some(&busy), &master, Duration::from_millis(10)).await.unwrap_err();
        let found = access.endpoints(&client, Some(&other), &master, Duration::from_secs(60)).await.unwrap();
        assert_eq!(found, [HostPort::new("192.0.2.7", 5300)]);
    }
}
