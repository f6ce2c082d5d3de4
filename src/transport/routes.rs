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

/// A running handler.
pub(crate) type Handling = BoxFuture<'static, Result<Payload, Fault>>;
pub(crate) type Run<H> = Arc<dyn Fn(Arc<H>, Cx, Payload) -> Handling + Send + Sync>;
/// A handler together with its service's state.
pub(super) type BoundRun = Box<dyn Fn(Cx, Payload) -> Handling + Send + Sync>;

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
pub(super) struct Route<R> {
    pub(super) name: &'static str,
    pub(super) again: Rerun,
    pub(super) together: bool,
    pub(super) run: R,
}

/// The dispatch table for state `H`, built by the `routes()` function that [`rpcs!`](crate::rpcs) generates.
pub struct Routes<H> {
    service: &'static str,
    rows: BTreeMap<&'static str, Route<Run<H>>>,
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

    /// Merges another table into this one. `tests/in_process/wire_shapes` checks that names are unique in a service.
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

    #[cfg(test)]
    pub(super) fn get(&self, name: &str) -> Option<&Route<Run<H>>> {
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

    /// Calls `wrapper` in place of each handler, with that handler.
    pub(crate) fn wrapped(mut self, wrapper: fn(&Run<H>, Arc<H>, Cx, Payload) -> Handling) -> Self {
        for route in self.rows.values_mut() {
            let inner = Arc::clone(&route.run);
            route.run = Arc::new(move |state, cx, body| wrapper(&inner, state, cx, body));
        }
        self
    }

    /// Gives each handler its state, so that the code that runs them need not be generic.
    pub(super) fn bind(self, state: Arc<H>) -> BTreeMap<&'static str, Route<BoundRun>> {
        let bind = move |Route { name, again, together, run }: Route<Run<H>>| {
            let state = Arc::clone(&state);
            let run: BoundRun = Box::new(move |cx, body| run(Arc::clone(&state), cx, body));
            (name, Route { name, again, together, run })
        };
        self.rows.into_values().map(bind).collect()
    }
}
