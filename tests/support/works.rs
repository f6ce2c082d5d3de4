//! A test service on a broker whose handlers block until the test releases them.
//!
//! Invariants: every wait is bounded, and every configuration has its own exchanges and queues.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use lapin::{Channel, Connection, ConnectionProperties};
use ordain::internal::transport::{Amqp, Executor, Handle, Host, HostConfig, RetryPolicy, Serving};
use ordain::transport::{Cx, Fault, Service, ServiceRef, Transport, run_threaded};
use ordain_config::{AmqpConfig, BrokerUrl, Settings};
use serde::{Deserialize, Serialize};
use tokio::sync::{Semaphore, watch};
use tokio::time::timeout;

use super::rabbitmq::{Rabbit, unique_prefix};
use super::wait::LIMIT;

/// A heartbeat interval longer than any test, so that a missed heartbeat cannot be what ends a call.
pub(crate) const NO_HEARTBEAT: Duration = Duration::from_secs(600);

#[derive(Debug, Clone, Copy)]
pub(crate) struct Works;

impl Service for Works {
    const NAME: &'static str = "works";
}

ordain::rpcs! { Works;
    "twice" Twice => u64, repeatable;
    "once"  Once  => u64;
    "note"  Note  => (), repeatable;
}

/// A repeatable call.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Twice(pub(crate) u64);

/// A call that must run at most once.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Once(pub(crate) u64);

/// A repeatable message without a result.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Note(pub(crate) u64);

#[derive(Debug)]
pub(crate) struct State {
    begun: watch::Sender<Vec<u64>>,
    gate: Semaphore,
}

impl State {
    async fn work(&self, number: u64) -> Result<u64, Fault> {
        self.begun.send_modify(|begun| begun.push(number));
        self.gate.acquire().await.unwrap().forget();
        Ok(number)
    }

    pub(crate) fn open(&self, count: usize) {
        self.gate.add_permits(count);
    }

    /// Removes all permits, so that handlers started from now on block.
    pub(crate) fn shut(&self) {
        self.gate.forget_permits(Semaphore::MAX_PERMITS);
    }

    pub(crate) async fn begun(&self, count: usize) -> Vec<u64> {
        let mut seen = self.begun.subscribe();
        let begun = timeout(LIMIT, seen.wait_for(|begun| begun.len() >= count)).await;
        begun.unwrap().unwrap().clone()
    }

    pub(crate) fn begun_now(&self) -> Vec<u64> {
        self.begun.borrow().clone()
    }
}

impl Handle<Twice> for State {
    async fn handle(&self, _: &Cx, Twice(number): Twice) -> Result<u64, Fault> {
        self.work(number).await
    }
}

impl Handle<Once> for State {
    async fn handle(&self, _: &Cx, Once(number): Once) -> Result<u64, Fault> {
        self.work(number).await
    }
}

impl Handle<Note> for State {
    async fn handle(&self, _: &Cx, Note(number): Note) -> Result<(), Fault> {
        self.work(number).await.map(drop)
    }
}

/// An AMQP transport and a client for the test service.
pub(crate) struct Node {
    pub(crate) amqp: Amqp,
    pub(crate) works: ServiceRef<Works>,
}

impl Node {
    pub(crate) async fn start(config: &AmqpConfig) -> Self {
        let node = Self::start_early(config).await;
        node.amqp.ready(LIMIT).await.unwrap();
        node
    }

    /// Starts without waiting for a broker connection.
    pub(crate) async fn start_early(config: &AmqpConfig) -> Self {
        let amqp = Amqp::start(config.clone()).await.unwrap();
        let works = ServiceRef::new(Arc::new(amqp.clone())).retrying(RetryPolicy::NEVER);
        Self { amqp, works }
    }

    pub(crate) async fn mount(&self, permits: usize) -> (Arc<State>, Serving) {
        let state = Arc::new(State { begun: watch::Sender::new(Vec::new()), gate: Semaphore::new(0) });
        let config = HostConfig { permits, ..HostConfig::default() };
        let inbox = Host::start(Arc::clone(&state), routes(), config, &Executor::current().unwrap());
        let serving = self.amqp.serve(Works::endpoint(), inbox).await.unwrap();
        (state, serving)
    }

    pub(crate) fn twice(&self, number: u64) -> tokio::task::JoinHandle<Result<u64, Fault>> {
        let works = self.works.clone();
        tokio::spawn(async move { works.call(&patient(), Twice(number)).await })
    }

    pub(crate) fn once(&self, number: u64) -> tokio::task::JoinHandle<Result<u64, Fault>> {
        let works = self.works.clone();
        tokio::spawn(async move { works.call(&patient(), Once(number)).await })
    }

    /// Waits until `count` calls are awaiting replies and the broker has confirmed them all.
    pub(crate) async fn calling(&self, count: usize) {
        let pause = Duration::from_millis(5);
        let accepted = async {
            while self.amqp.load().waiting < count {
                tokio::time::sleep(pause).await;
            }
            let mut load = self.amqp.load();
            while load.unconfirmed + load.queued > 0 {
                tokio::time::sleep(pause).await;
                load = self.amqp.load();
            }
        };
        timeout(LIMIT, accepted).await.unwrap();
    }

    /// Waits until calls succeed again.
    pub(crate) async fn works_again(&self, state: &State) {
        state.open(1);
        let again = async {
            while self.works.call(&Cx::system(Duration::from_secs(2)), Twice(99)).await != Ok(99) {
                state.open(1);
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        };
        timeout(LIMIT, again).await.unwrap();
    }
}

pub(crate) fn patient() -> Cx {
    Cx::system(Duration::from_secs(150))
}

/// Runs a test with an overall timeout.
pub(crate) fn run(test: impl Future<Output = ()>) {
    run_threaded(async { timeout(LIMIT * 2, test).await.unwrap() });
}

/// The output of a future that must complete on its first poll, without waiting for the broker or a timer.
#[track_caller]
pub(crate) fn immediately<F: Future>(future: F) -> F::Output {
    let Some(output) = tokio::task::unconstrained(future).now_or_never() else { panic!("the call waits") };
    output
}

/// The output of a call that must end by its own timer within `budget`.
///
/// Timers of one runtime fire in deadline order however busy the machine is, so the call must be ready once a slightly
/// later timer has fired.
pub(crate) async fn by_deadline<F: Future>(budget: Duration, call: F) -> F::Output {
    let mut call = std::pin::pin!(call);
    match timeout(budget + Duration::from_millis(100), &mut call).await {
        Ok(output) => output,
        Err(_) => immediately(call),
    }
}

/// A configuration with a unique prefix for exchanges and queues.
pub(crate) fn config(urls: &[&str]) -> AmqpConfig {
    let urls = urls.iter().map(|url| BrokerUrl::parse(url).unwrap()).collect();
    let exchange_prefix = unique_prefix();
    AmqpConfig { urls, exchange_prefix, ..Settings::default().transport.amqp }
}

pub(crate) fn at(address: SocketAddr) -> String {
    format!("amqp://guest:guest@{address}/%2f")
}

pub(crate) async fn channel(broker: &Rabbit) -> (Connection, Channel) {
    let connection = Connection::connect(&broker.url(), ConnectionProperties::default()).await.unwrap();
    let channel = connection.create_channel().await.unwrap();
    (connection, channel)
}
