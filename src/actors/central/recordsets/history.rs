//! Handlers for [`crate::actors::central::api::changes`].

use ordain_domain::auth::policy::Rule;
use ordain_domain::dns::serial::Serial;
use ordain_domain::page::Page;
use ordain_domain::zone::changeset::{Applied, Extent, Reverted};
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::history::{HistoryItem, RollbackPoint, Since};
use ordain_store::repo::{history, versions};

use super::prepared::Prepared;
use super::rules::Source;
use crate::actors::central::api::activity::{FindHistory, FindHistoryWithoutKeys};
use crate::actors::central::api::changes::{
    ApplyChangeset, FindZoneChanges, RestoreZone, RollbackZone, ZoneChange,
};
use crate::actors::central::api::details::FindPreviousSerials;
use crate::actors::central::api::file_changes::{ApplyFileChanges, ApplyUndo, UndoChange};
use crate::actors::central::zones::lag::Lag;
use crate::actors::central::{CentralService, refusals};
use crate::transport::{Cx, Fault, Handle, Message as _, Open};

impl Handle<ApplyChangeset> for CentralService {
    async fn handle(&self, cx: &Cx, m: ApplyChangeset) -> Result<Applied, Fault> {
        self.apply_changeset(cx, m, Source::Client).await
    }
}

impl Handle<ApplyFileChanges> for CentralService {
    async fn handle(&self, cx: &Cx, m: ApplyFileChanges) -> Result<Applied, Fault> {
        self.apply_changeset(cx, m.0, Source::File).await
    }
}

impl Handle<ApplyUndo> for CentralService {
    async fn handle(&self, cx: &Cx, m: ApplyUndo) -> Result<Applied, Fault> {
        Ok(self.handle(cx, UndoChange(m)).await?.applied)
    }
}

impl Handle<UndoChange> for CentralService {
    async fn handle(&self, cx: &Cx, UndoChange(undo): UndoChange) -> Result<Reverted, Fault> {
        let source = if undo.is_from_file { Source::File } else { Source::Client };
        let m = &undo.changeset;
        let mut prepared = self.prepare_submitted(cx, m, source).await?;
        prepared.undoes = Some(undo.undoes);
        let prepared = &prepared;
        let lag = &Lag::default();
        let attempt = || async {
            match m.dry_run {
                true => self
                    .store
                    .transact(|tx| Box::pin(self.apply_or_undo_in(tx, cx, prepared, m, lag)))
                    .await
                    .map_err(Fault::from),
                false => {
                    self.once::<UndoChange, _, _>(cx, |tx| {
                        Box::pin(self.apply_or_undo_in(tx, cx, prepared, m, lag))
                    })
                    .await
                }
            }
        };
        let reverted = self.run_prepared(cx, prepared, attempt).await?;
        if reverted.is_pending() {
            self.nudge_for(cx, m.zone_id, lag).await;
        }
        Ok(reverted)
    }
}

impl CentralService {
    async fn prepare_submitted(
        &self,
        cx: &Cx,
        m: &ApplyChangeset,
        source: Source,
    ) -> Result<Prepared, Fault> {
        if m.items.len() > self.config.changeset_limit() {
            return Err(refusals::changeset_size(self.config.changeset_limit()));
        }
        self.check_extent(cx, Some(m.zone_id), Extent::of(&m.items)).await?;
        let mut prepared = self.prepare_changeset(cx, m).await?;
        prepared.source = source;
        Ok(prepared)
    }

