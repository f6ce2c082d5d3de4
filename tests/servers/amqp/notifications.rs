//! Notifications over a real broker: payload fields, ordering, and delivery after a broker outage.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use lapin::options::{BasicGetOptions, QueueDeclareOptions, QueueDeleteOptions};
use lapin::types::{AMQPValue, FieldTable};
use lapin::{BasicProperties, Channel, Connection, ConnectionProperties};
use ordain::deployment::{Dependencies, Deployment, ServiceName, Services};
use ordain::internal::http::LocalApi;
use ordain::internal::transport::amqp::{Destination, Notifier, Outgoing};
use ordain::transport::run_threaded;
use ordain_config::{BrokerUrl, DatabaseUrl, NotificationDriver, PayloadFormat, Settings, TaskName};
use ordain_store::repo::outbox;
use ordain_store::{Store, StoreError};
use serde_json::{Value, json};
use tokio::time::timeout;

use crate::support::client::{Client as _, Scope as _, Scoped};
use crate::support::ports::free_port;
use crate::support::rabbitmq::{Rabbit, unique_prefix};
use crate::support::wait::LIMIT;

fn config(folder: &Path, broker: &Rabbit) -> Settings {
    let mut config = Settings::default();
    config.node.host = "host1".to_owned();
    config.api.listen.clear();
    config.mdns.listen = vec![free_port()];
    config.database.url = DatabaseUrl::SqliteFile(folder.join("ordain.db"));
    config.coordinator.state_path = None;
    config.notifications.driver = NotificationDriver::MessagingV2;
    config.notifications.durable = true;
    config.notifications.interval = Duration::from_millis(100);
    config.notifications.urls = vec![BrokerUrl::parse(&broker.url()).unwrap()];
    config.producer.enabled_tasks.retain(|task| *task != TaskName::PeriodicExists);
    config
}

async fn start(config: &Settings) -> (Deployment, Scoped<LocalApi>) {
    let deployment =
        crate::amqp::deployment::start(config.clone(), ServiceName::WITHOUT_SINK, Dependencies::real()).await;
    let api = member(&deployment).await;
    (deployment, api)
}

async fn member(deployment: &Deployment) -> Scoped<LocalApi> {
    let headers = [("X-Auth-Project-ID", "p1"), ("X-Auth-User-ID", "u1"), ("X-Roles", "member,reader")];
    LocalApi::start(deployment.api().unwrap()).await.with_headers(&headers)
}

async fn create(api: &Scoped<LocalApi>, name: &str) -> Value {
    api.post("/v2/zones", json!({"name": name, "email": "admin@example.org"})).await.is(202).body
}

/// A consumer of a notification queue.
struct Listener {
    channel: Channel,
    queue: String,
    _connection: Connection,
}

impl Listener {
    async fn new(broker: &Rabbit, queue: &str) -> Self {
        Self::with(broker, queue, &[]).await
    }

    /// Declares the queue with custom arguments.
    async fn with(broker: &Rabbit, queue: &str, arguments: &[(&str, AMQPValue)]) -> Self {
        let connection = Connection::connect(&broker.url(), ConnectionProperties::default()).await.unwrap();
        let channel = connection.create_channel().await.unwrap();
        let durable = QueueDeclareOptions { durable: true, ..QueueDeclareOptions::default() };
        let mut table = FieldTable::default();
        for (name, value) in arguments {
            table.insert((*name).into(), value.clone());
        }
        channel.queue_declare(queue.into(), durable, table).await.unwrap();
        Self { channel, queue: queue.to_owned(), _connection: connection }
    }

