//! Handlers for [`crate::actors::central::api::changes`].

use ordain_domain::auth::policy::Rule;
use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::ZoneId;
use ordain_domain::page::Page;
use ordain_domain::zone::changeset::Applied;
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::history::{Since, ZoneChange};
use ordain_store::repo::{history, versions};

use super::rules::Source;
use crate::actors::central::api::activity::FindHistoryWithoutKeys;
use crate::actors::central::api::changes::{ApplyChangeset, FindZoneChanges, RollbackZone};
use crate::actors::central::api::details::FindPreviousSerials;
use crate::actors::central::api::file_changes::{ApplyFileChanges, ApplyUndo};
use crate::actors::central::zones::lag::Lag;
use crate::actors::central::{CentralService, refusals};
use crate::transport::{Cx, Fault, Handle, Message as _};

impl Handle<ApplyChangeset> for CentralService {
    async fn handle(&self, cx: &Cx, m: ApplyChangeset) -> Result<Applied, Fault> {
        self.apply_changeset(cx, m, Source::Client, None).await
    }
}

impl Handle<ApplyFileChanges> for CentralService {
    async fn handle(&self, cx: &Cx, m: ApplyFileChanges) -> Result<Applied, Fault> {
        self.apply_changeset(cx, m.0, Source::File, None).await
    }
}

impl Handle<ApplyUndo> for CentralService {
    async fn handle(&self, cx: &Cx, m: ApplyUndo) -> Result<Applied, Fault> {
        let source = if m.is_from_file { Source::File } else { Source::Client };
        self.apply_changeset(cx, m.changeset, source, Some(m.undoes)).await
    }
}

impl CentralService {
    async fn apply_changeset(
        &self,
        cx: &Cx,
        m: ApplyChangeset,
        source: Source,
        undoes: Option<Generation>,
    ) -> Result<Applied, Fault> {
        if m.items.len() > self.config.max_changeset_items {
            return Err(refusals::changeset_size(self.config.max_changeset_items));
        }
        let mut prepared = self.prepare_changeset(cx, &m).await?;
        prepared.source = source;
        prepared.undoes = undoes;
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
        self.nudge_if_changed(cx, m.zone_id, &applied, lag).await;
        Ok(applied)
    }
}

impl Handle<RollbackZone> for CentralService {
    async fn handle(&self, cx: &Cx, m: RollbackZone) -> Result<Applied, Fault> {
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
                    self.once::<RollbackZone, _, _>(cx, |tx| {
                        Box::pin(self.roll_back_in(tx, cx, prepared, m, earlier, lag))
                    })
                    .await
                }
            }
        };
        let applied = self.run_prepared(cx, prepared, attempt).await?;
        self.nudge_if_changed(cx, m.zone_id, &applied, lag).await;
        Ok(applied)
    }
}

impl Handle<FindZoneChanges> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindZoneChanges) -> Result<Page<ZoneChange>, Fault> {
        self.zone_history(cx, m, false).await
    }
}

impl Handle<FindHistoryWithoutKeys> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindHistoryWithoutKeys) -> Result<Page<ZoneChange>, Fault> {
        self.zone_history(cx, m.0, true).await
    }
}

impl CentralService {
    async fn zone_history(
        &self,
        cx: &Cx,
        m: FindZoneChanges,
        without_keys: bool,
    ) -> Result<Page<ZoneChange>, Fault> {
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

impl CentralService {
    async fn nudge_if_changed(&self, cx: &Cx, zone: ZoneId, applied: &Applied, lag: &Lag) {
        if !applied.dry_run && applied.changes_anything() {
            self.nudge_for(cx, zone, lag).await;
        }
    }
}
