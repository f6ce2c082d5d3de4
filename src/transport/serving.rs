//! The owner's handle for a mounted instance.
//!
//! Invariants: dropping it unmounts and closes the instance immediately. Draining lets accepted messages finish first.

use std::fmt;

use futures::future::BoxFuture;
use tokio::time::Instant;

use super::address::Endpoint;
use super::inbox::{Drained, Inbox};

/// Unmounts an instance. The call does the synchronous part, and the returned future does the rest.
pub(crate) type Leave = Box<dyn FnOnce() -> BoxFuture<'static, ()> + Send>;

/// A mounted instance.
#[must_use = "dropping it unmounts the instance"]
pub struct Serving {
    at: Endpoint,
    inbox: Inbox,
    leave: Option<Leave>,
}

impl fmt::Debug for Serving {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Serving").field("at", &self.at).finish_non_exhaustive()
    }
}

impl Serving {
    /// Creates the handle for the instance at `at`. For use by transport implementations.
    pub fn new(at: Endpoint, inbox: Inbox, leave: Leave) -> Self {
        Self { at, inbox, leave: Some(leave) }
    }

    /// The instance's endpoint.
    #[must_use]
    pub const fn endpoint(&self) -> Endpoint {
        self.at
    }

    /// The instance's inbox.
    #[must_use]
    pub const fn inbox(&self) -> &Inbox {
        &self.inbox
    }

    /// Extracts the unmount function without closing the instance, for composite transports.
    pub(super) fn into_leave(mut self) -> Option<Leave> {
        self.leave.take()
    }

    /// Unmounts the instance, waits until `deadline` for accepted messages to finish, and then closes it.
    pub async fn drain(mut self, deadline: Instant) -> Drained {
        let inbox = self.inbox.clone();
        if let Some(leave) = self.leave.take() {
            // Continue even if the transport cannot unmount gracefully in time.
            if tokio::time::timeout_at(deadline, leave()).await.is_err() {
                tracing::warn!(service = self.at.service, "timed out unmounting from the transport");
            }
        }
        inbox.drain(deadline).await
    }
}

impl Drop for Serving {
    fn drop(&mut self) {
        // If `leave` was taken, its new owner is responsible for closing.
        if let Some(leave) = self.leave.take() {
            // The call itself does the synchronous part.
            drop(leave());
            self.inbox.close();
        }
    }
}
