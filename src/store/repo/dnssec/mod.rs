//! The DNSSEC state of zones, with their private keys.
//!
//! Invariants: a zone's state changes only under the lock of its row in `zones`. A private key is stored exactly while
//! its zone's state lists it.

pub(crate) mod owners;
pub(crate) mod sources;

use std::collections::HashMap;
use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::admin::secrets::dnssec_key_context;
use super::shards;
use crate::domain::dnssec::key::Secret;
use crate::domain::dnssec::lifecycle::Lifecycle;
use crate::domain::ids::ZoneId;
use crate::domain::service::shard::Shard;
use crate::domain::time::Timestamp;
use crate::domain::zone::generation::Generation;
use crate::store::driver::Tx;
use crate::store::error::StoreError;
use crate::store::row::Row;
use crate::store::sql::Query;
use crate::store::value::{args, json};

/// A zone that is signed, or is being switched on or off.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct State {
    pub(crate) lifecycle: Lifecycle,
    /// `None` until a signed version is published.
    pub(crate) signed: Option<Signed>,
    /// Why the last attempt to sign failed.
    pub(crate) error: Option<String>,
}

/// Facts about the published signatures.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Signed {
    /// What all signatures depend on. If it changes, the whole zone is signed again.
    pub(crate) basis: String,
    /// The greatest TTL of any version since the zone was switched on, in seconds.
    pub(crate) greatest_ttl: u32,
    /// No signature expires earlier.
    pub(crate) expires_at: Timestamp,
    pub(crate) renew_at: Timestamp,
}

pub(crate) async fn get(tx: &mut dyn Tx, zone: ZoneId) -> Result<Option<State>, StoreError> {
    let row = tx.row("SELECT state FROM dnssec_zones WHERE zone_id = $1", args![zone]).await?;
    row.map(|mut row| row.json("state")).transpose()
}

/// Saves a zone's state, and when a producer should look at it next.
pub(crate) async fn put(
    tx: &mut dyn Tx,
    zone: ZoneId,
    state: &State,
    due: Option<Timestamp>,
) -> Result<(), StoreError> {
    let sql = "INSERT INTO dnssec_zones (zone_id, shard, state, due_at, expires_at) VALUES ($1, $2, $3, $4, $5) \
               ON CONFLICT (zone_id) DO UPDATE SET state = excluded.state, due_at = excluded.due_at, \
               expires_at = excluded.expires_at";
    let expires_at = state.signed.as_ref().map(|signed| signed.expires_at);
    tx.defer(sql, args![zone, Shard::of(zone), json(state)?, due, expires_at]).await?;
    for (id, Secret(secret)) in &state.lifecycle.new_secrets {
        let sealed = tx.vault().seal(&dnssec_key_context(*id), secret)?;
        let sql = "INSERT INTO dnssec_keys (id, zone_id, secret) VALUES ($1, $2, $3)";
        tx.defer(sql, args![*id, zone, sealed]).await?;
    }
    let mut retired = Query::new("DELETE FROM dnssec_keys WHERE zone_id = ");
    let kept = state.lifecycle.keys.iter().map(|(key, _)| key.id).chain([Uuid::nil()]);
    retired.bind(zone).push(" AND id NOT IN ").bind_list(kept);
    tx.defer(retired.sql, retired.args).await
}

/// Deletes a zone's state and keys.
pub(crate) async fn delete(tx: &mut dyn Tx, zone: ZoneId) -> Result<(), StoreError> {
    tx.defer("DELETE FROM dnssec_zones WHERE zone_id = $1", args![zone]).await
}

/// The private keys of a zone, without those that cannot be decrypted.
pub(crate) async fn secrets(tx: &mut dyn Tx, zone: ZoneId) -> Result<HashMap<Uuid, Secret>, StoreError> {
    let mut found = HashMap::new();
    for mut row in tx.rows("SELECT id, secret FROM dnssec_keys WHERE zone_id = $1", args![zone]).await? {
        let id = row.id("id")?;
        match tx.vault().open(&dnssec_key_context(id), &row.text("secret")?) {
            Ok(secret) => drop(found.insert(id, Secret(secret))),
            Err(error) => tracing::error!(zone_id = %zone, %error, "failed to decrypt a DNSSEC key"),
        }
    }
    Ok(found)
}

/// Up to `limit` zones in these shards that are due at `now`, longest overdue first.
pub(crate) async fn due(
    tx: &mut dyn Tx,
    ranges: &[RangeInclusive<Shard>],
    now: Timestamp,
    limit: u32,
) -> Result<Vec<(ZoneId, State)>, StoreError> {
    let mut query = Query::new("SELECT zone_id, state FROM dnssec_zones WHERE due_at <= ");
    query.bind(now);
    shards::and_in(&mut query, "shard", ranges);
    query.push(" ORDER BY due_at LIMIT ").bind(limit);
    let read = |mut row: Row| Ok((row.id("zone_id")?, row.json("state")?));
    tx.rows(query.sql, query.args).await?.into_iter().map(read).collect()
}

/// Records the step that a generation publishes.
pub(crate) async fn add_event(
    tx: &mut dyn Tx,
    zone: ZoneId,
    generation: Generation,
    event: &str,
) -> Result<(), StoreError> {
    let sql = "INSERT INTO dnssec_events (zone_id, generation, event) VALUES ($1, $2, $3)";
    tx.defer(sql, args![zone, generation, event]).await
}

pub(crate) async fn events(
    tx: &mut dyn Tx,
    zone: ZoneId,
    generations: RangeInclusive<Generation>,
) -> Result<Vec<(Generation, String)>, StoreError> {
    let sql =
        "SELECT generation, event FROM dnssec_events WHERE zone_id = $1 AND generation BETWEEN $2 AND $3";
    let rows = tx.rows(sql, args![zone, *generations.start(), *generations.end()]).await?;
    rows.into_iter().map(|mut row| Ok((row.generation("generation")?, row.text("event")?))).collect()
}
