//! AMQP transport under stalls, resource alarms and silent disconnects: waits and memory stay bounded, and
//! non-repeatable calls run at most once.

use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use lapin::Confirmation;
use lapin::options::{BasicPublishOptions, ConfirmSelectOptions, QueueDeclareOptions};
use lapin::types::FieldTable;
use lapin::{BasicProperties, Channel};
use ordain::internal::transport::HostConfig;
use ordain::transport::{Cx, Fault, FaultCode};
use ordain_config::{AmqpConfig, BrokerUrl};
use ordain_domain::ids::InstanceId;
use tokio::time::timeout;

use crate::support::proxy::Wire;
use crate::support::rabbitmq::Rabbit;
use crate::support::wait::LIMIT;
use crate::support::works::{
    NO_HEARTBEAT, Node, Note, Once, Twice, at, by_deadline, channel, config, immediately, patient, run,
};

fn through(wire: &Wire, like: &AmqpConfig) -> AmqpConfig {
    AmqpConfig { urls: vec![BrokerUrl::parse(&at(wire.address())).unwrap()], ..like.clone() }
}

#[test]
fn calls_time_out_while_broker_is_silent_then_recover() {
    let broker = Rabbit::shared();
    run(async {
        let wire = Wire::to(broker.address());
        let node =
            Node::start(&AmqpConfig { heartbeat: NO_HEARTBEAT, ..through(&wire, &config(&[&broker.url()])) })
                .await;
        let (state, _serving) = node.mount(4).await;
        state.open(1);
        assert_eq!(node.works.call(&patient(), Twice(1)).await, Ok(1));
        wire.hold();
        let budget = Duration::from_secs(1);
        let fault = by_deadline(budget, node.works.call(&Cx::system(budget), Twice(2))).await.unwrap_err();
        assert_eq!((fault.code, fault.maybe_done), (FaultCode::Timeout, true), "{fault}");
        let fault = by_deadline(budget, node.works.cast(&Cx::system(budget), Note(3))).await.unwrap_err();
        assert_eq!((fault.code, fault.maybe_done), (FaultCode::Timeout, true), "{fault}");
        wire.mend();
        state.open(10);
        node.works_again(&state).await;
        // The delayed messages arrived before the successful call, but had expired.
        assert!(!state.begun_now().iter().any(|number| [2, 3].contains(number)), "{:?}", state.begun_now());
    });
}

#[test]
fn silent_connection_is_dropped_and_reestablished() {
    let broker = Rabbit::shared();
    run(async {
        let wire = Wire::to(broker.address());
        let (heartbeat, connect_timeout) = (Duration::from_secs(1), Duration::from_secs(1));
        let config = AmqpConfig { heartbeat, connect_timeout, ..through(&wire, &config(&[&broker.url()])) };
        let node = Node::start(&config).await;
        let (state, _serving) = node.mount(4).await;
        let call = node.twice(1);
        state.begun(1).await;
        wire.hold();
        let fault = call.await.unwrap().unwrap_err();
        assert_eq!((fault.code, fault.maybe_done), (FaultCode::Unavailable, true), "{fault}");
        let fault = node.works.call(&patient(), Once(2)).await.unwrap_err();
        assert_eq!((fault.code, fault.maybe_done), (FaultCode::Unavailable, false), "{fault}");
        assert!(node.amqp.ready(Duration::from_secs(3)).await.is_err());
        wire.mend();
        state.open(10);
        node.works_again(&state).await;
        assert!(!state.begun_now().contains(&2));
    });
}

