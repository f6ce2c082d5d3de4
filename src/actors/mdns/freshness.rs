//! Ensures that an answer is no older than the last committed publish, with one database read per batch of queries.
//!
//! Invariants:
//! - A read starts after all queries of its batch have arrived, and only one read is in flight.
//! - A query waits at most one second, and is then answered from memory. It does not wait at all while the
//!   database is known to be away.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::ZoneId;
use ordain_runtime::sync::batcher::{Batcher, Runner};
use ordain_runtime::sync::spawn::spawn_boxed;
use tokio::sync::oneshot;

use super::ixfr::IxfrReader;
use super::keys::Keys;
use super::load::{Loader, Stale};
use super::local_copy::LocalCopy;
use super::notify_in::NotifyHandler;
use super::read::StoreReader;
use crate::actors::unconfirmed::Unconfirmed;
use crate::dns::authority::Peer;
use crate::dns::server::{Backing, BackingError, ZoneReader};
use crate::dns::tsig::Keyring;
use crate::dns::wire::{QName, Rcode};
use crate::dns::xfr::ixfr::Difference;

const DATABASE_TIMEOUT: Duration = Duration::from_secs(1);
const QUERIES_PER_READ: usize = 1024;

/// Signalled once memory is current; dropped on failure.
type Waiter = oneshot::Sender<()>;
type WaitersByName = BTreeMap<Box<[u8]>, (QName, Vec<Waiter>)>;

/// The responder's access to the database.
#[derive(Debug)]
pub(super) struct Freshness {
    loader: Arc<Loader>,
    queue: Batcher<(), (QName, Waiter)>,
    /// The listeners admit no more requests than this, so the queue is full only of those that have timed out.
    max_waiters: usize,
    notify_handler: Option<NotifyHandler>,
    keys: Arc<Keys>,
    changes: IxfrReader,
    copy: Option<Arc<LocalCopy>>,
    unconfirmed: Unconfirmed,
}

impl Freshness {
    pub(super) fn new(
        loader: Arc<Loader>,
        max_waiters: usize,
        notify_handler: Option<NotifyHandler>,
        keys: Arc<Keys>,
        changes: IxfrReader,
        copy: Option<Arc<LocalCopy>>,
        unconfirmed: Unconfirmed,
    ) -> Self {
        Self {
            loader,
            queue: Batcher::default(),
            max_waiters,
            notify_handler,
            keys,
            changes,
            copy,
            unconfirmed,
        }
    }

    /// Queues a freshness check. The receiver resolves once memory is current.
    fn enqueue(&self, name: &QName) -> Option<oneshot::Receiver<()>> {
        let (done, current) = oneshot::channel();
        if let Some(runner) = self.queue.push(&(), (name.clone(), done), self.max_waiters).ok()? {
            // Run in a separate task, because any waiter may be cancelled.
            spawn_boxed(run_batches(Arc::clone(&self.loader), runner));
        }
        Some(current)
    }
}

#[async_trait]
impl Backing for Freshness {
    async fn refresh(&self, name: &QName) {
        if !self.loader.store().is_open() {
            return;
        }
        let current = match self.enqueue(name) {
            Some(current) => matches!(tokio::time::timeout(DATABASE_TIMEOUT, current).await, Ok(Ok(()))),
            None => false,
        };
        if !current {
            tracing::warn!(%name, "freshness check failed or timed out; answering from memory");
        }
    }

    async fn notified(&self, name: &QName, serial: Option<Serial>, peer: &Peer) -> Rcode {
        match &self.notify_handler {
            Some(handler) => handler.handle(name, serial, peer.address.ip()).await,
            None => Rcode::NotAuth,
        }
    }

    fn keys(&self) -> Arc<Keyring> {
        self.keys.ring()
    }

    async fn refresh_keys(&self) {
        if !self.loader.store().is_open() {
            return;
        }
        match tokio::time::timeout(DATABASE_TIMEOUT, self.keys.refresh_coalesced()).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => tracing::warn!(%error, "failed to refresh TSIG keys"),
            Err(_) => tracing::warn!("TSIG key refresh timed out"),
        }
    }

    async fn difference(&self, zone: ZoneId, since: Serial) -> Result<Option<Difference>, BackingError> {
        // The journal leads to the database's version.
        if self.loader.is_held(zone) {
            return Ok(None);
        }
        self.changes.since(zone, since).await.map_err(|error| BackingError { reason: error.to_string() })
    }

    async fn admit_full_transfer(&self) -> Result<(), BackingError> {
        // The database is closed while the second server's versions are being saved.
        if self.unconfirmed.await_none().await || self.loader.store().is_open() {
            return Ok(());
        }
        Err(BackingError { reason: String::from("a second server has versions that are not saved yet") })
    }

    async fn open(&self, zone: ZoneId) -> Result<Option<Box<dyn ZoneReader>>, BackingError> {
        if let Some(copy) =
            self.copy.as_ref().filter(|copy| !self.loader.store().is_open() || copy.is_held(zone))
        {
            return copy
                .open_transfer(zone)
                .await
                .map_err(|error| BackingError { reason: error.to_string() });
        }
        match StoreReader::open(self.loader.store(), zone).await {
            Ok(reader) => Ok(reader.map(|reader| Box::new(reader) as Box<dyn ZoneReader>)),
            Err(error) => Err(BackingError { reason: error.to_string() }),
        }
    }
}

/// Processes batches until the queue is empty.
async fn run_batches(loader: Arc<Loader>, mut runner: Runner<(), (QName, Waiter)>) {
    while let Some(batch) = runner.next_batch(QUERIES_PER_READ) {
        let mut by_name = WaitersByName::new();
        for (name, done) in batch.into_iter().filter(|(_, done)| !done.is_closed()) {
            by_name.entry(name.key().into()).or_insert_with(|| (name, Vec::new())).1.push(done);
        }
        let (names, waiters): (Vec<QName>, Vec<_>) = by_name.into_values().unzip();
        match loader.stale(&names).await {
            Ok(stale) => {
                // Many names can be in one zone, which is loaded once for all of them.
                let mut by_zones = BTreeMap::<Vec<ZoneId>, (Vec<Stale>, Vec<Waiter>)>::new();
                for (zones, waiters) in stale.into_iter().zip(waiters) {
                    let ids = zones.iter().map(|zone| zone.id).collect();
                    by_zones.entry(ids).or_insert_with(|| (zones, Vec::new())).1.extend(waiters);
                }
                for (zones, waiters) in by_zones.into_values() {
                    if zones.is_empty() {
                        wake(waiters);
                    } else {
                        spawn_boxed(load_and_wake(Arc::clone(&loader), zones, waiters));
                    }
                }
            }
            Err(error) => tracing::warn!(%error, "failed to check for newer zone versions"),
        }
    }
}

async fn load_and_wake(loader: Arc<Loader>, zones: Vec<Stale>, waiters: Vec<Waiter>) {
    for zone in zones {
        if let Err(error) = loader.load_stale(&zone).await {
            tracing::warn!(?zone, %error, "failed to load zone");
            return;
        }
    }
    wake(waiters);
}

pub(super) fn wake(waiters: Vec<Waiter>) {
    for waiter in waiters {
        // The waiter may have timed out.
        let _: Result<(), ()> = waiter.send(());
    }
}
