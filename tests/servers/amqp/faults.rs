//! AMQP transport failures: broker and consumer crashes, operator actions, overload and poison messages.

use std::time::Duration;

use futures::StreamExt as _;
use lapin::BasicProperties;
use lapin::options::{
    BasicConsumeOptions, BasicGetOptions, BasicPublishOptions, ExchangeDeleteOptions, QueueDeclareOptions,
    QueueDeleteOptions,
};
use lapin::types::FieldTable;
use ordain::internal::transport::Drained;
use ordain::transport::{Cx, Fault};
use ordain_config::{AmqpConfig, BrokerUrl};
use ordain_domain::ids::InstanceId;
use tokio::time::{Instant, timeout};

use crate::support::ports::free_port;
use crate::support::proxy::Wire;
use crate::support::rabbitmq::{Rabbit, certificates};
use crate::support::wait::LIMIT;
use crate::support::works::{
    NO_HEARTBEAT, Node, Note, Once, Twice, at, channel, config, immediately, patient, run,
};

#[test]
fn broker_crash_fails_calls_fast_and_services_recover() {
    let mut broker = Rabbit::start();
    run(async move {
        let node = Node::start(&AmqpConfig { heartbeat: NO_HEARTBEAT, ..config(&[&broker.url()]) }).await;
        let (state, serving) = node.mount(4).await;
        let calls = [node.twice(1), node.once(2)];
        state.begun(2).await;
        broker.kill();
        for call in calls {
            let fault = call.await.unwrap().unwrap_err();
            assert_eq!((fault.kind.as_ref(), fault.maybe_done), ("connection_lost", true), "{fault}");
        }
        let fault = immediately(node.works.call(&patient(), Twice(3))).unwrap_err();
        assert_eq!((fault.kind.as_ref(), fault.maybe_done), ("broker_away", false), "{fault}");
        state.open(2);

        broker.start_again();
        node.works_again(&state).await;
        let one = node.works.at(serving.endpoint().instance);
        state.open(1);
        assert_eq!(one.call(&patient(), Once(4)).await, Ok(4));
        assert_eq!(node.works.fanout(&patient(), Note(5)).await, Ok(()));
        let begun = state.begun(5).await;
        assert_eq!(begun.iter().filter(|number| **number == 2).count(), 1);
        assert!(begun.contains(&5));

        // The transport also recovers after a clean stop and a restart without the broker's data.
        broker.stop();
        std::fs::remove_dir_all(broker.folder().join("data")).unwrap();
        broker.start_again();
        node.works_again(&state).await;
    });
}

#[test]
fn heartbeat_detects_stalled_broker() {
    let mut broker = Rabbit::start();
    run(async move {
        let heartbeat = Duration::from_secs(1);
        let node = Node::start(&AmqpConfig { heartbeat, ..config(&[&broker.url()]) }).await;
        let (state, _serving) = node.mount(4).await;
        let call = node.twice(1);
        state.begun(1).await;
        broker.pause();
        let fault = call.await.unwrap().unwrap_err();
        assert_eq!((fault.kind.as_ref(), fault.maybe_done), ("connection_lost", true), "{fault}");
        broker.resume();
        state.open(1);
        node.works_again(&state).await;
    });
}

#[test]
fn broker_memory_alarm_fails_calls_fast() {
    let broker = Rabbit::start();
    run(async move {
        let node = Node::start(&config(&[&broker.url()])).await;
        let (state, _serving) = node.mount(4).await;
        broker.control(&["set_vm_memory_high_watermark", "absolute", "1"]);
        // The broker only reports the block to connections that publish.
        let told = async {
            loop {
                let fault = node.works.call(&Cx::system(Duration::from_secs(5)), Twice(1)).await.err();
                if fault.is_some_and(|fault| fault.kind == "broker_blocked") {
                    return;
                }
            }
        };
        state.open(10);
        timeout(LIMIT, told).await.unwrap();
        let fault = immediately(node.works.call(&patient(), Once(2))).unwrap_err();
        assert_eq!((fault.kind.as_ref(), fault.maybe_done), ("broker_blocked", false), "{fault}");
        broker.control(&["set_vm_memory_high_watermark", "absolute", "1GB"]);
        node.works_again(&state).await;
        assert!(!state.begun_now().contains(&2));
    });
}

#[test]
fn services_start_before_broker_and_use_any_reachable_url() {
    let broker = Rabbit::shared();
    run(async move {
        let wire = Wire::to(broker.address());
        wire.cut();
        let (closed, wired) = (at(free_port()), at(wire.address()));
        let node = Node::start_early(&config(&[&closed, &wired])).await;
        // Mounting must end because no broker is there, not because `serve` gives up waiting after 30 s.
        let (state, _serving) = timeout(Duration::from_secs(15), node.mount(4)).await.unwrap();
        assert!(!node.amqp.is_connected());
        wire.mend();
        node.works_again(&state).await;
        assert!(node.amqp.is_connected());
    });
}

