//! Reaches a test's mdns without a socket, also across restarts. Fake name servers transfer their zones through it.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use arc_swap::ArcSwapOption;
use async_trait::async_trait;
use hickory_proto::op::{Message, OpCode, Query};
use hickory_proto::rr::{DNSClass, Name as WireName, Record, RecordType};
use ordain_domain::dns::name::Name;

use crate::dns::authority::{Peer, TransportProtocol};
use crate::dns::fake_server::TransferSource;
use crate::dns::server::Responder;

/// A handle to the deployment's mdns responder, empty while none is running. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct MdnsHandle(Arc<ArcSwapOption<Responder>>);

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
    pub(crate) async fn query_from(&self, message: &Message, peer: Peer) -> Vec<Message> {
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
