//! Handlers for [`crate::actors::central::api::deleted_zones`].
//!
//! Invariants:
//! - A zone returns in one transaction, under the locks and the checks of a new zone.
//! - No version from before the deletion is served again. An unsigned zone is published in that transaction. A signed
//!   zone is withheld until the signer publishes it, and a secondary zone until its next transfer.
//! - As for a new zone, the worker's claim adds it to the pool's catalog and delegates it in a signed parent.

use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::Target;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::ZoneId;
use ordain_domain::page::Page;
use ordain_domain::pool::Pool;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::activity::ChangeKind;
use ordain_domain::zone::deleted::DeletedZone;
use ordain_domain::zone::parent::key_check::Answer;
use ordain_domain::zone::publication::soa_text;
use ordain_domain::zone::serial_check::Cause;
use ordain_domain::zone::status::Status;
use ordain_domain::zone::{Zone, ZoneKind};
use ordain_store::repo::next_versions::write_version;
use ordain_store::repo::zones::{self, deleted};
use ordain_store::repo::{activity, recordsets, refreshes, serial_checks, versions};
use ordain_store::{StoreError, Tx};

use super::admission::{self, Admitted};
use super::creation::{self, Created};
use super::handlers::MAX_PARENT_WAIT;
use crate::actors::central::api::deleted_zones::{FindDeletedZones, UndeleteZone};
use crate::actors::central::api::parent::ForceUndeleteZone;
use crate::actors::central::dnssec::parent_check;
use crate::actors::central::error::CentralError;
use crate::actors::central::notifications::Event;
use crate::actors::central::policy::authorize::scope;
use crate::actors::central::repair::serials;
use crate::actors::central::writer::{ZoneWriter, author};
use crate::actors::central::zone_access::visible;
use crate::actors::central::{CentralService, dnssec, refusals};
use crate::transport::{Cx, Fault, Handle, Open};

impl Handle<FindDeletedZones> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindDeletedZones) -> Result<Page<DeletedZone>, Fault> {
        self.allow(cx, Rule::FindZones, &Target::owned_by(cx.caller.project.as_ref()))?;
        let scope = &scope(cx);
        let found = self.store.read(|tx| Box::pin(deleted::find(tx, scope, m.name.as_deref(), &m.page)));
        Ok(found.await?)
    }
}

impl Handle<UndeleteZone> for CentralService {
    async fn handle(&self, cx: &Cx, m: UndeleteZone) -> Result<Zone, Fault> {
        self.undelete_zone(cx, m.id, false).await
    }
}

impl Handle<ForceUndeleteZone> for CentralService {
    async fn handle(&self, cx: &Cx, m: ForceUndeleteZone) -> Result<Open<Zone>, Fault> {
        self.undelete_zone(cx, m.zone_id, true).await.map(Open)
    }
}

impl CentralService {
    async fn undelete_zone(&self, cx: &Cx, id: ZoneId, force: bool) -> Result<Zone, Fault> {
        let seen = self.store.read(|tx| {
            Box::pin(async {
                let zone = deleted::get(tx, id).await?.ok_or_else(refusals::zone_not_found)?;
                visible(tx, cx, zone).await
            })
        });
        let seen = &seen.await?;
        self.allow_zone(cx, Rule::UndeleteZone, seen)?;
        // This resolves names, so it runs outside the transaction.
        self.check_masters(cx, &seen.masters).await?;
        let answer = match seen.kind {
            ZoneKind::Primary => self.ask_parent_within(cx, &seen.name, force, MAX_PARENT_WAIT).await?,
            ZoneKind::Secondary | ZoneKind::Catalog => Answer::NotAsked,
        };
        let answer = &answer;
        let Created { zone, touched } = self
            .once::<UndeleteZone, _, _>(cx, |tx| Box::pin(self.undelete_in(tx, cx, seen, answer)))
            .await?;
        for id in touched {
            self.nudge(cx, id).await;
        }
        if zone.kind == ZoneKind::Secondary {
            self.nudge_refresh(cx, zone.id).await;
        }
        Ok(zone)
    }

