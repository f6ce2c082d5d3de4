//! One DNS request and its response.
//!
//! Invariant: a returned message is a response from the queried server, with the request's id, opcode and question. The
//! caller interprets its content.

use std::fmt;
use std::io;
use std::net::IpAddr;
use std::time::Duration;

use async_trait::async_trait;
use hickory_proto::op::{Message, MessageType, ResponseCode};
use ordain_domain::dns::host_port::HostPort;
use thiserror::Error;

use crate::dns::tsig::{AnswerError, Answers, SignedBy};

/// Why an exchange failed.
#[derive(Debug, Error)]
pub enum ExchangeError {
    #[error("no response within {} ms", limit.as_millis())]
    TimedOut { limit: Duration },
    #[error("DNS request failed: {source}")]
    Io {
        #[from]
        source: io::Error,
    },
    #[error("{host} has no address")]
    NoAddress { host: String },
    #[error("failed to encode the request: {reason}")]
    Encode { reason: String },
    #[error("bad signature: {source}")]
    BadSignature {
        #[from]
        source: AnswerError,
    },
    /// The TSIG key for the request is missing.
    #[error("cannot sign: {reason}")]
    NoKey { reason: String },
    /// The TCP response is malformed or does not match the request.
    #[error("invalid response: {reason}")]
    BadAnswer { reason: String },
}

impl ExchangeError {
    /// True if this process had no socket for the request, which says nothing about the server or the name.
    pub(crate) fn is_unsent(&self) -> bool {
        matches!(self, Self::Io { source } if source.kind() == io::ErrorKind::ResourceBusy)
    }
}

/// A request and how to send it.
#[derive(Debug, Clone)]
pub struct DnsRequest {
    /// The message; its id should be random.
    pub message: Message,
    /// Use TCP only. Otherwise UDP is tried first, and TCP if the response is truncated.
    pub tcp: bool,
    /// Sign the request and require a signed response.
    pub signed_by: Option<SignedBy>,
    /// The total time limit, including name resolution.
    pub timeout: Duration,
}

/// Sends DNS requests.
#[async_trait]
pub trait Exchange: Send + Sync + fmt::Debug {
    /// Sends a request to `server` and waits for a valid response.
    async fn exchange(&self, server: &HostPort, request: &DnsRequest) -> Result<Message, ExchangeError>;

    /// Names the addresses on which this process serves zones. Secondaries expect NOTIFY from one of those, and
    /// masters a transfer.
    #[doc(hidden)]
    fn set_notify_sources(&self, _addresses: Vec<IpAddr>) {}

    /// Like [`Self::set_notify_sources`], for the addresses of a pool, of which only some may be this host's.
    #[doc(hidden)]
    fn add_notify_sources(&self, _addresses: Vec<IpAddr>) {}
}

/// Wraps an exchange to sign every request with one key.
#[derive(Debug)]
pub struct Signed<'e> {
    pub through: &'e dyn Exchange,
    pub by: SignedBy,
}

#[async_trait]
impl Exchange for Signed<'_> {
    async fn exchange(&self, server: &HostPort, request: &DnsRequest) -> Result<Message, ExchangeError> {
        let request = DnsRequest { signed_by: Some(self.by.clone()), ..request.clone() };
        self.through.exchange(server, &request).await
    }
}

/// Encodes a request. A signed request also yields the verifier for its response.
pub(crate) fn written(request: &DnsRequest) -> Result<(Vec<u8>, Option<Answers>), ExchangeError> {
    let mut octets =
        request.message.to_vec().map_err(|error| ExchangeError::Encode { reason: error.to_string() })?;
    let answers = request.signed_by.as_ref().map(|by| by.sign(&mut octets, 0));
    Ok((octets, answers))
}

/// Why `answer` does not match `question`, or `None` if it does.
pub(super) fn mismatch(question: &Message, answer: &Message) -> Option<&'static str> {
    let (asked, got) = (&question.metadata, &answer.metadata);
    if got.message_type != MessageType::Response {
        Some("QR bit is not set")
    } else if got.id != asked.id {
        Some("id mismatch")
    } else if got.op_code != asked.op_code {
        Some("opcode mismatch")
    } else if answer.queries != question.queries
        // A server that could not parse the question may omit it.
        && !(answer.queries.is_empty() && got.response_code != ResponseCode::NoError)
    {
        Some("question mismatch")
    } else {
        None
    }
}
