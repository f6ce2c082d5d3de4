//! A fake service built from closures, for testing its callers.
//!
//! Invariants: it runs in a real host on a real transport, so callers cannot distinguish it from the service. A message
//! without a closure fails as an unknown method.

use std::collections::HashMap;
use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use tokio::sync::watch;
use tokio::time::Instant;

use super::Transport;
use super::executor::Executor;
use super::fault::Fault;
use super::host::{Host, HostConfig};
use super::message::{Message, Service};
use super::payload::Payload;
use super::routes::Routes;
use super::serving::Serving;

/// Builder for a fake of service `S`.
///
/// ```ignore
/// let central = Fake::<Central>::on(|m: GetZone| Ok(zone(m.id))).and(|_: TouchZone| Ok(())).mount(&transport).await?;
/// ```
#[must_use = "a fake answers only once it is mounted"]
pub struct Fake<S> {
    routes: Routes<Calls>,
    service: PhantomData<fn() -> S>,
}

/// Call counts by message name.
#[derive(Debug, Default)]
struct Calls(watch::Sender<HashMap<&'static str, usize>>);

impl<S: Service> std::fmt::Debug for Fake<S> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Fake").field("service", &S::NAME).field("routes", &self.routes).finish()
    }
}

impl<S: Service> Fake<S> {
    /// Creates a fake that handles `M` with `answer`.
    pub fn on<M: Message<To = S>>(
        answer: impl Fn(M) -> Result<M::Reply, Fault> + Send + Sync + 'static,
    ) -> Self {
        Self { routes: Routes::new(), service: PhantomData }.and(answer)
    }

    /// Also handles `M` with `answer`, replacing any earlier closure for it.
    pub fn and<M: Message<To = S>>(
        mut self,
        answer: impl Fn(M) -> Result<M::Reply, Fault> + Send + Sync + 'static,
    ) -> Self {
        let answer = Arc::new(answer);
        self.routes.insert::<M>(Arc::new(move |calls: Arc<Calls>, _, body| {
            let answer = Arc::clone(&answer);
            async move {
                let (message, schema) = body.into_message::<M>()?;
                let outcome = answer(message);
                calls.0.send_modify(|counts| *counts.entry(M::NAME).or_default() += 1);
                outcome.map(|reply| Payload::reply::<M>(reply, schema))
            }
            .boxed()
        }));
        self
    }

    /// Mounts the fake as an instance of the service.
    ///
    /// # Errors
    /// If called outside an actix system, or if the transport fails to mount it.
    pub async fn mount(self, transport: &dyn Transport) -> Result<Faked, Fault> {
        let executor =
            Executor::current().map_err(|error| Fault::internal("no_system", error.to_string()))?;
        let calls = Arc::new(Calls::default());
        let inbox = Host::start(Arc::clone(&calls), self.routes, HostConfig::default(), &executor);
        let serving = transport.serve(S::endpoint(), inbox).await?;
        Ok(Faked { serving, calls })
    }
}

/// A mounted fake. Dropping it unmounts the fake.
#[derive(Debug)]
#[must_use = "dropping it unmounts the fake"]
pub struct Faked {
    serving: Serving,
    calls: Arc<Calls>,
}

impl Faked {
    /// The number of `M` messages handled so far.
    #[must_use]
    pub fn count<M: Message>(&self) -> usize {
        self.calls.0.borrow().get(M::NAME).copied().unwrap_or(0)
    }

    /// Waits until `count` messages of type `M` have been handled.
    pub async fn answered<M: Message>(&self, count: usize) {
        let mut calls = self.calls.0.subscribe();
        // The sender lives as long as this fake.
        drop(calls.wait_for(|counts| counts.get(M::NAME).is_some_and(|seen| *seen >= count)).await);
    }

    /// Drains and unmounts the fake gracefully, so that later calls fail immediately as unreachable.
    pub async fn leave(self) {
        const DRAIN_TIMEOUT: Duration = Duration::from_secs(10);
        self.serving.drain(Instant::now() + DRAIN_TIMEOUT).await;
    }

    /// The handle of the mounted instance.
    pub const fn serving(&self) -> &Serving {
        &self.serving
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transport::probe::{Echo, Flaky, Nudge, Probe};
    use crate::transport::{Cx, FaultCode, InProcess, run_paused};

    #[test]
    fn fake_replies_counts_calls_and_unmounts() {
        run_paused(async {
            let transport = InProcess::through_codec();
            let probe = transport.service_ref::<Probe>();
            let cx = Cx::system(Duration::from_secs(5));
            let fake = Fake::<Probe>::on(|Echo(text): Echo| Ok(text.to_uppercase()))
                .and(|_: Nudge| Ok(()))
                .mount(&transport)
                .await
                .unwrap();
            assert_eq!(probe.call(&cx, Echo("a".into())).await.unwrap(), "A");
            probe.cast(&cx, Nudge(1)).await.unwrap();
            fake.answered::<Nudge>(1).await;
            assert_eq!((fake.count::<Echo>(), fake.count::<Nudge>()), (1, 1));
            assert_eq!(probe.call(&cx, Flaky(0)).await.unwrap_err().code, FaultCode::UnknownSchema);
            drop(fake);
            assert_eq!(probe.cast(&cx, Nudge(2)).await.unwrap_err().code, FaultCode::Unreachable);
        });
    }
}
