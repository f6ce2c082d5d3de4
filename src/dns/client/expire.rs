//! Asks a name server how long it will still serve a zone without reaching its master (RFC 7314).

use std::time::Duration;

use hickory_proto::op::{Edns, Message, Query};
use hickory_proto::rr::rdata::opt::{EdnsCode, EdnsOption};
use hickory_proto::rr::{RData, RecordType};

use super::exchange::{DnsRequest, Exchange};
use super::wire_name;
use crate::domain::dns::host_port::HostPort;
use crate::domain::dns::name::Name;

/// In seconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct TimeLeft {
    pub(crate) until_expiry: u32,
    /// The zone's refresh and retry times together.
    pub(crate) refresh_and_retry: u32,
}

/// Returns `None` if the server does not say.
pub(crate) async fn time_left(
    exchange: &dyn Exchange,
    server: &HostPort,
    zone: &Name,
    timeout: Duration,
) -> Option<TimeLeft> {
    let mut edns = Edns::new();
    edns.options_mut().insert(EdnsOption::Unknown(EdnsCode::Expire.into(), Vec::new()));
    let mut message = Message::query();
    message.add_query(Query::query(wire_name(zone).ok()?, RecordType::SOA));
    message.set_edns(edns);
    let request = DnsRequest { message, tcp: false, signed_by: None, timeout };
    let answer = exchange.exchange(server, &request).await.ok()?;
    let EdnsOption::Unknown(_, value) = answer.edns.as_ref()?.option(EdnsCode::Expire)? else { return None };
    let RData::SOA(soa) = &answer.answers.first()?.data else { return None };
    Some(TimeLeft {
        until_expiry: u32::from_be_bytes(value.as_slice().try_into().ok()?),
        refresh_and_retry: soa.refresh.unsigned_abs().saturating_add(soa.retry.unsigned_abs()),
    })
}
