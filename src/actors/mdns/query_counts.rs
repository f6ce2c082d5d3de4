//! Samples the response counters, and reports their last hour.

use std::sync::Weak;

use super::MdnsService;
use super::api::queries::{GetQueryCounts, QueryCounts};
use crate::domain::service::query_history::{SAMPLE_INTERVAL, Sample};
use crate::transport::{Cx, Fault, Handle, Open};

impl MdnsService {
    /// Takes samples for as long as the service exists.
    pub(crate) async fn sample_queries(service: Weak<Self>) {
        loop {
            tokio::time::sleep(SAMPLE_INTERVAL).await;
            let Some(service) = service.upgrade() else { return };
            service.history.lock().push(service.sample());
        }
    }

    fn sample(&self) -> Sample {
        Sample { uptime: self.started.elapsed(), totals: self.responder.counters.by_rcode() }
    }
}

impl Handle<GetQueryCounts> for MdnsService {
    async fn handle(&self, cx: &Cx, _: GetQueryCounts) -> Result<Open<QueryCounts>, Fault> {
        if !cx.caller.system {
            return Err(Fault::forbidden("forbidden", "Only services may send this message"));
        }
        Ok(Open(QueryCounts { steps: self.history.lock().steps(&self.sample()) }))
    }
}
