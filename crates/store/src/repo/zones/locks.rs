//! Advisory locks for conditions that no row lock covers, such as a name staying unused or a count staying correct.
//!
//! ```text
//! create NAME in PROJECT   pools shared, PROJECT exclusive (if it has a quota), ancestors shared, NAME exclusive
//! delete NAME              NAME exclusive
//! delete a pool            pools exclusive
//! name a TSIG key          TSIG key names exclusive
//! create a token           the tokens of its project exclusive
//! record a secrets key     secrets keys exclusive, at any point: it is rare, and a deadlock is retried
//! ```
//!
//! Creating a zone is therefore serialized with creating or deleting its ancestors and descendants, and with counting
//! the project's zones. Everything else runs concurrently. Any of these functions can fail with a lock timeout.
//!
//! Invariants:
//! - Take these locks before any row lock and before reading what they protect. They last until the transaction ends.
//! - The lock order is always pools, project, then names from the root down, which prevents deadlocks.

use std::collections::BTreeMap;
use std::time::Duration;

use ordain_domain::dns::name::Name;
use ordain_domain::ids::ProjectId;

use crate::driver::{Dialect, Tx};
use crate::error::StoreError;
use crate::repo::BoundQuery;
use crate::sql::Query;
use crate::value::args;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LockMode {
    Shared,
    Exclusive,
}

/// Takes the locks for creating a zone. Pass the project as `counted` if its zone quota is checked.
pub async fn hold_for_create(
    tx: &mut dyn Tx,
    counted: Option<&ProjectId>,
    name: &Name,
) -> Result<(), StoreError> {
    acquire(tx, &for_create(counted, &[name])).await
}

/// Builds the query for [`hold_for_create`] with several names, none of which may be below another.
pub(super) fn create_query(
    dialect: Dialect,
    counted: Option<&ProjectId>,
    names: &[&Name],
) -> Option<BoundQuery> {
    query(dialect, &for_create(counted, names))
}

/// Lists the locks for creating zones, in lock order.
fn for_create(counted: Option<&ProjectId>, names: &[&Name]) -> Vec<(i64, LockMode)> {
    let mut locks = vec![(pools(), LockMode::Shared)];
    locks.extend(counted.map(|project| (key("project", project.as_str()), LockMode::Exclusive)));
    let lock_order = |name: &Name| (name.label_count(), name.key());
    let above =
        names.iter().flat_map(|name| name.ancestors()).map(|name| (lock_order(&name), LockMode::Shared));
    let named = names.iter().map(|name| (lock_order(name), LockMode::Exclusive));
    let ordered: BTreeMap<_, _> = above.chain(named).collect();
    locks.extend(ordered.into_iter().map(|((_, name), mode)| (key("name", &name), mode)));
    locks
}

/// Takes the lock for deleting a zone, which blocks the creation of zones below it.
pub async fn hold_for_delete(tx: &mut dyn Tx, name: &Name) -> Result<(), StoreError> {
    acquire(tx, &[(key("name", &name.key()), LockMode::Exclusive)]).await
}

/// Blocks zone creation in all pools, for example while a pool is deleted.
pub async fn hold_pools(tx: &mut dyn Tx) -> Result<(), StoreError> {
    acquire(tx, &[(pools(), LockMode::Exclusive)]).await
}

/// Serializes the naming of TSIG keys, and the copying of update keys.
pub async fn hold_key_names(tx: &mut dyn Tx) -> Result<(), StoreError> {
    acquire(tx, &[(key("tsig keys", ""), LockMode::Exclusive)]).await
}

/// Serializes the changes to the check values of `[secrets] keys`.
pub(crate) async fn lock_secret_keys(tx: &mut dyn Tx) -> Result<(), StoreError> {
    acquire(tx, &[(key("secrets keys", ""), LockMode::Exclusive)]).await
}

/// Serializes the counting of a project's tokens.
pub async fn lock_tokens(tx: &mut dyn Tx, project: &ProjectId) -> Result<(), StoreError> {
    acquire(tx, &[(key("tokens", project.as_str()), LockMode::Exclusive)]).await
}

async fn acquire(tx: &mut dyn Tx, locks: &[(i64, LockMode)]) -> Result<(), StoreError> {
    match query(tx.dialect(), locks) {
        Some((sql, args)) => tx.rows(sql, args).await.map(drop),
        None => Ok(()),
    }
}

fn query(dialect: Dialect, locks: &[(i64, LockMode)]) -> Option<BoundQuery> {
    let (shared, exclusive) = dialect.advisory_locks()?;
    let mut query = Query::new("SELECT ");
    for (at, (key, mode)) in locks.iter().enumerate() {
        query.push(if at == 0 { "" } else { ", " });
        query.push(if *mode == LockMode::Shared { shared } else { exclusive }).push("(").bind(*key);
        query.push(&format!(")::text AS held{at}"));
    }
    Some((query.sql.into(), query.args))
}

fn pools() -> i64 {
    key("pools", "")
}

/// Derives a lock key with FNV-1a. A collision only causes unnecessary waiting.
fn key(kind: &str, id: &str) -> i64 {
    let bytes = kind.bytes().chain(*b"/").chain(id.bytes());
    let hash = bytes.fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3)
    });
    i64::from_be_bytes(hash.to_be_bytes())
}

/// Makes the rest of the transaction fail as unavailable if it waits longer for a lock. SQLite has no such waits.
pub async fn limit_lock_waits(tx: &mut dyn Tx, limit: Duration) -> Result<(), StoreError> {
    if tx.dialect() == Dialect::Postgres {
        // Zero would mean no limit.
        let millis = limit.as_millis().max(1).to_string();
        tx.rows("SELECT set_config('lock_timeout', $1, true)", args![millis.as_str()]).await?;
        tx.give_way_after(None);
    }
    Ok(())
}
