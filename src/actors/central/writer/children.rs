//! Says whether a zone delegates its hosted children, and gives a child the managed delegation when a transaction has
//! removed a user's.
//!
//! Invariants:
//! - The delegation joins the transaction's last generation, so no published version lacks it.
//! - A transaction that removes no user's NS recordset below the apex costs no query.

use std::collections::BTreeSet;

use futures::future::BoxFuture;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::{Zone, ZoneKind};
use ordain_store::repo::{delegations, dnssec};
use ordain_store::{StoreError, Tx};

use super::ZoneWriter;

/// Writes the missing delegations of each zone. The future is boxed to keep those of all write paths small.
pub(super) fn restore_delegations<'a>(
    tx: &'a mut dyn Tx,
    writers: &'a mut [ZoneWriter],
    now: Timestamp,
) -> BoxFuture<'a, Result<(), StoreError>> {
    Box::pin(async move {
        for writer in writers {
            let names = vacated_names(writer);
            if names.is_empty() || !needs_delegations(tx, &writer.zone).await? {
                continue;
            }
            writer.flush(tx).await?;
            let found = delegations::load(tx, &writer.zone, &names).await?;
            let mut stored = Vec::new();
            let mut wanted = Vec::new();
            for delegation in &found {
                stored.extend(delegation.stored().cloned());
                wanted.extend(delegation.wanted_after_removal(&writer.zone));
            }
            let mut change = writer.change(now);
            // The removal has started one.
            change.has_generation = true;
            change.reconcile(tx, stored, wanted).await?;
        }
        Ok(())
    })
}

/// The distinct names below the apex at which the transaction has removed a user's NS records.
fn vacated_names(writer: &ZoneWriter) -> Vec<Name> {
    let of_users = writer.journal.iter().filter(|(_, marks)| !marks.managed).map(|(line, _)| &line.entry);
    let removed = of_users.filter(|entry| entry.kind == RecordType::Ns && entry.after.is_none());
    let names: BTreeSet<&Name> = removed.map(|entry| &entry.name).collect();
    names.into_iter().filter(|name| **name != writer.zone.name).cloned().collect()
}

pub(crate) async fn needs_delegations(tx: &mut dyn Tx, zone: &Zone) -> Result<bool, StoreError> {
    Ok(is_signed(tx, zone).await? || has_outside_server(tx, zone).await?)
}

pub(crate) async fn has_outside_server(tx: &mut dyn Tx, zone: &Zone) -> Result<bool, StoreError> {
    Ok(is_live_primary(zone) && delegations::has_outside_server(tx, zone).await?)
}

pub(crate) fn is_live_primary(zone: &Zone) -> bool {
    zone.kind == ZoneKind::Primary && !zone.progress.is_deleting()
}

pub(crate) async fn is_signed(tx: &mut dyn Tx, zone: &Zone) -> Result<bool, StoreError> {
    let state = dnssec::get(tx, zone.id).await?;
    Ok(!zone.progress.is_deleting() && state.is_some_and(|state| !state.lifecycle.keys.is_empty()))
}
