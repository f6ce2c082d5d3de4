//! Start-up of the api service.

use std::sync::Arc;

use super::Assembly;
use crate::actors::api::{self, ApiService};
use crate::actors::heartbeat::Heartbeat;
use crate::actors::lifecycle::Tier;
use crate::deployment::StartError;
use crate::http::Api;
use crate::transport::{Service, TransportExt};

impl Assembly {
    /// Mounts the API's actor and returns its heartbeat, not yet started.
    pub(super) async fn api(&self, front_end: &Arc<Api>) -> Result<Heartbeat, StartError> {
        let at = api::api::Api::endpoint();
        let service = Arc::new(ApiService::new(Arc::clone(front_end) as _));
        self.serve(Tier::Api, at, service, api::api::all_routes).await?;
        Ok(self.heartbeat(at).describing(&self.heartbeat_transport.service_ref()))
    }
}
