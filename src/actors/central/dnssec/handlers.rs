//! Handlers for the DNSSEC messages that a zone's owner sends.

use super::{begin_version, delegations, moment};
use crate::actors::central::api::dnssec::{
    Awaited, ChangeDnssec, Command, DnssecStatus, FindDnssecEvents, GetDnssec, KeyStatus,
};
use crate::actors::central::error::CentralError;
use crate::actors::central::recordsets::writer::author;
use crate::actors::central::recordsets::writes::writable;
use crate::actors::central::zones::handlers::lock_visible;
use crate::actors::central::{CentralService, refusals};
use crate::domain::auth::policy::rules::Rule;
use crate::domain::dns::name::Name;
use crate::domain::dnssec::canonical::fits_nsec3;
use crate::domain::dnssec::key::Key;
use crate::domain::dnssec::lifecycle::{Cohort, Event, Lifecycle, Moment, Phase, Wait};
use crate::domain::dnssec::{Denial, Options};
use crate::domain::zone::generation::Generation;
use crate::domain::zone::{Zone, ZoneKind};
use crate::store::repo::dnssec::{self, State, sources};
use crate::store::{StoreError, Tx};
use crate::transport::{Cx, Fault, Handle};

impl Handle<GetDnssec> for CentralService {
    async fn handle(&self, cx: &Cx, GetDnssec(id): GetDnssec) -> Result<DnssecStatus, Fault> {
        let zone = &self.visible_zone(cx, id).await?;
        self.allow_zone(cx, Rule::GetZoneDnssec, zone)?;
        Ok(self.store.read(|tx| Box::pin(self.dnssec_status(tx, zone))).await.map_err(CentralError::Store)?)
    }
}

impl Handle<FindDnssecEvents> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindDnssecEvents) -> Result<Vec<(Generation, String)>, Fault> {
        let zone = self.visible_zone(cx, m.zone_id).await?;
        self.allow_zone(cx, Rule::FindZoneChanges, &zone)?;
        let found =
            self.store.read(|tx| Box::pin(dnssec::events(tx, zone.id, m.generations.0..=m.generations.1)));
        Ok(found.await.map_err(CentralError::Store)?)
    }
}

impl Handle<ChangeDnssec> for CentralService {
    async fn handle(&self, cx: &Cx, m: ChangeDnssec) -> Result<DnssecStatus, Fault> {
        let status = self.once::<ChangeDnssec, _, _>(cx, |tx| {
            Box::pin(async {
                let mut zone = lock_visible(tx, cx, m.zone_id).await?;
                self.allow_zone(cx, Rule::UpdateZoneDnssec, &zone)?;
                if zone.kind != ZoneKind::Primary {
                    return Err(refusals::bad_request("Only PRIMARY zones can be signed").into());
                }
                writable(&zone)?;
                self.change_dnssec(tx, cx, &mut zone, m.command).await?;
                Ok(self.dnssec_status(tx, &zone).await?)
            })
        });
        let status = status.await?;
        self.nudge(cx, m.zone_id).await;
        Ok(status)
    }
}

impl CentralService {
    async fn change_dnssec(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        zone: &mut Zone,
        command: Command,
    ) -> Result<(), CentralError> {
        let at = moment(zone, self.dnssec.policy(), self.clock.now());
        let stored = dnssec::get(tx, zone.id).await?;
        let had_keys = stored.as_ref().is_some_and(|state| !state.lifecycle.keys.is_empty());
        let (state, event) = match (stored, command) {
            (Some(mut state), command) => {
                let event = apply(&mut state.lifecycle, command, &zone.name, &at)?;
                (state, event)
            }
            (None, Command::Configure { enabled: true, .. }) => {
                let lifecycle = Lifecycle::start(options(Options::default(), command, &zone.name)?, &at)?;
                (State { lifecycle, signed: None, error: None }, Some("switched on"))
            }
            (None, Command::Configure { .. }) => return Ok(()),
            (None, _) => return Err(conflict("The zone is not signed").into()),
        };
        // The producer decides when the next step is due.
        dnssec::put(tx, zone.id, &state, Some(at.now)).await?;
        begin_version(tx, zone, event, &author(cx), at.now).await?;
        let has_keys = !state.lifecycle.keys.is_empty();
        if has_keys != had_keys {
            delegations::update_all(tx, zone, has_keys, at.now).await?;
        }
        if has_keys
            && !had_keys
            && let Some(child) = sources::undelegated(tx, zone.id).await?.first()
        {
            let problem = format!(
                "Signing would make the child zone {child} fail validation; add an NS recordset for it to this zone first"
            );
            return Err(conflict(problem).into());
        }
        Ok(())
    }

