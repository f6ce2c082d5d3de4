//! Resolves policy rules that query a remote server, without holding a transaction open.
//!
//! A handler that needs a remote decision fails with an internal fault and changes nothing. [`with_remote_policy`] queries
//! the server and reruns the handler, which then finds the decision. The fault never reaches the client.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::future::BoxFuture;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use ordain_domain::auth::policy::Question;

use crate::actors::central::{CentralService, refusals};
use crate::transport::{Cx, Fault, FaultCode, Handling, Payload, Run};

/// Kind of the fault that carries a policy query to [`with_remote_policy`].
const PENDING_QUERY: &str = "policy_question";
/// How many queries of one request run at a time.
const CONCURRENT_QUERIES: usize = 8;

/// Builds the fault that requests a remote decision.
pub(crate) fn pending_query(question: &Question) -> Fault {
    let json = serde_json::to_string(question).unwrap_or_default();
    Fault::new(FaultCode::Internal, PENDING_QUERY).with_message(json)
}

/// Combines the queries among `faults` into one fault, with one query on each line. A change set can have a query for
/// each of its items, and would otherwise run once for each.
pub(crate) fn combine_queries<'a>(faults: impl Iterator<Item = &'a Fault>) -> Option<Fault> {
    let pending = faults.filter(|fault| fault.kind == PENDING_QUERY);
    let queries: BTreeSet<&str> = pending.filter_map(|fault| fault.message.as_deref()).collect();
    let lines: Vec<&str> = queries.into_iter().collect();
    (!lines.is_empty()).then(|| Fault::new(FaultCode::Internal, PENDING_QUERY).with_message(lines.join("\n")))
}

/// The remote decisions that `fault` requests, if it requests any.
fn questions(fault: &Fault) -> Option<Vec<Question>> {
    let lines = fault.message.as_deref().filter(|_| fault.kind == PENDING_QUERY)?;
    lines.split('\n').map(|json| serde_json::from_str(json).ok()).collect()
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
        let mut queries = PolicyQueries::default();
        loop {
            let copy = body.duplicate();
            let outcome = run(Arc::clone(&central), cx.clone(), body).await;
            let (Some(copy), Err(fault)) = (copy, &outcome) else { return outcome };
            if !queries.resolve(&central, &cx, fault).await? {
                return outcome;
            }
            body = copy;
        }
    })
}

/// The remote policy queries of one request so far.
#[derive(Debug, Default)]
pub(crate) struct PolicyQueries(Vec<Question>);

impl PolicyQueries {
    /// Gets the decisions that `fault` requests. Returns true if it requests any, so that the handler must run again.
    pub(crate) async fn resolve(
        &mut self,
        central: &CentralService,
        cx: &Cx,
        fault: &Fault,
    ) -> Result<bool, Fault> {
        let Some(pending) = questions(fault) else { return Ok(false) };
        self.0.extend(pending.iter().cloned());
        ask(central, cx, pending).await?;
        // The queries of a large change set can take longer than a decision is cached, and the next run needs all.
        central.policy.renew(&self.0);
        Ok(true)
    }
}

/// Queries the policy server, whose decisions are then cached. Boxed, so that it is compiled once.
#[inline(never)]
fn ask<'a>(
    central: &'a CentralService,
    cx: &'a Cx,
    pending: Vec<Question>,
) -> BoxFuture<'a, Result<(), Fault>> {
    Box::pin(async move {
        let queries = stream::iter(pending).map(|question: Question| central.policy.ask(question));
        let answered = queries.buffer_unordered(CONCURRENT_QUERIES).try_collect::<()>();
        match tokio::time::timeout(cx.remaining(), answered).await {
            Ok(Ok(())) if !cx.is_expired() => return Ok(()),
            Ok(Err(error)) => tracing::warn!(%error, "policy server query failed"),
            Ok(Ok(())) | Err(_) => {}
        }
        Err(refusals::policy_unavailable())
    })
}
