//! Several processes with one database, one transport, one coordinator and the same name servers.
//!
//! Invariants: each process is a deployment of the product as it is; it meets the others only at its edges.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use coordinator::{Client, Replica, Solo};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::timeout;

use super::commit_oracle::{Truth, Writer};
use super::database::{Database, Sea, at_once};
use super::links::{Ether, Gate, Line};
use super::liveness::Life;
use super::mutants::Mutant;
use super::schedule_rng::Dice;
use super::servers::{Asking, Orders, Source};
use super::trace::Trace;
use crate::actors::central::pools::apply::{self, Options};
use crate::actors::worker::backends::Backends;
use crate::clock::Clock;
use crate::config::{Config, TaskName};
use crate::deployment::{Deployment, Edges, ServiceKind};
use crate::dns::fake_server::{FakeNet, FakeServer};
use crate::domain::time::Timestamp;
use crate::http::LocalApi;
use crate::store::driver::SqliteDriver;
use crate::store::{Connections, Store};
use crate::testing::client::ApiClient;
use crate::testing::masters::Masters;
use crate::testing::net::{OwnServer, WorldNet};
use crate::testing::world::{nameserver_at, pool};
use crate::testing::{Failure, Spec};
use crate::transport::{Chaos, ChaosPlan};

/// Name servers of the pool; all of them have to have a change.
pub(super) const SERVERS: usize = 2;
/// Clocks of processes differ by no more than this from the right time, in milliseconds.
const SKEW: u64 = 1500;
/// How long a process may take to serve while nothing is broken.
const START: Duration = Duration::from_secs(60);

/// All there is.
pub(super) struct Region {
    pub(super) trace: Arc<Trace>,
    pub(super) truth: Arc<Truth>,
    pub(super) places: Vec<Place>,
    pub(super) ether: Arc<Ether>,
    net: WorldNet,
    driver: Arc<SqliteDriver>,
    log: Arc<dyn Replica>,
    _solo: Solo,
    config: Config,
    dice: RefCell<Dice>,
}

/// Where a process runs, one after the other.
pub(super) struct Place {
    pub(super) name: String,
    services: Vec<ServiceKind>,
    /// How the messages that leave here fare.
    plan: Cell<ChaosPlan>,
    /// How it fares with the database.
    pub(super) sea: Arc<Mutex<Sea>>,
    /// Whether the coordinator can be reached.
    pub(super) cut: Arc<AtomicBool>,
    skew: Duration,
    running: RefCell<Option<Process>>,
    up: watch::Sender<bool>,
}

struct Process {
    life: Life,
    writer: Arc<Writer>,
    chaos: Arc<Chaos>,
    deployment: Option<Deployment>,
    api: Option<ApiClient>,
}

impl Region {
    /// A region that is not started yet.
    pub(super) async fn build(
        trace: &Arc<Trace>,
        mutant: Option<Mutant>,
        dice: &mut Dice,
    ) -> Result<Rc<Self>, Failure> {
        let truth = Arc::new(Truth::new(trace, mutant));
        let driver = Arc::new(SqliteDriver::in_memory(Connections::default()).await?);
        let spec = Spec::all_in_one().nameservers(SERVERS);
        let mut config = spec.config.clone();
        hurry(&mut config);
        if mutant == Some(Mutant::NoRecovery) {
            config.producer.enabled_tasks.retain(|task| *task != TaskName::Recovery);
        }
        let own = OwnServer::default();
        let fakes = FakeNet::new(Arc::new(Source::new(&own, trace, mutant)));
        let solo = Solo::ephemeral();
        let region = Self {
            trace: Arc::clone(trace),
            ether: Arc::new(Ether::new(trace, &truth)),
            truth,
            places: places(dice),
            net: WorldNet { own, fakes, masters: Masters::default() },
            driver,
            log: solo.replica(),
            _solo: solo,
            config,
            dice: RefCell::new(dice.fork()),
        };
        let store = Store::new(region.database(
            &Life::default(),
            &region.writer("operator", Duration::ZERO),
            &Arc::default(),
        ));
        store.migrate().await?;
        apply::apply(&store, region.clock(Duration::ZERO), &[pool(&spec)?], Options::default()).await?;
        Ok(Rc::new(region))
    }

    fn clock(&self, skew: Duration) -> Clock {
        const BEGINNING: Timestamp = Timestamp::from_micros(1_767_225_600_000_000);
        Clock::following_tokio(BEGINNING.plus(self.trace.elapsed()).plus(skew))
    }

