//! Injects random faults of random duration.
//!
//! Invariants:
//! - Only faults that a deployment must tolerate are injected.
//! - Each fault is reverted by its injector, or at the end by [`Region::heal`].
//! - Reverting a fault does not cut short a later, overlapping one.

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use ordain::internal::actors::producer::PRODUCERS;
use ordain::internal::dns::fake_server::ServerBehaviour;
use ordain::transport::ChaosPlan;
use tokio::time::{Instant, sleep};

use super::database::DbFaults;
use super::layout::Layout;
use super::region::{Region, SERVERS};
use super::schedule_rng::ScheduleRng;
use super::{foreign_zone, signed_zone};

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The time for a host to notice the loss of its database, and to wait one lease.
const HAND_OVER_TIMEOUT: Duration = Duration::from_secs(12);

pub(super) struct FaultInjector {
    pub(super) region: Rc<Region>,
    pub(super) rng: ScheduleRng,
    /// Zones that a fault removed from a name server.
    pub(super) lost_zones: Rc<RefCell<Vec<String>>>,
}

impl FaultInjector {
    /// Injects one fault and reverts it after a random time.
    pub(super) async fn inject(mut self) {
        let nodes = self.region.nodes.len();
        let at = self.rng.below(nodes);
        let duration = self.rng.millis(200..=12_000);
        let name = self.region.nodes[at].name.clone();
        match self.rng.below(100) {
            0..22 => self.kill(&[at], duration).await,
            22..28 => self.kill(&(0..nodes).collect::<Vec<_>>(), duration).await,
            28..34 => {
                self.fault(format_args!("{name} shuts down gracefully"));
                self.region.drain(at).await;
                sleep(duration / 4).await;
                self.region.start(at);
            }
            34..50 => self.network_fault(duration).await,
            50..58 => {
                let cut = ChaosPlan { lose: 1.0, break_off: 1.0, ..ChaosPlan::CALM };
                self.fault(format_args!("all messages from {name} are dropped for {duration:?}"));
                self.region.set_plan(at, cut);
                sleep(duration).await;
                self.region.clear_plan(at, cut);
            }
            58..66 if self.region.layout == Layout::Hosts => self.cut_from_database(at, duration * 2).await,
            58..66 => {
                self.fault(format_args!("{name} is unreachable for {duration:?}"));
                let unreachable_ids = self.region.instances(at);
                self.region.network.isolate(&unreachable_ids);
                sleep(duration).await;
                self.region.network.reconnect(&unreachable_ids);
            }
            66..74 => {
                // Delay its messages, so that they arrive after another process has taken over.
                let late = ChaosPlan { delay: 0.7, longest_delay: duration, ..ChaosPlan::CALM };
                self.fault(format_args!(
                    "{name} is delayed and cut off from the coordinator for {duration:?}"
                ));
                self.region.set_plan(at, late);
                self.region.nodes[at].cut.store(true, Ordering::Relaxed);
                sleep(duration).await;
                self.region.nodes[at].cut.store(false, Ordering::Relaxed);
                self.region.clear_plan(at, late);
            }
            74..82 => self.database_fault(at, duration).await,
            _ => self.server_fault(duration).await,
        }
    }

    fn fault(&self, line: std::fmt::Arguments<'_>) {
        self.region.trace.fault(line);
    }

    async fn kill(&self, nodes: &[usize], duration: Duration) {
        for &at in nodes {
            self.fault(format_args!("{} is killed for {:?}", self.region.nodes[at].name, duration / 2));
            self.region.kill(at);
        }
        sleep(duration / 2).await;
        for &at in nodes {
            self.region.start(at);
        }
    }

