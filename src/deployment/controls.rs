//! What a test can do to a running deployment. A test world and an ephemeral server are two interfaces to this.
//!
//! Invariants:
//! - Only those two give a deployment controls. No setting does.
//! - The controls outlast a restart of the deployment, which keeps its ports.

use std::collections::HashSet;
use std::path::Path;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::future::join_all;
use ordain_config::Settings;
use ordain_domain::ids::ZoneId;
use ordain_domain::zone::publishing::Publishing;
use ordain_runtime::clock::{Clock, Shift};
use ordain_store::repo::{dnssec, zones};
use ordain_store::snapshot::Snapshot;
use ordain_store::{Store, StoreError};
use parking_lot::Mutex;
use tokio::time::{Instant, sleep, timeout};

use super::connect;
use super::kept_ports::KeptPorts;
use crate::actors::mdns::Follower;
use crate::actors::producer::table::DNSSEC;
use crate::actors::reconcile::TaskWatch;
use crate::actors::worker::PublishingSwitch;
use crate::http::Interceptor;

const TASKS_TIMEOUT: Duration = Duration::from_secs(120);
/// How long a skip waits for name servers, which the test may have made slow or silent.
const PUBLISH_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a test's own wait lasts.
const SERVED_TIMEOUT: Duration = Duration::from_secs(60);
const PUBLISH_POLL_INTERVAL: Duration = Duration::from_millis(10);
const ZONES_PER_STATEMENT: usize = 500;

/// Clones share their state, so the processes of a simulated cluster have the same controls.
#[derive(Debug, Clone)]
pub(crate) struct Controls {
    pub(crate) interceptor: Interceptor,
    pub(super) publishing: PublishingSwitch,
    /// The deployment's clock must have this shift.
    pub(crate) shift: Shift,
    pub(super) heartbeats: Tasks,
    /// All periodic tasks except the heartbeats.
    pub(crate) tasks: Tasks,
    pub(crate) ports: KeptPorts,
    name_servers: Arc<Mutex<Vec<Weak<Follower>>>>,
    /// With the time that had been skipped.
    seed: Arc<Mutex<Option<(Snapshot, Duration)>>>,
}

/// Periodic tasks that are running.
#[derive(Debug, Clone, Default)]
pub(crate) struct Tasks(Arc<Mutex<Vec<TaskWatch>>>);

impl Tasks {
    pub(super) fn add(&self, task: TaskWatch) {
        let mut tasks = self.0.lock();
        tasks.retain(|task| !task.has_stopped());
        tasks.push(task);
    }

    pub(crate) fn running(&self) -> Vec<TaskWatch> {
        self.0.lock().iter().filter(|task| !task.has_stopped()).cloned().collect()
    }

    async fn run_once(&self) {
        join_all(self.running().iter().map(TaskWatch::settle)).await;
    }
}

impl Controls {
    pub(crate) fn new() -> Self {
        let shift = Shift::default();
        Self {
            interceptor: Interceptor::new(shift),
            publishing: PublishingSwitch::default(),
            shift,
            heartbeats: Tasks::default(),
            tasks: Tasks::default(),
            ports: KeptPorts::default(),
            name_servers: Arc::default(),
            seed: Arc::default(),
        }
    }

    pub(super) fn add_name_server(&self, follower: &Arc<Follower>) {
        let mut all = self.name_servers.lock();
        all.retain(|known| known.strong_count() > 0);
        all.push(Arc::downgrade(follower));
    }

    /// A hold also pauses the name servers, because creations, deletions and dynamic updates reach them without a worker.
    pub(crate) async fn set_publishing(&self, store: &Store, mode: Publishing) -> Result<(), String> {
        // The test's set-up must not race with the switch.
        self.await_served_briefly(store).await;
        let name_servers = Vec::from_iter(self.name_servers.lock().iter().filter_map(Weak::upgrade));
        for follower in name_servers {
            follower.set_paused(mode == Publishing::Held).await.map_err(|error| error.to_string())?;
        }
        self.publishing.set(mode);
        self.await_served_briefly(store).await;
        Ok(())
    }

    /// Waits until the name servers serve every change.
    pub(crate) async fn await_served(&self, store: &Store) -> Result<(), String> {
        self.await_served_within(store, SERVED_TIMEOUT).await
    }

    /// A test may have held publishing or made a name server slow, so it is no error if changes remain.
    pub(crate) async fn await_served_briefly(&self, store: &Store) {
        drop(self.await_served_within(store, PUBLISH_TIMEOUT).await);
    }

