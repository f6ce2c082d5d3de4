//! Recordsets, each stored as one row that includes its records.
//!
//! Invariants:
//! - Status and action are not stored. They are derived from the zone's progress by
//!   [`Progress::of_recordset`](ordain_domain::zone::status::Progress::of_recordset).
//! - Updates use optimistic locking on the row version.

mod bounded;
mod change_context;
mod changeset_context;
pub mod checked;
pub mod dependents;
mod find;
mod generated;
mod indexes;
mod located;
pub mod managed;
mod past;
mod record_keys;
mod row;
pub mod sink;

use std::borrow::Cow;

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::{ProjectId, RecordsetId, ZoneId};
use ordain_domain::time::Timestamp;
use ordain_domain::zone::Zone;
use ordain_domain::zone::recordset::Recordset;

pub use self::change_context::load_contexts;
pub use self::change_context::{ChangeContext, Subject, load_change_context};
pub use self::changeset_context::{ChangesetContext, load_changeset_context};
pub use self::changeset_context::{load_at_names, load_context_and_dname, names_by_id};
pub use self::find::Listing;
pub use self::find::{Within, find, find_in_zone};
pub(super) use self::generated::replace_generated;
pub use self::generated::set_generation;
pub use self::generated::{Generated, generated, set_generated_over};
pub use self::located::{Located, locate};
pub use self::past::managed_ds_at;
pub use self::past::{PastPage, PastSet, page_at};
use self::row::OWN_COLUMNS;
pub use self::row::RecordsetKey;
pub(super) use self::row::select_at;
pub(super) use self::row::{COLUMNS, FROM, recordset as read};
use crate::driver::Tx;
use crate::error::StoreError;
use crate::sql::{self, Query};
use crate::table::{self, Table, Versioned, statement};
use crate::value::{Value, args, json};

/// The unique constraint on zone, name and type.
pub const TAKEN: &str = "recordsets_zone_id_name_key_kind";

/// Recordsets per bulk insert.
const BULK_INSERT_ROWS: usize = 4096;

/// Recordsets per statement of [`delete_many`]. SQLite copies the changed pages to a journal once per statement.
const BULK_DELETE_ROWS: usize = 64;

/// Recordsets that [`update_transferred`] saves before it lets other tasks run.
const BULK_UPDATE_ROWS: usize = 1024;

/// Inserts a recordset. Violates [`TAKEN`] if the zone has one with the same name and type.
pub async fn insert(tx: &mut dyn Tx, set: &Recordset) -> Result<(), StoreError> {
    table::insert(tx, set).await
}

/// Inserts recordsets with a deferred statement. The caller must have locked their zones and checked for duplicates.
pub async fn add(tx: &mut dyn Tx, sets: &[&Recordset]) -> Result<(), StoreError> {
    let rows: Vec<_> = sets.iter().map(|set| set.values(())).collect::<Result<_, _>>()?;
    let insert = statement!("INSERT INTO recordsets (", Recordset::INSERT_LIST, ") VALUES");
    // Not `insert_later`, which is row by row on SQLite: the table's triggers add a cost to each statement.
    for Query { sql, args } in sql::insert_many(insert, rows) {
        tx.defer(sql, args).await?;
    }
    Ok(())
}

/// Bulk-inserts recordsets. Violates [`TAKEN`] if a zone has one with the same name and type.
pub async fn insert_many(tx: &mut dyn Tx, sets: &[Recordset]) -> Result<(), StoreError> {
    if let [set] = sets {
        return insert(tx, set).await;
    }
    for sets in sets.chunks(BULK_INSERT_ROWS) {
        let rows = sets.iter().map(|set| set.values(())).collect::<Result<_, _>>()?;
        tx.insert_all("recordsets", Recordset::INSERTED, rows).await?;
    }
    Ok(())
}

/// The bytes of the stored text of a zone's unmanaged records. Neither database reads a long text to find its length.
pub async fn unmanaged_bytes(tx: &mut dyn Tx, zone: ZoneId) -> Result<u64, StoreError> {
    let sql = "SELECT CAST(COALESCE(SUM(octet_length(records)), 0) AS BIGINT) AS n FROM recordsets \
               WHERE zone_id = $1 AND NOT managed";
    tx.count(sql, args![zone]).await
}

