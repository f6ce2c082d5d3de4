//! Gives the zones of a backup the keys that they have got since, before the backup is put into use.
//!
//! Invariant: each zone is signed with those keys before this returns, so that mdns never serves it without them.

use ordain_domain::dns::serial::Serial;
use ordain_domain::dnssec::lifecycle::Wait;
use ordain_domain::ids::ZoneId;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::serial_check::Cause;
use ordain_runtime::clock::Clock;
use ordain_store::contents::StoredZone;
use ordain_store::repo::dnssec::{self, Signed, State};
use ordain_store::repo::{key_holds, serial_checks, zones};
use ordain_store::{Store, StoreError, Tx};

use super::signer::{Signer, Start};
use super::warnings;
use crate::actors::central::delegations;
use crate::actors::central::repair::{restore, serials};

/// Gives each zone its keys from `zones`, which were read from the database that is being replaced. Returns what owners
/// must correct in hosted parents, such as DS records that they wrote themselves. An error names the zone and the
/// cause.
pub(crate) async fn take_over_keys(
    store: &Store,
    clock: Clock,
    zones: &[(ZoneId, &StoredZone)],
) -> Result<Vec<String>, String> {
    let failed = |error: StoreError| format!("cannot take the DNSSEC keys over: {error}");
    restore::notice(store, clock.now()).await.map_err(failed)?;
    for (id, zone) in zones {
        store.transact(|tx| Box::pin(put_keys(tx, *id, zone, clock.now()))).await.map_err(failed)?;
    }
    // The DS records in a hosted parent must name the children's keys when the parent is signed.
    let mut found = Vec::new();
    for (id, _) in zones {
        found.extend(
            store.transact(|tx| Box::pin(update_parents(tx, *id, clock.now()))).await.map_err(failed)?,
        );
    }
    let signer = Signer::new(store.clone(), clock);
    for (id, zone) in zones {
        let is_signed = match signer.start(*id) {
            Start::Started(job) => job.await.unwrap_or(false),
            Start::Busy(_) => false,
        };
        if !is_signed {
            let state = store.read(|tx| Box::pin(dnssec::get(tx, *id))).await.map_err(failed)?;
            let cause =
                state.and_then(|state| state.error).unwrap_or_else(|| String::from("the database failed"));
            return Err(format!("cannot sign {} with the keys in use: {cause}", zone.name));
        }
    }
    Ok(found)
}

async fn put_keys(
    tx: &mut dyn Tx,
    id: ZoneId,
    current: &StoredZone,
    now: Timestamp,
) -> Result<(), StoreError> {
    let (Some((mut zone, check)), Some(state)) = (serial_checks::lock(tx, id).await?, &current.signing)
    else {
        return Ok(());
    };
    key_holds::remove(tx, id).await?;
    serials::apply(tx, &mut zone, check, Cause::LostCopy(Serial::new(current.serial)), now).await?;
    let mut lifecycle = state.lifecycle.clone();
    // A rollover that waits for a generation now waits for the current one. The generation that it named belongs to the
    // lost history, so it may never be reached, or have other contents.
    if let Wait::Servers { zone: awaited, .. } = lifecycle.wait {
        let awaited = zones::get_any(tx, awaited).await?.unwrap_or_else(|| zone.clone());
        lifecycle.begin(Wait::Servers { zone: awaited.id, generation: awaited.progress.generation }, now);
    }
    // Clearing the basis of the stored signatures makes the signer sign the whole zone again.
    let signed = state.signed.clone().map(|signed| Signed { basis: String::new(), ..signed });
    dnssec::put(tx, id, &State { signed, ..State::new(lifecycle) }, Some(now)).await?;
    dnssec::put_stored_secrets(tx, id, &current.secrets).await?;
    dnssec::add_event(tx, id, zone.progress.generation, "kept the keys that were in use before a restore")
        .await?;
    delegations::update_all(tx, &mut zone, true, now).await
}

async fn update_parents(tx: &mut dyn Tx, id: ZoneId, now: Timestamp) -> Result<Vec<String>, StoreError> {
    let Some(zone) = zones::get_any(tx, id).await? else { return Ok(Vec::new()) };
    delegations::update_parents(tx, &zone.name, now).await?;
    Ok(warnings::of_zone(tx, &zone)
        .await?
        .iter()
        .map(|warning| format!("{}: {warning}", zone.name))
        .collect())
}
