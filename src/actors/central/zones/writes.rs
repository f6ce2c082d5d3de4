//! Database writes for updating, deleting and purging zones.
//!
//! Invariants: each function runs within one transaction and is safe to retry. The zone row is locked first, and a
//! change commits with its generation.

use std::time::Duration;

use ordain_domain::auth::identity::CallerFlags;
use ordain_domain::dnssec::lowered_ttl;
use ordain_domain::service::periodic::shard::Shard;
use ordain_domain::service::periodic::shard_lease::ShardLease;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::activity::ChangeKind;
use ordain_domain::zone::history::Author;
use ordain_domain::zone::{Zone, ZoneChanges};
use ordain_store::Tx;
use ordain_store::repo::ownership::shares;
use ordain_store::repo::zones::lowered_ttls;
use ordain_store::repo::{activity, fences, idempotency, zones};

use crate::actors::central::api::zones::PurgeZones;
use crate::actors::central::error::CentralError;
use crate::actors::central::refusals;
use crate::actors::central::writer::ns_addresses;

/// Recordsets and journal entries deleted per purge transaction.
const PURGE_BATCH: u64 = 5000;

/// Updates a zone's own fields. DNS reflects them after the next publish.
pub(crate) async fn update(
    tx: &mut dyn Tx,
    zone: Zone,
    changes: &ZoneChanges,
    now: Timestamp,
) -> Result<Zone, CentralError> {
    let ZoneChanges { email, ttl, description, attributes, masters } = changes.clone();
    let lowered = ttl.and_then(|ttl| lowered_ttl::of_default(zone.ttl, ttl));
    let mut zone = Zone {
        email: email.unwrap_or(zone.email),
        ttl: ttl.unwrap_or(zone.ttl),
        description: description.unwrap_or(zone.description),
        attributes: attributes.unwrap_or(zone.attributes),
        masters: masters.unwrap_or(zone.masters),
        progress: zone.progress.changed(),
        ..zone
    };
    lowered_ttls::remember(tx, &zone, lowered).await?;
    zones::update(tx, &mut zone, now).await?;
    Ok(zone)
}

/// Rejects deleting a zone that has subzones or shares. With `delete_shares`, removes the shares instead.
pub(crate) async fn check_deletable(
    tx: &mut dyn Tx,
    zone: &Zone,
    flags: CallerFlags,
) -> Result<(), CentralError> {
    if flags.delete_shares {
        shares::delete_all(tx, zone.id).await?;
    } else if shares::has_any(tx, zone.id).await? {
        return Err(refusals::zone_is_shared().into());
    }
    if zones::children_count(tx, zone.id).await? > 0 {
        return Err(refusals::zone_has_sub_zone().into());
    }
    Ok(())
}

/// Rejects deleting the zone in which resolvers find the name servers of other zones.
pub(super) async fn check_not_needed(tx: &mut dyn Tx, zone: &Zone) -> Result<(), CentralError> {
    if let Some((name, _)) = ns_addresses::needed_names(tx, zone).await?.first() {
        return Err(refusals::bad_request(&format!(
            "The zone has the address of the name server {name}, without which resolvers would lose all other zones. \
             Take that name out of the pool first or, if the domain is not delegated here, have its delegation checked, \
             which needs [delegation] resolvers"
        ))
        .into());
    }
    Ok(())
}

/// Journals who deletes a zone, unless its deletion has begun already.
pub(super) async fn mark_deletion(
    tx: &mut dyn Tx,
    zone: &Zone,
    now: Timestamp,
    author: &Author,
) -> Result<(), CentralError> {
    if !zone.progress.is_deleting() {
        let deleting = Zone { progress: zone.progress.deleting(), ..zone.clone() };
        activity::mark(tx, &deleting, ChangeKind::Deleted, now, author).await?;
    }
    Ok(())
}

/// Marks a zone for deletion, which completes once the name servers confirm it.
pub(crate) async fn delete(
    tx: &mut dyn Tx,
    zone: Zone,
    flags: CallerFlags,
    now: Timestamp,
) -> Result<Zone, CentralError> {
    check_deletable(tx, &zone, flags).await?;
    let mut zone = Zone {
        shared: zone.shared && !flags.delete_shares,
        progress: zone.progress.deleting(),
        hard_delete: zone.hard_delete || flags.hard_delete,
        ..zone
    };
    zones::update(tx, &mut zone, now).await?;
    Ok(zone)
}

/// Deletes one batch of rows of the zones that [`purge`] will remove next, so that a large zone does not block other
/// writers. Returns true if more may remain.
pub(crate) async fn purge_contents(
    tx: &mut dyn Tx,
    now: Timestamp,
    m: &PurgeZones,
) -> Result<bool, CentralError> {
    let ranges: Vec<_> = m.leases.iter().map(ShardLease::range).collect();
    let before = now.minus(Duration::from_secs(m.older_than));
    let gone = zones::purgeable(tx, before, &ranges, m.limit).await?;
    fences::claim_shards(tx, &m.leases, gone.iter().map(|zone| Shard::of(*zone)).collect()).await?;
    let mut left = PURGE_BATCH;
    for zone in gone {
        left = left.saturating_sub(zones::empty(tx, zone, left).await?);
        if left == 0 {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Purges expired deleted zones and returns the count. Removes nothing if a token is stale or the tick already ran.
pub(crate) async fn purge(tx: &mut dyn Tx, now: Timestamp, m: &PurgeZones) -> Result<u64, CentralError> {
    let ranges: Vec<_> = m.leases.iter().map(ShardLease::range).collect();
    let before = now.minus(Duration::from_secs(m.older_than));
    let gone = zones::purgeable(tx, before, &ranges, m.limit).await?;
    if gone.is_empty() {
        return Ok(0);
    }
    fences::claim_shards(tx, &m.leases, gone.iter().map(|zone| Shard::of(*zone)).collect()).await?;
    if !idempotency::claim(tx, m.tick.as_str(), now).await? {
        return Ok(0);
    }
    for zone in &gone {
        zones::purge(tx, *zone).await?;
    }
    Ok(gone.len() as u64)
}
