//! Polls the change feed, which covers lost wake-up messages.
//!
//! Invariants:
//! - Each pass rereads the last 5 s, because changes can commit out of order.
//! - Every 30 s a pass rereads 120 s, to cover the slowest transaction.
//! - Every 10 min a pass reads the whole feed, which also evicts zones whose rows were purged.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;
use uuid::Uuid;

use super::keys::Keys;
use super::load::Loader;
use crate::actors::reconcile::Reconcile;
use crate::domain::ids::ZoneId;
use crate::store::StoreError;
use crate::store::repo::zones::{self, Published};
use crate::transport::{Cx, Fault};

const PAGE_SIZE: u32 = 1000;
/// In feed positions, which are microseconds unless changes arrive faster than that.
const OVERLAP: i64 = 5_000_000;
const LONG_OVERLAP: i64 = 120_000_000;
const LONG_OVERLAP_INTERVAL: Duration = Duration::from_secs(30);
const SWEEP_INTERVAL: Duration = Duration::from_secs(600);

/// Keeps the in-memory zones in sync with the published ones.
#[derive(Debug)]
pub struct Follower {
    loader: Arc<Loader>,
    keys: Arc<Keys>,
    cursor: Mutex<Cursor>,
}

#[derive(Debug, Clone, Copy)]
struct Cursor {
    position: i64,
    last_long_pass: Option<Instant>,
    swept: Option<Instant>,
}

impl Follower {
    pub(super) fn new(loader: Arc<Loader>, keys: Arc<Keys>) -> Self {
        Self {
            loader,
            keys,
            cursor: Mutex::new(Cursor { position: i64::MIN, last_long_pass: None, swept: None }),
        }
    }

    /// Refreshes the TSIG keys, reads the feed from the last position and loads the changed zones.
    pub(super) async fn catch_up(&self) -> Result<(), StoreError> {
        self.keys.refresh().await?;
        let Cursor { position, last_long_pass, swept } = *self.cursor.lock();
        let started = Instant::now();
        let is_due = |last: Option<Instant>, every| last.is_none_or(|at| started.duration_since(at) >= every);
        let (long_pass, sweep) =
            (is_due(last_long_pass, LONG_OVERLAP_INTERVAL), is_due(swept, SWEEP_INTERVAL));
        let from = match (sweep, long_pass) {
            (true, _) => i64::MIN,
            (false, true) => position.saturating_sub(LONG_OVERLAP),
            (false, false) => position.saturating_sub(OVERLAP),
        };
        let (mut from, mut served, mut missing) =
            ((from, ZoneId::from(Uuid::max())), HashSet::new(), HashSet::new());
        loop {
            let (position, zone) = from;
            let page = self
                .loader
                .store()
                .read(|tx| Box::pin(zones::published_after(tx, position, zone, PAGE_SIZE)))
                .await?;
            let Some(last) = page.last() else { break };
            from = (last.position, last.id);
            served.extend(page.iter().filter(|entry| !entry.withdrawn).map(|entry| entry.id));
            missing.extend(page.iter().filter(|entry| entry.missing).map(|entry| entry.id));
            // Mark zones as missing until they are loaded, so that a parent zone does not return NXDOMAIN for their
            // names.
            self.update_missing(page.iter().filter(|entry| entry.missing));
            let complete = page.len() < usize::try_from(PAGE_SIZE).unwrap_or(usize::MAX);
            self.load_all(page.iter().filter(|entry| self.needs_load(entry)).map(|entry| entry.id)).await?;
            self.update_missing(page.iter().filter(|entry| !entry.missing && !self.needs_load(entry)));
            self.cursor.lock().position = last.position;
            if complete {
                break;
            }
        }
        if sweep {
            self.loader.catalog().missing().retain(&missing);
            let mut ids = self.loader.catalog().ids();
            ids.sort_unstable();
            self.load_all(ids.into_iter().filter(|id| !served.contains(id))).await?;
            self.cursor.lock().swept = Some(started);
        }
        if long_pass || sweep {
            self.cursor.lock().last_long_pass = Some(started);
        }
        Ok(())
    }

    fn update_missing<'s>(&self, entries: impl Iterator<Item = &'s Published>) {
        for entry in entries {
            self.loader.catalog().missing().set(entry.id, entry.pool_id, &entry.name, entry.missing);
        }
    }

    /// Returns true if the in-memory zone differs from the feed entry.
    fn needs_load(&self, entry: &Published) -> bool {
        match self.loader.catalog().zone(entry.id) {
            None => !entry.withdrawn,
            Some(zone) => {
                let version = zone.version();
                entry.withdrawn || version.serial != entry.serial || version.pool_id != entry.pool_id
            }
        }
    }

    async fn load_all(&self, ids: impl Iterator<Item = ZoneId> + Send) -> Result<(), StoreError> {
        self.loader.load_all(ids.collect()).await
    }
}

impl Reconcile for Follower {
    const NAME: &'static str = "mdns";

    async fn pass(&self, _cx: &Cx) -> Result<(), Fault> {
        self.catch_up().await.map_err(|error| super::fault(&error))
    }
}
