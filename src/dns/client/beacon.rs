//! Asks an address whether an mdns of this deployment, or of another copy of its database, answers there.

use std::time::Duration;

use hickory_proto::op::{Edns, Message, Query};
use hickory_proto::rr::{RData, RecordType};

use super::exchange::{DnsRequest, Exchange};
use super::wire_name;
use crate::domain::dns::host_port::HostPort;
use crate::domain::dns::name::Name;
use crate::domain::service::beacon::Beacon;

/// Asks `server` for the beacon `name`, until it responds or the attempts are used up.
pub(crate) async fn sight(
    exchange: &dyn Exchange,
    server: &HostPort,
    name: &Name,
    (attempts, timeout): (u32, Duration),
) -> Option<Beacon> {
    let mut message = Message::query();
    message.add_query(Query::query(wire_name(name).ok()?, RecordType::TXT)).set_edns(Edns::new());
    let request = DnsRequest { message, tcp: false, signed_by: None, timeout };
    for _ in 0..attempts {
        let Ok(response) = exchange.exchange(server, &request).await else { continue };
        return response.answers.iter().find_map(|record| match &record.data {
            RData::TXT(text) => Beacon::from_text(&text.to_string()),
            _ => None,
        });
    }
    None
}
