//! Pools with their NS records, name servers, also-notifies and targets.
//!
//! Invariants:
//! - Unchanged parts keep their ids when a pool is rewritten. NS records are matched by host name, name servers and
//!   also-notifies by address, and targets by driver and NOTIFY address.
//! - A pool's version increases if and only if the pool changed.

use std::collections::HashMap;

use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::soa;
use ordain_domain::ids::{PoolId, TargetId};
use ordain_domain::page::{NamedSortKey, Page, PageRequest};
use ordain_domain::pool::{AlsoNotify, Nameserver, NsRecord, Pool, Target, ns_addresses, outside};
use ordain_domain::time::Timestamp;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::admin::secrets::{self, Options};
use crate::repo::list::{List, everything};
use crate::repo::zones::hold_pools;
use crate::repo::{BoundQuery, QueryResults, former_sources, pool_work};
use crate::row::Row;
use crate::sql::{Query, insert_many};
use crate::table::{self, Table, columns};
use crate::value::{args, json};

columns! {
    Pool in "pools" as "p", versioned "pool";
    fixed { version, created_at, updated_at }
    mutable { project_id, name, description, attributes }
    given {
        ns_records: Vec<NsRecord>,
        nameservers: Vec<Nameserver>,
        targets: Vec<Target>,
        also_notifies: Vec<AlsoNotify>,
    }
}

/// The unique constraint on the pool name.
pub const NAME_TAKEN: &str = "pools_name";

pub async fn get(tx: &mut dyn Tx, id: PoolId) -> Result<Option<Pool>, StoreError> {
    let mut results = tx.query_all(queries_for(Some(id))).await?.into_iter();
    Ok(read(tx, &mut results)?.pop())
}

pub async fn get_by_name(tx: &mut dyn Tx, name: &str) -> Result<Option<Pool>, StoreError> {
    let mut only = Query::new(" WHERE p.name = ");
    only.bind(name);
    Ok(load(tx, &only).await?.pop())
}

/// Lists all pools, oldest first.
pub async fn list(tx: &mut dyn Tx) -> Result<Vec<Pool>, StoreError> {
    load(tx, &Query::default()).await
}

/// Returns a page of pools. Fails with [`StoreError::MarkerNotFound`] for an unknown marker.
pub async fn find(
    tx: &mut dyn Tx,
    name: Option<&str>,
    page: &PageRequest<NamedSortKey>,
) -> Result<Page<Pool>, StoreError> {
    let dialect = tx.dialect();
    let name = name.map(str::to_ascii_lowercase);
    let found: Page<Pool> = List::named::<Pool>(page.sort_key, "p.name")
        .items(tx, everything(), page, |query| query.and_text(dialect, "lower(p.name)", name.as_deref()))
        .await?;
    let ids: Vec<PoolId> = found.items.iter().map(|pool| pool.id).collect();
    let mut items = Vec::new();
    if !ids.is_empty() {
        let mut only = Query::new(" WHERE p.id IN ");
        only.bind_list(ids.iter().copied());
        items = load(tx, &only).await?;
        items.sort_by_key(|pool| ids.iter().position(|id| *id == pool.id));
    }
    Ok(Page { items, total: found.total })
}

/// Returns the version of every pool, for cache validation.
pub async fn versions(tx: &mut dyn Tx) -> Result<Vec<(PoolId, u64)>, StoreError> {
    let rows = tx.rows("SELECT id, version FROM pools ORDER BY id", args![]).await?;
    rows.into_iter().map(|mut row| Ok((row.id("id")?, row.number("version")?))).collect()
}

/// What differs after any change of a pool, also if a deleted pool's id is reused or a backup is restored.
pub type Stamp = (PoolId, u64, Timestamp);

/// Returns the stamp of every pool, for cache validation.
pub async fn stamps(tx: &mut dyn Tx) -> Result<Vec<Stamp>, StoreError> {
    tx.expect_one();
    let sql = "SELECT id, version, COALESCE(updated_at, created_at) AS changed_at FROM pools ORDER BY id";
    let read = |mut row: Row| Ok((row.id("id")?, row.number("version")?, row.time("changed_at")?));
    tx.rows(sql, args![]).await?.into_iter().map(read).collect()
}

/// Returns the pools that have a zone. It works on the schema of every release.
pub async fn with_zones(tx: &mut dyn Tx) -> Result<Vec<PoolId>, StoreError> {
    let rows = tx.rows("SELECT DISTINCT pool_id FROM zones WHERE deleted = '0'", args![]).await?;
    rows.into_iter().map(|mut row| row.id("pool_id")).collect()
}

