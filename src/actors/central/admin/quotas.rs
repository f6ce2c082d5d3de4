//! Handlers for [`crate::actors::central::api::quotas`].
//!
//! Invariants:
//! - Reading or setting another project's quotas needs the all-projects flag, whatever the role. Resetting does not.
//! - With the `noop` driver, per-project quotas are neither stored nor read.

use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::Target;
use ordain_domain::ids::ProjectId;
use ordain_domain::tenancy::quota::{Quotas, Usage};
use ordain_store::repo::admin::quotas;
use ordain_store::repo::zones::usage;

use crate::actors::central::api::details::{GetQuotaUsage, GetZoneQuotas};
use crate::actors::central::api::quotas::{GetProjectQuotas, ResetQuotas, SetQuotas};
use crate::actors::central::api::zones::GetQuotas;
use crate::actors::central::{CentralService, refusals};
use crate::transport::{Cx, Fault, Handle, Open};

impl Handle<GetProjectQuotas> for CentralService {
    async fn handle(&self, cx: &Cx, m: GetProjectQuotas) -> Result<Quotas, Fault> {
        check_project_access(cx, &m.project)?;
        self.allow(cx, Rule::GetQuotas, &Target::owned_by(Some(&m.project)))?;
        let (project, rules) = (&m.project, self.config.quota_rules());
        let read = self.store.read(|tx| Box::pin(quotas::effective(tx, project, rules)));
        Ok(read.await?)
    }
}

impl Handle<GetQuotaUsage> for CentralService {
    async fn handle(&self, cx: &Cx, m: GetQuotaUsage) -> Result<(Quotas, Usage), Fault> {
        let quotas = self.handle(cx, GetProjectQuotas { project: m.project.clone() }).await?;
        // It names zones.
        self.allow(cx, Rule::FindZones, &Target::owned_by(Some(&m.project)))?;
        let usage = self.store.read(|tx| Box::pin(usage::of_project(tx, &m.project))).await;
        Ok((quotas, usage?))
    }
}

impl Handle<GetZoneQuotas> for CentralService {
    async fn handle(&self, cx: &Cx, m: GetZoneQuotas) -> Result<Open<Option<Quotas>>, Fault> {
        let mut project = None;
        if let Some(id) = m.zone_id {
            let Some(owner) = self.visible_zone(cx, id).await?.project_id else { return Ok(Open(None)) };
            project = Some(owner);
        }
        self.handle(cx, GetQuotas { project }).await.map(Some).map(Open)
    }
}

impl Handle<SetQuotas> for CentralService {
    async fn handle(&self, cx: &Cx, m: SetQuotas) -> Result<Quotas, Fault> {
        check_project_access(cx, &m.project)?;
        self.allow(cx, Rule::SetQuota, &Target::owned_by(Some(&m.project)))?;
        self.once::<SetQuotas, _, _>(cx, |tx| {
            Box::pin(async {
                let rules = self.config.quota_rules();
                for (resource, limit) in m.limits.iter().filter(|_| rules.per_project) {
                    quotas::set(tx, &m.project, *resource, *limit).await?;
                }
                Ok(quotas::effective(tx, &m.project, rules).await?)
            })
        })
        .await
    }
}

impl Handle<ResetQuotas> for CentralService {
    async fn handle(&self, cx: &Cx, m: ResetQuotas) -> Result<(), Fault> {
        self.allow(cx, Rule::ResetQuotas, &Target::owned_by(Some(&m.project)))?;
        self.once::<ResetQuotas, _, _>(cx, |tx| Box::pin(async { Ok(quotas::reset(tx, &m.project).await?) }))
            .await
    }
}

fn check_project_access(cx: &Cx, project: &ProjectId) -> Result<(), Fault> {
    let own = cx.caller.project.as_ref() == Some(project);
    if own || cx.caller.flags.all_projects {
        return Ok(());
    }
    Err(match cx.caller.project {
        Some(_) => refusals::forbidden(),
        None => refusals::missing_project(),
    })
}
