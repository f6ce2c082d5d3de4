//! The central service, which owns the business rules, quotas and all writes.
//!
//! Invariants:
//! - Every change commits in one transaction before any other service is notified.
//! - A lost worker wake-up ("nudge") is harmless: the producer's recovery task finds lagging zones.
//! - Any number of instances can run concurrently; they coordinate only through the database.
//!
//! The modules depend on each other in one direction; `tests/repo/layers/central.rs` has the order. From the top:
//! - The resources of the API: `admin`, `powerdns`, `ownership`, `zone_files`, `recordsets`, `zones` and `pools`.
//! - What keeps a stored zone consistent and gets it published: `work`, `publishing`, `dnssec`, `repair`, `aliases`,
//!   `delegations` and `writer`.
//! - What all handlers share, such as `zone_access`, `policy`, `notifications` and the messages in `api`.

pub mod api;
#[doc(hidden)]
pub mod pools;

mod admin;
mod aliases;
mod batched_reads;
mod batching;
mod delegations;
mod dnssec;
mod error;
mod idempotency;
mod notifications;
mod ownership;
mod policy;
mod powerdns;
mod publishing;
mod recordsets;
mod refusals;
pub(crate) mod repair;
mod searches;
mod wakeups;
mod work;
mod writer;
mod zone_access;
mod zone_files;
mod zones;

#[doc(hidden)]
pub use crate::compat::paths::central::*;

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Semaphore;

pub(crate) use self::admin::alarms::check_backup;
pub(crate) use self::admin::deployment::{MAX_MISSED_HEARTBEATS, Membership, read_findings};
pub(crate) use self::admin::overview::read_overview;
use self::batching::Queues;
pub(crate) use self::dnssec::restored_keys::take_over_keys;
use self::notifications::Emitter;
pub use self::policy::remote::WithRemotePolicy;
pub(crate) use self::policy::remote::with_remote_policy;
use self::searches::Searches;
pub(crate) use self::work::ZoneWork;
pub(crate) use self::writer::ns_addresses;
use self::zones::lag::Lag;
use crate::actors::worker::api::Worker;
use crate::clock::Clock;
#[doc(hidden)]
pub use crate::compat::names::Inquiring;
use crate::config::{
    AliasConfig, CentralConfig, DnssecConfig, MastersConfig, NotificationsConfig, SearchConfig, TokenConfig,
    ZonesConfig,
};
use crate::domain::ids::{ProjectId, ZoneId};
use crate::remote::policy::PolicyEnforcer;
use crate::store::Store;
use crate::sync::batcher::Batcher;
use crate::sync::keyed_semaphore::KeyedSemaphore;
use crate::transport::{Cx, ServiceRef};

/// One central instance. Cheap to clone.
#[derive(Debug, Clone)]
pub struct CentralService {
    store: Store,
    clock: Clock,
    policy: PolicyEnforcer,
    config: Arc<CentralConfig>,
    masters: Arc<MastersConfig>,
    dnssec: Arc<DnssecConfig>,
    alias: Arc<AliasConfig>,
    zones: Arc<ZonesConfig>,
    worker: ServiceRef<Worker>,
    wakeups: wakeups::Wakeups,
    emitter: Option<Arc<Emitter>>,
    outbox_age: Duration,
    /// Limits concurrent imports and exports on this instance.
    jobs: Arc<Semaphore>,
    /// Limits them per project.
    jobs_per_project: Arc<KeyedSemaphore<Option<ProjectId>>>,
    large_writes: Arc<recordsets::prepared::LargeWrites>,
    lookup_turns: Arc<recordsets::targets::LookupTurns>,
    changes: Queues<recordsets::batch::ChangeQueue>,
    updates: Queues<recordsets::dynamic_update::UpdateQueue>,
    new_zones: Queues<zones::create_batch::CreateQueue>,
    lookups: Queues<batched_reads::LookupQueue>,
    reports: Queues<zones::status::ReportQueue>,
    searches: Arc<Searches>,
    tokens: TokenConfig,
    work: Arc<ZoneWork>,
    /// `None` for a central that serves one command.
    membership: Option<Arc<Membership>>,
}

