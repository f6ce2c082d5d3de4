//! DNSSEC: the owner's commands, the producer's steps, and signing.
//!
//! Central signs a zone when it publishes it, and stores the signatures, so every mdns serves the same octets for a
//! serial. The table `dnssec_owners` has one row for each name, keyed in canonical order, so a change reads only its
//! names, their ancestors and their predecessors in the chain. `store::repo::published` appends these rows and their
//! journal to the zone's recordsets, and mdns treats them like any others.
//!
//! Keys follow the state machine in `domain::dnssec::lifecycle`. The producer has a worker fetch the zones that are
//! due, compare the name servers' answers with what central expects, and pass the findings to central.
//!
//! The whole zone is signed again if one change affects at least 5000 names and a quarter of the zone. With NSEC3, a
//! name counts once for each label below the apex. Likewise if a signature has less than a day left, or is dated more
//! than half an hour ahead, which repairs what a wrong clock has signed. A new SOA `minimum` needs it too, because
//! NSEC and NSEC3 records have the TTL of negative answers.
//!
//! Invariants:
//! - Every change to the keys in use is a new generation of the zone, so a generation fixes what is signed and how.
//! - A signed zone is published only by [`signer::Signer`], together with its signatures.
//! - Private keys never leave central.

mod checks;
pub(super) mod handlers;
mod job;
mod parent;
pub(super) mod parent_check;
pub(super) mod restored_keys;
pub(super) mod signer;
mod status;
mod steps;
pub(super) mod undelete;
mod warnings;

use ordain_domain::dnssec::canonical::fits_nsec3;
use ordain_domain::dnssec::key::SigningError;
use ordain_domain::dnssec::lifecycle::{Event, Lifecycle, Moment, Policy};
use ordain_domain::dnssec::served::pool_refusal;
use ordain_domain::dnssec::start::Start;
use ordain_domain::dnssec::{Denial, POOL_ATTRIBUTE};
use ordain_domain::ids::ZoneId;
use ordain_domain::pool::Pool;
use ordain_domain::service::guards::clock::Trust;
use ordain_domain::service::guards::fitness::Activity;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::history::Author;
use ordain_domain::zone::{Zone, ZoneKind};
use ordain_runtime::clock::Clock;
use ordain_store::repo::dnssec::{self, State, sources};
use ordain_store::repo::zones;
use ordain_store::{Store, StoreError, Tx};

use super::delegations;
use super::error::CentralError;
use super::writer::record_author;
use crate::transport::Fault;

impl From<SigningError> for CentralError {
    fn from(error: SigningError) -> Self {
        Fault::internal("signing_failed", error.to_string()).into()
    }
}

/// Fails while this central may not sign. Steps are timed by its clock, so it may not take those either.
fn expect_permission(store: &Store, clock: Clock) -> Result<(), StoreError> {
    // The clock may have jumped since the last probe.
    if store.allows(Activity::Signing) && !matches!(store.clock_trust(clock), Trust::Doubtful(_)) {
        return Ok(());
    }
    Err(StoreError::Unavailable {
        reason: String::from("this central may not sign; its health check says why"),
    })
}

/// The circumstances of a step that the zone's next generation publishes.
fn moment(zone: &Zone, policy: Policy, now: Timestamp) -> Moment {
    Moment { now, zone: zone.id, generation: zone.progress.generation.next(), policy }
}

/// Starts a generation for a step, with an entry in the zone's history. The zone must be locked.
async fn begin_version(
    tx: &mut dyn Tx,
    zone: &mut Zone,
    event: Event,
    author: &Author,
    now: Timestamp,
) -> Result<(), CentralError> {
    let Some(event) = event else { return Ok(()) };
    zone.progress = zone.progress.changed();
    zones::advance(tx, zone, now).await?;
    record_author(tx, zone, now, author).await?;
    tracing::info!(zone = %zone.name, event, "DNSSEC step");
    Ok(dnssec::add_event(tx, zone.id, zone.progress.generation, event).await?)
}

pub(super) fn conflict(message: impl Into<String>) -> Fault {
    Fault::conflict("dnssec_conflict", message.into())
}

/// Refuses a pool that cannot serve signed zones.
pub(super) fn check_pool(pool: &Pool) -> Result<(), Fault> {
    pool_refusal(pool).map_or(Ok(()), |reason| Err(conflict(reason)))
}

/// Refuses a pool that cannot serve the zone's signatures, if it has any.
pub(super) async fn check_pool_for(tx: &mut dyn Tx, zone: ZoneId, pool: &Pool) -> Result<(), CentralError> {
    let has_keys = dnssec::get(tx, zone).await?.is_some_and(|state| !state.lifecycle.keys.is_empty());
    if has_keys {
        check_pool(pool)?;
    }
    Ok(())
}

/// Refuses to start signing a zone that has a hosted child without NS records.
pub(super) async fn expect_delegated_children(tx: &mut dyn Tx, zone: ZoneId) -> Result<(), CentralError> {
    let Some(child) = sources::undelegated(tx, zone).await?.into_iter().next() else { return Ok(()) };
    let problem = format!(
        "Signing would make the child zone {child} fail validation; add an NS recordset for it to this zone first"
    );
    Err(conflict(problem).into())
}

/// How a new zone is signed, if its pool asks for that.
pub(super) fn pool_default(zone: &Zone, pool: &Pool) -> Option<Start> {
    let denial = Denial::from_text(pool.attributes.get(POOL_ATTRIBUTE)?)?;
    let denial = if fits_nsec3(&zone.name) { denial } else { Denial::Nsec };
    (zone.kind == ZoneKind::Primary && check_pool(pool).is_ok()).then(|| Start::with(denial))
}

/// Gives keys to a new zone, whose newest generation is unpublished and will be signed with them.
pub(super) async fn start_new_zone(
    tx: &mut dyn Tx,
    zone: &Zone,
    start: Start,
    event: &str,
    now: Timestamp,
) -> Result<(), StoreError> {
    // The first step uses no setting.
    let at = Moment { now, zone: zone.id, generation: zone.progress.generation, policy: Policy::default() };
    let lifecycle = Lifecycle::start(start, &at);
    let lifecycle = lifecycle.map_err(|error| StoreError::Unavailable { reason: error.to_string() })?;
    dnssec::put(tx, zone.id, &State::new(lifecycle), Some(now)).await?;
    dnssec::add_event(tx, zone.id, at.generation, event).await?;
    delegations::update_all(tx, &mut zone.clone(), true, now).await
}
