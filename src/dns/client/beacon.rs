//! Asks an address whether an mdns of this deployment, or of another copy of its database, answers there.

use std::time::Duration;

use hickory_proto::op::{Edns, Message, Query, ResponseCode};
use hickory_proto::rr::{RData, RecordType};
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::rng;
use ordain_domain::service::guards::beacon::Beacon;
use ordain_domain::service::guards::freshness;
use ordain_domain::time::Timestamp;

use super::exchange::{DnsRequest, Exchange};
use super::wire_name;

/// Asks `server` for the beacon `name`, until it responds or the attempts are used up.
pub(crate) async fn sight(
    exchange: &dyn Exchange,
    server: &HostPort,
    name: &Name,
    effort: (u32, Duration),
) -> Option<Beacon> {
    Beacon::from_text(&ask(exchange, server, name, effort).await?)
}

/// Returns the heartbeat that `server` has last read in the database with this id, if it proves that.
pub(crate) async fn challenge(
    exchange: &dyn Exchange,
    server: &HostPort,
    database_id: &str,
    effort: (u32, Duration),
) -> Option<Timestamp> {
    let name = freshness::challenge(database_id, rng::random())?;
    freshness::verify(database_id, &name, &ask(exchange, server, &name, effort).await?)
}

/// True if a name server responds at this address, other than with SERVFAIL. The query is for no zone.
pub(crate) async fn is_answering(exchange: &dyn Exchange, server: &HostPort) -> bool {
    let Ok(name) = Name::parse("ordain.invalid.") else { return false };
    let response = query(exchange, server, &name, (2, Duration::from_secs(1))).await;
    response.is_some_and(|response| response.metadata.response_code != ResponseCode::ServFail)
}

async fn ask(
    exchange: &dyn Exchange,
    server: &HostPort,
    name: &Name,
    effort: (u32, Duration),
) -> Option<String> {
    query(exchange, server, name, effort).await?.answers.iter().find_map(|record| match &record.data {
        RData::TXT(text) => Some(text.to_string()),
        _ => None,
    })
}

async fn query(
    exchange: &dyn Exchange,
    server: &HostPort,
    name: &Name,
    (attempts, timeout): (u32, Duration),
) -> Option<Message> {
    let mut message = Message::query();
    message.add_query(Query::query(wire_name(name).ok()?, RecordType::TXT)).set_edns(Edns::new());
    let request = DnsRequest { message, tcp: false, signed_by: None, timeout };
    for _ in 0..attempts {
        if let Ok(response) = exchange.exchange(server, &request).await {
            return Some(response);
        }
    }
    None
}
