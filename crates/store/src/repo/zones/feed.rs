//! The end of the change feed, from which a name server that has just started follows it.

use crate::driver::Tx;
use crate::error::StoreError;

/// The greatest position in the feed, or 0 if it is empty.
pub async fn feed_end(tx: &mut dyn Tx) -> Result<i64, StoreError> {
    let row = tx.row("SELECT COALESCE(MAX(feed_at), 0) AS feed_end FROM zones", Vec::new()).await?;
    row.map_or(Ok(0), |mut row| row.int("feed_end"))
}
