//! Resolves policy rules that query a remote server, without holding a transaction open.
//!
//! A handler that needs a remote decision fails with an internal fault and changes nothing. [`WithRemotePolicy`] queries the
//! server and reruns the handler, which then finds the decision. The fault never reaches the client.

use futures::future::BoxFuture;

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
        // One call site for the handler, so that its code is not inlined twice.
        let mut message = message;
        loop {
            let copy = self.0.policy.asks_others().then(|| message.clone());
            let outcome = self.0.handle(cx, message).await;
            let (Some(copy), Err(fault)) = (copy, &outcome) else { return outcome };
            let Some(question) = question(fault) else { return outcome };
            // Each iteration resolves one more query, as long as earlier decisions have not expired.
            ask(&self.0, cx, question).await?;
            message = copy;
        }
    }
}

/// Queries the policy server, whose decision is then cached. Boxed, so that it is compiled once.
#[inline(never)]
fn ask<'a>(central: &'a CentralService, cx: &'a Cx, question: Question) -> BoxFuture<'a, Result<(), Fault>> {
    Box::pin(async move {
        match tokio::time::timeout(cx.remaining(), central.policy.ask(question)).await {
            Ok(Ok(())) if !cx.is_expired() => return Ok(()),
            Ok(Err(error)) => tracing::warn!(%error, "policy server query failed"),
            Ok(Ok(())) | Err(_) => {}
        }
        Err(refusals::policy_unavailable())
    })
}
