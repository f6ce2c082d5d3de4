//! Asks a name server how long it will still serve a zone without reaching its master (RFC 7314).

use std::time::Duration;

use hickory_proto::op::{Edns, Message, Query};
use hickory_proto::rr::rdata::opt::{EdnsCode, EdnsOption};
use hickory_proto::rr::{RData, RecordType};
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;

use super::exchange::{DnsRequest, Exchange};
use super::wire_name;

/// BIND cuts a zone's expire time to these seconds, which are 24 weeks.
const BIND_MAX_EXPIRE: u32 = 14_515_200;
/// BIND by default raises a zone's refresh time to 300 seconds, and its retry time to 500.
const BIND_MIN_REFRESH_AND_RETRY: u32 = 800;

/// In seconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct TimeLeft {
    pub(crate) until_expiry: u32,
    /// The zone's refresh and retry times together.
    pub(crate) refresh_and_retry: u32,
}

impl TimeLeft {
    /// A server's copy of a zone expires sooner than its master's by the time since it last reached a master.
    pub(crate) fn has_missed_two_refreshes(self, of_master: Self) -> bool {
        let after_refresh = match self.until_expiry <= BIND_MAX_EXPIRE {
            true => of_master.until_expiry.min(BIND_MAX_EXPIRE),
            false => of_master.until_expiry,
        };
        let age = after_refresh.saturating_sub(self.until_expiry);
        age > self.refresh_and_retry.max(BIND_MIN_REFRESH_AND_RETRY).saturating_mul(2)
    }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timers_that_bind_adjusts_raise_no_alarm() {
        const YEAR: u32 = 31_536_000;
        for (of_master, own, refresh_and_retry, has_missed) in [
            (86_400, 86_400 - 8400, 4200, false),
            (86_400, 86_400 - 8401, 4200, true),
            (YEAR, BIND_MAX_EXPIRE - 30, 4200, false),
            (YEAR, BIND_MAX_EXPIRE - 8401, 4200, true),
            (YEAR, YEAR - 30, 4200, false),
            (YEAR, YEAR - 8401, 4200, true),
            (86_400, 86_400 - 200, 90, false),
            (86_400, 86_400 - 1601, 90, true),
        ] {
            let left = |until_expiry| TimeLeft { until_expiry, refresh_and_retry };
            assert_eq!(left(own).has_missed_two_refreshes(left(of_master)), has_missed, "{of_master} {own}");
        }
    }
}
