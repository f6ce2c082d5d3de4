//! Handlers for [`crate::actors::central::api::recordsets`].

use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::Target;
use ordain_domain::ids::RecordsetId;
use ordain_domain::page::{BoundedPage, FEW_ITEMS, MAX_ITEMS, Page};
use ordain_domain::zone::mention::Mention;
use ordain_domain::zone::recordset::Recordset;
use ordain_domain::zone::recordset_rules;
use ordain_store::repo::recordsets::{Listing, Within};

use super::job::Change;
use super::rules;
use crate::actors::central::api::details::{FindBoundedPage, FindMentions};
use crate::actors::central::api::lookups::FindExactFirst;
use crate::actors::central::api::recordsets::{
    CreateRecordset, DeleteRecordset, FindRecordsets, GetRecordset, UpdateRecordset,
};
use crate::actors::central::policy::authorize::{has_direct_access, scope};
use crate::actors::central::policy::token_rules;
use crate::actors::central::{CentralService, refusals};
use crate::transport::{Cx, Fault, FaultCode, Handle};

impl Handle<CreateRecordset> for CentralService {
    async fn handle(&self, cx: &Cx, m: CreateRecordset) -> Result<Recordset, Fault> {
        recordset_rules::check_creatable(m.kind, &m.name).map_err(|error| rules::refused(&error))?;
        let id = RecordsetId::made_at(self.clock.now());
        self.change_recordset(cx, Change::Create(id, m)).await
    }
}

impl Handle<GetRecordset> for CentralService {
    async fn handle(&self, cx: &Cx, m: GetRecordset) -> Result<Recordset, Fault> {
        let found = self.lookup_recordset(m.id).await?;
        let found = found.filter(|found| cx.caller.rules_allow_reading(found.set.zone_id));
        let Some(found) = found.filter(|found| m.zone_id.is_none_or(|zone| zone == found.set.zone_id)) else {
            if let Some(zone) = m.zone_id {
                self.visible_zone(cx, zone).await?;
            }
            return Err(refusals::recordset_not_found());
        };
        if has_direct_access(cx, found.zone_owner.as_ref()) {
            self.allow_direct(cx, Rule::GetRecordset, &found)?;
            return Ok(found.set);
        }
        let zone = self.visible_zone(cx, found.set.zone_id).await.map_err(|fault| match fault.code {
            FaultCode::NotFound if m.zone_id.is_none() => refusals::recordset_not_found(),
            _ => fault,
        })?;
        self.allow_recordset(cx, Rule::GetRecordset, &zone, &found.set)?;
        Ok(found.set)
    }
}

impl Handle<FindRecordsets> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindRecordsets) -> Result<Page<Recordset>, Fault> {
        Ok(self.find_recordsets(cx, m, false, false, None).await?.page)
    }
}

impl Handle<FindExactFirst> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindExactFirst) -> Result<Page<Recordset>, Fault> {
        Ok(self.find_recordsets(cx, m.0, true, false, None).await?.page)
    }
}

impl Handle<FindBoundedPage> for CentralService {
    async fn handle(&self, cx: &Cx, mut m: FindBoundedPage) -> Result<BoundedPage<Recordset>, Fault> {
        m.find.page.limit = m.find.page.limit.min(MAX_ITEMS);
        let is_bounded = m.find.page.limit > FEW_ITEMS;
        self.find_recordsets(cx, m.find, m.exact_first, is_bounded, None).await
    }
}

impl Handle<FindMentions> for CentralService {
    async fn handle(&self, cx: &Cx, mut m: FindMentions) -> Result<BoundedPage<Recordset>, Fault> {
        m.find.page.limit = m.find.page.limit.min(MAX_ITEMS);
        self.find_recordsets(cx, m.find, false, true, Mention::parse(&m.value).ok().as_ref()).await
    }
}

impl CentralService {
    async fn find_recordsets(
        &self,
        cx: &Cx,
        m: FindRecordsets,
        exact_first: bool,
        is_bounded: bool,
        mentioning: Option<&Mention>,
    ) -> Result<BoundedPage<Recordset>, Fault> {
        if let Err(refusal) =
            self.allow(cx, Rule::FindRecordsets, &Target::owned_by(cx.caller.project.as_ref()))
        {
            // An invisible zone yields "not found", which takes precedence over the policy error.
            if let Some(id) = m.zone_id {
                self.visible_zone(cx, id).await?;
            }
            return Err(refusal);
        }
        m.zone_id.map_or(Ok(()), |id| token_rules::check_read(cx, id))?;
        let among = m.zone_id.is_none().then(|| cx.caller.rule_zones()).flatten();
        let (scope, m, among) = (&scope(cx), &m, among.as_deref());
        let found = self.searches.list(&self.store, cx, |tx, effort| {
            let listing =
                Listing { filter: &m.filter, page: &m.page, exact_first, is_bounded, effort, mentioning };
            Box::pin(async move {
                match (m.zone_id, among) {
                    // Access to a zone includes all its recordsets.
                    (Some(id), _) => listing.in_zone(tx, id, scope).await,
                    (None, Some(ids)) => listing.among(tx, ids, scope).await.map(Some),
                    (None, None) => listing.within(tx, Within::Owned(scope)).await.map(Some),
                }
            })
        });
        found.await?.ok_or_else(refusals::zone_not_found)
    }
}

impl Handle<UpdateRecordset> for CentralService {
    async fn handle(&self, cx: &Cx, m: UpdateRecordset) -> Result<Recordset, Fault> {
        self.change_recordset(cx, Change::Update(m)).await
    }
}

impl Handle<DeleteRecordset> for CentralService {
    async fn handle(&self, cx: &Cx, m: DeleteRecordset) -> Result<Recordset, Fault> {
        self.change_recordset(cx, Change::Delete(m)).await
    }
}
