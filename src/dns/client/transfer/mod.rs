//! The client for AXFR (RFC 5936) and IXFR (RFC 1995), over TCP or TLS.
//!
//! Invariants: the result is one complete version of the zone or all changes up to one, with only in-zone records of
//! class IN, or an error. Time and memory are bounded whatever the master sends.

mod assemble;
#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub(crate) mod fuzzing;
mod message;
mod response;
mod stream;
#[cfg(test)]
mod tests;
mod tls;

use std::fmt;
use std::io;
use std::time::Duration;

use async_trait::async_trait;
use hickory_proto::op::ResponseCode;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use thiserror::Error;

pub(crate) use self::assemble::Assembly;
pub use self::assemble::{Arrived, ArrivedSet};
pub(crate) use self::message::{Incoming, RecordHead};
pub(crate) use self::response::{Delta, Fetched};
pub(super) use self::stream::fetch;
pub(crate) use self::tls::ALPN_DOT;
pub(crate) use self::tls::TlsClient;
use crate::dns::tsig::{AnswerError, SignedBy};

/// Limits of one transfer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TransferLimits {
    /// The timeout for connecting and for each message.
    pub wait: Duration,
    /// The timeout for the whole transfer.
    pub total: Duration,
    /// The size of all messages together, and of the zone in text form.
    pub octets: usize,
    pub records: usize,
}

/// Why a transfer failed.
#[derive(Debug, Error)]
pub enum TransferError {
    #[error("{host} has no address")]
    NoAddress { host: String },
    #[error("connection failed: {source}")]
    Io {
        #[from]
        source: io::Error,
    },
    #[error("not complete within {} ms", limit.as_millis())]
    TimedOut { limit: Duration },
    /// The master closed the connection before the end of the zone.
    #[error("ended before its last record, after {records} records")]
    CutShort { records: usize },
    /// The master returned an error code.
    #[error("the master answered {code}")]
    Refused { code: ResponseCode },
    /// Like [`Self::Refused`], with the local addresses that were tried, one of which the master must allow.
    #[error("the master answered {code} to a transfer from {sources}")]
    RefusedFrom { code: ResponseCode, sources: String },
    #[error("malformed message: {reason}")]
    Malformed { reason: &'static str },
    /// A message is not part of this transfer.
    #[error("response does not match the request: {reason}")]
    NotOurs { reason: &'static str },
    #[error("bad signature: {source}")]
    BadSignature {
        #[from]
        source: AnswerError,
    },
    /// The records do not form a valid zone.
    #[error("not a zone: {reason}")]
    NotAZone { reason: &'static str },
    #[error("{name} is not in the zone")]
    OutOfZone { name: Name },
    #[error("more than {limit} {what}")]
    TooLarge {
        /// The unit of `limit`.
        what: &'static str,
        limit: usize,
    },
}

/// A request for a zone's newest version.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct Fetch<'a> {
    pub master: &'a HostPort,
    pub zone: &'a Name,
    pub limits: &'a TransferLimits,
    pub signed_by: Option<&'a SignedBy>,
    /// The stored serial, if only a newer version is wanted.
    pub known: Option<Serial>,
    /// Try IXFR from `known` first.
    pub incremental: bool,
    /// Connect only over TLS, to a master with a certificate for this name or address.
    pub tls: Option<(&'a TlsClient, &'a str)>,
}

/// Transfers zones from masters.
#[async_trait]
pub trait Transfers: Send + Sync + fmt::Debug {
    /// Transfers a zone. With a key, the request is signed and every response must be.
    async fn transfer(
        &self,
        master: &HostPort,
        zone: &Name,
        limits: &TransferLimits,
        signed_by: Option<&SignedBy>,
    ) -> Result<Arrived, TransferError>;

    /// Like [`Self::transfer`], with IXFR and TLS. The default transfers the whole zone, and fails if TLS is required.
    async fn fetch(&self, request: Fetch<'_>) -> Result<Fetched, TransferError> {
        let Fetch { master, zone, limits, signed_by, tls: None, .. } = request else {
            return Err(io::Error::new(io::ErrorKind::Unsupported, "this transfer client has no TLS").into());
        };
        self.transfer(master, zone, limits, signed_by).await.map(Fetched::Zone)
    }

    /// True if a master's host name means what the system's resolver says. The worker then looks names up itself, within
    /// limits, and passes only addresses.
    #[doc(hidden)]
    fn uses_system_resolver(&self) -> bool {
        false
    }
}
