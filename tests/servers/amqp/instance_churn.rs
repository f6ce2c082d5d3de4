//! Instances join and leave over a broker: no call is lost, and calls fail fast when there is no instance.
//!
//! `ORDAIN_TEST_ROUNDS=300 cargo test --test servers amqp::instance_churn` runs more rounds to find rare interleavings.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use ordain::internal::transport::probe::{InLane, Nudge, PassGate, Probe, ProbeState, routes};
use ordain::internal::transport::{
    Amqp, Drained, Executor, Host, HostConfig, QueueLimits, RetryPolicy, Serving,
};
use ordain::transport::{Cx, Fault, FaultCode, Service, ServiceRef, Transport, run_threaded};
use ordain_config::{AmqpConfig, BrokerUrl, Settings};
use tokio::time::{Instant, timeout};

use crate::suites::transport::patient;
use crate::support::proxy::Wire;
use crate::support::rabbitmq::{Rabbit, unique_prefix};
use crate::support::wait::LIMIT;
use crate::support::works::at;

fn rounds() -> u64 {
    std::env::var("ORDAIN_TEST_ROUNDS").ok().and_then(|rounds| rounds.parse().ok()).unwrap_or(10)
}

/// Starts a transport. Transports with the same `prefix` share exchanges and queues.
async fn node(prefix: &str, quorum_queues: bool) -> Arc<Amqp> {
    node_at(&Rabbit::shared().url(), prefix, quorum_queues).await
}

pub(crate) async fn node_at(url: &str, prefix: &str, quorum_queues: bool) -> Arc<Amqp> {
    let urls = vec![BrokerUrl::parse(url).unwrap()];
    let exchange_prefix = prefix.to_owned();
    let config = AmqpConfig { urls, exchange_prefix, quorum_queues, ..Settings::default().transport.amqp };
    let amqp = Amqp::start(config).await.unwrap();
    amqp.ready(LIMIT).await.unwrap();
    Arc::new(amqp)
}

pub(crate) async fn mount(on: &Arc<Amqp>) -> (Arc<ProbeState>, Serving) {
    let state = ProbeState::new();
    let inbox =
        Host::start(Arc::clone(&state), routes(), HostConfig::default(), &Executor::current().unwrap());
    (state, on.serve(Probe::endpoint(), inbox).await.unwrap())
}

pub(crate) fn probe(on: &Arc<Amqp>) -> ServiceRef<Probe> {
    ServiceRef::new(Arc::clone(on) as Arc<dyn Transport>).retrying(RetryPolicy::NEVER)
}

pub(crate) async fn drain(serving: Serving) {
    assert_eq!(serving.drain(Instant::now() + LIMIT).await, Drained::Complete);
}

fn assert_unreachable_without_instances(quorum: bool) {
    run_threaded(async move {
        let prefix = unique_prefix();
        let (here, there) = (node(&prefix, quorum).await, node(&prefix, quorum).await);
        for number in 0..rounds() {
            let (_, serving) = mount(&here).await;
            drop(serving);
            let outcome = timeout(LIMIT, probe(&there).call(&patient(), PassGate(number))).await.unwrap();
            assert_eq!(outcome, Err(Fault::unreachable("probe")), "in round {number}");
        }
    });
}

#[test]
fn unreachable_after_last_instance_leaves_classic_queue() {
    assert_unreachable_without_instances(false);
}

#[test]
fn unreachable_after_last_instance_leaves_quorum_queue() {
    assert_unreachable_without_instances(true);
}

/// Calls from one node while instances join and leave on two others, at times leaving none. Every call gets one prompt
/// result, and no call runs twice.
fn assert_calls_survive_churn(quorum: bool) {
    run_threaded(async move {
        let prefix = unique_prefix();
        let nodes = [node(&prefix, quorum).await, node(&prefix, quorum).await];
        let calling = node(&prefix, quorum).await;
        let (over, last) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicU64::new(0)));
        let callers: Vec<_> = (0..8)
            .map(|_| {
                let (probe, over, last) = (probe(&calling), Arc::clone(&over), Arc::clone(&last));
                tokio::spawn(async move {
                    let mut answered = Vec::new();
                    while !over.load(Ordering::Relaxed) {
                        let number = last.fetch_add(1, Ordering::Relaxed);
                        match probe.call(&patient(), PassGate(number)).await {
                            Ok(same) => answered.push(same),
                            // A quorum queue may have sent it to a consumer that was just being cancelled.
                            Err(fault) if quorum && fault.kind == "instance_lost" => {}
                            Err(fault) => {
                                assert_eq!(
                                    (fault.code, fault.maybe_done),
                                    (FaultCode::Unreachable, false),
                                    "{fault}"
                                );
                                tokio::task::yield_now().await;
                            }
                        }
                    }
                    answered
                })
            })
            .collect();
        let (mut states, mut serving) = (Vec::new(), None::<Serving>);
        let before = last.load(Ordering::Relaxed);
        for round in 0..rounds() {
            let on = if round % 2 == 0 { &nodes[0] } else { &nodes[1] };
            let leaving = serving.take().map(drain);
            let coming = async {
                let (state, serving) = mount(on).await;
                state.open(10_000_000);
                (state, serving)
            };
            // Leave then join, join then leave, or both concurrently.
            let (state, mounted) = match (round % 3, leaving) {
                (0, Some(leaving)) => {
                    leaving.await;
                    coming.await
                }
                (1, Some(leaving)) => {
                    let come = coming.await;
                    leaving.await;
                    come
                }
                (_, Some(leaving)) => tokio::join!(leaving, coming).1,
                (_, None) => coming.await,
            };
            // The new instance must receive calls whatever the interleaving.
            state.noted(1).await;
            states.push(state);
            serving = Some(mounted);
        }
        over.store(true, Ordering::Relaxed);
        let mut answered = Vec::new();
        for caller in callers {
            answered.extend(timeout(LIMIT, caller).await.unwrap().unwrap());
        }
        drain(serving.unwrap()).await;
        let mut run: Vec<_> = states.iter().flat_map(|state| state.noted_now()).collect();
        assert!(run.len() as u64 > before, "no call ran");
        run.sort_unstable();
        answered.sort_unstable();
        assert_eq!(run, answered, "every call that ran must be answered exactly once");
    });
}