pub async fn get(tx: &mut dyn Tx, zone: ZoneId, id: RecordsetId) -> Result<Option<Recordset>, StoreError> {
    let (sql, args) = get_query(zone, id);
    tx.row(sql, args).await?.map(row::recordset).transpose()
}

fn get_query(zone: ZoneId, id: RecordsetId) -> (Cow<'static, str>, Vec<Value>) {
    let sql = statement!("SELECT ", COLUMNS, " FROM ", FROM, " AND r.id = $1 AND r.zone_id = $2");
    (sql.into(), args![id, zone])
}

pub async fn by_name_type(
    tx: &mut dyn Tx,
    zone: ZoneId,
    name: &Name,
    kind: RecordType,
) -> Result<Option<Recordset>, StoreError> {
    let sql = statement!(
        "SELECT ",
        COLUMNS,
        " FROM ",
        FROM,
        " AND r.zone_id = $1 AND r.name_key = $2 AND r.kind = $3"
    );
    tx.row(sql, args![zone, name.key(), kind]).await?.map(row::recordset).transpose()
}

/// Returns the record types that exist at a name.
pub async fn kinds_at(tx: &mut dyn Tx, zone: ZoneId, name: &Name) -> Result<Vec<RecordType>, StoreError> {
    let sql = "SELECT kind FROM recordsets WHERE zone_id = $1 AND name_key = $2 ORDER BY kind";
    let rows = tx.rows(sql, args![zone, name.key()]).await?;
    rows.into_iter().map(|mut row| row.record_type("kind")).collect()
}

/// Returns the name and type of one recordset that serves records of a [`RecordType::Other`].
pub async fn first_of_other_type(
    tx: &mut dyn Tx,
    zone: ZoneId,
) -> Result<Option<(Name, RecordType)>, StoreError> {
    // These types are stored as `TYPEnnn`. `name <> ''` selects the partial index on zone and type.
    let sql = "SELECT name, kind FROM recordsets WHERE zone_id = $1 AND kind > 'TYPE' AND kind < 'TYPF' \
               AND kind <> $2 AND name <> '' AND records <> '[]' ORDER BY kind, id LIMIT 1";
    let read = |mut row: crate::Row| Ok((row.name("name")?, row.record_type("kind")?));
    tx.row(sql, args![zone, RecordType::ALIAS]).await?.map(read).transpose()
}

/// Returns up to `limit` recordsets after a cursor, ordered by name and type, for iterating over a whole zone.
pub async fn page_after(
    tx: &mut dyn Tx,
    zone: &Zone,
    after: Option<&RecordsetKey>,
    limit: u32,
) -> Result<Vec<Recordset>, StoreError> {
    let mut query = Query::new(&format!("SELECT {OWN_COLUMNS} FROM recordsets r WHERE r.zone_id = "));
    query.bind(zone.id);
    if let Some(cursor) = after {
        query.push(" AND (r.name_key, r.kind) > (").bind(cursor.name_key.as_str());
        query.push(", ").bind(cursor.kind.as_str()).push(")");
    }
    query.push(" ORDER BY r.name_key, r.kind LIMIT ").bind(limit);
    tx.rows(query.sql, query.args).await?.into_iter().map(|row| row::of_zone(row, zone)).collect()
}

/// Saves a recordset with a deferred statement, incrementing its version and setting `updated_at` to `now`. Fails with
/// [`StoreError::Retry`] if the row changed since it was read.
pub async fn update(tx: &mut dyn Tx, set: &mut Recordset, now: Timestamp) -> Result<(), StoreError> {
    tx.defer_checked(Recordset::UPDATE, table::update_args(set, now)?, Recordset::NOUN).await?;
    set.mark_updated(now);
    Ok(())
}

/// Like [`update`], if only the records, the generation and the change differ from the stored row. SQLite rewrites the
/// index entries of every column that a statement names, changed or not.
pub(super) async fn update_records(
    tx: &mut dyn Tx,
    sets: &[Recordset],
    now: Timestamp,
) -> Result<(), StoreError> {
    let sql = "UPDATE recordsets SET records = $2, generation = $3, change = $4, updated_at = $1, \
               version = version + 1 WHERE id = $5 AND version = $6";
    let row = |set: &Recordset| {
        Ok(args![now, json(&set.records)?, set.generation, set.change.as_str(), set.id, set.version])
    };
    let rows = sets.iter().map(row).collect::<Result<_, StoreError>>()?;
    tx.update_each(sql, 1, rows, "recordset").await
}

