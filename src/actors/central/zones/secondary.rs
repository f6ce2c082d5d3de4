//! Checks the masters of secondary zones, and schedules refreshes from them.
//!
//! Invariants: a refresh is stored before a worker is woken, so a lost wake-up only delays it.

use std::time::Duration;

use futures::future::try_join_all;
use ordain_domain::auth::policy::Rule;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::ids::ZoneId;
use ordain_domain::zone::{Zone, ZoneChanges, ZoneKind};
use ordain_runtime::sync::host_lookups::{HostLookupError, HostLookups};
use ordain_store::repo::{pools, refreshes};
use ordain_store::{StoreError, Tx};

use crate::actors::central::api::zones::XfrZone;
use crate::actors::central::error::CentralError;
use crate::actors::central::zone_access::lock_visible;
use crate::actors::central::{CentralService, refusals, wakeups};
use crate::actors::master_guard::MasterRule;
use crate::actors::worker::api::RefreshZone;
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
    /// Refuses a master without an allowed address. A name that does not resolve now passes, because workers check
    /// again whenever they connect.
    pub(crate) async fn check_masters(&self, cx: &Cx, masters: &[HostPort]) -> Result<(), Fault> {
        if masters.is_empty() || self.masters.allows_all() {
            return Ok(());
        }
        let pools = self.store.read(|tx| Box::pin(pools::list(tx))).await.map_err(CentralError::from)?;
        let rule = self.masters.rule(&pools).await;
        let checks = masters.iter().map(|master| async {
            let is_allowed = may_be_allowed(&self.host_lookups, &rule, cx, master).await?;
            if is_allowed { Ok(()) } else { Err(refusals::master_not_allowed(master, self.masters.remedy())) }
        });
        try_join_all(checks).await.map(drop)
    }

    /// Like [`Self::check_masters`], for those that an update adds, so that a client can send a zone back unchanged.
    pub(crate) async fn check_added_masters(
        &self,
        cx: &Cx,
        id: ZoneId,
        changes: &ZoneChanges,
    ) -> Result<(), Fault> {
        let Some(masters) = changes.masters.as_ref().filter(|_| !self.masters.allows_all()) else {
            return Ok(());
        };
        let zone = self.visible_zone(cx, id).await?;
        self.allow_zone(cx, Rule::UpdateZone, &zone)?;
        let added: Vec<_> = masters.iter().filter(|master| !zone.masters.contains(master)).cloned().collect();
        self.check_masters(cx, &added).await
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

async fn may_be_allowed(
    lookups: &HostLookups,
    rule: &MasterRule,
    cx: &Cx,
    master: &HostPort,
) -> Result<bool, Fault> {
    match lookups.addresses(&cx.caller.project, &master.host, RESOLVE_TIMEOUT).await {
        Ok(addresses) => Ok(addresses.iter().any(|address| rule.allows(*address))),
        Err(HostLookupError::Busy) => Err(refusals::too_many_host_lookups()),
        Err(HostLookupError::TimedOut | HostLookupError::Failed(_)) => Ok(true),
    }
}

#[cfg(test)]
mod tests {
    use ordain_config::Settings;
    use ordain_domain::auth::identity::Identity;
    use ordain_domain::ids::ProjectId;

    use super::*;
    use crate::actors::master_guard::MasterGuard;

    #[tokio::test]
    async fn name_that_gets_no_lookup_is_refused() {
        let (lookups, _silence) = HostLookups::fake();
        let mut settings = Settings::default();
        settings.worker.xfr.allow_masters = Some(Vec::new());
        let rule = MasterGuard::new(&settings).rule(&[]).await;
        let of = |project: &str| {
            Cx::new(
                Identity { project: Some(ProjectId::new(project)), ..Identity::system() },
                RESOLVE_TIMEOUT,
            )
        };
        let (live, dead) = (HostPort::new("live.test", 53), HostPort::new("dead.test", 53));
        lookups.exhaust(&Some(ProjectId::new("a"))).await;
        assert_eq!(
            may_be_allowed(&lookups, &rule, &of("a"), &live).await,
            Err(refusals::too_many_host_lookups())
        );
        assert_eq!(may_be_allowed(&lookups, &rule, &of("b"), &live).await, Ok(false));
        assert_eq!(may_be_allowed(&lookups, &rule, &of("b"), &dead).await, Ok(true));
    }
}
