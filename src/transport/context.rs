//! The request context, which is sent in every message header: request id, caller, deadline and trace.
//!
//! Invariants:
//! - A nested call never gets a later deadline than its parent.
//! - Request id, caller and trace id propagate to every nested call, in process and over the wire.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use ordain_domain::auth::identity::Identity;
use ordain_domain::ids::RequestId;
use ordain_domain::rng;
use ordain_runtime::telemetry::traces::{Span, SpanRef};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;
use uuid::Uuid;

/// The context of one request. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Cx {
    /// The id of the request that this work belongs to.
    pub request: RequestId,
    /// The identity on whose behalf the work is done.
    pub caller: Arc<Identity>,
    /// The time after which the result is no longer useful.
    pub deadline: Instant,
    /// The position in the distributed trace.
    pub trace: TraceParent,
    /// The idempotency key, if the work must not be repeated. The handler records it in the transaction that does the
    /// work.
    pub once: Option<OnceKey>,
}

impl Cx {
    /// Creates the context of a new request with a deadline `budget` from now. Its trace is not sampled.
    #[must_use]
    pub fn new(caller: impl Into<Arc<Identity>>, budget: Duration) -> Self {
        Self {
            request: RequestId::random(),
            caller: caller.into(),
            deadline: after(budget),
            trace: TraceParent { flags: 0, ..TraceParent::new_root() },
            once: None,
        }
    }

    /// Creates the context for work that a service starts itself.
    #[must_use]
    pub fn system(budget: Duration) -> Self {
        Self::new(Identity::system(), budget)
    }

    /// The time until the deadline, or zero if it has passed.
    #[must_use]
    pub fn remaining(&self) -> Duration {
        self.deadline.saturating_duration_since(Instant::now())
    }

    /// True once the deadline has passed.
    #[must_use]
    pub fn is_expired(&self) -> bool {
        Instant::now() >= self.deadline
    }

    /// Returns a copy whose deadline is at most `budget` from now.
    #[must_use]
    pub fn within(&self, budget: Duration) -> Self {
        Self { deadline: self.deadline.min(after(budget)), ..self.clone() }
    }

    /// Moves the deadline earlier by `age`, the time spent in transit.
    #[must_use]
    pub fn older_by(self, age: Duration) -> Self {
        Self { deadline: self.deadline.checked_sub(age).unwrap_or_else(Instant::now), ..self }
    }

    /// Returns a copy with a new deadline, for work that continues after the reply. The idempotency key is dropped,
    /// because it belongs to the original message.
    #[must_use]
    pub fn detached(&self, budget: Duration) -> Self {
        Self { deadline: after(budget), once: None, ..self.clone() }
    }

    /// Returns a copy with the system identity, which bypasses ownership filters and policy rules.
    #[must_use]
    pub fn as_system(&self) -> Self {
        Self { caller: Arc::new(Identity::system()), ..self.clone() }
    }

    /// Returns a copy with the given idempotency key.
    #[must_use]
    pub fn with_once(&self, key: OnceKey) -> Self {
        Self { once: Some(key), ..self.clone() }
    }

    /// Replaces the generated request id.
    #[must_use]
    pub fn with_request(self, request: RequestId) -> Self {
        Self { request, ..self }
    }

    /// Joins an existing trace.
    #[must_use]
    pub fn with_trace(self, trace: TraceParent) -> Self {
        Self { trace, ..self }
    }

    /// Returns the context for a nested call. In a sampled trace it names the caller's span, which becomes the parent
    /// of the handler's. Otherwise it gets a new span id, which tells calls apart in the log.
    #[must_use]
    pub(crate) fn nested(&self) -> Self {
        let trace = if self.trace.sampled().is_some() { self.trace } else { self.trace.child() };
        Self { trace, ..self.clone() }
    }
}

/// Returns the instant `budget` from now, capped at thirty years.
fn after(budget: Duration) -> Instant {
    const MAX_BUDGET: Duration = Duration::from_secs(30 * 365 * 86_400);
    let now = Instant::now();
    now.checked_add(budget.min(MAX_BUDGET)).unwrap_or(now)
}

/// An idempotency key. Messages with the same key are the same request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct OnceKey(Uuid);

impl OnceKey {
    /// A new random key.
    #[must_use]
    pub fn random() -> Self {
        OnceKeys::default().next()
    }

    /// The underlying UUID.
    #[must_use]
    pub const fn uuid(self) -> Uuid {
        self.0
    }
}

impl From<Uuid> for OnceKey {
    fn from(uuid: Uuid) -> Self {
        Self(uuid)
    }
}

/// Generates increasing idempotency keys, which gives good locality in the database index.
#[derive(Debug)]
pub(crate) struct OnceKeys {
    origin: u64,
    last: AtomicU64,
}

impl Default for OnceKeys {
    fn default() -> Self {
        // Start in the lower half of the range, so that the counter cannot wrap in practice.
        Self { origin: rng::random(), last: AtomicU64::new(rng::random::<u64>() >> 1) }
    }
}

impl OnceKeys {
    /// Returns a new unique key.
    pub(crate) fn next(&self) -> OnceKey {
        OnceKey(Uuid::from_u64_pair(self.origin, self.last.fetch_add(1, Ordering::Relaxed)))
    }
}

