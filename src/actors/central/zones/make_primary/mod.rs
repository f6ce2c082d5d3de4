//! Makes a secondary zone primary, in place.
//!
//! The records and keys are checked in a snapshot. One transaction then changes the zone's type, and writes the rest as
//! ordinary changes: it deletes the master's signatures, puts the pool's NS records at the apex, and stores the keys.
//!
//! Invariants:
//! - Those changes are unpublished, so name servers keep the master's last version, with its signatures, until the
//!   first primary version replaces it. If the zone has keys, only the signer publishes that version.
//! - A refusal changes nothing, except that the zone may have been refreshed.
//! - A refresh that is in progress stores nothing afterwards, because it locks the zone and checks its type.

mod contents;

use std::time::Duration;

use ordain_domain::auth::policy::Rule;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::zonefile::import::Rules;
use ordain_domain::dnssec::start::Start;
use ordain_domain::ids::ZoneId;
use ordain_domain::pool::Pool;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::parent::key_check::{Answer, Arrival, HOW_TO_FORCE, Origin};
use ordain_domain::zone::problem::Source;
use ordain_domain::zone::publication::has_unfinished_transfer;
use ordain_domain::zone::recordset::Recordset;
use ordain_domain::zone::{SoaTimers, Zone, ZoneKind};
use ordain_store::Tx;
use ordain_store::repo::admin::quotas;
use ordain_store::repo::zones::{lowered_ttls, make_primary};
use ordain_store::repo::{pools, recordsets, refreshes, zone_problems, zones};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};

use self::contents::Contents;
use crate::actors::central::api::make_primary::{MadePrimary, MakeZonePrimary};
use crate::actors::central::dnssec::parent_check;
use crate::actors::central::error::CentralError;
use crate::actors::central::notifications::Event;
use crate::actors::central::writer::{ZoneWriter, author, ns_addresses, record_author};
use crate::actors::central::zone_access::{lock_visible, writable};
use crate::actors::central::{CentralService, delegations, dnssec, refusals};
use crate::transport::{Cx, Fault, Handle, Open};

const REFRESH_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// What was decided without a lock.
struct Plan {
    /// The zone as it was read.
    zone: Zone,
    contents: Contents,
    rewritten: Vec<Recordset>,
    timers: SoaTimers,
    /// The keys that the request gives or asks for.
    start: Option<Start>,
    parents_answer: Answer,
    warnings: Vec<String>,
}

impl Handle<MakeZonePrimary> for CentralService {
    async fn handle(&self, cx: &Cx, m: MakeZonePrimary) -> Result<Open<MadePrimary>, Fault> {
        let plan = &self.plan_primary(cx, &m).await;
        let made = self.once::<MakeZonePrimary, _, _>(cx, |tx| {
            // The plan's error is returned from here, so that a repeated request gets its stored reply instead.
            Box::pin(async move { self.make_primary(tx, cx, plan.as_ref().map_err(Fault::clone)?).await })
        });
        let made = made.await?;
        self.nudge(cx, m.zone_id).await;
        Ok(Open(made))
    }
}

impl CentralService {
    /// The caller must be allowed to create such a zone, because a policy may allow only secondary ones.
    fn allow_primary(&self, cx: &Cx, zone: &Zone, m: &MakeZonePrimary) -> Result<(), Fault> {
        self.allow_zone(cx, Rule::UpdateZone, zone)?;
        let primary = &Zone { kind: ZoneKind::Primary, ..zone.clone() };
        self.allow_zone(cx, Rule::CreateZone, primary)?;
        if m.signing.is_some() || m.force {
            self.allow_zone(cx, Rule::UpdateZoneDnssec, primary)?;
        }
        if m.signing.as_ref().is_some_and(|choices| !choices.keys.is_empty()) {
            self.allow_zone(cx, Rule::ImportZoneDnssecKeys, primary)?;
        }
        Ok(())
    }