/// The keys of the NS names of all pools.
pub async fn ns_keys(tx: &mut dyn Tx) -> Result<Vec<String>, StoreError> {
    let rows = tx.rows("SELECT hostname FROM pool_ns_records", args![]).await?;
    rows.into_iter().map(|mut row| Ok(row.name("hostname")?.key())).collect()
}

/// Returns a pool's creation time and version, for cache validation. The version alone is not enough, because it
/// restarts if a deleted pool's id is reused.
pub async fn version(tx: &mut dyn Tx, id: PoolId) -> Result<Option<(Timestamp, u64)>, StoreError> {
    let row = tx.row("SELECT created_at, version FROM pools WHERE id = $1", args![id]).await?;
    row.map(|mut row| Ok((row.time("created_at")?, row.number("version")?))).transpose()
}

/// Creates or updates a pool and returns it with its version and the ids of its parts. Starts a rollout if the NS set
/// or the targets changed. Violates [`NAME_TAKEN`] if another pool has the name.
pub async fn put(tx: &mut dyn Tx, pool: &Pool, now: Timestamp) -> Result<Pool, StoreError> {
    let mut desired = pool.clone();
    let Some(old) = get(tx, pool.id).await? else {
        (desired.version, desired.created_at, desired.updated_at) = (1, now, None);
        table::insert(tx, &desired).await?;
        let options = sealed_options(tx, &desired).await?;
        write_parts(tx, &desired, options).await?;
        return Ok(in_order(desired));
    };
    adopt_ids(&mut desired, &old);
    (desired.version, desired.created_at, desired.updated_at) = (old.version, old.created_at, old.updated_at);
    let mut desired = in_order(desired);
    if desired == old {
        return Ok(old);
    }
    if ns_set_changed(&old, &desired) {
        // Block zone creation, so that the rollout cannot miss a new zone with the old NS set.
        hold_pools(tx).await?;
    }
    if targets_changed(&old, &desired) {
        former_sources::remember(tx, &old).await?;
    }
    table::update(tx, &mut desired, now).await?;
    let options = sealed_options(tx, &desired).await?;
    for part in ["pool_ns_records", "pool_nameservers", "pool_also_notifies", "pool_targets"] {
        tx.run(format!("DELETE FROM {part} WHERE pool_id = $1"), args![desired.id]).await?;
    }
    write_parts(tx, &desired, options).await?;
    match starts_rollout(&old, &desired) {
        true => pool_work::begin(tx, desired.id, desired.version, now).await?,
        false => pool_work::keep(tx, desired.id, desired.version).await?,
    }
    Ok(desired)
}

/// Increments a pool's version and has all its zones checked on the name servers, after its catalog zone changed.
pub async fn restart_rollout(tx: &mut dyn Tx, id: PoolId, now: Timestamp) -> Result<(), StoreError> {
    let sql = "UPDATE pools SET version = version + 1, updated_at = $1 WHERE id = $2 RETURNING version";
    match tx.row(sql, args![now, id]).await? {
        Some(mut row) => pool_work::begin(tx, id, row.number("version")?, now).await,
        None => Ok(()),
    }
}

/// Returns the ids of all pools, in order.
pub async fn ids(tx: &mut dyn Tx) -> Result<Vec<PoolId>, StoreError> {
    tx.rows("SELECT id FROM pools ORDER BY id", args![])
        .await?
        .into_iter()
        .map(|mut row| row.id("id"))
        .collect()
}

/// Returns the ids of the pools that may have an attribute whose key begins with `prefix`.
pub async fn with_attribute(tx: &mut dyn Tx, prefix: &str) -> Result<Vec<PoolId>, StoreError> {
    let rows = tx
        .rows("SELECT id FROM pools WHERE attributes LIKE $1 ORDER BY id", args![format!("%\"{prefix}%")])
        .await?;
    rows.into_iter().map(|mut row| row.id("id")).collect()
}

/// Returns the addresses in each pool's `also_notifies`. It reads no secret.
pub async fn also_notified(tx: &mut dyn Tx) -> Result<Vec<(PoolId, HostPort)>, StoreError> {
    let rows =
        tx.rows("SELECT pool_id, host, port FROM pool_also_notifies ORDER BY host, port", args![]).await?;
    rows.into_iter().map(|mut row| Ok((row.id("pool_id")?, address(&mut row)?))).collect()
}

