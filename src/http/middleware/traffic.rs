//! Traffic counters and the withdrawal switch, exposed to the API's actor.
//!
//! A connection is counted until its socket closes, and a request until it is answered or its client disconnects.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use ordain_runtime::telemetry::metrics::Samples;

use crate::actors::api::api::{FrontEnd, Traffic};
use crate::http::Api;

#[derive(Debug, Default)]
pub(crate) struct Counters {
    connections: AtomicU64,
    in_flight: AtomicU64,
    answered: AtomicU64,
}

impl Counters {
    pub(crate) fn collect(&self, samples: &mut Samples) {
        let (connections, in_flight) =
            (self.connections.load(Ordering::Relaxed), self.in_flight.load(Ordering::Relaxed));
        samples.gauge("ordain_http_connections", "Open connections to the API.").set(connections);
        samples.gauge("ordain_http_requests_in_flight", "API requests being answered.").set(in_flight);
    }

    /// Counts a connection until the guard is dropped.
    pub(crate) fn connection(self: &Arc<Self>) -> OpenConnection {
        self.connections.fetch_add(1, Ordering::Relaxed);
        OpenConnection(Arc::clone(self))
    }

    /// Counts a request as in flight until the guard is dropped.
    pub(crate) fn request(&self) -> InFlight<'_> {
        self.in_flight.fetch_add(1, Ordering::Relaxed);
        InFlight(self)
    }
}

#[derive(Debug)]
pub(crate) struct OpenConnection(Arc<Counters>);

impl Drop for OpenConnection {
    fn drop(&mut self) {
        self.0.connections.fetch_sub(1, Ordering::Relaxed);
    }
}

#[derive(Debug)]
pub(crate) struct InFlight<'c>(&'c Counters);

impl InFlight<'_> {
    /// Counts the request as answered.
    pub(crate) fn answered(self) {
        self.0.answered.fetch_add(1, Ordering::Relaxed);
    }
}

impl Drop for InFlight<'_> {
    fn drop(&mut self) {
        self.0.in_flight.fetch_sub(1, Ordering::Relaxed);
    }
}

impl FrontEnd for Api {
    fn traffic(&self) -> Traffic {
        let Counters { connections, in_flight, answered } = &*self.counters;
        Traffic {
            withdrawn: self.is_withdrawn(),
            connections: connections.load(Ordering::Relaxed),
            under_way: in_flight.load(Ordering::Relaxed),
            answered: answered.load(Ordering::Relaxed),
        }
    }

    fn admit(&self, admitted: bool) {
        self.health.health.withdraw(!admitted);
    }
}