    async fn dnssec_status(&self, tx: &mut dyn Tx, zone: &Zone) -> Result<DnssecStatus, StoreError> {
        let Some(State { lifecycle, signed, error }) = dnssec::get(tx, zone.id).await? else {
            return Ok(DnssecStatus::default());
        };
        let key = |(key, cohort): &(Key, Cohort)| KeyStatus {
            id: key.id,
            role: key.role,
            algorithm: key.algorithm,
            tag: key.tag(),
            state: String::from(match cohort {
                Cohort::Current => "active",
                Cohort::Incoming => "incoming",
                Cohort::Outgoing => "retiring",
            }),
            dnskey: key.dnskey_text(),
            created_at: key.created_at,
        };
        let step = |awaited| Some((lifecycle.next_action().to_owned(), awaited));
        let next_step = match lifecycle.wait {
            Wait::Servers { .. } => step(Awaited::Nameservers),
            Wait::Parent => step(Awaited::Parent),
            Wait::Time(at) => step(Awaited::Time(at)),
            Wait::Nothing => lifecycle.next_rollover(&self.dnssec.policy()).map(|(role, at)| {
                (format!("The {} is rolled over", role.as_str().to_ascii_uppercase()), Awaited::Time(at))
            }),
        };
        let Options { denial, algorithm, scheme } = lifecycle.options;
        Ok(DnssecStatus {
            enabled: lifecycle.enabled,
            is_signed: signed.is_some(),
            is_introducing: lifecycle.phase == Phase::Introduce,
            denial,
            algorithm,
            scheme,
            keys: lifecycle.keys.iter().map(key).collect(),
            ds: lifecycle
                .offered()
                .map(|key| format!("{} IN DS {}", zone.name, key.ds_text(&zone.name)))
                .collect(),
            next_step,
            expires_at: signed.map(|signed| signed.expires_at),
            error,
            undelegated: sources::undelegated(tx, zone.id).await?,
        })
    }
}

fn conflict(message: impl Into<String>) -> Fault {
    Fault::conflict("dnssec_conflict", message.into())
}

/// `old` with the options that the command names.
fn options(old: Options, command: Command, apex: &Name) -> Result<Options, Fault> {
    let Command::Configure { denial, algorithm, scheme, .. } = command else { return Ok(old) };
    if denial == Some(Denial::Nsec3) && !fits_nsec3(apex) {
        return Err(refusals::bad_request("The zone's name leaves no room for NSEC3 hashes; use nsec"));
    }
    Ok(Options {
        denial: denial.unwrap_or(old.denial),
        algorithm: algorithm.unwrap_or(old.algorithm),
        scheme: scheme.unwrap_or(old.scheme),
    })
}

fn apply(
    lifecycle: &mut Lifecycle,
    command: Command,
    apex: &Name,
    at: &Moment,
) -> Result<Event, CentralError> {
    match command {
        Command::Configure { enabled, .. } => {
            Ok(lifecycle.configure(enabled, options(lifecycle.options, command, apex)?, at)?)
        }
        Command::RollOver(_) if !lifecycle.is_stable() => {
            Err(conflict("The zone's keys are already changing; see next_step").into())
        }
        Command::RollOver(wanted) => {
            let mut roles = lifecycle.keys.iter().map(|(key, _)| key.role);
            let role = roles.find(|role| wanted.map_or(role.signs_keys(), |wanted| wanted == *role));
            Ok(lifecycle.roll(role.ok_or_else(|| conflict("The zone has no key with this role"))?, at)?)
        }
        Command::Confirm if lifecycle.wait == Wait::Parent => {
            lifecycle.parent_agrees(None, at);
            Ok(Some("the owner confirmed the parent's DS records"))
        }
        Command::Confirm => Err(conflict("The zone is not waiting for its parent; see next_step").into()),
    }
}
