//! Handlers for [`crate::actors::central::api::zones`].

use std::sync::Arc;
use std::time::Duration;

use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::Target;
use ordain_domain::ids::ZoneId;
use ordain_domain::page::Page;
use ordain_domain::pool::NsRecord;
use ordain_domain::rng;
use ordain_domain::tenancy::quota::Quotas;
use ordain_domain::zone::parent::key_check::Answer;
use ordain_domain::zone::{SoaTimers, Zone, ZoneKind};
use ordain_store::Tx;
use ordain_store::repo::admin::quotas;
use ordain_store::repo::{pools, zones};
use rand::RngExt as _;

use super::admission::{Limits, Privileges};
use super::creation::{Created, NewZone};
use super::{admission, writes};
use crate::actors::central::api::parent::ForceCreateZone;
use crate::actors::central::api::zones::{
    CreateZone, DeleteZone, FindZones, GetQuotas, GetZone, GetZoneNameservers, PurgeZones, UpdateZone,
};
use crate::actors::central::error::CentralError;
use crate::actors::central::notifications::Event;
use crate::actors::central::policy::authorize::scope;
use crate::actors::central::writer::{author, record_update};
use crate::actors::central::zone_access::lock_visible;
use crate::actors::central::{CentralService, refusals};
use crate::transport::{Cx, Fault, Handle, Open};

/// How long a creation waits for the parent's answer. It allows for two silent servers, and some clients wait only 5 s.
pub(super) const MAX_PARENT_WAIT: Duration = Duration::from_millis(4500);

impl Handle<CreateZone> for CentralService {
    async fn handle(&self, cx: &Cx, m: CreateZone) -> Result<Zone, Fault> {
        self.create_and_announce(cx, m, false).await
    }
}

impl Handle<ForceCreateZone> for CentralService {
    async fn handle(&self, cx: &Cx, ForceCreateZone(m): ForceCreateZone) -> Result<Open<Zone>, Fault> {
        self.create_and_announce(cx, m, true).await.map(Open)
    }
}

impl Handle<GetZone> for CentralService {
    async fn handle(&self, cx: &Cx, m: GetZone) -> Result<Zone, Fault> {
        let zone = self.visible_zone(cx, m.id).await?;
        self.allow_zone(cx, Rule::GetZone, &zone)?;
        Ok(zone)
    }
}

impl Handle<FindZones> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindZones) -> Result<Page<Zone>, Fault> {
        self.allow(cx, Rule::FindZones, &Target::owned_by(cx.caller.project.as_ref()))?;
        let (scope, FindZones { filter, page }) = (&scope(cx), &m);
        let among = &cx.caller.rule_zones();
        let found = self.searches.list(&self.store, cx, |tx, effort| {
            Box::pin(async move {
                match among {
                    Some(ids) => zones::list_among(tx, ids, scope, filter, page, effort).await,
                    None => zones::list(tx, scope, filter, page, effort).await,
                }
            })
        });
        found.await
    }
}

impl Handle<UpdateZone> for CentralService {
    async fn handle(&self, cx: &Cx, m: UpdateZone) -> Result<Zone, Fault> {
        self.check_added_masters(cx, m.id, &m.changes).await?;
        let changed =
            self.once::<UpdateZone, _, _>(cx, |tx| Box::pin(self.update_zone_in(tx, cx, &m))).await?;
        self.nudge(cx, m.id).await;
        self.nudge_if_masters_set(cx, &changed, &m.changes).await;
        Ok(changed)
    }
}

impl CentralService {
    pub(crate) async fn update_zone_in(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        m: &UpdateZone,
    ) -> Result<Zone, CentralError> {
        let zone = lock_visible(tx, cx, m.id).await?;
        if zone.progress.is_deleting() {
            return Err(refusals::zone_is_deleting().into());
        }
        self.allow_zone(cx, Rule::UpdateZone, &zone)?;
        if zone.kind == ZoneKind::Catalog {
            return Err(refusals::catalog_is_read_only().into());
        }
        let low_ttl = self.may(cx, Rule::UseLowTtl)?;
        admission::admissible_ttl(self.config.min_ttl, low_ttl, m.changes.ttl)?;
        let (before, now) = (zone.clone(), self.clock.now());
        let changed = writes::update(tx, zone, &m.changes, now).await?;
        record_update(tx, &before, &changed, now, author(cx)).await?;
        self.refresh_if_masters_changed(tx, &before, &changed).await?;
        self.emit(tx, cx, Event::ZoneUpdated(&before, &changed), now).await?;
        Ok(changed)
    }
}

impl Handle<DeleteZone> for CentralService {
    async fn handle(&self, cx: &Cx, m: DeleteZone) -> Result<Zone, Fault> {
        let deleting = self
            .once::<DeleteZone, _, _>(cx, |tx| {
                Box::pin(async {
                    let named = zones::get_any(tx, m.id).await?.ok_or_else(refusals::zone_not_found)?;
                    zones::hold_for_delete(tx, &named.name).await?;
                    let zone = lock_visible(tx, cx, m.id).await?;
                    if zone.kind == ZoneKind::Catalog {
                        return Err(refusals::catalog_is_read_only().into());
                    }
                    self.allow_zone(cx, Rule::DeleteZone, &zone)?;
                    writes::check_not_needed(tx, &zone).await?;
                    let now = self.clock.now();
                    let deleting = writes::delete(tx, zone.clone(), cx.caller.flags, now).await?;
                    writes::mark_deletion(tx, &zone, now, &author(cx)).await?;
                    self.emit(tx, cx, Event::ZoneDeleted(&deleting), now).await?;
                    Ok(deleting)
                })
            })
            .await?;
        self.nudge(cx, m.id).await;
        Ok(deleting)
    }
}