#[test]
fn repeatable_messages_fail_over_when_consumer_is_lost() {
    let broker = Rabbit::shared();
    run(async move {
        let wire = Wire::to(broker.address());
        let near = config(&[&broker.url()]);
        let far = AmqpConfig { urls: vec![BrokerUrl::parse(&at(wire.address())).unwrap()], ..near.clone() };
        let (caller, lost) = (Node::start(&near).await, Node::start(&far).await);
        let (first, _serving) = lost.mount(4).await;
        let calls = (caller.twice(1), caller.once(2));
        assert_eq!(caller.works.cast(&patient(), Note(3)).await, Ok(()));
        first.begun(3).await;
        let (second, _serving) = caller.mount(4).await;
        wire.cut();
        second.open(3);
        assert_eq!(calls.0.await.unwrap(), Ok(1));
        let mut begun = second.begun(2).await;
        begun.sort_unstable();
        assert_eq!(begun, [1, 3]);

        // The non-repeatable call ran only on the first instance, and its reply was lost with the connection.
        calls.1.abort();
        first.open(3);
        wire.mend();
        lost.works_again(&first).await;
        for state in [&first, &second] {
            assert!(state.begun_now().iter().filter(|number| **number == 2).count() < 2);
        }
        assert!(!second.begun_now().contains(&2));
    });
}

#[test]
fn redelivered_message_runs_only_if_repeatable() {
    let broker = Rabbit::shared();
    run(async move {
        let config = config(&[&broker.url()]);
        let node = Node::start(&config).await;
        let (state, serving) = node.mount(4).await;
        // A fake instance consumes the messages and disconnects without acknowledging them.
        let (thief, stolen) = channel(broker).await;
        let consume = |queue: String| {
            let (options, none) = (BasicConsumeOptions::default(), FieldTable::default());
            stolen.basic_consume(queue.into(), "".into(), options, none)
        };
        let queue = format!("{}.works", config.exchange_prefix);
        let _here = consume(format!("{queue}.here")).await.unwrap();
        let deliveries = consume(queue).await.unwrap();
        serving.drain(Instant::now() + LIMIT).await;
        let calls = async {
            let calls = (node.once(1), node.twice(2));
            deliveries.take(2).for_each(|_| async {}).await;
            calls
        };
        let calls = timeout(LIMIT, calls).await.unwrap();
        let (next, _serving) = node.mount(4).await;
        next.open(1);
        thief.close(200, "".into()).await.unwrap();
        let fault = calls.0.await.unwrap().unwrap_err();
        assert_eq!((fault.kind.as_ref(), fault.maybe_done), ("instance_lost", true));
        assert_eq!(calls.1.await.unwrap(), Ok(2));
        assert_eq!(next.begun_now(), [2]);
        assert!(state.begun_now().is_empty());
    });
}

