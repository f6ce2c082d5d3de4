//! Asks the name servers before a zone's first publication after a start, or after a jump of the clock.
//!
//! A snapshot of a machine takes the database back together with every memory of it, and the next serial would pass
//! those of the name servers. One server that is ahead starts a round of checks, as a restore does.
//!
//! Invariant: if no server is ahead, nothing is written and no serial jumps.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future::try_join_all;
use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::{NameserverId, PoolId, ZoneId};
use ordain_domain::pool::Pool;
use ordain_domain::pool::threshold::Answer;
use ordain_domain::service::guards::clock;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::serial_check::ahead_of;
use ordain_domain::zone::{Zone, ZoneKind};
use ordain_store::repo::{nameserver_states, pools, recovery, serial_checks, zones};
use ordain_store::{StoreError, Tx};
use parking_lot::Mutex;
use tokio::time::Instant;

use super::name_servers::{NameServers, with_own_copies};
use super::restore;
use super::saving::Saver;

/// The set only spares a read, so it is emptied at this size.
const MAX_REMEMBERED: usize = 200_000;

#[derive(Debug)]
pub(crate) struct FirstPublications {
    servers: Arc<NameServers>,
    pub(super) saver: Arc<Saver>,
    epoch: Mutex<Epoch>,
}

/// The time since the start, or since the last jump of the clock.
#[derive(Debug)]
struct Epoch {
    began_at: Timestamp,
    /// The clock's last reading.
    read: (Timestamp, Instant),
    /// The zones that need no question.
    cleared: HashSet<ZoneId>,
}

impl FirstPublications {
    pub(crate) fn new(servers: Arc<NameServers>) -> Self {
        let now = servers.clock.now();
        let epoch = Epoch { began_at: now, read: (now, Instant::now()), cleared: HashSet::new() };
        Self { saver: Saver::new(Arc::clone(&servers)), servers, epoch: Mutex::new(epoch) }
    }

    /// Call this before these zones are published, outside any transaction.
    pub(crate) async fn ask(&self, ids: &[ZoneId]) -> Result<(), StoreError> {
        let NameServers { store, clock, .. } = self.servers.as_ref();
        let (ids, began_at, has_jumped) = self.not_cleared(ids);
        // On PostgreSQL, other hosts may be at work, and those notice a snapshot by their marks.
        if has_jumped && !store.is_remote() && store.clock_trust(*clock).unfit().is_none() {
            store.transact(|tx| Box::pin(recovery::record_pause(tx, Duration::ZERO, clock.now()))).await?;
        }
        if ids.is_empty() {
            return Ok(());
        }
        let (zones, pools) = store.read(|tx| Box::pin(to_ask(tx, &ids, began_at))).await?;
        let mut questions = Vec::new();
        for zone in &zones {
            questions.extend(pools.get(&zone.pool_id).map(|pool| self.ask_one(zone, pool)));
        }
        try_join_all(questions).await?;
        let mut epoch = self.epoch.lock();
        if epoch.cleared.len() >= MAX_REMEMBERED {
            epoch.cleared.clear();
        }
        if epoch.began_at == began_at {
            epoch.cleared.extend(ids);
        }
        Ok(())
    }

    /// Also returns when the epoch began, and whether that was just now.
    fn not_cleared(&self, ids: &[ZoneId]) -> (Vec<ZoneId>, Timestamp, bool) {
        let mut epoch = self.epoch.lock();
        let now = self.servers.clock.now();
        let (time, at) = std::mem::replace(&mut epoch.read, (now, Instant::now()));
        let has_jumped = !clock::agrees(clock::offset(now, time.plus(at.elapsed())));
        if has_jumped {
            epoch.began_at = now;
            epoch.cleared.clear();
        }
        (ids.iter().copied().filter(|id| !epoch.cleared.contains(id)).collect(), epoch.began_at, has_jumped)
    }

    async fn ask_one(&self, zone: &Zone, pool: &Pool) -> Result<(), StoreError> {
        if zone.kind == ZoneKind::Catalog {
            // Its servers drop each zone that the next version lacks.
            return self.saver.save_members(pool, &zone.name).await;
        }
        if zone.progress.propagated == Generation::NEVER {
            return self.saver.save_namesake(pool, zone).await;
        }
        let NameServers { store, clock, .. } = self.servers.as_ref();
        let serials = self.servers.serials(with_own_copies(pool), &zone.name).await?;
        for (server, serial) in serials.into_iter().filter(|(_, serial)| !zone.serial.is_at_least(*serial)) {
            if store.transact(|tx| Box::pin(notice(tx, zone.id, server.id, serial, clock.now()))).await? {
                tracing::warn!(
                    zone = %zone.name,
                    server = %server.at,
                    "a name server is ahead, so the database has gone back; comparing all zones with their name servers"
                );
            }
        }
        Ok(())
    }
}

/// Those of these zones that may replace a lost version, with their pools.
async fn to_ask(
    tx: &mut dyn Tx,
    ids: &[ZoneId],
    began_at: Timestamp,
) -> Result<(Vec<Zone>, BTreeMap<PoolId, Pool>), StoreError> {
    let found = match zones::get_all(tx, ids).await {
        // Publishing reports an unreadable zone.
        Err(StoreError::Corrupt { .. }) => Vec::new(),
        zones => zones?,
    };
    let mut zones = Vec::new();
    for zone in found.into_iter().filter(|zone| zone.kind != ZoneKind::Secondary) {
        let may_replace = if zone.kind == ZoneKind::Primary && zone.progress.propagated == Generation::NEVER {
            // After a snapshot, an owner creates again the zone that has gone missing. A due check asks by itself.
            !serial_checks::of_zone(tx, &zone).await?.is_due
        } else {
            zone.published_at.is_none_or(|at| at < began_at)
        };
        zones.extend(may_replace.then_some(zone));
    }
    let mut pools = BTreeMap::new();
    for zone in &zones {
        if !pools.contains_key(&zone.pool_id)
            && let Some(pool) = pools::get(tx, zone.pool_id).await?
        {
            pools.insert(pool.id, pool);
        }
    }
    Ok((zones, pools))
}

/// Starts a round if `serial` shows that the database has gone back. Returns true if it has started one.
async fn notice(
    tx: &mut dyn Tx,
    id: ZoneId,
    server: NameserverId,
    serial: Serial,
    now: Timestamp,
) -> Result<bool, StoreError> {
    // Of several zones that are asked together, only one starts the round.
    recovery::lock(tx).await?;
    let Some((zone, check)) = serial_checks::lock(tx, id).await? else { return Ok(false) };
    let is_known = check.is_due || check.next_serial_passes(serial);
    if is_known || zone.serial.is_at_least(serial) {
        return Ok(false);
    }
    // A server that has just joined the pool may have its serial from another primary.
    let is_ahead = |answer: Answer| ahead_of(zone.serial, answer).is_some();
    let states = nameserver_states::of_zone(tx, id).await?;
    let has_followed = states.iter().any(|state| state.nameserver_id == server && !is_ahead(state.answer));
    if !has_followed && !states.is_empty() {
        return Ok(false);
    }
    restore::begin_checks(tx, false, now).await.map(|()| true)
}
