//! Spans of distributed traces, queued for an exporter.
//!
//! The trace of a change that joins an unpublished one ends at central.
//!
//! Parents are passed explicitly, because the trace context travels in each message's header and a propagation serves
//! several requests.
//!
//! Invariants:
//! - A span ends when it is dropped.
//! - Ending a span never waits: if the queue is full, the span is counted and discarded.
//!
//! Up to 8192 spans wait for export. Spans have the service name `ordain`, and `host.name` from `[node] host`. One
//! propagation follows at most 16 traces, and its messages to mdns and central appear in the first.

use std::borrow::Cow;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

pub use opentelemetry::trace::SpanKind;
use opentelemetry::trace::{SpanContext, SpanId, Status, TraceFlags, TraceId, TraceState};
use opentelemetry::{InstrumentationScope, KeyValue, Value};
use opentelemetry_sdk::trace::{SpanData, SpanEvents, SpanLinks};
use ordain_domain::rng;
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::metrics::Samples;
use crate::clock::Clock;

/// Spans that may wait for the exporter.
const QUEUE_CAPACITY: usize = 8192;

/// Identifies a span of a sampled trace.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SpanRef {
    pub trace: u128,
    pub span: u64,
}

/// Starts spans. Cheap to clone. The default is disabled and starts none.
#[derive(Debug, Clone, Default)]
pub struct Tracer(Option<Arc<Shared>>);

#[derive(Debug)]
struct Shared {
    queue: mpsc::Sender<SpanData>,
    counts: Arc<SpanCounts>,
    sample_percentage: u8,
    clock: Clock,
}

/// What became of ended spans.
#[derive(Debug, Default)]
pub struct SpanCounts {
    pub exported: AtomicU64,
    /// The collector was unreachable or refused them.
    pub failed: AtomicU64,
    /// The queue was full.
    dropped: AtomicU64,
}

/// The exporter's end of the queue.
#[derive(Debug)]
pub struct SpanQueue {
    pub spans: mpsc::Receiver<SpanData>,
    pub counts: Arc<SpanCounts>,
}

impl SpanCounts {
    pub fn collect(&self, samples: &mut Samples) {
        let spans = samples.counter("ordain_trace_spans", "Ended spans, by what became of them.");
        for (outcome, count) in
            [("exported", &self.exported), ("failed", &self.failed), ("dropped", &self.dropped)]
        {
            spans.with(&[("outcome", outcome)], count.load(Ordering::Relaxed));
        }
    }
}

impl Tracer {
    pub fn enabled(sample_percentage: u8, clock: Clock) -> (Self, SpanQueue) {
        let ((queue, spans), counts) = (mpsc::channel(QUEUE_CAPACITY), Arc::<SpanCounts>::default());
        let shared = Shared { queue, counts: Arc::clone(&counts), sample_percentage, clock };
        (Self(Some(Arc::new(shared))), SpanQueue { spans, counts })
    }

    /// Starts a new trace, if it is sampled.
    pub fn root(&self, kind: SpanKind) -> Option<Span> {
        let shared = self.0.as_ref()?;
        let is_sampled = rng::random::<u32>() % 100 < u32::from(shared.sample_percentage);
        is_sampled
            .then(|| Span::start(shared, SpanRef { trace: rng::random::<u128>().max(1), span: 0 }, kind))
    }

    /// Starts a span, if there is a parent.
    pub fn child(&self, parent: Option<SpanRef>, kind: SpanKind) -> Option<Span> {
        Some(Span::start(self.0.as_ref()?, parent?, kind))
    }
}

/// An operation in progress.
#[derive(Debug)]
pub struct Span(Box<OpenSpan>);

#[derive(Debug)]
struct OpenSpan {
    shared: Arc<Shared>,
    id: SpanRef,
    /// Zero for a root span.
    parent: u64,
    kind: SpanKind,
    name: Cow<'static, str>,
    started: Instant,
    start_time: SystemTime,
    attributes: Vec<KeyValue>,
    status: Status,
}