#[test]
fn deleted_queues_and_exchanges_are_redeclared() {
    let broker = Rabbit::shared();
    run(async move {
        let config = config(&[&broker.url()]);
        let node = Node::start(&config).await;
        let (state, serving) = node.mount(4).await;
        let (_connection, operator) = channel(broker).await;
        let prefix = &config.exchange_prefix;
        let instance = serving.endpoint().instance;
        for queue in [format!("{prefix}.works"), format!("{prefix}.works.{instance}")] {
            operator.queue_delete(queue.into(), QueueDeleteOptions::default()).await.unwrap();
            node.works_again(&state).await;
        }
        // Publishing to a deleted exchange closes the channel, and with it the connection.
        let gone = format!("{prefix}.one");
        operator.exchange_delete(gone.into(), ExchangeDeleteOptions::default()).await.unwrap();
        let one = node.works.at(instance);
        assert!(one.call(&patient(), Twice(1)).await.is_err());
        state.open(1);
        let again = async {
            while one.call(&patient(), Twice(2)).await != Ok(2) {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        };
        timeout(LIMIT, again).await.unwrap();
    });
}

#[test]
fn existing_queues_with_different_settings_are_reused() {
    let broker = Rabbit::shared();
    run(async move {
        let config = config(&[&broker.url()]);
        let old = Node::start(&config).await;
        let (_, serving) = old.mount(4).await;
        let new = Node::start(&AmqpConfig { queue_length: config.queue_length + 1, ..config }).await;
        let (state, _serving) = new.mount(4).await;
        let deadline = Instant::now() + LIMIT;
        assert_eq!(timeout(LIMIT, serving.drain(deadline)).await.unwrap(), Drained::Complete);
        for node in [&old, &new] {
            node.works_again(&state).await;
        }
    });
}

#[test]
fn dead_letter_queue_failure_does_not_block_calls() {
    let broker = Rabbit::shared();
    run(async move {
        let config = config(&[&broker.url()]);
        let (_connection, operator) = channel(broker).await;
        // Conflicting arguments make the transport's declaration fail, as if the queue's broker node were down.
        let dead = format!("{}.dead", config.exchange_prefix);
        let queue =
            operator.queue_declare(dead.into(), QueueDeclareOptions::default(), FieldTable::default());
        queue.await.unwrap();
        let node = Node::start(&config).await;
        let (state, _serving) = node.mount(4).await;
        state.open(1);
        assert_eq!(node.works.call(&patient(), Twice(1)).await, Ok(1));
    });
}

#[test]
fn full_queue_is_overloaded_and_missing_service_is_unreachable() {
    let broker = Rabbit::shared();
    run(async move {
        let node = Node::start(&AmqpConfig { queue_length: 3, ..config(&[&broker.url()]) }).await;
        assert_eq!(node.works.call(&patient(), Twice(1)).await, Err(Fault::unreachable("works")));
        let absent = node.works.at(InstanceId::random());
        assert_eq!(absent.cast(&patient(), Note(1)).await, Err(Fault::unreachable("works")));

        let (state, _serving) = node.mount(1).await;
        let first = node.twice(0);
        state.begun(1).await;
        let mut calls: Vec<_> = (1..10).map(|number| node.twice(number)).collect();
        for _ in 0..6 {
            let (outcome, _, rest) = futures::future::select_all(calls).await;
            calls = rest;
            assert_eq!(outcome.unwrap(), Err(Fault::overloaded("works")));
        }
        state.open(4);
        assert_eq!(first.await.unwrap(), Ok(0));
        for call in calls {
            assert!(call.await.unwrap().is_ok());
        }
    });
}

#[test]
fn expired_message_is_never_run() {
    let broker = Rabbit::shared();
    run(async move {
        let config = config(&[&broker.url()]);
        let node = Node::start(&config).await;
        let (state, _serving) = node.mount(1).await;
        let first = node.twice(1);
        state.begun(1).await;
        let short = Cx::system(Duration::from_millis(300));
        assert_eq!(node.works.call(&short, Twice(2)).await, Err(Fault::timeout()));
        let (_connection, channel) = channel(broker).await;
        let queue = format!("{}.works", config.exchange_prefix);
        let passive = QueueDeclareOptions { passive: true, ..QueueDeclareOptions::default() };
        let look = || channel.queue_declare(queue.clone().into(), passive, FieldTable::default());
        let expired = async { while look().await.unwrap().message_count() > 0 {} };
        timeout(LIMIT, expired).await.unwrap();
        state.open(2);
        assert_eq!(first.await.unwrap(), Ok(1));
        assert_eq!(node.twice(3).await.unwrap(), Ok(3));
        assert_eq!(state.begun_now(), [1, 3]);
    });
}

#[test]
fn poison_message_is_dead_lettered_with_reason() {
    let broker = Rabbit::shared();
    run(async move {
        let config = config(&[&broker.url()]);
        let node = Node::start(&config).await;
        let (state, _serving) = node.mount(4).await;
        let (_connection, channel) = channel(broker).await;
        let queue = format!("{}.works", config.exchange_prefix);
        let (options, properties) = (BasicPublishOptions::default(), BasicProperties::default());
        channel.basic_publish("".into(), queue.clone().into(), options, b"poison", properties).await.unwrap();
        let dead = format!("{}.dead", config.exchange_prefix);
        let letter = async {
            loop {
                let letter =
                    channel.basic_get(dead.clone().into(), BasicGetOptions { no_ack: true }).await.unwrap();
                if let Some(letter) = letter {
                    return letter;
                }
            }
        };
        let letter = timeout(LIMIT, letter).await.unwrap().delivery;
        let headers = letter.properties.headers().clone().unwrap();
        let said = |name: &str| {
            headers.inner().get(name).and_then(|text| text.as_long_string()).unwrap().to_string()
        };
        assert_eq!((letter.data.as_slice(), said("x-ordain-queue")), (b"poison".as_slice(), queue));
        assert!(said("x-ordain-reason").contains("unreadable frame"), "{headers:?}");
        state.open(1);
        assert_eq!(node.works.call(&patient(), Twice(1)).await, Ok(1));
    });
}

#[test]
fn mutual_tls_verifies_both_certificates() {
    let port = free_port();
    let broker = Rabbit::start_in(|folder| certificates(&folder.join("tls"), port));
    run(async move {
        let tls = broker.folder().join("tls");
        let url = format!("amqps://guest:guest@localhost:{}/%2f", port.port());
        let shown = AmqpConfig {
            ca_file: Some(tls.join("ca.pem")),
            cert_file: Some(tls.join("cert.pem")),
            key_file: Some(tls.join("key.pem")),
            ..config(&[&url])
        };
        let node = Node::start(&shown).await;
        let (state, _serving) = node.mount(1).await;
        state.open(1);
        assert_eq!(node.works.call(&patient(), Once(1)).await, Ok(1));

        let nothing_shown = AmqpConfig { cert_file: None, key_file: None, ..shown.clone() };
        let no_authority = AmqpConfig { ca_file: None, ..shown };
        for config in [nothing_shown, no_authority] {
            let node = Node::start_early(&config).await;
            assert!(node.amqp.ready(Duration::from_secs(2)).await.is_err());
        }
    });
}
