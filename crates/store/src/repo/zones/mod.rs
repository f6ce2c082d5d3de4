//! The zones table.
//!
//! Invariants:
//! - Updates use optimistic locking on the row version.
//! - A zone's change feed position advances if and only if its published state changes.
//! - A deleted zone releases its name immediately, but keeps its row until it is purged.
//!
//! # Why PostgreSQL does not update a zone's row in place
//!
//! A change to an idle zone updates the zone's row three times. Four indexes keep those updates from being heap-only
//! (HOT), so each writes all of the row's index entries:
//!
//! | Update | Indexed columns | Indexes | Needed by |
//! |---|---|---|---|
//! | To PENDING, and back to ACTIVE | `status`, `next_attempt_at` | `zones_status`, `zones_project_status`, `zones_under_way` | Lists by status; recovery |
//! | A new serial | `feed_at` | `zones_feed` | The change feed of mdns |
//!
//! The indexes stay, because the alternative that keeps those reads indexed gains nothing. These figures are from
//! `measure -- cluster` with the load `16x256`, one `ci` build of 0.5.0 on both sides, and one side's schema altered.
//! On that machine, a 2 GHz Xeon with 2 cores, two equal sides differed by 6 %.
//!
//! | Schema | Heap-only updates | CPU time of a change |
//! |---|---|---|
//! | As it is | 3 % | 1 |
//! | Without the four indexes, so that those reads scan all zones | 94 % | 0.79 |
//! | With the indexes on two narrow tables, which row triggers fill | 97 % | 1.12 |

mod audit;
mod create_context;
pub mod deleted;
pub mod extra_ns;
mod feed;
mod find;
mod hidden;
mod locks;
pub mod lowered_ttls;
mod maintenance;
pub mod make_primary;
pub mod parent_verdicts;
pub mod powerdns;
mod row;
mod tree;
pub mod update_keys;
pub mod usage;

use ordain_domain::ids::{PoolId, ProjectId, ZoneId};
use ordain_domain::page::Scope;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::Zone;

pub use self::audit::{last_published, propagate_again, recent_audit_page};
pub use self::create_context::load_create_contexts_and_identity;
pub use self::create_context::{CreateContext, CreateRequest};
pub use self::feed::feed_end;
pub use self::find::find;
pub(super) use self::find::{LISTED, NOT_ACTIVE};
pub use self::find::{list, list_among};
pub use self::hidden::{discard, hide, reveal};
pub(crate) use self::locks::lock_secret_keys;
pub use self::locks::{hold_for_create, hold_for_delete, hold_key_names, hold_pools};
pub use self::locks::{limit_lock_waits, lock_tokens};
pub use self::maintenance::{
    Lagging, Published, append_to_feed, empty, in_pool, in_shards, lagging, mark_pending, purge, purgeable,
    schedule,
};
pub use self::maintenance::{feed_page, schedule_free};
use self::row::FROM;
pub(super) use self::row::{COLUMNS, read as read_from, zone as read};
pub use self::tree::{
    Around, ancestors, by_name, children_count, children_of_project, descendants, last_serial, reparent,
};
pub use self::tree::{ancestors_of_all, enclosing};
use super::BoundQuery;
use super::ownership::shares;
use super::versions::WITHOUT_IXFR;
use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::list::counts;
use crate::sql::{Query, statement_chunks};
use crate::table::{Table, statement};
use crate::value::{Value, args};

/// The unique constraint on zone name and pool.
pub const NAME_TAKEN: &str = "zones_name_key_pool_id_deleted";

/// Selects the zone `$1` unless it is deleted.
const GET: &str = statement!(Zone::GET, " AND z.deleted = '0'");

/// Maximum zones per INSERT.
const INSERT_BATCH_SIZE: usize = 16;

/// SQL expression for the next change feed position: `$1`, or the greatest visible position plus one if that is larger.
/// It takes no lock, so positions can repeat and can become visible out of order.
const NEXT_FEED_POSITION: &str =
    "(SELECT CASE WHEN MAX(f.feed_at) >= $1 THEN MAX(f.feed_at) + 1 ELSE $1 END FROM zones f)";

/// Assignments that make recovery due at `$1` if the generation changes to `$2`, unless it is due already.
const RESCHEDULE: &str = "attempts = CASE WHEN generation <> $2 THEN 0 ELSE attempts END, next_attempt_at = \
     CASE WHEN generation <> $2 AND (propagated_generation = generation OR next_attempt_at > $1) \
     THEN $1 ELSE next_attempt_at END, ";

/// Inserts a zone. Violates [`NAME_TAKEN`] if the pool has a zone with that name.
pub async fn insert(tx: &mut dyn Tx, zone: &Zone, now: Timestamp) -> Result<(), StoreError> {
    let Query { sql, args } = insert_query(&[zone], now)?;
    tx.run(sql, args).await?;
    Ok(())
}

