//! Creates zones with their recordsets, and applies a PATCH.
//!
//! `domain::zone::powerdns::patch` turns a PATCH into a change set, under the zone's lock.
//!
//! Invariants: each request is one transaction. Recordsets are written as a client's change set, with all its checks.

use ordain_domain::auth::policy::Rule;
use ordain_domain::dnssec::move_in::Choices;
use ordain_domain::ids::ZoneId;
use ordain_domain::violation::{PathElement, ValidatorValue, Violation};
use ordain_domain::zone::ownership::Editor;
use ordain_domain::zone::parent::key_check::{Answer, HOW_TO_FORCE};
use ordain_domain::zone::powerdns::patch::{self, Parsed, PatchError, Plan, RrsetChange, SoaChanges};
use ordain_domain::zone::{Zone, ZoneChanges};
use ordain_store::Tx;
use ordain_store::repo::recordsets::{self, RecordsetKey};
use ordain_store::repo::zones;

use super::same_name_zones;
use crate::actors::central::api::apex::UpdateZoneSoa;
use crate::actors::central::api::changes::ApplyChangeset;
use crate::actors::central::api::parent::ForceCreatePowerdnsZone;
use crate::actors::central::api::powerdns::{
    CreatePowerdnsZone, DELETION_PENDING, PatchRrsets, SetEchoedFields,
};
use crate::actors::central::api::signing::Request;
use crate::actors::central::api::zones::UpdateZone;
use crate::actors::central::dnssec::handlers::Terms;
use crate::actors::central::dnssec::parent_check;
use crate::actors::central::error::CentralError;
use crate::actors::central::policy::token_rules::check_write;
use crate::actors::central::recordsets::prepared::Prepared;
use crate::actors::central::recordsets::pushed_ds::without_ds_of_children;
use crate::actors::central::writer::ZoneWriter;
use crate::actors::central::zone_access::{lock_visible, writable};
use crate::actors::central::zones::creation::{self, Created, NewZone};
use crate::actors::central::zones::lag::Lag;
use crate::actors::central::{CentralService, refusals};
use crate::transport::{Cx, Fault, Handle};

/// The changes of a request, parsed and matched against the caller's rules.
struct Patch<'a> {
    prepared: Prepared,
    changes: Vec<Parsed<'a>>,
}

impl Handle<PatchRrsets> for CentralService {
    async fn handle(&self, cx: &Cx, m: PatchRrsets) -> Result<(), Fault> {
        self.check_extent(cx, Some(m.zone_id), patch::extent(&m.changes)).await?;
        let (patch, lag) = (self.prepare_patch(cx, m.zone_id, &m.changes).await?, Lag::default());
        let attempt = || {
            self.once::<PatchRrsets, _, _>(cx, |tx| Box::pin(self.patch_in(tx, cx, m.zone_id, &patch, &lag)))
        };
        let is_changed = self.run_prepared(cx, &patch.prepared, attempt).await?;
        if is_changed {
            self.nudge_for(cx, m.zone_id, &lag).await;
        }
        Ok(())
    }
}

impl Handle<CreatePowerdnsZone> for CentralService {
    async fn handle(&self, cx: &Cx, m: CreatePowerdnsZone) -> Result<(), Fault> {
        self.create_powerdns_zone(cx, &m, false).await
    }
}

impl Handle<ForceCreatePowerdnsZone> for CentralService {
    async fn handle(&self, cx: &Cx, m: ForceCreatePowerdnsZone) -> Result<(), Fault> {
        self.create_powerdns_zone(cx, &m.0, true).await
    }
}

impl CentralService {
    async fn create_powerdns_zone(&self, cx: &Cx, m: &CreatePowerdnsZone, force: bool) -> Result<(), Fault> {
        let new = self.prepare_zone(cx, m.zone.clone(), force).await?;
        self.check_extent(cx, None, patch::extent(&m.changes)).await?;
        let mut patch = self.prepare_patch(cx, new.id, &m.changes).await?;
        patch.prepared.creates_zone = true;
        let attempt = || {
            self.once::<CreatePowerdnsZone, _, _>(cx, |tx| {
                Box::pin(self.create_filled(tx, cx, &new, m, &patch))
            })
        };
        let created = self.run_prepared(cx, &patch.prepared, attempt).await?;
        self.announce_zone(cx, &created).await;
        Ok(())
    }
}

impl Handle<SetEchoedFields> for CentralService {
    async fn handle(&self, cx: &Cx, m: SetEchoedFields) -> Result<(), Fault> {
        self.once::<SetEchoedFields, _, _>(cx, |tx| {
            Box::pin(async {
                let zone = lock_writable(tx, cx, m.zone_id).await?;
                self.allow_zone(cx, Rule::UpdateZone, &zone)?;
                let old = zones::powerdns::get_all(tx, &[zone.id]).await?.remove(&zone.id);
                zones::powerdns::put(tx, zone.id, m.changes.clone().applied_to(old.unwrap_or_default()))
                    .await?;
                Ok::<_, CentralError>(())
            })
        })
        .await
    }
}

