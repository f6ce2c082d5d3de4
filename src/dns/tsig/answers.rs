//! Verifies the responses to a signed request.
//!
//! Invariants: the first, the last and at least every hundredth message must be signed (RFC 8945, section 5.3.1, for
//! older servers). An unsigned message is not trusted until a later signature covers it.

use std::sync::Arc;

use ordain_runtime::clock::Clock;
use thiserror::Error;

use super::algorithm::Mac;
use super::key::Key;
use super::record::{Malformed, Signature};
use super::sign::{put_timers, put_variables, put_with_length};
use super::{error, seconds};

/// Messages in a row that may come without a signature.
const MAX_UNSIGNED: u32 = 99;

/// Why a response failed verification.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum AnswerError {
    #[error("its signature is malformed")]
    Malformed,
    #[error("it is not signed")]
    Unsigned,
    #[error("it is signed by another key")]
    OtherKey,
    /// The MAC is wrong.
    #[error("its MAC is wrong")]
    BadCode,
    /// It was signed too long ago, or in the future.
    #[error("it was signed {apart} s away from now")]
    BadTime {
        /// The clock difference in seconds.
        apart: u64,
    },
    /// The server rejected the request's signature.
    #[error("the server rejected our signature: {}", error::name(*number))]
    Rejected {
        /// The TSIG error code.
        number: u16,
    },
}

impl From<Malformed> for AnswerError {
    fn from(Malformed: Malformed) -> Self {
        Self::Malformed
    }
}

/// Verifies the messages of one response, in order.
#[derive(Debug, Clone)]
pub struct Answers {
    key: Arc<Key>,
    clock: Clock,
    /// The previous MAC and all data since.
    mac: Mac,
    is_first: bool,
    unsigned: u32,
}

impl Answers {
    pub(super) fn new(key: Arc<Key>, clock: Clock, request_code: &[u8]) -> Self {
        let mac = chained_mac(&key, request_code);
        Self { key, clock, mac, is_first: true, unsigned: 0 }
    }

    /// True if the last message was signed, so that all messages are verified.
    #[must_use]
    pub const fn is_complete(&self) -> bool {
        !self.is_first && self.unsigned == 0
    }

    /// Verifies the next message and returns its length without the signature. After an error, no later message can be
    /// trusted.
    pub fn check(&mut self, message: &[u8]) -> Result<usize, AnswerError> {
        let Some(signature) = Signature::find(message)? else {
            self.unsigned += 1;
            if self.is_first || self.unsigned > MAX_UNSIGNED {
                return Err(AnswerError::Unsigned);
            }
            self.mac.update(message);
            return Ok(message.len());
        };
        if *signature.key != *self.key.name() || *signature.algorithm != *self.key.algorithm_name() {
            return Err(AnswerError::OtherKey);
        }
        // Without a MAC the error is unauthenticated, but it is the only information available.
        if signature.code.is_empty() && signature.error != 0 {
            return Err(AnswerError::Rejected { number: signature.error });
        }
        let mut mac = self.mac.clone();
        signature.put_message(&mut mac);
        if self.is_first {
            put_variables(
                &mut mac,
                &self.key,
                signature.time,
                signature.fudge,
                signature.error,
                signature.other,
            );
        } else {
            put_timers(&mut mac, signature.time, signature.fudge);
        }
        if signature.code.len() != self.key.mac_length() || !mac.matches_mac(signature.code) {
            return Err(AnswerError::BadCode);
        }
        if signature.error != 0 {
            return Err(AnswerError::Rejected { number: signature.error });
        }
        let now = seconds(self.clock.now());
        if !signature.is_timely(now) {
            return Err(AnswerError::BadTime { apart: now.abs_diff(signature.time) });
        }
        self.mac = chained_mac(&self.key, signature.code);
        self.is_first = false;
        self.unsigned = 0;
        Ok(signature.signed_length())
    }
}

fn chained_mac(key: &Key, code: &[u8]) -> Mac {
    let mut mac = key.mac();
    put_with_length(&mut mac, code);
    mac
}
