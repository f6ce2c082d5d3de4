//! Polls the change feed, which covers lost wake-up messages, and fills the directory and the cache from it.
//!
//! A sweep reads the whole feed, a few pages in each pass. The first sweep only fills the directory. The second follows
//! immediately and loads zones while the cache has room.
//!
//! Invariants:
//! - Each pass rereads the last 5 s, because changes can commit out of order.
//! - Every 30 s a pass rereads 120 s, to cover the slowest transaction.
//! - Each kind of rereading stops once the feed has had no new entry for as long as its overlap. A later change gets a
//!   position after the newest one that was read.
//! - Every 10 min a sweep starts, which also evicts zones whose rows were purged. Its passes wait for their ticks.
//! - A restore or a recheck starts a sweep that reads every zone in memory again.

use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ordain_domain::ids::ZoneId;
use ordain_store::StoreError;
use ordain_store::repo::admin::deployment;
use ordain_store::repo::unrecovered;
use ordain_store::repo::zones::{self, Published};
use tokio::sync::Mutex;
use tokio::time::Instant;
use uuid::Uuid;

use super::changed_zones::Change;
use super::keys::Keys;
use super::load::Loader;
use super::local_copy::LocalCopy;
use crate::actors::reconcile::Reconcile;
use crate::dns::server::beacon::BeaconState;
use crate::transport::{Cx, Fault};

const PAGE_SIZE: u32 = 1000;
/// Recent changes wait for at most this many pages of a sweep.
const SWEEP_PAGES_PER_PASS: usize = 10;
const OVERLAP: Duration = Duration::from_secs(5);
const LONG_OVERLAP: Duration = Duration::from_secs(120);
const LONG_OVERLAP_INTERVAL: Duration = Duration::from_secs(30);
const SWEEP_INTERVAL: Duration = Duration::from_secs(600);

/// Keeps the in-memory zones in sync with the published ones.
#[derive(Debug)]
pub struct Follower {
    loader: Arc<Loader>,
    keys: Arc<Keys>,
    beacon: Arc<BeaconState>,
    copy: Option<Arc<LocalCopy>>,
    cursor: Mutex<Cursor>,
    /// A sweep after a start or a restore is unfinished, so the next pass follows immediately.
    is_catching_up: AtomicBool,
}

#[derive(Debug, Default)]
struct Cursor {
    /// The newest position read; `None` before the first sweep.
    position: Option<i64>,
    /// When the position was last set to another value.
    moved: Option<Instant>,
    /// The starts of the last complete passes.
    last_pass: Option<Instant>,
    last_long_pass: Option<Instant>,
    /// The start of the last complete sweep that loaded zones.
    swept: Option<Instant>,
    sweep: Option<Sweep>,
    /// The pools' rounds of checks at the last pass.
    rounds: Option<Vec<i64>>,
    /// The database's id at the last pass.
    deployment: Option<String>,
}

impl Cursor {
    fn move_to(&mut self, position: i64) {
        if self.position.replace(position) != Some(position) {
            self.moved = Some(Instant::now());
        }
    }

    /// The feed positions to reread, which are microseconds unless changes arrive faster than that. A change before the
    /// cursor began to commit before the cursor moved, so a pass that started `overlap` later has seen it.
    fn to_reread(&self, overlap: Duration, last_pass: Option<Instant>) -> i64 {
        let is_seen = self.moved.zip(last_pass).is_some_and(|(moved, pass)| pass >= moved + overlap);
        if is_seen { 0 } else { i64::try_from(overlap.as_micros()).unwrap_or(i64::MAX) }
    }
}

#[derive(Debug)]
struct Sweep {
    started: Instant,
    after: (i64, ZoneId),
    /// The zones that were in memory at the start, in order, and whether the feed has shown them since.
    loaded: Vec<(ZoneId, bool)>,
    missing: HashSet<ZoneId>,
}

impl Follower {
    pub(super) fn new(
        loader: Arc<Loader>,
        keys: Arc<Keys>,
        beacon: Arc<BeaconState>,
        copy: Option<Arc<LocalCopy>>,
    ) -> Self {
        Self { loader, keys, beacon, copy, cursor: Mutex::default(), is_catching_up: AtomicBool::new(false) }
    }

    /// Reads the TSIG keys and the first page of the directory, which takes the same time for any number of zones.
    pub(super) async fn begin(&self) -> Result<(), StoreError> {
        // A directory from the local copy lacks the newer zones.
        self.loader.zone_table().restart_listing();
        self.advance(1).await
    }

