//! Following the change feed: what makes up for lost nudges.
//!
//! Invariants: every pass looks a little further back than the last one got, since a change may be committed after a
//! later one, and from time to time as far back as the slowest transaction may have begun; now and then all of the feed is read, so that even a zone whose row is gone does not stay in memory.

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

/// Steps of the feed read at a time.
const PAGE: u32 = 1000;
/// How far back a pass looks, in positions of the feed, which are microseconds unless changes come faster.
const OVERLAP: i64 = 5_000_000;
/// How far back one looks from time to time, and how often that is.
const LONG_OVERLAP: i64 = 120_000_000;
const LOOK_BACK_EVERY: Duration = Duration::from_secs(30);
/// How often all of the feed is read.
const SWEEP_EVERY: Duration = Duration::from_secs(600);

/// Keeps the zones in memory up to what is published.
#[derive(Debug)]
pub struct Follower {
    loader: Arc<Loader>,
    keys: Arc<Keys>,
    reached: Mutex<Reached>,
}

#[derive(Debug, Clone, Copy)]
struct Reached {
    position: i64,
    looked_back: Option<Instant>,
    swept: Option<Instant>,
}

impl Follower {
    pub(super) fn new(loader: Arc<Loader>, keys: Arc<Keys>) -> Self {
        Self {
            loader,
            keys,
            reached: Mutex::new(Reached { position: i64::MIN, looked_back: None, swept: None }),
        }
    }

    /// Looks at the keys, reads the feed from where the last pass got, and loads what changed.
    pub(super) async fn catch_up(&self) -> Result<(), StoreError> {
        self.keys.refresh().await?;
        let Reached { position, looked_back, swept } = *self.reached.lock();
        let begun = Instant::now();
        let is_due = |last: Option<Instant>, every| last.is_none_or(|at| begun.duration_since(at) >= every);
        let (look_back, sweep) = (is_due(looked_back, LOOK_BACK_EVERY), is_due(swept, SWEEP_EVERY));
        let from = match (sweep, look_back) {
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
                .read(|tx| Box::pin(zones::published_after(tx, position, zone, PAGE)))
                .await?;
            let Some(last) = page.last() else { break };
            from = (last.position, last.id);
            served.extend(page.iter().filter(|step| !step.withdrawn).map(|step| step.id));
            missing.extend(page.iter().filter(|step| step.missing).map(|step| step.id));
            // A zone is missing until it is in memory: none above it is to deny its names while it loads.
            self.note(page.iter().filter(|step| step.missing));
            let complete = page.len() < usize::try_from(PAGE).unwrap_or(usize::MAX);
            self.load_all(page.iter().filter(|step| self.is_news(step)).map(|step| step.id)).await?;
            self.note(page.iter().filter(|step| !step.missing && !self.is_news(step)));
            self.reached.lock().position = last.position;
            if complete {
                break;
            }
        }
        if sweep {
            self.loader.catalog().missing().retain(&missing);
            let mut ids = self.loader.catalog().ids();
            ids.sort_unstable();
            self.load_all(ids.into_iter().filter(|id| !served.contains(id))).await?;
            self.reached.lock().swept = Some(begun);
        }
        if look_back || sweep {
            self.reached.lock().looked_back = Some(begun);
        }
        Ok(())
    }

    /// Notes whether zones are missing.
    fn note<'s>(&self, steps: impl Iterator<Item = &'s Published>) {
        for step in steps {
            self.loader.catalog().missing().set(step.id, step.pool_id, &step.name, step.missing);
        }
    }

    /// True if memory differs from what a step says.
    fn is_news(&self, step: &Published) -> bool {
        match self.loader.catalog().zone(step.id) {
            None => !step.withdrawn,
            Some(zone) => {
                let version = zone.version();
                step.withdrawn || version.serial != step.serial || version.pool_id != step.pool_id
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
