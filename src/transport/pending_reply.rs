//! The future through which a sender awaits its reply.
//!
//! If the handler could start immediately and the sender is on the instance's runtime, the sender polls the handler
//! inline, which saves a thread hop. On other runtimes, such as the HTTP server's, the handler is spawned so that their
//! threads stay free for connections.
//!
//! Invariants: it resolves exactly once. Dropping it spawns any unfinished work.

use std::pin::Pin;
use std::task::{Context, Poll};

use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::runtime::Handle;
use tokio::sync::oneshot;

use super::fault::Fault;
use super::payload::Payload;

/// Receives the outcome, or an error if the handler was dropped.
pub(super) type OutcomeReceiver = oneshot::Receiver<Result<Payload, Fault>>;

/// A pending reply.
#[must_use = "dropping it detaches the work"]
pub struct PendingReply {
    outcome: OutcomeReceiver,
    work: Option<BoxFuture<'static, ()>>,
    /// The instance's runtime.
    runtime: Handle,
}

impl std::fmt::Debug for PendingReply {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("PendingReply").field("works", &self.work.is_some()).finish_non_exhaustive()
    }
}

impl PendingReply {
    pub(super) fn new(
        outcome: OutcomeReceiver,
        work: Option<BoxFuture<'static, ()>>,
        runtime: &Handle,
    ) -> Self {
        let mut answer = Self { outcome, work, runtime: runtime.clone() };
        let is_same_runtime = Handle::try_current().is_ok_and(|here| here.id() == runtime.id());
        if !is_same_runtime {
            answer.detach();
        }
        answer
    }

    /// Spawns the remaining work on the instance's runtime.
    fn detach(&mut self) {
        if let Some(work) = self.work.take() {
            drop(self.runtime.spawn(work));
        }
    }
}

impl Future for PendingReply {
    type Output = <OutcomeReceiver as Future>::Output;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        if self.work.as_mut().is_some_and(|work| work.as_mut().poll(cx).is_ready()) {
            self.work = None;
        }
        self.outcome.poll_unpin(cx)
    }
}

impl Drop for PendingReply {
    fn drop(&mut self) {
        self.detach();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns an answer for an instance on `runtime`, and a receiver for the id of the thread that ran the handler.
    fn answer(runtime: &Handle) -> (PendingReply, oneshot::Receiver<std::thread::ThreadId>) {
        let ((reply, outcome), (work, worked)) = (oneshot::channel(), oneshot::channel());
        let work = async move {
            // Make the first poll return `Pending`.
            tokio::task::yield_now().await;
            assert!(work.send(std::thread::current().id()).is_ok());
            assert!(reply.send(Ok(Payload::Accepted)).is_ok());
        };
        (PendingReply::new(outcome, Some(work.boxed()), runtime), worked)
    }

    #[tokio::test]
    async fn handler_runs_inline_only_on_same_runtime() {
        let here = std::thread::current().id();
        let (own, worked) = answer(&Handle::current());
        assert!(own.work.is_some());
        assert!(matches!(own.await, Ok(Ok(Payload::Accepted))));
        assert_eq!(worked.await.unwrap(), here);
        let other = tokio::runtime::Builder::new_multi_thread().worker_threads(1).build().unwrap();
        let (apart, worked) = answer(other.handle());
        assert!(matches!(apart.await, Ok(Ok(Payload::Accepted))));
        assert_ne!(worked.await.unwrap(), here);
        other.shutdown_background();
    }

    #[tokio::test]
    async fn work_continues_after_answer_is_dropped() {
        let (mut answer, worked) = answer(&Handle::current());
        assert!(futures::poll!(&mut answer).is_pending());
        drop(answer);
        worked.await.unwrap();
    }
}