    /// Like a pass, but completes the sweeps that are due.
    pub(super) async fn catch_up(&self) -> Result<(), StoreError> {
        self.advance(usize::MAX).await
    }

    /// For a test: loads every zone, and then keeps the name server at that state, or lets it follow again.
    pub(crate) async fn set_paused(&self, is_paused: bool) -> Result<(), StoreError> {
        let store = self.loader.store();
        if store.is_paused() != is_paused {
            store.set_paused(false);
            self.catch_up().await?;
            store.set_paused(is_paused);
        }
        Ok(())
    }

    /// Refreshes the TSIG keys, applies the recent changes, and reads up to `pages` pages of a sweep.
    async fn advance(&self, pages: usize) -> Result<(), StoreError> {
        let cursor = &mut *self.cursor.lock().await;
        self.is_catching_up.store(false, Ordering::Relaxed);
        if self.loader.store().is_paused() {
            return Ok(());
        }
        let (id, heartbeat) = self.loader.store().read(|tx| Box::pin(deployment::beacon(tx))).await?;
        self.refuse_empty_replacement(cursor, id.as_ref()).await?;
        self.keys.refresh().await?;
        let rounds = self.notice_restore(cursor).await?;
        self.loader.refresh_pools().await?;
        self.follow(cursor).await?;
        if let Some(copy) = &self.copy {
            copy.give_way(id.as_ref(), &rounds).await?;
        }
        self.beacon.update(id.clone(), heartbeat);
        let is_sweeping = |cursor: &Cursor| cursor.sweep.is_some() || is_due(cursor.swept, SWEEP_INTERVAL);
        for _ in 0..pages {
            if !is_sweeping(cursor) {
                break;
            }
            self.sweep_page(cursor).await?;
        }
        if let Some(copy) = &self.copy {
            copy.set_followed(id, heartbeat, rounds);
        }
        self.is_catching_up.store(cursor.swept.is_none(), Ordering::Relaxed);
        Ok(())
    }

    /// Keeps the zones in memory if an empty or half-restored database has replaced theirs. The process stops using it at
    /// its next probe, but one pass before that would drop every zone.
    async fn refuse_empty_replacement(
        &self,
        cursor: &mut Cursor,
        id: Option<&String>,
    ) -> Result<(), StoreError> {
        let store = self.loader.store();
        if let Some(served) = &cursor.deployment
            && store.is_remote()
            && self.loader.zone_table().listed() > 0
            && store.read(|tx| Box::pin(deployment::contents(tx))).await?.is_empty_replacement_of(served)
        {
            return Err(StoreError::empty_replacement());
        }
        cursor.deployment = id.cloned();
        Ok(())
    }

    /// Starts over if the database has gone back in time, because the feed does not show the changes that were lost.
    /// Also holds the zones that could not be recovered. Returns the pools' rounds of checks.
    async fn notice_restore(&self, cursor: &mut Cursor) -> Result<Vec<i64>, StoreError> {
        let (rounds, zones) = self.loader.store().read(|tx| Box::pin(unrecovered::with_rounds(tx))).await?;
        if let (Some(copy), Some(deployment)) = (&self.copy, &cursor.deployment) {
            copy.hold(deployment, zones).await;
        }
        if cursor.rounds.as_ref().is_some_and(|known| *known != rounds) {
            tracing::info!("the database was restored or a pool is rechecked; reloading the zones in memory");
            self.loader.distrust_all();
            (cursor.sweep, cursor.swept) = (None, None);
        }
        cursor.rounds = Some(rounds.clone());
        Ok(rounds)
    }

    /// Applies the changes since the last position.
    async fn follow(&self, cursor: &mut Cursor) -> Result<(), StoreError> {
        let Some(position) = cursor.position else { return Ok(()) };
        let (started, is_long) = (Instant::now(), is_due(cursor.last_long_pass, LONG_OVERLAP_INTERVAL));
        let overlap = match is_long {
            true => cursor.to_reread(LONG_OVERLAP, cursor.last_long_pass),
            false => cursor.to_reread(OVERLAP, cursor.last_pass),
        };
        let mut after = (position.saturating_sub(overlap), Uuid::max().into());
        loop {
            let page = self.apply_page(&mut after).await?;
            for entry in &page {
                self.loader.changed().record(entry.id, Change::of(entry.withdrawn, entry.missing));
            }
            // A page of the overlap that is not the last one says nothing about the end of the feed.
            if !page.is_empty() && (after.0 > position || is_last(&page)) {
                cursor.move_to(after.0);
            }
            if is_last(&page) {
                break;
            }
        }
        cursor.last_pass = Some(started);
        if is_long {
            cursor.last_long_pass = Some(started);
        }
        Ok(())
    }

