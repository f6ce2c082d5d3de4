//! The client handle for a service.
//!
//! Invariants:
//! - The service is resolved by name on every send, so references can be cyclic and used from any thread.
//! - Every call resolves once, by its deadline, to a reply or a [`Fault`].

use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;

use futures::future::BoxFuture;
use ordain_domain::ids::InstanceId;
use ordain_domain::rng;

use super::Transport;
use super::address::Address;
use super::context::{Cx, OnceKeys};
use super::fault::Fault;
use super::layers::deadline;
use super::layers::retry::RetryPolicy;
use super::message::{Message, Service};
use super::payload::{Parcel, Payload, Want};

/// A client for service `S`. Cheap to clone.
pub struct ServiceRef<S> {
    transport: Arc<dyn Transport>,
    instance: Option<InstanceId>,
    retry: RetryPolicy,
    keys: Arc<OnceKeys>,
    service: PhantomData<fn() -> S>,
}

impl<S> Clone for ServiceRef<S> {
    fn clone(&self) -> Self {
        Self {
            transport: Arc::clone(&self.transport),
            instance: self.instance,
            retry: self.retry,
            keys: Arc::clone(&self.keys),
            service: PhantomData,
        }
    }
}

impl<S: Service> fmt::Debug for ServiceRef<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ServiceRef").field("service", &S::NAME).field("instance", &self.instance).finish()
    }
}

impl<S: Service> ServiceRef<S> {
    /// Creates a client that sends to any instance of `S` on `transport`.
    #[must_use]
    pub fn new(transport: Arc<dyn Transport>) -> Self {
        let keys = Arc::default();
        Self { transport, instance: None, retry: RetryPolicy::BRIEF, keys, service: PhantomData }
    }

    /// Returns a client that sends only to `instance`.
    #[must_use]
    pub fn at(&self, instance: InstanceId) -> Self {
        Self { instance: Some(instance), ..self.clone() }
    }

    /// Returns a client with a different retry policy.
    #[must_use]
    pub fn retrying(&self, retry: RetryPolicy) -> Self {
        Self { retry, ..self.clone() }
    }

    /// Sends `message` to one instance and waits for its reply. Dropping the future does not cancel the work.
    ///
    /// # Errors
    /// The handler's fault or a transport fault: `Timeout`, `Unreachable`, `Overloaded` or `Unavailable`.
    pub async fn call<M: Message<To = S>>(&self, cx: &Cx, message: M) -> Result<M::Reply, Fault> {
        let reply = self.send(cx, Want::Reply, message).await?;
        reply.into_reply::<M>()
    }

    /// Sends `message` to one instance and returns once it is accepted. It may be lost in a crash.
    ///
    /// # Errors
    /// A transport fault, if the message was not accepted.
    pub async fn cast<M: Message<To = S, Reply = ()>>(&self, cx: &Cx, message: M) -> Result<(), Fault> {
        self.send(cx, Want::Acceptance, message).await.map(drop)
    }

    /// Sends `message` to every live instance, at most once each. Succeeds if there are no instances.
    ///
    /// # Errors
    /// A transport fault, if instances exist but none accepted the message.
    pub async fn fanout<M: Message<To = S, Reply = ()>>(&self, cx: &Cx, message: M) -> Result<(), Fault> {
        let parcel = Parcel::new(cx.nested(), Want::Acceptance, message);
        let sent = self.transport.send(Address::All(S::NAME), parcel);
        deadline::until(cx, sent).await.map(drop)
    }

    fn send<'a, M: Message>(
        &'a self,
        cx: &'a Cx,
        want: Want,
        message: M,
    ) -> BoxFuture<'a, Result<Payload, Fault>> {
        let mut nested = cx.nested();
        if M::ONCE && nested.once.is_none() {
            nested.once = Some(self.keys.next());
        }
        let to = self.instance.map_or(Address::Any(S::NAME), |instance| Address::One(S::NAME, instance));
        send_with_retries(&*self.transport, self.retry, cx, to, Parcel::new(nested, want, message))
    }
}

/// Not generic, and boxed, so that the loop is compiled once and not into every call site.
#[inline(never)]
fn send_with_retries<'a>(
    transport: &'a dyn Transport,
    retry: RetryPolicy,
    cx: &'a Cx,
    to: Address,
    mut parcel: Parcel,
) -> BoxFuture<'a, Result<Payload, Fault>> {
    Box::pin(async move {
        let mut maybe_done = false;
        for attempt in 1.. {
            let copy = if retry.can_retry() { parcel.duplicate() } else { None };
            let fault = match deadline::until(cx, transport.send(to, parcel)).await {
                Ok(reply) => return Ok(reply),
                // Even if this attempt was not started, an earlier one may have taken effect.
                Err(fault) if maybe_done && fault.code.is_silence() => fault.and_maybe_done(),
                Err(fault) => fault,
            };
            maybe_done = fault.maybe_done;
            let Some(again) = copy else { return Err(fault) };
            let pause = retry.pause(attempt, &fault, again.repeatable, cx.remaining(), rng::random());
            let Some(pause) = pause else { return Err(fault) };
            tracing::debug!(service = to.service(), method = %again.method, %fault, ?pause, "retrying call");
            tokio::time::sleep(pause).await;
            parcel = again;
        }
        Err(Fault::timeout())
    })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use futures::FutureExt;
    use parking_lot::Mutex;
    use serde::{Deserialize, Serialize};

    use super::*;
    use crate::transport::{Endpoint, Inbox, Serving};

    #[derive(Debug)]
    struct Reader;

    impl Service for Reader {
        const NAME: &'static str = "reader";
    }

    #[derive(Debug, Clone, Serialize, Deserialize)]
    struct Read;

    impl Message for Read {
        type To = Reader;
        type Reply = ();
        const NAME: &'static str = "read";
        const REPEATABLE: bool = true;
    }

    /// A transport that returns these faults in reverse order.
    #[derive(Debug)]
    struct Failing(Mutex<Vec<Fault>>);

    impl Transport for Failing {
        fn send(&self, _: Address, _: Parcel) -> BoxFuture<'_, Result<Payload, Fault>> {
            let fault = self.0.lock().pop();
            async { Err(fault.unwrap_or_else(|| Fault::internal("too_often", ""))) }.boxed()
        }

        fn serve(&self, _: Endpoint, _: Inbox) -> BoxFuture<'_, Result<Serving, Fault>> {
            async { Err(Fault::unreachable("reader")) }.boxed()
        }
    }

    #[tokio::test(start_paused = true)]
    async fn maybe_done_survives_unreachable_retry() {
        let lost = Fault::unavailable("connection_lost", "").and_maybe_done();
        let outcome = async |last: Fault| {
            let faults = Mutex::new(vec![last, lost.clone()]);
            let reader: ServiceRef<Reader> = ServiceRef::new(Arc::new(Failing(faults)));
            reader.call(&Cx::system(Duration::from_secs(60)), Read).await
        };
        let no_instance = Fault::unreachable("reader");
        assert_eq!(outcome(no_instance.clone()).await, Err(no_instance.and_maybe_done()));
        let answer = Fault::not_found("zone_not_found", "");
        assert_eq!(outcome(answer.clone()).await, Err(answer));
    }
}
