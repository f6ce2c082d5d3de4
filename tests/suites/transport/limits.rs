//! Conformance tests for ordering, overload and retries (guarantees 5 to 7), panics and actor restarts.

use std::time::Duration;

use futures::future::join_all;
use ordain::internal::transport::probe::{Echo, Flaky, Fragile, InLane, Meet, Panic, PassGate};
use ordain::internal::transport::{HostConfig, QueueLimits, RetryPolicy};
use ordain::transport::{Cx, Fault, FaultCode};
use tokio::task::spawn_local;
use tokio::time::Instant;

use super::{Bench, patient, until};

const LONG: Duration = Duration::from_secs(60);

fn limited(permits: usize, capacity: usize, timeout: Duration) -> HostConfig {
    HostConfig { permits, queue: QueueLimits { capacity, patience: timeout }, ..HostConfig::default() }
}

/// Exactly the messages that exceed the permits and the queue are rejected, immediately.
pub(crate) async fn overload_is_answered_at_once(bench: Bench) {
    let mounted = bench.mount(limited(2, 4, LONG)).await;
    let before = Instant::now();
    let send = |number| {
        let probe = bench.probe();
        spawn_local(async move { (probe.call(&patient(), PassGate(number)).await, before.elapsed()) })
    };
    let running = [send(0), send(1)];
    mounted.state.begun(2).await;
    // The mailbox holds four and the paused actor may hold one more. The rest fail while the gate is still closed.
    let mut pending: Vec<_> = (2..40).map(send).collect();
    let mut refused = 0;
    while refused < 38 - 5 {
        let (outcome, _, rest) = futures::future::select_all(pending).await;
        pending = rest;
        let Ok((Err(fault), after)) = outcome else { panic!("expected an overload fault, got {outcome:?}") };
        assert_eq!((fault.code, fault.maybe_done), (FaultCode::Overloaded, false));
        assert!(after < LONG);
        refused += 1;
    }
    mounted.state.open(40);
    let done =
        join_all(pending).await.into_iter().filter(|outcome| matches!(outcome, Ok((Ok(_), _)))).count();
    assert!(done == 4 || done == 5, "{done} were queued");
    for call in running {
        assert!(matches!(call.await, Ok((Ok(_), _))));
    }
    assert_eq!(bench.probe().call(&patient(), PassGate(99)).await, Ok(99));
}

/// A message that exceeds the queue timeout is rejected well before its deadline.
pub(crate) async fn queued_message_times_out(bench: Bench) {
    let mounted = bench.mount(limited(1, 8, Duration::from_millis(200))).await;
    let probe = bench.probe();
    let first = spawn_local(async move { probe.call(&patient(), PassGate(1)).await });
    mounted.state.begun(1).await;
    let cx = patient();
    let waiting = join_all((2..6).map(|number| {
        let (probe, cx) = (bench.probe(), cx.clone());
        async move { probe.call(&cx, PassGate(number)).await }
    }));
    for outcome in waiting.await {
        assert_eq!(outcome, Err(Fault::overloaded("probe")));
    }
    assert!(cx.remaining() > Duration::from_secs(10), "the queue timeout fires well before the deadline");
    mounted.state.open(1);
    assert_eq!(first.await.ok(), Some(Ok(1)));
}

/// Concurrent handlers never exceed the number of permits.
pub(crate) async fn work_in_progress_is_bounded(bench: Bench) {
    let mounted = bench.mount(limited(3, 64, LONG)).await;
    let calls: Vec<_> = (0..20)
        .map(|number| {
            let probe = bench.probe();
            spawn_local(async move { probe.call(&patient(), PassGate(number)).await })
        })
        .collect();
    for done in 0..20 {
        let running = (done + 3).min(20);
        assert_eq!(mounted.state.begun(running).await.len(), running, "with {done} done");
        mounted.state.open(1);
        mounted.state.noted(done + 1).await;
    }
    for call in calls {
        assert!(call.await.is_ok_and(|outcome| outcome.is_ok()));
    }
}

/// Messages with the same key are handled in order, one at a time.
pub(crate) async fn equal_keys_run_in_order_one_at_a_time(bench: Bench) {
    let mounted = bench.mount(HostConfig::default()).await;
    let order: Vec<u64> = (0..30).collect();
    for number in &order {
        let message = InLane { lane: "same".into(), number: *number };
        assert_eq!(bench.probe().cast(&patient(), message).await, Ok(()));
    }
    mounted.state.open(order.len());
    assert_eq!(mounted.state.noted(order.len()).await, order);
    assert_eq!(mounted.state.collisions(), 0);
}

/// Consecutive batchable messages of a lane run concurrently under one permit, and never overtake other messages.
pub(crate) async fn those_of_a_lane_are_handled_together_if_they_can_be(bench: Bench) {
    let mounted = bench.mount(limited(2, 64, LONG)).await;
    let meet = |number| Meet { lane: "same".into(), number };
    let alone = |lane: &str, number| InLane { lane: lane.into(), number };
    let send = bench.probe();
    assert_eq!(send.cast(&patient(), meet(0)).await, Ok(()));
    mounted.state.begun(1).await;
    // These join the batch that is already running.
    for number in 1..=4 {
        assert_eq!(send.cast(&patient(), meet(number)).await, Ok(()));
    }
    assert_eq!(mounted.state.begun(5).await, [0, 1, 2, 3, 4]);
    assert_eq!(send.cast(&patient(), alone("same", 5)).await, Ok(()));
    assert_eq!(send.cast(&patient(), meet(6)).await, Ok(()));
    // This takes the other permit, and shows that the earlier messages have reached their lane.
    assert_eq!(send.cast(&patient(), alone("other", 100)).await, Ok(()));
    assert_eq!(mounted.state.begun(6).await, [0, 1, 2, 3, 4, 100]);
    mounted.state.open(6);
    assert_eq!(mounted.state.begun(7).await, [0, 1, 2, 3, 4, 100, 5]);
    mounted.state.open(1);
    assert_eq!(mounted.state.begun(8).await, [0, 1, 2, 3, 4, 100, 5, 6]);
    mounted.state.open(1);
}

