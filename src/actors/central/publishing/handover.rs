//! Publishes a lone change in its own transaction, and hands the zone to a worker. That saves the worker's request and
//! its commit. A claim must name a worker, so central chooses the one that last asked it to publish.
//!
//! A lone change is a new zone, or the first recordset change of a quiet one. It takes the ordinary way if the zone or
//! its parent is signed, if its pool has a catalog, or if the change is traced.
//!
//! Invariants:
//! - The zone is published and claimed by the code that serves a worker's request, so the same rules apply.
//! - The worker learns of the version only after the commit.
//! - If the worker does not take the zone, its claim is released and any worker is woken.
//! - Hand-overs pause when the worker is busy, because they bypass the throttle and the batches that it needs under
//!   load.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::Publishing;
use super::transaction::request_of;
use crate::actors::central::CentralService;
use crate::actors::central::api::work::{PublishZones, Selection, ZoneState};
use crate::actors::worker::api::handover::TakeZone;
use crate::domain::ids::InstanceId;
use crate::domain::zone::Zone;
use crate::domain::zone::publication::is_lone_change;
use crate::store::repo::{claims, publishing};
use crate::store::{StoreError, Tx};
use crate::sync::spawn::spawn_boxed;
use crate::transport::{Cx, RetryPolicy};

/// How long central waits for the chosen worker before it sends an ordinary wake-up, which any worker can take. If the
/// chosen worker hangs, it may take that wake-up from the queue too, and the change then waits for the recovery task.
const TIMEOUT: Duration = Duration::from_secs(1);
/// How long no zone is handed over after a worker was busy or did not answer.
const PAUSE: Duration = Duration::from_secs(10);

/// The worker that gets the next lone change.
#[derive(Debug, Clone, Default)]
pub(super) struct Recipient(Arc<Mutex<RecipientState>>);

#[derive(Debug, Default)]
struct RecipientState {
    /// The latest request to publish. A hand-over copies the worker's id and settings from it.
    last_request: Option<PublishZones>,
    paused_until: Option<Instant>,
}

impl Recipient {
    pub(super) fn note(&self, request: &PublishZones) {
        let mut state = self.0.lock();
        if state.paused_until.is_none_or(|until| until <= Instant::now()) {
            state.last_request = Some(request.clone());
        }
    }

    fn pause(&self) {
        *self.0.lock() = RecipientState { last_request: None, paused_until: Some(Instant::now() + PAUSE) };
    }
}

/// A zone that is claimed for a worker, which has not been told of that yet.
#[derive(Debug, Clone)]
pub(crate) struct Handover {
    worker: InstanceId,
    message: TakeZone,
    /// The sender pauses hand-overs through this if the worker turns out to be busy.
    recipient: Recipient,
}

impl Publishing {
    /// Publishes and claims a zone that the transaction has just written, if it qualifies. After the commit, the caller
    /// must pass the result to [`CentralService::hand_over`], or wake a worker if there is none.
    pub(crate) async fn claim_lone(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        zone: &Zone,
    ) -> Result<Option<Handover>, StoreError> {
        let (last, now) = (self.recipient.0.lock().last_request.clone(), self.clock.now());
        // A traced change is not handed over, because only a wake-up carries its trace to the worker.
        let qualifies = |last: &PublishZones| {
            cx.trace.sampled().is_none() && is_lone_change(zone, last.batch_window, now)
        };
        let Some(last) = last.filter(qualifies) else { return Ok(None) };
        let m = PublishZones { selection: Selection::One(zone.id), ..last };
        let loaded = publishing::load(tx, &[zone.id], false, now).await?;
        // A zone that must be signed, delegated or added to a catalog is not handed over, because that needs further
        // transactions or locks. Nor is one whose serial must be checked after a restore.
        let version = match loaded.zones.as_slice() {
            [(context, signing, check)] if !signing.own && !signing.parent && !check.is_due => context.pool,
            _ => return Ok(None),
        };
        let Some(pool) =
            self.pools.get(tx, zone.pool_id, version).await?.filter(|pool| pool.catalog.is_none())
        else {
            return Ok(None);
        };
        let (mut reply, _) = self.claim_loaded(tx, &m, &request_of(&m, false), loaded, now).await?;
        let Some((_, ZoneState::Claimed(zone))) = reply.zones.pop() else { return Ok(None) };
        let message = TakeZone { zone: *zone, pool: pool.version() };
        Ok(Some(Handover { worker: m.worker, message, recipient: self.recipient.clone() }))
    }
}

impl CentralService {
    /// Sends a claimed zone to its worker, without waiting for it.
    pub(crate) async fn hand_over(&self, handover: Handover) {
        let mut sending = Box::pin(self.clone().send_handover(handover));
        if futures::poll!(sending.as_mut()).is_pending() {
            drop(spawn_boxed(sending));
        }
    }

    async fn send_handover(self, Handover { worker, message, recipient }: Handover) {
        let (zone, cx) = (message.zone.id, Cx::system(TIMEOUT));
        let is_idle = self.worker.retrying(RetryPolicy::NEVER).at(worker).call(&cx, message).await;
        if !matches!(is_idle, Ok(true)) {
            recipient.pause();
        }
        let Err(fault) = is_idle else { return };
        tracing::debug!(%zone, %worker, %fault, "a worker did not take a zone; waking another");
        let now = self.clock.now();
        let released = self.store.transact(|tx| Box::pin(claims::release_of(tx, zone, worker, now)));
        if let Err(error) = released.await {
            tracing::info!(%zone, %worker, %error, "failed to release the claim of a worker that did not take its zone");
        }
        self.nudge(&cx, zone).await;
    }
}