    fn writer(&self, name: &str, skew: Duration) -> Arc<Writer> {
        Arc::new(Writer { name: name.to_owned(), instances: Mutex::default(), clock: self.clock(skew) })
    }

    fn database(&self, life: &Life, writer: &Arc<Writer>, sea: &Arc<Mutex<Sea>>) -> Database {
        let dice = self.dice.borrow_mut().fork();
        Database::new(&self.driver, life, writer, &self.truth, sea, dice)
    }

    /// Starts the process of a place, unless there is one, in the background.
    pub(super) fn start(self: &Rc<Self>, at: usize) {
        let Some(place) = self.places.get(at) else { return };
        if place.running.borrow().is_some() {
            return;
        }
        let life = Life::default();
        let writer = self.writer(&place.name, place.skew);
        let line = Line { ether: Arc::clone(&self.ether), life: life.clone(), writer: Arc::clone(&writer) };
        let chaos = Chaos::over(Arc::new(line), self.dice.borrow_mut().seed(), place.plan.get());
        self.trace.note(format_args!("{} starts", place.name));
        let edges = self.edges(place, &life, &writer, &chaos);
        *place.running.borrow_mut() =
            Some(Process { life: life.clone(), writer, chaos, deployment: None, api: None });
        let region = Rc::clone(self);
        actix_rt::spawn(async move {
            let started = async {
                let deployment =
                    Deployment::start(region.config.clone(), &region.places[at].services, edges).await?;
                let api = match deployment.api() {
                    Some(api) => Some(ApiClient::new(LocalApi::start(api).await)),
                    None => None,
                };
                Ok::<_, Failure>((deployment, api))
            };
            tokio::select! {
                biased;
                () = life.ended() => {}
                started = started => match started {
                    Ok((deployment, api)) => region.serves(at, deployment, api),
                    Err(error) => region.trace.wrong("L0", format_args!("{} does not start: {error}", region.places[at].name)),
                },
            }
        });
    }

    fn edges(&self, place: &Place, life: &Life, writer: &Arc<Writer>, chaos: &Arc<Chaos>) -> Edges {
        let gate = Gate { inner: Arc::clone(&self.log), life: life.clone(), cut: Arc::clone(&place.cut) };
        let asking = Asking { net: self.net.clone(), life: life.clone() };
        let (fakes, orders) = (self.net.fakes.clone(), life.clone());
        let fake = move |target: &crate::domain::pool::Target| {
            let server = fakes.server(&target.notify_at());
            Ok(Arc::new(Orders { server, life: orders.clone() }) as _)
        };
        Edges {
            clock: writer.clock,
            exchange: Arc::new(asking),
            transfers: Arc::new(self.net.clone()),
            backends: Backends::standard(writer.clock).with("fake", fake),
            coordinator: Some(Arc::new(Client::new(Arc::new(gate)))),
            store: Some(Store::new(self.database(life, writer, &place.sea))),
            transport: Some(Arc::clone(chaos) as _),
        }
    }

    fn serves(&self, at: usize, deployment: Deployment, api: Option<ApiClient>) {
        let Some(place) = self.places.get(at) else { return };
        if let Some(process) = place.running.borrow_mut().as_mut() {
            process.deployment = Some(deployment);
            process.api = api;
        }
        self.trace.note(format_args!("{} serves", place.name));
        self.put_responder();
        place.up.send_replace(true);
    }

    /// Name servers transfer from whichever process has one of ours.
    fn put_responder(&self) {
        let responders = self.places.iter().filter_map(|place| {
            let running = place.running.borrow();
            running.as_ref()?.deployment.as_ref()?.responder()
        });
        self.net.own.put(responders.last());
    }

    /// Ends the process of a place as `kill -9` does.
    pub(super) fn kill(&self, at: usize) {
        let Some(place) = self.places.get(at) else { return };
        let Some(process) = place.running.borrow_mut().take() else { return };
        self.trace.note(format_args!("{} is dead", place.name));
        process.life.end();
        place.up.send_replace(false);
        drop(process);
        self.put_responder();
    }

    /// Ends the process of a place as SIGTERM does.
    pub(super) async fn drain(&self, at: usize) {
        let Some(place) = self.places.get(at) else { return };
        let deployment = place.running.borrow_mut().as_mut().and_then(|process| process.deployment.take());
        let Some(deployment) = deployment else { return };
        deployment.drain().await;
        self.kill(at);
    }

