//! Holding what a decision depends on although no row stands for it: that a name stays free, that a count stays right.
//!
//! ```text
//! create NAME in PROJECT   pools shared, PROJECT alone if its zones are counted, every name above shared, NAME alone
//! delete NAME              NAME alone
//! delete a pool            pools alone
//! name a TSIG key          names of TSIG keys alone
//! ```
//!
//! So a zone and one above or below it are never created, or one created and the other deleted, at the same time, and no
//! project's zones are counted while one of them is being created; everything else goes on side by side.
//!
//! Invariants: to be called before anything that it covers is read, and before anything is locked; held until the
//! transaction ends; taken in one order everywhere (pools, project, names from the root down), so nobody waits in a circle.

use std::collections::BTreeMap;

use crate::domain::dns::name::Name;
use crate::domain::ids::ProjectId;
use crate::store::driver::{Dialect, Tx};
use crate::store::error::StoreError;
use crate::store::repo::Asked;
use crate::store::sql::Query;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum With {
    Others,
    Nobody,
}

/// Before a zone is admitted: the zones of its project, if they are counted, its name, and whether the zones above it stand,
/// stay as they are.
///
/// # Errors
/// If the database fails, or others hold on for too long.
pub async fn hold_for_create(
    tx: &mut dyn Tx,
    counted: Option<&ProjectId>,
    name: &Name,
) -> Result<(), StoreError> {
    hold(tx, &for_create(counted, &[name])).await
}

/// What [`hold_for_create`] asks, for names of which none lies below another.
pub(super) fn create_query(dialect: Dialect, counted: Option<&ProjectId>, names: &[&Name]) -> Option<Asked> {
    query(dialect, &for_create(counted, names))
}

/// In an order that is the same for everybody, so that nobody waits for who waits for him.
fn for_create(counted: Option<&ProjectId>, names: &[&Name]) -> Vec<(i64, With)> {
    let mut holds = vec![(pools(), With::Others)];
    holds.extend(counted.map(|project| (key("project", project.as_str()), With::Nobody)));
    let place = |name: &Name| (name.label_count(), name.key());
    let above = names.iter().flat_map(|name| name.ancestors()).map(|name| (place(&name), With::Others));
    let named = names.iter().map(|name| (place(name), With::Nobody));
    let ordered: BTreeMap<_, _> = above.chain(named).collect();
    holds.extend(ordered.into_iter().map(|((_, name), with)| (key("name", &name), with)));
    holds
}

/// Before a zone is deleted: no zone comes into being below it.
///
/// # Errors
/// As [`hold_for_create`].
pub async fn hold_for_delete(tx: &mut dyn Tx, name: &Name) -> Result<(), StoreError> {
    hold(tx, &[(key("name", &name.key()), With::Nobody)]).await
}

/// Before a pool is deleted: no zone comes into being in any.
///
/// # Errors
/// As [`hold_for_create`].
pub async fn hold_pools(tx: &mut dyn Tx) -> Result<(), StoreError> {
    hold(tx, &[(pools(), With::Nobody)]).await
}

/// Before a TSIG key gets a name: no other one does.
///
/// # Errors
/// As [`hold_for_create`].
pub async fn hold_key_names(tx: &mut dyn Tx) -> Result<(), StoreError> {
    hold(tx, &[(key("tsig keys", ""), With::Nobody)]).await
}

async fn hold(tx: &mut dyn Tx, holds: &[(i64, With)]) -> Result<(), StoreError> {
    match query(tx.dialect(), holds) {
        Some((sql, args)) => tx.rows(sql, args).await.map(drop),
        None => Ok(()),
    }
}

fn query(dialect: Dialect, holds: &[(i64, With)]) -> Option<Asked> {
    let (shared, alone) = dialect.advisory_locks()?;
    let mut query = Query::new("SELECT ");
    for (at, (key, with)) in holds.iter().enumerate() {
        query.push(if at == 0 { "" } else { ", " });
        query.push(if *with == With::Others { shared } else { alone }).push("(").bind(*key);
        query.push(&format!(")::text AS held{at}"));
    }
    Some((query.sql.into(), query.args))
}

fn pools() -> i64 {
    key("pools", "")
}

/// The number that stands for a thing (FNV-1a). Two things of one number wait for each other, nothing worse.
fn key(kind: &str, thing: &str) -> i64 {
    let bytes = kind.bytes().chain(*b"/").chain(thing.bytes());
    let hash = bytes.fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3)
    });
    i64::from_be_bytes(hash.to_be_bytes())
}
