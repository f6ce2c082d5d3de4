//! Tests specific to the host. The transport conformance suite covers the rest.

use actix_rt::Arbiter;

use super::*;
use crate::transport::probe::{Echo, PassGate, Probe, ProbeState, routes};
use crate::transport::{Cx, FaultCode, InProcess, RetryPolicy, Service, Transport, run_paused, run_threaded};

const LONG: Duration = Duration::from_secs(30);

#[test]
fn hung_handler_is_cancelled_and_frees_its_permit() {
    run_paused(async {
        let transport = InProcess::typed();
        let longest_run = Duration::from_secs(60);
        let config = HostConfig { permits: 1, longest_run, ..HostConfig::default() };
        let inbox = Host::start(ProbeState::new(), routes(), config, &Executor::current().unwrap());
        let _serving = transport.serve(Probe::endpoint(), inbox).await.unwrap();
        let probe = transport.service_ref::<Probe>();
        let start = Instant::now();
        let fault = probe.call(&Cx::system(LONG * 10), PassGate(1)).await.unwrap_err();
        assert_eq!((fault.code, fault.maybe_done), (FaultCode::Timeout, true));
        assert_eq!(start.elapsed().as_secs(), longest_run.as_secs());
        assert_eq!(probe.call(&Cx::system(LONG), Echo("next".into())).await.unwrap(), "next");
    });
}

#[test]
fn actor_restarts_on_another_arbiter() {
    run_threaded(async {
        let transport = InProcess::typed();
        let (first, second) = (Arbiter::new(), Arbiter::new());
        let executor =
            Executor::new(tokio::runtime::Handle::current(), vec![first.handle(), second.handle()]);
        let inbox = Host::start(ProbeState::new(), routes(), HostConfig::default(), &executor);
        let _serving = transport.serve(Probe::endpoint(), inbox.clone()).await.unwrap();
        first.stop();
        first.join().unwrap();
        let probe = transport.service_ref::<Probe>().retrying(RetryPolicy::PATIENT);
        assert_eq!(probe.call(&Cx::system(LONG), Echo("moved".into())).await.unwrap(), "moved");
        assert_eq!(inbox.reading().replaced, 1);
        second.stop();
    });
}

#[test]
fn repeated_actor_deaths_back_off() {
    run_paused(async {
        let executor = Executor::current().unwrap();
        let inbox = Host::start(ProbeState::new(), routes(), HostConfig::default(), &executor);
        let mut pauses = Vec::new();
        for _ in 0..12 {
            inbox.ready(LONG).await.unwrap();
            inbox.kill();
            let killed = Instant::now();
            while inbox.is_up() {
                tokio::task::yield_now().await;
            }
            inbox.ready(LONG).await.unwrap();
            pauses.push(killed.elapsed().as_millis());
        }
        assert!(pauses.is_sorted() && pauses[0] < 20 && pauses[11] >= 5000, "{pauses:?}");
        // The backoff resets after the actor has run for a while.
        tokio::time::advance(Duration::from_secs(60)).await;
        inbox.kill();
        let killed = Instant::now();
        while inbox.is_up() {
            tokio::task::yield_now().await;
        }
        inbox.ready(LONG).await.unwrap();
        assert!(killed.elapsed() < Duration::from_millis(20));
        inbox.close();
    });
}

#[test]
fn closed_instance_is_not_restarted_and_releases_state() {
    run_paused(async {
        let executor = Executor::current().unwrap();
        let state = ProbeState::new();
        let inbox = Host::start(Arc::clone(&state), routes(), HostConfig::default(), &executor);
        inbox.ready(LONG).await.unwrap();
        inbox.close();
        inbox.kill();
        tokio::time::sleep(Duration::from_secs(60)).await;
        assert!(!inbox.is_up());
        assert_eq!((inbox.reading().replaced, Arc::strong_count(&state)), (0, 1));
    });
}
