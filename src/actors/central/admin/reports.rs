//! Handlers for [`crate::actors::central::api::reports`].

use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::Target;
use ordain_domain::dns::name::Name;
use ordain_domain::ids::ProjectId;
use ordain_domain::page::Scope;
use ordain_store::repo::admin::reports;

use crate::actors::central::CentralService;
use crate::actors::central::api::reports::{Count, Counted, FindTenants, GetTenant};
use crate::actors::central::error::CentralError;
use crate::actors::central::policy::authorize::scope;
use crate::transport::{Cx, Fault, Handle};

impl Handle<Count> for CentralService {
    async fn handle(&self, cx: &Cx, m: Count) -> Result<u64, Fault> {
        let rule = match m.what {
            Counted::Zones | Counted::ZonesDelayedNotify => Rule::CountZones,
            Counted::Records => Rule::CountRecords,
            Counted::Tenants => Rule::CountTenants,
        };
        self.allow(cx, rule, &Target::default())?;
        let scope = scope(cx);
        let count = self.store.read(|tx| {
            Box::pin(async {
                Ok::<_, CentralError>(match m.what {
                    Counted::Zones => reports::zones(tx, &scope).await?,
                    Counted::ZonesDelayedNotify => reports::unpublished(tx, &scope).await?,
                    Counted::Records => reports::records(tx, &scope).await?,
                    Counted::Tenants => reports::projects(tx, &scope).await?,
                })
            })
        });
        Ok(count.await?)
    }
}

impl Handle<FindTenants> for CentralService {
    async fn handle(&self, cx: &Cx, _: FindTenants) -> Result<Vec<(ProjectId, u64)>, Fault> {
        self.allow(cx, Rule::FindTenants, &Target::default())?;
        let scope = scope(cx);
        let find = self.store.read(|tx| Box::pin(reports::zones_by_project(tx, &scope)));
        Ok(find.await?)
    }
}

impl Handle<GetTenant> for CentralService {
    async fn handle(&self, cx: &Cx, m: GetTenant) -> Result<Vec<Name>, Fault> {
        self.allow(cx, Rule::GetTenant, &Target::owned_by(Some(&m.project)))?;
        let project = &m.project;
        if matches!(scope(cx), Scope::Project(own) if own.as_ref() != Some(project)) {
            return Ok(Vec::new());
        }
        let find = self.store.read(|tx| Box::pin(reports::zone_names(tx, project)));
        Ok(find.await?)
    }
}
