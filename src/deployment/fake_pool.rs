//! The default pool of a deployment for tests, and the fake name servers of an ephemeral server.

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;

use async_trait::async_trait;
use hickory_proto::op::Message;
use ordain_config::Settings;
use ordain_config::files::pool_file::{NameserverSpec, NsRecordSpec, PoolSpec, TargetSpec};
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;

use super::Dependencies;
use super::mdns_handle::MdnsHandle;
use super::native_pool::reachable;
use crate::dns::client::{
    Arrived, DnsRequest, Exchange, ExchangeError, Fetch, Fetched, TransferError, TransferLimits, Transfers,
};
use crate::dns::fake_server::socket::Sockets;
use crate::dns::fake_server::{FakeNet, FakeServer};
use crate::dns::tsig::SignedBy;

/// The default pool, with one target of this driver for each server. `names` are those of its NS records.
pub(crate) fn spec(
    settings: &Settings,
    driver: &str,
    servers: &[HostPort],
    master: &HostPort,
    names: Vec<Name>,
) -> PoolSpec {
    let target = |at: &HostPort| TargetSpec {
        driver: driver.to_owned(),
        description: None,
        masters: vec![master.clone()],
        options: BTreeMap::from([("host".into(), at.host.clone()), ("port".into(), at.port.to_string())]),
        tsigkey_id: None,
    };
    let ns_records =
        names.into_iter().zip(1..).map(|(hostname, priority)| NsRecordSpec { hostname, priority });
    PoolSpec {
        id: Some(settings.central.default_pool_id),
        name: "default".to_owned(),
        description: None,
        attributes: Some(BTreeMap::new()),
        ns_records: Some(ns_records.collect()),
        nameservers: Some(
            servers.iter().map(|at| NameserverSpec { at: at.clone(), tsigkey_id: None }).collect(),
        ),
        targets: Some(servers.iter().map(target).collect()),
        also_notifies: Some(Vec::new()),
        catalog_zone: None,
    }
}

/// Fake name servers on sockets. They outlast a reset.
#[derive(Debug)]
pub(super) struct FakePool {
    pub(super) mdns: MdnsHandle,
    pub(super) net: FakeNet,
    pub(super) addresses: Vec<HostPort>,
}

impl FakePool {
    /// Serves `count` free ports of this address.
    pub(super) async fn listen(host: IpAddr, count: u8) -> io::Result<Self> {
        let mdns = MdnsHandle::default();
        let net = FakeNet::new(Arc::new(mdns.clone()));
        let mut addresses = Vec::new();
        for _ in 0..count {
            let sockets = Sockets::bind(host).await?;
            let at = reachable(sockets.address);
            sockets.serve(net.server(&at));
            addresses.push(at);
        }
        Ok(Self { mdns, net, addresses })
    }

    pub(super) fn servers(&self) -> Vec<FakeServer> {
        self.addresses.iter().map(|at| self.net.server(at)).collect()
    }

    /// `None` if there are no servers, so that the built-in name server is the pool.
    pub(super) fn spec(&self, settings: &Settings) -> Option<PoolSpec> {
        let master = reachable(*settings.mdns.listen.first().filter(|_| !self.addresses.is_empty())?);
        let names = (1..=self.addresses.len())
            .filter_map(|number| Name::parse(&format!("ns{number}.ordain.test.")).ok());
        Some(spec(settings, "fake", &self.addresses, &master, names.collect()))
    }

    /// Lets the deployment reach the servers without their sockets, so that those list only the test's own queries.
    pub(super) fn connect(&self, real: Dependencies) -> Dependencies {
        if self.addresses.is_empty() {
            return real;
        }
        let routes =
            Arc::new(Routes { fakes: self.net.clone(), exchange: real.exchange, transfers: real.transfers });
        let backends = real.backends.with_fake_net(self.net.clone());
        Dependencies { exchange: Arc::clone(&routes) as _, transfers: routes, backends, ..real }
    }
}

/// Sends what is meant for a fake server there, and all else to the network.
#[derive(Debug)]
struct Routes {
    fakes: FakeNet,
    exchange: Arc<dyn Exchange>,
    transfers: Arc<dyn Transfers>,
}

#[async_trait]
impl Exchange for Routes {
    async fn exchange(&self, server: &HostPort, request: &DnsRequest) -> Result<Message, ExchangeError> {
        let through =
            if self.fakes.has_server(server) { &self.fakes } else { &*self.exchange as &dyn Exchange };
        through.exchange(server, request).await
    }
}

#[async_trait]
impl Transfers for Routes {
    async fn transfer(
        &self,
        master: &HostPort,
        zone: &Name,
        limits: &TransferLimits,
        signed_by: Option<&SignedBy>,
    ) -> Result<Arrived, TransferError> {
        match self.fakes.transfer(master, zone, limits) {
            Some(arrived) => arrived,
            None => self.transfers.transfer(master, zone, limits, signed_by).await,
        }
    }

    async fn fetch(&self, request: Fetch<'_>) -> Result<Fetched, TransferError> {
        self.transfers.fetch(request).await
    }

    fn uses_system_resolver(&self) -> bool {
        self.transfers.uses_system_resolver()
    }
}
