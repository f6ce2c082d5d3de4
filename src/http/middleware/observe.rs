//! The metrics and the span of one API request.
//!
//! Invariant: a metric's labels name the route's pattern and a known method, so clients cannot create series.

use std::sync::Arc;

use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::http::Method;
use ordain_domain::ids::RequestId;
use ordain_runtime::telemetry::Telemetry;
use ordain_runtime::telemetry::traces::{Span, SpanKind};
use tokio::time::Instant;

use crate::http::routes::RoutePattern;
use crate::transport::TraceParent;

/// The route of a request that matches none, or is refused before routing.
const NO_ROUTE: &str = "none";

pub(super) struct Observation<'t> {
    telemetry: &'t Telemetry,
    /// The client's trace context.
    incoming: Option<TraceParent>,
    span: Option<Span>,
}

impl<'t> Observation<'t> {
    pub(super) fn start(telemetry: &'t Telemetry, request: &ServiceRequest) -> Self {
        let header = request.headers().get("traceparent");
        let incoming = header.and_then(|value| value.to_str().ok()?.parse::<TraceParent>().ok());
        let span = match incoming {
            Some(parent) => telemetry.tracer.child(parent.sampled(), SpanKind::Server),
            None => telemetry.tracer.root(SpanKind::Server),
        };
        Self { telemetry, incoming, span }
    }

    /// The trace context for the request's messages.
    pub(super) fn trace(&self) -> Option<TraceParent> {
        self.span.as_ref().map(TraceParent::of).or(self.incoming)
    }

    pub(super) fn finish<B>(self, response: &ServiceResponse<B>, id: RequestId, started: Instant) {
        let instruments = self.telemetry.metrics.instruments();
        if instruments.is_none() && self.span.is_none() {
            return;
        }
        let (request, status) = (response.request(), response.status());
        let method = method_label(request.method());
        let route =
            request.app_data::<RoutePattern>().map_or_else(|| NO_ROUTE.into(), |route| Arc::clone(&route.0));
        if let Some(mut span) = self.span {
            span.name(format!("{method} {route}"))
                .set("http.request.method", method)
                .set("http.route", Arc::clone(&route))
                .set("http.response.status_code", i64::from(status.as_u16()))
                .set("ordain.request_id", id.to_string());
            if status.is_server_error() {
                span.fail(status.to_string());
            }
        }
        if let Some(instruments) = instruments {
            instruments.request(method, route, status.as_u16(), started.elapsed());
        }
    }
}

fn method_label(method: &Method) -> &'static str {
    let known = ["GET", "POST", "PUT", "PATCH", "DELETE", "HEAD", "OPTIONS"];
    known.into_iter().find(|known| *known == method.as_str()).unwrap_or("OTHER")
}