/// Like [`insert`] for several zones, with deferred statements. The caller must have locked the names and checked that
/// they are unused.
pub async fn add(tx: &mut dyn Tx, zones: &[&Zone], now: Timestamp) -> Result<(), StoreError> {
    for chunk in statement_chunks(zones, INSERT_BATCH_SIZE) {
        let Query { sql, args } = insert_query(chunk, now)?;
        tx.defer(sql, args).await?;
    }
    Ok(())
}

fn insert_query(zones: &[&Zone], now: Timestamp) -> Result<Query, StoreError> {
    let mut query = Query { args: args![now], ..Query::default() };
    query.push(statement!("INSERT INTO zones (", Zone::INSERT_LIST, ", feed_at, deleted) VALUES "));
    for (at, zone) in zones.iter().enumerate() {
        query.push(if at == 0 { "(" } else { ", (" });
        for value in zone.values((now,))? {
            query.bind(value).push(", ");
        }
        // Rows of one statement do not see each other, so offset their feed positions.
        query.push(NEXT_FEED_POSITION).push(&format!(" + {at}, '0')"));
    }
    Ok(query)
}

/// Returns a zone if it is owned by or shared with a project in `scope`.
pub async fn get(tx: &mut dyn Tx, id: ZoneId, scope: &Scope) -> Result<Option<Zone>, StoreError> {
    let zone = get_any(tx, id).await?;
    seen_by(tx, zone, scope).await
}

/// Applies the visibility check of [`get`] to a zone that is already loaded.
pub async fn seen_by(tx: &mut dyn Tx, zone: Option<Zone>, scope: &Scope) -> Result<Option<Zone>, StoreError> {
    let Some(zone) = zone else { return Ok(None) };
    let is_visible = is_own(&zone, scope)
        || match scope {
            Scope::Project(Some(project)) if zone.shared => {
                shares::is_shared_with(tx, zone.id, project).await?
            }
            _ => false,
        };
    Ok(is_visible.then_some(zone))
}

/// True if the zone is visible in `scope` without considering shares.
#[must_use]
pub fn is_own(zone: &Zone, scope: &Scope) -> bool {
    match scope {
        Scope::AllProjects => true,
        Scope::Project(owner) => zone.project_id == *owner,
    }
}

/// Returns a zone, regardless of its project.
pub async fn get_any(tx: &mut dyn Tx, id: ZoneId) -> Result<Option<Zone>, StoreError> {
    let (sql, args) = get_query(id);
    tx.row(sql, args).await?.map(read).transpose()
}

/// Returns the existing zones among `ids`, regardless of project, in no particular order.
pub async fn get_all(tx: &mut dyn Tx, ids: &[ZoneId]) -> Result<Vec<Zone>, StoreError> {
    let (sql, args) = lock_all_query("", ids);
    tx.rows(sql, args).await?.into_iter().map(read).collect()
}

/// Like [`get_all`], but locks the zones and skips those locked by another transaction.
pub async fn lock_free(tx: &mut dyn Tx, ids: &[ZoneId]) -> Result<Vec<Zone>, StoreError> {
    let (sql, args) = lock_all_query(tx.dialect().for_update_if_free(), ids);
    tx.rows(sql, args).await?.into_iter().map(read).collect()
}

/// Builds the query for [`get_any`]. Decode its row with [`read`].
pub(super) fn get_query(id: ZoneId) -> BoundQuery {
    (GET.into(), args![id])
}

/// Like [`get_any`], but locks the zone until the transaction ends.
pub async fn lock(tx: &mut dyn Tx, id: ZoneId) -> Result<Option<Zone>, StoreError> {
    let sql = [GET, tx.dialect().for_update()].concat();
    tx.row(sql, args![id]).await?.map(read).transpose()
}

/// Builds the query for one or more zones. `lock` is a locking clause or empty.
pub(super) fn lock_all_query(lock: &str, ids: &[ZoneId]) -> BoundQuery {
    let mut query =
        Query::new(statement!("SELECT ", COLUMNS, " FROM ", FROM, " WHERE z.deleted = '0' AND z.id IN "));
    query.bind_set(ids.iter().copied().map(Value::from).collect());
    query.push(lock);
    (query.sql.into(), query.args)
}

