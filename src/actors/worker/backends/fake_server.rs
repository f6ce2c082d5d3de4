//! Driver that adds zones to and removes them from the in-memory name servers of the tests.
//!
//! Invariant: a server that is set to ignore queries also fails driver calls.

use async_trait::async_trait;
use ordain_domain::dns::name::Name;

use super::{Backend, BackendError, Backends, Effect, ZoneSpec};
use crate::dns::fake_server::{FakeNet, FakeServer, ServerBehaviour};

impl Backends {
    /// Registers the `fake` driver for the servers of `net`. A target maps to the server at its NOTIFY address.
    #[must_use]
    pub fn with_fake_net(self, net: FakeNet) -> Self {
        self.with("fake", move |target| Ok(std::sync::Arc::new(net.server(&target.notify_at()))))
    }
}

#[async_trait]
impl Backend for FakeServer {
    async fn ensure_zone(&self, zone: &ZoneSpec) -> Result<Effect, BackendError> {
        ready(self)?;
        Ok(if self.add_zone(&zone.name) { Effect::Changed } else { Effect::Unchanged })
    }

    async fn ensure_absent(&self, zone: &ZoneSpec, _hard_delete: bool) -> Result<Effect, BackendError> {
        ready(self)?;
        Ok(if self.remove_zone(&zone.name) { Effect::Changed } else { Effect::Unchanged })
    }

    async fn list_zones(&self) -> Result<Option<Vec<Name>>, BackendError> {
        ready(self)?;
        Ok(Some(self.zones().into_keys().collect()))
    }
}

fn ready(server: &FakeServer) -> Result<(), BackendError> {
    match server.behaviour() {
        ServerBehaviour::Normal => Ok(()),
        ServerBehaviour::Silent => {
            Err(BackendError::Unreachable { reason: "the server is silent".to_owned() })
        }
        behaviour => Err(BackendError::Refused { reason: format!("the server is {behaviour:?}") }),
    }
}
