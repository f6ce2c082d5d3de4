//! Keeps an api without a written `[auth] strategy` from serving a deployment whose other apis demand authentication.
//!
//! Invariant: such an api sends no client's message before central has listed the other apis.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures::future::BoxFuture;
use ordain_config::{AuthStrategy, DatabaseUrl, Settings};
use ordain_domain::service::guards::fitness::{Activity, Reason, Unfit};
use ordain_domain::service::guards::open_apis::{self, Access};
use ordain_domain::service::problems::fault_kinds;

use super::Assembly;
use super::fitness::{Fitness, Guard};
use crate::actors::api::api::Api;
use crate::actors::reconcile::{Cadence, Next, Periodic};
use crate::deployment::instances;
use crate::transport::{
    Address, Cx, Endpoint, Fault, Inbox, Parcel, Payload, RetryPolicy, Service as _, Serving, Transport,
    TransportExt as _,
};

const REFUSAL: &str = "This API does not serve, because its configuration lacks [auth] strategy";

pub(super) fn access(settings: &Settings) -> Access {
    if settings.auth.strategy != AuthStrategy::None {
        Access::Authenticated
    } else if settings.written.lacks_strategy {
        Access::OpenByDefault
    } else {
        Access::Open
    }
}

impl Assembly {
    /// Returns the transport for the requests of the API's clients.
    pub(in crate::deployment) fn api_transport(&self) -> Arc<dyn Transport> {
        let is_cluster = !self.config.is_single_process();
        // A process that is given only a cluster's database looks like a lone server.
        let may_have_others = is_cluster || matches!(self.config.database.url, DatabaseUrl::Postgres(_));
        if access(&self.config) != Access::OpenByDefault || !may_have_others {
            return self.transport();
        }
        let guard = Arc::new(GuardedTransport {
            inner: self.transport(),
            host: self.config.node.host.clone(),
            is_cluster,
            fitness: self.fitness.clone(),
            has_compared: AtomicBool::new(false),
        });
        let cadence = Cadence::every(self.config.heartbeat_interval);
        let task = Periodic::new("api comparison", cadence, Arc::clone(&guard), |guard, cx| {
            Box::pin(async move { guard.compare(cx).await.map(|()| Next::AtTick) })
        });
        self.repeat_until_drain(task.delayed());
        guard
    }
}

#[derive(Debug)]
struct GuardedTransport {
    inner: Arc<dyn Transport>,
    host: String,
    is_cluster: bool,
    fitness: Fitness,
    /// Central has answered a comparison.
    has_compared: AtomicBool,
}

impl GuardedTransport {
    /// Compares this api with the others.
    async fn compare(&self, cx: &Cx) -> Result<(), Fault> {
        let central = self.inner.service_ref().retrying(RetryPolicy::NEVER);
        let apis = instances::of_service(&central, cx, Api::NAME).await?;
        let unfit = open_apis::authenticating_host(&apis, &self.host, self.is_cluster).map(|host| {
            let message = format!(
                "this api does not serve, because it has no [auth] strategy and an api on {host} has demanded authentication"
            );
            Unfit::new(Reason::OpenApi, message)
        });
        self.fitness.report(Guard::OtherApis, unfit);
        self.has_compared.store(true, Ordering::Release);
        Ok(())
    }
}

impl Transport for GuardedTransport {
    fn send(&self, to: Address, parcel: Parcel) -> BoxFuture<'_, Result<Payload, Fault>> {
        let has_compared = self.has_compared.load(Ordering::Acquire);
        if has_compared && self.fitness.allows(Activity::ApiRequests) {
            return self.inner.send(to, parcel);
        }
        Box::pin(async move {
            if !has_compared {
                let cx = Cx::system(parcel.cx.remaining());
                self.compare(&cx).await.map_err(|fault| Fault { maybe_done: false, ..fault })?;
            }
            // If no message may be sent, the gate refuses the request with its own text.
            if self.fitness.allows(Activity::ApiRequests) || !self.fitness.allows(Activity::Messages) {
                return self.inner.send(to, parcel).await;
            }
            Err(Fault::unavailable(fault_kinds::HELD_BACK, REFUSAL))
        })
    }

    fn serve(&self, at: Endpoint, inbox: Inbox) -> BoxFuture<'_, Result<Serving, Fault>> {
        self.inner.serve(at, inbox)
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        self.inner.close()
    }
}
