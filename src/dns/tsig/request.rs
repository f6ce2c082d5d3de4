//! Verifies signed requests.
//!
//! Invariants: checks run in the order of RFC 8945, section 5.2: key, MAC, time, MAC length. A response is signed only
//! if the MAC was correct.

use std::sync::Arc;

use ordain_runtime::clock::Clock;

use super::record::{Malformed, Signature};
use super::ring::{Keyring, Scope};
use super::sign::{Fields, ReplySigner, append, put_variables};
use super::{error, seconds};

/// The shortest MAC that any algorithm allows (RFC 8945, section 5.2.2.1).
const MIN_MAC_LENGTH: usize = 10;

/// A request that is signed by a known key.
#[derive(Debug)]
pub(crate) struct Verified {
    /// The zones that the key opens.
    pub scope: Scope,
    /// Signs the answer.
    pub signer: ReplySigner,
}

/// Why a signed request was rejected.
#[derive(Debug)]
pub(crate) enum Rejection {
    /// It cannot be read: FORMERR, without a signature.
    Malformed,
    /// NOTAUTH, with an error in a TSIG record without a MAC.
    Unsigned {
        /// The key name from the request.
        key: Box<[u8]>,
        /// The algorithm name from the request.
        algorithm: Box<[u8]>,
        /// The signing time from the request.
        time: u64,
        /// How much the clocks may differ.
        fudge: u16,
        /// BADKEY or BADSIG.
        error: u16,
    },
    /// NOTAUTH, signed: BADTIME or BADTRUNC.
    Signed(ReplySigner, u16),
}

impl Rejection {
    /// The error of the TSIG record; zero if there is none.
    #[must_use]
    pub(crate) const fn error(&self) -> u16 {
        match self {
            Self::Malformed => 0,
            Self::Unsigned { error, .. } | Self::Signed(_, error) => *error,
        }
    }

    /// True if reloading the keys may help.
    #[must_use]
    pub(crate) const fn concerns_key(&self) -> bool {
        matches!(self, Self::Unsigned { .. })
    }

    /// Appends the error's TSIG record to the response that starts at `start`.
    pub(crate) fn seal(mut self, buffer: &mut Vec<u8>, start: usize) {
        match &mut self {
            Self::Malformed => {}
            Self::Unsigned { key, algorithm, time, fudge, error } => {
                let (time, fudge, error) = (*time, *fudge, *error);
                append(buffer, start, &Fields { key, algorithm, time, fudge, error, other: &[] }, &[]);
            }
            Self::Signed(signer, _) => signer.sign(buffer, start),
        }
    }
}

/// Verifies a request's signature; `None` if it has none.
pub(crate) fn verify(message: &[u8], keys: &Keyring, clock: Clock) -> Result<Option<Verified>, Rejection> {
    let signature = match Signature::find(message) {
        Ok(Some(signature)) => signature,
        Ok(None) => return Ok(None),
        Err(Malformed) => return Err(Rejection::Malformed),
    };
    let unsigned = |error| Rejection::Unsigned {
        key: signature.key.clone(),
        algorithm: signature.algorithm.clone(),
        time: signature.time,
        fudge: signature.fudge,
        error,
    };
    let known = keys.get(&signature.key).filter(|(key, _)| *key.algorithm_name() == *signature.algorithm);
    let Some((key, scope)) = known else { return Err(unsigned(error::BADKEY)) };
    let (length, full) = (signature.code.len(), key.mac_length());
    if length > full || length < MIN_MAC_LENGTH.max(full.div_ceil(2)) {
        return Err(Rejection::Malformed);
    }
    let mut mac = key.mac();
    signature.put_message(&mut mac);
    put_variables(&mut mac, key, signature.time, signature.fudge, signature.error, signature.other);
    if !mac.matches_mac(signature.code) {
        return Err(unsigned(error::BADSIG));
    }
    let signer = ReplySigner::new(Arc::clone(key), clock, signature.code);
    let flaw = if !signature.is_timely(seconds(clock.now())) {
        error::BADTIME
    } else if length < full {
        error::BADTRUNC
    } else {
        return Ok(Some(Verified { scope: *scope, signer }));
    };
    Err(Rejection::Signed(signer.with_error(flaw, signature.time), flaw))
}
