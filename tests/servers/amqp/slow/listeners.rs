//! A real oslo.messaging listener starts after Ordain has tried to publish, and gets the event.

use std::io::{BufRead as _, BufReader};
use std::process::Stdio;

use lapin::options::{ExchangeDeclareOptions, ExchangeDeleteOptions, QueueDeclareOptions};
use lapin::types::{AMQPValue, FieldTable};
use lapin::{Channel, Connection, ConnectionProperties, ExchangeKind};
use ordain::internal::transport::amqp::{Destination, Notifier, Outgoing, QueueKind};
use ordain_config::{AmqpConfig, BrokerUrl, Settings};
use serde_json::json;

use crate::support::oslo::oslo;
use crate::support::rabbitmq::{Rabbit, unique_prefix};
use crate::support::wait::eventually;

/// A publisher whose exchange and topic are both named `name`.
struct Publisher {
    name: String,
    notifier: Notifier,
    channel: Channel,
    _connection: Connection,
}

impl Publisher {
    async fn new(kind: Option<QueueKind>, durable: bool) -> Self {
        let (name, url) = (unique_prefix(), Rabbit::shared().url());
        let broker =
            AmqpConfig { urls: vec![BrokerUrl::parse(&url).unwrap()], ..Settings::default().transport.amqp };
        let to = Destination { exchange: name.clone(), topics: vec![name.clone()], durable };
        let connection = Connection::connect(&url, ConnectionProperties::default()).await.unwrap();
        let channel = connection.create_channel().await.unwrap();
        Self { name, notifier: Notifier::new(broker, to).creating(kind), channel, _connection: connection }
    }

    /// Declares the queue as a service with another exchange does.
    async fn declare_queue(&self, kind: &str) {
        let mut arguments = FieldTable::default();
        if kind == "quorum" {
            arguments.insert("x-queue-type".into(), AMQPValue::LongString("quorum".into()));
        }
        let options = QueueDeclareOptions { durable: kind != "transient", ..QueueDeclareOptions::default() };
        self.channel.queue_declare(format!("{}.info", self.name).into(), options, arguments).await.unwrap();
    }

    async fn publish(&self) -> Result<(), String> {
        let body = json!({"event_type": "dns.zone.create", "priority": "INFO", "publisher_id": "test", "payload": {}});
        let message = Outgoing { id: 1, lane: None, priority: "info", body: body.to_string() };
        let (sent, failure) = self.notifier.publish(&[message]).await;
        assert_eq!(sent.is_empty(), failure.is_some());
        failure.map_or(Ok(()), Err)
    }

    async fn until_published(&self) {
        eventually(async || self.publish().await).await;
    }

    /// Starts a listener, which must get the event. One that `is_unsent` is published once the listener runs.
    async fn assert_received(&self, arguments: &[&str], is_unsent: bool) {
        let mut listener =
            oslo("oslo_listener.py").arg(&self.name).args(arguments).stdout(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(listener.stdout.take().unwrap()).lines().map(Result::unwrap);
        if lines.next().is_some() && is_unsent {
            self.until_published().await;
        }
        let event = lines.next();
        assert!(listener.wait().unwrap().success(), "the listener {arguments:?} failed");
        assert_eq!(event.as_deref(), Some("dns.zone.create"));
    }
}

/// The broker of the RabbitMQ 4 run refuses transient queues.
fn allows_transient_queues() -> bool {
    std::env::var_os("ORDAIN_RABBITMQ_PREFIX").is_none()
}

fn listener_kinds() -> impl Iterator<Item = &'static str> {
    ["quorum", "durable"].into_iter().chain(allows_transient_queues().then_some("transient"))
}

#[tokio::test(flavor = "multi_thread")]
async fn events_wait_for_the_first_listener_of_any_kind() {
    for kind in listener_kinds() {
        for (durable, arguments) in
            [(false, &[kind][..]), (true, &[kind]), (false, &[kind, &unique_prefix()])]
        {
            let publisher = Publisher::new(None, durable).await;
            let reason = publisher.publish().await.unwrap_err();
            assert!(reason.contains(&format!("{}.info does not exist", publisher.name)), "{reason}");
            publisher.assert_received(arguments, true).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn exchange_follows_an_existing_queue() {
    for kind in listener_kinds() {
        // The setting is the opposite of what the listener needs.
        let publisher = Publisher::new(None, kind == "transient").await;
        publisher.declare_queue(kind).await;
        publisher.publish().await.unwrap();
        publisher.assert_received(&[kind], false).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn exchange_follows_the_queue_that_ordain_creates() {
    let transient = if allows_transient_queues() { "transient" } else { "durable" };
    for (created, durable, kind) in [
        (QueueKind::Quorum, false, "quorum"),
        (QueueKind::Quorum, true, "quorum"),
        (QueueKind::Classic { durable: true }, true, "durable"),
        (QueueKind::Classic { durable: false }, false, transient),
    ] {
        let publisher = Publisher::new(Some(created), durable).await;
        publisher.until_published().await;
        publisher.assert_received(&[kind], false).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn transient_exchange_of_an_earlier_release_works_and_can_be_replaced() {
    let publisher = Publisher::new(Some(QueueKind::Quorum), false).await;
    let (Publisher { name, channel, .. }, transient) = (&publisher, ExchangeDeclareOptions::default());
    channel
        .exchange_declare(name.as_str().into(), ExchangeKind::Topic, transient, FieldTable::default())
        .await
        .unwrap();
    publisher.publish().await.unwrap();

    channel.exchange_delete(name.as_str().into(), ExchangeDeleteOptions::default()).await.unwrap();
    publisher.until_published().await;
    let passive = QueueDeclareOptions { passive: true, ..QueueDeclareOptions::default() };
    eventually(async || {
        let queue =
            channel.queue_declare(format!("{name}.info").into(), passive, FieldTable::default()).await;
        match queue.unwrap().message_count() {
            2 => Ok(()),
            count => Err(format!("{count} events are queued")),
        }
    })
    .await;
    publisher.assert_received(&["quorum"], false).await;
}
