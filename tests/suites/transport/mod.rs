//! Conformance suite that checks a transport against the guarantees of `src/transport/mod.rs`.
//!
//! `transport_suite!(name, rig)` generates the module `name` with all the tests.
//!
//! Invariants: every test passes on a paused clock and in real time. Tests wait on conditions, and their deadlines are
//! either far away or short enough to wait out.

pub(crate) mod calls;
pub(crate) mod casts;
pub(crate) mod drain;
pub(crate) mod limits;

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::{BoxFuture, LocalBoxFuture};
use ordain::internal::transport::probe::{self, Probe, ProbeState};
use ordain::internal::transport::{Executor, Host, HostConfig, Inbox, Serving};
use ordain::transport::{Cx, Service, ServiceRef, Transport};

/// A transport factory and the clock to test it on.
pub(crate) struct Rig {
    connect: Box<dyn Fn() -> BoxFuture<'static, Arc<dyn Transport>>>,
    paused: bool,
}

impl std::fmt::Debug for Rig {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Rig").field("paused", &self.paused).finish_non_exhaustive()
    }
}

impl Rig {
    /// Runs tests on one thread with a paused clock, for transports without sockets.
    pub(crate) fn paused<F>(connect: impl Fn() -> F + 'static) -> Self
    where
        F: Future<Output = Arc<dyn Transport>> + Send + 'static,
    {
        Self { connect: Box::new(move || connect().boxed()), paused: true }
    }

    /// Runs tests on a multi-thread runtime in real time.
    pub(crate) fn threaded<F>(connect: impl Fn() -> F + 'static) -> Self
    where
        F: Future<Output = Arc<dyn Transport>> + Send + 'static,
    {
        Self { connect: Box::new(move || connect().boxed()), paused: false }
    }

    /// Runs one test on a fresh transport.
    pub(crate) fn run<F: Future<Output = ()> + 'static>(&self, point: impl FnOnce(Bench) -> F + 'static) {
        /// Fails a hung test.
        const PAUSED_TIMEOUT: Duration = Duration::from_secs(3600);
        const REAL_TIMEOUT: Duration = Duration::from_secs(600);
        let connected = (self.connect)();
        let limit = if self.paused { PAUSED_TIMEOUT } else { REAL_TIMEOUT };
        let work: LocalBoxFuture<'static, ()> = async move {
            let bench = Bench { transport: connected.await };
            let finished = tokio::time::timeout(limit, point(bench)).await;
            assert!(finished.is_ok(), "the test timed out");
        }
        .boxed_local();
        if self.paused { ordain::transport::run_paused(work) } else { ordain::transport::run_threaded(work) }
    }
}

/// A transport under test.
#[derive(Clone)]
pub(crate) struct Bench {
    transport: Arc<dyn Transport>,
}

impl std::fmt::Debug for Bench {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Bench")
    }
}

/// A mounted probe instance.
#[derive(Debug)]
pub(crate) struct Mounted {
    /// The state that tests inspect.
    pub(crate) state: Arc<ProbeState>,
    /// The instance's inbox.
    pub(crate) inbox: Inbox,
    /// The handle that keeps it mounted.
    pub(crate) serving: Serving,
}

impl Bench {
    /// Returns a client for the probe service.
    #[must_use]
    pub(crate) fn probe(&self) -> ServiceRef<Probe> {
        ServiceRef::new(Arc::clone(&self.transport))
    }

    /// Mounts a new probe instance.
    pub(crate) async fn mount(&self, config: HostConfig) -> Mounted {
        let state = ProbeState::new();
        let executor = Executor::current().expect("the suite runs in an actix system");
        let inbox = Host::start(Arc::clone(&state), probe::routes(), config, &executor);
        let serving =
            self.transport.serve(Probe::endpoint(), inbox.clone()).await.expect("the probe can be mounted");
        Mounted { state, inbox, serving }
    }
}

/// Returns a context with a generous deadline of two minutes.
#[must_use]
pub(crate) fn patient() -> Cx {
    Cx::system(Duration::from_secs(120))
}

/// Waits until `condition` holds. Sleeps 1 ms between checks, which lets a paused clock advance.
pub(crate) async fn until(condition: impl Fn() -> bool) {
    while !condition() {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

/// Generates a module `$name` that runs each conformance test on a transport from `$rig`.
#[macro_export]
macro_rules! transport_suite {
    ($name:ident, $rig:expr) => {
        $crate::transport_suite!(@points $name, $rig;
            calls: a_call_resolves_to_its_reply, a_fault_arrives_as_it_was_raised, the_context_travels_along,
                a_call_resolves_by_its_deadline, expired_work_is_refused_undone,
                dropping_the_call_does_not_cancel_the_work, without_an_instance_it_fails_at_once,
                calls_go_round_the_instances, an_addressed_call_reaches_that_instance,
                an_unknown_message_is_answered, an_unknown_schema_is_answered, an_unencodable_size_is_answered,
                services_may_call_from_any_thread;
            casts: a_cast_is_accepted_not_done, a_cast_to_nobody_fails_at_once,
                a_fanout_reaches_each_instance_once, a_fanout_to_nobody_is_no_failure;
            limits: overload_is_answered_at_once, queued_message_times_out,
                work_in_progress_is_bounded, equal_keys_run_in_order_one_at_a_time, those_of_a_lane_are_handled_together_if_they_can_be,
                other_lanes_are_not_held_up, a_full_lane_refuses, a_panic_is_an_internal_fault,
                a_killed_actor_is_replaced, what_may_be_done_is_retried_only_if_repeatable;
            drain: a_drain_finishes_what_was_accepted, a_drain_takes_nothing_new, a_drain_ends_at_its_deadline,
                dropping_the_mount_closes_at_once;
        );
    };
    (@points $name:ident, $rig:expr; $($group:ident: $($point:ident),+;)+) => {
        mod $name {
            #[allow(unused_imports)]
            use super::*;
            $($(
                #[test]
                fn $point() {
                    ($rig).run($crate::suites::transport::$group::$point);
                }
            )+)+
        }
    };
}
