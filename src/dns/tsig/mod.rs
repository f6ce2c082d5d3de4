//! TSIG (RFC 8945) for requests, responses and multi-message transfers.
//!
//! It works on encoded messages: a signature is appended to a finished message, and verified before anything in a
//! message is trusted.
//!
//! Invariants:
//! - MACs are compared in constant time, and secrets are never printed.
//! - A key signs only with its own algorithm, at full length.
//! - A response is signed only if the request's MAC was verified.

mod algorithm;
mod answers;
mod key;
mod record;
mod request;
mod ring;
mod sign;
#[cfg(test)]
mod tests;

use ordain_domain::time::Timestamp;

pub(crate) use self::answers::{AnswerError, Answers};
pub use self::key::Key;
pub(crate) use self::record::Signature;
pub(crate) use self::request::{Rejection, Verified, verify};
pub use self::ring::{Keyring, Scope};
pub(crate) use self::sign::ReplySigner;
pub use self::sign::SignedBy;

/// Seconds that the clocks of the two sides may differ (RFC 8945, section 10).
pub(crate) const FUDGE: u16 = 300;

/// TSIG error codes (RFC 8945, section 3).
pub(crate) mod error {
    /// The MAC is wrong.
    pub(crate) const BADSIG: u16 = 16;
    /// The key is not known, or not with this algorithm.
    pub(crate) const BADKEY: u16 = 17;
    /// It was signed too long ago, or in the future.
    pub(crate) const BADTIME: u16 = 18;
    /// The MAC is truncated.
    pub(crate) const BADTRUNC: u16 = 22;

    /// The name of an error.
    #[must_use]
    pub(crate) fn name(number: u16) -> String {
        match number {
            BADSIG => "BADSIG".to_owned(),
            BADKEY => "BADKEY".to_owned(),
            BADTIME => "BADTIME".to_owned(),
            BADTRUNC => "BADTRUNC".to_owned(),
            other => format!("error {other}"),
        }
    }
}

/// TSIG's time format: seconds since the epoch in 48 bits.
fn seconds(now: Timestamp) -> u64 {
    u64::try_from(now.seconds()).unwrap_or(0) & 0xffff_ffff_ffff
}

/// The last six octets.
fn six(seconds: u64) -> [u8; 6] {
    let [_, _, six @ ..] = seconds.to_be_bytes();
    six
}
