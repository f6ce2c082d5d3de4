//! A sink process on a real broker: its queues, dead letters, and outages of central and of a broker address.

use std::path::Path;

use lapin::options::{
    BasicGetOptions, BasicPublishOptions, ExchangeDeclareOptions, QueueBindOptions, QueueDeclareOptions,
    QueueDeleteOptions,
};
use lapin::types::{AMQPValue, FieldTable};
use lapin::{BasicProperties, Channel, Connection, ConnectionProperties, ExchangeKind};
use serde_json::{Value, json};

use crate::support::client::Client as _;
use crate::support::events::{enveloped, instance_created, instance_deleted};
use crate::support::part::Part;
use crate::support::ports::free_port;
use crate::support::proxy::Wire;
use crate::support::rabbitmq::{Rabbit, unique_prefix};
use crate::support::server::{Server, run};
use crate::support::wait::until_async;

/// The other five services, and a publisher whose exchange and topic are both named `name`.
pub(crate) struct Cloud {
    server: Server,
    zone: String,
    pub(crate) name: String,
    pub(crate) channel: Channel,
    _connection: Connection,
}

fn transport(name: &str) -> String {
    format!(
        "transport.kind = 'amqp'\ntransport.amqp.urls = ['{}']\ntransport.amqp.exchange_prefix = '{name}'\n",
        Rabbit::shared().url()
    )
}

impl Cloud {
    pub(crate) async fn start(folder: &Path) -> Self {
        let name = unique_prefix();
        let server = Server::serve_natively(folder, &transport(&name));
        server.until("/v2/zones", |status, _| status == 200);
        let zone =
            server.post("/v2/zones", json!({"name": "vm.example.", "email": "a@b.example"})).is(202).body;
        let connection =
            Connection::connect(&Rabbit::shared().url(), ConnectionProperties::default()).await.unwrap();
        let channel = connection.create_channel().await.unwrap();
        Self { server, zone: zone["id"].as_str().unwrap().to_owned(), name, channel, _connection: connection }
    }

    /// Starts a sink. Its database does not exist.
    pub(crate) fn sink(&self, folder: &Path, settings: &str) -> Part {
        let Self { name, zone, .. } = self;
        let handler =
            format!("zone_id = '{zone}'\ncontrol_exchange = '{name}'\nnotification_topics = ['{name}']\n");
        let settings = format!(
            "{}database.url = 'postgresql://nobody@{}/none'\n\
             [sink]\nenabled_notification_handlers = ['nova_fixed', 'neutron_floatingip']\n{settings}\n\
             [sink.handlers.nova_fixed]\n{handler}[sink.handlers.neutron_floatingip]\n{handler}",
            transport(name),
            free_port()
        );
        let mut sink = Part::start(folder, "sink", "sink", &settings);
        sink.until_ready();
        sink
    }

    fn queue(&self) -> String {
        format!("{}.info", self.name)
    }

    /// Declares the exchange and its default queue as oslo.messaging does, which fails if they exist with other settings.
    async fn declare(&self, durable_exchange: bool, queue_type: &str) {
        let (exchange, queue) = (self.name.as_str(), self.queue());
        let options =
            ExchangeDeclareOptions { durable: durable_exchange, ..ExchangeDeclareOptions::default() };
        self.channel
            .exchange_declare(exchange.into(), ExchangeKind::Topic, options, FieldTable::default())
            .await
            .unwrap();
        let mut arguments = FieldTable::default();
        arguments.insert("x-queue-type".into(), AMQPValue::LongString(queue_type.into()));
        self.channel
            .queue_declare(queue.as_str().into(), QueueDeclareOptions::durable(), arguments)
            .await
            .unwrap();
        let (options, key) = (QueueBindOptions::default(), queue.as_str());
        self.channel
            .queue_bind(key.into(), exchange.into(), key.into(), options, FieldTable::default())
            .await
            .unwrap();
    }

