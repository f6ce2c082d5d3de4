//! State shared by all background tasks of a worker.

use std::sync::Arc;

use super::aliases::AliasLookups;
use super::api::Worker;
use super::audit::Listings;
use super::backends::pool_cache::PoolCache;
use super::propagate::context::PropagationContext;
use super::publish::announce::ListSupport;
use super::publish::queue::PublishQueue;
use super::publish::switch::PublishingSwitch;
use super::publish::throttle::Throttle;
use super::reports::Reports;
use super::secondary::Secondaries;
use super::task_registry::TaskRegistry;
use crate::actors::central::api::Central;
use crate::actors::mdns::api::Mdns;
use crate::config::RecoveryConfig;
use crate::domain::ids::InstanceId;
use crate::sync::fair_limit::FairLimit;
use crate::telemetry::Telemetry;
use crate::transport::ServiceRef;

#[derive(Debug)]
pub(super) struct WorkerContext {
    /// Owner of this worker's zone claims.
    pub(super) instance: InstanceId,
    pub(super) ctx: Arc<PropagationContext>,
    pub(super) recovery: RecoveryConfig,
    pub(super) pool_cache: PoolCache,
    pub(super) throttle: Throttle,
    pub(super) publish_queue: PublishQueue,
    pub(super) list_support: ListSupport,
    pub(super) registry: Arc<TaskRegistry>,
    /// One permit per zone being propagated. Per pool, so that slow name servers do not delay other pools.
    pub(super) permits: FairLimit,
    pub(super) secondaries: Secondaries,
    pub(super) listings: Listings,
    pub(super) aliases: AliasLookups,
    pub(super) reports: Reports,
    pub(super) central: ServiceRef<Central>,
    pub(super) mdns: ServiceRef<Mdns>,
    pub(super) workers: ServiceRef<Worker>,
    pub(super) telemetry: Telemetry,
    pub(super) publishing: PublishingSwitch,
}
