//! Cleanup of `tombstones`, where triggers record the sort keys of deleted rows for pagination.

use std::time::Duration;

use ordain_domain::time::Timestamp;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::value::args;

/// How long a deleted item remains a valid marker.
pub const RETENTION: Duration = Duration::from_secs(24 * 3600);
/// Maximum rows per statement.
const BATCH_SIZE: u32 = 100_000;

/// Dates new tombstones, and deletes those older than [`RETENTION`].
pub async fn trim(tx: &mut dyn Tx, now: Timestamp) -> Result<(), StoreError> {
    let date = "UPDATE tombstones SET deleted_at = $1 WHERE id IN \
                (SELECT t.id FROM tombstones t WHERE t.deleted_at IS NULL LIMIT $2)";
    tx.run(date, args![now, BATCH_SIZE]).await?;
    let delete =
        "DELETE FROM tombstones WHERE id IN (SELECT t.id FROM tombstones t WHERE t.deleted_at < $1 LIMIT $2)";
    tx.run(delete, args![now.minus(RETENTION), BATCH_SIZE]).await.map(drop)
}
