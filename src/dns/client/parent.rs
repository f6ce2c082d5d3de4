//! Reads a zone's DS records from all servers of its parent zone.
//!
//! A delegation check asks up to four of the parent's servers. Before systemd-resolved's stub at 127.0.0.53, it tries
//! the proxy at 127.0.0.54, which also resolves top-level domains.
//!
//! Invariant: there is a result only if every one of the parent's NS hosts answers with authority, and all agree.

use std::net::IpAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures::future::join_all;
use hickory_proto::op::{Edns, Message, Query, ResponseCode};
use hickory_proto::rr::{self, RData, RecordType};
use hickory_proto::serialize::binary::BinEncodable as _;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;

use super::exchange::{DnsRequest, Exchange};
use super::wire_name;

const TIMEOUT: Duration = Duration::from_secs(2);
/// A parent with more NS hosts is not checked.
const MAX_HOSTS: usize = 16;
const MAX_ADDRESSES_PER_TYPE: usize = 2;
/// Some servers leave out the glue that does not fit, without marking the response as truncated.
const MAX_PAYLOAD: u16 = 1232;
/// The stub of systemd-resolved may send a name of one label, such as `org`, only to LLMNR. Its proxy forwards all names.
const RESOLVED_STUB: &str = "127.0.0.53";
const RESOLVED_PROXY: &str = "127.0.0.54";

/// The sorted data of DS records, and their greatest TTL.
pub(crate) type DsSet = (Vec<Vec<u8>>, Option<u32>);

/// Returns the DS records of `zone`. The resolvers are tried in order, and only find the parent's servers.
pub(crate) async fn parent_ds(exchange: &dyn Exchange, resolvers: &[HostPort], zone: &Name) -> Option<DsSet> {
    let client = Client::new(exchange, resolvers);
    let zone = wire_name(zone).ok()?;
    let (_, hosts) = client.find_parent(&zone).await?;
    if hosts.len() > MAX_HOSTS {
        return None;
    }
    let answers = join_all(hosts.iter().map(|host| client.ask_host(host, &zone))).await;
    let answers: Vec<DsSet> =
        answers.into_iter().collect::<Option<Vec<_>>>()?.into_iter().flatten().collect();
    let (records, _) = answers.first()?;
    let ttl = answers.iter().filter_map(|(_, ttl)| *ttl).max();
    answers.iter().all(|(other, _)| other == records).then(|| (records.clone(), ttl))
}

pub(super) struct Client<'a> {
    exchange: &'a dyn Exchange,
    resolvers: Vec<HostPort>,
    /// The index of the resolver that is asked first, so that a silent one costs one timeout and not one for each label.
    last_answering: AtomicUsize,
}

impl<'a> Client<'a> {
    pub(super) fn new(exchange: &'a dyn Exchange, configured: &[HostPort]) -> Self {
        let mut resolvers = Vec::new();
        for resolver in configured {
            // The stub stays in the list, because older versions of systemd have no proxy.
            if resolver.host == RESOLVED_STUB && resolver.port == HostPort::DNS {
                resolvers.push(HostPort::new(RESOLVED_PROXY, HostPort::DNS));
            }
            resolvers.push(resolver.clone());
        }
        Self { exchange, resolvers, last_answering: AtomicUsize::new(0) }
    }

    /// The closest zone above `zone`, and its NS hosts.
    pub(super) async fn find_parent(&self, zone: &rr::Name) -> Option<(rr::Name, Vec<rr::Name>)> {
        let (mut parent, mut hosts) = (zone.clone(), Vec::new());
        while hosts.is_empty() && !parent.is_root() {
            parent = parent.base_name();
            let answer = self.resolve(&parent, RecordType::NS).await?;
            hosts.extend(answer.answers.into_iter().filter_map(|record| match record.data {
                RData::NS(host) if record.name == parent => Some(host.0),
                _ => None,
            }));
        }
        Some((parent, hosts))
    }

