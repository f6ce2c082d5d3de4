//! Samples the response counters, and reports their last hour.

use std::sync::Arc;

use ordain_domain::service::statistics::query_history::{SAMPLE_INTERVAL, Sample};

use super::MdnsService;
use super::api::queries::{GetQueryCounts, QueryCounts};
use crate::actors::reconcile::{Cadence, Next, Periodic};
use crate::transport::{Cx, Fault, Handle, Open};

impl MdnsService {
    pub(crate) fn sample_queries(self: &Arc<Self>) -> Periodic {
        let cadence = Cadence::exact(SAMPLE_INTERVAL);
        let task = Periodic::new("query samples", cadence, Arc::clone(self), |service, _| {
            service.history.lock().push(service.sample());
            Box::pin(async { Ok(Next::AtTick) })
        });
        task.delayed()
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