/// Deletes a pool and its parts, and returns whether it existed. The caller must check that it has no zones.
pub async fn delete(tx: &mut dyn Tx, id: PoolId) -> Result<bool, StoreError> {
    Ok(tx.run("DELETE FROM pools WHERE id = $1", args![id]).await? > 0)
}

/// True if this change of a pool has all its zones propagated again.
pub fn starts_rollout(old: &Pool, new: &Pool) -> bool {
    ns_set_changed(old, new)
        || targets_changed(old, new)
        || outside::has_name_server(old) != outside::has_name_server(new)
}

/// True if the names in the NS set or their addresses differ.
fn ns_set_changed(old: &Pool, new: &Pool) -> bool {
    soa::ns_records(new) != soa::ns_records(old) || ns_addresses::listed(new) != ns_addresses::listed(old)
}

/// True if a target is new or has a different driver, masters or options, so that its zones may be out of date.
fn targets_changed(old: &Pool, new: &Pool) -> bool {
    let is_known = |target: &Target| {
        old.targets.iter().any(|known| {
            (&known.driver, &known.masters, &known.options)
                == (&target.driver, &target.masters, &target.options)
        })
    };
    !new.targets.iter().all(is_known)
}

/// Copies the ids of matching parts from `old` to `new`, using each id at most once.
fn adopt_ids(new: &mut Pool, old: &Pool) {
    fn adopt<T, I: Copy>(
        new: &mut [T],
        old: &[T],
        same: impl Fn(&T, &T) -> bool,
        id: impl Fn(&mut T) -> &mut I,
    ) where
        T: Clone,
    {
        let mut left = old.to_vec();
        for part in new {
            if let Some(at) = left.iter().position(|o| same(o, part)) {
                *id(part) = *id(&mut left.swap_remove(at));
            }
        }
    }
    adopt(&mut new.ns_records, &old.ns_records, |a, b| a.hostname == b.hostname, |r| &mut r.id);
    adopt(&mut new.nameservers, &old.nameservers, |a, b| a.at == b.at, |r| &mut r.id);
    adopt(&mut new.also_notifies, &old.also_notifies, |a, b| a.at == b.at, |r| &mut r.id);
    let same = |a: &Target, b: &Target| a.driver == b.driver && a.notify_at() == b.notify_at();
    adopt(&mut new.targets, &old.targets, same, |r| &mut r.id);
}

/// Sorts a pool's parts into their canonical order.
pub fn in_order(mut pool: Pool) -> Pool {
    pool.ns_records.sort_by_key(|r| (r.priority, r.hostname.key()));
    pool.nameservers.sort_by(|a, b| a.at.cmp(&b.at));
    pool.also_notifies.sort_by(|a, b| a.at.cmp(&b.at));
    pool
}

/// The options of each target as they are to be stored. Call it while the old targets exist: their secrets may be the
/// only sign that the database is encrypted.
async fn sealed_options(tx: &mut dyn Tx, pool: &Pool) -> Result<Vec<Options>, StoreError> {
    let mut stored: HashMap<TargetId, Options> = HashMap::new();
    for mut row in tx.rows("SELECT id, options FROM pool_targets WHERE pool_id = $1", args![pool.id]).await? {
        stored.insert(row.id("id")?, row.json("options")?);
    }
    let mut sealed = Vec::new();
    for target in &pool.targets {
        sealed.push(secrets::sealed(tx, target.id, &target.options, stored.get(&target.id)).await?);
    }
    Ok(sealed)
}

/// `options` are the pool's [`sealed_options`].
async fn write_parts(tx: &mut dyn Tx, pool: &Pool, options: Vec<Options>) -> Result<(), StoreError> {
    let id = pool.id;
    let ns = pool.ns_records.iter().map(|r| args![r.id, id, r.hostname.as_str(), r.priority]);
    let mut all = insert_many("INSERT INTO pool_ns_records (id, pool_id, hostname, priority) VALUES", ns);
    let servers =
        pool.nameservers.iter().map(|r| args![r.id, id, r.at.host.as_str(), r.at.port, r.tsigkey_id]);
    let insert = "INSERT INTO pool_nameservers (id, pool_id, host, port, tsigkey_id) VALUES";
    all.extend(insert_many(insert, servers));
    let also = pool.also_notifies.iter().map(|r| args![r.id, id, r.at.host.as_str(), r.at.port]);
    all.extend(insert_many("INSERT INTO pool_also_notifies (id, pool_id, host, port) VALUES", also));
    let mut targets = Vec::new();
    for (index, (r, options)) in pool.targets.iter().zip(options).enumerate() {
        let (masters, options) = (json(&r.masters)?, json(&options)?);
        let description = r.description.as_deref();
        targets.push(args![r.id, id, index, r.driver.as_str(), description, masters, options, r.tsigkey_id]);
    }
    let insert = "INSERT INTO pool_targets (id, pool_id, place, driver, description, masters, options, \
                  tsigkey_id) VALUES";
    all.extend(insert_many(insert, targets));
    for statement in all {
        tx.run(statement.sql, statement.args).await?;
    }
    Ok(())
}

