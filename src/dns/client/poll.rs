//! Polls a name server for a zone's SOA serial.
//!
//! Invariants: only an authoritative SOA for the zone's own name counts as a serial. An ambiguous response never counts
//! as a missing zone.

use std::time::Duration;

use hickory_proto::op::{Edns, Message, Query, ResponseCode};
use hickory_proto::rr::{RData, RecordType};
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::pool::threshold::Answer;

use super::exchange::{DnsRequest, Exchange, ExchangeError};
use super::wire_name;

/// The result of a SOA poll.
#[derive(Debug)]
pub enum PollAnswer {
    /// It is authoritative and shows this serial.
    Serial(Serial),
    /// It does not serve the zone.
    NoZone(ResponseCode),
    /// The response is inconclusive: a server error, or not authoritative.
    Broken(ResponseCode),
    /// It did not answer.
    NoAnswer(ExchangeError),
}

impl PollAnswer {
    /// The result as it counts toward the pool's threshold.
    #[must_use]
    pub const fn counts_as(&self) -> Answer {
        match self {
            Self::Serial(serial) => Answer::Serial(*serial),
            Self::NoZone(_) => Answer::NoZone,
            Self::Broken(_) | Self::NoAnswer(_) => Answer::Unknown,
        }
    }
}

/// Queries `server` for the zone's SOA record.
pub async fn poll_serial(
    exchange: &dyn Exchange,
    server: &HostPort,
    zone: &Name,
    tcp: bool,
    timeout: Duration,
) -> PollAnswer {
    let name = match wire_name(zone) {
        Ok(name) => name,
        Err(error) => return PollAnswer::NoAnswer(error),
    };
    let mut message = Message::query();
    message.add_query(Query::query(name.clone(), RecordType::SOA));
    message.set_edns(Edns::new());
    let answer = match exchange.exchange(server, &DnsRequest { message, tcp, signed_by: None, timeout }).await
    {
        Ok(answer) => answer,
        Err(error) => return PollAnswer::NoAnswer(error),
    };
    let code = answer.metadata.response_code;
    let serial = answer.answers.iter().find_map(|record| match &record.data {
        RData::SOA(soa) if record.name == name => Some(Serial::new(soa.serial)),
        _ => None,
    });
    // A CNAME comes from a parent zone's wildcard, since an apex cannot be an alias. Its target may give SERVFAIL.
    let is_alias = answer.metadata.authoritative
        && answer.answers.iter().any(|record| record.name == name && matches!(record.data, RData::CNAME(_)));
    match (code, serial) {
        (ResponseCode::NoError, Some(serial)) if answer.metadata.authoritative => PollAnswer::Serial(serial),
        (_, None) if is_alias => PollAnswer::NoZone(code),
        // NODATA or a referral: the server has only a parent zone.
        (ResponseCode::NoError, None) if answer.answers.is_empty() => PollAnswer::NoZone(code),
        (ResponseCode::NXDomain | ResponseCode::Refused | ResponseCode::NotAuth, _) => {
            PollAnswer::NoZone(code)
        }
        _ => PollAnswer::Broken(code),
    }
}

#[cfg(test)]
mod tests;
