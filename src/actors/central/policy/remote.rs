//! Rules that ask a server: it is asked between two attempts at a message, never while a transaction is open.
//!
//! Invariants: what needs an answer fails as a refusal does, having done nothing; the answer is there when the message is handled
//! again; nobody outside hears of such a failure.

use crate::actors::central::{CentralService, refusals};
use crate::domain::auth::policy::Question;
use crate::transport::{Cx, Fault, FaultCode, Handle, Message};

/// The type of the fault that carries a question to [`Inquiring`].
const OPEN: &str = "policy_question";

/// A central that has questions of its rules answered.
#[derive(Debug)]
pub struct Inquiring(CentralService);

impl From<CentralService> for Inquiring {
    fn from(central: CentralService) -> Self {
        Self(central)
    }
}

/// The failure of what cannot be decided before this is answered.
pub(crate) fn needs(question: &Question) -> Fault {
    let told = serde_json::to_string(question).unwrap_or_default();
    Fault::new(FaultCode::Internal, OPEN).with_message(told)
}

/// Whether something waits for an answer.
pub(crate) fn is_open(fault: &Fault) -> bool {
    fault.kind == OPEN
}

fn question(fault: &Fault) -> Option<Question> {
    let told = fault.message.as_deref().filter(|_| fault.kind == OPEN)?;
    serde_json::from_str(told).ok()
}

impl<M: Message + Sync> Handle<M> for Inquiring
where
    CentralService: Handle<M>,
{
    async fn handle(&self, cx: &Cx, message: M) -> Result<M::Reply, Fault> {
        if !self.0.policy.asks_others() {
            return self.0.handle(cx, message).await;
        }
        // Each time it gets further, as long as answers count.
        while !cx.is_expired() {
            let outcome = self.0.handle(cx, message.clone()).await;
            let Some(question) = outcome.as_ref().err().and_then(question) else { return outcome };
            match tokio::time::timeout(cx.remaining(), self.0.policy.ask(question)).await {
                Ok(Ok(())) => {}
                Ok(Err(error)) => {
                    tracing::warn!(%error, "a policy rule cannot be decided");
                    return Err(refusals::undecided());
                }
                Err(_elapsed) => break,
            }
        }
        Err(refusals::undecided())
    }
}
