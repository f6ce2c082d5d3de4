//! What changing and deleting a zone does to the database.
//!
//! Invariants: functions of one transaction each, to be run again when it has to be; a change and its generation are
//! written together; the zone row is locked before it is changed.

use std::time::Duration;

use crate::domain::auth::identity::CallerFlags;
use crate::domain::dns::record_type::RecordType;
use crate::domain::service::shard::Shard;
use crate::domain::service::shard_lease::ShardLease;
use crate::domain::time::Timestamp;
use crate::domain::zone::delta::JournalEntry;
use crate::domain::zone::history::Author;
use crate::domain::zone::{Zone, ZoneChanges};
use crate::store::Tx;
use crate::store::repo::ownership::shares;
use crate::store::repo::{fences, idempotency, journal, zones};

use crate::actors::central::api::zones::{PurgeZones, TrimJournals};
use crate::actors::central::error::CentralError;
use crate::actors::central::refusals;

/// Recordsets and journal lines of zones that are gone, removed at a time.
const PIECE: u64 = 5000;

/// Changes a zone's own fields; what DNS shows of them changes with the next publish.
pub(crate) async fn update(
    tx: &mut dyn Tx,
    zone: Zone,
    changes: &ZoneChanges,
    now: Timestamp,
) -> Result<Zone, CentralError> {
    let ZoneChanges { email, ttl, description, attributes, masters } = changes.clone();
    let mut zone = Zone {
        email: email.unwrap_or(zone.email),
        ttl: ttl.unwrap_or(zone.ttl),
        description: description.unwrap_or(zone.description),
        attributes: attributes.unwrap_or(zone.attributes),
        masters: masters.unwrap_or(zone.masters),
        progress: zone.progress.changed(),
        ..zone
    };
    zones::update(tx, &mut zone, now).await?;
    Ok(zone)
}

/// Tells the journal whose change this is. What DNS shows of it is written there with the next publish, of which nobody is the author.
pub(crate) async fn sign(
    tx: &mut dyn Tx,
    zone: &Zone,
    now: Timestamp,
    author: &Author,
) -> Result<(), CentralError> {
    let nothing = JournalEntry {
        generation: zone.progress.generation,
        name: zone.name.clone(),
        kind: RecordType::Other(0),
        before: None,
        after: None,
    };
    Ok(journal::append_by(tx, zone.id, &[nothing], now, author).await?)
}

/// Refuses to let go a zone that is shared or has others below it; its shares go with it if that was asked for.
pub(crate) async fn may_go(tx: &mut dyn Tx, zone: &Zone, flags: CallerFlags) -> Result<(), CentralError> {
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

/// Marks a zone for deletion; the row goes when the name servers confirmed.
pub(crate) async fn delete(
    tx: &mut dyn Tx,
    zone: Zone,
    flags: CallerFlags,
    now: Timestamp,
) -> Result<Zone, CentralError> {
    may_go(tx, &zone, flags).await?;
    let mut zone = Zone {
        shared: zone.shared && !flags.delete_shares,
        progress: zone.progress.deleting(),
        hard_delete: zone.hard_delete || flags.hard_delete,
        ..zone
    };
    zones::update(tx, &mut zone, now).await?;
    Ok(zone)
}

/// Removes some of what belongs to the zones that [`purge`] would remove next. True if there may be more: a large zone would
/// otherwise keep everybody else waiting.
pub(crate) async fn empty(tx: &mut dyn Tx, now: Timestamp, m: &PurgeZones) -> Result<bool, CentralError> {
    let ranges: Vec<_> = m.leases.iter().map(ShardLease::range).collect();
    let before = now.minus(Duration::from_secs(m.older_than));
    let gone = zones::purgeable(tx, before, &ranges, m.limit).await?;
    fences::claim_shards(tx, &m.leases, gone.iter().map(|zone| Shard::of(*zone)).collect()).await?;
    let mut left = PIECE;
    for zone in gone {
        left = left.saturating_sub(zones::empty(tx, zone, left).await?);
        if left == 0 {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Removes rows of zones that are gone for long enough, under the tokens of the shards they are in. Answers how many; an
/// overtaken producer's tokens are refused by the database, and then nothing is removed, as when the tick was run before.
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

/// Forgets journal lines of changes published long enough ago, or before `horizon`. Answers of how many zones.
pub(crate) async fn trim_journals(
    tx: &mut dyn Tx,
    now: Timestamp,
    m: &TrimJournals,
    horizon: Option<Timestamp>,
) -> Result<u64, CentralError> {
    fences::claim(tx, "journal", m.token).await?;
    if !idempotency::claim(tx, m.tick.as_str(), now).await? {
        return Ok(0);
    }
    let aged = now.minus(Duration::from_secs(m.older_than));
    let before = horizon.map_or(aged, |horizon| horizon.max(aged));
    let zones = journal::trimmable(tx, before, m.limit).await?;
    for (zone, upto) in &zones {
        journal::trim(tx, *zone, *upto).await?;
    }
    Ok(zones.len() as u64)
}
