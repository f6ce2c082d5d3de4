//! Asks the other name servers whether they have newer data, while this one reads no new heartbeat. [`freshness`] has
//! the rule.
//!
//! Invariant: each round replaces the report, so a server answers again as soon as no newer one is reachable.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use ordain_domain::service::guards::fitness::{Activity, Reason, Unfit};
use ordain_domain::service::guards::freshness;
use ordain_store::repo::admin::deployment;
use ordain_store::repo::pools;
use ordain_store::repo::recovery::{self, Gap};
use ordain_store::{Store, StoreError};
use tokio::time::{Instant, sleep, timeout};

use super::Assembly;
use super::fitness::{Fitness, Guard};
use crate::actors::mdns::local_copy::LocalCopy;
use crate::actors::reconcile::{Cadence, Next, Periodic};
use crate::dns::client::{Exchange, challenge};
use crate::dns::server::beacon::BeaconState;

const INTERVAL: Duration = Duration::from_secs(1);
/// The queries for each address, and the timeout of each. One lost datagram must not end a suspension.
const EFFORT: (u32, Duration) = (3, Duration::from_secs(1));
/// What a silent host adds to a start.
const START_EFFORT: (u32, Duration) = (1, Duration::from_millis(300));
const MAX_REPAIR_WAIT: Duration = Duration::from_secs(30);
const READ_TIMEOUT: Duration = Duration::from_secs(3);

struct Watch {
    beacon: Arc<BeaconState>,
    store: Store,
    exchange: Arc<dyn Exchange>,
    fitness: Fitness,
    heartbeat_interval: Duration,
    started_at: Instant,
    read_at: Option<Instant>,
    behind_since: Option<Instant>,
}

impl Assembly {
    /// Keeps a server that starts from its local copy from answering until the first round has ended.
    pub(super) fn doubt_freshness(&self) {
        if !self.config.is_single_process() {
            let message = "this host has started from its local copy, and is asking the other name servers for newer data";
            self.fitness.report(Guard::Freshness, Some(Unfit::new(Reason::Behind, message)));
        }
    }

    /// Waits while another host has seen a later state than this one and its database, until that host has repaired the
    /// database. A snapshot of the database's machine takes this host's memory back too, so nothing else here can tell.
    pub(super) async fn await_repair_by_others(
        &self,
        store: &Store,
        copy: Option<&LocalCopy>,
    ) -> Result<(), StoreError> {
        let (Some(id), _) = store.read(|tx| Box::pin(deployment::beacon(tx))).await? else { return Ok(()) };
        let pools = store.read(|tx| Box::pin(pools::list(tx))).await?;
        let addresses = BTreeSet::from_iter(freshness::servers(&pools).into_iter().flatten());
        let exchange = &*self.dependencies.exchange;
        let mut asked = Vec::new();
        for at in &addresses {
            asked.push(challenge(exchange, at, &id, START_EFFORT));
        }
        let Some(seen) = join_all(asked).await.into_iter().flatten().max() else { return Ok(()) };
        let recent = Some(seen.minus(self.config.heartbeat_interval));
        if let Some(copy) = copy
            && copy.open_for(&id).await == Ok(true)
            && copy.confirmed_at() >= recent
        {
            return Ok(());
        }
        let deadline = Instant::now() + MAX_REPAIR_WAIT;
        while Instant::now() < deadline {
            let (_, heartbeat) = store.read(|tx| Box::pin(deployment::beacon(tx))).await?;
            let gap = store.read(|tx| Box::pin(recovery::latest_gap(tx))).await?;
            let is_settled =
                |gap: Gap| (gap.is_recovered || gap.is_deliberate) && Some(gap.noticed_at) >= recent;
            if heartbeat >= recent || gap.is_some_and(is_settled) {
                break;
            }
            sleep(INTERVAL).await;
        }
        Ok(())
    }

    pub(super) fn watch_freshness(&self, store: &Store, beacon: Arc<BeaconState>) {
        if self.config.is_single_process() {
            return;
        }
        let watch = Watch {
            beacon,
            store: store.clone(),
            exchange: Arc::clone(&self.dependencies.exchange),
            fitness: self.fitness.clone(),
            heartbeat_interval: self.config.heartbeat_interval,
            started_at: Instant::now(),
            read_at: None,
            behind_since: None,
        };
        self.repeat_until_drain(Periodic::new(
            "freshness check",
            Cadence::exact(INTERVAL),
            watch,
            |watch, _| {
                Box::pin(async move {
                    let unfit = watch.check().await;
                    watch.report(unfit);
                    Ok(Next::AtTick)
                })
            },
        ));
    }
}

impl Watch {
    /// A server that answers no queries yet gets no grace.
    fn report(&mut self, unfit: Option<Unfit>) {
        self.behind_since = unfit.as_ref().map(|_| self.behind_since.unwrap_or_else(Instant::now));
        let grace = freshness::grace(self.heartbeat_interval);
        let is_due = self.behind_since.is_some_and(|since| since.elapsed() >= grace);
        let is_suspended = !self.fitness.allows(Activity::Dns);
        self.fitness.report(Guard::Freshness, unfit.filter(|_| is_due || is_suspended));
    }

    async fn check(&mut self) -> Option<Unfit> {
        let (id, own) = self.beacon.own()?;
        if !freshness::is_in_doubt(own, self.heartbeat_interval) {
            self.read_servers().await;
            return None;
        }
        let servers = self.beacon.servers();
        let addresses = BTreeSet::from_iter(servers.iter().flatten().cloned());
        let exchange = &*self.exchange;
        let id = id.as_str();
        let asked = addresses.into_iter().map(|at| async move {
            let heartbeat = challenge(exchange, &at, id, EFFORT).await?;
            Some((at, heartbeat))
        });
        let heartbeats = join_all(asked).await.into_iter().flatten().collect();
        // The database may have returned meanwhile.
        let (_, own) = self.beacon.own()?;
        let waiting = (!self.fitness.allows(Activity::Dns)).then(|| self.started_at.elapsed());
        let tolerance = freshness::tolerance(waiting, self.heartbeat_interval);
        freshness::compare(own.heartbeat, &servers, &heartbeats, tolerance)
    }

    /// Reads the addresses once in a heartbeat interval, and more often while a new deployment has no pool.
    async fn read_servers(&mut self) {
        if self.read_at.is_some_and(|at| at.elapsed() < self.heartbeat_interval) {
            return;
        }
        if let Ok(Ok(pools)) = timeout(READ_TIMEOUT, self.store.read(|tx| Box::pin(pools::list(tx)))).await {
            self.beacon.set_servers(freshness::servers(&pools));
            self.read_at = (!pools.is_empty()).then(Instant::now);
        }
    }
}
