//! Reads zones that queries need and memory lacks, from the database or else from the local copy.
//!
//! Invariants:
//! - Queries for one zone share a load, which continues if they time out after it has begun.
//! - Names are looked up only while the directory is incomplete, with one read in flight.
//! - Waiting queries are bounded. One batch of small zones and one large zone are read at a time, in queues that the
//!   loads of published changes do not wait in.

use std::collections::HashSet;
use std::sync::Arc;

use async_trait::async_trait;
use ordain_domain::dns::name::Name;
use ordain_domain::ids::ZoneId;
use ordain_runtime::sync::batcher::{Batcher, Runner};
use ordain_runtime::sync::spawn::spawn_boxed;
use ordain_store::StoreError;
use ordain_store::repo::published;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};

use super::batched_loads::InitialLoads;
use super::load::Loader;
use super::local_copy::LocalCopy;
use crate::dns::authority::Need;
use crate::dns::server::ZoneSource;

const MAX_WAITERS: usize = 4096;
const MAX_LOADS: usize = 4096;
const NAMES_PER_READ: usize = 512;

/// Dropped if a limit is reached.
type Waiter = oneshot::Sender<Outcome>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Read,
    /// The database may be away, which the next probe decides.
    Unavailable,
    Failed,
}

#[derive(Debug)]
pub(super) struct OnDemand {
    loader: Arc<Loader>,
    copy: Option<Arc<LocalCopy>>,
    zones: Batcher<ZoneId, Waiter>,
    names: Batcher<(), (Name, Waiter)>,
    loads: Arc<Semaphore>,
    queues: Arc<LoadQueues>,
}

#[derive(Debug)]
struct LoadQueues {
    batches: InitialLoads,
    singles: Semaphore,
}

impl OnDemand {
    pub(super) fn new(loader: Arc<Loader>, copy: Option<Arc<LocalCopy>>) -> Self {
        let loads = Arc::new(Semaphore::new(MAX_LOADS));
        let queues = Arc::new(LoadQueues { batches: InitialLoads::default(), singles: Semaphore::new(1) });
        Self { loader, copy, zones: Batcher::default(), names: Batcher::default(), loads, queues }
    }

    /// Drops the waiter if a limit is reached. The reads run in their own tasks, because any waiter may be cancelled.
    fn enqueue(&self, need: &Need, waiter: Waiter) {
        let loader = Arc::clone(&self.loader);
        match need {
            Need::Zone(id) => {
                if let Ok(Some(runner)) = self.zones.push(id, waiter, MAX_WAITERS)
                    && let Ok(permit) = Arc::clone(&self.loads).try_acquire_owned()
                {
                    spawn_boxed(load(loader, Arc::clone(&self.queues), *id, runner, permit));
                }
            }
            Need::Listing(name) => {
                if let Ok((name, _)) = Name::from_wire(name.key())
                    && let Ok(Some(runner)) = self.names.push(&(), (name, waiter), MAX_WAITERS)
                {
                    spawn_boxed(list(loader, runner));
                }
            }
        }
    }
}

#[async_trait]
impl ZoneSource for OnDemand {
    async fn fetch(&self, need: &Need) -> bool {
        let from_database = async {
            let (waiter, done) = oneshot::channel();
            self.enqueue(need, waiter);
            done.await.unwrap_or(Outcome::Failed)
        };
        let Some(copy) = &self.copy else { return from_database.await == Outcome::Read };
        if let Need::Zone(id) = need
            && copy.is_held(*id)
        {
            return copy.load(*id).await == Ok(true);
        }
        // A query waits for the probe's verdict, because a single failure must not bring up older data.
        tokio::select! {
            biased;
            () = self.loader.store().closed() => copy.fetch(need).await,
            outcome @ (Outcome::Read | Outcome::Failed) = from_database => outcome == Outcome::Read,
        }
    }
}

async fn load(
    loader: Arc<Loader>,
    queues: Arc<LoadQueues>,
    id: ZoneId,
    mut runner: Runner<ZoneId, Waiter>,
    _permit: OwnedSemaphorePermit,
) {
    while let Some(waiters) = runner.next_batch(usize::MAX) {
        let is_done = || loader.zone_table().is_loaded(id) || waiters.iter().all(Waiter::is_closed);
        let loading = async {
            if is_done() || queues.batches.load(&loader, id).await? {
                return Ok(());
            }
            let _permit = queues.singles.acquire().await;
            loader.load_single(id, is_done).await
        };
        let outcome = loading.await;
        wake(waiters, outcome);
    }
}

async fn list(loader: Arc<Loader>, mut runner: Runner<(), (Name, Waiter)>) {
    while let Some(batch) = runner.next_batch(NAMES_PER_READ) {
        let (names, waiters): (Vec<Name>, Vec<_>) = batch.into_iter().unzip();
        wake(waiters, list_enclosing(&loader, names).await);
    }
}

/// Adds the zones that enclose these names to the directory.
async fn list_enclosing(loader: &Loader, names: Vec<Name>) -> Result<(), StoreError> {
    let mut suffixes: HashSet<Name> = names.iter().flat_map(Name::ancestors).collect();
    suffixes.extend(names);
    for names in Vec::from_iter(suffixes).chunks(NAMES_PER_READ) {
        let found = loader.store().read(|tx| Box::pin(published::find_all(tx, names))).await?;
        for zone in found.into_iter().flatten().filter(|zone| !loader.is_held(zone.id)) {
            if zone.missing {
                loader.zone_table().missing().set(zone.id, zone.pool_id, &zone.name, true);
            } else if !zone.withheld {
                loader.zone_table().list(zone.id, zone.pool_id, &zone.name);
            }
        }
    }
    Ok(())
}

/// A failure is logged quietly, because every query would repeat it. The change feed reports the outage.
fn wake(waiters: Vec<Waiter>, result: Result<(), StoreError>) {
    if let Err(error) = &result {
        tracing::debug!(%error, "failed to read a zone for a query");
    }
    let outcome = match result {
        Ok(()) => Outcome::Read,
        Err(error) if error.may_pass() => Outcome::Unavailable,
        Err(_) => Outcome::Failed,
    };
    for waiter in waiters {
        // The waiter may have timed out.
        let _: Result<(), Outcome> = waiter.send(outcome);
    }
}
