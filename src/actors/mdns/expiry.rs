//! Reads how long secondary zones have left, for the EDNS option EXPIRE.
//!
//! While refreshes succeed, the value is at least the SOA's `refresh` plus `retry`, so that a short expire time does
//! not run out between two refreshes of the name servers. If the read takes over a second, the option is left out.
//!
//! Invariants: a read starts after its requests have arrived, and only one is in flight. Waiting requests are bounded.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use ordain_domain::ids::ZoneId;
use ordain_domain::zone::refresh_due;
use ordain_runtime::clock::Clock;
use ordain_runtime::sync::batcher::{Batcher, Runner};
use ordain_runtime::sync::spawn::spawn_boxed;
use ordain_store::Store;
use ordain_store::repo::refreshes::{self, Contact};
use tokio::sync::oneshot;

use super::local_copy::LocalCopy;
use crate::dns::server::{Expiry, ExpirySource};

const TIMEOUT: Duration = Duration::from_secs(1);
const MAX_WAITERS: usize = 4096;
const ZONES_PER_READ: usize = 512;

/// Gets `None` for a primary zone; dropped on failure.
type Waiter = (ZoneId, oneshot::Sender<Option<Contact>>);

#[derive(Debug)]
pub(super) struct ExpiryReader {
    store: Store,
    clock: Clock,
    copy: Option<Arc<LocalCopy>>,
    queue: Batcher<(), Waiter>,
}

impl ExpiryReader {
    pub(super) fn new(store: Store, clock: Clock, copy: Option<Arc<LocalCopy>>) -> Self {
        Self { store, clock, copy, queue: Batcher::default() }
    }
}

#[async_trait]
impl ExpirySource for ExpiryReader {
    async fn expiry(&self, zone: ZoneId) -> Option<Expiry> {
        if !self.store.is_open() || self.copy.as_ref().is_some_and(|copy| copy.is_held(zone)) {
            // A primary zone gets no option: a countdown would make its secondaries drop it during a long outage.
            return self.copy.as_ref()?.time_left(zone).map(Expiry::Secondary);
        }
        let (reply, found) = oneshot::channel();
        if let Some(runner) = self.queue.push(&(), (zone, reply), MAX_WAITERS).ok()? {
            // Run in a separate task, because any waiter may be cancelled.
            spawn_boxed(run_batches(self.store.clone(), runner));
        }
        let Some(contact) = tokio::time::timeout(TIMEOUT, found).await.ok()?.ok()? else {
            return Some(Expiry::Primary);
        };
        let elapsed = self.clock.now().since(contact.at?);
        Some(Expiry::Secondary(refresh_due::time_left(contact.timers, elapsed, contact.is_failing)))
    }
}

async fn run_batches(store: Store, mut runner: Runner<(), Waiter>) {
    while let Some(batch) = runner.next_batch(ZONES_PER_READ) {
        let zones: Vec<ZoneId> = batch.iter().map(|(zone, _)| *zone).collect();
        let read = store.read(|tx| {
            tx.expect_one();
            Box::pin(refreshes::last_contacts(tx, &zones))
        });
        match read.await {
            Ok(contacts) => {
                for (zone, reply) in batch {
                    // The waiter may have timed out.
                    let _: Result<(), _> = reply.send(contacts.get(&zone).copied());
                }
            }
            // The freshness check of the same request has logged the outage.
            Err(error) => tracing::debug!(%error, "failed to read the expiry of secondary zones"),
        }
    }
}
