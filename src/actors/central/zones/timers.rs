//! Handlers for a zone's SOA timers.
//!
//! Invariant: the timers are fields of the zone, from which the next publish builds its SOA record.

use ordain_domain::auth::policy::Rule;
use ordain_domain::zone::status::Status;
use ordain_domain::zone::timers::TimerLimits;
use ordain_domain::zone::{Zone, ZoneKind};
use ordain_store::Tx;
use ordain_store::repo::zones::{self, extra_ns};

use crate::actors::central::api::apex::{GetZoneSoa, UpdateZoneSoa, ZoneSoa};
use crate::actors::central::error::CentralError;
use crate::actors::central::notifications::Event;
use crate::actors::central::writer::{author, record_author};
use crate::actors::central::zone_access::{lock_visible, writable};
use crate::actors::central::{CentralService, refusals};
use crate::transport::{Cx, Fault, Handle};

impl Handle<GetZoneSoa> for CentralService {
    async fn handle(&self, cx: &Cx, m: GetZoneSoa) -> Result<ZoneSoa, Fault> {
        let zone = self.visible_zone(cx, m.zone_id).await?;
        self.allow_zone(cx, Rule::GetZone, &zone)?;
        Ok(describe(&zone, self.timer_limits(self.may(cx, Rule::UseLowTtl)?)))
    }
}

impl Handle<UpdateZoneSoa> for CentralService {
    async fn handle(&self, cx: &Cx, m: UpdateZoneSoa) -> Result<ZoneSoa, Fault> {
        let soa = self.once::<UpdateZoneSoa, _, _>(cx, |tx| Box::pin(self.set_timers(tx, cx, &m))).await?;
        if soa.is_pending {
            self.nudge(cx, m.zone_id).await;
        }
        Ok(soa)
    }
}

impl CentralService {
    /// The bounds for a caller, who may or may not go below `min_ttl`.
    pub(crate) fn timer_limits(&self, may_use_low_ttl: bool) -> TimerLimits {
        self.zones.timer_limits().with_min_ttl(if may_use_low_ttl { 0 } else { self.config.min_ttl })
    }

    pub(crate) async fn set_timers(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        m: &UpdateZoneSoa,
    ) -> Result<ZoneSoa, CentralError> {
        let before = lock_visible(tx, cx, m.zone_id).await?;
        self.allow_zone(cx, Rule::UpdateZoneSoa, &before)?;
        writable(&before)?;
        if before.kind != ZoneKind::Primary {
            return Err(refusals::set_by_masters("SOA record").into());
        }
        let limits = self.timer_limits(self.may(cx, Rule::UseLowTtl)?);
        let timers = limits.apply(before.timers, m.changes).map_err(refusals::invalid_soa)?;
        if timers == before.timers {
            return Ok(describe(&before, limits));
        }
        let now = self.clock.now();
        if timers.expire < before.timers.expire {
            let mut extra = extra_ns::get(tx, before.id).await?;
            extra.outlast(before.timers.expire, now);
            extra_ns::put(tx, before.id, &extra).await?;
        }
        let mut zone = Zone { timers, progress: before.progress.changed(), ..before.clone() };
        zones::update(tx, &mut zone, now).await?;
        record_author(tx, &zone, now, &author(cx)).await?;
        self.emit(tx, cx, Event::ZoneUpdated(&before, &zone), now).await?;
        Ok(describe(&zone, limits))
    }
}

fn describe(zone: &Zone, limits: TimerLimits) -> ZoneSoa {
    ZoneSoa {
        timers: zone.timers,
        negative_ttl: zone.ttl.seconds().min(zone.timers.minimum),
        limits,
        is_pending: zone.progress.status == Status::Pending,
    }
}