/// A blocked lane does not block others, even with more queued messages than permits.
pub(crate) async fn other_lanes_are_not_held_up(bench: Bench) {
    let mounted = bench.mount(limited(2, 64, LONG)).await;
    for number in 0..20 {
        let message = InLane { lane: "busy".into(), number };
        assert_eq!(bench.probe().cast(&patient(), message).await, Ok(()));
    }
    assert_eq!(mounted.state.begun(1).await, [0]);
    let reply = bench.probe().call(&patient(), Echo("beside it".into())).await;
    assert_eq!(reply.as_deref(), Ok("beside it"));
    let quiet = bench.probe();
    let beside =
        spawn_local(
            async move { quiet.call(&patient(), InLane { lane: "quiet".into(), number: 100 }).await },
        );
    assert_eq!(mounted.state.begun(2).await, [0, 100]);
    mounted.state.open(21);
    assert_eq!(beside.await.ok(), Some(Ok(())));
    assert_eq!(mounted.state.noted(21).await.len(), 21);
    assert_eq!(mounted.state.collisions(), 0);
}

/// A full lane rejects new messages. Expired ones free their slots.
pub(crate) async fn a_full_lane_refuses(bench: Bench) {
    let lane = QueueLimits { capacity: 2, patience: LONG };
    let mounted = bench.mount(HostConfig { lane, ..HostConfig::default() }).await;
    let send = |number, cx: Cx| {
        let probe = bench.probe();
        spawn_local(async move { probe.call(&cx, InLane { lane: "same".into(), number }).await })
    };
    let running = send(0, patient());
    mounted.state.begun(1).await;
    let budget = Duration::from_millis(200);
    let short = Cx::system(budget);
    let expiring = [send(1, short.clone()), send(2, short)];
    let mut seen = 0;
    for waiting in expiring {
        seen += usize::from(matches!(waiting.await, Ok(Err(fault)) if fault.code == FaultCode::Timeout));
    }
    assert_eq!(seen, 2);
    // Their budget runs from their arrival at the host.
    tokio::time::sleep(budget).await;
    // Both slots are free again, so only the third message is rejected.
    let three = [send(3, patient()), send(4, patient()), send(5, patient())];
    let [three, four, five] = three;
    assert_eq!(five.await.ok(), Some(Err(Fault::overloaded("probe"))));
    mounted.state.open(3);
    for call in [running, three, four] {
        assert_eq!(call.await.ok(), Some(Ok(())));
    }
    assert_eq!(mounted.state.noted_now(), [0, 3, 4]);
}

/// A handler panic results in a fault for its caller and affects nothing else.
pub(crate) async fn a_panic_is_an_internal_fault(bench: Bench) {
    let mounted = bench.mount(limited(1, 4, LONG)).await;
    for _ in 0..3 {
        let outcome = bench.probe().call(&patient(), Panic).await;
        let fault = outcome.err().unwrap_or_else(|| panic!("expected a fault from the panicking handler"));
        assert_eq!((fault.code, fault.maybe_done), (FaultCode::Internal, true));
        assert_eq!(bench.probe().call(&patient(), Echo("alive".into())).await.as_deref(), Ok("alive"));
    }
    let reading = mounted.inbox.reading();
    assert_eq!((reading.panicked, reading.replaced), (3, 0));
}

/// A dead actor is restarted. Messages in its mailbox fail as not done, and running handlers continue.
pub(crate) async fn a_killed_actor_is_replaced(bench: Bench) {
    let mounted = bench.mount(limited(1, 8, LONG)).await;
    let send = |number| {
        let probe = bench.probe().retrying(RetryPolicy::NEVER);
        spawn_local(async move { probe.call(&patient(), PassGate(number)).await })
    };
    let running = send(1);
    mounted.state.begun(1).await;
    let (held, waiting) = (send(2), send(3));
    until(|| mounted.inbox.reading().offered >= 3).await;
    mounted.inbox.kill();
    for lost in [held, waiting] {
        let outcome = lost.await.unwrap_or_else(|error| panic!("{error}"));
        let fault = outcome.err().unwrap_or_else(|| panic!("expected a fault from the killed actor"));
        assert_eq!((fault.code, fault.maybe_done), (FaultCode::Unavailable, false));
    }
    assert_eq!(mounted.inbox.ready(LONG).await, Ok(()));
    assert_eq!(mounted.inbox.reading().replaced, 1);
    mounted.state.open(2);
    assert_eq!(running.await.ok(), Some(Ok(1)));
    assert_eq!(bench.probe().call(&patient(), PassGate(4)).await, Ok(4));

    // The default retry policy hides a restart.
    mounted.inbox.kill();
    assert_eq!(bench.probe().call(&patient(), Echo("again".into())).await.as_deref(), Ok("again"));
}

/// A maybe-done failure is retried only for a repeatable message.
pub(crate) async fn what_may_be_done_is_retried_only_if_repeatable(bench: Bench) {
    let mounted = bench.mount(HostConfig::default()).await;
    assert_eq!(bench.probe().call(&patient(), Flaky(2)).await, Ok(3));
    let outcome = bench.probe().call(&patient(), Fragile(4)).await;
    assert_eq!(outcome.map_err(|fault| fault.maybe_done), Err(true));
    assert_eq!(mounted.state.tries(), 4);
}
