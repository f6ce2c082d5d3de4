//! Asks the servers of a parent zone for a delegation.

use ordain_domain::zone::parent::Parent;
use tokio::time::timeout;

use super::WorkerService;
use super::api::parent::AskParent;
use super::dnssec::PARENT_TIMEOUT;
use crate::dns::client::ask_parent;
use crate::transport::{Cx, Fault, Handle, Open};

impl Handle<AskParent> for WorkerService {
    async fn handle(&self, _cx: &Cx, m: AskParent) -> Result<Open<Result<Parent, String>>, Fault> {
        let is_allowed = |address| self.core.secondaries.access.config.lists_master(address);
        let asked = ask_parent(self.core.ctx.exchange.as_ref(), &m.resolvers, &m.zone, is_allowed);
        Ok(Open(timeout(PARENT_TIMEOUT, asked).await.unwrap_or_else(|_| Err("the lookups timed out".into()))))
    }
}
