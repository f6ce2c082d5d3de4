//! A transport that calls the handlers of one state directly, without an actor, queues or lanes.

use std::sync::Arc;

use futures::FutureExt as _;
use futures::future::{BoxFuture, ready};

use super::{Address, Endpoint, Fault, Inbox, Parcel, Payload, Routes, Serving, Transport};

#[derive(Debug)]
pub(crate) struct Direct<H> {
    pub(crate) state: Arc<H>,
    pub(crate) routes: Routes<H>,
}

impl<H: std::fmt::Debug + Send + Sync + 'static> Transport for Direct<H> {
    fn send(&self, to: Address, parcel: Parcel) -> BoxFuture<'_, Result<Payload, Fault>> {
        match self.routes.get(parcel.method.as_str()) {
            Some(route) => (route.run)(Arc::clone(&self.state), parcel.cx, parcel.body),
            None => ready(Err(Fault::unknown_method(to.service(), parcel.method.as_str()))).boxed(),
        }
    }

    fn serve(&self, at: Endpoint, _inbox: Inbox) -> BoxFuture<'_, Result<Serving, Fault>> {
        ready(Err(Fault::unreachable(at.service))).boxed()
    }
}
