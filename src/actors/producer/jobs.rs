//! Periodic tasks that resume interrupted imports, exports and pool updates, refresh secondary zones and keep
//! signed zones valid.
//!
//! Invariants: those of [`super::tasks`]. Independently of the producer, only one central holds a job at a time.

use std::sync::atomic::{AtomicBool, Ordering};

use super::ownership::Ownership;
use super::tasks::singleton_token;
use crate::actors::central::api::Central;
use crate::actors::central::api::pools::ResumePools;
use crate::actors::central::api::tasks::RunTasks;
use crate::actors::reconcile::Reconcile;
use crate::actors::worker::api::dnssec::CheckDnssec;
use crate::actors::worker::api::{RefreshShards, Worker};
use crate::config::{RefreshConfig, ZoneTasksConfig};
use crate::transport::{Cx, Fault, ServiceRef};

/// Resumes unclaimed imports and exports.
#[derive(Debug)]
pub(super) struct ZoneTasks {
    pub(super) ownership: Ownership,
    pub(super) central: ServiceRef<Central>,
    pub(super) config: ZoneTasksConfig,
}

impl Reconcile for ZoneTasks {
    const NAME: &'static str = "zone_tasks";

    async fn pass(&self, cx: &Cx) -> Result<(), Fault> {
        let work = self.ownership.begin().await;
        let Some(token) = singleton_token(&work) else { return Ok(()) };
        let message = RunTasks { token, limit: self.config.batch_size };
        while self.central.call(cx, message.clone()).await? > 0 && !cx.is_expired() {}
        Ok(())
    }
}

/// Transactions per call. Short calls keep the fencing token fresh.
const BATCHES_PER_CALL: u32 = 10;

/// Resumes interrupted pool updates.
#[derive(Debug)]
pub(super) struct PoolWork {
    pub(super) ownership: Ownership,
    pub(super) central: ServiceRef<Central>,
}

impl Reconcile for PoolWork {
    const NAME: &'static str = "pool_work";

    async fn pass(&self, cx: &Cx) -> Result<(), Fault> {
        let work = self.ownership.begin().await;
        let Some(token) = singleton_token(&work) else { return Ok(()) };
        let message = ResumePools { token, batches: BATCHES_PER_CALL };
        while self.central.call(cx, message.clone()).await? && !cx.is_expired() {}
        Ok(())
    }
}

/// Triggers the refresh of secondary zones that are due.
#[derive(Debug)]
pub(super) struct SecondaryRefresh {
    pub(super) ownership: Ownership,
    pub(super) worker: ServiceRef<Worker>,
    pub(super) config: RefreshConfig,
}

impl Reconcile for SecondaryRefresh {
    const NAME: &'static str = "secondary_refresh";

    async fn pass(&self, cx: &Cx) -> Result<(), Fault> {
        let work = self.ownership.begin().await;
        let leases = work.leases().to_vec();
        if leases.is_empty() {
            return Ok(());
        }
        let message = RefreshShards { leases, limit: self.config.batch_size, tick: work.tick(Self::NAME) };
        let found = self.worker.call(cx, message).await?;
        tracing::debug!(zones = found.zones, "secondary zones due for refresh");
        Ok(())
    }
}

const SIGNED_ZONES_PER_CALL: u32 = 100;

/// Renews signatures and advances key rollovers.
#[derive(Debug)]
pub(super) struct Dnssec {
    pub(super) ownership: Ownership,
    pub(super) worker: ServiceRef<Worker>,
    /// The last pass found a full batch.
    pub(super) has_more: AtomicBool,
}

impl Reconcile for Dnssec {
    const NAME: &'static str = "dnssec";

    async fn pass(&self, cx: &Cx) -> Result<(), Fault> {
        let work = self.ownership.begin().await;
        let (leases, limit) = (work.leases().to_vec(), SIGNED_ZONES_PER_CALL);
        let is_full =
            !leases.is_empty() && self.worker.call(cx, CheckDnssec { leases, limit }).await?.zones == limit;
        self.has_more.store(is_full, Ordering::Relaxed);
        Ok(())
    }

    fn has_more(&self) -> bool {
        self.has_more.load(Ordering::Relaxed)
    }
}
