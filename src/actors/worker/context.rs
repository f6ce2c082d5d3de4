//! State shared by all background tasks of a worker.

use std::sync::Arc;

use ordain_config::RecoveryConfig;
use ordain_domain::ids::InstanceId;
use ordain_domain::pool::{Pool, ns_addresses};
use ordain_runtime::sync::fair_limit::FairLimit;
use ordain_runtime::telemetry::Telemetry;

use super::aliases::AliasLookups;
use super::api::Worker;
use super::audit::{Listings, OutsideWatch};
use super::backends::ZoneSpec;
use super::backends::pool_cache::{BoundPool, PoolCache};
use super::propagate::context::PropagationContext;
use super::publish::queue::PublishQueue;
use super::publish::switch::PublishingSwitch;
use super::publish::throttle::Throttle;
use super::reports::Reports;
use super::secondary::Secondaries;
use super::task_registry::TaskRegistry;
use crate::actors::central::api::Central;
use crate::actors::mdns::api::Mdns;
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
    pub(super) registry: Arc<TaskRegistry>,
    /// One permit per zone being propagated. Per pool, so that slow name servers do not delay other pools.
    pub(super) permits: FairLimit,
    pub(super) secondaries: Secondaries,
    pub(super) listings: Listings,
    pub(super) outside: OutsideWatch,
    pub(super) aliases: AliasLookups,
    pub(super) reports: Reports,
    pub(super) central: ServiceRef<Central>,
    pub(super) mdns: ServiceRef<Mdns>,
    pub(super) workers: ServiceRef<Worker>,
    pub(super) telemetry: Telemetry,
    pub(super) publishing: PublishingSwitch,
}

impl WorkerContext {
    /// Caches a freshly read pool. Its secondaries expect NOTIFY from an address that it lists.
    pub(super) fn bind_pool(&self, pool: Pool, catalog: Option<ZoneSpec>) -> Arc<BoundPool> {
        let masters =
            pool.targets.iter().flat_map(|target| &target.masters).filter_map(|at| at.host.parse().ok());
        self.ctx
            .exchange
            .add_notify_sources(ns_addresses::listed(&pool).into_values().flatten().chain(masters).collect());
        self.pool_cache.put(pool, catalog)
    }
}
