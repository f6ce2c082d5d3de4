//! Parents whose servers refer, also host the child, are lame, or cannot be reached.

use async_trait::async_trait;
use hickory_proto::op::Message;
use hickory_proto::rr::rdata::{A, AAAA, NS};

use super::*;
use crate::dns::client::{DnsRequest, ExchangeError};

#[derive(Debug, Clone, Copy, PartialEq)]
enum Server {
    Refers(&'static str),
    /// Leaves out the glue without setting TC, unless the query allows a large response.
    Truncates,
    HostsChild,
    Lame,
    Blocked,
}
use Server::{Blocked, HostsChild, Lame, Refers, Truncates};

/// A resolver, and the servers of `test.` at 192.0.2.1 and 192.0.2.2. Its IPv6 address has no route.
#[derive(Debug)]
struct Net([Server; 2]);

#[async_trait]
impl Exchange for Net {
    async fn exchange(&self, at: &HostPort, request: &DnsRequest) -> Result<Message, ExchangeError> {
        let (mut answer, query) = (request.message.clone(), &request.message.queries[0]);
        let name = |text: &str| rr::Name::from_ascii(text).unwrap();
        let record = |data| rr::Record::from_rdata(query.name().clone(), 60, data);
        let ns = |host| record(rr::RData::NS(NS(name(host))));
        let address = |last| rr::RData::A(A::new(192, 0, 2, last));
        let server = match at.host.as_str() {
            "resolver" => {
                answer.metadata.recursion_available = true;
                answer.answers = match query.query_type() {
                    RecordType::NS if *query.name() == name("test.") => vec![ns("a.test.")],
                    RecordType::A => vec![record(address(1)), record(address(2))],
                    RecordType::AAAA => vec![record(rr::RData::AAAA(AAAA("2001:db8::1".parse().unwrap())))],
                    _ => Vec::new(),
                };
                return Ok(answer);
            }
            "192.0.2.1" => self.0[0],
            "192.0.2.2" => self.0[1],
            _ => return Err(std::io::Error::from(std::io::ErrorKind::NetworkUnreachable).into()),
        };
        answer.metadata.authoritative = server != Lame;
        match (server, query.query_type()) {
            (Blocked, _) => return Err(ExchangeError::TimedOut { limit: request.timeout }),
            (HostsChild, RecordType::NS) => answer.answers.push(ns("own.test.")),
            (Refers(host), RecordType::NS) => {
                answer.metadata.authoritative = false;
                answer.authorities.push(ns(host));
                answer.additionals.push(rr::Record::from_rdata(name(host), 60, address(53)));
            }
            (Truncates, RecordType::NS) => {
                answer.metadata.authoritative = false;
                answer.authorities.push(ns("ns.test."));
                if request.message.max_payload() > 512 {
                    answer.additionals.push(rr::Record::from_rdata(name("ns.test."), 60, address(53)));
                }
            }
            _ => {}
        }
        Ok(answer)
    }
}

async fn ask(servers: [Server; 2], allowed: &str) -> String {
    let (resolvers, zone) = ([HostPort::new("resolver", 53)], Name::parse("zone.co.test.").unwrap());
    let found = ask_parent(&Net(servers), &resolvers, &zone, |ip| ip.to_string().starts_with(allowed)).await;
    found.map_or_else(std::convert::identity, |parent| {
        let servers =
            Vec::from_iter(parent.servers.iter().map(|(name, glue)| format!("{name}{}", glue.len())));
        format!("{} {} {} {}", parent.name, servers.join(","), parent.hides_referral, parent.servers_disagree)
    })
}

#[tokio::test]
async fn any_server_of_the_parent_gives_an_answer() {
    for (servers, expected) in [
        ([Refers("ns.test."), Refers("NS.test.")], "test. ns.test.1 false false"),
        ([Blocked, Refers("ns.test.")], "test. ns.test.1 false false"),
        ([HostsChild, Refers("ns.test.")], "test. ns.test.1 false false"),
        ([Truncates, Lame], "test. ns.test.1 false false"),
        ([HostsChild, Lame], "test. own.test.0 true false"),
        ([Refers("new.test."), Refers("old.test.")], "test. new.test.1,old.test.1 false true"),
        ([Blocked, Lame], "no server of the parent test. answered on port 53"),
    ] {
        assert_eq!(ask(servers, "").await, expected, "{servers:?}");
    }
}

#[tokio::test]
async fn only_allowed_addresses_are_asked() {
    let servers = [Refers("one.test."), Refers("two.test.")];
    assert_eq!(ask(servers, "192.0.2.2").await, "test. two.test.1 false false");
    assert!(ask(servers, "198.").await.contains("allow_masters"));
}
