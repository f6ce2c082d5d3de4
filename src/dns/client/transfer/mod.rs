//! The AXFR client (RFC 5936).
//!
//! Invariants: the result is one complete version of the zone, with only in-zone records of class IN, or an error. Time
//! and memory are bounded whatever the master sends.

mod assemble;
#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub mod fuzzing;
mod message;
mod stream;
#[cfg(test)]
mod tests;

use std::fmt;
use std::io;
use std::time::Duration;

use async_trait::async_trait;
use hickory_proto::op::ResponseCode;
use thiserror::Error;

pub use self::assemble::{Arrived, ArrivedSet, Assembly};
pub(crate) use self::message::{Incoming, RecordHead};
pub(super) use self::stream::transfer_from;
use crate::dns::tsig::{AnswerError, SignedBy};
use crate::domain::dns::host_port::HostPort;
use crate::domain::dns::name::Name;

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
}