/// The flag of a trace whose spans are recorded.
const SAMPLED: u8 = 1;

/// A W3C trace context (`traceparent`, version 00).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct TraceParent {
    /// The trace id. Never zero.
    trace: u128,
    /// The parent span id. Never zero.
    span: u64,
    /// Bit 0: sampled.
    flags: u8,
}

impl TraceParent {
    /// Starts a new trace.
    #[must_use]
    pub fn new_root() -> Self {
        Self { trace: rng::random::<u128>().max(1), span: new_span(), flags: SAMPLED }
    }

    /// The context for work within `span`.
    pub fn of(span: &Span) -> Self {
        let SpanRef { trace, span } = span.id();
        Self { trace, span, flags: SAMPLED }
    }

    /// The parent for new spans, if the trace is sampled.
    pub(crate) fn sampled(self) -> Option<SpanRef> {
        (self.flags & SAMPLED != 0).then_some(SpanRef { trace: self.trace, span: self.span })
    }

    /// A new span in the same trace.
    #[must_use]
    pub fn child(self) -> Self {
        Self { span: new_span(), ..self }
    }

    /// The id of the trace.
    #[must_use]
    pub const fn trace_id(self) -> u128 {
        self.trace
    }

    /// The id of the span.
    #[must_use]
    pub const fn span_id(self) -> u64 {
        self.span
    }
}

fn new_span() -> u64 {
    rng::random::<u64>().max(1)
}

impl fmt::Display for TraceParent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "00-{:032x}-{:016x}-{:02x}", self.trace, self.span, self.flags)
    }
}

/// The text is not a valid version 00 `traceparent` header.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("not a traceparent header of version 00")]
pub struct InvalidTraceParent;

impl FromStr for TraceParent {
    type Err = InvalidTraceParent;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut parts = text.split('-');
        let (Some("00"), Some(trace), Some(span), Some(flags), None) =
            (parts.next(), parts.next(), parts.next(), parts.next(), parts.next())
        else {
            return Err(InvalidTraceParent);
        };
        let trace = hex(trace, 32)?;
        let span = u64::try_from(hex(span, 16)?).map_err(|_| InvalidTraceParent)?;
        let flags = u8::try_from(hex(flags, 2)?).map_err(|_| InvalidTraceParent)?;
        if trace == 0 || span == 0 {
            return Err(InvalidTraceParent);
        }
        Ok(Self { trace, span, flags })
    }
}

fn hex(digits: &str, length: usize) -> Result<u128, InvalidTraceParent> {
    if digits.len() != length || !digits.bytes().all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'f')) {
        return Err(InvalidTraceParent);
    }
    u128::from_str_radix(digits, 16).map_err(|_| InvalidTraceParent)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn nested_deadline_never_exceeds_parent() {
        let cx = Cx::system(Duration::from_secs(5));
        assert_eq!(cx.within(Duration::from_secs(60)).remaining(), Duration::from_secs(5));
        assert_eq!(cx.within(Duration::from_secs(1)).remaining(), Duration::from_secs(1));
        tokio::time::advance(Duration::from_secs(5)).await;
        assert!(cx.is_expired() && cx.remaining().is_zero());
        assert_eq!(cx.detached(Duration::from_secs(2)).remaining(), Duration::from_secs(2));
        assert!(!Cx::system(Duration::MAX).is_expired());
    }

    #[tokio::test(start_paused = true)]
    async fn nested_call_keeps_request_and_trace_ids() {
        let cx = Cx::system(Duration::from_secs(5)).with_once(OnceKey::random());
        let nested = cx.nested();
        assert_eq!((nested.request, nested.trace.trace_id()), (cx.request, cx.trace.trace_id()));
        assert_ne!(nested.trace.span_id(), cx.trace.span_id());
        assert_eq!((nested.once, nested.deadline), (cx.once, cx.deadline));
        assert_eq!(cx.detached(Duration::from_secs(1)).once, None);
    }

    #[test]
    fn keys_are_unique_and_increase_per_generator() {
        let (one, other) = (OnceKeys::default(), OnceKeys::default());
        let keys = [one.next(), one.next(), one.next()];
        assert!(keys.is_sorted_by_key(|key| key.uuid()) && keys[0] != keys[1] && keys[1] != keys[2]);
        assert_ne!(one.next().uuid().as_u64_pair().0, other.next().uuid().as_u64_pair().0);
        assert_ne!(OnceKey::random(), OnceKey::random());
    }

    #[test]
    fn traceparent_round_trips_and_rejects_invalid() {
        let text = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
        assert_eq!(text.parse::<TraceParent>().unwrap().to_string(), text);
        for wrong in [
            "",
            "00",
            "01-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01",
            "00-4BF92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01",
            "00-00000000000000000000000000000000-00f067aa0ba902b7-01",
            "00-4bf92f3577b34da6a3ce929d0e0e4736-0000000000000000-01",
            "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01-",
            "00-+bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01",
        ] {
            assert_eq!(wrong.parse::<TraceParent>(), Err(InvalidTraceParent), "{wrong}");
        }
    }
}