#[test]
fn broker_disk_alarm_fails_calls_fast() {
    let broker = Rabbit::start();
    run(async move {
        let node = Node::start(&config(&[&broker.url()])).await;
        let (state, _serving) = node.mount(4).await;
        state.open(1000);
        broker.control(&["set_disk_free_limit", "900000GB"]);
        let told = async {
            loop {
                let fault = node.works.call(&Cx::system(Duration::from_secs(2)), Twice(1)).await.err();
                if fault.is_some_and(|fault| fault.kind == "broker_blocked") {
                    return;
                }
            }
        };
        timeout(LIMIT, told).await.unwrap();
        for _ in 0..1000 {
            let fault = immediately(node.works.call(&patient(), Once(2))).unwrap_err();
            assert_eq!((fault.kind.as_ref(), fault.maybe_done), ("broker_blocked", false), "{fault}");
        }
        broker.control(&["set_disk_free_limit", "16MB"]);
        node.works_again(&state).await;
        assert!(!state.begun_now().contains(&2));
    });
}

#[test]
fn channel_closed_by_broker_is_reopened_without_loss() {
    let broker = Rabbit::start();
    run(async move {
        // The broker closes the channel of a consumer that leaves a message unacknowledged for longer than this.
        for setting in ["consumer_timeout, 1000", "channel_tick_interval, 500"] {
            broker.control(&["eval", &format!("application:set_env(rabbit, {setting}).")]);
        }
        let node = Node::start(&config(&[&broker.url()])).await;
        let (state, _serving) = node.mount(4).await;
        let call = node.twice(1);
        let once = node.once(2);
        let begun = state.begun(3).await;
        assert_eq!(
            begun.iter().filter(|number| **number == 1).count(),
            2,
            "expected a redelivery: {begun:?}"
        );
        // Release the handler before the next redelivery.
        state.open(1000);
        assert_eq!(call.await.unwrap(), Ok(1));
        // Its reply may or may not have been lost with the channel.
        once.abort();
        node.works_again(&state).await;
        assert_eq!(state.begun_now().iter().filter(|number| **number == 2).count(), 1);
    });
}

#[test]
fn closed_connection_fails_calls_fast_and_reconnects() {
    let broker = Rabbit::start();
    run(async move {
        let node = Node::start(&AmqpConfig { heartbeat: NO_HEARTBEAT, ..config(&[&broker.url()]) }).await;
        let (state, _serving) = node.mount(4).await;
        for _ in 0..3 {
            state.shut();
            let count = state.begun_now().len();
            let call = node.once(1);
            state.begun(count + 1).await;
            broker.control(&["close_all_connections", "maintenance"]);
            let fault = call.await.unwrap().unwrap_err();
            assert_eq!((fault.kind.as_ref(), fault.maybe_done), ("connection_lost", true), "{fault}");
            state.open(1);
            node.works_again(&state).await;
        }
        assert_eq!(state.begun_now().iter().filter(|number| **number == 1).count(), 3);
    });
}

#[test]
fn calls_fail_when_last_instance_is_lost_then_recover() {
    let broker = Rabbit::shared();
    run(async {
        let wire = Wire::to(broker.address());
        let near = AmqpConfig { heartbeat: NO_HEARTBEAT, ..config(&[&broker.url()]) };
        let (caller, lost) = (Node::start(&near).await, Node::start(&through(&wire, &near)).await);
        let (state, _serving) = lost.mount(1).await;
        let mut calls = vec![caller.once(1)];
        state.begun(1).await;
        calls.extend([caller.twice(2), caller.once(3)]);
        caller.calling(3).await;
        wire.cut();
        for call in calls {
            let fault = call.await.unwrap().unwrap_err();
            assert_eq!((fault.kind.as_ref(), fault.maybe_done), ("instance_lost", true), "{fault}");
        }
        assert_eq!(immediately(caller.works.call(&patient(), Once(4))), Err(Fault::unreachable("works")));
        // A cast stays queued for the next instance.
        assert_eq!(caller.works.cast(&patient(), Note(5)).await, Ok(()));
        state.open(100);
        wire.mend();
        caller.works_again(&state).await;
        state.begun(5).await;
        let begun = state.begun_now();
        assert!(begun.contains(&5) && !begun.contains(&4), "{begun:?}");
        for number in [1, 3] {
            assert!(begun.iter().filter(|seen| **seen == number).count() <= 1, "{begun:?}");
        }
    });
}

