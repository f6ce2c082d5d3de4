//! The DNSSEC state of zones, with their private keys.
//!
//! Invariants: a zone's state changes only under the lock of its row in `zones`. A private key is stored exactly while
//! its zone's state lists it.

pub mod owners;
pub mod sources;

use std::collections::HashMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use ordain_domain::dns::name::Name;
use ordain_domain::dnssec::key::Secret;
use ordain_domain::dnssec::lifecycle::Lifecycle;
use ordain_domain::dnssec::schedule::{CLOCK_TOLERANCE, URGENT};
use ordain_domain::dnssec::served::Obstacle;
use ordain_domain::ids::{ProjectId, ZoneId};
use ordain_domain::service::periodic::shard::Shard;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::generation::Generation;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::admin::secrets::seal;
use super::admin::stored_secrets::Kind;
use super::shards;
use crate::driver::Tx;
use crate::error::StoreError;
use crate::row::Row;
use crate::sql::Query;
use crate::value::{Value, args, json};

/// A zone with signatures from the future is due at once, unless it is due within this time anyway.
const SOON: Duration = Duration::from_secs(300);

/// A zone that is signed, or is being switched on or off.
///
/// The ledger's triggers compare the JSON that precedes `signed`, so `lifecycle` must stay the only field before it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    pub lifecycle: Lifecycle,
    /// `None` until a signed version is published.
    pub signed: Option<Signed>,
    /// Why the last attempt to sign failed.
    pub error: Option<String>,
    /// What the last check of the name servers found.
    #[serde(default)]
    pub obstacle: Option<Obstacle>,
    /// Why the parent has kept a step from removing keys, with the revision of the wait that followed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parent_objection: Option<(u64, String)>,
    /// The revision of the wait after a forced confirmation. The parent is not asked at its end.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub forced_wait: Option<u64>,
}

impl State {
    pub const fn new(lifecycle: Lifecycle) -> Self {
        Self {
            lifecycle,
            signed: None,
            error: None,
            obstacle: None,
            parent_objection: None,
            forced_wait: None,
        }
    }

    /// Why the parent holds up the present step.
    pub fn objection(&self) -> Option<&str> {
        let (revision, reason) = self.parent_objection.as_ref()?;
        (*revision == self.lifecycle.revision).then_some(reason.as_str())
    }

    /// A name server on which the zone, whose name is `apex`, fails validation.
    pub fn fault(&self, apex: &Name) -> Option<&Obstacle> {
        self.obstacle.as_ref().filter(|obstacle| obstacle.discrepancy.is_fault() && obstacle.zone == *apex)
    }
}

/// Facts about the published signatures.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Signed {
    /// What all signatures depend on. If it changes, the whole zone is signed again.
    pub basis: String,
    /// The greatest TTL of any version since the zone was switched on, in seconds.
    pub greatest_ttl: u32,
    /// No signature expires earlier.
    pub expires_at: Timestamp,
    pub renew_at: Timestamp,
    /// About when the newest signature was made. Release 0.2.0 did not record it.
    #[serde(default)]
    pub signed_at: Option<Timestamp>,
}

impl Signed {
    /// True if a signature was made under a clock that was ahead.
    pub fn is_premature(&self, now: Timestamp) -> bool {
        self.signed_at > Some(now.plus(CLOCK_TOLERANCE))
    }

    /// When the zone must be signed again.
    pub fn next_renewal(&self, now: Timestamp) -> Timestamp {
        if self.is_premature(now) { now } else { self.renew_at }
    }

    /// True if all signatures must be replaced at once.
    pub fn is_urgent(&self, now: Timestamp) -> bool {
        self.is_premature(now) || self.expires_at <= now.plus(URGENT)
    }
}

pub async fn get(tx: &mut dyn Tx, zone: ZoneId) -> Result<Option<State>, StoreError> {
    let row = tx.row("SELECT state FROM dnssec_zones WHERE zone_id = $1", args![zone]).await?;
    row.map(|mut row| row.json("state")).transpose()
}

