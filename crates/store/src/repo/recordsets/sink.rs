//! The resources of sink handlers: their last event, and their claims on managed records.
//!
//! Invariants: writers hold the zone's lock. Claims are deleted with their recordset, and resources with their zone.

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::{RecordsetId, ZoneId};
use ordain_domain::sink::{Claim, LastEvent, Resource, ResourceState, Version};
use ordain_domain::time::Timestamp;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::row::Row;
use crate::value::args;

/// Returns the last event that was applied for a resource.
pub async fn last_event(
    tx: &mut dyn Tx,
    zone: ZoneId,
    Resource { handler, kind, id }: &Resource,
) -> Result<Option<LastEvent>, StoreError> {
    let sql = "SELECT revision, event_at, deleted FROM sink_resources \
               WHERE zone_id = $1 AND handler = $2 AND resource_type = $3 AND resource_id = $4";
    let row = tx.row(sql, args![zone, handler.as_str(), kind.as_str(), id.as_str()]).await?;
    let read = |mut row: Row| {
        let version = Version { revision: row.number("revision")?, at: row.time("event_at")? };
        Ok(LastEvent { version, deleted: row.bool("deleted")? })
    };
    row.map(read).transpose()
}

/// Stores `state` as its resource's last event. With `expires`, the row is a tombstone.
pub async fn remember(
    tx: &mut dyn Tx,
    zone: ZoneId,
    state: &ResourceState,
    expires: Option<Timestamp>,
) -> Result<(), StoreError> {
    let sql = "INSERT INTO sink_resources \
               (zone_id, handler, resource_type, resource_id, revision, event_at, deleted, expires_at) \
               VALUES ($1, $2, $3, $4, $5, $6, $7, $8) \
               ON CONFLICT (zone_id, handler, resource_type, resource_id) DO UPDATE SET \
               revision = excluded.revision, event_at = excluded.event_at, deleted = excluded.deleted, \
               expires_at = excluded.expires_at";
    let (Resource { handler, kind, id }, Version { revision, at }) = (&state.resource, state.version);
    let deleted = state.records.is_none();
    let args = args![zone, handler.as_str(), kind.as_str(), id.as_str(), revision, at, deleted, expires];
    tx.defer(sql, args).await
}

/// Deletes up to `limit` expired tombstones and returns their number.
pub async fn purge_tombstones(tx: &mut dyn Tx, now: Timestamp, limit: u32) -> Result<u64, StoreError> {
    // The outer condition spares a row that a concurrent event has just revived.
    let sql = "DELETE FROM sink_resources WHERE expires_at < $1 \
               AND (zone_id, handler, resource_type, resource_id) IN \
               (SELECT zone_id, handler, resource_type, resource_id FROM sink_resources \
               WHERE expires_at < $1 ORDER BY expires_at LIMIT $2)";
    tx.run(sql, args![now, limit]).await
}

/// Returns the name and type of each recordset in which a resource claims records.
pub async fn claimed_sets(
    tx: &mut dyn Tx,
    zone: ZoneId,
    Resource { handler, kind, id }: &Resource,
) -> Result<Vec<(Name, RecordType)>, StoreError> {
    // The zone is compared afterwards: as a condition it lets the planner scan the zone's recordsets.
    let sql = "SELECT DISTINCT r.zone_id, r.name, r.kind FROM managed_records m \
               JOIN recordsets r ON r.id = m.recordset_id \
               WHERE m.plugin = $1 AND m.resource_type = $2 AND m.resource_id = $3 ORDER BY r.name, r.kind";
    let mut sets = Vec::new();
    for mut row in tx.rows(sql, args![handler.as_str(), kind.as_str(), id.as_str()]).await? {
        if row.id::<ZoneId>("zone_id")? == zone {
            sets.push((row.name("name")?, row.record_type("kind")?));
        }
    }
    Ok(sets)
}

/// Returns all claims on a recordset.
pub async fn claims(tx: &mut dyn Tx, set: RecordsetId) -> Result<Vec<Claim>, StoreError> {
    let sql = "SELECT plugin, resource_type, resource_id, data FROM managed_records WHERE recordset_id = $1";
    let read = |mut row: Row| {
        let (handler, kind, id) = (row.text("plugin")?, row.text("resource_type")?, row.text("resource_id")?);
        Ok(Claim { resource: Resource { handler, kind, id }, data: row.text("data")? })
    };
    tx.rows(sql, args![set]).await?.into_iter().map(read).collect()
}

/// Replaces a resource's claims on a recordset.
pub async fn set_claims(
    tx: &mut dyn Tx,
    set: RecordsetId,
    Resource { handler, kind, id }: &Resource,
    records: &[String],
    now: Timestamp,
) -> Result<(), StoreError> {
    let (handler, kind, id) = (handler.as_str(), kind.as_str(), id.as_str());
    let sql = "DELETE FROM managed_records \
               WHERE recordset_id = $1 AND plugin = $2 AND resource_type = $3 AND resource_id = $4";
    tx.defer(sql, args![set, handler, kind, id]).await?;
    let sql = "INSERT INTO managed_records \
               (id, recordset_id, data, plugin, resource_type, resource_id, resource_region, created_at) \
               VALUES ($1, $2, $3, $4, $5, $6, '', $7)";
    for data in records {
        tx.defer(sql, args![RecordsetId::random().uuid(), set, data.as_str(), handler, kind, id, now])
            .await?;
    }
    Ok(())
}
