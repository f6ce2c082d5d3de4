//! Writes the next version of zones: the SOA record, and the serial that stands for the generation.

use ordain_domain::dns::record_type::RecordType;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::Zone;
use ordain_domain::zone::history::Author;
use ordain_domain::zone::recordset::Recordset;

use crate::repo::{journal, recordsets, versions, zones};
use crate::{StoreError, Tx};

/// A locked zone whose generation is to be published under its serial.
#[derive(Debug)]
pub struct NextVersion<'a> {
    pub zone: &'a mut Zone,
    /// The stored SOA recordset.
    pub soa: Option<Recordset>,
    /// The record that replaces it.
    pub text: Option<String>,
    /// The zone's default TTL is known to be the published one, which saves a statement.
    pub keeps_ttl: bool,
}

/// Publishes a locked zone's generation under its serial. `text` replaces the SOA recordset `soa`.
pub async fn write_version(
    tx: &mut dyn Tx,
    zone: &mut Zone,
    soa: Option<Recordset>,
    text: Option<String>,
    now: Timestamp,
) -> Result<(), StoreError> {
    write_all(tx, vec![NextVersion { zone, soa, text, keeps_ttl: false }], now).await
}

/// Publishes several zones, which share their statements.
pub async fn write_all(
    tx: &mut dyn Tx,
    next: Vec<NextVersion<'_>>,
    now: Timestamp,
) -> Result<(), StoreError> {
    let (mut unsaved, mut entries, mut published) = (Vec::new(), Vec::new(), Vec::with_capacity(next.len()));
    for NextVersion { zone, soa, text, keeps_ttl } in next {
        if let Some(text) = text {
            let (records, generation) = ((RecordType::Soa, vec![text]), zone.progress.generation);
            let made =
                recordsets::replace_generated(tx, zone, soa, records, generation, now, &mut unsaved).await?;
            entries.extend(made.map(|made| (zone.id, made.line)));
        }
        if !keeps_ttl {
            zones::mark_incomparable(tx, zone).await?;
        }
        zone.progress = zone.progress.published();
        published.push(zone);
    }
    recordsets::update_records(tx, &unsaved, now).await?;
    let entries: Vec<_> = entries.iter().map(|(zone, entry)| (*zone, entry)).collect();
    journal::append_each(tx, &entries, now, &Author::default()).await?;
    let serials: Vec<_> =
        published.iter().map(|zone| (zone.id, zone.serial, zone.progress.generation)).collect();
    versions::record_all(tx, &serials, now).await?;
    zones::publish_all(tx, &mut published, now).await
}