    /// Waits until every process serves.
    pub(super) async fn all_serve(&self) {
        for place in &self.places {
            let mut up = place.up.subscribe();
            if timeout(START, up.wait_for(|up| *up)).await.is_err() {
                self.trace.wrong("L0", format_args!("{} does not serve in time", place.name));
            }
        }
    }

    /// Lets the messages that leave a place fare so.
    pub(super) fn turn(&self, at: usize, plan: ChaosPlan) {
        let Some(place) = self.places.get(at) else { return };
        place.plan.set(plan);
        if let Some(process) = place.running.borrow().as_ref() {
            process.chaos.turn(plan);
        }
    }

    /// Ends that the messages of a place fare so, unless they fare otherwise by now.
    pub(super) fn calm(&self, at: usize, plan: ChaosPlan) {
        if self.places.get(at).is_some_and(|place| place.plan.get() == plan) {
            self.turn(at, ChaosPlan::CALM);
        }
    }

    /// The instances that the process of a place has mounted.
    pub(super) fn instances(&self, at: usize) -> Vec<crate::domain::ids::InstanceId> {
        let running = self.places.get(at).map(|place| place.running.borrow());
        running.and_then(|r| r.as_ref().map(|p| p.writer.instances.lock().clone())).unwrap_or_default()
    }

    /// An API, if one serves, with the life of its process.
    pub(super) fn api(&self, turn: usize) -> Option<(ApiClient, Life)> {
        let apis = self.places.iter().filter_map(|place| {
            let running = place.running.borrow();
            let process = running.as_ref()?;
            Some((process.api.clone()?, process.life.clone()))
        });
        let mut apis: Vec<_> = apis.collect();
        if apis.is_empty() { None } else { Some(apis.swap_remove(turn % apis.len())) }
    }

    /// One of the name servers, from 1.
    pub(super) fn server(&self, number: usize) -> FakeServer {
        self.net.fakes.server(&nameserver_at(number))
    }

    /// Nothing is broken any more; what is dead starts again.
    pub(super) fn heal(self: &Rc<Self>) {
        self.ether.deafen(&[]);
        for at in 0..self.places.len() {
            self.turn(at, ChaosPlan::CALM);
            *self.places[at].sea.lock() = Sea::CALM;
            self.places[at].cut.store(false, Ordering::Relaxed);
            self.start(at);
        }
    }

    /// Ends all of it without a word.
    pub(super) fn end(&self) {
        for at in 0..self.places.len() {
            self.kill(at);
        }
        at_once(async {});
    }
}

/// One process for each service and some twice, or two that are whole.
fn places(dice: &mut Dice) -> Vec<Place> {
    use ServiceKind::{Api, Central, Mdns, Producer, Worker};
    let services: Vec<(&str, Vec<ServiceKind>)> = if dice.percent(50) {
        let one = |name, kind| (name, vec![kind]);
        vec![
            one("central1", Central),
            one("central2", Central),
            one("mdns1", Mdns),
            one("worker1", Worker),
            one("worker2", Worker),
            one("producer1", Producer),
            one("producer2", Producer),
            one("api1", Api),
        ]
    } else {
        vec![("whole1", ServiceKind::ALL.to_vec()), ("whole2", ServiceKind::ALL.to_vec())]
    };
    let place = |(name, services): (&str, Vec<ServiceKind>)| Place {
        name: name.to_owned(),
        services,
        plan: Cell::new(ChaosPlan::CALM),
        sea: Arc::new(Mutex::new(Sea::CALM)),
        cut: Arc::default(),
        skew: dice.millis(0..=SKEW),
        running: RefCell::default(),
        up: watch::Sender::new(false),
    };
    services.into_iter().map(place).collect()
}

/// Shorter times, so that a run has more of what comes after them.
fn hurry(config: &mut Config) {
    let seconds = Duration::from_secs;
    config.coordinator.lease_ttl = seconds(2);
    config.worker.propagation_timeout = seconds(8);
    config.worker.poll_timeout = seconds(1);
    config.worker.notify_timeout = seconds(1);
    config.worker.target_timeout = seconds(2);
    config.worker.target_retry_max = seconds(3);
    config.worker.poll_backoff_max = seconds(2);
    config.producer.recovery.retry_first = seconds(2);
    config.producer.recovery.retry_max = seconds(10);
}
