//! List calls and large writes, which central stops if the client leaves.
//!
//! A request that only reads stops in the database at its deadline. A write that has committed runs to its end.

use std::pin::pin;
use std::time::Duration;

use ordain_runtime::sync::spawn::SpawnBoxed as _;

use super::context::Ctx;
use super::error::ApiError;
use crate::actors::central::api::Central;
use crate::actors::central::api::lookups::CancelSearch;
use crate::transport::Message;

/// Timeout for sending a cancellation.
const CANCEL_TIMEOUT: Duration = Duration::from_secs(5);

impl Ctx {
    /// Like [`Self::central`], for a list that may turn out to be a search.
    pub(super) async fn search<M: Message<To = Central>>(&self, message: M) -> Result<M::Reply, ApiError> {
        self.call_until(message, self.client_leaves()).await
    }

    /// Like [`Self::central`], for a write that may be large. Central drops it if the client leaves before its turn.
    pub(super) async fn write_unless_abandoned<M: Message<To = Central>>(
        &self,
        message: M,
    ) -> Result<M::Reply, ApiError> {
        self.call_until(message, self.slot.until_abandoned()).await
    }

    /// Makes a call, and tells central to stop it once `gone` has ended.
    async fn call_until<M: Message<To = Central>>(
        &self,
        message: M,
        gone: impl Future<Output = ()>,
    ) -> Result<M::Reply, ApiError> {
        // The server drops this future if the connection is reset, but not if it is closed.
        let mut unanswered = CancelOnDrop(Some(self));
        let mut call = pin!(self.central(message));
        tokio::select! {
            biased;
            reply = &mut call => {
                unanswered.0 = None;
                return reply;
            }
            () = gone => drop(unanswered),
        }
        // A client that has only stopped sending still gets the page of an indexed list.
        call.await
    }

    async fn client_leaves(&self) {
        let Some(connection) = &self.connection else { return std::future::pending().await };
        connection.closed().await;
    }
}

struct CancelOnDrop<'a>(Option<&'a Ctx>);

impl Drop for CancelOnDrop<'_> {
    fn drop(&mut self) {
        let (Some(ctx), Ok(runtime)) = (self.0, tokio::runtime::Handle::try_current()) else { return };
        let (central, cx) = (ctx.api.central.clone(), ctx.cx.detached(CANCEL_TIMEOUT));
        drop(runtime.spawn_boxed(async move {
            if let Err(fault) = central.fanout(&cx, CancelSearch).await {
                tracing::debug!(%fault, "failed to cancel a search; it ends at its deadline");
            }
        }));
    }
}