#[test]
fn calls_to_lost_instance_fail_promptly() {
    let broker = Rabbit::shared();
    run(async {
        let wire = Wire::to(broker.address());
        let near = AmqpConfig { heartbeat: NO_HEARTBEAT, ..config(&[&broker.url()]) };
        let (caller, lost) = (Node::start(&near).await, Node::start(&through(&wire, &near)).await);
        let (_other, _serving) = caller.mount(1).await;
        let (state, serving) = lost.mount(1).await;
        let one = caller.works.at(serving.endpoint().instance);
        let call = |number| {
            let one = one.clone();
            tokio::spawn(async move { one.call(&patient(), Once(number)).await })
        };
        let begun = call(1);
        state.begun(1).await;
        let queued = call(2);
        caller.calling(2).await;
        wire.cut();
        for call in [begun, queued] {
            let fault = call.await.unwrap().unwrap_err();
            assert_eq!((fault.kind.as_ref(), fault.maybe_done), ("instance_lost", true), "{fault}");
        }
        assert_eq!(one.call(&patient(), Once(3)).await, Err(Fault::unreachable("works")));
    });
}

#[test]
fn repeatable_calls_bypass_stalled_instance() {
    let broker = Rabbit::shared();
    run(async {
        let wire = Wire::to(broker.address());
        let near = AmqpConfig { heartbeat: NO_HEARTBEAT, ..config(&[&broker.url()]) };
        let (caller, still) = (Node::start(&near).await, Node::start(&through(&wire, &near)).await);
        let (first, _serving) = still.mount(8).await;
        let (second, _serving) = caller.mount(8).await;
        first.open(10_000);
        second.open(10_000);
        wire.hold();
        let once: Vec<_> = (100..110).map(|number| caller.once(number)).collect();
        let calls: FuturesUnordered<_> = (0..100).map(|number| caller.twice(number)).collect();
        let outcomes: Vec<_> = timeout(LIMIT, calls.collect()).await.unwrap();
        assert!(outcomes.into_iter().all(|outcome| outcome.unwrap().is_ok()));
        assert!(first.begun_now().is_empty());
        // Non-repeatable calls are not sent to another instance, so each runs at most once.
        wire.mend();
        for call in once {
            let number = call.await.unwrap().unwrap();
            let begun = [first.begun_now(), second.begun_now()].concat();
            assert_eq!(begun.iter().filter(|seen| **seen == number).count(), 1, "{number}: {begun:?}");
        }
    });
}

/// Counts the publisher confirms for which the client library attributed a returned message to the wrong publish.
async fn mixed_up(channel: &Channel, queue: &str, count: usize) -> usize {
    let options = BasicPublishOptions { mandatory: true, ..BasicPublishOptions::default() };
    let mut confirms = Vec::new();
    for number in 0..count {
        let key = if number % 2 == 0 { queue } else { "nobody" };
        let sent =
            channel.basic_publish("".into(), key.into(), options, b"", BasicProperties::default()).await;
        confirms.push((number % 2 == 0, sent.unwrap()));
    }
    let mut mixed = 0;
    for (arrived, confirm) in confirms {
        let returned = matches!(confirm.await.unwrap(), Confirmation::Ack(Some(_)));
        mixed += usize::from(arrived == returned);
    }
    mixed
}

#[test]
fn returned_message_is_reported_to_its_own_sender() {
    let broker = Rabbit::shared();
    run(async {
        // Measure the library's behaviour, to show when the workaround can be removed.
        let (_connection, channel) = channel(broker).await;
        channel.confirm_select(ConfirmSelectOptions::default()).await.unwrap();
        let passing = QueueDeclareOptions { exclusive: true, ..QueueDeclareOptions::default() };
        channel.queue_declare("there".into(), passing, FieldTable::default()).await.unwrap();
        let mut mixed = 0;
        for _ in 0..100 {
            mixed += mixed_up(&channel, "there", 100).await;
        }
        eprintln!("{mixed} of 10000 confirms were matched to the wrong message");

        let node = Node::start(&config(&[&broker.url()])).await;
        let (state, serving) = node.mount(HostConfig::default().permits).await;
        state.open(100_000);
        let here = node.works.at(serving.endpoint().instance);
        let absent = node.works.at(InstanceId::random());
        for _ in 0..50 {
            let sent: FuturesUnordered<_> = (0..200)
                .map(|number| {
                    let (there, to) =
                        if number % 2 == 0 { (true, here.clone()) } else { (false, absent.clone()) };
                    tokio::spawn(async move { (there, to.cast(&patient(), Note(number)).await) })
                })
                .collect();
            for outcome in sent.collect::<Vec<_>>().await {
                let (there, outcome) = outcome.unwrap();
                assert_eq!(outcome, if there { Ok(()) } else { Err(Fault::unreachable("works")) });
            }
        }
    });
}

