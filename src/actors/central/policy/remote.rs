//! Resolves policy rules that query a remote server, without holding a transaction open.
//!
//! A handler that needs a remote decision fails with an internal fault and changes nothing. [`with_remote_policy`] queries
//! the server and reruns the handler, which then finds the decision. The fault never reaches the client.

use std::sync::Arc;

use futures::future::BoxFuture;

use crate::actors::central::{CentralService, refusals};
use crate::domain::auth::policy::Question;
use crate::transport::{Cx, Fault, FaultCode, Handling, Payload, Run};

/// Kind of the fault that carries a policy query to [`with_remote_policy`].
const PENDING_QUERY: &str = "policy_question";

/// Builds the fault that requests a remote decision.
pub(crate) fn pending_query(question: &Question) -> Fault {
    let json = serde_json::to_string(question).unwrap_or_default();
    Fault::new(FaultCode::Internal, PENDING_QUERY).with_message(json)
}

/// Whether `fault` requests a remote decision.
pub(crate) fn is_pending_query(fault: &Fault) -> bool {
    fault.kind == PENDING_QUERY
}

/// The remote decision that `fault` requests, if it requests one.
pub(crate) fn question(fault: &Fault) -> Option<Question> {
    let json = fault.message.as_deref().filter(|_| fault.kind == PENDING_QUERY)?;
    serde_json::from_str(json).ok()
}

/// Runs a handler of central, and again after each remote policy query that it needs. It wraps the type-erased routes,
/// so that it is compiled once and not for each message.
pub(crate) fn with_remote_policy(
    run: &Run<CentralService>,
    central: Arc<CentralService>,
    cx: Cx,
    mut body: Payload,
) -> Handling {
    if !central.policy.asks_others() {
        return run(central, cx, body);
    }
    let run = Arc::clone(run);
    Box::pin(async move {
        loop {
            let copy = body.duplicate();
            let outcome = run(Arc::clone(&central), cx.clone(), body).await;
            let pending = outcome.as_ref().err().and_then(question);
            let Some((copy, question)) = copy.zip(pending) else { return outcome };
            // Each iteration resolves one more query, as long as earlier decisions have not expired.
            ask(&central, &cx, question).await?;
            body = copy;
        }
    })
}

/// Queries the policy server, whose decision is then cached. Boxed, so that it is compiled once.
#[inline(never)]
pub(crate) fn ask<'a>(
    central: &'a CentralService,
    cx: &'a Cx,
    question: Question,
) -> BoxFuture<'a, Result<(), Fault>> {
    Box::pin(async move {
        match tokio::time::timeout(cx.remaining(), central.policy.ask(question)).await {
            Ok(Ok(())) if !cx.is_expired() => return Ok(()),
            Ok(Err(error)) => tracing::warn!(%error, "policy server query failed"),
            Ok(Ok(())) | Err(_) => {}
        }
        Err(refusals::policy_unavailable())
    })
}
