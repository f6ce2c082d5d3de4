//! Signs requests and responses.
//!
//! Invariants: the signature is appended as the last record. Each later message of a response is chained to the
//! previous MAC (RFC 8945, section 5.3.1).

use std::sync::Arc;

use ordain_runtime::clock::Clock;

use super::algorithm::Mac;
use super::answers::Answers;
use super::key::Key;
use super::record::ADDITIONAL;
use super::{FUDGE, error, seconds, six};

const TSIG: u16 = 250;
const CLASS_ANY: u16 = 255;

/// Feeds length-prefixed data into `mac` (RFC 8945, section 4.3.1).
pub(super) fn put_with_length(mac: &mut Mac, code: &[u8]) {
    mac.update(&u16::try_from(code.len()).unwrap_or(u16::MAX).to_be_bytes());
    mac.update(code);
}

/// Feeds the TSIG variables into `mac` (RFC 8945, section 4.3.3).
pub(super) fn put_variables(mac: &mut Mac, key: &Key, time: u64, fudge: u16, error: u16, other: &[u8]) {
    mac.update(key.name());
    mac.update(&CLASS_ANY.to_be_bytes());
    mac.update(&[0; 4]);
    mac.update(key.algorithm_name());
    put_timers(mac, time, fudge);
    mac.update(&error.to_be_bytes());
    put_with_length(mac, other);
}

/// Feeds the timers into `mac`; later messages cover no other variables.
pub(super) fn put_timers(mac: &mut Mac, time: u64, fudge: u16) {
    mac.update(&six(time));
    mac.update(&fudge.to_be_bytes());
}

/// The fields of a TSIG record except the MAC.
pub(super) struct Fields<'a> {
    pub(super) key: &'a [u8],
    pub(super) algorithm: &'a [u8],
    pub(super) time: u64,
    pub(super) fudge: u16,
    pub(super) error: u16,
    pub(super) other: &'a [u8],
}

/// Appends a signature to the message that begins at octet `start` of the buffer.
pub(super) fn append(buffer: &mut Vec<u8>, start: usize, fields: &Fields<'_>, code: &[u8]) {
    let id = buffer.get(start..).and_then(|rest| rest.first_chunk::<2>()).copied().unwrap_or_default();
    let size = |octets: &[u8]| u16::try_from(octets.len()).unwrap_or(0).to_be_bytes();
    buffer.extend_from_slice(fields.key);
    for word in [TSIG, CLASS_ANY, 0, 0] {
        buffer.extend_from_slice(&word.to_be_bytes());
    }
    let length = fields.algorithm.len() + 16 + code.len() + fields.other.len();
    buffer.extend_from_slice(&u16::try_from(length).unwrap_or(0).to_be_bytes());
    buffer.extend_from_slice(fields.algorithm);
    buffer.extend_from_slice(&six(fields.time));
    buffer.extend_from_slice(&fields.fudge.to_be_bytes());
    buffer.extend_from_slice(&size(code));
    buffer.extend_from_slice(code);
    buffer.extend_from_slice(&id);
    buffer.extend_from_slice(&fields.error.to_be_bytes());
    buffer.extend_from_slice(&size(fields.other));
    buffer.extend_from_slice(fields.other);
    if let Some(count) = buffer.get_mut(start + ADDITIONAL..).and_then(|rest| rest.first_chunk_mut::<2>()) {
        *count = u16::from_be_bytes(*count).wrapping_add(1).to_be_bytes();
    }
}

/// Signs the messages of one answer, in their order.
#[derive(Debug, Clone)]
pub struct ReplySigner {
    key: Arc<Key>,
    clock: Clock,
    /// The MAC of the request, then of the previous message.
    prior: Vec<u8>,
    is_first: bool,
    error: u16,
    /// The client's time, for a BADTIME response.
    request_time: Option<u64>,
}

impl ReplySigner {
    /// Signs the response to a request with this MAC.
    pub(super) fn new(key: Arc<Key>, clock: Clock, request_code: &[u8]) -> Self {
        Self { key, clock, prior: request_code.to_vec(), is_first: true, error: 0, request_time: None }
    }

    /// Makes the response report BADTIME or BADTRUNC.
    pub(super) fn with_error(mut self, error: u16, request_time: u64) -> Self {
        self.error = error;
        self.request_time = (error == error::BADTIME).then_some(request_time);
        self
    }

    /// Octets that a signature takes.
    #[must_use]
    pub fn room(&self) -> usize {
        self.key.room() + if self.request_time.is_some() { 6 } else { 0 }
    }

    /// Signs the finished message that begins at octet `start` of the buffer and ends with it.
    pub fn sign(&mut self, buffer: &mut Vec<u8>, start: usize) {
        let now = seconds(self.clock.now());
        let (time, other) = match self.request_time {
            Some(request_time) => (request_time, six(now).to_vec()),
            None => (now, Vec::new()),
        };
        let mut mac = self.key.mac();
        put_with_length(&mut mac, &self.prior);
        mac.update(buffer.get(start..).unwrap_or_default());
        if self.is_first {
            put_variables(&mut mac, &self.key, time, FUDGE, self.error, &other);
        } else {
            put_timers(&mut mac, time, FUDGE);
        }
        let code = mac.finish();
        let fields = Fields {
            key: self.key.name(),
            algorithm: self.key.algorithm_name(),
            time,
            fudge: FUDGE,
            error: self.error,
            other: &other,
        };
        append(buffer, start, &fields, &code);
        self.prior = code;
        self.is_first = false;
    }
}

/// A key and the clock for its signatures.
#[derive(Debug, Clone)]
pub struct SignedBy {
    key: Arc<Key>,
    clock: Clock,
}

impl SignedBy {
    #[must_use]
    pub const fn new(key: Arc<Key>, clock: Clock) -> Self {
        Self { key, clock }
    }

    #[must_use]
    pub fn key(&self) -> &Key {
        &self.key
    }

    /// Signs the request that fills the buffer from `start`, and returns the verifier for its response.
    pub fn sign(&self, request: &mut Vec<u8>, start: usize) -> Answers {
        let time = seconds(self.clock.now());
        let mut mac = self.key.mac();
        mac.update(request.get(start..).unwrap_or_default());
        put_variables(&mut mac, &self.key, time, FUDGE, 0, &[]);
        let code = mac.finish();
        let fields = Fields {
            key: self.key.name(),
            algorithm: self.key.algorithm_name(),
            time,
            fudge: FUDGE,
            error: 0,
            other: &[],
        };
        append(request, start, &fields, &code);
        Answers::new(Arc::clone(&self.key), self.clock, &code)
    }
}
