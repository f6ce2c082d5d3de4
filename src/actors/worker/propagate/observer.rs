//! The metrics and spans of one propagation.
//!
//! A propagation can carry the changes of several traced requests. Each has its own span, and gets its own copy of
//! every push and poll until its generation is reported.

use std::time::Duration;

use ordain_domain::dns::host_port::HostPort;
use ordain_domain::pool::Target;
use ordain_domain::zone::generation::Generation;
use ordain_runtime::telemetry::metrics::Metrics;
use ordain_runtime::telemetry::traces::{Span, SpanKind};
use tokio::time::Instant;

use crate::actors::worker::backends::BackendError;
use crate::dns::client::PollAnswer;

/// Traces that follow one zone at each stage. Further ones end early.
pub(crate) const MAX_TRACES: usize = 16;

/// The default records nothing.
#[derive(Debug, Default)]
pub(crate) struct Observer {
    metrics: Metrics,
    spans: Vec<(Generation, Span)>,
}

/// A completed SOA poll.
pub(super) struct Poll<'p> {
    pub(super) server: &'p HostPort,
    pub(super) started: Instant,
    pub(super) answer: &'p PollAnswer,
    /// The server has the newest version.
    pub(super) is_current: bool,
    /// The age of the oldest version that the server shows for the first time.
    pub(super) lag: Option<Duration>,
}

impl Observer {
    /// Records into `metrics` from now on, and into `spans` until `generation` is reported.
    pub(crate) fn follow(&mut self, metrics: &Metrics, generation: Generation, spans: Vec<Span>) {
        self.metrics = metrics.clone();
        self.spans.extend(spans.into_iter().map(|span| (generation, span)));
        self.spans.truncate(MAX_TRACES);
    }

    /// Removes the spans that a report for `generation` ends.
    pub(crate) fn take_spans(&mut self, generation: Generation) -> Vec<Span> {
        self.spans.extract_if(.., |(own, _)| *own <= generation).map(|(_, span)| span).collect()
    }

    /// Takes over the spans of a propagation that this one replaces.
    pub(crate) fn inherit(&mut self, replaced: &mut Self) {
        self.spans.append(&mut replaced.spans);
    }

    pub(super) fn pushed(&self, target: &Target, started: Instant, outcome: &Result<(), BackendError>) {
        for (_, parent) in &self.spans {
            let mut span = parent.child_since(Some(started), SpanKind::Client);
            span.name("update target")
                .set("ordain.target_id", target.id.to_string())
                .set("ordain.target_type", target.driver.clone());
            if let Err(error) = outcome {
                span.fail(error.to_string());
            }
        }
    }

    pub(super) fn polled(&self, poll: &Poll<'_>) {
        let outcome = match poll.answer {
            _ if poll.is_current => "current",
            PollAnswer::Serial(_) | PollAnswer::NoZone(_) => "behind",
            PollAnswer::Broken(_) => "error",
            PollAnswer::NoAnswer(_) => "no_answer",
        };
        if let Some(instruments) = self.metrics.instruments() {
            instruments.poll(poll.server.to_string(), outcome, poll.lag);
        }
        for (_, parent) in &self.spans {
            let mut span = parent.child_since(Some(poll.started), SpanKind::Client);
            span.name("poll SOA")
                .set("ordain.nameserver", poll.server.to_string())
                .set("ordain.outcome", outcome);
            if let PollAnswer::NoAnswer(error) = poll.answer {
                span.fail(error.to_string());
            }
        }
    }

    /// Records whether `server` still lacked a version when it was reported.
    pub(super) fn ended(&self, server: &HostPort, missed: bool) {
        if let Some(instruments) = self.metrics.instruments() {
            instruments.propagation_ended(server.to_string(), missed);
        }
    }
}
