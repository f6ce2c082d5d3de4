//! Zones.
//!
//! Invariants: a row is written only if it is still the version that was read; the change feed moves exactly when what
//! DNS shows of a zone changes; a zone that is gone keeps its row until it is purged, but frees its name at once.

mod create_context;
mod find;
mod hidden;
mod locks;
mod maintenance;
mod row;
mod tree;

pub use self::create_context::{Plot, Wish, plots};
pub use self::find::find;
pub use self::hidden::{discard, hide, reveal};
pub use self::locks::{hold_for_create, hold_for_delete, hold_key_names, hold_pools};
pub use self::maintenance::{
    Lagging, Published, doubt, empty, in_pool, in_shards, lagging, published_after, purge, purgeable,
    schedule, tell_feed,
};
pub use self::tree::{
    Around, ancestors, by_name, children_count, children_of_project, descendants, last_serial, reparent,
};

pub(super) use self::row::zone as read;

use std::borrow::Cow;

use self::row::{COLUMNS, FROM};
use super::Asked;
use super::ownership::shares;
use crate::domain::ids::{PoolId, ProjectId, ZoneId};
use crate::domain::page::Scope;
use crate::domain::service::shard::Shard;
use crate::domain::time::Timestamp;
use crate::domain::zone::Zone;
use crate::store::driver::Tx;
use crate::store::error::StoreError;
use crate::store::sql::{Query, pieces};
use crate::store::value::{Value, args, json};

/// The constraint that a second zone of the same name in the same pool violates.
pub const NAME_TAKEN: &str = "zones_name_key_pool_id_deleted";

/// New zones in one statement.
const AT_ONCE: usize = 16;

/// An expression for the next position of the change feed: argument `$1`, or one more than the greatest that is visible. It
/// keeps nobody waiting, so one position may become visible after a later one, and two zones may get the same.
const NEXT_IN_FEED: &str =
    "(SELECT CASE WHEN MAX(f.feed_at) >= $1 THEN MAX(f.feed_at) + 1 ELSE $1 END FROM zones f)";

/// Writes a new zone.
///
/// # Errors
/// [`NAME_TAKEN`] if the pool has a zone of that name.
pub async fn insert(tx: &mut dyn Tx, zone: &Zone, now: Timestamp) -> Result<(), StoreError> {
    let Query { sql, args } = insert_query(&[zone], now)?;
    tx.run(sql, args).await?;
    Ok(())
}

/// As [`insert`], for zones whose names are held and free. Nobody waits for it.
///
/// # Errors
/// If the database fails; [`NAME_TAKEN`], at the latest from the commit, if a pool has a zone of one of the names.
pub async fn add(tx: &mut dyn Tx, zones: &[&Zone], now: Timestamp) -> Result<(), StoreError> {
    for some in pieces(zones, AT_ONCE) {
        let Query { sql, args } = insert_query(some, now)?;
        tx.soon(sql, args).await?;
    }
    Ok(())
}

/// The statement of [`insert`].
fn insert_query(zones: &[&Zone], now: Timestamp) -> Result<Query, StoreError> {
    let mut query = Query { args: args![now], ..Query::default() };
    query.push(
        "INSERT INTO zones (id, shard, pool_id, project_id, name, name_key, name_rev, kind, email, description, \
         ttl, published_ttl, refresh, retry, expire, minimum, serial, action, status, generation, \
         published_generation, propagated_generation, failed_generation, attributes, masters, parent_id, \
         recordset_count, record_count, hard_delete, version, created_at, updated_at, transferred_at, \
         published_at, attempts, next_attempt_at, feed_at, deleted) VALUES ",
    );
    for (at, zone) in zones.iter().enumerate() {
        query.push(if at == 0 { "(" } else { ", (" });
        for value in values(zone, now)? {
            query.bind(value).push(", ");
        }
        // None of them sees the others.
        query.push(&format!("{NEXT_IN_FEED} + {at}, '0')"));
    }
    Ok(query)
}

