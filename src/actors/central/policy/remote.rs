//! Resolves policy rules that query a remote server, without holding a transaction open.
//!
//! A handler that needs a remote decision fails with an internal fault and changes nothing. [`WithRemotePolicy`] queries the
//! server and reruns the handler, which then finds the decision. The fault never reaches the client.

use crate::actors::central::{CentralService, refusals};
use crate::domain::auth::policy::Question;
use crate::transport::{Cx, Fault, FaultCode, Handle, Message};

/// Kind of the fault that carries a policy query to [`WithRemotePolicy`].
const PENDING_QUERY: &str = "policy_question";

/// Wraps a central and performs the remote policy queries that its handlers need.
#[derive(Debug)]
pub struct WithRemotePolicy(CentralService);

impl From<CentralService> for WithRemotePolicy {
    fn from(central: CentralService) -> Self {
        Self(central)
    }
}

/// Builds the fault that requests a remote decision.
pub(crate) fn pending_query(question: &Question) -> Fault {
    let json = serde_json::to_string(question).unwrap_or_default();
    Fault::new(FaultCode::Internal, PENDING_QUERY).with_message(json)
}

/// Whether `fault` requests a remote decision.
pub(crate) fn is_pending_query(fault: &Fault) -> bool {
    fault.kind == PENDING_QUERY
}

fn question(fault: &Fault) -> Option<Question> {
    let json = fault.message.as_deref().filter(|_| fault.kind == PENDING_QUERY)?;
    serde_json::from_str(json).ok()
}

impl<M: Message + Sync> Handle<M> for WithRemotePolicy
where
    CentralService: Handle<M>,
{
    async fn handle(&self, cx: &Cx, message: M) -> Result<M::Reply, Fault> {
        if !self.0.policy.asks_others() {
            return self.0.handle(cx, message).await;
        }
        // Each iteration resolves one more query, as long as earlier decisions have not expired.
        while !cx.is_expired() {
            let outcome = self.0.handle(cx, message.clone()).await;
            let Some(question) = outcome.as_ref().err().and_then(question) else { return outcome };
            match tokio::time::timeout(cx.remaining(), self.0.policy.ask(question)).await {
                Ok(Ok(())) => {}
                Ok(Err(error)) => {
                    tracing::warn!(%error, "policy server query failed");
                    return Err(refusals::policy_unavailable());
                }
                Err(_elapsed) => break,
            }
        }
        Err(refusals::policy_unavailable())
    }
}
