//! The central service, which owns the business rules and quotas, and makes the writes of all services.
//!
//! Invariants:
//! - Every change commits in one transaction before any other service is notified.
//! - A lost worker wake-up ("nudge") is harmless: the producer's recovery task finds lagging zones.
//! - Any number of instances can run concurrently; they coordinate only through the database.
//!
//! The modules depend on each other in one direction; `tests/repo/layers/central.rs` has the order. From the top:
//! - `recovery`, which repairs a database that has gone back.
//! - The resources of the API: `admin`, `powerdns`, `ownership`, `zone_files`, `recordsets`, `zones` and `pools`.
//!   `ledger` repeats their changes after a restore.
//! - What keeps a stored zone consistent and gets it published: `work`, `publishing`, `dnssec`, `repair`, `aliases`,
//!   `delegations` and `writer`.
//! - What all handlers share, such as `zone_access`, `policy`, `notifications` and the messages in `api`.

pub mod api;
pub(crate) mod ledger;
pub(crate) mod pools;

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
pub(crate) mod recovery;
mod refusals;
pub(crate) mod repair;
mod searches;
mod wakeups;
mod work;
mod writer;
mod zone_access;
mod zone_files;
mod zones;

use std::sync::Arc;
use std::time::Duration;

use ordain_config::{AliasConfig, CentralConfig, DnssecConfig, Settings, TokenConfig, ZonesConfig};
use ordain_domain::ids::{ProjectId, ZoneId};
use ordain_domain::time::Timestamp;
use ordain_remote::policy::PolicyEnforcer;
use ordain_runtime::clock::Clock;
use ordain_runtime::sync::fair_limit::FairLimit;
use ordain_runtime::sync::host_lookups::HostLookups;
use ordain_store::Store;
use tokio::sync::Semaphore;

pub(crate) use self::admin::alarms::{check_backup, store_result};
pub(crate) use self::admin::deployment::Membership;
pub(crate) use self::admin::findings::FindingsReader;
pub(crate) use self::admin::overview::read_overview;
use self::batching::{Queues, ZoneQueue};
pub(crate) use self::delegations::add_missing as add_missing_delegations;
pub(crate) use self::notifications::Emitter;
use self::policy::remote::with_remote_policy;
use self::repair::name_servers::NameServers;
use self::searches::Searches;
pub(crate) use self::work::ZoneWork;
pub(crate) use self::writer::ns_addresses;
use self::zones::lag::Lag;
use crate::actors::master_guard::MasterGuard;
use crate::actors::worker::api::Worker;
use crate::transport::{Cx, Routes, ServiceRef};

/// One central instance. Cheap to clone.
#[derive(Debug, Clone)]
#[doc(hidden)]
pub struct CentralService {
    store: Store,
    clock: Clock,
    pub(crate) policy: PolicyEnforcer,
    config: Arc<CentralConfig>,
    masters: Arc<MasterGuard>,
    host_lookups: Arc<HostLookups>,
    dnssec: Arc<DnssecConfig>,
    alias: Arc<AliasConfig>,
    zones: Arc<ZonesConfig>,
    worker: ServiceRef<Worker>,
    wakeups: wakeups::Wakeups,
    pub(crate) emitter: Option<Arc<Emitter>>,
    pub(crate) outbox_age: Duration,
    /// Limits concurrent imports on this instance.
    jobs: FairLimit,
    large_writes: FairLimit,
    large_replies: Arc<idempotency::LargeReplies>,
    early_trim: Arc<Semaphore>,
    alias_lookups: FairLimit,
    parents: admin::parents::ParentChecks,
    changes: Arc<Queues<ZoneQueue, recordsets::batch::Queued>>,
    updates: Arc<Queues<ZoneId, recordsets::dynamic_update::Queued>>,
    new_zones: Arc<Queues<ProjectId, zones::create_batch::Queued>>,
    lookups: Arc<Queues<(), batched_reads::Lookup>>,
    reports: Arc<Queues<ZoneQueue, zones::status::Queued>>,
    searches: Arc<Searches>,
    tokens: TokenConfig,
    work: Arc<ZoneWork>,
    /// `None` for a central that serves one command.
    membership: Option<Arc<Membership>>,
}