/// What is written of a new zone, but for its place in the feed.
fn values(zone: &Zone, now: Timestamp) -> Result<Vec<Value>, StoreError> {
    let progress = &zone.progress;
    Ok(args![
        zone.id,
        Shard::of(zone.id),
        zone.pool_id,
        zone.project_id.as_ref(),
        zone.name.as_str(),
        zone.name.key(),
        zone.name.reversed_key(),
        zone.kind.as_str(),
        zone.email.as_str(),
        zone.description.as_deref(),
        zone.ttl,
        zone.ttl,
        zone.timers.refresh,
        zone.timers.retry,
        zone.timers.expire,
        zone.timers.minimum,
        zone.serial,
        progress.action.as_str(),
        progress.status.as_str(),
        progress.generation,
        progress.published,
        progress.propagated,
        progress.failed,
        json(&zone.attributes)?,
        json(&zone.masters)?,
        zone.parent_id,
        zone.recordset_count,
        zone.record_count,
        zone.hard_delete,
        zone.version,
        zone.created_at,
        zone.updated_at,
        zone.transferred_at,
        zone.published_at,
        0_i64,
        now,
    ])
}

/// The zone, if the caller may see it: its own project's, one shared with that project, or anybody's.
///
/// # Errors
/// If the database fails.
pub async fn get(tx: &mut dyn Tx, id: ZoneId, scope: &Scope) -> Result<Option<Zone>, StoreError> {
    let zone = get_any(tx, id).await?;
    seen_by(tx, zone, scope).await
}

/// The zone, if there is one and the caller may see it, as [`get`] has it.
///
/// # Errors
/// If the database fails.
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

/// True if the caller may see the zone though it may be shared with nobody.
#[must_use]
pub fn is_own(zone: &Zone, scope: &Scope) -> bool {
    match scope {
        Scope::AllProjects => true,
        Scope::Project(owner) => zone.project_id == *owner,
    }
}

/// The zone, whoever owns it.
///
/// # Errors
/// If the database fails.
pub async fn get_any(tx: &mut dyn Tx, id: ZoneId) -> Result<Option<Zone>, StoreError> {
    let (sql, args) = get_query(id);
    tx.row(sql, args).await?.map(read).transpose()
}

/// The zones of these ids that are there, whoever owns them, in no particular order.
///
/// # Errors
/// If the database fails.
pub async fn get_all(tx: &mut dyn Tx, ids: &[ZoneId]) -> Result<Vec<Zone>, StoreError> {
    let (sql, args) = lock_all_query("", ids);
    tx.rows(sql, args).await?.into_iter().map(read).collect()
}

/// As [`get_all`], of those that nobody else holds; nobody else can change them until this transaction ends.
///
/// # Errors
/// If the database fails.
pub async fn lock_free(tx: &mut dyn Tx, ids: &[ZoneId]) -> Result<Vec<Zone>, StoreError> {
    let (sql, args) = lock_all_query(tx.dialect().for_update_if_free(), ids);
    tx.rows(sql, args).await?.into_iter().map(read).collect()
}

/// The query of [`get_any`]; its row is for [`read`].
pub(super) fn get_query(id: ZoneId) -> Asked {
    lock_query("", id)
}

/// The zone, whoever owns it; nobody else can change it until this transaction ends.
///
/// # Errors
/// If the database fails.
pub async fn lock(tx: &mut dyn Tx, id: ZoneId) -> Result<Option<Zone>, StoreError> {
    let (sql, args) = lock_query(tx.dialect().for_update(), id);
    tx.row(sql, args).await?.map(read).transpose()
}

/// The query of a zone with a way to take hold of it, or none; its row is for [`read`].
fn lock_query(lock: &str, id: ZoneId) -> (Cow<'static, str>, Vec<Value>) {
    let sql = format!("SELECT {COLUMNS} FROM {FROM} WHERE z.deleted = '0' AND z.id = $1{lock}");
    (sql.into(), args![id])
}

/// As [`lock_query`], for several zones, at least one.
pub(super) fn lock_all_query(lock: &str, ids: &[ZoneId]) -> Asked {
    let mut query = Query::new(&format!("SELECT {COLUMNS} FROM {FROM} WHERE z.deleted = '0' AND z.id IN "));
    query.bind_set(ids.iter().copied().map(Value::from).collect());
    query.push(lock);
    (query.sql.into(), query.args)
}

