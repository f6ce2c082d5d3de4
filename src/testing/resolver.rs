//! A fake recursive resolver, through which a test world looks up the targets of ALIAS records, and parent zones.

use std::collections::HashMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;

use hickory_proto::op::{Message, MessageType, Query, ResponseCode};
use hickory_proto::rr::rdata::{A, AAAA, CNAME, NS, NULL, SOA};
use hickory_proto::rr::{Name, RData, Record, RecordType};
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::record_type;
use ordain_domain::dns::zonefile::read_stored;
use parking_lot::Mutex;

use super::Failure;
use crate::deployment::mdns_handle::MdnsHandle;
use crate::dns::authority::TransportProtocol;
use crate::dns::client::{DnsRequest, ExchangeError};
use crate::dns::fake_server::ServerBehaviour;

/// The resolver's address in `[alias] resolvers`. No socket is opened for it.
pub const RESOLVER: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::new(127, 53, 53, 53)), 53);
/// The TTL of a denial for a name that the resolver was never given.
const UNKNOWN_TTL: u32 = 30;
const MAX_CHAIN: usize = 8;
const PARENT_SERVER: &str = "parent.world.test.";
const PARENT_TTL: u32 = 3600;

/// Answers from the names that a test sets, and from the world's own zones. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct FakeResolver(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    behaviour: ServerBehaviour,
    names: HashMap<Name, (u32, Vec<RData>)>,
    queries: u64,
}

impl FakeResolver {
    /// Replaces the records of a name. Each is an IP address or the target of a CNAME record.
    ///
    /// # Errors
    /// If the name or a record is invalid.
    pub fn set(&self, name: &str, ttl: u32, records: &[&str]) -> Result<(), Failure> {
        let mut data = Vec::new();
        for text in records {
            data.push(match text.parse() {
                Ok(IpAddr::V4(address)) => RData::A(A(address)),
                Ok(IpAddr::V6(address)) => RData::AAAA(AAAA(address)),
                Err(_) => RData::CNAME(CNAME(Name::from_ascii(text)?)),
            });
        }
        self.0.lock().names.insert(Name::from_ascii(name)?, (ttl, data));
        Ok(())
    }

    /// Has the zone directly above `zone` delegate it to `server`, with these DS records. The resolver is also the
    /// name server of that parent.
    ///
    /// # Errors
    /// If a name or a record is invalid.
    pub fn delegate(&self, zone: &str, server: &str, ds: &[&str]) -> Result<(), Failure> {
        let (zone, own) = (Name::from_ascii(zone)?, Name::from_ascii(PARENT_SERVER)?);
        let mut at_cut = vec![RData::NS(NS(Name::from_ascii(server)?))];
        for text in ds {
            let data =
                read_stored(record_type::RecordType::DS, text).map_err(|error| format!("{text}: {error}"))?;
            at_cut.push(RData::Unknown { code: RecordType::DS, rdata: NULL::with(data.to_wire()) });
        }
        self.set(PARENT_SERVER, PARENT_TTL, &[&RESOLVER.ip().to_string()])?;
        let names = &mut self.0.lock().names;
        names.insert(zone.base_name(), (PARENT_TTL, vec![RData::NS(NS(own))]));
        names.insert(zone, (PARENT_TTL, at_cut));
        Ok(())
    }

    /// Makes the resolver answer normally, fail, refuse or stay silent.
    pub fn behave(&self, behaviour: ServerBehaviour) {
        self.0.lock().behaviour = behaviour;
    }

    /// The number of queries so far.
    #[must_use]
    pub fn queries(&self) -> u64 {
        self.0.lock().queries
    }

    pub(super) fn is_at(server: &HostPort) -> bool {
        server.port == RESOLVER.port() && server.host.parse() == Ok(RESOLVER.ip())
    }

    pub(super) async fn exchange(
        &self,
        own: &MdnsHandle,
        request: &DnsRequest,
    ) -> Result<Message, ExchangeError> {
        let (behaviour, queries) = {
            let mut state = self.0.lock();
            state.queries += 1;
            (state.behaviour, state.queries)
        };
        let mut response = request.message.clone();
        response.metadata.message_type = MessageType::Response;
        response.metadata.recursion_available = true;
        response.metadata.authoritative = !request.message.metadata.recursion_desired;
        match behaviour {
            ServerBehaviour::Silent => {
                tokio::time::sleep(request.timeout).await;
                return Err(ExchangeError::TimedOut { limit: request.timeout });
            }
            ServerBehaviour::Refusing => response.metadata.response_code = ResponseCode::Refused,
            ServerBehaviour::Failing => response.metadata.response_code = ResponseCode::ServFail,
            ServerBehaviour::Normal => self.resolve(own, &request.message, &mut response).await,
        }
        // Real resolvers vary the order too.
        if queries % 4 < 2 {
            response.answers.reverse();
        }
        Ok(response)
    }

    async fn resolve(&self, own: &MdnsHandle, request: &Message, response: &mut Message) {
        let Some(query) = request.queries.first() else { return };
        let (mut name, mut denial) = (query.name().clone(), UNKNOWN_TTL);
        for _ in 0..MAX_CHAIN {
            let known = self.0.lock().names.get(&name).cloned();
            let mut records: Vec<Record> = match known {
                Some((ttl, data)) => {
                    denial = ttl;
                    data.into_iter().map(|data| Record::from_rdata(name.clone(), ttl, data)).collect()
                }
                None => {
                    let mut request = request.clone();
                    request.queries = vec![Query::query(name.clone(), query.query_type())];
                    let responses = own.ask(&request, TransportProtocol::Tcp).await;
                    responses.into_iter().flat_map(|response| response.answers).collect()
                }
            };
            let target = |record: &Record| match &record.data {
                RData::CNAME(target) => Some(target.0.clone()),
                _ => None,
            };
            records.retain(|one| {
                one.name == name && (one.record_type() == query.query_type() || target(one).is_some())
            });
            let next = records.iter().find_map(target);
            response.answers.extend(records);
            let Some(next) = next else { break };
            name = next;
        }
        let soa = SOA::new(Name::root(), Name::root(), 1, 1, 1, 1, denial);
        response.authorities.push(Record::from_rdata(Name::root(), denial, RData::SOA(soa)));
    }
}
