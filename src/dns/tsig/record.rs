//! The TSIG record of a message, read in place.
//!
//! Invariants: it is the last record of the message, and the only one of its type (RFC 8945, section 5.1); names are read to
//! their end and are at most 255 octets.

use thiserror::Error;

use super::algorithm::Mac;
use crate::dns::cursor::Cursor;

const TSIG: u16 = 250;
const CLASS_ANY: u16 = 255;
const HEADER: usize = 12;
/// The offset of ARCOUNT in the header.
pub(super) const ADDITIONAL: usize = 10;

/// The message, or its signature, cannot be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("the signature is malformed")]
pub struct Malformed;

/// The fields of a TSIG record (RFC 8945, section 4.2).
#[derive(Debug)]
pub(crate) struct Signature<'m> {
    message: &'m [u8],
    /// Where the record begins.
    start: usize,
    /// The key's name, in lower-case wire form.
    pub key: Box<[u8]>,
    /// The algorithm's name, likewise.
    pub algorithm: Box<[u8]>,
    /// When it was signed, in seconds since the epoch.
    pub time: u64,
    /// Seconds that the clocks may differ.
    pub fudge: u16,
    /// The MAC.
    pub code: &'m [u8],
    /// The id of the message when it was signed.
    pub original_id: u16,
    /// The TSIG error code.
    pub error: u16,
    /// Other data: the server's time with BADTIME.
    pub other: &'m [u8],
}

impl<'m> Signature<'m> {
    /// The signature of a message; `None` if it has none.
    ///
    /// # Errors
    /// If there is one but not as the last record, or if the message or it cannot be read.
    pub(crate) fn find(message: &'m [u8]) -> Result<Option<Self>, Malformed> {
        let mut cursor = Cursor { message, at: 4 };
        let mut count = || cursor.u16().ok_or(Malformed);
        let (questions, answers, authorities, additionals) = (count()?, count()?, count()?, count()?);
        for _ in 0..questions {
            cursor.skip_name().and_then(|_| cursor.take(4)).ok_or(Malformed)?;
        }
        let others = u32::from(answers) + u32::from(authorities);
        let records = others + u32::from(additionals);
        for number in 1..=records {
            let start = cursor.at;
            if cursor.record().ok_or(Malformed)?.kind == TSIG {
                let is_last_additional = number == records && number > others;
                return Self::read(message, start).filter(|_| is_last_additional).map(Some).ok_or(Malformed);
            }
        }
        Ok(None)
    }

    fn read(message: &'m [u8], start: usize) -> Option<Self> {
        let mut cursor = Cursor { message, at: start };
        let mut key = Vec::new();
        cursor.append_name(&mut key).ok()?;
        cursor.at = start;
        let record = cursor.record().filter(|record| record.class == CLASS_ANY && record.ttl == 0)?;
        // A pointer in the first name of the data has nothing to lead back to, so that name must be uncompressed.
        let mut data = Cursor { message: record.data, at: 0 };
        let mut algorithm = Vec::new();
        data.append_name(&mut algorithm).ok()?;
        key.make_ascii_lowercase();
        algorithm.make_ascii_lowercase();
        let signature = Self {
            message,
            start,
            key: key.into(),
            algorithm: algorithm.into(),
            time: u64::from(data.u16()?) << 32 | u64::from(data.u32()?),
            fudge: data.u16()?,
            code: data.sized()?,
            original_id: data.u16()?,
            error: data.u16()?,
            other: data.sized()?,
        };
        (data.at == record.data.len()).then_some(signature)
    }

    /// Octets of the message without the signature.
    #[must_use]
    pub(crate) const fn signed_length(&self) -> usize {
        self.start
    }

    /// Feeds the message, as it was before signing, into `mac` (RFC 8945, section 4.3.2).
    pub(super) fn put_message(&self, mac: &mut Mac) {
        let Some((header, rest)) =
            self.message.get(..self.start).and_then(|m| m.split_first_chunk::<HEADER>())
        else {
            return;
        };
        let [_, _, flags @ .., high, low] = *header;
        let additionals = u16::from_be_bytes([high, low]).wrapping_sub(1);
        mac.update(&self.original_id.to_be_bytes());
        mac.update(&flags);
        mac.update(&additionals.to_be_bytes());
        mac.update(rest);
    }

    /// True if `now` is within the fudge of the signing time.
    pub(super) fn is_timely(&self, now: u64) -> bool {
        now.abs_diff(self.time) <= u64::from(self.fudge)
    }
}
