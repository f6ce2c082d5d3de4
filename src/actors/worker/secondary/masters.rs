//! Decides at which addresses a zone's masters are reached, and whether over TLS.
//!
//! Invariant: requests go only to addresses that were checked, never to a name that the DNS client would resolve again
//! and without a limit.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use ordain_config::{Settings, XfrConfig};
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::ids::ProjectId;
use ordain_domain::page::{Direction, NamedSortKey, PageRequest};
use ordain_runtime::sync::host_lookups::HostLookups;
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::actors::central::api::Central;
use crate::actors::central::api::pools::FindPools;
use crate::actors::master_guard::{MasterGuard, MasterRule};
use crate::dns::client::{TlsClient, Transfers};
use crate::transport::{Cx, Fault, ServiceRef};

/// Addresses of one master that are tried. Each can take a timeout, and the tenant chooses how many there are.
const MAX_ADDRESSES: usize = 16;
/// How long a change of the deployment's own addresses can go unnoticed.
const RULE_LIFETIME: Duration = Duration::from_secs(10);
const CALL_TIMEOUT: Duration = Duration::from_secs(10);
const MAX_POOLS: u64 = 10_000;

#[derive(Debug)]
pub(crate) struct MasterAccess {
    pub(crate) config: XfrConfig,
    tls: TlsClient,
    lookups: HostLookups,
    guard: MasterGuard,
    last_rule: Mutex<Option<(Instant, Arc<MasterRule>)>>,
}

impl MasterAccess {
    /// Fails if `tls_ca_file` is unusable.
    pub(crate) fn new(settings: &Settings) -> io::Result<Self> {
        let config = &settings.worker.xfr;
        let trusting = |file: &std::path::Path| {
            let named =
                |error| io::Error::other(format!("worker.xfr.tls_ca_file {}: {error}", file.display()));
            TlsClient::trusting(file).map_err(named)
        };
        let tls = config.tls_ca_file.as_deref().map(trusting).transpose()?.unwrap_or_default();
        Ok(Self {
            config: config.clone(),
            tls,
            lookups: HostLookups::default(),
            guard: MasterGuard::new(settings),
            last_rule: Mutex::default(),
        })
    }

    /// The rule for [`Self::endpoints`]. Central knows the pools, whose servers are among the deployment's own.
    pub(super) async fn rule(&self, central: &ServiceRef<Central>) -> Result<Arc<MasterRule>, Fault> {
        let last = self.last_rule.lock().clone();
        if let Some((_, rule)) = last.filter(|(at, _)| at.elapsed() < RULE_LIFETIME) {
            return Ok(rule);
        }
        let mut pools = Vec::new();
        if self.guard.needs_pools() {
            let page = PageRequest {
                limit: MAX_POOLS,
                marker: None,
                sort_key: NamedSortKey::Id,
                direction: Direction::Ascending,
            };
            pools = central.call(&Cx::system(CALL_TIMEOUT), FindPools { name: None, page }).await?.items;
        }
        let rule = Arc::new(self.guard.rule(&pools).await);
        *self.last_rule.lock() = Some((Instant::now(), Arc::clone(&rule)));
        Ok(rule)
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
        rule: &MasterRule,
        project: Option<&ProjectId>,
        master: &HostPort,
        limit: Duration,
    ) -> io::Result<Vec<HostPort>> {
        if !client.uses_system_resolver() && self.config.allow_masters.is_none() {
            return Ok(vec![master.clone()]);
        }
        let found =
            self.lookups.addresses(&project.cloned(), &master.host, limit).await.map_err(io::Error::other)?;
        let allowed = found.into_iter().filter(|address| rule.allows(*address)).take(MAX_ADDRESSES);
        let allowed: Vec<_> =
            allowed.map(|address| HostPort::new(address.to_string(), master.port)).collect();
        match allowed.is_empty() {
            true => Err(io::Error::other(format!("it has no allowed address; {}", self.guard.remedy()))),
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
        let access = MasterAccess { lookups, ..MasterAccess::new(&Settings::default()).unwrap() };
        let rule = access.guard.rule(&[]).await;
        let (client, master) = (SocketExchange::default(), HostPort::new("live.test", 5300));
        access.endpoints(&client, &rule, Some(&busy), &master, Duration::from_millis(10)).await.unwrap_err();
        let found =
            access.endpoints(&client, &rule, Some(&other), &master, Duration::from_secs(60)).await.unwrap();
        assert_eq!(found, [HostPort::new("192.0.2.7", 5300)]);
    }

    #[tokio::test]
    async fn name_that_has_come_to_mean_an_own_address_is_not_called() {
        let (lookups, _silence) = HostLookups::fake();
        let mut settings = Settings::default();
        settings.mdns.listen = vec!["192.0.2.7:53".parse().unwrap()];
        let access = MasterAccess { lookups, ..MasterAccess::new(&settings).unwrap() };
        let rule = access.guard.rule(&[]).await;
        let master = HostPort::new("live.test", 5300);
        let found = access.endpoints(&SocketExchange::default(), &rule, None, &master, CALL_TIMEOUT).await;
        assert!(found.unwrap_err().to_string().contains("allow_masters = "));
    }
}
