//! RPC between services, and the transports that carry it.
//!
//! A caller holds a [`ServiceRef`] and sends a [`Message`] with `call`, `cast` or `fanout`. A service is plain state
//! that implements [`Handle`] for its messages and is hosted by the [`Host`] actor. The [`Transport`] between them is
//! interchangeable. It carries each message in an envelope, the [`Parcel`].
//!
//! Every transport guarantees the following, as checked by `tests/suites/transport`:
//! 1. A call resolves once, by its deadline, with a reply or a [`Fault`].
//! 2. Dropping the caller's future does not cancel the work.
//! 3. A cast returns once it is accepted and may be lost in a crash. It is only a wake-up; the database is
//!    authoritative.
//! 4. A fanout reaches every live instance at most once.
//! 5. Each instance handles messages with equal keys one at a time, in arrival order, unless their type sets
//!    [`Message::TOGETHER`].
//! 6. An overloaded instance returns `Overloaded` immediately instead of queueing past the deadline.
//! 7. Faults report `maybe_done`. A call is retried only if it is repeatable, has an idempotency key or certainly had
//!    no effect.
//!
//! Invariants: this layer depends on the domain layer and on nothing above it.
//!
//! Because of the second guarantee, the API stops a search with a message of its own, `CancelSearch`. An instance
//! sheds a cast that it cannot start within `[transport] queue_timeout`, and a reconciler recovers the work.
//! Between instances, the database decides the order of messages.
//!
//! Every message has a schema number, and a receiver replies in the caller's schema. If a receiver is too old for a
//! call, the caller resends the call in the previous schema. A cast cannot be resent, and becomes a dead letter.

pub(crate) mod address;
pub(crate) mod amqp;
#[cfg(feature = "testing")]
pub(crate) mod chaos;
pub(crate) mod codec;
pub(crate) mod context;
#[cfg(test)]
mod direct;
pub(crate) mod executor;
#[cfg(feature = "testing")]
pub(crate) mod fake;
mod fault;
pub(crate) mod frame;
pub(crate) mod gate;
pub(crate) mod host;
mod in_process;
pub(crate) mod inbox;
pub(crate) mod layers;
pub(crate) mod message;
pub(crate) mod mixed;
pub(crate) mod open;
pub(crate) mod payload;
mod pending_reply;
#[cfg(feature = "testing")]
pub(crate) mod probe;
pub(crate) mod routes;
pub(crate) mod schemas;
mod service_ref;
pub(crate) mod serving;
pub(crate) mod table;

use std::sync::Arc;

pub(crate) use address::{Address, Endpoint};
pub(crate) use amqp::Amqp;
#[cfg(feature = "testing")]
pub use chaos::{Chaos, ChaosPlan};
pub use context::Cx;
pub(crate) use context::TraceParent;
#[cfg(test)]
pub(crate) use direct::Direct;
pub(crate) use executor::{Executor, NoSystem};
#[cfg(feature = "testing")]
pub use executor::{run_paused, run_threaded};
#[cfg(feature = "testing")]
pub use fake::{Fake, Faked};
pub use fault::{Fault, FaultCode};
use futures::future::BoxFuture;
pub(crate) use host::{Host, HostConfig};
pub use in_process::InProcess;
pub(crate) use inbox::{Drained, Inbox};
pub(crate) use layers::admit::QueueLimits;
pub(crate) use layers::lanes::leave as leave_lane;
pub(crate) use layers::retry::RetryPolicy;
pub(crate) use message::{Handle, LaneKey};
pub use message::{Message, Service};
pub(crate) use mixed::Mixed;
pub(crate) use open::Open;
pub(crate) use payload::{Parcel, Payload, Want};
pub(crate) use routes::Routes;
pub(crate) use routes::{Handling, Run};
pub(crate) use schemas::SchemaCeilings;
pub use service_ref::ServiceRef;
pub(crate) use serving::Serving;
pub(crate) use table::Visit;

/// Delivers messages to services. It is object-safe, so that configuration can select the implementation.
pub trait Transport: std::fmt::Debug + Send + Sync + 'static {
    /// Sends a message and waits for its reply or acceptance.
    ///
    /// Dropping the future does not cancel the work. [`ServiceRef`] enforces the caller's deadline.
    fn send(&self, to: Address, parcel: Parcel) -> BoxFuture<'_, Result<Payload, Fault>>;

    /// Waits for an instance's actor to start, and then mounts the instance.
    fn serve(&self, at: Endpoint, inbox: Inbox) -> BoxFuture<'_, Result<Serving, Fault>>;

    /// Closes the transport gracefully. Nothing is delivered afterwards.
    fn close(&self) -> BoxFuture<'_, ()> {
        Box::pin(std::future::ready(()))
    }
}

/// Convenience methods for any transport.
pub trait TransportExt {
    /// Returns a reference to service `S` on this transport.
    fn service_ref<S: Service>(&self) -> ServiceRef<S>;
}

impl TransportExt for Arc<dyn Transport> {
    fn service_ref<S: Service>(&self) -> ServiceRef<S> {
        ServiceRef::new(Self::clone(self))
    }
}