/// The state of the project's last deleted zone of this name, if that was signed and is not purged.
pub async fn of_last_deleted(
    tx: &mut dyn Tx,
    project: &ProjectId,
    name: &Name,
) -> Result<Option<State>, StoreError> {
    let sql = "SELECT state FROM dnssec_zones WHERE zone_id = (SELECT id FROM zones WHERE name_key = $1 \
               AND project_id = $2 AND deleted <> '0' AND deleted_at IS NOT NULL ORDER BY deleted_at DESC LIMIT 1)";
    tx.row(sql, args![name.key(), project]).await?.map(|mut row| row.json("state")).transpose()
}

/// The states of those of these zones that have one.
pub async fn get_all(tx: &mut dyn Tx, zones: &[ZoneId]) -> Result<Vec<(ZoneId, State)>, StoreError> {
    let mut query = Query::new("SELECT zone_id, state FROM dnssec_zones WHERE zone_id IN ");
    query.bind_set(zones.iter().copied().map(Value::from).collect());
    states(tx, query).await
}

/// The keys of all zones that are not deleted.
pub async fn of_live_zones(tx: &mut dyn Tx) -> Result<Vec<(Name, Lifecycle)>, StoreError> {
    let sql = "SELECT z.name, d.state FROM dnssec_zones d JOIN zones z ON z.id = d.zone_id \
               WHERE z.deleted = '0' AND z.action <> 'DELETE'";
    let read = |mut row: Row| Ok((row.name("name")?, row.json::<State>("state")?.lifecycle));
    tx.rows(sql, args![]).await?.into_iter().map(read).collect()
}

async fn states(tx: &mut dyn Tx, query: Query) -> Result<Vec<(ZoneId, State)>, StoreError> {
    let read = |mut row: Row| Ok((row.id("zone_id")?, row.json("state")?));
    tx.rows(query.sql, query.args).await?.into_iter().map(read).collect()
}

/// Saves a zone's state, and when a producer should look at it next.
pub async fn put(
    tx: &mut dyn Tx,
    zone: ZoneId,
    state: &State,
    due: Option<Timestamp>,
) -> Result<(), StoreError> {
    let sql = "INSERT INTO dnssec_zones (zone_id, shard, state, due_at, expires_at, signed_at) \
               VALUES ($1, $2, $3, $4, $5, $6) ON CONFLICT (zone_id) DO UPDATE SET state = excluded.state, \
               due_at = excluded.due_at, expires_at = excluded.expires_at, signed_at = excluded.signed_at";
    let expires_at = state.signed.as_ref().map(|signed| signed.expires_at);
    let signed_at = state.signed.as_ref().and_then(|signed| signed.signed_at);
    tx.defer(sql, args![zone, Shard::of(zone), json(state)?, due, expires_at, signed_at]).await?;
    for (id, Secret(secret)) in &state.lifecycle.new_secrets {
        let sealed = seal(tx, &Kind::DnssecKey.context(id), secret, None).await?;
        let sql = "INSERT INTO dnssec_keys (id, zone_id, secret) VALUES ($1, $2, $3)";
        tx.defer(sql, args![*id, zone, sealed]).await?;
    }
    let mut retired = Query::new("DELETE FROM dnssec_keys WHERE zone_id = ");
    let kept = state.lifecycle.keys.iter().map(|(key, _)| key.id).chain([Uuid::nil()]);
    retired.bind(zone).push(" AND id NOT IN ").bind_list(kept);
    tx.defer(retired.sql, retired.args).await
}

/// Writes private keys as another database with the same `[secrets] keys` has stored them.
pub async fn put_stored_secrets(
    tx: &mut dyn Tx,
    zone: ZoneId,
    secrets: &[(Uuid, Secret)],
) -> Result<(), StoreError> {
    let sql = "INSERT INTO dnssec_keys (id, zone_id, secret) VALUES ($1, $2, $3) \
               ON CONFLICT (id) DO UPDATE SET secret = excluded.secret";
    for (id, Secret(secret)) in secrets {
        tx.defer(sql, args![*id, zone, secret.as_str()]).await?;
    }
    Ok(())
}

/// Deletes a zone's state and keys.
pub async fn delete(tx: &mut dyn Tx, zone: ZoneId) -> Result<(), StoreError> {
    tx.defer("DELETE FROM dnssec_zones WHERE zone_id = $1", args![zone]).await
}

