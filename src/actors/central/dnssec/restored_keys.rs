//! Gives the zones of an older database the keys that the ledger has for them.
//!
//! Invariant: [`sign_all`] finds its work in the database, so it also finishes what an interrupted run has begun.

use ordain_domain::dnssec::lifecycle::{Lifecycle, Wait};
use ordain_domain::ids::ZoneId;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::Zone;
use ordain_domain::zone::serial_check::Cause;
use ordain_runtime::clock::Clock;
use ordain_store::repo::dnssec::{self, Signed, State};
use ordain_store::repo::ledger::states::Signing;
use ordain_store::repo::{key_holds, serial_checks, zones};
use ordain_store::{Store, StoreError, Tx};

use super::signer::{Signer, Start};
use super::warnings;
use crate::actors::central::delegations;
use crate::actors::central::repair::serials;

const EVENT: &str = "kept the keys that were in use before a restore";
const MAX_CONCURRENT_ZONES: usize = 8;

/// Gives a locked zone, which may be deleted, the keys and the step of `signing`. Returns false if it had them.
pub(crate) async fn put_keys(
    tx: &mut dyn Tx,
    id: ZoneId,
    signing: &Signing,
    now: Timestamp,
) -> Result<bool, StoreError> {
    let old = dnssec::get(tx, id).await?;
    let mut lifecycle = match (&signing.state, &old) {
        (Some(new), Some(old)) if new.lifecycle == old.lifecycle => {
            // They may be encrypted with a newer key.
            dnssec::put_stored_secrets(tx, id, &signing.secrets).await?;
            return Ok(false);
        }
        (Some(new), _) => new.lifecycle.clone(),
        (None, Some(old)) if !old.lifecycle.keys.is_empty() => without_keys(old.lifecycle.clone(), now),
        (None, _) => return Ok(false),
    };
    let live = serial_checks::lock(tx, id).await?.filter(|(zone, _)| !zone.progress.is_deleting());
    let Some((mut zone, check)) = live else {
        dnssec::put(tx, id, &State::new(lifecycle), None).await?;
        dnssec::put_stored_secrets(tx, id, &signing.secrets).await?;
        return Ok(true);
    };
    key_holds::remove(tx, id).await?;
    serials::apply(tx, &mut zone, check, Cause::LostCopy(signing.serial), now).await?;
    // A rollover that waits for a generation now waits for the current one. The generation that it named belongs to the
    // lost history, so it may never be reached, or have other contents.
    if let Wait::Servers { zone: awaited, .. } = lifecycle.wait {
        let awaited =
            if awaited == signing.zone { Some(zone.clone()) } else { zones::get_any(tx, awaited).await? };
        let wait = |zone: Zone| Wait::Servers { zone: zone.id, generation: zone.progress.generation };
        lifecycle.begin(awaited.map_or(Wait::Parent, wait), now);
    }
    // The greatest TTL times the steps. Clearing the basis makes the signer sign the whole zone again.
    let known = [old.and_then(|old| old.signed), signing.state.as_ref().and_then(|new| new.signed.clone())];
    let signed = known.into_iter().flatten().max_by_key(|signed| signed.greatest_ttl);
    let signed = signed.map(|signed| Signed { basis: String::new(), ..signed });
    let is_signed = !lifecycle.keys.is_empty();
    dnssec::put(tx, id, &State { signed, ..State::new(lifecycle) }, Some(now)).await?;
    dnssec::put_stored_secrets(tx, id, &signing.secrets).await?;
    dnssec::add_event(tx, id, zone.progress.generation, EVENT).await?;
    delegations::update_all(tx, &mut zone, is_signed, now).await?;
    Ok(true)
}

/// The state in which the signer removes the signatures, and then the state itself.
fn without_keys(mut lifecycle: Lifecycle, now: Timestamp) -> Lifecycle {
    lifecycle.enabled = false;
    lifecycle.keys.clear();
    lifecycle.extra.clear();
    lifecycle.begin(Wait::Nothing, now);
    lifecycle
}

/// Signs the zones that [`put_keys`] has changed, and their parents, so that mdns serves no broken chain. Returns the zones
/// that failed, and what owners must correct in hosted parents, such as DS records that they wrote themselves.
pub(crate) async fn sign_all(store: &Store, clock: Clock) -> Result<Vec<String>, StoreError> {
    let changed = store.read(|tx| Box::pin(dnssec::with_unpublished_event(tx, EVENT))).await?;
    let mut problems = Vec::new();
    // The DS records in a hosted parent must name the children's keys when the parent is signed.
    for (id, name) in &changed {
        match store.transact(|tx| Box::pin(update_parents(tx, *id, clock.now()))).await {
            Ok(warnings) => problems.extend(warnings),
            Err(error) if error.may_pass() => return Err(error),
            Err(error) => problems.push(format!("cannot update the DS records of {name}: {error}")),
        }
    }
    let changed = store.read(|tx| Box::pin(dnssec::with_unpublished_event(tx, EVENT))).await?;
    let signer = Signer::new(store.clone(), clock);
    for batch in changed.chunks(MAX_CONCURRENT_ZONES) {
        let mut jobs = Vec::new();
        for (id, name) in batch {
            jobs.push((*id, name, signer.start(*id)));
        }
        for (id, name, start) in jobs {
            let is_signed = match start {
                Start::Started(job) => job.await.unwrap_or(false),
                Start::Busy(_) => false,
            };
            if !is_signed {
                let state = store.read(|tx| Box::pin(dnssec::get(tx, id))).await?;
                let cause = state.and_then(|state| state.error);
                let cause = cause.unwrap_or_else(|| String::from("the log has the cause"));
                problems.push(format!("cannot sign {name} with its newest keys: {cause}"));
            }
        }
    }
    Ok(problems)
}

/// Marks the signed parents that change, so that any host signs them next. Returns the zone's warnings.
async fn update_parents(tx: &mut dyn Tx, id: ZoneId, now: Timestamp) -> Result<Vec<String>, StoreError> {
    let Some(zone) = zones::get_any(tx, id).await? else { return Ok(Vec::new()) };
    for id in delegations::update_parents(tx, &zone.name, now).await? {
        if let Some((mut parent, check)) = serial_checks::lock(tx, id).await?
            && !check.is_held
            && dnssec::get(tx, id).await?.is_some()
        {
            let serial = parent.serial;
            serials::apply(tx, &mut parent, check, Cause::LostCopy(serial), now).await?;
            dnssec::add_event(tx, id, parent.progress.generation, EVENT).await?;
        }
    }
    let warnings = warnings::of_zone(tx, &zone).await?;
    Ok(warnings.iter().map(|warning| format!("{}: {warning}", zone.name)).collect())
}
