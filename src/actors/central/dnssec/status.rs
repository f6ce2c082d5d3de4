//! The DNSSEC state of a zone, as its owner sees it.

use std::collections::HashMap;

use ordain_domain::auth::policy::Rule;
use ordain_domain::dns::name::Name;
use ordain_domain::dnssec::Options;
use ordain_domain::dnssec::key::Key;
use ordain_domain::dnssec::lifecycle::{Cohort, Phase, Wait};
use ordain_domain::dnssec::served::Obstacle;
use ordain_domain::ids::ZoneId;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::Zone;
use ordain_store::repo::dnssec::{self, Signed, State, sources};
use ordain_store::repo::{key_holds, zones};
use ordain_store::{StoreError, Tx};

use super::warnings;
use crate::actors::central::CentralService;
use crate::actors::central::api::details::{FindSigningStates, SigningState};
use crate::actors::central::api::dnssec::{Awaited, DnssecStatus, KeyStatus};
use crate::actors::central::api::signing::Signing;
use crate::actors::central::error::CentralError;
use crate::actors::central::policy::authorize::scope;
use crate::transport::{Cx, Fault, Handle};

/// Zones per statement.
const BATCH_SIZE: usize = 500;

impl Handle<FindSigningStates> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindSigningStates) -> Result<Vec<(ZoneId, SigningState)>, Fault> {
        Ok(self.store.read(|tx| Box::pin(self.signing_states(tx, cx, &m.zones))).await?)
    }
}

impl CentralService {
    async fn signing_states(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        ids: &[ZoneId],
    ) -> Result<Vec<(ZoneId, SigningState)>, CentralError> {
        let (scope, now, mut found) = (scope(cx), self.clock.now(), Vec::new());
        for ids in ids.chunks(BATCH_SIZE) {
            let states: HashMap<ZoneId, State> = dnssec::get_all(tx, ids).await?.into_iter().collect();
            for zone in zones::get_all(tx, ids).await? {
                let Some(zone) = zones::seen_by(tx, Some(zone), &scope).await? else { continue };
                if !(cx.caller.rules_allow_reading(zone.id)
                    && self.is_allowed_zone(cx, Rule::GetZoneDnssec, &zone)?)
                {
                    continue;
                }
                let state = states.get(&zone.id).map(|state| SigningState {
                    enabled: state.lifecycle.enabled,
                    is_signed: state.signed.is_some(),
                    is_introducing: state.lifecycle.phase == Phase::Introduce,
                    has_error: error(state, &zone.name, now).is_some(),
                });
                found.push((zone.id, state.unwrap_or_default()));
            }
        }
        Ok(found)
    }

    pub(super) async fn signing(&self, tx: &mut dyn Tx, zone: &Zone) -> Result<Signing, StoreError> {
        let warnings = warnings::of_zone(tx, zone).await?;
        let held = key_holds::in_force(tx, zone.id)
            .await?
            .map(|hold| format!("The zone is not published: {}", hold.describe()));
        let Some(state) = dnssec::get(tx, zone.id).await? else {
            let status = DnssecStatus { error: held, ..DnssecStatus::default() };
            return Ok(Signing { status, warnings, ..Signing::default() });
        };
        let State { lifecycle, signed, .. } = &state;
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
        let fault = state.fault(&zone.name);
        // A DS record that the parent does not have yet would turn the fault into failed validation.
        let is_withheld = fault.is_some() && lifecycle.wait == Wait::Parent;
        let offered = lifecycle.offered().filter(|_| !is_withheld);
        let Options { denial, algorithm, scheme } = lifecycle.options;
        let status = DnssecStatus {
            enabled: lifecycle.enabled,
            is_signed: signed.is_some(),
            is_introducing: lifecycle.phase == Phase::Introduce,
            denial,
            algorithm,
            scheme,
            keys: lifecycle.keys.iter().map(key).collect(),
            ds: offered.map(|key| format!("{} IN DS {}", zone.name, key.ds_text(&zone.name))).collect(),
            next_step: self.next_step(&state),
            expires_at: signed.as_ref().map(|signed| signed.expires_at),
            error: held.or_else(|| error(&state, &zone.name, self.clock.now())),
            undelegated: sources::undelegated(tx, zone.id).await?,
        };
        let pause = lifecycle.why_no_rollover(&self.dnssec.policy()).filter(|_| lifecycle.enabled);
        Ok(Signing {
            status,
            warnings,
            extra: lifecycle.extra.iter().map(ToString::to_string).collect(),
            may_have_ds: lifecycle.may_have_ds(),
            pause: pause.map(str::to_owned),
        })
    }

    fn next_step(&self, state: &State) -> Option<(String, Awaited)> {
        let State { lifecycle, obstacle, .. } = state;
        let action = lifecycle.next_action();
        let text =
            state.objection().map_or_else(|| action.to_owned(), |reason| format!("{action}. {reason}"));
        let step = |awaited| Some((text, awaited));
        match (lifecycle.wait, obstacle) {
            (Wait::Parent, _) if !lifecycle.enabled => step(Awaited::Parent),
            (Wait::Servers { .. } | Wait::Time(_), Some(obstacle)) => {
                Some((format!("{action}. {}", obstacle.describe()), Awaited::Nameservers))
            }
            (_, Some(obstacle)) => Some((obstacle.describe(), Awaited::Nameservers)),
            (Wait::Servers { .. }, None) => step(Awaited::Nameservers),
            (Wait::Parent, None) => step(Awaited::Parent),
            (Wait::Time(at), None) => step(Awaited::Time(at)),
            (Wait::Nothing, None) => lifecycle.next_rollover(&self.dnssec.policy()).map(|(role, at)| {
                (format!("The {} is rolled over", role.as_str().to_ascii_uppercase()), Awaited::Time(at))
            }),
        }
    }
}

/// Why signing fails, or why validators reject a name server's answers.
fn error(state: &State, apex: &Name, now: Timestamp) -> Option<String> {
    let untimely = state.signed.as_ref().and_then(|signed| untimely(signed, now));
    state.error.clone().or(untimely.map(str::to_owned)).or_else(|| state.fault(apex).map(Obstacle::describe))
}

fn untimely(signed: &Signed, now: Timestamp) -> Option<&'static str> {
    if signed.is_premature(now) {
        Some("Signatures were made under a clock that was ahead; the zone is being signed again")
    } else {
        (signed.expires_at <= now).then_some("Signatures have expired; the zone is being signed again")
    }
}
