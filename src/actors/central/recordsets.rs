//! Recordsets: the messages of [`super::api::recordsets`].

use super::api::recordsets::{
    CreateRecordset, DeleteRecordset, FindRecordsets, GetRecordset, UpdateRecordset,
};
use super::authorize::scope;
use super::error::CentralError;
use super::together::Change;
use super::{CentralService, placement, refusals};
use crate::domain::ids::{RecordsetId, ZoneId};
use crate::domain::page::{Page, Scope};
use crate::domain::policy::{Rule, Target};
use crate::domain::recordset::Recordset;
use crate::domain::recordset_rules;
use crate::domain::zone::Zone;
use crate::store::repo::recordsets::{self, Within};
use crate::transport::{Cx, Fault, FaultCode, Handle};

impl Handle<CreateRecordset> for CentralService {
    async fn handle(&self, cx: &Cx, m: CreateRecordset) -> Result<Recordset, Fault> {
        recordset_rules::check_creatable(m.kind, &m.name).map_err(|error| placement::refused(&error))?;
        let id = RecordsetId::made_at(self.clock.now());
        self.change_recordset(cx, Change::Create(id, m)).await
    }
}

impl Handle<GetRecordset> for CentralService {
    async fn handle(&self, cx: &Cx, m: GetRecordset) -> Result<Recordset, Fault> {
        if let Some(zone_id) = m.zone_id {
            let (zone, found) = self.visible_recordset(cx, zone_id, m.id).await?;
            let found = found.ok_or_else(refusals::recordset_not_found)?;
            self.allow_recordset(cx, Rule::GetRecordset, &zone, &found)?;
            return Ok(found);
        }
        let everybody = Scope::AllProjects;
        let found = self
            .store
            .read(|tx| {
                Box::pin(async {
                    tx.expect_few();
                    Ok::<_, CentralError>(recordsets::get_visible(tx, m.id, &everybody).await?)
                })
            })
            .await?
            .ok_or_else(refusals::recordset_not_found)?;
        let zone = self.visible_zone(cx, found.zone_id).await.map_err(|fault| match fault.code {
            FaultCode::NotFound => refusals::recordset_not_found(),
            _ => fault,
        })?;
        self.allow_recordset(cx, Rule::GetRecordset, &zone, &found)?;
        Ok(found)
    }
}

impl CentralService {
    /// The zone, if the caller may see it, otherwise it does not exist; and its recordset of this id.
    async fn visible_recordset(
        &self,
        cx: &Cx,
        zone: ZoneId,
        id: RecordsetId,
    ) -> Result<(Zone, Option<Recordset>), Fault> {
        let scope = scope(cx);
        if let Some(seen) = self.look_at(zone, Some(id), &scope).await? {
            return Ok(seen);
        }
        let seen = self
            .store
            .read(|tx| {
                Box::pin(async {
                    tx.expect_one();
                    tx.expect_few();
                    Ok::<_, CentralError>(recordsets::get_with_zone(tx, zone, id, &scope).await?)
                })
            })
            .await?;
        seen.ok_or_else(refusals::zone_not_found)
    }
}

impl Handle<FindRecordsets> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindRecordsets) -> Result<Page<Recordset>, Fault> {
        if let Err(refusal) =
            self.allow(cx, Rule::FindRecordsets, &Target::owned_by(cx.caller.project.as_ref()))
        {
            // A zone that the caller may not see does not exist, whatever he may do.
            if let Some(id) = m.zone_id {
                self.visible_zone(cx, id).await?;
            }
            return Err(refusal);
        }
        let scope = scope(cx);
        let found = self.store.read(|tx| {
            Box::pin(async {
                Ok::<_, CentralError>(match m.zone_id {
                    // Whoever sees the zone sees all that is in it.
                    Some(id) => recordsets::find_in_zone(tx, id, &scope, &m.filter, &m.page).await?,
                    None => Some(recordsets::find(tx, Within::Owned(&scope), &m.filter, &m.page).await?),
                })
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
