//! Sets up metrics and traces, and the collectors for components that do not know about metrics.

mod database;

use std::sync::Arc;

use coordinator::cluster::Node;
use ordain_config::Settings;
use ordain_remote::otlp::Exporter;
use ordain_runtime::clock::Clock;
use ordain_runtime::health::Health;
use ordain_runtime::sync::spawn::SpawnBoxed as _;
use ordain_runtime::telemetry::Telemetry;
use ordain_runtime::telemetry::metrics::{Metrics, Samples};
use ordain_runtime::telemetry::traces::{SpanQueue, Tracer};
use ordain_store::Store;
use tokio_util::sync::CancellationToken;

use super::StartError;
use super::services::Assembly;
use crate::actors::lifecycle::Tier;
use crate::actors::reconcile::{Cadence, Periodic};
use crate::transport::{Amqp, Fault};

/// Creates the registry, if a listener will serve it, and the tracer with its exporter, if a collector is configured.
pub(super) fn create(
    settings: &Settings,
    clock: Clock,
) -> Result<(Telemetry, Option<(Exporter, SpanQueue)>), StartError> {
    let is_served =
        settings.metrics.enabled && (settings.metrics.on_api || !settings.health.listen.is_empty());
    let metrics = if is_served { Metrics::enabled() } else { Metrics::default() };
    let Some(exporter) = exporter(settings)? else {
        return Ok((Telemetry { metrics, tracer: Tracer::default() }, None));
    };
    let (tracer, queue) = Tracer::enabled(settings.traces.sample_percentage, clock);
    let counts = Arc::clone(&queue.counts);
    metrics.add_collector(move |samples| counts.collect(samples));
    Ok((Telemetry { metrics, tracer }, Some((exporter, queue))))
}

pub(super) fn exporter(settings: &Settings) -> Result<Option<Exporter>, StartError> {
    Exporter::new(&settings.traces, &settings.node.host).map_err(|problem| StartError::Service {
        service: "traces",
        fault: Fault::invalid("exporter", problem),
    })
}

impl Assembly {
    /// Starts the export of spans, which stops after all services.
    pub(super) fn start_telemetry(&self, export: Option<(Exporter, SpanQueue)>) {
        let health = self.health().clone();
        self.telemetry.metrics.add_collector(move |samples| collect_health(&health, samples));
        if let Some((exporter, queue)) = export {
            let stop = CancellationToken::new();
            let task = self.runtime().spawn_boxed(exporter.run(queue, stop.clone()));
            self.state.lock().lifecycle.task(Tier::Ground, "trace export", stop, task);
        }
    }

    /// Keeps the gauges that come from the database up to date.
    pub(super) fn watch_database(&self, store: &Store) {
        if self.telemetry.metrics.is_enabled() {
            let gauges =
                database::Gauges::new(store.clone(), self.dependencies.clock, &self.telemetry.metrics);
            let interval = self.config.metrics.database_interval;
            let task =
                Periodic::new("database gauges", Cadence::exact(interval), gauges, move |gauges, _| {
                    Box::pin(async move { Ok(gauges.update(interval).await) })
                });
            self.repeat(Tier::Ground, task);
        }
    }
}

fn collect_health(health: &Health, samples: &mut Samples) {
    let report = health.report();
    let conditions = samples.gauge("ordain_condition_healthy", "Whether a condition of /healthcheck holds.");
    for (condition, failure) in &report.parts {
        conditions.with(&[("condition", condition)], failure.is_none().into());
    }
    samples
        .gauge("ordain_withdrawn", "Whether the process is withdrawn or draining.")
        .set(report.withdrawn.into());
    let Some(copy) = health.dns().and_then(|dns| dns.local_copy) else { return };
    samples
        .gauge("ordain_local_copy_age_seconds", "Time since the local copy last had every change.")
        .set(copy.age_seconds);
    if let Some(at) = copy.first_signature_expiry {
        samples
            .gauge(
                "ordain_signature_expiry_timestamp_seconds",
                "When the first signature in the local copy expires.",
            )
            .set(at.unsigned_abs());
    }
}

pub(super) fn collect_amqp(amqp: &Amqp, samples: &mut Samples) {
    let load = amqp.load();
    let messages =
        samples.gauge("ordain_amqp_outgoing_messages", "Messages to the broker, by what they wait for.");
    for (state, count) in
        [("queued", load.queued), ("unconfirmed", load.unconfirmed), ("unanswered", load.waiting)]
    {
        messages.with(&[("state", state)], count as u64);
    }
}

pub(super) fn collect_raft(node: &Node, samples: &mut Samples) {
    let status = node.status();
    let voters = status.members.iter().filter(|member| member.voter).count();
    for (name, help, value) in [
        ("ordain_raft_has_leader", "Whether this node knows a leader.", status.leader.is_some().into()),
        ("ordain_raft_is_leader", "Whether this node leads.", (status.leader == Some(status.node)).into()),
        ("ordain_raft_term", "The current term.", status.term),
        ("ordain_raft_voters", "Voting members of the cluster.", voters as u64),
        ("ordain_raft_last_log_index", "Index of the last entry in the log.", status.last_log.unwrap_or(0)),
        ("ordain_raft_applied_index", "Index of the last applied entry.", status.applied.unwrap_or(0)),
        (
            "ordain_raft_degraded",
            "Whether the node has a disk error or an unfinished change of voters.",
            status.trouble.is_some().into(),
        ),
    ] {
        samples.gauge(name, help).set(value);
    }
}
