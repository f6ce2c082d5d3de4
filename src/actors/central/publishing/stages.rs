//! Handles a worker's request to publish zones, as a list of stages.
//!
//! Invariants:
//! - A request for unsigned zones without a signed parent is one transaction: the later stages have nothing to do.
//! - A signed zone is published by the signer, between two transactions of the request.
//! - A child zone that the reply names as claimed has its delegation in a signed parent.

use std::time::Duration;

use ordain_domain::dns::name::Name;
use ordain_domain::ids::ZoneId;
use ordain_store::StoreError;
use tokio::time::{Instant, timeout, timeout_at};

use super::Publishing;
use super::transaction::Remaining;
use crate::actors::central::api::work::{PublishZones, Published, Selection, ZoneState};
use crate::actors::central::delegations;
use crate::actors::central::dnssec::signer::Start;
use crate::actors::central::repair::restore;

/// How long a request waits for the signatures of its zones. Larger jobs continue, and the worker asks again.
const SIGNING_WAIT: Duration = Duration::from_millis(100);
const SIGNING_RETRY: Duration = Duration::from_millis(10);
/// How long a batch waits for the lock of a signed parent. Its other zones may belong to other projects.
const PARENT_LOCK_WAIT: Duration = Duration::from_millis(250);
/// When the worker asks again for a child whose parent was locked. If each child waited for the lock instead, the
/// children of one parent could take all database connections.
const PARENT_RETRY: Duration = Duration::from_secs(1);
/// How long a batch waits for all its delegations.
const PARENT_WAIT: Duration = Duration::from_secs(1);

impl Publishing {
    pub(crate) async fn publish(&self, request: &PublishZones) -> Result<Published, StoreError> {
        match &request.selection {
            Selection::Unlocked(ids) => self.prepare(ids).await?,
            Selection::One(id) | Selection::TakeOver(id) => self.prepare(&[*id]).await?,
        }
        let (reply, remaining) = self.claim(request, false).await?;
        let mut run = Run { publishing: self, request, reply, remaining };
        run.record_restore().await?;
        let signed = run.sign().await;
        run.claim_signed(&signed).await?;
        run.update_edited_delegations().await?;
        run.update_delegations().await?;
        Ok(run.reply)
    }
}

/// One request after its first transaction.
struct Run<'a> {
    publishing: &'a Publishing,
    request: &'a PublishZones,
    reply: Published,
    remaining: Remaining,
}

/// The zones for which a request started the signer.
#[derive(Default)]
struct SignerJobs {
    started: Vec<ZoneId>,
    failed: Vec<ZoneId>,
}

impl Run<'_> {
    async fn record_restore(&self) -> Result<(), StoreError> {
        if self.remaining.is_restored {
            restore::notice(&self.publishing.store, self.publishing.clock.now()).await?;
        }
        Ok(())
    }

    /// Starts the signer for each zone that needs it, and waits for a short time.
    async fn sign(&mut self) -> SignerJobs {
        let deadline = Instant::now() + SIGNING_WAIT;
        let mut running = Vec::new();
        for &id in &self.remaining.to_sign {
            match self.publishing.signer.start(id) {
                Start::Started(job) => running.push((id, job)),
                Start::Busy(wait) => self.reply.zones.push((id, ZoneState::TooSoon(wait))),
            }
        }
        let mut jobs = SignerJobs::default();
        for (id, job) in running {
            jobs.started.push(id);
            // A job that has not finished in time continues, and has not failed.
            if let Ok(Ok(false) | Err(_)) = timeout_at(deadline, job).await {
                jobs.failed.push(id);
            }
        }
        jobs
    }

    /// Claims the versions that the signer has published.
    async fn claim_signed(&mut self, SignerJobs { started, failed }: &SignerJobs) -> Result<(), StoreError> {
        if started.is_empty() {
            return Ok(());
        }
        let selection = match &self.request.selection {
            Selection::Unlocked(_) => Selection::Unlocked(started.clone()),
            one => one.clone(),
        };
        let request = PublishZones { selection, ..self.request.clone() };
        let (more, remaining) = self.publishing.claim(&request, true).await?;
        self.reply.zones.extend(more.zones);
        for id in remaining.to_sign {
            // Recovery retries a zone whose signing failed.
            let state =
                if failed.contains(&id) { ZoneState::Settled } else { ZoneState::TooSoon(SIGNING_RETRY) };
            self.reply.zones.push((id, state));
        }
        self.reply.pools.extend(more.pools);
        self.reply.catalogs.extend(more.catalogs);
        self.reply.follow_ups.extend(more.follow_ups.into_iter().filter(|id| !failed.contains(id)));
        self.remaining.children.extend(remaining.children);
        Ok(())
    }

    /// Updates the delegations that the changes of unsigned parents have touched.
    async fn update_edited_delegations(&mut self) -> Result<(), StoreError> {
        let Publishing { store, clock, .. } = self.publishing;
        for zone in &self.remaining.parents {
            self.reply
                .follow_ups
                .extend(delegations::update_unsigned(store, zone, *clock).await?.then_some(zone.id));
        }
        Ok(())
    }

    /// Updates the parents of the claimed zones, which the worker then publishes too.
    async fn update_delegations(&mut self) -> Result<(), StoreError> {
        let Publishing { store, clock, .. } = self.publishing;
        let children = &self.remaining.children;
        let lock_wait = matches!(self.request.selection, Selection::Unlocked(_)).then_some(PARENT_LOCK_WAIT);
        let follow_ups = &mut self.reply.follow_ups;
        let update = delegations::update_parents_of_all(store, children, *clock, lock_wait, follow_ups);
        if lock_wait.is_none() {
            return update.await.map(drop);
        }
        let is_among = |names: &[Name], state: &ZoneState| matches!(state, ZoneState::Claimed(zone) if names.contains(&zone.name));
        let Ok(skipped) = timeout(PARENT_WAIT, update).await else {
            // The delegations took too long, so the children are removed from the reply. The worker then asks for each
            // of them by itself, and such a request waits for its parent without a time limit.
            self.reply.zones.retain(|(_, state)| !is_among(children, state));
            return Ok(());
        };
        let skipped = skipped?;
        for (_, state) in self.reply.zones.iter_mut().filter(|(_, state)| is_among(&skipped, state)) {
            *state = ZoneState::TooSoon(PARENT_RETRY);
        }
        Ok(())
    }
}