    /// Returns the response unless it reports a failure. It may be a referral.
    pub(super) async fn query(
        &self,
        server: &HostPort,
        name: &rr::Name,
        kind: RecordType,
        recursive: bool,
    ) -> Option<Message> {
        let (mut message, mut edns) = (Message::query(), Edns::new());
        edns.set_max_payload(MAX_PAYLOAD);
        message.add_query(Query::query(name.clone(), kind));
        message.set_edns(edns);
        message.metadata.recursion_desired = recursive;
        let request = DnsRequest { message, tcp: false, signed_by: None, timeout: TIMEOUT };
        let answer = self.exchange.exchange(server, &request).await.ok()?;
        matches!(answer.metadata.response_code, ResponseCode::NoError | ResponseCode::NXDomain)
            .then_some(answer)
    }

    /// Returns the response if it is an answer or a denial.
    pub(super) async fn ask(
        &self,
        server: &HostPort,
        name: &rr::Name,
        kind: RecordType,
        recursive: bool,
    ) -> Option<Message> {
        let answer = self.query(server, name, kind, recursive).await?;
        let is_trusted =
            if recursive { answer.metadata.recursion_available } else { answer.metadata.authoritative };
        is_trusted.then_some(answer)
    }

    pub(super) async fn addresses(&self, host: &rr::Name) -> Vec<IpAddr> {
        let answers = join_all([RecordType::A, RecordType::AAAA].map(|kind| self.resolve(host, kind))).await;
        let addresses = |answer: Message| {
            answer.answers.into_iter().filter_map(|record| record.data.ip_addr()).take(MAX_ADDRESSES_PER_TYPE)
        };
        answers.into_iter().flatten().flat_map(addresses).collect()
    }

    async fn resolve(&self, name: &rr::Name, kind: RecordType) -> Option<Message> {
        let first = self.last_answering.load(Ordering::Relaxed);
        for (index, resolver) in
            self.resolvers.iter().enumerate().cycle().skip(first).take(self.resolvers.len())
        {
            if let Some(answer) = self.ask(resolver, name, kind, true).await {
                self.last_answering.store(index, Ordering::Relaxed);
                return Some(answer);
            }
        }
        None
    }

    /// The answers of a host's addresses, of which some may be unreachable from here. `None` if none answers.
    async fn ask_host(&self, host: &rr::Name, zone: &rr::Name) -> Option<Vec<DsSet>> {
        let addresses = self.addresses(host).await;
        let servers = Vec::from_iter(addresses.iter().map(|ip| HostPort::new(ip.to_string(), HostPort::DNS)));
        let answers =
            join_all(servers.iter().map(|server| self.ask(server, zone, RecordType::DS, false))).await;
        let ds_set = |answer: Message| {
            let records =
                answer.answers.iter().filter(|one| one.name == *zone && one.record_type() == RecordType::DS);
            let mut data: Vec<_> = records.clone().filter_map(|record| record.data.to_bytes().ok()).collect();
            data.sort_unstable();
            (data, records.map(|record| record.ttl).max())
        };
        let sets: Vec<DsSet> = answers.into_iter().flatten().map(ds_set).collect();
        (!sets.is_empty()).then_some(sets)
    }
}

#[cfg(test)]
mod tests {
    use async_trait::async_trait;
    use hickory_proto::dnssec::rdata::{DNSSECRData, DS};
    use hickory_proto::dnssec::{Algorithm, DigestType};
    use hickory_proto::rr::Record;
    use hickory_proto::rr::rdata::{A, NS};

    use super::*;
    use crate::dns::client::ExchangeError;