    async fn sweep_page(&self, cursor: &mut Cursor) -> Result<(), StoreError> {
        let zone_table = self.loader.zone_table();
        let sweep = match &mut cursor.sweep {
            Some(sweep) => sweep,
            none => {
                let started = Instant::now();
                let end = self.loader.store().read(|tx| Box::pin(zones::feed_end(tx))).await?;
                // A restored database may end before the last position.
                if cursor.position.is_none_or(|position| end < position) {
                    (cursor.position, cursor.moved) = (Some(end), Some(Instant::now()));
                }
                cursor.last_long_pass.get_or_insert(started);
                let loaded = zone_table.ids().into_iter().map(|id| (id, false)).collect();
                none.insert(Sweep {
                    started,
                    after: (i64::MIN, Uuid::max().into()),
                    loaded,
                    missing: HashSet::new(),
                })
            }
        };
        let page = self.apply_page(&mut sweep.after).await?;
        sweep.missing.extend(page.iter().filter(|entry| entry.missing).map(|entry| entry.id));
        for entry in &page {
            let at = sweep.loaded.binary_search_by_key(&entry.id, |(id, _)| *id);
            if let Some((_, is_seen)) = at.ok().and_then(|at| sweep.loaded.get_mut(at)) {
                *is_seen = true;
            }
        }
        if !is_last(&page) {
            return Ok(());
        }
        sweep.missing.extend(self.loader.held().lock().iter());
        zone_table.missing().retain(&sweep.missing);
        let purged = sweep.loaded.iter().filter(|(_, is_seen)| !is_seen).map(|(id, _)| *id).collect();
        self.loader.load_all(purged).await?;
        let (zones, took) = (zone_table.listed(), sweep.started.elapsed());
        if !zone_table.is_listed() {
            zone_table.finish_listing();
            tracing::info!(zones, ?took, "published zones listed");
        } else if cursor.swept.replace(sweep.started).is_none() {
            tracing::info!(
                zones = zone_table.len(),
                of = zones,
                bytes = zone_table.memory(),
                ?took,
                "published zones loaded"
            );
        }
        cursor.sweep = None;
        Ok(())
    }

    /// Applies the page of the feed that follows `after`, and moves `after` to its end.
    async fn apply_page(&self, after: &mut (i64, ZoneId)) -> Result<Vec<Published>, StoreError> {
        let (zone_table, (position, zone)) = (self.loader.zone_table(), *after);
        let store = self.loader.store();
        let (page, generations) =
            store.read(|tx| Box::pin(zones::feed_page(tx, position, zone, PAGE_SIZE))).await?;
        let (mut outdated, preloads) = (Vec::new(), zone_table.is_listed() && zone_table.has_room());
        for (entry, generation) in
            page.iter().zip(generations).filter(|(entry, _)| !self.loader.is_held(entry.id))
        {
            // A zone is always listed or marked as missing, so that its parent does not return NXDOMAIN for its names.
            if !entry.withdrawn {
                zone_table.list(entry.id, entry.pool_id, &entry.name);
            }
            zone_table.missing().set(entry.id, entry.pool_id, &entry.name, entry.missing);
            if entry.expired {
                zone_table.missing().mark_expired(entry.id);
            }
            match zone_table.version(entry.id).map(|zone| (zone.pool_id, zone.serial, zone.generation)) {
                Some(loaded)
                    if !entry.withdrawn
                        && loaded == (entry.pool_id, entry.serial, generation)
                        && self.loader.is_trusted(entry.id) => {}
                Some(_) => outdated.push(entry.id),
                None if entry.withdrawn => zone_table.unlist(entry.id),
                None => outdated.extend(preloads.then_some(entry.id)),
            }
        }
        self.loader.load_all(outdated).await?;
        *after = page.last().map_or(*after, |last| (last.position, last.id));
        Ok(page)
    }
}

fn is_due(last: Option<Instant>, interval: Duration) -> bool {
    last.is_none_or(|at| at.elapsed() >= interval)
}

fn is_last(page: &[Published]) -> bool {
    page.len() < usize::try_from(PAGE_SIZE).unwrap_or(usize::MAX)
}

impl Reconcile for Follower {
    const NAME: &'static str = "mdns";

    async fn pass(&self, _cx: &Cx) -> Result<(), Fault> {
        self.advance(SWEEP_PAGES_PER_PASS).await.map_err(|error| super::fault(&error))
    }

    fn has_more(&self) -> bool {
        self.is_catching_up.load(Ordering::Relaxed)
    }
}
