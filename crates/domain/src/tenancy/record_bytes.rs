//! Limits the bytes of a zone's records by its quota of records. One record may have hundreds of kilobytes of text,
//! and lists, change sets and signing hold a zone's records in memory.
//!
//! Invariant: only a write that adds to the large recordsets is checked, so ordinary writes cost nothing, and a zone
//! that is over the limit can shrink.

use super::quota::Quotas;
use crate::zone::recordset::Recordset;

/// Bytes for each record of the quota.
const PER_RECORD: u64 = 4 * 1024;
/// A lower quota gets as many bytes as this one, so that the largest record always fits.
const MIN_QUOTA: u64 = 500;
/// A higher quota has no limit of bytes, because the check reads each recordset of the zone.
const MAX_QUOTA: u64 = 10_000;
/// A recordset is large if its records have more bytes than this on average.
const LARGE_RECORD: u64 = 1024;
/// A zone file may have this many bytes whatever the quotas are.
pub const UNCHECKED_FILE_BYTES: usize = 32 << 20;
/// A larger one may have this many for each record that its zone can hold.
const FILE_BYTES_PER_RECORD: usize = 64 << 10;

/// The size limit of a zone file whose reading takes several times its size in memory. `held` counts the records that
/// its zone has already.
pub fn file_limit(quotas: &Quotas, held: u64) -> usize {
    let records = u64::try_from(quotas.zone_records).unwrap_or(u64::MAX).max(held);
    usize::try_from(records)
        .unwrap_or(usize::MAX)
        .saturating_mul(FILE_BYTES_PER_RECORD)
        .max(UNCHECKED_FILE_BYTES)
}

/// The bytes that the unmanaged records of a zone may have.
pub fn limit(quotas: &Quotas) -> Option<u64> {
    let quota = u64::try_from(quotas.zone_records).ok().filter(|quota| *quota <= MAX_QUOTA)?;
    Some(quota.max(MIN_QUOTA) * PER_RECORD)
}

/// The bytes that records take in the database and in a response, as a JSON array.
pub fn of(records: &[String]) -> u64 {
    let escaped = |byte| match byte {
        b'"' | b'\\' | b'\n' | b'\r' | b'\t' => 2,
        ..b' ' => 6,
        _ => 1,
    };
    records.iter().map(|record| 3 + record.bytes().map(escaped).sum::<u64>()).sum::<u64>().max(1) + 1
}

/// The bytes of some recordsets, without the managed ones.
#[derive(Debug, Default, Clone, Copy)]
pub struct Bytes {
    pub all: u64,
    /// Those in large recordsets.
    pub large: u64,
}

impl Bytes {
    pub fn of<'a>(sets: impl Iterator<Item = &'a Recordset>) -> Self {
        sets.filter(|set| !set.managed).fold(Self::default(), |Self { all, large }, set| {
            let bytes = of(&set.records);
            let is_large = bytes > LARGE_RECORD * set.records.len().max(1) as u64;
            Self { all: all + bytes, large: large + if is_large { bytes } else { 0 } }
        })
    }
}