    /// A resolver, and the servers 192.0.2.1 and 192.0.2.2 of `test.` with the key tags of their DS records. `None` is
    /// down.
    #[derive(Debug)]
    struct Net([Option<&'static [u16]>; 2]);

    #[async_trait]
    impl Exchange for Net {
        async fn exchange(&self, server: &HostPort, request: &DnsRequest) -> Result<Message, ExchangeError> {
            let (mut answer, query) = (request.message.clone(), &request.message.queries[0]);
            let host = |name| RData::NS(NS(rr::Name::from_ascii(name).unwrap()));
            let ds = |tag: &u16| DS::new(*tag, Algorithm::ECDSAP256SHA256, DigestType::SHA256, vec![7; 32]);
            let data = match (server.host.as_str(), query.name().to_ascii().as_str(), query.query_type()) {
                ("resolver", "test.", RecordType::NS) => vec![host("a.test."), host("b.test.")],
                ("resolver", "a.test.", RecordType::A) => vec![RData::A(A::new(192, 0, 2, 1))],
                ("resolver", "b.test.", RecordType::A) => vec![RData::A(A::new(192, 0, 2, 2))],
                ("resolver", ..) => Vec::new(),
                (at, ..) => {
                    let tags = ["192.0.2.1", "192.0.2.2"]
                        .iter()
                        .position(|own| *own == at)
                        .and_then(|at| self.0[at]);
                    let tags = tags.ok_or(ExchangeError::TimedOut { limit: request.timeout })?;
                    tags.iter().map(|tag| RData::DNSSEC(DNSSECRData::DS(ds(tag)))).collect()
                }
            };
            answer.metadata.recursion_available = server.host == "resolver";
            answer.metadata.authoritative = server.host != "resolver";
            answer.add_answers(
                data.into_iter().map(|data| Record::from_rdata(query.name().clone(), 900, data)),
            );
            Ok(answer)
        }
    }

    async fn tags(servers: [Option<&'static [u16]>; 2]) -> Option<(Vec<u8>, Option<u32>)> {
        let resolvers = [HostPort::new("down", 53), HostPort::new("resolver", 53)];
        let (records, ttl) =
            parent_ds(&Net(servers), &resolvers, &Name::parse("zone.co.test.").unwrap()).await?;
        Some((records.iter().map(|data| data[1]).collect(), ttl))
    }

    /// [`Net`] with its resolver at another address. It counts the queries that get no answer.
    #[derive(Debug)]
    struct ResolverAt(&'static str, AtomicUsize);

    #[async_trait]
    impl Exchange for ResolverAt {
        async fn exchange(&self, server: &HostPort, request: &DnsRequest) -> Result<Message, ExchangeError> {
            let server = if server.host == self.0 { HostPort::new("resolver", 53) } else { server.clone() };
            let answer = Net([Some(&[1]), Some(&[1])]).exchange(&server, request).await;
            self.1.fetch_add(usize::from(answer.is_err()), Ordering::Relaxed);
            answer
        }
    }

    #[tokio::test]
    async fn proxy_of_systemd_resolved_comes_first_and_a_silent_resolver_is_asked_once() {
        let resolvers = [HostPort::new(RESOLVED_STUB, 53), HostPort::new("other", 53)];
        let zone = Name::parse("a.b.c.test.").unwrap();
        for (answering, timeouts) in [(RESOLVED_PROXY, 0), (RESOLVED_STUB, 1), ("other", 2)] {
            let net = ResolverAt(answering, AtomicUsize::new(0));
            assert!(parent_ds(&net, &resolvers, &zone).await.is_some(), "{answering}");
            assert_eq!(net.1.into_inner(), timeouts, "{answering}");
        }
    }

    #[tokio::test]
    async fn all_servers_of_the_parent_must_answer_and_agree() {
        assert_eq!(tags([Some(&[1, 2]), Some(&[2, 1])]).await, Some((vec![1, 2], Some(900))));
        assert_eq!(tags([Some(&[]), Some(&[])]).await, Some((vec![], None)));
        assert_eq!(tags([Some(&[2]), Some(&[1])]).await, None);
        assert_eq!(tags([Some(&[]), None]).await, None);
    }
}
