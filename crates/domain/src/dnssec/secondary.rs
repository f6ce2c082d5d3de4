//! Decides from the signatures of a secondary zone whether its master has stopped renewing them.
//!
//! Invariant: the threshold is a share of each signature's validity, because that ranges from hours to months.

use std::collections::BTreeMap;

use super::RRSIG;
use crate::dns::record_type::RecordType;
use crate::dns::zonefile::read_stored;
use crate::time::Timestamp;

/// A signature is overdue in the last of this many parts of its validity. Signers renew it before the last tenth.
const VALIDITY_PARTS: i64 = 20;

/// The times of one signature, in seconds since 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Validity {
    expiration: i64,
    inception: i64,
}

/// If an RRset has only overdue signatures, returns when it expires. `records` are the stored RRSIG records of a name.
pub fn overdue_expiry(records: &[String], now: Timestamp) -> Option<Timestamp> {
    let mut latest = BTreeMap::<u16, Validity>::new();
    for (covered, validity) in records.iter().filter_map(|text| read(text)) {
        let known = latest.entry(covered).or_insert(validity);
        *known = validity.max(*known);
    }
    let is_overdue = |one: &Validity| {
        one.expiration - now.seconds() <= (one.expiration - one.inception).max(0) / VALIDITY_PARTS
    };
    let first = latest.into_values().filter(is_overdue).min()?;
    Some(Timestamp::from_micros(first.expiration * 1_000_000))
}

/// The type that a signature covers, and its times (RFC 4034, section 3.1).
fn read(text: &str) -> Option<(u16, Validity)> {
    let data = read_stored(RecordType::Other(RRSIG), text).ok()?.to_wire();
    let time = |at: usize| Some(i64::from(u32::from_be_bytes(*data.get(at..)?.first_chunk()?)));
    Some((u16::from_be_bytes(*data.first_chunk()?), Validity { expiration: time(8)?, inception: time(12)? }))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A stored RRSIG record by the root zone.
    fn signature(covered: u16, inception: u32, expiration: u32) -> String {
        format!("\\# 20 {covered:04x}0d0200000e10{expiration:08x}{inception:08x}126700ff")
    }

    #[test]
    fn rrset_is_overdue_if_its_latest_signature_is_near_its_end() {
        let at = |seconds: i64| Timestamp::from_micros(seconds * 1_000_000);
        for (records, expected) in [
            (vec![], None),
            (vec![String::from("\\# 2 0006")], None),
            (vec![signature(6, 9100, 10_100)], None),
            (vec![signature(6, 9040, 10_040)], Some(10_040)),
            (vec![signature(6, 9940, 10_040)], None),
            (vec![signature(6, 1000, 2000)], Some(2000)),
            (vec![signature(6, 9900, 11_000), signature(6, 1000, 2000)], None),
            (vec![signature(6, 9900, 11_000), signature(48, 1000, 2000)], Some(2000)),
        ] {
            assert_eq!(overdue_expiry(&records, at(10_000)), expected.map(at), "{records:?}");
        }
    }
}