    async fn publish(&self, body: impl ToString) {
        let (exchange, key, body) = (self.name.as_str().into(), self.queue().into(), body.to_string());
        let options = BasicPublishOptions::default();
        self.channel
            .basic_publish(exchange, key, options, body.as_bytes(), BasicProperties::default())
            .await
            .unwrap();
    }

    async fn ready_messages(&self, queue: &str) -> u32 {
        let options = QueueDeclareOptions { passive: true, ..QueueDeclareOptions::default() };
        self.channel
            .queue_declare(queue.into(), options, FieldTable::default())
            .await
            .unwrap()
            .message_count()
    }

    /// Waits until the zone's A recordsets have exactly these first labels.
    pub(crate) async fn until_hosts(&self, hosts: &[&str]) {
        let path = format!("/v2/zones/{}/recordsets?type=A&sort_key=name&limit=max", self.zone);
        let expected: Vec<Value> = hosts.iter().map(|host| json!(format!("{host}.vm.example."))).collect();
        until_async(&format!("the hosts {hosts:?}"), async || {
            let page = self.server.get(&path);
            page["recordsets"]
                .as_array()
                .is_some_and(|sets| sets.iter().map(|set| &set["name"]).eq(&expected))
        })
        .await;
    }
}

#[tokio::test]
async fn publishers_choose_the_kind_of_the_shared_queue() {
    let folder = tempfile::tempdir().unwrap();
    let cloud = Cloud::start(folder.path()).await;
    let _sink = cloud.sink(folder.path(), "");
    cloud.declare(true, "quorum").await;
    cloud.publish(enveloped(&instance_created("1", "a", &["10.0.0.1"]))).await;
    cloud.until_hosts(&["a"]).await;

    cloud.channel.queue_delete(cloud.queue().into(), QueueDeleteOptions::default()).await.unwrap();
    cloud.declare(true, "classic").await;
    cloud.publish(instance_created("2", "b", &["10.0.0.2"])).await;
    cloud.publish(instance_deleted("1")).await;
    cloud.until_hosts(&["b"]).await;
    cloud.server.until("/v2/service_statuses?service_name=sink", |_, page| {
        page["service_statuses"][0]["status"] == "UP"
    });
}

#[tokio::test]
async fn a_pool_gets_copies_and_rejected_events_become_dead_letters() {
    let folder = tempfile::tempdir().unwrap();
    let cloud = Cloud::start(folder.path()).await;
    let settings = format!("listener_pool_name = '{}.pool'\ndeclare_exchanges = 'transient'", cloud.name);
    let sink = cloud.sink(folder.path(), &settings);
    cloud.declare(false, "classic").await;
    let dead_letters = format!("{}.sink.dead_letter", cloud.name);
    cloud.channel.queue_delete(dead_letters.as_str().into(), QueueDeleteOptions::default()).await.unwrap();

    let rejected = [
        (String::from("{\"oslo"), "not valid JSON"),
        (instance_created("1", "a b", &["10.0.0.1"]).to_string(), "nova_fixed: template"),
    ];
    for (body, _) in &rejected {
        cloud.publish(body).await;
    }
    cloud.publish(json!({"event_type": "compute.instance.update"})).await;
    until_async("two dead letters", async || sink.log().matches("dead-lettered").count() == 2).await;
    cloud.publish(instance_created("2", "b", &["10.0.0.2"])).await;
    cloud.until_hosts(&["b"]).await;
    let reported = format!("wait in the queue {dead_letters}: ");
    cloud.server.until("/v2/status/findings", |_, list| list.to_string().contains(&format!("{reported}2")));
    for (body, reason) in rejected {
        let options = BasicGetOptions { no_ack: true };
        let letter =
            cloud.channel.basic_get(dead_letters.as_str().into(), options).await.unwrap().unwrap().delivery;
        assert_eq!(letter.data, body.as_bytes());
        let headers = letter.properties.headers().clone().unwrap();
        let given = headers.inner()["x-ordain-reason"].as_long_string().unwrap().to_string();
        assert!(given.contains(reason), "{given}");
    }
    assert_eq!(cloud.ready_messages(&dead_letters).await, 0);
    assert_eq!(cloud.ready_messages(&cloud.queue()).await, 4, "other consumers keep their messages");
    cloud
        .server
        .until("/v2/status/findings", |status, list| status == 200 && !list.to_string().contains(&reported));
}