impl Span {
    fn start(shared: &Arc<Shared>, parent: SpanRef, kind: SpanKind) -> Self {
        Self(Box::new(OpenSpan {
            shared: Arc::clone(shared),
            id: SpanRef { trace: parent.trace, span: rng::random::<u64>().max(1) },
            parent: parent.span,
            kind,
            name: Cow::Borrowed("unnamed"),
            started: Instant::now(),
            start_time: UNIX_EPOCH + Duration::from_micros(shared.clock.now().micros().unsigned_abs()),
            attributes: Vec::new(),
            status: Status::Unset,
        }))
    }

    pub fn id(&self) -> SpanRef {
        self.0.id
    }

    /// Starts a child that began at `started`, or with this span if that is `None` or earlier.
    pub fn child_since(&self, started: Option<Instant>, kind: SpanKind) -> Self {
        let mut child = Self::start(&self.0.shared, self.id(), kind);
        let offset =
            started.map_or(Duration::ZERO, |started| started.saturating_duration_since(self.0.started));
        (child.0.started, child.0.start_time) = (self.0.started + offset, self.0.start_time + offset);
        child
    }

    pub fn name(&mut self, name: impl Into<Cow<'static, str>>) -> &mut Self {
        self.0.name = name.into();
        self
    }

    pub fn set(&mut self, key: &'static str, value: impl Into<Value>) -> &mut Self {
        self.0.attributes.push(KeyValue::new(key, value));
        self
    }

    /// Marks the operation as failed.
    pub fn fail(&mut self, reason: impl Into<Cow<'static, str>>) {
        self.0.status = Status::error(reason);
    }
}

impl Drop for Span {
    fn drop(&mut self) {
        let open = &mut *self.0;
        let (trace, span) = (TraceId::from(open.id.trace), SpanId::from(open.id.span));
        let data = SpanData {
            span_context: SpanContext::new(trace, span, TraceFlags::SAMPLED, false, TraceState::NONE),
            parent_span_id: SpanId::from(open.parent),
            parent_span_is_remote: open.parent != 0 && open.kind == SpanKind::Server,
            span_kind: open.kind.clone(),
            name: std::mem::take(&mut open.name),
            start_time: open.start_time,
            end_time: open.start_time + open.started.elapsed(),
            attributes: std::mem::take(&mut open.attributes),
            dropped_attributes_count: 0,
            events: SpanEvents::default(),
            links: SpanLinks::default(),
            status: std::mem::take(&mut open.status),
            instrumentation_scope: InstrumentationScope::builder("ordain").build(),
        };
        if open.shared.queue.try_send(data).is_err() {
            open.shared.counts.dropped.fetch_add(1, Ordering::Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_queue_discards_and_counts_spans() {
        let (tracer, queue) = Tracer::enabled(100, Clock::system());
        (0..QUEUE_CAPACITY + 3).for_each(|_| drop(tracer.root(SpanKind::Server)));
        assert_eq!((queue.spans.len(), queue.counts.dropped.load(Ordering::Relaxed)), (QUEUE_CAPACITY, 3));
    }

    #[test]
    fn sampling_applies_only_to_roots() {
        let (tracer, _queue) = Tracer::enabled(0, Clock::system());
        let parent = Some(SpanRef { trace: 7, span: 1 });
        assert!((0..1000).all(|_| tracer.root(SpanKind::Server).is_none()));
        assert_eq!(tracer.child(parent, SpanKind::Server).unwrap().id().trace, 7);
        assert!(tracer.child(None, SpanKind::Server).is_none());
        assert!(Tracer::default().child(parent, SpanKind::Server).is_none());
    }

    #[tokio::test(start_paused = true)]
    async fn backdated_child_stays_within_its_parent() {
        let (tracer, mut queue) = Tracer::enabled(100, Clock::system());
        let (second, early) = (Duration::from_secs(1), Instant::now());
        tokio::time::advance(second).await;
        let parent = tracer.root(SpanKind::Internal).unwrap();
        tokio::time::advance(second * 3).await;
        for (started, length) in [(early, second * 3), (early + second * 3, second)] {
            drop(parent.child_since(Some(started), SpanKind::Client));
            let child = queue.spans.try_recv().unwrap();
            assert_eq!(child.end_time.duration_since(child.start_time).unwrap(), length);
            assert_eq!(child.end_time, parent.0.start_time + second * 3);
        }
    }
}
