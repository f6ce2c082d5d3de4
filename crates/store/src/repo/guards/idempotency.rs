//! Stored replies of requests that must run at most once.
//!
//! Invariants: a reply is written in the transaction that does the work, so it exists if and only if the work was
//! committed. At most one transaction commits per key.

use ordain_domain::time::Timestamp;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::value::args;

/// The unique constraint on the idempotency key.
pub const KEY_TAKEN: &str = "inbox_once_key";

/// Stores the reply for this transaction's work. Returns false if the key was already used, in which case the
/// transaction must not be committed.
pub async fn settle(tx: &mut dyn Tx, key: &str, reply: &str, now: Timestamp) -> Result<bool, StoreError> {
    let sql = "INSERT INTO inbox (once_key, reply, claimed_at) VALUES ($1, $2, $3) \
               ON CONFLICT (once_key) DO NOTHING";
    Ok(tx.run(sql, args![key, reply, now]).await? > 0)
}

/// Like [`settle`] for several key and reply pairs, with a deferred insert. If any key was already used, the
/// transaction fails with [`KEY_TAKEN`].
pub async fn keep(tx: &mut dyn Tx, outcomes: &[(String, String)], now: Timestamp) -> Result<(), StoreError> {
    let rows = outcomes.iter().map(|(key, reply)| args![key.as_str(), reply.as_str(), now]).collect();
    tx.insert_later("INSERT INTO inbox (once_key, reply, claimed_at) VALUES".into(), rows).await
}

/// Empties the reply of `key`, with a deferred statement. The key stays used.
pub async fn drop_reply(tx: &mut dyn Tx, key: &str) -> Result<(), StoreError> {
    tx.defer("UPDATE inbox SET reply = '' WHERE once_key = $1", args![key]).await
}

/// Records a key without a reply. Returns true only for the first transaction that uses it.
pub async fn claim(tx: &mut dyn Tx, key: &str, now: Timestamp) -> Result<bool, StoreError> {
    settle(tx, key, "", now).await
}

/// Returns the reply stored under a key, or `None` if the key is unused or has expired.
pub async fn reply(tx: &mut dyn Tx, key: &str) -> Result<Option<String>, StoreError> {
    let row = tx.row("SELECT reply FROM inbox WHERE once_key = $1", args![key]).await?;
    row.map(|mut row| row.text("reply")).transpose()
}

/// Deletes up to `limit` replies older than `before`, oldest first. Returns their number.
pub async fn forget(tx: &mut dyn Tx, before: Timestamp, limit: u32) -> Result<u64, StoreError> {
    let sql = "DELETE FROM inbox WHERE once_key IN \
               (SELECT once_key FROM inbox WHERE claimed_at < $1 ORDER BY claimed_at LIMIT $2)";
    tx.run(sql, args![before, limit]).await
}