#[tokio::test]
async fn refused_dead_letter_waits_without_redelivering_other_events() {
    let folder = tempfile::tempdir().unwrap();
    let (cloud, broker) = (Cloud::start(folder.path()).await, Rabbit::shared());
    let (name, dead_letters) = (cloud.name.as_str(), format!("{}.sink.dead_letter", cloud.name));
    cloud.declare(true, "quorum").await;
    // The permissions of the manual, at first without `amq.default`.
    let permit = |write: &str| {
        let (configure, read) = (format!("^{dead_letters}$"), format!("^({name}.info|{name})$"));
        broker.control(&["set_permissions", name, &configure, &format!("^({write})$"), &read]);
    };
    broker.control(&["add_user", name, "secret"]);
    permit(&cloud.queue());
    let mut sink =
        cloud.sink(folder.path(), &format!("urls = ['amqp://{name}:secret@{}/%2f']", broker.address()));

    cloud.publish("not an event").await;
    let hosts: Vec<String> = (100..200).map(|number| format!("host{number}")).collect();
    for host in &hosts {
        cloud.publish(instance_created(host, host, &["10.0.0.1"])).await;
    }
    cloud.until_hosts(&hosts.iter().map(String::as_str).collect::<Vec<_>>()).await;
    let health = sink.until_health(|health| health.contains("sink dead letters"));
    assert!(health.contains("needs the write permission on amq.default"), "{health}");

    permit(&format!("{name}.info|amq.default"));
    sink.until_ready();
    assert_eq!(cloud.ready_messages(&dead_letters).await, 1);
    assert_eq!(sink.log().matches("sink connected to broker").count(), 1, "{}", sink.log());
}

#[tokio::test]
async fn events_survive_the_loss_of_central_a_sink_and_a_broker_address() {
    let folder = tempfile::tempdir().unwrap();
    let mut cloud = Cloud::start(folder.path()).await;
    cloud.declare(true, "classic").await;
    let wire = Wire::to(Rabbit::shared().address());
    let hosts =
        [free_port(), wire.address(), Rabbit::shared().address()].map(|at| format!("guest:guest@{at}"));
    let mut sink = cloud.sink(folder.path(), &format!("urls = ['rabbit://{}/']", hosts.join(",")));

    cloud.server.kill();
    cloud.publish(instance_created("1", "a", &["10.0.0.1"])).await;
    sink.until_health(|report| report.contains("sink queues"));
    sink.kill();
    until_async("the event to return to its queue", async || cloud.ready_messages(&cloud.queue()).await == 1)
        .await;
    sink.start_again();
    cloud.server.start_again();
    cloud.until_hosts(&["a"]).await;
    assert_eq!(cloud.ready_messages(&format!("{}.sink.dead_letter", cloud.name)).await, 0);

    // A dry run reaches central through the broker and changes nothing.
    let file = folder.path().join("event.json");
    std::fs::write(&file, instance_deleted("1").to_string()).unwrap();
    let shown =
        run(&["sink", "test", file.to_str().unwrap(), "--config", sink.config().to_str().unwrap()]).unwrap();
    assert!(shown.contains("remove a.vm.example. A 10.0.0.1"), "{shown}");

    sink.terminate();
    assert!(sink.until_ended().success());
    sink.start_again();
    sink.until_ready();
    wire.cut();
    cloud.publish(instance_created("2", "b", &["10.0.0.2"])).await;
    cloud.until_hosts(&["a", "b"]).await;
}