    /// Drops, duplicates, delays and interrupts messages from all processes.
    async fn network_fault(&mut self, duration: Duration) {
        let plan = ChaosPlan {
            lose: self.rng.fraction() * 0.5,
            duplicate: self.rng.fraction() * 0.5,
            delay: self.rng.fraction() * 0.5,
            longest_delay: self.rng.millis(20..=5000),
            break_off: self.rng.fraction() * 0.2,
        };
        self.fault(format_args!("for {duration:?} {plan:?}"));
        for at in 0..self.region.nodes.len() {
            self.region.set_plan(at, plan);
        }
        sleep(duration).await;
        for at in 0..self.region.nodes.len() {
            self.region.clear_plan(at, plan);
        }
    }

    /// Makes one process's database connection slow, unavailable or lose COMMIT responses.
    async fn database_fault(&mut self, at: usize, duration: Duration) {
        let db_faults = DbFaults {
            slow: 30 + 10 * u32::from(self.rng.percent(50)),
            longest: self.rng.millis(5..=4000),
            refuses: if self.rng.percent(40) { 30 } else { 0 },
            unsettled: if self.rng.percent(40) { 20 } else { 0 },
        };
        self.fault(format_args!("{} for {duration:?}: {db_faults:?}", self.region.nodes[at].name));
        *self.region.nodes[at].db_faults.lock() = db_faults;
        sleep(duration).await;
        let mut now = self.region.nodes[at].db_faults.lock();
        if *now == db_faults {
            *now = DbFaults::CALM;
        }
    }

    /// Refuses all of one host's transactions, and checks that it gives up its shards.
    async fn cut_from_database(&self, at: usize, duration: Duration) {
        let node = &self.region.nodes[at];
        let cut = DbFaults { refuses: 100, ..DbFaults::CALM };
        self.fault(format_args!("{} is cut from the database for {duration:?}", node.name));
        *node.db_faults.lock() = cut;
        let started = Instant::now();
        while started.elapsed() < duration {
            sleep(POLL_INTERVAL).await;
            if *node.db_faults.lock() != cut {
                return;
            }
        }
        let producers = self.region.log.ledger().read(PRODUCERS.name()).view;
        if duration >= HAND_OVER_TIMEOUT && producers.members.iter().any(|one| one.member.node == node.name) {
            self.region
                .trace
                .violation("T2", format_args!("{} keeps its shards without a database", node.name));
        }
        *node.db_faults.lock() = DbFaults::CALM;
    }

    /// Makes a name server time out, refuse, fail, lag, lose a zone or miss changes of the catalog.
    async fn server_fault(&mut self, duration: Duration) {
        let number = 1 + self.rng.below(SERVERS);
        let server = self.region.server(number);
        if let Some(ignores) = self.region.ignores_catalog.get(number - 1).filter(|_| self.rng.percent(40)) {
            self.fault(format_args!("name server {number} ignores changes of the catalog for {duration:?}"));
            ignores.set(true);
            sleep(duration).await;
            return ignores.set(false);
        }
        let behaviour = match self.rng.below(5) {
            0 => ServerBehaviour::Silent,
            1 => ServerBehaviour::Refusing,
            2 => ServerBehaviour::Failing,
            3 => {
                self.fault(format_args!("name server {number} lags by {:?} for {duration:?}", duration / 4));
                server.lag(duration / 4);
                sleep(duration).await;
                return server.lag(Duration::ZERO);
            }
            _ => {
                // Ordain cannot bring these back.
                let mut zones = server.zones();
                zones.retain(|zone, _| ![foreign_zone::ZONE, signed_zone::ZONE].contains(&zone.as_str()));
                let Some(zone) = zones.keys().nth(self.rng.below(zones.len())) else { return };
                self.fault(format_args!("name server {number} loses {zone}"));
                self.lost_zones.borrow_mut().push(zone.to_string());
                server.remove_zone(zone);
                return;
            }
        };
        self.fault(format_args!("name server {number} is {behaviour:?} for {duration:?}"));
        server.behave(behaviour);
        sleep(duration).await;
        server.behave(ServerBehaviour::Normal);
    }
}