#[test]
fn calls_survive_churn_on_classic_queues() {
    assert_calls_survive_churn(false);
}

#[test]
fn calls_survive_churn_on_quorum_queues() {
    assert_calls_survive_churn(true);
}

/// Casts that are still queued when the last instance leaves are handled by the next instance. With `stall`, the
/// broker stops answering until the shutdown has timed out.
fn assert_casts_wait_for_next_instance(quorum: bool, stall: bool) {
    run_threaded(async move {
        let wire = Wire::to(Rabbit::shared().address());
        let on = node_at(&at(wire.address()), &unique_prefix(), quorum).await;
        // One cast waits in the instance for the only permit. On a slow machine it must not be shed as overload.
        let queue = QueueLimits { patience: LIMIT, ..HostConfig::default().queue };
        let permits = HostConfig { permits: 1, queue, ..HostConfig::default() };
        let (state, executor) = (ProbeState::new(), Executor::current().unwrap());
        let inbox = Host::start(Arc::clone(&state), routes(), permits, &executor);
        let serving = on.serve(Probe::endpoint(), inbox).await.unwrap();
        let held = InLane { lane: "a".into(), number: 100 };
        assert_eq!(probe(&on).cast(&patient(), held).await, Ok(()));
        state.begun(1).await;
        for number in 0..20 {
            assert_eq!(probe(&on).cast(&patient(), Nudge(number)).await, Ok(()));
        }
        // There are more casts than the instance can prefetch, so the rest stay in the broker's queue.
        let leaving = tokio::spawn(drain(serving));
        // A call may still reach the queue, where it waits out its deadline. The casts must not expire meanwhile.
        let brief = || Cx::system(Duration::from_millis(250));
        let gone = async {
            while probe(&on).call(&brief(), PassGate(107)).await != Err(Fault::unreachable("probe")) {}
        };
        timeout(LIMIT, gone).await.unwrap();
        if stall {
            wire.hold();
        }
        state.open(1);
        timeout(LIMIT, leaving).await.unwrap().unwrap();
        wire.mend();
        let (next, _serving) = mount(&on).await;
        let mut missing: BTreeSet<u64> = (0..20).collect();
        let mut handled = Vec::new();
        loop {
            missing.retain(|number| !handled.contains(number) && !state.noted_now().contains(number));
            if missing.is_empty() {
                break;
            }
            let more = timeout(LIMIT, next.noted(handled.len() + 1)).await;
            handled = more.unwrap_or_else(|_| panic!("lost {missing:?}; the next instance got {handled:?}"));
        }
        // Only a shutdown that times out between republishing a cast and acknowledging it leaves two copies.
        if !stall {
            handled.extend(state.noted_now());
            handled.retain(|number| *number < 100);
            handled.sort_unstable();
            assert_eq!(handled, (0..20).collect::<Vec<_>>());
        }
    });
}

#[test]
fn casts_wait_for_next_instance_in_classic_queue() {
    assert_casts_wait_for_next_instance(false, false);
}

#[test]
fn casts_wait_for_next_instance_in_quorum_queue() {
    assert_casts_wait_for_next_instance(true, false);
}

#[test]
fn casts_survive_a_timed_out_shutdown_in_classic_queue() {
    assert_casts_wait_for_next_instance(false, true);
}

#[test]
fn casts_survive_a_timed_out_shutdown_in_quorum_queue() {
    assert_casts_wait_for_next_instance(true, true);
}

#[test]
fn closed_transport_stays_disconnected() {
    run_threaded(async {
        let on = node(&unique_prefix(), false).await;
        timeout(LIMIT, on.close()).await.unwrap();
        assert!(!on.is_connected());
        assert!(on.ready(LIMIT).await.is_err(), "a closed transport must not reconnect");
    });
}

#[test]
fn shared_queues_have_configured_type() {
    run_threaded(async {
        for (quorum, kind) in [(true, "quorum"), (false, "classic")] {
            let prefix = unique_prefix();
            let on = node(&prefix, quorum).await;
            let (_state, _serving) = mount(&on).await;
            let queue = format!("{prefix}.probe");
            let queues = Rabbit::shared().control(&["list_queues", "name", "type"]);
            let shared = queues.lines().find(|line| line.split_whitespace().next() == Some(&queue));
            assert_eq!(shared.and_then(|line| line.split_whitespace().nth(1)), Some(kind), "{queues}");
        }
    });
}
