//! Fencing checks inside transactions: a process that has lost its lease cannot write, regardless of its clock.
//!
//! Invariants: the token stored for a resource never decreases. Neither do the per-shard watermarks in the same table.

use std::collections::BTreeSet;

use ordain_domain::service::periodic::shard::Shard;
use ordain_domain::service::periodic::shard_lease::ShardLease;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::sql::insert_many;
use crate::value::args;

/// Stores token `$2` for resource `$1`. Changes no row if a greater token is stored.
pub(crate) const CLAIM: &str = "INSERT INTO fences (resource, token) VALUES ($1, $2) \
    ON CONFLICT (resource) DO UPDATE SET token = excluded.token WHERE fences.token <= excluded.token";

/// Records `token` for the resource. Call this in the transaction whose writes it guards.
///
/// # Errors
/// [`StoreError::Fenced`] if a greater token has been used. The transaction is then rollback-only.
pub async fn claim(tx: &mut dyn Tx, resource: &str, token: u64) -> Result<(), StoreError> {
    if tx.run(CLAIM, args![resource, token]).await? == 0 {
        let error = StoreError::Fenced { resource: resource.to_owned() };
        tx.doom(error.clone());
        return Err(error);
    }
    Ok(())
}

/// The [`advance`] purpose that stores, per shard, the end of the last period with `exists` notifications sent.
pub const EXISTS: &str = "exists";

/// Returns the greatest fencing token ever used.
pub async fn greatest(tx: &mut dyn Tx) -> Result<u64, StoreError> {
    let sql = "SELECT COALESCE(MAX(token), 0) AS n FROM fences WHERE resource NOT LIKE $1";
    tx.count(sql, args![format!("{EXISTS}/%")]).await
}

/// Calls [`claim`] for each shard with the token of its lease, or with 0 if no lease covers it. Shards are claimed in
/// ascending order to avoid deadlocks.
pub async fn claim_shards(
    tx: &mut dyn Tx,
    leases: &[ShardLease],
    shards: BTreeSet<Shard>,
) -> Result<(), StoreError> {
    for shard in shards {
        let token = leases.iter().find(|lease| lease.covers(shard)).map_or(0, |lease| lease.token);
        claim(tx, &format!("shard/{shard}"), token).await?;
    }
    Ok(())
}

/// Raises each shard's watermark for `purpose` to `number`. Returns the shards whose watermark was lower or unset.
pub async fn advance(
    tx: &mut dyn Tx,
    purpose: &str,
    shards: BTreeSet<Shard>,
    number: i64,
) -> Result<BTreeSet<Shard>, StoreError> {
    let resource = |shard: &Shard| format!("{purpose}/{shard}");
    let rows = shards.iter().map(|shard| args![resource(shard), number]);
    let mut advanced = BTreeSet::new();
    for mut statement in insert_many("INSERT INTO fences (resource, token) VALUES", rows) {
        statement.push(
            " ON CONFLICT (resource) DO UPDATE SET token = excluded.token \
             WHERE fences.token < excluded.token RETURNING resource",
        );
        for mut row in tx.rows(statement.sql, statement.args).await? {
            advanced.insert(row.text("resource")?);
        }
    }
    Ok(shards.into_iter().filter(|shard| advanced.contains(&resource(shard))).collect())
}