/// Like [`update_records`], and also saves the TTL, which must be set, and `managed`.
pub async fn update_transferred(
    tx: &mut dyn Tx,
    sets: &[Recordset],
    now: Timestamp,
) -> Result<(), StoreError> {
    let sql = "UPDATE recordsets SET records = $2, generation = $3, change = $4, ttl = $5, managed = $6, \
               updated_at = $1, version = version + 1 WHERE id = $7 AND version = $8";
    let row = |set: &Recordset| {
        let (records, change) = (json(&set.records)?, set.change.as_str());
        Ok(args![now, records, set.generation, change, set.ttl, set.managed, set.id, set.version])
    };
    for sets in sets.chunks(BULK_UPDATE_ROWS) {
        let rows = sets.iter().map(row).collect::<Result<_, StoreError>>()?;
        tx.update_each(sql, 1, rows, "recordset").await?;
        // SQLite runs these statements on the calling thread.
        tokio::task::yield_now().await;
    }
    Ok(())
}

/// Deletes a recordset and returns whether it existed.
pub async fn delete(tx: &mut dyn Tx, id: RecordsetId) -> Result<bool, StoreError> {
    Ok(tx.run("DELETE FROM recordsets WHERE id = $1", args![id]).await? > 0)
}

/// Like [`delete`], with a deferred statement. The caller must have locked the zone and read the recordset.
pub async fn delete_deferred(tx: &mut dyn Tx, set: &Recordset) -> Result<(), StoreError> {
    let sql = "DELETE FROM recordsets WHERE id = $1 AND version = $2";
    tx.defer_checked(sql, args![set.id, set.version], "recordset").await
}

/// Deletes recordsets with deferred statements. The caller must have locked their zone.
pub async fn delete_many(tx: &mut dyn Tx, sets: &[Recordset]) -> Result<(), StoreError> {
    for sets in sql::statement_chunks(sets, BULK_DELETE_ROWS) {
        let mut query = Query::new("DELETE FROM recordsets WHERE id IN ");
        query.bind_list(sets.iter().map(|set| set.id));
        tx.defer_checked_rows(query.sql, query.args, sets.len(), "recordset").await?;
    }
    Ok(())
}

/// Deletes all recordsets of a zone and returns their number.
pub async fn delete_all(tx: &mut dyn Tx, zone: ZoneId) -> Result<u64, StoreError> {
    tx.run("DELETE FROM recordsets WHERE zone_id = $1", args![zone]).await
}

/// The length of all names and record text of a zone.
pub async fn text_size(tx: &mut dyn Tx, zone: ZoneId) -> Result<u64, StoreError> {
    let sql = "SELECT CAST(COALESCE(SUM(length(name) + length(records)), 0) AS BIGINT) AS n FROM recordsets \
               WHERE zone_id = $1";
    tx.count(sql, args![zone]).await
}

/// Counts a project's recordsets in a zone.
pub async fn count_of_project(tx: &mut dyn Tx, zone: ZoneId, project: &ProjectId) -> Result<u64, StoreError> {
    let sql = "SELECT count(*) AS n FROM recordsets WHERE zone_id = $1 AND project_id = $2";
    tx.count(sql, args![zone, project]).await
}

/// Reassigns the recordsets that one project has in a zone to another.
pub async fn reassign(
    tx: &mut dyn Tx,
    zone: ZoneId,
    from: &ProjectId,
    to: &ProjectId,
) -> Result<u64, StoreError> {
    let sql =
        "UPDATE recordsets SET project_id = $1, version = version + 1 WHERE zone_id = $2 AND project_id = $3";
    tx.run(sql, args![to, zone, from]).await
}

/// Reassigns the recordsets of a zone to a project, except those of the projects that the zone is shared with.
pub async fn reassign_except_guests(
    tx: &mut dyn Tx,
    zone: ZoneId,
    to: &ProjectId,
) -> Result<u64, StoreError> {
    let sql = "UPDATE recordsets SET project_id = $1, version = version + 1 WHERE zone_id = $2 AND NOT EXISTS \
               (SELECT 1 FROM shares s WHERE s.zone_id = $2 AND s.target_project_id = recordsets.project_id)";
    tx.run(sql, args![to, zone]).await
}
