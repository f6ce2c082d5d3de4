//! Counters and histograms of events: requests, messages and propagations.
//!
//! # Adding a metric
//!
//! | For | Add it to |
//! |---|---|
//! | an event | this file |
//! | state in memory | the component's `collect`, or a new `Metrics::add_collector` where the deployment starts it |
//! | a value from the database | `read` in `src/deployment/telemetry/database.rs`, with an indexed query in `crates/store/src/repo/admin/gauges.rs` |
//!
//! Label values must not come from clients. Tests require that each metric is in `docs/reference/metrics.md`, that
//! each one named in `packaging/monitoring/` has samples, and that each alert has a case in `alerts_test.yaml`.

use std::hash::Hash;
use std::sync::Arc;
use std::time::Duration;

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::{Metric, Registry};

const REQUEST_BUCKETS: [f64; 11] = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 1.0, 2.5, 10.0];
const PROPAGATION_BUCKETS: [f64; 13] =
    [0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 30.0, 60.0, 300.0];

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Route {
    method: &'static str,
    route: Arc<str>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Status {
    status: u16,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Method {
    service: &'static str,
    method: &'static str,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Outcome {
    outcome: &'static str,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Nameserver {
    nameserver: String,
}

#[derive(Debug)]
pub struct Instruments {
    requests: Family<(Route, Status), Counter>,
    request_seconds: Family<Route, Histogram>,
    messages: Family<(Method, Outcome), Counter>,
    message_seconds: Family<Method, Histogram>,
    propagations: Family<Outcome, Counter>,
    propagation_seconds: Histogram,
    polls: Family<(Nameserver, Outcome), Counter>,
    lag_seconds: Family<Nameserver, Histogram>,
    missed: Family<Nameserver, Counter>,
    refreshes: Family<Outcome, Counter>,
    alias_lookups: Family<Outcome, Counter>,
    audits: Family<(Nameserver, Outcome), Counter>,
    unknown_zones: Family<Nameserver, Gauge>,
}

fn add<M: Metric + Clone>(registry: &mut Registry, name: &str, help: &str, metric: M) -> M {
    registry.register(name, help, metric.clone());
    metric
}

fn histograms<L: Clone + Hash + Eq>(new: fn() -> Histogram) -> Family<L, Histogram> {
    Family::new_with_constructor(new)
}

impl Instruments {
    pub(super) fn register(registry: &mut Registry) -> Self {
        let r = registry.sub_registry_with_prefix("ordain");
        let (short, long) = (|| Histogram::new(REQUEST_BUCKETS), || Histogram::new(PROPAGATION_BUCKETS));
        Self {
            requests: add(r, "http_requests", "API requests answered", Family::default()),
            request_seconds: add(
                r,
                "http_request_duration_seconds",
                "Time to a response's head",
                histograms(short),
            ),
            messages: add(r, "messages", "Messages handled", Family::default()),
            message_seconds: add(
                r,
                "message_duration_seconds",
                "Time in a message's handler",
                histograms(short),
            ),
            propagations: add(
                r,
                "propagations",
                "Propagation results reported to central",
                Family::default(),
            ),
            propagation_seconds: add(
                r,
                "propagation_duration_seconds",
                "Time from a publish until enough name servers serve it",
                long(),
            ),
            polls: add(r, "nameserver_polls", "SOA polls", Family::default()),
            lag_seconds: add(
                r,
                "nameserver_lag_seconds",
                "Time from the start of a propagation until a name server shows it",
                histograms(long),
            ),
            missed: add(
                r,
                "nameserver_missed_propagations",
                "Propagations that ended before a name server showed them",
                Family::default(),
            ),
            refreshes: add(r, "secondary_refreshes", "Refreshes of secondary zones", Family::default()),
            alias_lookups: add(r, "alias_lookups", "Lookups of the targets of aliases", Family::default()),
            audits: add(
                r,
                "audit_checks",
                "Comparisons of a zone's serial with a name server",
                Family::default(),
            ),
            unknown_zones: add(
                r,
                "audit_unknown_zones",
                "Zones that a pool target has and the database lacks",
                Family::default(),
            ),
        }
    }

    pub fn request(&self, method: &'static str, route: Arc<str>, status: u16, took: Duration) {
        let route = Route { method, route };
        self.request_seconds.get_or_create(&route).observe(took.as_secs_f64());
        self.requests.get_or_create(&(route, Status { status })).inc();
    }

    pub fn message(
        &self,
        service: &'static str,
        method: &'static str,
        outcome: &'static str,
        took: Duration,
    ) {
        let method = Method { service, method };
        self.message_seconds.get_or_create(&method).observe(took.as_secs_f64());
        self.messages.get_or_create(&(method, Outcome { outcome })).inc();
    }

    /// `took` is given for a successful propagation.
    pub fn propagation(&self, outcome: &'static str, took: Option<Duration>) {
        self.propagations.get_or_create(&Outcome { outcome }).inc();
        if let Some(took) = took {
            self.propagation_seconds.observe(took.as_secs_f64());
        }
    }

    /// `lag` is given if the poll is the first to show a version.
    pub fn poll(&self, nameserver: String, outcome: &'static str, lag: Option<Duration>) {
        let nameserver = Nameserver { nameserver };
        if let Some(lag) = lag {
            self.lag_seconds.get_or_create(&nameserver).observe(lag.as_secs_f64());
        }
        self.polls.get_or_create(&(nameserver, Outcome { outcome })).inc();
    }

    /// Records whether a name server lacked a version when its propagation ended. The counter starts at zero, so that
    /// Prometheus sees the first miss as an increase.
    pub fn propagation_ended(&self, nameserver: String, missed: bool) {
        self.missed.get_or_create(&Nameserver { nameserver }).inc_by(u64::from(missed));
    }

    pub fn audited(&self, nameserver: String, outcome: &'static str, zones: u64) {
        self.audits.get_or_create(&(Nameserver { nameserver }, Outcome { outcome })).inc_by(zones);
    }

    pub fn unknown_zones(&self, nameserver: String, zones: usize) {
        let zones = i64::try_from(zones).unwrap_or(i64::MAX);
        self.unknown_zones.get_or_create(&Nameserver { nameserver }).set(zones);
    }

    pub fn alias_lookup(&self, outcome: &'static str) {
        self.alias_lookups.get_or_create(&Outcome { outcome }).inc();
    }

    pub fn refresh(&self, outcome: &'static str) {
        self.refreshes.get_or_create(&Outcome { outcome }).inc();
    }
}
