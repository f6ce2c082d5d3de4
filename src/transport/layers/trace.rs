//! Observes each handler: the log span that carries the request id, the span of a sampled trace, and the metrics.

use ordain_domain::ids::ProjectId;
use ordain_runtime::telemetry::traces::SpanKind;
use ordain_runtime::telemetry::{Telemetry, traces};
use tokio::time::Instant;
use tracing::Span;

use crate::transport::context::{Cx, TraceParent};
use crate::transport::fault::{Fault, FaultCode};
use crate::transport::payload::Parcel;

/// The log span for a message's handler. It has no parent, even if the handler runs inline in the sender's task.
pub(in crate::transport) fn span(service: &'static str, parcel: &Parcel) -> Span {
    tracing::info_span!(
        parent: None,
        "rpc",
        service,
        method = parcel.method.as_str(),
        request_id = %parcel.cx.request,
        trace_parent = %parcel.cx.trace,
        project_id = parcel.cx.caller.project.as_ref().map(ProjectId::as_str),
    )
}

/// The metrics and the span of one run of a handler.
pub(in crate::transport) struct Observation<'t> {
    telemetry: &'t Telemetry,
    service: &'static str,
    method: &'static str,
    started: Instant,
    span: Option<traces::Span>,
}

impl<'t> Observation<'t> {
    /// If the trace is sampled, makes the handler's span the parent of the work done under `cx`.
    pub(in crate::transport) fn start(
        telemetry: &'t Telemetry,
        service: &'static str,
        method: &'static str,
        cx: &mut Cx,
    ) -> Self {
        let mut span = telemetry.tracer.child(cx.trace.sampled(), SpanKind::Server);
        if let Some(span) = &mut span {
            span.name(format!("{service}/{method}"))
                .set("ordain.service", service)
                .set("ordain.request_id", cx.request.to_string());
            cx.trace = TraceParent::of(span);
        }
        Self { telemetry, service, method, started: Instant::now(), span }
    }

    pub(in crate::transport) fn finish(self, fault: Option<&Fault>) {
        let failure = fault.filter(|fault| is_failure(fault));
        if let Some(instruments) = self.telemetry.metrics.instruments() {
            let outcome = match (fault, failure) {
                (None, _) => "ok",
                (Some(_), None) => "rejected",
                (Some(_), Some(_)) => "failed",
            };
            instruments.message(self.service, self.method, outcome, self.started.elapsed());
        }
        if let (Some(mut span), Some(fault)) = (self.span, fault) {
            span.set("error.type", fault.kind.to_string());
            if failure.is_some() {
                span.fail(fault.kind.to_string());
            }
        }
    }
}

/// True if the service is at fault rather than the request. `UnknownSchema` is routine: a newer caller retries with an
/// older schema.
pub(in crate::transport) fn is_failure(fault: &Fault) -> bool {
    fault.code.status() >= 500 && fault.code != FaultCode::UnknownSchema
}
