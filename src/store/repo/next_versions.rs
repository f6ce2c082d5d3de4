//! Writes a zone's next version: its SOA record, and the serial that stands for its generation.

use super::{journal, recordsets, versions, zones};
use crate::domain::dns::record_type::RecordType;
use crate::domain::time::Timestamp;
use crate::domain::zone::Zone;
use crate::domain::zone::recordset::Recordset;
use crate::store::{StoreError, Tx};

/// Publishes a locked zone's generation under its serial. `text` replaces the SOA recordset `soa`.
pub(crate) async fn write_version(
    tx: &mut dyn Tx,
    zone: &mut Zone,
    soa: Option<Recordset>,
    text: Option<String>,
    now: Timestamp,
) -> Result<(), StoreError> {
    let generation = zone.progress.generation;
    if let Some(text) = text {
        let kind = RecordType::Soa;
        let set = recordsets::set_generated_over(tx, zone, soa, kind, vec![text], generation, now);
        let line = set.await?.map(|made| made.line);
        journal::append(tx, zone.id, line.as_slice(), now).await?;
    }
    versions::record(tx, zone.id, zone.serial, generation, now).await?;
    zone.progress = zone.progress.published();
    zones::publish(tx, zone, now).await
}
