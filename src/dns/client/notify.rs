//! Sends NOTIFY (RFC 1996).
//!
//! Invariants: AA is set and the new SOA is in the answer section (sections 3.7 and 3.8). Only timeouts and I/O errors
//! are retried, with backoff.

use std::time::Duration;

use hickory_proto::op::{Message, MessageType, OpCode, Query, ResponseCode};
use hickory_proto::rr::{Record, RecordType};
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::rng;
use thiserror::Error;
use tokio::time::{Instant, sleep_until};

use super::exchange::{DnsRequest, Exchange, ExchangeError};
use super::wire_name;

/// Why a NOTIFY failed.
#[derive(Debug, Error)]
pub enum NotifyError {
    /// The server returned an error code; a retry would not help.
    #[error("the server answered {code}")]
    Rejected { code: ResponseCode },
    #[error("{source} ({attempts} attempts)")]
    NoAnswer {
        /// The last attempt's failure.
        source: ExchangeError,
        attempts: u32,
    },
}

/// Retry settings for NOTIFY.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NotifyPolicy {
    /// Attempts, at least one.
    pub attempts: u32,
    /// The timeout of the first attempt. It doubles with each retry.
    pub first_timeout: Duration,
    pub tcp: bool,
}

impl Default for NotifyPolicy {
    fn default() -> Self {
        Self { attempts: 4, first_timeout: Duration::from_secs(2), tcp: false }
    }
}

/// The content of a NOTIFY.
#[derive(Debug, Clone)]
pub struct Notify {
    pub zone: Name,
    /// The zone's new SOA record, sent as a hint.
    pub soa: Option<Record>,
}

/// Sends NOTIFY to `server` and waits for its acknowledgement.
pub async fn notify(
    exchange: &dyn Exchange,
    server: &HostPort,
    what: &Notify,
    policy: NotifyPolicy,
) -> Result<(), NotifyError> {
    let mut timeout = policy.first_timeout;
    let mut attempt = 1;
    loop {
        let due = Instant::now() + timeout;
        let outcome = match question(what) {
            Ok(message) => {
                exchange
                    .exchange(server, &DnsRequest { message, tcp: policy.tcp, signed_by: None, timeout })
                    .await
            }
            Err(source) => return Err(NotifyError::NoAnswer { source, attempts: 0 }),
        };
        match outcome.map(|answer| answer.metadata.response_code) {
            Ok(ResponseCode::NoError) => return Ok(()),
            Ok(code) => return Err(NotifyError::Rejected { code }),
            Err(source) if attempt >= policy.attempts => {
                return Err(NotifyError::NoAnswer { source, attempts: attempt });
            }
            // Keep the retry interval after a fast failure too, such as a closed port.
            Err(_) => sleep_until(due).await,
        }
        attempt += 1;
        timeout = timeout.saturating_mul(2);
    }
}

fn question(what: &Notify) -> Result<Message, ExchangeError> {
    let mut message = Message::new(rng::random(), MessageType::Query, OpCode::Notify);
    message.metadata.authoritative = true;
    message.add_query(Query::query(wire_name(&what.zone)?, RecordType::SOA));
    message.add_answers(what.soa.clone());
    Ok(message)
}

#[cfg(test)]
mod tests;