#[test]
fn fanouts_succeed_during_instance_churn() {
    let broker = Rabbit::shared();
    run(async {
        let node = Node::start(&config(&[&broker.url()])).await;
        let (state, _serving) = node.mount(4).await;
        state.open(100_000);
        for number in 0..100 {
            let (_passing, serving) = node.mount(4).await;
            drop(serving);
            let cx = Cx::system(Duration::from_secs(60));
            assert_eq!(node.works.fanout(&cx, Note(number)).await, Ok(()), "{number}");
        }
        state.begun(100).await;
    });
}

/// Resident memory of this process, in MiB.
fn resident() -> u64 {
    let text = std::fs::read_to_string("/proc/self/statm").unwrap();
    text.split(' ').nth(1).unwrap().parse::<u64>().unwrap() * 4 / 1024
}

#[test]
fn memory_stays_bounded_while_broker_is_stalled_or_down() {
    let mut broker = Rabbit::start();
    run(async move {
        const CALLERS: u64 = 2000;
        let window = 64;
        let node = Node::start(&AmqpConfig {
            heartbeat: NO_HEARTBEAT,
            confirm_window: window,
            ..config(&[&broker.url()])
        })
        .await;
        let (state, _serving) = node.mount(4).await;
        broker.pause();
        let wave = async |budget: Duration, wanted: fn(&Fault) -> bool| {
            let calls: FuturesUnordered<_> = (0..CALLERS)
                .map(|number| {
                    let works = node.works.clone();
                    tokio::spawn(async move {
                        let cx = Cx::system(budget);
                        if number % 2 == 0 {
                            by_deadline(budget, works.call(&cx, Once(number))).await.map(drop)
                        } else {
                            by_deadline(budget, works.cast(&cx, Note(number))).await
                        }
                    })
                })
                .collect();
            for outcome in calls.collect::<Vec<_>>().await {
                let fault = outcome.unwrap().unwrap_err();
                assert!(wanted(&fault), "{fault}");
            }
        };
        let stalled = |fault: &Fault| matches!(fault.code, FaultCode::Timeout | FaultCode::Overloaded);
        wave(Duration::from_secs(1), stalled).await;
        let before = resident();
        for _ in 0..10 {
            wave(Duration::from_secs(1), stalled).await;
            let load = node.amqp.load();
            assert!(load.waiting == 0 && load.unconfirmed <= window && load.queued <= 7 * window, "{load:?}");
        }
        assert!(resident() < before + 32, "{before} MiB became {}", resident());
        broker.kill();
        let away = |fault: &Fault| fault.code == FaultCode::Unavailable;
        timeout(LIMIT, async {
            while node.amqp.is_connected() {
                tokio::task::yield_now().await;
            }
        })
        .await
        .unwrap();
        for _ in 0..10 {
            wave(Duration::from_secs(30), away).await;
        }
        assert!(resident() < before + 32, "{before} MiB became {}", resident());
        let load = node.amqp.load();
        assert_eq!((load.waiting, load.unconfirmed, load.queued), (0, 0, 0));
        broker.start_again();
        state.open(1000);
        node.works_again(&state).await;
        assert!(state.begun_now().iter().all(|number| *number == 99), "{:?}", state.begun_now());
    });
}
