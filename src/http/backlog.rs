//! Queues the calls for which central has no room, until their deadlines.
//!
//! Central keeps its queues of searches, large writes and lookups short, because each entry holds one of the permits
//! that all projects share. Only central can tell whether a call is of such a kind. So the API sends every call, and
//! one that is refused waits here and is sent again.
//!
//! Invariants:
//! - Only a call that has had no effect is repeated.
//! - There is one queue for each project and message, and only its first call is repeated. New calls wait behind it, so
//!   that they cannot starve it.
//! - A waiting call keeps its request's permit, so the project's share bounds the queues.

use std::time::Duration;

use tokio::time::sleep;

use crate::actors::central::api::lookups::SEARCHES_BUSY;
use crate::sync::fair_limit::{FairLimit, Limits, Permit};
use crate::transport::{Cx, Fault};

const RETRY_DELAY: Duration = Duration::from_millis(100);
/// A call is not repeated with less time left, because a timeout would leave its outcome unknown.
const MIN_TIME_LEFT: Duration = Duration::from_secs(1);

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
        Self(FairLimit::new(Limits { running_per_key: 1, ..Limits::NONE }))
    }
}

impl Backlog {
    /// Waits for the project's queued calls of this message, if there are any.
    pub(super) async fn begin<'a>(&'a self, cx: &'a Cx, message: &'static str) -> Result<Call<'a>, Fault> {
        let call = Call { queues: &self.0, cx, message, permit: None };
        if self.0.has_tickets(&(&cx.caller.project, message)) {
            drop(call.enqueue().await?);
        }
        Ok(call)
    }
}

impl Call<'_> {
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
        // Boxed, because few calls wait and every handler's future would hold this one.
        Box::pin(self.queues.acquire(&key, self.cx.deadline)).await.map_err(|_| {
            Fault::unavailable("overloaded", "The project's earlier requests took too long; retry later")
        })
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures::poll;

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
            let mut call = backlog.begin(&cx, "list").await.unwrap();
            assert_eq!(call.retry_after(fault).await.is_ok(), is_repeated);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn new_calls_of_a_message_wait_behind_a_refused_one() {
        let backlog = Backlog::default();
        let cx = Cx::system(Duration::from_secs(60));
        let mut refused = backlog.begin(&cx, "list").await.unwrap();
        refused.retry_after(no_room()).await.unwrap();
        let mut later = pin!(backlog.begin(&cx, "list"));
        assert!(poll!(&mut later).is_pending());
        assert!(backlog.begin(&cx, "get").await.is_ok());
        drop(refused);
        assert!(later.await.is_ok());
    }
}