/// Saves a zone, incrementing its version and setting `updated_at` to `now`.
///
/// If the zone is fully published, its default TTL becomes the published one. The journal does not record the effect of
/// a new default TTL, so earlier versions then stop being IXFR bases. Recovery is due from the first unpropagated
/// change; later changes do not postpone it.
///
/// # Errors
/// [`NAME_TAKEN`] if the zone moves to a pool that has its name, [`StoreError::Retry`] if the row changed since it was
/// read.
pub async fn update(tx: &mut dyn Tx, zone: &mut Zone, now: Timestamp) -> Result<(), StoreError> {
    let progress = &zone.progress;
    if !progress.is_unpublished() {
        mark_incomparable(tx, zone).await?;
    }
    let sql = statement!(
        "UPDATE zones SET ",
        Zone::ASSIGNMENTS,
        RESCHEDULE,
        "feed_at = CASE WHEN serial <> $3 OR pool_id <> $4 OR (action <> 'DELETE' AND $5) THEN ",
        NEXT_FEED_POSITION,
        " ELSE feed_at END, published_ttl = COALESCE($6, published_ttl), updated_at = $1, version = version + 1 \
         WHERE id = $7 AND version = $8 AND deleted = '0'"
    );
    let published_ttl = (!progress.is_unpublished()).then_some(zone.ttl);
    let args = zone.changes(args![
        now,
        progress.generation,
        zone.serial,
        zone.pool_id,
        progress.is_deleting(),
        published_ttl,
        zone.id,
        zone.version
    ])?;
    if tx.run(sql, args).await? == 0 {
        return Err(tx.stale("zone"));
    }
    zone.version += 1;
    zone.updated_at = Some(now);
    Ok(())
}

/// Saves only the default TTL of a locked zone, whose caller then calls [`advance`].
pub async fn save_ttl(tx: &mut dyn Tx, zone: &Zone) -> Result<(), StoreError> {
    tx.defer("UPDATE zones SET ttl = $2 WHERE id = $1", args![zone.id, zone.ttl]).await
}

/// A cheaper, deferred [`update`] that saves only progress and counters. The zone must be locked, and its other fields
/// and published state must be unchanged. Fails with [`StoreError::Retry`] if the row changed since it was read.
pub async fn advance(tx: &mut dyn Tx, zone: &mut Zone, now: Timestamp) -> Result<(), StoreError> {
    advance_all(tx, std::slice::from_mut(zone), now).await
}

/// Like [`advance`] for several zones.
pub async fn advance_all(tx: &mut dyn Tx, zones: &mut [Zone], now: Timestamp) -> Result<(), StoreError> {
    let sql = statement!(
        "UPDATE zones SET ",
        RESCHEDULE,
        "generation = $2, action = $3, status = $4, propagated_generation = $5, failed_generation = $6, \
         recordset_count = $7, record_count = $8, updated_at = $1, version = version + 1 \
         WHERE version = $9 AND deleted = '0' AND id = $10",
    );
    let row = |zone: &Zone| {
        let progress = &zone.progress;
        args![
            now,
            progress.generation,
            progress.action.as_str(),
            progress.status.as_str(),
            progress.propagated,
            progress.failed,
            zone.recordset_count,
            zone.record_count,
            zone.version,
            zone.id,
        ]
    };
    tx.update_each(sql, 1, zones.iter().map(row).collect(), "zone").await?;
    for zone in zones {
        zone.version += 1;
        zone.updated_at = Some(now);
    }
    Ok(())
}

/// A cheaper, deferred [`update`] that saves only a newly published version. The zone must be locked and otherwise
/// unchanged. Fails like [`advance`].
pub async fn publish(tx: &mut dyn Tx, zone: &mut Zone, now: Timestamp) -> Result<(), StoreError> {
    mark_incomparable(tx, zone).await?;
    publish_all(tx, &mut [zone], now).await
}

/// Like [`publish`] for several zones. The caller must first call [`mark_incomparable`] for each whose TTL may differ
/// from the published one.
pub(super) async fn publish_all(
    tx: &mut dyn Tx,
    zones: &mut [&mut Zone],
    now: Timestamp,
) -> Result<(), StoreError> {
    let sql = statement!(
        "UPDATE zones SET feed_at = CASE WHEN serial <> $2 THEN ",
        NEXT_FEED_POSITION,
        " ELSE feed_at END, serial = $2, published_ttl = $6, published_generation = $3, \
         published_at = $1, updated_at = $1, version = version + 1 WHERE id = $4 AND version = $5 AND deleted = '0'"
    );
    let rows = zones
        .iter()
        .map(|zone| args![now, zone.serial, zone.progress.published, zone.id, zone.version, zone.ttl]);
    tx.update_each(sql, 1, rows.collect(), "zone").await?;
    for zone in zones {
        zone.version += 1;
        zone.updated_at = Some(now);
        zone.published_at = Some(now);
    }
    Ok(())
}

