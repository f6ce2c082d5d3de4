//! Central: the owner of business rules, quotas and nearly all writes.
//!
//! Invariants: every change is one transaction that leaves a row behind before anybody is told; what follows a change
//! (the nudge to a worker) may be lost without harm, because the producer finds what lags. Any number of centrals run
//! side by side: only the database decides between them.

pub mod api;
#[doc(hidden)]
pub mod pools;

mod admin;
mod batched_reads;
mod batching;
mod error;
mod idempotency;
mod notifications;
mod ownership;
mod policy;
mod recordsets;
mod refusals;
mod zone_files;
mod zones;

// Module paths of release 0.1.0.
#[doc(hidden)]
pub use self::pools::recheck;

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Semaphore;
use tracing::Instrument as _;

use self::batching::Queues;
use self::notifications::Emitter;
pub use self::policy::remote::Inquiring;
use self::zones::wakeup::Lag;
use crate::actors::worker::api::{PublishZone, Worker};
use crate::clock::Clock;
use crate::config::{CentralConfig, NotificationsConfig};
use crate::domain::ids::{ProjectId, ZoneId};
use crate::remote::policy::Referee;
use crate::store::Store;
use crate::sync::batcher::Batcher;
use crate::sync::keyed_semaphore::Places;
use crate::transport::{Cx, ServiceRef};

/// How long a worker may take to accept a nudge; nobody waits for the work itself.
const NUDGE_BUDGET: Duration = Duration::from_secs(5);

/// The state of one central; cheap to clone.
#[derive(Debug, Clone)]
pub struct CentralService {
    store: Store,
    clock: Clock,
    policy: Referee,
    config: Arc<CentralConfig>,
    worker: ServiceRef<Worker>,
    emitter: Option<Arc<Emitter>>,
    outbox_age: Duration,
    /// Imports and exports under way here.
    jobs: Arc<Semaphore>,
    /// And those of each project that has any.
    jobs_of_each: Arc<Places<Option<ProjectId>>>,
    /// Changes of recordsets that wait for others.
    changes: Queues<recordsets::batch::Whose>,
    /// Zones that are to be.
    new_zones: Queues<zones::create_batch::For>,
    /// Zones and recordsets that somebody wants to see.
    looks: Queues<batched_reads::Looking>,
    /// What workers say of zones.
    reports: Queues<zones::status::On>,
}

impl CentralService {
    /// A central that works on `store` and nudges `worker`.
    #[must_use]
    pub fn new(
        store: Store,
        clock: Clock,
        policy: impl Into<Referee>,
        config: CentralConfig,
        worker: ServiceRef<Worker>,
    ) -> Self {
        Self {
            store,
            clock,
            policy: policy.into(),
            config: Arc::new(config),
            worker,
            emitter: None,
            outbox_age: Duration::from_secs(86_400),
            jobs: Arc::new(Semaphore::new(zone_files::jobs::AT_ONCE)),
            jobs_of_each: Arc::new(Places::of_each(zone_files::jobs::AT_ONCE / 2)),
            changes: Batcher::default(),
            new_zones: Batcher::default(),
            looks: Batcher::default(),
            reports: Batcher::default(),
        }
    }

    /// The same, telling others what happens as `config` says; `host` is the name it does so under.
    #[must_use]
    pub fn notifying(self, config: &NotificationsConfig, host: &str) -> Self {
        let emitter = Emitter::new(config, host).map(Arc::new);
        Self { emitter, outbox_age: config.outbox_age, ..self }
    }

    /// Tells a worker that a zone has one more change, unless it has just been told of the changes before.
    async fn nudge_for(&self, cx: &Cx, zone: ZoneId, lag: &Lag) {
        if lag.is_worth_a_word() {
            self.nudge(cx, zone).await;
        }
    }

    /// Tells a worker that a zone has something new. Losing the nudge costs time, never the change: so it is on its way when
    /// this is answered, and whoever made the change does not wait for a broker to confirm it.
    async fn nudge(&self, cx: &Cx, zone: ZoneId) {
        let (worker, cx) = (self.worker.clone(), cx.detached(NUDGE_BUDGET));
        let mut telling = Box::pin(async move {
            if let Err(fault) = worker.cast(&cx, PublishZone { zone }).await {
                tracing::info!(%zone, %fault, "no worker took the nudge; the producer will find the zone");
            }
        });
        if futures::poll!(telling.as_mut()).is_pending() {
            drop(tokio::spawn(telling.in_current_span()));
        }
    }
}