    /// Publishes what a seed has kept from a hold, which would otherwise wait for the next recovery.
    pub(crate) async fn publish_seed(&self, store: &Store) {
        let made_due = store.transact(|tx| {
            Box::pin(async move {
                let mut count = 0;
                for batch in zones::pending(tx).await?.chunks(ZONES_PER_STATEMENT) {
                    count += zones::propagate_again(tx, batch).await?;
                }
                Ok::<_, StoreError>(count)
            })
        });
        if made_due.await.is_ok_and(|count| count > 0) {
            drop(timeout(TASKS_TIMEOUT, self.tasks.run_once()).await);
        }
        self.await_served_briefly(store).await;
    }

    async fn await_served_within(&self, store: &Store, limit: Duration) -> Result<(), String> {
        let deadline = Instant::now() + limit;
        loop {
            let zone = store.read(|tx| Box::pin(zones::first_unserved(tx))).await;
            let Some(zone) = zone.map_err(|error| error.to_string())? else { return Ok(()) };
            if !self.publishing.is(Publishing::Normal) {
                return Err(format!(
                    "a change of {zone} is not served, because publishing is held or failing"
                ));
            }
            if Instant::now() >= deadline {
                return Err(format!(
                    "a change of {zone} is not on all name servers after {} s",
                    limit.as_secs()
                ));
            }
            sleep(PUBLISH_POLL_INTERVAL).await;
        }
    }

    /// Advances the wall clock, which `clock` shows, and runs each periodic task. Timers do not advance.
    pub(crate) async fn skip_time(&self, store: &Store, clock: Clock, time: Duration) -> Result<(), String> {
        let run = async {
            // A change that the test has just made must get the time before the skip.
            self.await_publishing(store, &HashSet::new()).await?;
            // The wait for caches begins when a check finds a step on the name servers, so that must precede the skip.
            self.check_signed_zones(store, clock).await?;
            let before = pending_zones(store).await?;
            self.shift.add(time);
            // First, or the other tasks would take every service for dead.
            self.heartbeats.run_once().await;
            self.tasks.run_once().await;
            self.await_publishing(store, &before).await?;
            // A step that has become due waits for the signatures that were just renewed.
            self.check_signed_zones(store, clock).await
        };
        let outcome = timeout(TASKS_TIMEOUT, Box::pin(run)).await;
        let outcome = outcome.map_err(|_| format!("the periodic tasks took over {TASKS_TIMEOUT:?}"))?;
        outcome.map_err(|error| error.to_string())
    }

    /// Checks the signed zones that are waiting for their next check.
    async fn check_signed_zones(&self, store: &Store, clock: Clock) -> Result<(), StoreError> {
        let now = clock.now();
        if store.transact(|tx| Box::pin(dnssec::end_backoffs(tx, now))).await? == 0 {
            return Ok(());
        }
        let before = pending_zones(store).await?;
        let tasks = self.tasks.running();
        for task in &tasks {
            if task.name == DNSSEC {
                task.settle().await;
            }
        }
        self.await_publishing(store, &before).await
    }

    /// Waits briefly until no zone is PENDING, except those that were so `before`.
    async fn await_publishing(&self, store: &Store, before: &HashSet<ZoneId>) -> Result<(), StoreError> {
        let deadline = Instant::now() + PUBLISH_TIMEOUT;
        while !self.publishing.is(Publishing::Held)
            && Instant::now() < deadline
            && !pending_zones(store).await?.is_subset(before)
        {
            sleep(PUBLISH_POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Keeps the database's present contents and the skipped time for [`Self::reset`].
    pub(crate) async fn save_seed(&self, store: &Store) -> Result<(), String> {
        let snapshot = Snapshot::of(store).await.map_err(|error| error.to_string())?;
        *self.seed.lock() = Some((snapshot, self.shift.total()));
        Ok(())
    }

    pub(crate) fn seed(&self) -> Result<(Snapshot, Duration), &'static str> {
        self.seed.lock().clone().ok_or("there is nothing to reset to; call save_seed first")
    }

    /// Undoes every control of a deployment that has stopped, and returns the database for its next start. That is a
    /// new one below `parent`, so that no late write of the stopped services reaches it.
    pub(crate) async fn reset(&self, config: &Settings, old: &Store, parent: &Path) -> Result<Store, String> {
        let (seed, skipped) = self.seed()?;
        self.ports.reserve(config).await;
        self.interceptor.reset();
        self.publishing.set(Publishing::Normal);
        self.name_servers.lock().clear();
        self.shift.clear();
        self.shift.add(skipped);
        seed.open(old, parent, connect::connections(config)).await.map_err(|error| error.to_string())
    }
}

async fn pending_zones(store: &Store) -> Result<HashSet<ZoneId>, StoreError> {
    let zones = store.read(|tx| Box::pin(zones::pending(tx))).await?;
    Ok(zones.into_iter().collect())
}