/// What a central needs besides its settings.
#[derive(Debug)]
#[non_exhaustive]
#[doc(hidden)]
pub struct CentralDependencies {
    pub(crate) store: Store,
    pub(crate) clock: Clock,
    pub(crate) policy: PolicyEnforcer,
    pub(crate) worker: ServiceRef<Worker>,
    /// `None` for a central that no deployment has started, such as one that serves one command.
    pub(crate) membership: Option<Membership>,
    /// `None` for such a central too.
    pub(crate) name_servers: Option<Arc<NameServers>>,
}

impl CentralDependencies {
    /// The dependencies of a central outside a deployment. It wakes `worker` after each change.
    #[must_use]
    pub const fn new(store: Store, clock: Clock, policy: PolicyEnforcer, worker: ServiceRef<Worker>) -> Self {
        Self { store, clock, policy, worker, membership: None, name_servers: None }
    }
}

impl CentralService {
    /// Creates a central. Mount it with [`Self::routes`].
    #[must_use]
    pub fn from_settings(settings: &Settings, dependencies: CentralDependencies) -> Self {
        let CentralDependencies { store, clock, policy, worker, membership, name_servers } = dependencies;
        let instance = membership.as_ref().and_then(|membership| membership.user.instance);
        Self {
            work: Arc::new(
                ZoneWork::from_settings(settings, store.clone(), clock, instance).asking(name_servers),
            ),
            large_writes: recordsets::prepared::large_write_limit(&store),
            large_replies: Arc::new(idempotency::LargeReplies::new(settings)),
            early_trim: zones::journal_trim::early_trim_permit(settings),
            alias_lookups: FairLimit::new(recordsets::targets::LOOKUP_LIMITS),
            parents: admin::parents::ParentChecks::new(settings),
            store,
            clock,
            policy,
            config: Arc::new(settings.central.clone()),
            masters: Arc::new(MasterGuard::new(settings)),
            host_lookups: Arc::default(),
            dnssec: Arc::new(settings.dnssec.clone()),
            alias: Arc::new(settings.alias.clone()),
            zones: Arc::new(settings.central.zones.clone()),
            worker,
            wakeups: wakeups::Wakeups::default(),
            emitter: Emitter::new(&settings.notifications, &settings.node.host).map(Arc::new),
            outbox_age: settings.notifications.outbox_age,
            jobs: FairLimit::new(zone_files::jobs::JOB_LIMITS),
            changes: recordsets::batch::queues(),
            updates: recordsets::dynamic_update::queues(),
            new_zones: zones::create_batch::queues(),
            lookups: batched_reads::queue(),
            reports: zones::status::queues(),
            searches: Arc::new(Searches::new(settings.central.searches)),
            tokens: settings.auth.tokens,
            membership: membership.map(Arc::new),
        }
    }

    /// Returns the routes of all of central's messages. They also query the policy server, if a rule names one.
    #[must_use]
    pub fn routes() -> Routes<Self> {
        api::all_routes().wrapped(with_remote_policy).wrapped(zones::journal_trim::with_early_trim)
    }

    /// The time by which old data is deleted. `None` while the clock is not confirmed.
    fn time_for_purges(&self) -> Option<Timestamp> {
        let now = self.clock.now();
        self.store.clock_trust(self.clock).is_confirmed().then_some(now)
    }

    /// Wakes a worker for a change, unless a recent wake-up already covers it.
    async fn nudge_for(&self, cx: &Cx, zone: ZoneId, lag: &Lag) {
        if lag.should_wake_worker() {
            self.nudge(cx, zone).await;
        } else {
            wakeups::log_change(cx, zone);
        }
    }

    /// Wakes a worker to publish `zone`, without waiting for it.
    pub(crate) async fn nudge(&self, cx: &Cx, zone: ZoneId) {
        wakeups::log_change(cx, zone);
        self.wakeups.send(&self.worker, cx, zone).await;
    }
}
