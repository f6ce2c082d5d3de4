//! A transport that can be closed to a process's own messages, while the process holds back.

use std::sync::Arc;

use futures::future::BoxFuture;
use ordain_domain::service::guards::fitness::{Activity, Permissions};
use ordain_domain::service::problems::fault_kinds;
use tokio::sync::watch;

use super::{Address, Endpoint, Fault, Inbox, Parcel, Payload, Serving, Transport};

#[derive(Debug)]
pub(crate) struct Gate {
    pub(crate) inner: Arc<dyn Transport>,
    pub(crate) permissions: watch::Receiver<Permissions>,
    /// What sending through this gate counts as.
    pub(crate) activity: Activity,
}

impl Transport for Gate {
    fn send(&self, to: Address, parcel: Parcel) -> BoxFuture<'_, Result<Payload, Fault>> {
        if !self.permissions.borrow().allows(self.activity) {
            let fault = Fault::unavailable(
                fault_kinds::HELD_BACK,
                "this process holds back; its health check says why",
            );
            return Box::pin(std::future::ready(Err(fault)));
        }
        self.inner.send(to, parcel)
    }

    fn serve(&self, at: Endpoint, inbox: Inbox) -> BoxFuture<'_, Result<Serving, Fault>> {
        self.inner.serve(at, inbox)
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        self.inner.close()
    }
}