/// If the published default TTL changes, marks earlier versions as unusable for IXFR.
pub(super) async fn mark_incomparable(tx: &mut dyn Tx, zone: &Zone) -> Result<(), StoreError> {
    // The subquery reads the zone once, not once per version.
    let sql = statement!(
        "UPDATE zone_versions SET generation = ",
        WITHOUT_IXFR,
        " WHERE generation >= 0 AND generation < $2 \
         AND zone_id = (SELECT z.id FROM zones z WHERE z.id = $1 AND z.published_ttl <> $3)"
    );
    tx.defer(sql, args![zone.id, zone.progress.generation, zone.ttl]).await
}

/// Soft-deletes a zone and saves its progress. This hides it, releases its name, reparents its children and removes its
/// shares, claims and refresh schedule. Recordsets, the journal and DNSSEC keys remain until [`purge`]. Fails with
/// [`StoreError::Retry`] if the row changed since it was read.
pub async fn mark_gone(tx: &mut dyn Tx, zone: &Zone, at: Timestamp) -> Result<(), StoreError> {
    let progress = &zone.progress;
    let sql = format!(
        "UPDATE zones SET feed_at = {NEXT_FEED_POSITION}, deleted = $2, deleted_at = $1, updated_at = $1, action = $3, \
         status = $4, generation = $5, propagated_generation = $6, version = version + 1 \
         WHERE id = $7 AND version = $8 AND deleted = '0'"
    );
    let args = args![
        at,
        zone.id.uuid().as_simple().to_string(),
        progress.action.as_str(),
        progress.status.as_str(),
        progress.generation,
        progress.propagated,
        zone.id,
        zone.version,
    ];
    if tx.run(sql, args).await? == 0 {
        return Err(tx.stale("zone"));
    }
    // A child may have been created while this zone's deletion was in progress.
    let children =
        "UPDATE zones SET parent_id = $1, version = version + 1 WHERE parent_id = $2 AND deleted = '0'";
    tx.run(children, args![zone.parent_id, zone.id]).await?;
    tx.run("DELETE FROM shares WHERE zone_id = $1", args![zone.id]).await?;
    // Without these times, neither the signing steps nor the gauges see the zone.
    tx.run(
        "UPDATE dnssec_zones SET due_at = NULL, expires_at = NULL, signed_at = NULL WHERE zone_id = $1",
        args![zone.id],
    )
    .await?;
    tx.run("DELETE FROM zone_claims WHERE zone_id = $1", args![zone.id]).await?;
    tx.run("DELETE FROM nameserver_states WHERE zone_id = $1", args![zone.id]).await?;
    tx.run("DELETE FROM zone_refreshes WHERE zone_id = $1", args![zone.id]).await?;
    Ok(())
}

/// Counts a project's zones, including those being deleted, up to `max`.
pub async fn count_for_project(tx: &mut dyn Tx, project: &ProjectId, max: u32) -> Result<u64, StoreError> {
    let (sql, args) = count_query(project, max);
    tx.count(sql, args).await
}

fn count_query(project: &ProjectId, max: u32) -> BoundQuery {
    let sql = "SELECT CASE WHEN c.total < c.most THEN c.total ELSE c.most END AS n FROM \
               (SELECT CAST(COALESCE(SUM(n), 0) AS BIGINT) AS total, CAST($2 AS BIGINT) AS most FROM list_counts \
               WHERE scope = $1 AND source = 'zones' AND CAST($2 AS BIGINT) > 0) AS c";
    (sql.into(), args![counts::project_scope(project), max])
}

/// The live zones that are PENDING, for a test that skips time.
pub async fn pending(tx: &mut dyn Tx) -> Result<Vec<ZoneId>, StoreError> {
    let sql = "SELECT id FROM zones WHERE deleted = '0' AND status = 'PENDING'";
    tx.rows(sql, Vec::new()).await?.into_iter().map(|mut row| row.id("id")).collect()
}

/// The name of a zone whose last change the name servers lack, for a test that waits. A secondary zone's ERROR does not
/// count, because it may concern its master. A running import counts, although its zone has no name yet.
pub async fn first_unserved(tx: &mut dyn Tx) -> Result<Option<String>, StoreError> {
    let sql = "SELECT name FROM zones WHERE deleted = '0' \
               AND (status = 'PENDING' OR (status = 'ERROR' AND kind <> 'SECONDARY')) \
               UNION ALL SELECT 'an imported zone' FROM tasks WHERE status = 'PENDING' AND kind = 'IMPORT' LIMIT 1";
    tx.rows(sql, Vec::new()).await?.pop().map(|mut row| row.text("name")).transpose()
}

/// Counts a pool's zones, including those being deleted but not its catalog.
pub async fn count_in_pool(tx: &mut dyn Tx, pool: PoolId) -> Result<u64, StoreError> {
    let sql =
        "SELECT count(*) AS n FROM zones z WHERE z.deleted = '0' AND z.pool_id = $1 AND z.kind <> 'CATALOG'";
    tx.count(sql, args![pool]).await
}
