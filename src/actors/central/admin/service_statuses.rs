//! Handlers for [`crate::actors::central::api::services`].
//!
//! Invariants: timestamps come from the database's clock, so liveness does not depend on the clock of any process.

use std::time::Duration;

use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::Target;
use ordain_domain::ids::ServiceStatusId;
use ordain_domain::page::Page;
use ordain_domain::service::instances::places;
use ordain_domain::service::instances::status::ServiceStatus;
use ordain_domain::service::problems::setup;
use ordain_domain::time::Timestamp;
use ordain_store::repo::admin::statuses;
use ordain_store::repo::{fences, idempotency};
use ordain_store::{StoreError, Tx};
use tokio::time::Instant;

use crate::actors::central::api::lists::MdnsReadsLists;
use crate::actors::central::api::services::{
    FindServiceStatuses, GetServiceStatus, Heartbeat, SweepServiceStatuses,
};
use crate::actors::central::error::CentralError;
use crate::actors::central::policy::authorize::expect_worker;
use crate::actors::central::{CentralService, refusals};
use crate::transport::{Cx, Fault, Handle};

/// An instance with a heartbeat this recent may have got its lease after the list of leases was read.
const LEASE_GRACE: Duration = Duration::from_secs(2);

impl CentralService {
    async fn database_time(&self) -> Result<Timestamp, CentralError> {
        let own = self.clock.now();
        if !self.store.is_remote() {
            return Ok(own);
        }
        Ok(self.store.read(|tx| Box::pin(statuses::now(tx, own))).await?)
    }

    /// Deletes the rows of instances that have gone, except those that a check still needs.
    async fn remove_gone(
        &self,
        tx: &mut dyn Tx,
        before: Timestamp,
        now: Timestamp,
    ) -> Result<u64, StoreError> {
        let mut rows = statuses::removable(tx).await?;
        if let Some(membership) = &self.membership {
            let all = statuses::all(tx).await?;
            let kept = places::rows_to_keep(&all, now, membership.findings.heartbeat_interval);
            rows.retain(|row| !kept.contains(&row.id));
        }
        statuses::remove_gone_of(tx, &rows, before).await
    }
}

impl Handle<Heartbeat> for CentralService {
    async fn handle(&self, cx: &Cx, m: Heartbeat) -> Result<(), Fault> {
        self.allow(cx, Rule::UpdateServiceStatus, &Target::default())?;
        let asked = Instant::now();
        let now = self.database_time().await?;
        let mut capabilities = m.capabilities;
        setup::compare_clock(&mut capabilities, now, asked.elapsed());
        let beat = ServiceStatus {
            id: ServiceStatusId::random(),
            service_name: m.service_name,
            hostname: m.hostname,
            instance: m.instance,
            health: m.health,
            stats: m.stats,
            capabilities,
            heartbeated_at: now,
            created_at: now,
            updated_at: Some(now),
        };
        self.store
            .transact(|tx| {
                Box::pin(async {
                    statuses::heartbeat(tx, &beat).await?;
                    Ok::<_, CentralError>(statuses::date_back(tx, now).await?)
                })
            })
            .await?;
        Ok(())
    }
}

impl Handle<MdnsReadsLists> for CentralService {
    async fn handle(&self, cx: &Cx, _: MdnsReadsLists) -> Result<bool, Fault> {
        expect_worker(cx)?;
        Ok(true)
    }
}

impl Handle<GetServiceStatus> for CentralService {
    async fn handle(&self, cx: &Cx, m: GetServiceStatus) -> Result<ServiceStatus, Fault> {
        self.allow(cx, Rule::FindServiceStatus, &Target::default())?;
        let found = self.store.read(|tx| Box::pin(statuses::get(tx, m.id))).await?;
        found.ok_or_else(refusals::service_status_not_found)
    }
}

impl Handle<FindServiceStatuses> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindServiceStatuses) -> Result<Page<ServiceStatus>, Fault> {
        self.allow(cx, Rule::FindServiceStatuses, &Target::default())?;
        let page = self.store.read(|tx| Box::pin(statuses::find(tx, &m.filter, &m.page))).await?;
        Ok(page)
    }
}

impl Handle<SweepServiceStatuses> for CentralService {
    async fn handle(&self, cx: &Cx, m: SweepServiceStatuses) -> Result<u64, Fault> {
        self.allow(cx, Rule::DeleteServiceStatus, &Target::default())?;
        let now = self.database_time().await?;
        let before = |seconds: Option<u64>| seconds.map(|s| now.minus(Duration::from_secs(s)));
        let (silent_since, gone_since) = (before(m.down_after), before(m.remove_after));
        let m = &m;
        let swept = self
            .store
            .transact(|tx| {
                Box::pin(async move {
                    fences::claim(tx, "service_statuses", m.token).await?;
                    if !idempotency::claim(tx, m.tick.as_str(), self.clock.now()).await? {
                        return Ok(0);
                    }
                    let lost = match &m.leased {
                        Some(leased) => statuses::mark_lost(tx, leased, now.minus(LEASE_GRACE), now).await?,
                        None => 0,
                    };
                    let down = match silent_since {
                        Some(since) => statuses::mark_down(tx, since, now).await?,
                        None => 0,
                    };
                    let removed = match gone_since {
                        Some(since) => self.remove_gone(tx, since, now).await?,
                        None => 0,
                    };
                    Ok::<_, CentralError>(lost + down + removed)
                })
            })
            .await?;
        Ok(swept)
    }
}