/// Writes everything of a zone that can change, with its next version and `now` as time of update. A zone whose every
/// change is published shows its default TTL in DNS from here on; if that is another than before, the journal cannot
/// tell all differences to earlier versions, so these are forgotten. Recovery is due from the first change on that has not
/// arrived: later ones do not put it off.
///
/// # Errors
/// [`NAME_TAKEN`] if it moves to a pool that has one of its name; [`StoreError::Retry`] if the row is not the version
/// that was read.
pub async fn update(tx: &mut dyn Tx, zone: &mut Zone, now: Timestamp) -> Result<(), StoreError> {
    let progress = &zone.progress;
    if !progress.is_unpublished() {
        mark_incomparable(tx, zone).await?;
    }
    let sql = format!(
        "UPDATE zones SET \
         feed_at = CASE WHEN serial <> $2 OR pool_id <> $3 OR (action <> 'DELETE' AND $4) THEN {NEXT_IN_FEED} \
         ELSE feed_at END, \
         published_ttl = CASE WHEN $5 THEN $6 ELSE published_ttl END, \
         attempts = CASE WHEN generation <> $7 THEN 0 ELSE attempts END, \
         next_attempt_at = CASE WHEN generation <> $7 AND (propagated_generation = generation OR next_attempt_at > $1) \
         THEN $1 ELSE next_attempt_at END, \
         serial = $2, pool_id = $3, ttl = $6, generation = $7, project_id = $8, email = $9, description = $10, \
         refresh = $11, retry = $12, expire = $13, minimum = $14, action = $15, status = $16, \
         published_generation = $17, propagated_generation = $18, failed_generation = $19, attributes = $20, \
         masters = $21, parent_id = $22, recordset_count = $23, record_count = $24, hard_delete = $25, \
         transferred_at = $26, published_at = $27, updated_at = $1, version = version + 1 \
         WHERE id = $28 AND version = $29 AND deleted = '0'"
    );
    let args = args![
        now,
        zone.serial,
        zone.pool_id,
        progress.is_deleting(),
        !progress.is_unpublished(),
        zone.ttl,
        progress.generation,
        zone.project_id.as_ref(),
        zone.email.as_str(),
        zone.description.as_deref(),
        zone.timers.refresh,
        zone.timers.retry,
        zone.timers.expire,
        zone.timers.minimum,
        progress.action.as_str(),
        progress.status.as_str(),
        progress.published,
        progress.propagated,
        progress.failed,
        json(&zone.attributes)?,
        json(&zone.masters)?,
        zone.parent_id,
        zone.recordset_count,
        zone.record_count,
        zone.hard_delete,
        zone.transferred_at,
        zone.published_at,
        zone.id,
        zone.version,
    ];
    if tx.run(sql, args).await? == 0 {
        return Err(tx.stale("zone"));
    }
    zone.version += 1;
    zone.updated_at = Some(now);
    Ok(())
}

/// Writes how far a zone has come and how many recordsets it has, as [`update`] would; for a zone whose row is held and of
/// which nothing else changed since it was read, nor anything that DNS shows. Nobody waits for it.
///
/// # Errors
/// If the database fails; [`StoreError::Retry`], at the latest from the commit, if the row is not the version that was read.
pub async fn advance(tx: &mut dyn Tx, zone: &mut Zone, now: Timestamp) -> Result<(), StoreError> {
    advance_all(tx, std::slice::from_mut(zone), now).await
}

/// As [`advance`], for several zones: those that have come equally far are written together.
///
/// # Errors
/// As [`advance`].
pub async fn advance_all(tx: &mut dyn Tx, zones: &mut [Zone], now: Timestamp) -> Result<(), StoreError> {
    let mut alike: Vec<(Vec<Value>, Vec<ZoneId>)> = Vec::new();
    for zone in zones.iter() {
        let progress = &zone.progress;
        let args = args![
            now,
            progress.generation,
            progress.action.as_str(),
            progress.status.as_str(),
            progress.propagated,
            progress.failed,
            zone.recordset_count,
            zone.record_count,
            zone.version,
        ];
        match alike.iter_mut().find(|(others, _)| *others == args) {
            Some((_, ids)) => ids.push(zone.id),
            None => alike.push((args, vec![zone.id])),
        }
    }
    for (args, ids) in alike {
        for some in pieces(&ids, ids.len()) {
            let mut query = Query { args: args.clone(), ..Query::default() };
            query.push(
                "UPDATE zones SET attempts = CASE WHEN generation <> $2 THEN 0 ELSE attempts END, \
                 next_attempt_at = CASE WHEN generation <> $2 AND (propagated_generation = generation OR next_attempt_at > $1) \
                 THEN $1 ELSE next_attempt_at END, \
                 generation = $2, action = $3, status = $4, propagated_generation = $5, failed_generation = $6, \
                 recordset_count = $7, record_count = $8, updated_at = $1, version = version + 1 \
                 WHERE version = $9 AND deleted = '0' AND id IN ",
            );
            query.bind_list(some.iter().copied());
            tx.soon_unless_any_stale(query.sql, query.args, some.len(), "zone").await?;
        }
    }
    for zone in zones {
        zone.version += 1;
        zone.updated_at = Some(now);
    }
    Ok(())
}