    async fn undelete_in(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        seen: &Zone,
        answer: &Answer,
    ) -> Result<Created, CentralError> {
        let now = self.clock.now();
        let old = lock_deleted(tx, seen, now).await?;
        let contents = deleted::contents(tx, old.id).await?;
        if !contents.are_complete(&old) {
            return Err(refusals::zone_not_found().into());
        }
        let (limits, privileges) = (self.limits(), self.privileges(cx)?);
        // A new zone's TTL is checked only if the client chose it.
        let is_chosen = old.kind == ZoneKind::Primary && old.ttl.seconds() != self.config.default_ttl;
        admission::admissible_ttl(limits.min_ttl, privileges.low_ttl, is_chosen.then_some(old.ttl))?;
        let Admitted { pool, parent, children, .. } =
            admission::readmit(tx, &limits, privileges, &old, contents).await?;
        if let Some(project) = &old.project_id {
            self.admit_aliases(tx, project, old.id, 0).await?;
        }
        dnssec::check_pool_for(tx, old.id, &pool).await?;
        if old.kind == ZoneKind::Primary {
            parent_check::readmit(tx, &old, answer, parent).await?;
        }
        let children: Vec<ZoneId> = children.iter().map(|child| child.id).collect();
        creation::adopt(tx, old.id, &children, now).await?;

        let mut zone = Zone {
            progress: old.progress.undeleted(),
            parent_id: parent,
            hard_delete: false,
            transferred_at: None,
            published_at: None,
            ..old
        };
        deleted::undelete(tx, &mut zone, now).await?;
        zones::update_keys::delete_ambiguous(tx, &zone).await?;
        activity::mark(tx, &zone, ChangeKind::Undeleted, now, &author(cx)).await?;
        // A name server may have had another zone of this name under one of the earlier serials.
        versions::end_ixfr_before(tx, zone.id, zone.progress.generation).await?;
        if zone.kind == ZoneKind::Secondary {
            refreshes::ask(tx, zone.id, true, now).await?;
        } else {
            zone = publish_undeleted(tx, zone, &pool, now).await?;
        }
        self.emit(tx, cx, Event::ZoneCreated(&zone), now).await?;
        Ok(Created { touched: std::iter::once(zone.id).chain(children).collect(), zone })
    }
}

/// Takes the locks for creating the zone, and returns it as deleted. A pending deletion is completed first.
async fn lock_deleted(tx: &mut dyn Tx, seen: &Zone, now: Timestamp) -> Result<Zone, CentralError> {
    zones::hold_for_create(tx, seen.project_id.as_ref(), &seen.name).await?;
    let locked = deleted::lock(tx, seen.id).await?;
    // The caller was authorized for the owner and the masters that were read before.
    let zone = locked
        .filter(|zone| zone.project_id == seen.project_id && zone.masters == seen.masters)
        .ok_or_else(refusals::zone_not_found)?;
    if zone.progress.status == Status::Deleted {
        return Ok(zone);
    }
    if !zone.progress.is_deleting() {
        return Err(refusals::zone_not_deleted().into());
    }
    zones::mark_gone(tx, &zone, now).await?;
    Ok(deleted::get(tx, seen.id).await?.ok_or_else(refusals::zone_not_found)?)
}

/// Updates the managed records of an undeleted primary zone, and publishes it unless it must be signed first or is held.
async fn publish_undeleted(
    tx: &mut dyn Tx,
    mut zone: Zone,
    pool: &Pool,
    now: Timestamp,
) -> Result<Zone, StoreError> {
    let other_serials = deleted::serials_of_same_name_zones(tx, &zone).await?;
    let check = serial_checks::of_zone(tx, &zone).await?;
    serials::apply(tx, &mut zone, check, Cause::Undeleted(&other_serials), now).await?;
    let check = serial_checks::of_zone(tx, &zone).await?;
    let mut writer = ZoneWriter::new(zone);
    writer.change(now).put_pool_ns(tx, pool).await?;
    let mut zone = writer.save(tx, now).await?;
    if dnssec::undelete::resume(tx, &mut zone, now).await? || !check.may_publish() {
        return Ok(zone);
    }
    zone.serial = check.next_serial(zone.serial, now);
    let soa = recordsets::by_name_type(tx, zone.id, &zone.name, RecordType::Soa).await?;
    let text = soa_text(&zone, pool);
    write_version(tx, &mut zone, soa, text, now).await?;
    Ok(zone)
}