impl CentralService {
    async fn prepare_patch<'a>(
        &self,
        cx: &Cx,
        zone: ZoneId,
        changes: &'a [RrsetChange],
    ) -> Result<Patch<'a>, Fault> {
        if changes.len() > self.config.changeset_limit() {
            return Err(refusals::changeset_size(self.config.changeset_limit()));
        }
        let bytes = changes.iter().flat_map(RrsetChange::contents).map(String::len).sum();
        let mut prepared = self.prepare_write(cx, zone, changes.len(), bytes).await?;
        let mut parsed = Vec::with_capacity(changes.len());
        for change in changes {
            parsed.push(change.parse().map_err(|error| refused(vec![(change.at, error)]))?);
            prepared.match_rules(cx, &change.name, change.kind).await?;
            prepared.pause(cx).await?;
        }
        Ok(Patch { prepared, changes: parsed })
    }

    /// Returns whether the zone must be published.
    async fn patch_in(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        zone_id: ZoneId,
        patch: &Patch<'_>,
        lag: &Lag,
    ) -> Result<bool, CentralError> {
        let Patch { prepared, changes } = patch;
        let zone = lock_writable(tx, cx, zone_id).await?;
        self.allow_zone(cx, Rule::CreateChangeset, &zone)?;
        // The change set checks only the changes that have an effect.
        for Parsed { change, .. } in changes {
            check_write(&prepared.access, &change.name, change.kind)?;
        }
        let names: Vec<_> = changes.iter().map(|parsed| &parsed.change.name).collect();
        let (existing, has_dname) =
            recordsets::load_context_and_dname(tx, &zone, names.into_iter(), &[], self.config.quota_rules())
                .await?;
        let editor = Editor::of(&cx.caller, &zone);
        let Plan { items, soa } = patch::plan(&zone, &editor, changes, |name, kind| {
            existing.rows.get(&RecordsetKey::of(name, kind))
        })
        .map_err(refused)?;
        let items = without_ds_of_children(tx, &zone, items).await?;
        let changeset = ApplyChangeset { zone_id, if_serial: None, dry_run: false, items };
        let mut writer = ZoneWriter::new(zone).with_dname(has_dname);
        let effects = self.write_submitted(tx, cx, prepared, &changeset, Some(existing), &mut writer).await?;
        let saved = writer.save(tx, self.clock.now()).await?;
        let Some(SoaChanges { email, timers }) = soa else {
            lag.note(saved.progress);
            return Ok(!effects.is_empty());
        };
        self.set_timers(tx, cx, &UpdateZoneSoa { zone_id, changes: timers }).await?;
        if email.is_some() {
            let changes = ZoneChanges { email, ..ZoneChanges::default() };
            self.update_zone_in(tx, cx, &UpdateZone { id: zone_id, changes }).await?;
        }
        Ok(true)
    }

    async fn create_filled(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        new: &NewZone,
        m: &CreatePowerdnsZone,
        patch: &Patch<'_>,
    ) -> Result<Created, CentralError> {
        let name = &m.zone.name;
        zones::hold_for_create(tx, Some(&new.project), name).await?;
        // A second zone of the name, in another pool, would take the first one's place in this API.
        let others = same_name_zones(tx, cx, name).await?;
        if others.iter().any(|zone| !zone.progress.is_deleting()) {
            return Err(refusals::duplicate_zone().into());
        }
        if !others.is_empty() {
            let message =
                format!("The zone {name} is still being removed from the name servers; try again later");
            return Err(Fault::conflict(DELETION_PENDING, message).into());
        }
        let created = creation::create(tx, new).await?;
        let id = created.zone.id;
        self.after_create(tx, cx, &created.zone, new.now).await?;
        zones::powerdns::put(tx, id, m.echoed.clone()).await?;
        if !m.changes.is_empty() {
            self.patch_in(tx, cx, id, patch, &Lag::default()).await?;
            if new.parent != Answer::Forced {
                parent_check::expect_valid_children(tx, &created.zone, HOW_TO_FORCE).await?;
            }
        }
        if m.sign {
            let request = Request::Configure { enabled: true, choices: Choices::default() };
            self.change_signing(tx, cx, id, &request, Terms::NONE).await?;
        }
        Ok(created)
    }
}

/// Locks a zone. One that is being deleted no longer exists in this API.
async fn lock_writable(tx: &mut dyn Tx, cx: &Cx, id: ZoneId) -> Result<Zone, CentralError> {
    let zone = lock_visible(tx, cx, id).await?;
    if zone.progress.is_deleting() {
        return Err(refusals::zone_not_found().into());
    }
    writable(&zone)?;
    Ok(zone)
}

/// Reports errors under the same paths as those of a change set's items.
fn refused(errors: Vec<(u32, PatchError)>) -> Fault {
    let violation = |(at, error): (u32, PatchError)| Violation {
        path: vec![PathElement::Name("changes".to_owned()), PathElement::Index(at)],
        message: error.to_string(),
        validator: "bad_request".to_owned(),
        validator_value: ValidatorValue::Text("400".to_owned()),
    };
    Fault::violations(errors.into_iter().map(violation).collect())
}