    /// Returns the next message without unwrapping it.
    async fn raw(&self) -> (Value, BasicProperties) {
        let getting = async {
            loop {
                let options = BasicGetOptions { no_ack: true };
                if let Some(got) = self.channel.basic_get(self.queue.as_str().into(), options).await.unwrap()
                {
                    let delivery = got.delivery;
                    assert_eq!(delivery.routing_key.as_str(), self.queue);
                    // Skip the pool creation at first startup.
                    if String::from_utf8_lossy(&delivery.data).contains("dns.pool.create") {
                        continue;
                    }
                    return (serde_json::from_slice(&delivery.data).unwrap(), delivery.properties);
                }
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        timeout(LIMIT, getting).await.unwrap()
    }

    /// Returns the next message, unwrapped from its oslo envelope.
    async fn next(&self) -> Value {
        let (envelope, _) = self.raw().await;
        assert_eq!(envelope.as_object().unwrap().len(), 2, "{envelope}");
        assert_eq!(envelope["oslo.version"], "2.0");
        serde_json::from_str(envelope["oslo.message"].as_str().unwrap()).unwrap()
    }
}

#[test]
fn changes_are_published_in_order_with_all_fields() {
    let (broker, topic) = (Rabbit::shared(), unique_prefix());
    let folder = tempfile::tempdir().unwrap();
    run_threaded(async {
        let mut config = config(folder.path(), broker);
        config.notifications.topics = vec![topic.clone()];
        let (deployment, api) = start(&config).await;
        let zone = create(&api, "example.org.").await;
        let path = format!("/v2/zones/{}", zone["id"].as_str().unwrap());
        let sets = format!("{path}/recordsets");
        api.patch(&path, json!({"ttl": 600})).await.is(202);
        let body = json!({"name": "www.example.org.", "type": "A", "records": ["192.0.2.1"]});
        let set = api.post(&sets, body).await.is(202).body;
        let set_path = format!("{sets}/{}", set["id"].as_str().unwrap());
        api.put(&set_path, json!({"records": ["192.0.2.2"], "ttl": 60})).await.is(202);
        api.delete(&set_path).await.is(202);
        api.delete(&path).await.is(202);

        let listener = Listener::new(broker, &format!("{topic}.info")).await;
        let (envelope, properties) = listener.raw().await;
        assert_eq!(properties.content_type().as_ref().unwrap().as_str(), "application/json");
        assert_eq!(properties.content_encoding().as_ref().unwrap().as_str(), "utf-8");
        assert_eq!((*properties.delivery_mode(), *properties.priority()), (Some(2), Some(0)));
        assert_eq!(properties.expiration(), &None);
        let first: Value = serde_json::from_str(envelope["oslo.message"].as_str().unwrap()).unwrap();
        let text = |value: &Value| value.as_str().unwrap().to_owned();
        assert_eq!(text(&first["message_id"]).len(), 36);
        assert_eq!(text(&first["_unique_id"]).len(), 32);
        assert_eq!(first["publisher_id"], "central.host1");
        assert_eq!((&first["event_type"], &first["priority"]), (&json!("dns.zone.create"), &json!("INFO")));
        let timestamp = text(&first["timestamp"]);
        assert!(timestamp.len() == 26 && timestamp.as_bytes()[10] == b' ', "{timestamp}");
        assert_eq!(first["_context_project_id"], "p1");
        assert_eq!(first["_context_user_id"], "u1");
        assert_eq!(first["_context_roles"], json!(["member", "reader"]));
        assert_eq!(first["_context_is_admin"], false);
        assert!(text(&first["_context_request_id"]).starts_with("req-"), "{first}");
        let payload = &first["payload"];
        for field in [
            "id",
            "pool_id",
            "project_id",
            "name",
            "email",
            "ttl",
            "type",
            "serial",
            "version",
            "action",
            "status",
            "shared",
        ] {
            assert_eq!(payload[field], zone[field], "{field}");
        }
        assert_eq!((&payload["tenant_id"], &payload["minimum"]), (&json!("p1"), &json!(3600)));
        assert_eq!(text(&payload["created_at"])[..19], text(&zone["created_at"])[..19]);

        let mut ids = BTreeSet::from([text(&first["message_id"])]);
        let mut told = Vec::new();
        for _ in 0..8 {
            told.push(listener.next().await);
        }
        ids.extend(told.iter().map(|message| text(&message["message_id"])));
        assert_eq!(ids.len(), 9);
        let events: Vec<String> = told.iter().map(|message| text(&message["event_type"])).collect();
        assert_eq!(
            events,
            [
                "dns.domain.create",
                "dns.zone.update",
                "dns.domain.update",
                "dns.recordset.create",
                "dns.recordset.update",
                "dns.recordset.delete",
                "dns.zone.delete",
                "dns.domain.delete",
            ]
        );
        assert_eq!(told[1]["payload"]["ttl"], 600);
        let shown = &told[4]["payload"];
        assert_eq!((&shown["id"], &shown["type"], &shown["ttl"]), (&set["id"], &json!("A"), &json!(60)));
        assert_eq!(shown["records"], json!([{"data": "192.0.2.2"}]));
        assert_eq!((&shown["zone_name"], &shown["zone_id"]), (&json!("example.org."), &zone["id"]));
        assert_eq!(told[7]["payload"]["action"], "DELETE");
        deployment.drain().await;
    });
}

#[test]
fn audit_payload_has_old_and_new_value_per_field() {
    let (broker, topic) = (Rabbit::shared(), unique_prefix());
    let folder = tempfile::tempdir().unwrap();
    run_threaded(async {
        let mut config = config(folder.path(), broker);
        config.notifications.payload = PayloadFormat::Audit;
        config.notifications.driver = NotificationDriver::Messaging;
        config.notifications.topics = vec![format!("{topic}-one"), format!("{topic}-two")];
        config.notifications.exchange = "elsewhere".to_owned();
        let (deployment, api) = start(&config).await;
        let zone = create(&api, "example.org.").await;
        let path = format!("/v2/zones/{}", zone["id"].as_str().unwrap());
        let sets = format!("{path}/recordsets");
        let body = json!({"name": "www.example.org.", "type": "A", "records": ["192.0.2.1", "192.0.2.0"]});
        let set_path = format!("{sets}/{}", api.post(&sets, body).await.is(202).id());
        api.put(&set_path, json!({"records": ["192.0.2.2"], "ttl": 60})).await.is(202);
        api.delete(&path).await.is(202);

        for topic in &config.notifications.topics {
            let listener = Listener::new(broker, &format!("{topic}.info")).await;
            let (mut updates, mut fields) = (Vec::new(), BTreeSet::new());
            loop {
                let (message, _) = listener.raw().await;
                let payload = &message["payload"];
                assert_eq!(
                    (&payload["zone_name"], &payload["zone_id"]),
                    (&json!("example.org."), &zone["id"])
                );
                match message["event_type"].as_str().unwrap() {
                    "dns.zone.create" => {
                        assert_eq!(
                            (&payload["recordset_name"], &payload["old_data"]),
                            (&json!(null), &json!(null))
                        );
                        fields.insert(payload["changed_field"].as_str().unwrap().to_owned());
                    }
                    "dns.recordset.update" => updates.push(payload.clone()),
                    "dns.domain.delete" => {
                        assert_eq!(payload["changed_field"], json!(null));
                        break;
                    }
                    _ => {}
                }
            }
            assert!(fields.contains("name") && fields.contains("email") && !fields.contains("description"));
            let of = |field: &str| updates.iter().find(|update| update["changed_field"] == field).unwrap();
            assert_eq!(updates.len(), 2);
            assert_eq!((&of("ttl")["old_data"], &of("ttl")["new_data"]), (&json!(null), &json!(60)));
            let records = of("records");
            assert_eq!(records["recordset_name"], "www.example.org.");
            assert_eq!(
                (&records["old_data"], &records["new_data"]),
                (&json!("192.0.2.0 192.0.2.1"), &json!("192.0.2.2"))
            );
        }
        deployment.drain().await;
    });
}

#[test]
fn notifications_survive_broker_outage_and_restart() {
    let mut broker = Rabbit::start();
    let folder = tempfile::tempdir().unwrap();
    run_threaded(async {
        let config = config(folder.path(), &broker);
        let (deployment, api) = start(&config).await;
        create(&api, "before.example.").await;
        let listener = Listener::new(&broker, "notifications.info").await;
        for event in ["dns.zone.create", "dns.domain.create"] {
            assert_eq!(listener.next().await["event_type"], event);
        }
        broker.kill();
        for n in 0..4 {
            create(&api, &format!("during{n}.example.")).await;
        }
        deployment.drain().await;
        let (deployment, api) = start(&config).await;
        create(&api, "restarted.example.").await;
        broker.start_again();
        create(&api, "after.example.").await;

        let listener = Listener::new(&broker, "notifications.info").await;
        let mut told = BTreeSet::new();
        while told.len() < 12 {
            let message = listener.next().await;
            let name = message["payload"]["name"].as_str().unwrap().to_owned();
            // This one is sent again if its publisher confirm was lost in the crash.
            if name != "before.example." {
                told.insert((name, message["event_type"].as_str().unwrap().to_owned()));
            }
        }
        let names: BTreeSet<&str> = told.iter().map(|(name, _)| name.split_once('.').unwrap().0).collect();
        assert_eq!(names, BTreeSet::from(["after", "during0", "during1", "during2", "during3", "restarted"]));
        deployment.drain().await;
    });
}

#[test]
fn existing_queues_are_reused_and_full_queue_blocks_no_other() {
    let (broker, topic) = (Rabbit::shared(), unique_prefix());
    let folder = tempfile::tempdir().unwrap();
    run_threaded(async {
        let mut config = config(folder.path(), broker);
        config.notifications.topics = vec![topic.clone()];
        config.notifications.api_faults = true;
        let quorum = [("x-queue-type", AMQPValue::LongString("quorum".into()))];
        let listener = Listener::with(broker, &format!("{topic}.info"), &quorum).await;
        let full = [
            ("x-max-length", AMQPValue::LongInt(1)),
            ("x-overflow", AMQPValue::LongString("reject-publish".into())),
        ];
        let _faults = Listener::with(broker, &format!("{topic}.error"), &full).await;
        let (deployment, api) = start(&config).await;
        for n in 0..4 {
            assert!((400..500).contains(&api.get("/v2/zones/nothing").await.status));
            let name = format!("z{n}.example.");
            create(&api, &name).await;
            for event in ["dns.zone.create", "dns.domain.create"] {
                let message = listener.next().await;
                assert_eq!(
                    (&message["event_type"], &message["payload"]["name"]),
                    (&json!(event), &json!(name))
                );
            }
        }
        // No notification is lost while the queue is missing.
        listener
            .channel
            .queue_delete(listener.queue.as_str().into(), QueueDeleteOptions::default())
            .await
            .unwrap();
        create(&api, "last.example.").await;
        let listener = Listener::new(broker, &format!("{topic}.info")).await;
        assert_eq!(listener.next().await["payload"]["name"], "last.example.");
        deployment.drain().await;
    });
}

#[test]
fn shared_queue_is_created_only_as_the_configured_kind() {
    let broker = Rabbit::shared();
    let quorum = [("x-queue-type", AMQPValue::LongString("quorum".into()))];
    for (configured, listener_arguments) in [(None, &quorum[..]), (Some(true), &quorum), (Some(false), &[])] {
        let (folder, topic) = (tempfile::tempdir().unwrap(), unique_prefix());
        run_threaded(async {
            let mut settings = config(folder.path(), broker);
            settings.notifications.topics = vec![format!("{topic}-one"), format!("{topic}-two")];
            settings.notifications.exchange.clone_from(&topic);
            settings.notifications.quorum_queue = configured;
            let store = Store::open("sqlite::memory:").await.unwrap();
            let dependencies = Dependencies { store: Some(store.clone()), ..Dependencies::real() };
            let mut deployment =
                Deployment::launch_with(settings, &Services::of(ServiceName::WITHOUT_SINK), dependencies)
                    .await
                    .unwrap();
            deployment.ready().await.unwrap();
            create(&member(&deployment).await, "early.example.").await;
            let sent = async {
                while waiting(&store).await > 0 {
                    tokio::time::sleep(Duration::from_millis(20)).await;
                }
            };
            // Without a kind, nothing leaves during many attempts.
            let limit = if configured.is_some() { LIMIT } else { Duration::from_secs(2) };
            assert_eq!(timeout(limit, sent).await.is_ok(), configured.is_some());
            // Declaring fails if the queue exists as another kind. The second one takes its kind from the first.
            for name in ["one", "two"] {
                let listener =
                    Listener::with(broker, &format!("{topic}-{name}.info"), listener_arguments).await;
                for event in ["dns.zone.create", "dns.domain.create"] {
                    assert_eq!(listener.next().await["event_type"], event);
                }
            }
            deployment.drain().await;
        });
    }
}

/// The broker of the RabbitMQ 4 run refuses transient queues.
#[test]
fn transient_queue_is_made_durable_if_the_broker_refuses_it() {
    let (folder, topic) = (tempfile::tempdir().unwrap(), unique_prefix());
    let mut broker = config(folder.path(), Rabbit::shared()).transport.amqp;
    broker.urls = vec![BrokerUrl::parse(&Rabbit::shared().url()).unwrap()];
    let to = Destination { exchange: topic.clone(), topics: vec![topic], durable: false };
    let message = [Outgoing { id: 7, lane: None, priority: "info", body: "{}".into() }];
    run_threaded(async {
        let notifier = Notifier::new(broker, to);
        let mut outcome = notifier.publish(&message).await;
        if outcome.1.as_ref().is_some_and(|error| error.contains("transient_nonexcl_queues")) {
            outcome = notifier.publish(&message).await;
        }
        assert_eq!(outcome, (vec![7], None));
        notifier.close().await;
    });
}

#[test]
fn exists_events_are_emitted_periodically() {
    let (broker, topic) = (Rabbit::shared(), unique_prefix());
    let folder = tempfile::tempdir().unwrap();
    run_threaded(async {
        let mut config = config(folder.path(), broker);
        config.notifications.topics = vec![topic.clone()];
        config.producer.enabled_tasks = TaskName::ALL.to_vec();
        config.producer.periodic_exists.interval = Duration::from_secs(1);
        config.producer.periodic_exists.batch_size = 2;
        let (deployment, api) = start(&config).await;
        for n in 0..5 {
            create(&api, &format!("z{n}.example.")).await;
        }
        let listener = Listener::new(broker, &format!("{topic}.info")).await;
        let mut told = BTreeSet::new();
        while told.len() < 10 {
            let message = listener.next().await;
            let event = message["event_type"].as_str().unwrap().to_owned();
            if !event.ends_with(".exists") {
                continue;
            }
            let payload = &message["payload"];
            let (begin, end) = (&payload["audit_period_beginning"], &payload["audit_period_ending"]);
            assert!(begin.as_str().unwrap() < end.as_str().unwrap(), "{message}");
            assert_eq!(payload["email"], "admin@example.org");
            told.insert((payload["name"].as_str().unwrap().to_owned(), event));
        }
        deployment.drain().await;
    });
}

async fn waiting(store: &Store) -> usize {
    let found: Result<_, StoreError> = store.read(|tx| Box::pin(outbox::first(tx, "info", 1000))).await;
    found.unwrap().len()
}