    async fn apply_changeset(&self, cx: &Cx, m: ApplyChangeset, source: Source) -> Result<Applied, Fault> {
        let prepared = self.prepare_submitted(cx, &m, source).await?;
        // A large change set gets a transaction of its own, so that it does not delay other zones' changes.
        if !m.dry_run && !prepared.is_large() {
            return self.apply_batched(cx, prepared, m).await;
        }
        let (prepared, m, lag) = (&prepared, &m, &Lag::default());
        let attempt = || async {
            match m.dry_run {
                true => self
                    .store
                    .transact(|tx| Box::pin(self.apply_in(tx, cx, prepared, m, lag)))
                    .await
                    .map_err(Fault::from),
                false => {
                    self.once_as(cx, ApplyChangeset::NAME, |tx| {
                        Box::pin(self.apply_in(tx, cx, prepared, m, lag))
                    })
                    .await
                }
            }
        };
        let applied = self.run_prepared(cx, prepared, attempt).await?;
        if !applied.dry_run && applied.changes_anything() {
            self.nudge_for(cx, m.zone_id, lag).await;
        }
        Ok(applied)
    }
}

impl Handle<RollbackZone> for CentralService {
    async fn handle(&self, cx: &Cx, m: RollbackZone) -> Result<Applied, Fault> {
        let RollbackZone { zone_id, serial, dry_run } = m;
        Ok(self
            .handle(cx, RestoreZone { zone_id, to: RollbackPoint::Serial(serial), dry_run })
            .await?
            .applied)
    }
}

impl Handle<RestoreZone> for CentralService {
    async fn handle(&self, cx: &Cx, m: RestoreZone) -> Result<Reverted, Fault> {
        // Its size is not known before the transaction.
        let prepared = self.prepare_write(cx, m.zone_id, usize::MAX, 0).await?;
        let earlier = &self.differences(cx, &m).await;
        let (prepared, m, lag) = (&prepared, &m, &Lag::default());
        let attempt = || async {
            match m.dry_run {
                true => self
                    .store
                    .transact(|tx| Box::pin(self.roll_back_in(tx, cx, prepared, m, earlier, lag)))
                    .await
                    .map_err(Fault::from),
                false => {
                    self.once::<RestoreZone, _, _>(cx, |tx| {
                        Box::pin(self.roll_back_in(tx, cx, prepared, m, earlier, lag))
                    })
                    .await
                }
            }
        };
        let reverted = self.run_prepared(cx, prepared, attempt).await?;
        if reverted.is_pending() {
            self.nudge_for(cx, m.zone_id, lag).await;
        }
        Ok(reverted)
    }
}

impl Handle<FindHistory> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindHistory) -> Result<Open<Page<HistoryItem>>, Fault> {
        self.zone_history(cx, m.find, m.without_keys).await.map(Open)
    }
}

impl Handle<FindZoneChanges> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindZoneChanges) -> Result<Page<ZoneChange>, Fault> {
        self.zone_history(cx, m, false).await.map(ZoneChange::page_of)
    }
}

impl Handle<FindHistoryWithoutKeys> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindHistoryWithoutKeys) -> Result<Page<ZoneChange>, Fault> {
        self.zone_history(cx, m.0, true).await.map(ZoneChange::page_of)
    }
}

impl CentralService {
    async fn zone_history(
        &self,
        cx: &Cx,
        m: FindZoneChanges,
        without_keys: bool,
    ) -> Result<Page<HistoryItem>, Fault> {
        let zone = self.visible_zone(cx, m.zone_id).await?;
        self.allow_zone(cx, Rule::FindZoneChanges, &zone)?;
        let found = self
            .store
            .read(|tx| Box::pin(history::find_if_small(tx, zone.id, &m.filter, &m.page, without_keys)))
            .await;
        match (found?, m.filter.since) {
            (Some(Ok(page)), _) => Ok(page),
            (Some(Err(fitting)), _) => Err(refusals::page_too_large(fitting)),
            (None, Some(Since::Serial(serial))) => Err(refusals::serial_out_of_reach(serial)),
            (None, _) => Ok(Page { items: Vec::new(), total: Some(0) }),
        }
    }
}

impl Handle<FindPreviousSerials> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindPreviousSerials) -> Result<Vec<(Generation, Serial)>, Fault> {
        let zone = self.visible_zone(cx, m.zone_id).await?;
        self.allow_zone(cx, Rule::FindZoneChanges, &zone)?;
        let found = self.store.read(|tx| Box::pin(versions::last_before(tx, zone.id, &m.generations)));
        Ok(found.await?)
    }
}