/// Writes a version that was just published, as [`update`] would; for a zone whose row is held and of which nothing else
/// changed since it was read. Nobody waits for it.
///
/// # Errors
/// As [`advance`].
pub async fn publish(tx: &mut dyn Tx, zone: &mut Zone, now: Timestamp) -> Result<(), StoreError> {
    mark_incomparable(tx, zone).await?;
    let sql = format!(
        "UPDATE zones SET feed_at = CASE WHEN serial <> $2 THEN {NEXT_IN_FEED} ELSE feed_at END, serial = $2, published_ttl = ttl, published_generation = $3, \
         published_at = $1, updated_at = $1, version = version + 1 WHERE id = $4 AND version = $5 AND deleted = '0'"
    );
    let args = args![now, zone.serial, zone.progress.published, zone.id, zone.version];
    tx.soon_unless_stale(sql, args, "zone").await?;
    zone.version += 1;
    zone.updated_at = Some(now);
    zone.published_at = Some(now);
    Ok(())
}

/// Marks earlier versions of a zone that shows another default TTL from now on: what changed since cannot be told in DNS.
async fn mark_incomparable(tx: &mut dyn Tx, zone: &Zone) -> Result<(), StoreError> {
    // The zone is looked at once, not for each of its versions.
    let sql = "UPDATE zone_versions SET generation = -2 - generation WHERE generation >= 0 AND generation < $2 \
               AND zone_id = (SELECT z.id FROM zones z WHERE z.id = $1 AND z.published_ttl <> $3)";
    tx.soon(sql, args![zone.id, zone.progress.generation, zone.ttl]).await
}

/// Marks a zone as gone, with the progress it has: invisible from here on, its name free, its shares, claims and refreshes ended,
/// its children those of its own parent. Its recordsets and journal stay until [`purge`].
///
/// # Errors
/// [`StoreError::Retry`] if the row is not the version that was read.
pub async fn mark_gone(tx: &mut dyn Tx, zone: &Zone, at: Timestamp) -> Result<(), StoreError> {
    let progress = &zone.progress;
    let sql = format!(
        "UPDATE zones SET feed_at = {NEXT_IN_FEED}, deleted = $2, deleted_at = $1, updated_at = $1, action = $3, \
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
    // A zone may have come into being below one that was being deleted already.
    let children =
        "UPDATE zones SET parent_id = $1, version = version + 1 WHERE parent_id = $2 AND deleted = '0'";
    tx.run(children, args![zone.parent_id, zone.id]).await?;
    tx.run("DELETE FROM shares WHERE zone_id = $1", args![zone.id]).await?;
    tx.run("DELETE FROM zone_claims WHERE zone_id = $1", args![zone.id]).await?;
    tx.run("DELETE FROM nameserver_states WHERE zone_id = $1", args![zone.id]).await?;
    tx.run("DELETE FROM zone_refreshes WHERE zone_id = $1", args![zone.id]).await?;
    Ok(())
}

/// How many zones a project has, those being deleted included; `most` if there are more.
///
/// # Errors
/// If the database fails.
pub async fn count_for_project(tx: &mut dyn Tx, project: &ProjectId, most: u32) -> Result<u64, StoreError> {
    let (sql, args) = count_query(project, most);
    tx.count(sql, args).await
}

/// The query of [`count_for_project`].
fn count_query(project: &ProjectId, most: u32) -> Asked {
    let sql = "SELECT count(*) AS n FROM \
               (SELECT 1 AS one FROM zones z WHERE z.deleted = '0' AND z.project_id = $1 LIMIT $2) AS counted";
    (sql.into(), args![project, most])
}

/// How many zones a pool has, those being deleted included.
///
/// # Errors
/// If the database fails.
pub async fn count_in_pool(tx: &mut dyn Tx, pool: PoolId) -> Result<u64, StoreError> {
    tx.count("SELECT count(*) AS n FROM zones z WHERE z.deleted = '0' AND z.pool_id = $1", args![pool]).await
}
