//! The socketless DNS network of a test world: fake name servers, fake masters and the deployment's mdns.
//!
//! Fake name servers transfer zones from mdns with real AXFR messages.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use arc_swap::ArcSwapOption;
use async_trait::async_trait;
use hickory_proto::op::{Message, OpCode, Query};
use hickory_proto::rr::{DNSClass, Name as WireName, Record, RecordType};
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;

use super::masters::Masters;
use super::resolver::FakeResolver;
use crate::deployment::controls::Controls;
use crate::dns::authority::{Peer, TransportProtocol};
use crate::dns::client::{
    Arrived, DnsRequest, Exchange, ExchangeError, TransferError, TransferLimits, Transfers,
};
use crate::dns::fake_server::{FakeNet, TransferSource};
use crate::dns::server::Responder;
use crate::dns::tsig::SignedBy;

/// Host name of the deployment's mdns.
pub(super) const MDNS_HOST: &str = "mdns.world";

/// A handle to the deployment's mdns responder, empty while none is running. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct MdnsHandle(Arc<ArcSwapOption<Responder>>);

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

impl MdnsHandle {
    /// Sets or clears the running responder.
    pub fn put(&self, responder: Option<Arc<Responder>>) {
        self.0.store(responder);
    }

    /// Sends `message` from localhost and returns the responses.
    pub async fn ask(&self, message: &Message, protocol: TransportProtocol) -> Vec<Message> {
        let peer = Peer { address: SocketAddr::from((Ipv4Addr::LOCALHOST, 5300)), carrier: protocol };
        self.query_from(message, peer).await
    }

    /// Sends `message` from `peer` and returns the responses.
    pub(super) async fn query_from(&self, message: &Message, peer: Peer) -> Vec<Message> {
        let (Some(responder), Ok(octets)) = (self.0.load_full(), message.to_vec()) else { return Vec::new() };
        let answers = responder.exchange(&octets, &peer).await;
        answers.iter().filter_map(|octets| Message::from_vec(octets).ok()).collect()
    }
}

/// Builds a class IN query.
pub fn question(name: &Name, kind: RecordType) -> Option<Message> {
    let name = WireName::from_ascii(name.as_str()).ok()?;
    let mut query = Query::query(name, kind);
    query.set_query_class(DNSClass::IN);
    let mut message = Message::query();
    message.metadata.op_code = OpCode::Query;
    message.add_query(query);
    Some(message)
}

#[async_trait]
impl TransferSource for MdnsHandle {
    async fn transfer(&self, zone: &Name) -> Option<Vec<Record>> {
        let messages = self.ask(&question(zone, RecordType::AXFR)?, TransportProtocol::Tcp).await;
        let mut records: Vec<Record> = messages.into_iter().flat_map(|message| message.answers).collect();
        let is_soa = |record: &Record| record.record_type() == RecordType::SOA;
        // A complete transfer starts and ends with the SOA (RFC 5936, section 2.2).
        if records.len() < 2 || !records.first().is_some_and(is_soa) || !records.last().is_some_and(is_soa) {
            return None;
        }
        records.pop();
        Some(records)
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