    async fn plan_primary(&self, cx: &Cx, m: &MakeZonePrimary) -> Result<Plan, Fault> {
        let seen = self.visible_zone(cx, m.zone_id).await?;
        self.allow_primary(cx, &seen, m)?;
        expect_transferred(&seen)?;
        let may_use_low_ttl = self.may(cx, Rule::UseLowTtl)?;
        let is_current = m.force || self.catch_up(cx, seen.id).await?;
        // The lookup can take seconds, in which a transfer would outdate the snapshot.
        let parents_answer = self.ask_parent(cx, &seen.name, m.force).await?;
        let snapshot = self.store.read(|tx| Box::pin(self.read_secondary(tx, seen.id, may_use_low_ttl)));
        let (zone, contents, rules) = snapshot.await?;
        if zone.project_id != seen.project_id {
            return Err(zone_changed());
        }
        let started =
            m.signing.as_ref().map(|choices| contents.keys.start(choices, &zone.name, self.clock.now()));
        let (start, notes) = started.transpose().map_err(|reason| refusals::bad_request(&reason))?.unzip();
        let missing = start.as_ref().and_then(|start| contents.keys.missing_key(start));
        if let Some(reason) = missing.filter(|_| !m.force) {
            return Err(dnssec::conflict(format!(
                "The zone could fail validation: {reason}. {HOW_TO_FORCE}"
            )));
        }
        let (mut timers, mut warnings) = (zone.timers, notes.unwrap_or_default());
        if !is_current {
            warnings.push(String::from("no master confirmed that this copy has its newest version"));
        }
        if start.is_none() && contents.keys.has_signatures() {
            warnings.push(String::from("the master's signatures and keys were removed"));
        }
        if self.zones.limit_imported_soa {
            warnings.extend(self.timer_limits(may_use_low_ttl).clamp(&mut timers));
        }
        let rules = Rules { is_signed: start.is_some(), ..rules };
        let checked = spawn_blocking(move || {
            warnings.extend(contents.check(&zone, &rules)?);
            let rewritten = contents.in_presentation_format();
            Ok(Plan { zone, contents, rewritten, timers, start, parents_answer, warnings })
        });
        checked.await.map_err(|error| Fault::internal("unknown", error.to_string()))?
    }

    /// Has the zone refreshed, because a lost NOTIFY leaves it behind. Returns false if its masters fail, which is a
    /// usual reason to make it primary.
    async fn catch_up(&self, cx: &Cx, id: ZoneId) -> Result<bool, CentralError> {
        let schedule = async || self.store.read(|tx| Box::pin(refreshes::get(tx, id))).await;
        let Some(before) = schedule().await?.filter(|refresh| refresh.attempts == 0) else {
            return Ok(false);
        };
        let deadline = Instant::now() + cx.remaining() / 3;
        // The refresh must end at a later time than the last one did, also on a coarse clock.
        sleep(REFRESH_POLL_INTERVAL).await;
        self.store.transact(|tx| Box::pin(refreshes::ask(tx, id, false, self.clock.now()))).await?;
        self.nudge_refresh(cx, id).await;
        while Instant::now() < deadline {
            sleep(REFRESH_POLL_INTERVAL).await;
            match schedule().await? {
                Some(now) if now.attempts == 0 && now.checked_at == before.checked_at => {}
                now => return Ok(now.is_some_and(|now| now.attempts == 0)),
            }
        }
        Err(zone_changed().into())
    }

    /// Returns the zone with its records, and the rules for those.
    async fn read_secondary(
        &self,
        tx: &mut dyn Tx,
        id: ZoneId,
        may_use_low_ttl: bool,
    ) -> Result<(Zone, Contents, Rules), CentralError> {
        let zone = zones::get_any(tx, id).await?.ok_or_else(refusals::zone_not_found)?;
        let soa = recordsets::by_name_type(tx, id, &zone.name, RecordType::Soa).await?;
        if has_unfinished_transfer(&zone, soa.as_ref()) {
            return Err(zone_changed().into());
        }
        let project = zone.project_id.as_ref().ok_or_else(refusals::missing_project)?;
        let quotas = quotas::effective(tx, project, self.config.quota_rules()).await?;
        let contents = Contents::read(tx, &zone, &quotas).await?;
        let pool = pools::get(tx, zone.pool_id).await?.ok_or_else(refusals::pool_of_zone_deleted)?;
        let rules = Rules {
            supported: self.config.supported_record_type.clone(),
            quotas,
            min_ttl: if may_use_low_ttl { 0 } else { self.config.min_ttl },
            max_name_len: self.config.max_recordset_name_len,
            servers: ns_addresses::ns_names(&pool),
            ..Rules::default()
        };
        Ok((zone, contents, rules))
    }

