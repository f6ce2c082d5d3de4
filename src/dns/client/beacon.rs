//! Asks an address whether an mdns of this deployment, or of another copy of its database, answers there.

use std::time::Duration;

use hickory_proto::op::{Edns, Message, Query};
use hickory_proto::rr::rdata::opt::{EdnsCode, EdnsOption};
use hickory_proto::rr::{DNSClass, RData, RecordType};

use super::exchange::{DnsRequest, Exchange};
use super::wire_name;
use crate::domain::dns::host_port::HostPort;
use crate::domain::dns::name::Name;
use crate::domain::service::beacon::{Beacon, Sighting};

/// The EDNS option of extended errors (RFC 8914).
const EXTENDED_ERROR: u16 = 15;
/// The extended error "not supported", without a text. Since release 0.3.0, mdns refuses a query for `version.bind`
/// with it. That identifies an mdns, because other name servers answer that query or call it prohibited.
const MDNS_REFUSAL: [u8; 2] = [0, 21];

/// Asks `server` for the beacon `name`. Returns `None` if it does not answer.
pub(crate) async fn sight(
    exchange: &dyn Exchange,
    server: &HostPort,
    name: &Name,
    timeout: Duration,
) -> Option<Sighting> {
    let ask = async |name: &Name, class: DNSClass| {
        let (mut message, mut query) =
            (Message::query(), Query::query(wire_name(name).ok()?, RecordType::TXT));
        query.set_query_class(class);
        message.add_query(query).set_edns(Edns::new());
        exchange.exchange(server, &DnsRequest { message, tcp: false, signed_by: None, timeout }).await.ok()
    };
    let beacon = ask(name, DNSClass::IN).await?.answers.iter().find_map(|record| match &record.data {
        RData::TXT(text) => Beacon::from_text(&text.to_string()),
        _ => None,
    });
    if let Some(beacon) = beacon {
        return Some(Sighting::Beacon(beacon));
    }
    let refusal = ask(&Name::parse("version.bind.").ok()?, DNSClass::CH).await?;
    let error = refusal.edns.as_ref().and_then(|edns| edns.option(EdnsCode::from(EXTENDED_ERROR)));
    let is_mdns = matches!(error, Some(EdnsOption::Unknown(_, data)) if *data == MDNS_REFUSAL);
    Some(if is_mdns { Sighting::OtherMdns } else { Sighting::Nothing })
}
