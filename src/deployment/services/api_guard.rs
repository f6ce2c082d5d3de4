//! Keeps an api without a written `[auth] strategy` from serving a deployment whose other apis demand authentication.
//!
//! Invariant: such an api sends no client's message before central has listed the other apis.

use std::sync::Arc;

use futures::future::BoxFuture;
use parking_lot::Mutex;

use super::Assembly;
use crate::actors::api::api::Api;
use crate::actors::reconcile::{Cadence, Next, Periodic};
use crate::config::{AuthStrategy, DatabaseUrl, Settings};
use crate::deployment::instances;
use crate::domain::service::conditions::AUTHENTICATION;
use crate::domain::service::fault_kinds;
use crate::domain::service::open_apis::{self, Access};
use crate::health::Health;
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
        let guard = Arc::new(Guard {
            inner: self.transport(),
            host: self.config.node.host.clone(),
            is_cluster,
            health: self.health.clone(),
            may_serve: Mutex::new(None),
        });
        let cadence = Cadence::every(self.config.heartbeat_interval);
        let task = Periodic::new("api comparison", cadence, Arc::clone(&guard), |guard, cx| {
            Box::pin(async move { guard.compare(cx).await.map(|_| Next::AtTick) })
        });
        self.repeat_until_drain(task.delayed());
        guard
    }
}

#[derive(Debug)]
struct Guard {
    inner: Arc<dyn Transport>,
    host: String,
    is_cluster: bool,
    health: Health,
    /// The result of the last comparison that central has answered.
    may_serve: Mutex<Option<bool>>,
}

impl Guard {
    /// Compares this api with the others, and returns whether it may serve.
    async fn compare(&self, cx: &Cx) -> Result<bool, Fault> {
        let central = self.inner.service_ref().retrying(RetryPolicy::NEVER);
        let apis = instances::of_service(&central, cx, Api::NAME).await?;
        let other = open_apis::authenticating_host(&apis, &self.host, self.is_cluster);
        *self.may_serve.lock() = Some(other.is_none());
        if let Some(host) = other {
            self.health.condition(AUTHENTICATION).set_unhealthy(format!(
                "this api does not serve, because it has no [auth] strategy and an api on {host} has demanded authentication"
            ));
        } else if self.health.is_missing(AUTHENTICATION) {
            self.health.condition(AUTHENTICATION).remove();
        }
        Ok(other.is_none())
    }
}

impl Transport for Guard {
    fn send(&self, to: Address, parcel: Parcel) -> BoxFuture<'_, Result<Payload, Fault>> {
        if *self.may_serve.lock() == Some(true) {
            return self.inner.send(to, parcel);
        }
        Box::pin(async move {
            let is_undecided = self.may_serve.lock().is_none();
            let cx = Cx::system(parcel.cx.remaining());
            let not_sent = |fault| Fault { maybe_done: false, ..fault };
            if is_undecided && self.compare(&cx).await.map_err(not_sent)? {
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
