//! The actor through which operators and other services monitor and drain an API instance.
//!
//! Client requests bypass it: [`crate::http`] serves them, and the actor sees that server only as a [`FrontEnd`].
//!
//! Invariants: handlers never block, so a missing reply means the instance is unhealthy.

#[expect(
    clippy::module_inception,
    reason = "every service keeps its messages in an `api` module, including the API service"
)]
pub(crate) mod api;

use std::sync::Arc;

use self::api::{Describe, FrontEnd, Readmit, Traffic, Withdraw};
use crate::transport::{Cx, Fault, Handle};

/// The actor of one API instance.
#[derive(Debug)]
pub(crate) struct ApiService {
    front_end: Arc<dyn FrontEnd>,
}

impl ApiService {
    /// Creates the actor that controls `front_end`.
    #[must_use]
    pub(crate) const fn new(front_end: Arc<dyn FrontEnd>) -> Self {
        Self { front_end }
    }

    fn withdraw(&self) {
        self.front_end.admit(false);
        tracing::info!("API instance withdrawn; draining clients");
    }
}

impl Handle<Describe> for ApiService {
    async fn handle(&self, _cx: &Cx, _: Describe) -> Result<Traffic, Fault> {
        Ok(self.front_end.traffic())
    }
}

impl Handle<Withdraw> for ApiService {
    async fn handle(&self, _cx: &Cx, _: Withdraw) -> Result<Traffic, Fault> {
        self.withdraw();
        Ok(self.front_end.traffic())
    }
}

impl Handle<Readmit> for ApiService {
    async fn handle(&self, _cx: &Cx, _: Readmit) -> Result<Traffic, Fault> {
        self.front_end.admit(true);
        tracing::info!("API instance readmitted");
        Ok(self.front_end.traffic())
    }
}
