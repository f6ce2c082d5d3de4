//! Queues the calls for which central has no room, until their deadlines.
//!
//! Central keeps its queues of searches, large writes and lookups short, because each entry holds one of the permits
//! that all projects share. Only central can tell whether a call is of such a kind. So the API sends every call, and
//! one that is refused waits here and is sent again.
//!
//! Invariants:
//! - Only a call that has had no effect is repeated.
//! - There is one queue for each project and message. Its first call is repeated until central accepts it.
//! - New calls pause briefly while that queue has entries, so that they cannot take every slot that becomes free.
//! - A queue has at most [`MAX_ADMITTED`] calls. Further ones get 429.

use std::convert::Infallible;
use std::future::pending;
use std::time::Duration;

use ordain_runtime::sync::fair_limit::{FairLimit, Limits, Permit};
use tokio::time::sleep;

use super::middleware::shares::MAX_ADMITTED;
use super::middleware::slot::queue_is_full;
use crate::actors::central::api::lookups::SEARCHES_BUSY;
use crate::transport::{Cx, Fault};

const RETRY_DELAY: Duration = Duration::from_millis(100);
/// A call is not repeated with less time left, because a timeout would leave its outcome unknown.
pub(super) const MIN_TIME_LEFT: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(super) struct Backlog(FairLimit);

/// One call to central, through all its attempts.
pub(super) struct Call<'a> {
    queues: &'a FairLimit,
    cx: &'a Cx,
    message: &'static str,
    /// Held while the call is the first of its queue.
    permit: Option<Permit>,
}

impl Default for Backlog {
    fn default() -> Self {
        Self(FairLimit::new(Limits { admitted_per_key: MAX_ADMITTED, running_per_key: 1, ..Limits::NONE }))
    }
}

impl Backlog {
    /// Gives the project's queued calls of this message, if there are any, the time for one attempt.
    pub(super) async fn begin<'a>(&'a self, cx: &'a Cx, message: &'static str) -> Call<'a> {
        if self.0.has_tickets(&(&cx.caller.project, message)) {
            sleep(RETRY_DELAY * 2).await;
        }
        Call { queues: &self.0, cx, message, permit: None }
    }
}

impl Call<'_> {
    /// Runs beside an attempt. Central refuses quickly, so an attempt that lasts has been accepted and leaves the queue.
    pub(super) async fn leave_once_accepted(&mut self) -> Infallible {
        if self.permit.is_some() {
            sleep(RETRY_DELAY).await;
            self.permit = None;
        }
        pending().await
    }

    /// Waits until the call should be sent again, or returns its final error.
    pub(super) async fn retry_after(&mut self, fault: Fault) -> Result<(), Fault> {
        let lacks_room = fault.code.status() == 429 || fault.message.as_deref() == Some(SEARCHES_BUSY);
        if !lacks_room || fault.maybe_done {
            return Err(fault);
        }
        if self.permit.is_none() {
            self.permit = Some(self.enqueue().await?);
        } else {
            sleep(RETRY_DELAY).await;
        }
        if self.cx.remaining() < MIN_TIME_LEFT {
            return Err(Fault::unavailable("overloaded", fault.message.unwrap_or_default()));
        }
        Ok(())
    }

    async fn enqueue(&self) -> Result<Permit, Fault> {
        let key = (&self.cx.caller.project, self.message);
        let ticket = self.queues.admit(&key).map_err(|_| queue_is_full())?;
        // Boxed, because few calls wait and every handler's future would hold this one.
        Box::pin(ticket.run_before(self.cx.deadline)).await.map_err(|_| {
            Fault::unavailable("overloaded", "The project's earlier requests took too long; retry later")
        })
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures::{FutureExt as _, poll};
    use tokio::time::timeout;

    use super::*;
    use crate::transport::FaultCode;

    fn no_room() -> Fault {
        Fault::new(FaultCode::Other(429), "too_many_requests").with_message("full")
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_refusal_for_lack_of_room_is_repeated() {
        let backlog = Backlog::default();
        let cx = Cx::system(Duration::from_secs(60));
        for (fault, is_repeated) in [
            (no_room(), true),
            (Fault::overloaded("central").with_message(SEARCHES_BUSY), true),
            (no_room().and_maybe_done(), false),
            (Fault::timeout(), false),
        ] {
            let mut call = backlog.begin(&cx, "list").await;
            assert_eq!(call.retry_after(fault).await.is_ok(), is_repeated);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn refused_call_is_first_until_it_is_accepted() {
        let backlog = Backlog::default();
        let cx = Cx::system(Duration::from_secs(60));
        let mut refused = backlog.begin(&cx, "list").await;
        refused.retry_after(no_room()).await.unwrap();
        assert!(backlog.begin(&cx, "get").now_or_never().is_some());
        assert!(backlog.begin(&cx, "list").now_or_never().is_none());
        let mut later = backlog.begin(&cx, "list").await;
        let mut queued = pin!(later.retry_after(no_room()));
        assert!(poll!(&mut queued).is_pending());
        assert!(timeout(RETRY_DELAY * 2, refused.leave_once_accepted()).await.is_err());
        assert!(queued.await.is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn call_beyond_a_full_queue_gets_429() {
        let backlog = Backlog::default();
        let cx = Cx::system(Duration::from_secs(60));
        let mut call = backlog.begin(&cx, "list").await;
        let key = (&cx.caller.project, "list");
        let queued = Vec::from_iter(std::iter::from_fn(|| backlog.0.admit(&key).ok()));
        assert_eq!(queued.len(), MAX_ADMITTED);
        assert_eq!(call.retry_after(no_room()).await, Err(queue_is_full()));
    }
}