/// The private keys of a zone, without those that cannot be decrypted.
pub async fn secrets(tx: &mut dyn Tx, zone: ZoneId) -> Result<HashMap<Uuid, Secret>, StoreError> {
    let mut found = HashMap::new();
    for mut row in tx.rows("SELECT id, secret FROM dnssec_keys WHERE zone_id = $1", args![zone]).await? {
        let id = row.id("id")?;
        match tx.vault().open(&Kind::DnssecKey.context(id), &row.text("secret")?) {
            Ok(secret) => drop(found.insert(id, Secret(secret))),
            Err(error) => tracing::error!(zone_id = %zone, %error, "failed to decrypt a DNSSEC key"),
        }
    }
    Ok(found)
}

/// Up to `limit` zones in these shards that are due at `now`. Those with signatures from the future come first, and
/// then the longest overdue.
pub async fn due(
    tx: &mut dyn Tx,
    ranges: &[RangeInclusive<Shard>],
    now: Timestamp,
    limit: u32,
) -> Result<Vec<(ZoneId, State)>, StoreError> {
    let mut premature = Query::new("SELECT zone_id, state FROM dnssec_zones WHERE signed_at > ");
    premature.bind(now.plus(CLOCK_TOLERANCE)).push(" AND due_at > ").bind(now.plus(SOON));
    shards::and_in(&mut premature, "shard", ranges);
    premature.push(" ORDER BY signed_at LIMIT ").bind(limit);
    let mut found = states(tx, premature).await?;
    let left = limit.saturating_sub(u32::try_from(found.len()).unwrap_or(u32::MAX));

    let mut query = Query::new("SELECT zone_id, state FROM dnssec_zones WHERE due_at <= ");
    query.bind(now);
    shards::and_in(&mut query, "shard", ranges);
    query.push(" ORDER BY due_at LIMIT ").bind(left);
    found.extend(states(tx, query).await?);
    Ok(found)
}

/// Makes the checks of the next minutes due now, for a test that skips time. Returns the number of zones.
pub async fn end_backoffs(tx: &mut dyn Tx, now: Timestamp) -> Result<u64, StoreError> {
    tx.run("UPDATE dnssec_zones SET due_at = $1 WHERE due_at <= $2", args![now, now.plus(SOON)]).await
}

/// The generation that publishes the zone's last step, unless the history no longer has it.
pub async fn last_event(tx: &mut dyn Tx, zone: ZoneId) -> Result<Option<Generation>, StoreError> {
    let sql = "SELECT generation FROM dnssec_events WHERE zone_id = $1 ORDER BY generation DESC LIMIT 1";
    tx.row(sql, args![zone]).await?.map(|mut row| row.generation("generation")).transpose()
}

/// The live zones in which this step awaits its publication.
pub async fn with_unpublished_event(tx: &mut dyn Tx, event: &str) -> Result<Vec<(ZoneId, Name)>, StoreError> {
    let sql = "SELECT z.id, z.name FROM zones z WHERE z.deleted = '0' AND z.status <> 'ACTIVE' AND EXISTS \
               (SELECT 1 FROM dnssec_events e WHERE e.zone_id = z.id AND e.generation > z.published_generation \
               AND e.event = $1) ORDER BY z.id";
    let rows = tx.rows(sql, args![event]).await?;
    rows.into_iter().map(|mut row| Ok((row.id("id")?, row.name("name")?))).collect()
}

/// Records the step that a generation publishes.
pub async fn add_event(
    tx: &mut dyn Tx,
    zone: ZoneId,
    generation: Generation,
    event: &str,
) -> Result<(), StoreError> {
    let sql = "INSERT INTO dnssec_events (zone_id, generation, event) VALUES ($1, $2, $3)";
    tx.defer(sql, args![zone, generation, event]).await
}

pub async fn events(
    tx: &mut dyn Tx,
    zone: ZoneId,
    generations: RangeInclusive<Generation>,
) -> Result<Vec<(Generation, String)>, StoreError> {
    let sql =
        "SELECT generation, event FROM dnssec_events WHERE zone_id = $1 AND generation BETWEEN $2 AND $3";
    let rows = tx.rows(sql, args![zone, *generations.start(), *generations.end()]).await?;
    rows.into_iter().map(|mut row| Ok((row.generation("generation")?, row.text("event")?))).collect()
}
