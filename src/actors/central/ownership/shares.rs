//! Handlers for [`crate::actors::central::api::shares`].
//!
//! Invariants: shares change under the zone's row lock, which serializes them with writes to the zone. A share cannot
//! be deleted while its target project has recordsets or subzones in the zone, unless the zone's owner did not make it.

use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::Target;
use ordain_domain::ids::{ProjectId, ShareId};
use ordain_domain::page::{Page, Scope};
use ordain_domain::tenancy::share::Share;
use ordain_domain::zone::{Zone, ZoneKind};
use ordain_store::repo::ownership::shares;
use ordain_store::repo::{recordsets, zones};

use crate::actors::central::api::shares::{FindShares, GetShare, ShareZone, UnshareZone};
use crate::actors::central::error::CentralError;
use crate::actors::central::notifications::{Event, resource};
use crate::actors::central::policy::authorize::scope;
use crate::actors::central::zone_access::lock_visible;
use crate::actors::central::{CentralService, refusals};
use crate::transport::{Cx, Fault, Handle};

impl Handle<ShareZone> for CentralService {
    async fn handle(&self, cx: &Cx, m: ShareZone) -> Result<Share, Fault> {
        let (id, now) = (ShareId::random(), self.clock.now());
        self.once::<ShareZone, _, _>(cx, |tx| {
            Box::pin(async {
                let zone = lock_visible(tx, cx, m.zone_id).await?;
                self.allow_for_recipient(cx, Rule::ShareZone, &zone, Some(&m.target))?;
                let project = cx.caller.project.clone().ok_or_else(refusals::missing_project)?;
                if zone.kind == ZoneKind::Catalog {
                    return Err(refusals::catalog_is_read_only().into());
                }
                if zone.progress.is_deleting() {
                    return Err(refusals::zone_is_deleting().into());
                }
                if zone.project_id.as_ref() == Some(&m.target) {
                    return Err(refusals::bad_request("A zone cannot be shared with its owner").into());
                }
                shares::insert(tx, id.uuid(), zone.id, &project, &m.target, now).await.map_err(|error| {
                    match error.is_unique(shares::TAKEN) {
                        true => refusals::duplicate_share().into(),
                        false => CentralError::from(error),
                    }
                })?;
                let share = Share {
                    id,
                    zone_id: zone.id,
                    project_id: project,
                    target_project_id: m.target.clone(),
                    created_at: now,
                    updated_at: None,
                };
                let event = Event::of_zone("dns.zone.share", zone.id, resource::share(&share));
                self.emit(tx, cx, event, now).await?;
                Ok(share)
            })
        })
        .await
    }
}

impl Handle<GetShare> for CentralService {
    async fn handle(&self, cx: &Cx, m: GetShare) -> Result<Share, Fault> {
        let scope = scope(cx);
        let (share, zone) = self
            .store
            .read(|tx| {
                Box::pin(async {
                    let share = shares::get(tx, m.zone_id, m.id, &scope).await?;
                    Ok::<_, CentralError>((share, zones::get_any(tx, m.zone_id).await?))
                })
            })
            .await?;
        let share = share.ok_or_else(refusals::share_not_found)?;
        self.allow(cx, Rule::GetZoneShare, &Target::owned_by(Some(owner(&share, zone.as_ref()))))?;
        Ok(share)
    }
}

impl Handle<FindShares> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindShares) -> Result<Page<Share>, Fault> {
        self.allow(cx, Rule::FindZoneShares, &Target::owned_by(cx.caller.project.as_ref()))?;
        let scope = scope(cx);
        if let Scope::Project(project) = &scope {
            let own = project.as_ref().map(ProjectId::as_str);
            let target = Target {
                target_project_id: m.target.as_deref().or(own),
                ..Target::owned_by(project.as_ref())
            };
            self.allow(cx, Rule::FindProjectZoneShare, &target)?;
        }
        let find = self.store.read(|tx| {
            Box::pin(async {
                let found = shares::find(tx, m.zone_id, &scope, m.target.as_deref(), &m.page).await?;
                Ok::<_, CentralError>(found)
            })
        });
        Ok(find.await?)
    }
}

impl Handle<UnshareZone> for CentralService {
    async fn handle(&self, cx: &Cx, m: UnshareZone) -> Result<(), Fault> {
        let (scope, now) = (scope(cx), self.clock.now());
        self.once::<UnshareZone, _, _>(cx, |tx| {
            Box::pin(async {
                let zone = zones::lock(tx, m.zone_id).await?.ok_or_else(refusals::share_not_found)?;
                let share = shares::get(tx, m.zone_id, m.id, &scope).await?;
                let share = share.ok_or_else(refusals::share_not_found)?;
                let owner = owner(&share, Some(&zone));
                let target = Target::owned_by(Some(owner));
                self.allow(cx, Rule::GetZoneShare, &target)?;
                self.allow(cx, Rule::UnshareZone, &target)?;
                if share.project_id != *owner {
                    // The target could otherwise keep its access for good, by adding recordsets or keeping a subzone.
                    recordsets::reassign(tx, zone.id, &share.target_project_id, owner).await?;
                } else if zones::children_of_project(tx, zone.id, &share.target_project_id).await? > 0 {
                    return Err(refusals::share_has_sub_zone().into());
                } else if recordsets::count_of_project(tx, zone.id, &share.target_project_id).await? > 0 {
                    return Err(refusals::share_has_recordsets().into());
                }
                shares::delete(tx, share.id).await?;
                let event = Event::of_zone("dns.zone.unshare", zone.id, resource::share(&share));
                self.emit(tx, cx, event, now).await?;
                Ok(())
            })
        })
        .await
    }
}

/// A share belongs to the zone's owner, regardless of who created it.
fn owner<'a>(share: &'a Share, zone: Option<&'a Zone>) -> &'a ProjectId {
    zone.and_then(|zone| zone.project_id.as_ref()).unwrap_or(&share.project_id)
}