impl Handle<GetZoneNameservers> for CentralService {
    async fn handle(&self, cx: &Cx, m: GetZoneNameservers) -> Result<Vec<NsRecord>, Fault> {
        let zone = self.visible_zone(cx, m.id).await?;
        self.allow_zone(cx, Rule::GetZoneNsRecords, &zone)?;
        let pool = self.store.read(|tx| Box::pin(pools::get(tx, zone.pool_id))).await?;
        Ok(pool.map_or_else(Vec::new, |pool| pool.ns_in_order().into_iter().cloned().collect()))
    }
}

impl Handle<PurgeZones> for CentralService {
    async fn handle(&self, cx: &Cx, m: PurgeZones) -> Result<u64, Fault> {
        self.allow(cx, Rule::PurgeZones, &Target::default())?;
        let Some(now) = self.time_for_purges() else { return Ok(0) };
        while self.store.transact(|tx| Box::pin(writes::purge_contents(tx, now, &m))).await? {
            if cx.remaining().is_zero() {
                return Err(Fault::unavailable(
                    "purge_goes_on",
                    "zone purge did not finish before the deadline",
                ));
            }
        }
        let purged = self.store.transact(|tx| Box::pin(writes::purge(tx, now, &m))).await?;
        Ok(purged)
    }
}

impl Handle<GetQuotas> for CentralService {
    async fn handle(&self, cx: &Cx, m: GetQuotas) -> Result<Quotas, Fault> {
        let rules = self.config.quota_rules();
        let Some(project) = m.project.or_else(|| cx.caller.project.clone()) else {
            return Ok(rules.defaults);
        };
        let quotas = self.store.read(|tx| Box::pin(quotas::effective(tx, &project, rules))).await?;
        Ok(quotas)
    }
}

impl CentralService {
    async fn create_and_announce(&self, cx: &Cx, m: CreateZone, force: bool) -> Result<Zone, Fault> {
        let created = self.create_zone(cx, self.prepare_zone(cx, m, force).await?).await?;
        self.announce_zone(cx, &created).await;
        Ok(created.zone)
    }

    /// Runs the checks of a new zone that need no transaction, asks its parent unless `force` is set, and fills in its
    /// defaults.
    pub(crate) async fn prepare_zone(&self, cx: &Cx, m: CreateZone, force: bool) -> Result<NewZone, Fault> {
        let own = Target::owned_by(cx.caller.project.as_ref());
        let target = Target { zone_name: Some(m.name.as_str()), zone_type: Some(m.kind.as_str()), ..own };
        self.allow(cx, Rule::CreateZone, &target)?;
        if m.kind == ZoneKind::Catalog {
            return Err(refusals::catalog_is_read_only());
        }
        let project = cx.caller.project.clone().ok_or_else(refusals::missing_project)?;
        self.check_masters(cx, &m.masters).await?;
        let parent = match m.kind {
            // Without access to the internet, the system's resolvers would delay every creation.
            ZoneKind::Primary if force || self.parents.lookups.are_configured() => {
                self.ask_parent_within(cx, &m.name, force, MAX_PARENT_WAIT).await?
            }
            _ => Answer::NotAsked,
        };
        let now = self.clock.now();
        Ok(NewZone {
            id: ZoneId::made_at(now),
            project,
            email: m.email.clone().unwrap_or_else(|| self.config.managed_resource_email.clone()),
            default_ttl: self.config.default_ttl,
            timers: self.timers(),
            limits: self.limits(),
            privileges: self.privileges(cx)?,
            now,
            request: m,
            imported: None,
            parent,
        })
    }

    /// Wakes workers for a zone whose creation is committed.
    pub(crate) async fn announce_zone(&self, cx: &Cx, created: &Created) {
        for id in &created.touched {
            self.nudge(cx, *id).await;
        }
        if created.zone.kind == ZoneKind::Secondary {
            self.nudge_refresh(cx, created.zone.id).await;
        }
    }

    pub(crate) fn limits(&self) -> Limits {
        Limits {
            max_name_length: self.config.max_zone_name_len,
            min_ttl: self.config.min_ttl,
            default_pool: self.config.default_pool_id,
            quotas: self.config.quota_rules(),
            scheduler: self.config.scheduler_filters.iter().map(|filter| filter.meant()).collect(),
            zones: Arc::clone(&self.zones),
        }
    }

    pub(crate) fn privileges(&self, cx: &Cx) -> Result<Privileges, Fault> {
        Ok(Privileges {
            blacklisted_names: self.may(cx, Rule::UseBlacklistedZone)?,
            low_ttl: self.may(cx, Rule::UseLowTtl)?,
            named_pool: self.may(cx, Rule::ZoneCreateForcedPool)?,
            one_label: !self.zones.one_label_names.is_empty() && self.may(cx, Rule::CreateOneLabelZone)?,
        })
    }

    /// SOA timers for a new zone. Refresh is randomized to spread the load from secondaries.
    pub(crate) fn timers(&self) -> SoaTimers {
        let soa = self.config.soa;
        let refresh = rng::here().random_range(soa.refresh_min..=soa.refresh_max.max(soa.refresh_min));
        SoaTimers { refresh, retry: soa.retry, expire: soa.expire, minimum: soa.minimum }
    }
}
