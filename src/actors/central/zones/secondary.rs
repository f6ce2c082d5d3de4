//! Checks the masters of secondary zones, and schedules refreshes from them.
//!
//! Invariants: a refresh is stored before a worker is woken, so a lost wake-up only delays it.

use std::time::Duration;

use futures::future::try_join_all;
use tokio::net::lookup_host;
use tokio::time::timeout;

use crate::actors::central::api::zones::XfrZone;
use crate::actors::central::error::CentralError;
use crate::actors::central::zone_access::lock_visible;
use crate::actors::central::{CentralService, refusals, wakeups};
use crate::actors::worker::api::RefreshZone;
use crate::domain::auth::policy::rules::Rule;
use crate::domain::dns::host_port::HostPort;
use crate::domain::ids::ZoneId;
use crate::domain::zone::{Zone, ZoneChanges, ZoneKind};
use crate::store::repo::refreshes;
use crate::store::{StoreError, Tx};
use crate::transport::{Cx, Fault, Handle};

const RESOLVE_TIMEOUT: Duration = Duration::from_secs(2);

impl Handle<XfrZone> for CentralService {
    async fn handle(&self, cx: &Cx, m: XfrZone) -> Result<(), Fault> {
        self.once::<XfrZone, _, _>(cx, |tx| {
            Box::pin(async {
                let zone = lock_visible(tx, cx, m.id).await?;
                self.allow_zone(cx, Rule::XfrZone, &zone)?;
                if zone.kind != ZoneKind::Secondary {
                    return Err(refusals::not_a_secondary().into());
                }
                if zone.progress.is_deleting() {
                    return Err(refusals::zone_is_deleting().into());
                }
                refreshes::ask(tx, zone.id, true, self.clock.now()).await?;
                Ok::<_, CentralError>(())
            })
        })
        .await?;
        self.nudge_refresh(cx, m.id).await;
        Ok(())
    }
}

impl CentralService {
    /// Refuses a master without an address in `allow_masters`. A name that does not resolve now passes, because workers
    /// check again whenever they connect.
    pub(crate) async fn check_masters(&self, masters: &[HostPort]) -> Result<(), Fault> {
        if self.masters.allow_masters.is_none() {
            return Ok(());
        }
        try_join_all(masters.iter().map(|master| self.check_master(master))).await.map(drop)
    }

    async fn check_master(&self, master: &HostPort) -> Result<(), Fault> {
        let found = timeout(RESOLVE_TIMEOUT, lookup_host((master.host.as_str(), master.port))).await;
        let Ok(Ok(mut addresses)) = found else { return Ok(()) };
        match addresses.any(|address| self.masters.allows(address.ip())) {
            true => Ok(()),
            false => Err(refusals::master_not_allowed(master)),
        }
    }

    /// Like [`Self::check_masters`], for those that an update adds, so that a client can send a zone back unchanged.
    pub(crate) async fn check_added_masters(
        &self,
        cx: &Cx,
        id: ZoneId,
        changes: &ZoneChanges,
    ) -> Result<(), Fault> {
        let (Some(masters), Some(_)) = (&changes.masters, &self.masters.allow_masters) else { return Ok(()) };
        let zone = self.visible_zone(cx, id).await?;
        self.allow_zone(cx, Rule::UpdateZone, &zone)?;
        let added: Vec<_> = masters.iter().filter(|master| !zone.masters.contains(master)).cloned().collect();
        self.check_masters(&added).await
    }

    /// Schedules the first transfer of a new zone if it is a secondary.
    pub(crate) async fn schedule_first_transfer(
        &self,
        tx: &mut dyn Tx,
        zone: &Zone,
    ) -> Result<(), StoreError> {
        if zone.kind == ZoneKind::Secondary {
            refreshes::ask(tx, zone.id, true, zone.created_at).await?;
        }
        Ok(())
    }

    /// Schedules a transfer if a secondary zone's masters changed.
    pub(crate) async fn refresh_if_masters_changed(
        &self,
        tx: &mut dyn Tx,
        before: &Zone,
        after: &Zone,
    ) -> Result<(), StoreError> {
        if after.kind == ZoneKind::Secondary && before.masters != after.masters {
            refreshes::ask(tx, after.id, true, self.clock.now()).await?;
        }
        Ok(())
    }

    /// Wakes a worker if the update set a secondary zone's masters.
    pub(crate) async fn nudge_if_masters_set(&self, cx: &Cx, zone: &Zone, changes: &ZoneChanges) {
        if zone.kind == ZoneKind::Secondary && changes.masters.is_some() {
            self.nudge_refresh(cx, zone.id).await;
        }
    }

    /// Wakes a worker to refresh a secondary zone.
    pub(crate) async fn nudge_refresh(&self, cx: &Cx, zone: ZoneId) {
        let cx = wakeups::context(cx);
        if let Err(fault) = self.worker.cast(&cx, RefreshZone { zone, from: None }).await {
            tracing::info!(%zone, %fault, "failed to wake a worker; the producer will trigger the zone refresh");
        }
    }
}
