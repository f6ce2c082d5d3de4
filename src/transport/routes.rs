//! The type-erased dispatch table of a service.
//!
//! Invariants:
//! - The compiler checks that every route has a handler.
//! - No handler runs unless [`Service::admit`] allows it.
//! - Decoding, handling and wrapping the reply happen in one future, so no input-dependent work runs on an actor's
//!   thread.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use futures::FutureExt;
use futures::future::BoxFuture;

use super::context::Cx;
use super::fault::Fault;
use super::message::{Handle, Message, Service};
use super::payload::Payload;

pub(super) type Run<H> =
    Arc<dyn Fn(Arc<H>, Cx, Payload) -> BoxFuture<'static, Result<Payload, Fault>> + Send + Sync>;

/// Whether a message is safe to run twice.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Rerun {
    /// The handler is idempotent.
    Always,
    /// Only if the request has an idempotency key.
    UnderKey,
    Never,
}

impl Rerun {
    const fn of<M: Message>() -> Self {
        match (M::REPEATABLE, M::ONCE) {
            (true, _) => Self::Always,
            (false, true) => Self::UnderKey,
            (false, false) => Self::Never,
        }
    }
}

/// The handler for one message type.
pub(super) struct Route<H> {
    pub(super) name: &'static str,
    pub(super) again: Rerun,
    pub(super) together: bool,
    pub(super) run: Run<H>,
}

/// The dispatch table for state `H`, built by the `routes()` function that [`rpcs!`](crate::rpcs) generates.
pub struct Routes<H> {
    service: &'static str,
    rows: BTreeMap<&'static str, Route<H>>,
}

impl<H> fmt::Debug for Routes<H> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.rows.keys()).finish()
    }
}

impl<H> Default for Routes<H> {
    fn default() -> Self {
        Self::new()
    }
}

impl<H> Routes<H> {
    /// Creates an empty table.
    #[must_use]
    pub const fn new() -> Self {
        Self { service: "", rows: BTreeMap::new() }
    }

    /// Merges another table into this one. `tests/wire_shapes.rs` checks that names are unique within a service.
    #[must_use]
    pub fn and(mut self, other: Self) -> Self {
        self.rows.extend(other.rows);
        self.service = if other.service.is_empty() { self.service } else { other.service };
        self
    }

    /// The service name, or an empty string if the table is empty.
    #[must_use]
    pub const fn service(&self) -> &'static str {
        self.service
    }

    /// The wire names of the messages.
    pub fn names(&self) -> impl Iterator<Item = &'static str> {
        self.rows.keys().copied()
    }

    pub(super) fn again(&self) -> BTreeMap<&'static str, Rerun> {
        self.rows.values().map(|route| (route.name, route.again)).collect()
    }

    pub(super) fn get(&self, name: &str) -> Option<&Route<H>> {
        self.rows.get(name)
    }

    /// Adds a route directly, for state that does not implement [`Handle`].
    pub(super) fn insert<M: Message>(&mut self, run: Run<H>) {
        self.service = M::To::NAME;
        self.rows
            .insert(M::NAME, Route { name: M::NAME, again: Rerun::of::<M>(), together: M::TOGETHER, run });
    }
}

impl<H: Send + Sync + 'static> Routes<H> {
    /// Adds the route for `M`.
    #[must_use]
    pub fn route<M: Message>(mut self) -> Self
    where
        H: Handle<M>,
    {
        self.insert::<M>(Arc::new(|state: Arc<H>, cx, body| {
            async move {
                M::To::admit(&cx, M::NAME)?;
                let (message, schema) = body.into_message::<M>()?;
                let reply = state.handle(&cx, message).await?;
                Ok(Payload::reply::<M>(reply, schema))
            }
            .boxed()
        }));
        self
    }
}
