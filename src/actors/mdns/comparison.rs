//! Compares a zone in memory with the database, and reads what has changed.

use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::ZoneId;
use ordain_store::repo::published::{self, PublishedZone, Renewal};
use ordain_store::{StoreError, Tx};

use super::build::{by_journal, read_zone};
use super::ixfr_cache::is_small;
use super::read;
use crate::dns::zone::ZoneData;

/// Larger changes reload the whole zone.
const MAX_JOURNAL_ENTRIES: u64 = 5000;

/// Result of comparing the in-memory zone with the database.
pub(super) enum Comparison {
    Unchanged,
    /// Contains the zone's row, if it exists.
    NotServed(Option<PublishedZone>),
    Changed(Box<ZoneData>, LoadMethod),
}

pub(super) enum LoadMethod {
    InFull,
    /// Contains the previous serial and the change, if it is small enough for the IXFR cache.
    ByJournal(Option<(Serial, Renewal)>),
}

/// Compares a zone in memory with the changes since its version. Returns `None` if it must be read in full.
pub(super) fn compare(known: &ZoneData, renewal: Option<Renewal>, whole: bool) -> Option<Comparison> {
    let Some(renewal) = renewal else { return Some(Comparison::NotServed(None)) };
    let Some(version) = read::version(renewal.zone.clone()) else {
        return Some(Comparison::NotServed(Some(renewal.zone)));
    };
    if version == *known.version() {
        return Some(Comparison::Unchanged);
    }
    let cached_change = (whole && is_small(&renewal)).then(|| (known.version().serial, renewal.clone()));
    let lines = renewal.lines.filter(|_| whole)?;
    let zone = by_journal(known, &version, &read::soa(&version, renewal.soa)?, lines)?;
    Some(Comparison::Changed(Box::new(zone), LoadMethod::ByJournal(cached_change)))
}

/// Compares a zone with its in-memory version and reads the journal or the full zone as needed.
pub(super) async fn compare_and_read(
    tx: &mut dyn Tx,
    id: ZoneId,
    known: Option<&ZoneData>,
    whole: bool,
) -> Result<Comparison, StoreError> {
    if let Some(known) = known {
        let old = known.version();
        let renewal = published::since(tx, id, (old.serial, old.generation), MAX_JOURNAL_ENTRIES).await?;
        if let Some(seen) = compare(known, renewal, whole) {
            return Ok(seen);
        }
    }
    Ok(match read_zone(tx, id, whole).await? {
        Some(zone) => Comparison::Changed(Box::new(zone), LoadMethod::InFull),
        None => Comparison::NotServed(published::published_zone(tx, id).await?),
    })
}