    async fn make_primary(&self, tx: &mut dyn Tx, cx: &Cx, plan: &Plan) -> Result<MadePrimary, CentralError> {
        let (before, now) = (lock_visible(tx, cx, plan.zone.id).await?, self.clock.now());
        expect_transferred(&before)?;
        if before.progress.generation != plan.zone.progress.generation
            || before.project_id != plan.zone.project_id
        {
            return Err(zone_changed().into());
        }
        let pool = pools::get(tx, before.pool_id).await?.ok_or_else(refusals::pool_of_zone_deleted)?;
        if pool.ns_records.is_empty() {
            return Err(refusals::no_servers().into());
        }
        let removed = plan.contents.signing_data;
        let zone = Zone {
            kind: ZoneKind::Primary,
            masters: Vec::new(),
            transferred_at: None,
            timers: plan.timers,
            progress: before.progress.changed(),
            recordset_count: before.recordset_count.saturating_sub(removed.recordsets),
            record_count: before.record_count.saturating_sub(removed.records),
            ..before.clone()
        };
        let start = plan.start.clone().or_else(|| dnssec::pool_default(&zone, &pool));
        if start.is_some() {
            dnssec::check_pool(&pool)?;
        }
        let has_signatures = plan.contents.keys.has_signatures();
        let origin = Origin::Secondary { has_signatures };
        let arrival = Arrival { zone: &zone.name, pool: &pool, start: start.as_ref(), origin, now };
        parent_check::admit(tx, &arrival, &plan.parents_answer, zone.parent_id, None).await?;

        let zone = write(tx, cx, zone, plan, &pool, now).await?;
        match start {
            Some(start) => {
                dnssec::start_new_zone(tx, &zone, start, "switched on when the zone became primary", now)
                    .await?;
                // Under the master's signatures, such a child has failed validation before.
                if !has_signatures {
                    dnssec::expect_delegated_children(tx, zone.id).await?;
                }
            }
            None => delegations::update_within(tx, zone.id, now).await?,
        }
        // The delegations may have changed the zone again.
        let zone = zones::get_any(tx, zone.id).await?.ok_or_else(refusals::zone_not_found)?;
        self.emit(tx, cx, Event::ZoneUpdated(&before, &zone), now).await?;
        let mut warnings = ns_addresses::warnings(tx, &zone).await?;
        warnings.extend_from_slice(&plan.warnings);
        Ok(MadePrimary { zone, warnings })
    }
}

/// Saves `zone`, whose new generation removes the master's signatures, and gives it the pool's NS records.
async fn write(
    tx: &mut dyn Tx,
    cx: &Cx,
    mut zone: Zone,
    plan: &Plan,
    pool: &Pool,
    now: Timestamp,
) -> Result<Zone, CentralError> {
    make_primary::change_kind(tx, zone.id).await?;
    make_primary::adopt_history(tx, zone.id).await?;
    zone_problems::remove(tx, zone.id, Source::Masters).await?;
    zones::update(tx, &mut zone, now).await?;
    record_author(tx, &zone, now, &author(cx)).await?;
    make_primary::delete_signing_data(tx, &zone, now).await?;
    lowered_ttls::remember(tx, &zone, plan.contents.signing_ttl).await?;
    recordsets::update_transferred(tx, &plan.rewritten, now).await?;
    let mut writer = ZoneWriter::new(zone);
    writer.change(now).put_pool_ns(tx, pool).await?;
    Ok(writer.save(tx, now).await?)
}

/// Refuses all but a secondary zone that has records. One that has expired still has them.
fn expect_transferred(zone: &Zone) -> Result<(), Fault> {
    writable(zone)?;
    if zone.kind != ZoneKind::Secondary {
        Err(refusals::bad_request("The zone is PRIMARY already"))
    } else if zone.transferred_at.is_none() {
        Err(Fault::conflict("zone_not_transferred", "The zone was never transferred, so it would be empty"))
    } else {
        Ok(())
    }
}

fn zone_changed() -> Fault {
    Fault::conflict("zone_changed", "A transfer or another change of the zone is in progress; try again")
}
