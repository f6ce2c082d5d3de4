//! Converts database rows into the records of a zone's published version.
//!
//! Invariants:
//! - The SOA record carries the serial of the zone's row.
//! - An unparsable record is logged and skipped; it never affects the rest of the zone.

use async_trait::async_trait;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::serial::Serial;
use ordain_domain::dns::ttl::Ttl;
use ordain_store::repo::published::{self, PublishedSet, PublishedZone, Transfer};
use ordain_store::{Store, StoreError, Tx};

use crate::dns::server::{BackingError, Sets, ZoneReader};
use crate::dns::zone::{RrSet, ZoneVersion};

pub(super) const PAGE_SIZE: u32 = 1000;
/// Octets of SOA RDATA that follow the serial.
const AFTER_SERIAL: usize = 16;

/// Returns the zone's published version, or `None` if it must not be served.
pub(super) fn version(zone: PublishedZone) -> Option<ZoneVersion> {
    (!zone.withheld).then_some(ZoneVersion {
        id: zone.id,
        pool_id: zone.pool_id,
        origin: zone.name,
        generation: zone.generation,
        serial: zone.serial,
        default_ttl: zone.ttl,
    })
}

/// Parses a recordset. Returns `None` if no record is valid.
pub(super) fn records(name: &Name, kind: RecordType, ttl: Ttl, texts: &[String]) -> Option<RrSet> {
    RrSet::parse(kind, ttl, texts, |text, error| {
        tracing::warn!(%name, record = text, %error, "skipped invalid record");
    })
}

/// Starts reading a zone's published version. Returns `None` if it must not be served.
pub(super) async fn open(
    tx: &mut dyn Tx,
    id: ordain_domain::ids::ZoneId,
) -> Result<Option<(ZoneVersion, RrSet, Transfer)>, StoreError> {
    let Some(mut transfer) = published::open(tx, id).await? else { return Ok(None) };
    let Some(version) = version(transfer.zone.clone()) else { return Ok(None) };
    let Some(soa) = soa(&version, transfer.soa.take()) else { return Ok(None) };
    Ok(Some((version, soa, transfer)))
}

/// Returns the SOA with the version's serial. Logs and returns `None` if it is missing or invalid.
pub(super) fn soa(version: &ZoneVersion, stored: Option<PublishedSet>) -> Option<RrSet> {
    let soa = stored.and_then(|soa| {
        let set = records(&soa.name, soa.kind, soa.ttl, &soa.records)?;
        with_serial(&set, version.serial)
    });
    if soa.is_none() {
        tracing::warn!(zone = %version.origin, "zone has no SOA record: not served");
    }
    soa
}

/// Returns the next page of recordsets, which is empty at the end.
pub(super) async fn next(tx: &mut dyn Tx, transfer: &mut Transfer) -> Result<Sets, StoreError> {
    loop {
        let page = published::next_page(tx, transfer, PAGE_SIZE).await?;
        if page.is_empty() {
            return Ok(Vec::new());
        }
        let read = |set: PublishedSet| {
            let records = records(&set.name, set.kind, set.ttl, &set.records)?;
            Some((set.name, records))
        };
        let sets: Sets = page.into_iter().filter_map(read).collect();
        if !sets.is_empty() {
            return Ok(sets);
        }
    }
}

/// Replaces the SOA's serial. Returns `None` unless the set has exactly one record.
pub(super) fn with_serial(soa: &RrSet, serial: Serial) -> Option<RrSet> {
    let mut records = soa.records();
    let mut data = records.next()?.to_vec();
    if records.next().is_some() {
        return None;
    }
    let end = data.len().checked_sub(AFTER_SERIAL)?;
    data.get_mut(end.checked_sub(4)?..end)?.copy_from_slice(&serial.number().to_be_bytes());
    RrSet::new(soa.kind(), soa.ttl(), [&*data])
}

/// Streams a zone for a transfer from one database snapshot.
pub(super) struct StoreReader {
    tx: Box<dyn Tx>,
    origin: Name,
    soa: RrSet,
    transfer: Transfer,
}

impl StoreReader {
    pub(super) async fn open(
        store: &Store,
        id: ordain_domain::ids::ZoneId,
    ) -> Result<Option<Self>, StoreError> {
        let mut tx = store.begin(ordain_store::Mode::Read).await?;
        let Some((version, soa, transfer)) = open(&mut *tx, id).await? else { return Ok(None) };
        store.wait_for_syncs().await;
        Ok(Some(Self { tx, origin: version.origin, soa, transfer }))
    }
}

#[async_trait]
impl ZoneReader for StoreReader {
    fn soa(&self) -> (&Name, &RrSet) {
        (&self.origin, &self.soa)
    }

    async fn next(&mut self) -> Result<Sets, BackingError> {
        next(&mut *self.tx, &mut self.transfer).await.map_err(|e| BackingError { reason: e.to_string() })
    }
}
