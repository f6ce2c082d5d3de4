//! Decides at which addresses a zone's masters are reached, and whether over TLS.
//!
//! Invariant: under `allow_masters`, requests go only to addresses that were checked, never to a name resolved again.

use std::io;
use std::time::Duration;

use tokio::time::timeout;

use crate::config::MastersConfig;
use crate::dns::client::TlsClient;
use crate::domain::dns::host_port::HostPort;

#[derive(Debug)]
pub(crate) struct MasterAccess {
    config: MastersConfig,
    tls: TlsClient,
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
        Ok(Self { config: config.clone(), tls })
    }

    /// The TLS client and the name that the certificate must have, if the master is reached over TLS.
    pub(super) fn tls<'a>(&'a self, master: &'a HostPort) -> Option<(&'a TlsClient, &'a str)> {
        self.config.tls_ports.contains(&master.port).then_some((&self.tls, &master.host))
    }

    /// The master itself or, under `allow_masters`, its allowed addresses.
    pub(super) async fn endpoints(&self, master: &HostPort, limit: Duration) -> io::Result<Vec<HostPort>> {
        if self.config.allow_masters.is_none() {
            return Ok(vec![master.clone()]);
        }
        let found = timeout(limit, tokio::net::lookup_host((master.host.as_str(), master.port))).await??;
        let allowed = found.map(|address| address.ip()).filter(|address| self.config.allows(*address));
        let allowed: Vec<_> =
            allowed.map(|address| HostPort::new(address.to_string(), master.port)).collect();
        match allowed.is_empty() {
            true => Err(io::Error::other("none of its addresses is in worker.xfr.allow_masters")),
            false => Ok(allowed),
        }
    }
}
