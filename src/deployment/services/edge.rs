//! Watches the masters of an edge or a second server, whose own database always looks current. [`edge`] has the rules.
//!
//! Invariants:
//! - Each round replaces the report, so the server answers again as soon as a master does, or no newer server.
//! - Queries use TCP, as transfers do. So a forged datagram silences no server.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::ids::{PoolId, ZoneId};
use ordain_domain::service::guards::fitness::Unfit;
use ordain_domain::service::guards::{beacon, edge};
use ordain_domain::service::problems::finding::Finding;
use ordain_domain::service::problems::setup::on_host;
use ordain_runtime::clock::Clock;
use ordain_runtime::health::Health;
use ordain_store::repo::edge::{self as stored, CopiedZone};
use ordain_store::{Store, StoreError};
use parking_lot::Mutex;
use tokio::time::Instant;
use uuid::Uuid;

use super::Assembly;
use super::fitness::{Fitness, Guard};
use super::heartbeat::Setup;
use crate::actors::reconcile::{Cadence, Next, Periodic};
use crate::dns::client::{Exchange, PollAnswer, poll_serial};

/// The zones that one round compares. The rounds go through all zones until a newer server is found.
const ZONES_PER_ROUND: u32 = 32;
/// The zones that a master is asked for, because it may give SERVFAIL for a single one.
const ZONES_PER_MASTER: usize = 3;
const QUERY_TIMEOUT: Duration = Duration::from_secs(3);

struct EdgeWatch {
    store: Store,
    pool: PoolId,
    exchange: Arc<dyn Exchange>,
    clock: Clock,
    health: Health,
    fitness: Fitness,
    setup: Arc<Mutex<Setup>>,
    host: String,
    tolerance: Duration,
    cut_off_since: Option<Instant>,
    /// The next round compares the zones after this one.
    after: Option<ZoneId>,
}

impl Assembly {
    /// Starts to watch, if this server is an edge. Call this before it listens.
    pub(super) async fn watch_masters(&self, store: &Store) -> Result<(), StoreError> {
        let pool = self.config.central.default_pool_id;
        if !self.config.is_single_process() || !store.read(|tx| Box::pin(stored::is_edge(tx, pool))).await? {
            return Ok(());
        }
        let watch = EdgeWatch {
            store: store.clone(),
            pool,
            exchange: Arc::clone(&self.dependencies.exchange),
            clock: self.dependencies.clock,
            health: self.health.clone(),
            fitness: self.fitness.clone(),
            setup: Arc::clone(&self.setup),
            host: self.config.node.host.clone(),
            tolerance: beacon::max_silence(self.config.heartbeat_interval),
            cut_off_since: None,
            after: None,
        };
        // Until a master has answered, expired zones must not attract queries.
        watch.check_expiry(true).await?;
        let cadence = Cadence::exact(self.config.heartbeat_interval);
        self.repeat_until_drain(Periodic::new("edge check", cadence, watch, |watch, _| {
            Box::pin(async move {
                let unfit = watch.round().await;
                watch.fitness.report(Guard::Freshness, unfit.as_ref().ok().cloned().flatten());
                unfit?;
                Ok(Next::AtTick)
            })
        }));
        Ok(())
    }
}

impl EdgeWatch {
    async fn round(&mut self) -> Result<Option<Unfit>, StoreError> {
        let zones = self.next_zones().await?;
        let is_cut_off = !zones.is_empty() && !self.reaches_master(&zones).await;
        self.cut_off_since = is_cut_off.then(|| self.cut_off_since.unwrap_or_else(Instant::now));
        // Expired zones outlast the masters' return until the next refresh.
        let has_reported = self.setup.lock().edge_finding.is_some();
        let finding = self.check_expiry(is_cut_off || has_reported).await?;
        self.setup.lock().edge_finding = finding;
        if self.cut_off_since.is_none_or(|since| since.elapsed() < self.tolerance) {
            return Ok(None);
        }
        let newer = self.newer_server(&zones).await?;
        if newer.is_none() {
            self.after = zones.last().map(|zone| zone.id);
        }
        Ok(newer.as_ref().map(edge::yielding))
    }

    /// Begins again at the first zone once all were compared.
    async fn next_zones(&mut self) -> Result<Vec<CopiedZone>, StoreError> {
        loop {
            let after = self.after.unwrap_or_else(|| Uuid::nil().into());
            let zones = self.store.read(|tx| Box::pin(stored::zones(tx, after, ZONES_PER_ROUND))).await?;
            if !zones.is_empty() || self.after.take().is_none() {
                return Ok(zones);
            }
        }
    }

    /// Gives the health check the age of the data and, if they count, the expired zones.
    async fn check_expiry(&self, counts_expired: bool) -> Result<Option<Finding>, StoreError> {
        let contact = self.store.read(|tx| Box::pin(stored::last_contact(tx))).await?;
        let expired = match contact.filter(|_| counts_expired) {
            Some(contact) => self.store.read(|tx| Box::pin(stored::expired_since(tx, contact))).await?,
            None => None,
        };
        self.health.set_edge_state(contact.map(|at| self.clock.now().since(at)), expired.is_some());
        Ok(expired.map(|zones| on_host(edge::expiry_finding(zones.count, &zones.first), &self.host)))
    }

    async fn reaches_master(&self, zones: &[CopiedZone]) -> bool {
        let mut asked = Vec::new();
        for master in masters(zones) {
            asked.push(self.is_serving(master, zones));
        }
        join_all(asked).await.contains(&true)
    }

    async fn is_serving(&self, master: &HostPort, zones: &[CopiedZone]) -> bool {
        for zone in zones.iter().take(ZONES_PER_MASTER) {
            match self.poll(master, &zone.name).await {
                PollAnswer::Serial(_) | PollAnswer::NoZone(_) => return true,
                PollAnswer::Broken(_) => {}
                PollAnswer::NoAnswer(_) => break,
            }
        }
        false
    }

    async fn newer_server(&self, zones: &[CopiedZone]) -> Result<Option<HostPort>, StoreError> {
        let Some(master) = masters(zones).first() else { return Ok(None) };
        let pool = self.pool;
        let mut addresses = self.store.read(|tx| Box::pin(stored::other_servers(tx, pool))).await?;
        // A site on loopback has no servers elsewhere, whatever its zones say.
        let is_local = master.host.parse::<std::net::IpAddr>().is_ok_and(|ip| ip.is_loopback());
        addresses.retain(|ip| ip.is_loopback() == is_local);
        let mut asked = Vec::new();
        for address in addresses {
            asked.push(self.if_newer(HostPort::new(address.to_string(), master.port), zones));
        }
        Ok(join_all(asked).await.into_iter().flatten().next())
    }

    async fn if_newer(&self, server: HostPort, zones: &[CopiedZone]) -> Option<HostPort> {
        let mut serials = Vec::new();
        for zone in zones {
            let other = match self.poll(&server, &zone.name).await {
                PollAnswer::Serial(serial) => Some(serial),
                PollAnswer::NoZone(_) | PollAnswer::Broken(_) => None,
                PollAnswer::NoAnswer(_) => return None,
            };
            serials.push((zone.serial, other));
        }
        edge::is_behind(&serials).then_some(server)
    }

    async fn poll(&self, server: &HostPort, zone: &Name) -> PollAnswer {
        poll_serial(&*self.exchange, server, zone, true, QUERY_TIMEOUT).await
    }
}

/// All zones of an edge have the same masters.
fn masters(zones: &[CopiedZone]) -> &[HostPort] {
    zones.first().map(|zone| zone.masters.as_slice()).unwrap_or_default()
}
