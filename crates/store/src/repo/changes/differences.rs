//! Measures the journal between an earlier serial of a zone and the published one.
//!
//! Invariants: the size is known before any entry is loaded. An unknown serial is treated like one that has been
//! pruned.

use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::ZoneId;
use ordain_domain::zone::generation::Generation;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::value::args;

/// The recordset, its signatures, an NSEC3 record and the signatures of that.
const SETS_PER_SIGNED_RECORDSET: u64 = 4;

/// The size of the journal since a given serial.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Extent {
    /// The generation published under that serial.
    pub generation: Generation,
    /// The zone's current number of recordsets, or for a signed zone an estimate of all its RRsets.
    pub recordsets: u64,
    /// The number of journal entries since then, including unpublished ones.
    pub lines: u64,
    /// The total length of their names and records, in characters.
    pub size: u64,
}

/// Measures the journal since a serial, counting at most `max_entries + 1` entries. Returns `None` if the journal does
/// not cover the serial.
pub async fn extent(
    tx: &mut dyn Tx,
    zone: ZoneId,
    since: Serial,
    max_entries: u64,
) -> Result<Option<Extent>, StoreError> {
    let version = "SELECT v.generation, z.recordset_count, EXISTS (SELECT 1 FROM dnssec_zones d WHERE d.zone_id = $1) \
                   AS signed FROM zone_versions v JOIN zones z ON z.id = v.zone_id \
                   WHERE v.zone_id = $1 AND v.serial = $2 AND v.generation >= 0";
    let lines = "SELECT COUNT(*) AS lines, COALESCE(SUM(l.size), 0) AS size FROM (SELECT LENGTH(j.name) \
                 + COALESCE(LENGTH(j.before_records), 0) + COALESCE(LENGTH(j.after_records), 0) AS size \
                 FROM zone_journal j WHERE j.zone_id = $1 AND j.generation > \
                 (SELECT v.generation FROM zone_versions v WHERE v.zone_id = $1 AND v.serial = $2 AND v.generation >= 0) \
                 ORDER BY j.generation, j.seq LIMIT $3) l";
    // Stored signatures are served as hexadecimal text.
    let signed = "SELECT COUNT(*) AS lines, COALESCE(SUM(l.size), 0) AS size FROM (SELECT \
                  2 * (LENGTH(j.before_sets) + LENGTH(j.after_sets)) AS size FROM dnssec_journal j \
                  JOIN zone_versions v ON v.zone_id = j.zone_id AND v.serial = $2 AND v.generation >= 0 \
                  WHERE j.zone_id = $1 AND j.generation > v.generation LIMIT $3) l";
    let queries = vec![
        (version.into(), args![zone, since]),
        (lines.into(), args![zone, since, max_entries.saturating_add(1)]),
        (signed.into(), args![zone, since, max_entries.saturating_add(1)]),
    ];
    let mut results = tx.query_all(queries).await?.into_iter();
    let mut first = || results.next().and_then(|rows| rows.into_iter().next());
    let (Some(mut version), Some(mut lines), Some(mut signed)) = (first(), first(), first()) else {
        return Ok(None);
    };
    let factor = if version.bool("signed")? { SETS_PER_SIGNED_RECORDSET } else { 1 };
    Ok(Some(Extent {
        generation: version.generation("generation")?,
        recordsets: version.number::<u64>("recordset_count")? * factor,
        lines: lines.number::<u64>("lines")? + signed.number::<u64>("lines")?,
        size: lines.number::<u64>("size")? + signed.number::<u64>("size")?,
    }))
}