impl CentralService {
    /// Creates a central that uses `store` and wakes `worker` after changes.
    #[must_use]
    pub fn new(
        store: Store,
        clock: Clock,
        policy: impl Into<PolicyEnforcer>,
        config: CentralConfig,
        worker: ServiceRef<Worker>,
    ) -> Self {
        Self {
            work: Arc::new(ZoneWork::new(store.clone(), clock)),
            large_writes: Arc::new(recordsets::prepared::LargeWrites::new(&store)),
            lookup_turns: Arc::default(),
            store,
            clock,
            policy: policy.into(),
            config: Arc::new(config),
            masters: Arc::default(),
            dnssec: Arc::default(),
            alias: Arc::default(),
            zones: Arc::default(),
            worker,
            wakeups: wakeups::Wakeups::default(),
            emitter: None,
            outbox_age: Duration::from_secs(86_400),
            jobs: Arc::new(Semaphore::new(zone_files::jobs::MAX_CONCURRENT_JOBS)),
            jobs_per_project: Arc::new(KeyedSemaphore::new(zone_files::jobs::MAX_CONCURRENT_JOBS / 2)),
            changes: Batcher::default(),
            updates: Batcher::default(),
            new_zones: Batcher::default(),
            lookups: Batcher::default(),
            reports: Batcher::default(),
            searches: Arc::new(Searches::new(SearchConfig::default())),
            tokens: TokenConfig::default(),
            membership: None,
        }
    }

    /// Enables notifications as configured. `host` becomes part of the publisher ID.
    #[must_use]
    pub fn notifying(self, config: &NotificationsConfig, host: &str) -> Self {
        let emitter = Emitter::new(config, host).map(Arc::new);
        Self { emitter, outbox_age: config.outbox_age, ..self }
    }

    /// Restricts the masters that secondary zones may name.
    pub(crate) fn with_masters(self, masters: MastersConfig) -> Self {
        Self { masters: Arc::new(masters), ..self }
    }

    pub(crate) fn with_dnssec(self, dnssec: DnssecConfig) -> Self {
        Self { dnssec: Arc::new(dnssec), ..self }
    }

    /// Sets the names and SOA timers that owners may choose.
    pub(crate) fn with_zones(self, zones: ZonesConfig) -> Self {
        Self { zones: Arc::new(zones), ..self }
    }

    pub(crate) fn with_alias(self, alias: AliasConfig) -> Self {
        Self { alias: Arc::new(alias), ..self }
    }

    /// Sets the limits on searches.
    pub(crate) fn with_searches(self, config: SearchConfig) -> Self {
        Self { searches: Arc::new(Searches::new(config)), ..self }
    }

    /// Sets the limits on tokens.
    pub(crate) fn with_tokens(self, tokens: TokenConfig) -> Self {
        Self { tokens, ..self }
    }

    pub(crate) fn with_membership(self, membership: Membership) -> Self {
        Self { membership: Some(Arc::new(membership)), ..self }
    }

    /// Replaces the handler of the workers' messages.
    pub(crate) fn with_work(self, work: ZoneWork) -> Self {
        Self { work: Arc::new(work), ..self }
    }

    /// Wakes a worker for a change, unless a recent wake-up already covers it.
    async fn nudge_for(&self, cx: &Cx, zone: ZoneId, lag: &Lag) {
        if lag.should_wake_worker() {
            self.nudge(cx, zone).await;
        }
    }

    /// Wakes a worker to publish `zone`, without waiting for it.
    async fn nudge(&self, cx: &Cx, zone: ZoneId) {
        self.wakeups.send(&self.worker, cx, zone).await;
    }
}
