//! The transport's queues on virtual hosts with a default queue type, also next to those of earlier releases.

use lapin::options::QueueDeclareOptions;
use lapin::types::{AMQPValue, FieldTable};
use lapin::{Connection, ConnectionProperties};
use ordain::internal::transport::probe::PassGate;
use ordain::transport::run_threaded;
use ordain_config::Settings;

use crate::amqp::instance_churn::{drain, mount, node_at, probe};
use crate::suites::transport::patient;
use crate::support::rabbitmq::{Rabbit, unique_prefix};
use crate::support::wait::until;

/// Declares a queue as 0.2.0 does without `quorum_queues`: with an expiry and no type.
async fn declare_without_type(url: &str, queue: &str) {
    let config = Settings::default().transport.amqp;
    let mut arguments = FieldTable::default();
    arguments.insert("x-max-length".into(), AMQPValue::LongLongInt(config.queue_length.into()));
    arguments.insert("x-max-length-bytes".into(), AMQPValue::LongLongInt(256 << 20));
    arguments.insert("x-overflow".into(), AMQPValue::LongString("reject-publish".into()));
    arguments.insert(
        "x-expires".into(),
        AMQPValue::LongLongInt(config.queue_grace.as_millis().try_into().unwrap()),
    );
    let connection = Connection::connect(url, ConnectionProperties::default()).await.unwrap();
    let channel = connection.create_channel().await.unwrap();
    channel.queue_declare(queue.into(), QueueDeclareOptions::durable(), arguments).await.unwrap();
}

#[test]
fn expiring_queues_are_classic_and_those_of_earlier_releases_still_work() {
    for default in ["quorum", "classic"] {
        let (broker, host) = (Rabbit::shared(), unique_prefix());
        broker.control(&["add_vhost", &host, "--default-queue-type", default]);
        broker.control(&["set_permissions", "-p", &host, "guest", ".*", ".*", ".*"]);
        let url = format!("amqp://guest:guest@{}/{host}", broker.address());
        run_threaded(async move {
            for (prefix, expected) in [("new", "classic"), ("old", default)] {
                let queues = [format!("{prefix}.probe"), format!("{prefix}.probe.here")];
                for queue in queues.iter().filter(|_| prefix == "old") {
                    declare_without_type(&url, queue).await;
                }
                let (server, client) =
                    (node_at(&url, prefix, false).await, node_at(&url, prefix, false).await);
                let (state, serving) = mount(&server).await;
                state.open(1);
                assert_eq!(probe(&client).call(&patient(), PassGate(7)).await, Ok(7));
                until(&format!("one consumer on each of the {expected} queues {queues:?}"), || {
                    let listed = broker.control(&["list_queues", "-p", &host, "name", "type", "consumers"]);
                    queues.iter().all(|queue| listed.contains(&format!("{queue}\t{expected}\t1\n")))
                });
                // An old process can join without a mismatch.
                for queue in queues.iter().filter(|_| default == "classic") {
                    declare_without_type(&url, queue).await;
                }
                drain(serving).await;
            }
        });
    }
}
