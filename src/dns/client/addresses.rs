//! Looks up the A and AAAA records of a name through recursive resolvers.
//!
//! Invariants:
//! - Only addresses at the end of the name's CNAME chain count, whatever else a response holds.
//! - Errors do not name a resolver, because the owner of an alias sees them.
//! - A query that could not be sent is no result, and so no failure of its name.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures::future::join;
use hickory_proto::op::{Edns, Message, Query, ResponseCode};
use hickory_proto::rr::{self, RData, RecordType};
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::zone::alias::refresh::{Answer, Lookup};

use super::exchange::{DnsRequest, Exchange, ExchangeError};
use super::wire_name;

/// The time limit for one resolver.
const QUERY_TIMEOUT: Duration = Duration::from_secs(3);
/// The time limit for all resolvers together.
const TOTAL_TIMEOUT: Duration = Duration::from_secs(10);
/// The UDP payload size that avoids fragmentation. Larger responses come over TCP.
const MAX_PAYLOAD: u16 = 1232;
/// A longer chain of CNAME records counts as a loop.
const MAX_CHAIN: usize = 16;

/// Tries resolvers in turn, starting with the one that last gave an answer.
#[derive(Debug, Default)]
pub(crate) struct AddressClient {
    first: AtomicUsize,
}

impl AddressClient {
    /// `None` if a query could not be sent.
    pub(crate) async fn look_up(
        &self,
        exchange: &dyn Exchange,
        resolvers: &[HostPort],
        name: &Name,
    ) -> Option<Lookup> {
        let query = |kind| self.query(exchange, resolvers, name, kind);
        let (a, aaaa) = join(query(RecordType::A), query(RecordType::AAAA)).await;
        Some(Lookup { a: a?, aaaa: aaaa? })
    }

    async fn query(
        &self,
        exchange: &dyn Exchange,
        resolvers: &[HostPort],
        name: &Name,
        kind: RecordType,
    ) -> Option<Result<Answer, String>> {
        let (owner, count) = match wire_name(name) {
            Ok(owner) => (owner, resolvers.len()),
            Err(error) => return Some(Err(error.to_string())),
        };
        let timeout = QUERY_TIMEOUT.min(TOTAL_TIMEOUT / u32::try_from(count).unwrap_or(u32::MAX).max(1));
        let (first, mut error) = (self.first.load(Ordering::Relaxed), String::from("no resolver answered"));
        for at in (first..first + count).map(|at| at % count) {
            let Some(resolver) = resolvers.get(at) else { continue };
            let request = DnsRequest { message: request(&owner, kind), tcp: false, signed_by: None, timeout };
            match exchange.exchange(resolver, &request).await.map(|response| read(&response, &owner, kind)) {
                Ok(Ok(answer)) => {
                    self.first.store(at, Ordering::Relaxed);
                    return Some(Ok(answer));
                }
                Ok(Err(why)) => error = why,
                Err(ExchangeError::TimedOut { .. }) => {}
                Err(error) if error.is_unsent() => {
                    tracing::debug!(%resolver, %error, "failed to send a query to a resolver");
                    return None;
                }
                Err(error) => tracing::debug!(%resolver, %error, "failed to query a resolver"),
            }
        }
        Some(Err(error))
    }
}

fn request(name: &rr::Name, kind: RecordType) -> Message {
    let (mut message, mut edns) = (Message::query(), Edns::new());
    edns.set_max_payload(MAX_PAYLOAD);
    message.add_query(Query::query(name.clone(), kind));
    message.set_edns(edns);
    message.metadata.recursion_desired = true;
    message
}

fn read(response: &Message, name: &rr::Name, kind: RecordType) -> Result<Answer, String> {
    match response.metadata.response_code {
        ResponseCode::NoError | ResponseCode::NXDomain => {}
        ResponseCode::ServFail => return Err("the resolver answered SERVFAIL".into()),
        ResponseCode::Refused => return Err("the resolver answered REFUSED".into()),
        other => return Err(format!("the resolver answered with response code {}", u16::from(other))),
    }
    // A referral would otherwise look like a name without addresses.
    if !response.metadata.recursion_available {
        return Err("the resolver does not offer recursion".into());
    }
    let (mut answer, mut name) = (Answer { ttl: u32::MAX, ..Answer::default() }, name);
    for _ in 0..=MAX_CHAIN {
        answer.chain.extend(own_name(name));
        let owned = || response.answers.iter().filter(|record| record.name == *name);
        let cname = owned().find_map(|record| match &record.data {
            RData::CNAME(next) => Some((&next.0, record.ttl)),
            _ => None,
        });
        let Some((next, ttl)) = cname else {
            for record in owned().filter(|record| record.record_type() == kind) {
                answer.addresses.extend(record.data.ip_addr());
                answer.ttl = answer.ttl.min(record.ttl);
            }
            break;
        };
        (name, answer.ttl) = (next, answer.ttl.min(ttl));
    }
    if answer.addresses.is_empty() {
        // A denial lasts as long as its SOA record says, and is not cached without one (RFC 2308, section 5).
        let denial = response.authorities.iter().find_map(|record| match &record.data {
            RData::SOA(soa) => Some(record.ttl.min(soa.minimum)),
            _ => None,
        });
        answer.ttl = answer.ttl.min(denial.unwrap_or(0));
    }
    Ok(answer)
}

fn own_name(name: &rr::Name) -> Option<Name> {
    let mut wire = Vec::new();
    for label in name.iter() {
        wire.push(u8::try_from(label.len()).ok()?);
        wire.extend(label);
    }
    wire.push(0);
    Name::from_wire(&wire).ok().map(|(name, _)| name)
}

#[cfg(test)]
mod tests {
    use hickory_proto::rr::Record;
    use hickory_proto::rr::rdata::{A, CNAME};

    use super::*;

    fn name(text: &str) -> rr::Name {
        rr::Name::from_ascii(text).unwrap()
    }

    /// Reads a response for `a.` whose records have a name or an address as their data.
    fn answer(records: &[(&str, u32, &str)], is_recursive: bool) -> Result<Answer, String> {
        let mut response = request(&name("a."), RecordType::A);
        response.metadata.recursion_available = is_recursive;
        for (owner, ttl, data) in records {
            let data = data.parse().map_or_else(|_| RData::CNAME(CNAME(name(data))), |ip| RData::A(A(ip)));
            response.add_answer(Record::from_rdata(name(owner), *ttl, data));
        }
        read(&response, &name("a."), RecordType::A)
    }

    #[test]
    fn only_the_end_of_the_chain_gives_addresses() {
        let records = [("c.", 90, "192.0.2.1"), ("x.", 1, "192.0.2.9"), ("A.", 70, "b."), ("b.", 80, "C.")];
        let Answer { chain, addresses, ttl } = answer(&records, true).unwrap();
        assert_eq!(chain, ["a.", "b.", "c."].map(|text| Name::parse(text).unwrap()));
        assert_eq!((format!("{addresses:?}").as_str(), ttl), ("[192.0.2.1]", 70));
    }

    #[test]
    fn cname_loop_is_empty_and_a_referral_fails() {
        let records = [("a.", 60, "b."), ("b.", 60, "a."), ("b.", 60, "192.0.2.1")];
        assert!(answer(&records, true).unwrap().addresses.is_empty());
        assert!(answer(&[], false).is_err());
    }
}