/// Loads the pools that match a condition on `pools p`, in one round trip.
async fn load(tx: &mut dyn Tx, only: &Query) -> Result<Vec<Pool>, StoreError> {
    let mut results = tx.query_all(queries(only)).await?.into_iter();
    read(tx, &mut results)
}

/// Builds the queries for one pool, or for all if `only` is `None`.
pub(in crate::repo) fn queries_for(only: Option<PoolId>) -> Vec<BoundQuery> {
    let mut query = Query::default();
    if let Some(id) = only {
        query = Query::new(" WHERE p.id = ");
        query.bind(id);
    }
    queries(&query)
}

fn queries(only: &Query) -> Vec<BoundQuery> {
    let pools = format!("SELECT {} FROM pools p{} ORDER BY p.created_at, p.id", Pool::COLUMNS, only.sql);
    let parts = |table: &str, columns: &str, order: &str| {
        format!(
            "SELECT c.pool_id, c.id, {columns} FROM {table} c JOIN pools p ON p.id = c.pool_id{} ORDER BY {order}",
            only.sql
        )
    };
    let target = "c.driver, c.description, c.masters, c.options, c.tsigkey_id";
    let queries = [
        pools,
        parts("pool_ns_records", "c.hostname, c.priority", "c.priority, c.hostname"),
        parts("pool_nameservers", "c.host, c.port, c.tsigkey_id", "c.host, c.port"),
        parts("pool_also_notifies", "c.host, c.port", "c.host, c.port"),
        parts("pool_targets", target, "c.place"),
    ];
    queries.into_iter().map(|sql| (sql.into(), only.args.clone())).collect()
}

/// Decodes the results of [`queries_for`].
pub fn read(tx: &dyn Tx, results: &mut QueryResults) -> Result<Vec<Pool>, StoreError> {
    let mut next = || results.next().unwrap_or_default();
    let mut pools = next().into_iter().map(table::read).collect::<Result<Vec<Pool>, _>>()?;
    for mut row in next() {
        if let Some(pool) = owner(&mut pools, &mut row)? {
            let (id, hostname) = (row.id("id")?, row.name("hostname")?);
            pool.ns_records.push(NsRecord { id, hostname, priority: row.number("priority")? });
        }
    }
    for mut row in next() {
        if let Some(pool) = owner(&mut pools, &mut row)? {
            let (id, at) = (row.id("id")?, address(&mut row)?);
            pool.nameservers.push(Nameserver { id, at, tsigkey_id: row.id_opt("tsigkey_id")? });
        }
    }
    for mut row in next() {
        if let Some(pool) = owner(&mut pools, &mut row)? {
            let id = row.id("id")?;
            pool.also_notifies.push(AlsoNotify { id, at: address(&mut row)? });
        }
    }
    for mut row in next() {
        if let Some(pool) = owner(&mut pools, &mut row)? {
            let id: TargetId = row.id("id")?;
            pool.targets.push(Target {
                id,
                driver: row.text("driver")?,
                description: row.text_opt("description")?,
                masters: row.json("masters")?,
                options: secrets::readable(tx.vault(), id, row.json("options")?),
                tsigkey_id: row.id_opt("tsigkey_id")?,
            });
        }
    }
    Ok(pools.into_iter().map(in_order).collect())
}

fn owner<'p>(pools: &'p mut [Pool], row: &mut Row) -> Result<Option<&'p mut Pool>, StoreError> {
    let id: PoolId = row.id("pool_id")?;
    Ok(pools.iter_mut().find(|p| p.id == id))
}

fn address(row: &mut Row) -> Result<HostPort, StoreError> {
    Ok(HostPort::new(row.text("host")?, row.number("port")?))
}
