//! What a worker consists of; everything it does in the background shares it.

use std::sync::Arc;

use super::api::Worker;
use super::backends::pool_cache::PoolKits;
use super::propagate::context::Tools;
use super::publish::queue::Looks;
use super::publish::throttle::Pace;
use super::secondary::Inbound;
use super::task_registry::Desk;
use crate::actors::central::api::Central;
use crate::actors::mdns::api::Mdns;
use crate::clock::Clock;
use crate::config::RecoveryConfig;
use crate::domain::ids::{InstanceId, PoolId};
use crate::store::Store;
use crate::sync::keyed_semaphore::Places;
use crate::transport::ServiceRef;

/// The parts of a worker.
#[derive(Debug)]
pub(super) struct Core {
    /// Whose claims are ours.
    pub(super) instance: InstanceId,
    pub(super) store: Store,
    pub(super) clock: Clock,
    pub(super) tools: Arc<Tools>,
    pub(super) recovery: RecoveryConfig,
    pub(super) kits: PoolKits,
    /// How much is published at once.
    pub(super) pace: Pace,
    /// Who waits to be looked at.
    pub(super) looks: Looks,
    pub(super) desk: Arc<Desk>,
    /// One for each zone being propagated. Each pool has its own: name servers of one keep no zones of another waiting.
    pub(super) permits: Places<PoolId>,
    /// Secondary zones and their masters.
    pub(super) inbound: Inbound,
    pub(super) central: ServiceRef<Central>,
    pub(super) mdns: ServiceRef<Mdns>,
    pub(super) workers: ServiceRef<Worker>,
}
