//! Shared fixtures of the API tests: a deployment with a held worker, API callers, and the transports to run on.
//!
//! A test is a function that takes a `Wire`. `on_every_wire!` generates one test per transport: typed in process, in
//! process through the codec, and over a real RabbitMQ that all tests share.

use std::collections::BTreeMap;
use std::time::Duration;

use ordain::actors::central::api::Central;
use ordain::actors::central::api::services::Heartbeat;
use ordain::testing::{Spec, Wire, World};
use ordain::transport::{Cx, Faked};
use ordain_config::{NotificationDriver, Settings};
use ordain_domain::ids::{InstanceId, NameserverId};
use ordain_domain::pool::threshold::Answer;
use ordain_domain::service::instances::status::Health;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::status::Outcome;
use ordain_store::repo::outbox;
use ordain_store::{Mode, Store, StoreError};
use serde_json::{Value, json};

use self::client::{Client, Pending, Request};
use self::rabbitmq::Rabbit;
use self::reply::Reply;

// As in the other test binaries, `crate::support` has the modules of `tests/support`.
#[path = "../support/mod.rs"]
mod shared;
pub(crate) use shared::*;

/// Generates one test per transport for each listed function.
macro_rules! on_every_wire {
    ($($test:ident),+ $(,)?) => {
        mod typed {
            $(#[test] fn $test() { super::$test(&ordain::testing::Wire::Typed) })+
        }
        mod codec {
            $(#[test] fn $test() { super::$test(&ordain::testing::Wire::Codec) })+
        }
        mod amqp {
            $(#[test] fn $test() { super::$test(&crate::support::broker()) })+
        }
    };
}
pub(crate) use on_every_wire;

/// The shared broker. Each `World` uses its own exchange prefix on it.
pub(crate) fn broker() -> Wire {
    Rabbit::shared().url().parse().unwrap()
}

/// A deployment whose changes stay pending until the test reports their outcome.
pub(crate) struct Rig {
    pub(crate) world: World,
    pub(crate) store: Store,
}

/// An API client with a project, roles and an optional extra header.
#[derive(Clone, Copy)]
pub(crate) struct Caller<'r> {
    rig: &'r Rig,
    project: &'r str,
    roles: &'r str,
    header: Option<(&'r str, &'r str)>,
}

impl Rig {
    pub(crate) async fn on(wire: &Wire) -> Self {
        Self::configured(wire, |_| ()).await
    }

    pub(crate) async fn configured(wire: &Wire, change: impl FnOnce(&mut Settings)) -> Self {
        let spec = Spec::held()
            .over(wire)
            .ns_records(&["ns1.example.net.", "ns2.example.net."])
            .beginning(Timestamp::from_micros(1_795_394_590_000_000))
            .configured(change);
        let world = World::start(spec).await.unwrap();
        Self { store: world.store().clone(), world }
    }

    /// A deployment with notifications enabled. They stay in the outbox, where the test can read them.
    pub(crate) async fn notifying(wire: &Wire) -> Self {
        Self::configured(wire, |config| {
            config.notifications.driver = NotificationDriver::Log;
            config.notifications.interval = Duration::from_secs(1_000_000);
        })
        .await
    }

    /// Event type and payload of each notification in the outbox, in order.
    pub(crate) async fn told(&self) -> Vec<(String, Value)> {
        let read = self.store.read(|tx| {
            Box::pin(async move {
                let mut told = outbox::first(tx, "info", 1000).await?;
                told.extend(outbox::first(tx, "error", 1000).await?);
                told.sort_by_key(|one| one.id);
                Ok(told)
            })
        });
        let waiting = read.await.map_err(|error: StoreError| error).unwrap();
        let told = |body: &str| {
            let message: Value = serde_json::from_str(body).unwrap();
            (message["event_type"].as_str().unwrap().to_owned(), message["payload"].clone())
        };
        waiting.iter().map(|one| told(&one.body)).collect()
    }

    /// The replies stored for retried requests.
    pub(crate) async fn kept_outcomes(&self) -> Vec<String> {
        let mut tx = self.store.begin(Mode::Read).await.unwrap();
        let rows = tx.query("SELECT reply FROM inbox".into(), Vec::new()).await.unwrap();
        rows.into_iter().map(|mut row| row.text("reply").unwrap()).collect()
    }

    /// A member and reader of project `p1`.
    pub(crate) fn member(&self) -> Caller<'_> {
        self.of("p1", "member,reader")
    }

    /// An admin of project `p1`.
    pub(crate) fn admin(&self) -> Caller<'_> {
        self.of("p1", "admin,member,reader")
    }

    pub(crate) fn of<'r>(&'r self, project: &'r str, roles: &'r str) -> Caller<'r> {
        Caller { rig: self, project, roles, header: None }
    }

    /// Advances the clock.
    pub(crate) async fn wait(&self, seconds: u64) {
        self.world.advance(Duration::from_secs(seconds)).await;
    }

    /// The fake worker, which only acknowledges wake-ups.
    pub(crate) fn worker(&self) -> &Faked {
        self.world.held_worker().unwrap()
    }

    /// Reports the outcome of the zone's latest change, as a worker would.
    pub(crate) async fn report(&self, zone: &str, outcome: Outcome) {
        self.report_answers(zone, outcome, Vec::new()).await;
    }

    /// Like `report`, with the name servers' answers.
    pub(crate) async fn report_answers(
        &self,
        zone: &str,
        outcome: Outcome,
        answers: Vec<(NameserverId, Answer)>,
    ) {
        self.world.report(zone, outcome, answers).await.unwrap();
    }

    /// Sends a heartbeat for `service`.
    pub(crate) async fn heartbeat(&self, service: &str, host: &str) {
        let message = Heartbeat {
            service_name: service.into(),
            hostname: host.into(),
            instance: InstanceId::random(),
            health: Health::Up,
            stats: BTreeMap::from([("calls".into(), "3".into())]),
            capabilities: BTreeMap::new(),
        };
        self.world.service::<Central>().call(&Cx::system(Duration::from_secs(30)), message).await.unwrap();
    }

    pub(crate) fn now(&self) -> Timestamp {
        self.world.clock().now()
    }
}

impl Client for Caller<'_> {
    type Sent<T> = Pending<T>;

    fn exchange<T>(&self, request: Request, then: impl FnOnce(Reply) -> T + 'static) -> Pending<T> {
        let api = self.rig.world.api().clone().caller(self.project, self.roles).with("Host", "dns.example");
        api.exchange(request.with(self.header.as_slice()), then)
    }
}

impl<'r> Caller<'r> {
    /// The same caller with one more header.
    pub(crate) fn with(self, name: &'r str, value: &'r str) -> Self {
        Self { header: Some((name, value)), ..self }
    }

    /// Creates a zone and returns its ID.
    pub(crate) async fn zone(&self, name: &str) -> String {
        self.post("/v2/zones", json!({"name": name, "email": "a@example.org"})).await.is(202).id()
    }

    /// Creates a recordset and returns its ID.
    pub(crate) async fn recordset(&self, zone: &str, name: &str, kind: &str, records: &[&str]) -> String {
        let body = json!({"name": name, "type": kind, "records": records});
        let status = if records.is_empty() { 201 } else { 202 };
        self.post(&format!("/v2/zones/{zone}/recordsets"), body).await.is(status).id()
    }
}
