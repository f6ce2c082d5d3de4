//! The socketless DNS network of a test world: fake name servers, fake masters and the deployment's mdns.
//!
//! Fake name servers transfer zones from mdns with real AXFR messages.

use std::sync::Arc;

use async_trait::async_trait;
use hickory_proto::op::Message;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;

use super::masters::Masters;
use super::resolver::FakeResolver;
use crate::deployment::controls::Controls;
use crate::deployment::mdns_handle::MdnsHandle;
use crate::dns::authority::TransportProtocol;
use crate::dns::client::{
    Arrived, DnsRequest, Exchange, ExchangeError, TransferError, TransferLimits, Transfers,
};
use crate::dns::fake_server::FakeNet;
use crate::dns::tsig::SignedBy;

/// Host name of the deployment's mdns.
pub(super) const MDNS_HOST: &str = "mdns.world";

/// Routes DNS queries and transfers by server address, and has the controls. It outlasts restarts.
#[derive(Debug, Clone)]
pub struct WorldNet {
    pub own: MdnsHandle,
    pub fakes: FakeNet,
    pub(super) masters: Masters,
    pub resolver: FakeResolver,
    pub(super) controls: Controls,
}

impl Default for WorldNet {
    fn default() -> Self {
        let own = MdnsHandle::default();
        let fakes = FakeNet::new(Arc::new(own.clone()));
        Self::new(own, fakes)
    }
}

impl WorldNet {
    #[must_use]
    pub fn new(own: MdnsHandle, fakes: FakeNet) -> Self {
        Self {
            own,
            fakes,
            masters: Masters::default(),
            resolver: FakeResolver::default(),
            controls: Controls::new(),
        }
    }
}

#[async_trait]
impl Exchange for WorldNet {
    async fn exchange(&self, server: &HostPort, request: &DnsRequest) -> Result<Message, ExchangeError> {
        if FakeResolver::is_at(server) {
            return self.resolver.exchange(&self.own, request).await;
        }
        if self.masters.is_at(server) {
            return self.masters.exchange(server, request).await;
        }
        if server.host != MDNS_HOST {
            return self.fakes.exchange(server, request).await;
        }
        let protocol = if request.tcp { TransportProtocol::Tcp } else { TransportProtocol::Udp };
        match self.own.ask(&request.message, protocol).await.into_iter().next() {
            Some(answer) => Ok(answer),
            None => {
                tokio::time::sleep(request.timeout).await;
                Err(ExchangeError::TimedOut { limit: request.timeout })
            }
        }
    }
}

#[async_trait]
impl Transfers for WorldNet {
    async fn transfer(
        &self,
        master: &HostPort,
        zone: &Name,
        limits: &TransferLimits,
        signed_by: Option<&SignedBy>,
    ) -> Result<Arrived, TransferError> {
        match self.fakes.transfer(master, zone, limits) {
            Some(arrived) if !self.masters.is_at(master) => arrived,
            _ => self.masters.transfer(master, zone, limits, signed_by).await,
        }
    }
}
