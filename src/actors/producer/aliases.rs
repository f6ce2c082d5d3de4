//! The periodic task that has workers look up the targets of aliases.
//!
//! Invariant: an alias stays due until central has stored its lookup, so the next pass repeats what a worker lost.

use std::time::Duration;

use tokio::time::Instant;

use super::ownership::Ownership;
use crate::actors::reconcile::Next;
use crate::actors::worker::api::Worker;
use crate::actors::worker::api::aliases::ResolveAliases;
use crate::transport::{Cx, Fault, ServiceRef};

const ALIASES_PER_CALL: u32 = 100;
/// Bounds the wait for a worker that has died.
const CALL_TIMEOUT: Duration = Duration::from_secs(20);
/// The time between passes while central has no resolvers.
const SWITCHED_OFF_PAUSE: Duration = Duration::from_secs(30);

#[derive(Debug)]
pub(super) struct Aliases {
    ownership: Ownership,
    worker: ServiceRef<Worker>,
    /// When the last pass found aliases switched off.
    switched_off_at: Option<Instant>,
}

impl Aliases {
    pub(super) const fn new(ownership: Ownership, worker: ServiceRef<Worker>) -> Self {
        Self { ownership, worker, switched_off_at: None }
    }

    pub(super) async fn pass(&mut self, cx: &Cx) -> Result<Next, Fault> {
        if self.switched_off_at.is_some_and(|at| at.elapsed() < SWITCHED_OFF_PAUSE) {
            return Ok(Next::AtTick);
        }
        // The shards can be handed over during the call, because central drops the later of two lookups.
        let leases = self.ownership.begin().await.leases().to_vec();
        if leases.is_empty() {
            return Ok(Next::AtTick);
        }
        let message = ResolveAliases { leases, limit: ALIASES_PER_CALL };
        let count = self.worker.call(&cx.within(CALL_TIMEOUT), message).await?;
        self.switched_off_at = count.is_none().then(Instant::now);
        Ok(Next::at_once_if(count == Some(ALIASES_PER_CALL)))
    }
}
