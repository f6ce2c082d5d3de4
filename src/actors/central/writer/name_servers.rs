//! Gives a name server the pool's addresses when a transaction has removed the ones that its zone had for it.
//!
//! Invariants:
//! - This follows the last write, so only the result counts, and no caller holds recordsets that it makes stale.
//! - The addresses join the transaction's last generation, so no published version lacks them.
//! - A transaction that removes no A, AAAA or ALIAS recordset, and empties none, costs no query.

use std::collections::HashSet;

use futures::future::BoxFuture;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::pool::Pool;
use ordain_domain::pool::ns_addresses::KINDS;
use ordain_domain::time::Timestamp;
use ordain_store::repo::pools;
use ordain_store::{StoreError, Tx};

use super::{ZoneWriter, ns_addresses};

/// Writes the missing addresses of each zone. The future is boxed to keep those of all write paths small.
pub(super) fn restore_addresses<'a>(
    tx: &'a mut dyn Tx,
    writers: &'a mut [ZoneWriter],
    now: Timestamp,
) -> BoxFuture<'a, Result<(), StoreError>> {
    Box::pin(async move {
        let mut last_pool: Option<Pool> = None;
        for writer in writers {
            let vacated = vacated_names(writer);
            if vacated.is_empty() {
                continue;
            }
            let pool_id = writer.zone.pool_id;
            if last_pool.as_ref().is_none_or(|pool| pool.id != pool_id) {
                last_pool = pools::get(tx, pool_id).await?;
            }
            let Some(pool) = &last_pool else { continue };
            writer.flush(tx).await?;
            let writes = ns_addresses::writes_at(tx, &writer.zone, pool, &vacated, now).await?;
            let mut change = writer.change(now);
            // The removal has started one.
            change.has_generation = true;
            change.write_all(tx, writes).await?;
        }
        Ok(())
    })
}

/// The keys of the names at which the transaction has removed all records of a type that gives addresses.
fn vacated_names(writer: &ZoneWriter) -> HashSet<String> {
    let entries = writer.journal.iter().map(|(line, _)| &line.entry);
    entries
        .filter(|entry| entry.after.is_none())
        .filter(|entry| KINDS.contains(&entry.kind) || entry.kind == RecordType::ALIAS)
        .map(|entry| entry.name.key())
        .collect()
}
