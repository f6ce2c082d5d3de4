//! Handlers for the DNSSEC messages that a zone's owner sends.

use ordain_domain::auth::policy::Rule;
use ordain_domain::dns::name::Name;
use ordain_domain::dnssec::given_keys::Known;
use ordain_domain::dnssec::lifecycle::{Event, Lifecycle, Moment, Wait};
use ordain_domain::dnssec::move_in::Choices;
use ordain_domain::dnssec::schedule::MAX_CACHE_SECONDS;
use ordain_domain::ids::ZoneId;
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::parent::key_check::{self, Answer};
use ordain_domain::zone::{Zone, ZoneKind};
use ordain_store::Tx;
use ordain_store::repo::dnssec::{self, State};
use ordain_store::repo::{key_holds, pools};

use super::parent::{current_answer, may_remove_key};
use super::{begin_version, check_pool, conflict, expect_delegated_children, moment};
use crate::actors::central::api::dnssec::FindDnssecEvents;
use crate::actors::central::api::parent::{ChangeSigningAtStep, ForceKeyLoss, NamedStep};
use crate::actors::central::api::signing::{ChangeSigning, ConfirmKeyLoss, GetSigning, Request, Signing};
use crate::actors::central::dnssec::parent_check::expect_no;
use crate::actors::central::error::CentralError;
use crate::actors::central::repair::newer_copies;
use crate::actors::central::writer::author;
use crate::actors::central::zone_access::{lock_visible, writable};
use crate::actors::central::{CentralService, delegations, refusals};
use crate::transport::{Cx, Fault, Handle, Open};

impl Handle<GetSigning> for CentralService {
    async fn handle(&self, cx: &Cx, GetSigning(id): GetSigning) -> Result<Signing, Fault> {
        let zone = &self.visible_zone(cx, id).await?;
        self.allow_zone(cx, Rule::GetZoneDnssec, zone)?;
        Ok(self.store.read(|tx| Box::pin(self.signing(tx, zone))).await?)
    }
}

impl Handle<FindDnssecEvents> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindDnssecEvents) -> Result<Vec<(Generation, String)>, Fault> {
        let zone = self.visible_zone(cx, m.zone_id).await?;
        self.allow_zone(cx, Rule::FindZoneChanges, &zone)?;
        let found =
            self.store.read(|tx| Box::pin(dnssec::events(tx, zone.id, m.generations.0..=m.generations.1)));
        Ok(found.await?)
    }
}

impl Handle<ChangeSigning> for CentralService {
    async fn handle(
        &self,
        cx: &Cx,
        ChangeSigning { zone_id, request }: ChangeSigning,
    ) -> Result<Signing, Fault> {
        let change = ChangeSigningAtStep { zone_id, request, step: NamedStep::default(), force: false };
        Ok(self.handle(cx, change).await?.into_inner())
    }
}

impl Handle<ChangeSigningAtStep> for CentralService {
    async fn handle(&self, cx: &Cx, m: ChangeSigningAtStep) -> Result<Open<Signing>, Fault> {
        let needs_answer =
            |keys: Option<&Lifecycle>| keys.is_some_and(|keys| may_remove_key(&m.request, keys));
        let answer = self.ask_before_change(cx, m.zone_id, m.force, needs_answer).await?;
        let terms = Terms { step: m.step, answer: &answer };
        let changed = self.once::<ChangeSigning, _, _>(cx, |tx| {
            Box::pin(self.change_signing(tx, cx, m.zone_id, &m.request, terms))
        });
        let signing = changed.await?;
        self.nudge(cx, m.zone_id).await;
        Ok(Open(signing))
    }
}

impl Handle<ConfirmKeyLoss> for CentralService {
    async fn handle(&self, cx: &Cx, m: ConfirmKeyLoss) -> Result<Open<Signing>, Fault> {
        self.give_up_keys(cx, m.zone_id, false).await
    }
}

impl Handle<ForceKeyLoss> for CentralService {
    async fn handle(&self, cx: &Cx, m: ForceKeyLoss) -> Result<Open<Signing>, Fault> {
        self.give_up_keys(cx, m.zone_id, true).await
    }
}

/// What a change must agree with.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Terms<'a> {
    step: NamedStep,
    answer: &'a Answer,
}

impl Terms<'_> {
    /// For a zone that has no keys yet.
    pub(crate) const NONE: Terms<'static> =
        Terms { step: NamedStep { adds_ds: None, key_tag: None }, answer: &Answer::NotAsked };
}

impl CentralService {
    async fn give_up_keys(&self, cx: &Cx, id: ZoneId, force: bool) -> Result<Open<Signing>, Fault> {
        let answer = &self.ask_before_change(cx, id, force, |_| true).await?;
        let confirmed =
            self.once::<ConfirmKeyLoss, _, _>(cx, |tx| Box::pin(self.confirm_key_loss(tx, cx, id, answer)));
        let signing = confirmed.await?;
        self.nudge(cx, id).await;
        Ok(Open(signing))
    }

    pub(crate) async fn change_signing(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        id: ZoneId,
        request: &Request,
        terms: Terms<'_>,
    ) -> Result<Signing, CentralError> {
        let mut zone = lock_visible(tx, cx, id).await?;
        self.allow_zone(cx, Rule::UpdateZoneDnssec, &zone)?;
        if matches!(request, Request::Configure { choices, .. } if !choices.keys.is_empty()) {
            self.allow_zone(cx, Rule::ImportZoneDnssecKeys, &zone)?;
        }
        if zone.kind != ZoneKind::Primary {
            return Err(refusals::bad_request("Only PRIMARY zones can be signed").into());
        }
        writable(&zone)?;
        self.change_dnssec(tx, cx, &mut zone, request, terms).await?;
        Ok(self.signing(tx, &zone).await?)
    }

    async fn confirm_key_loss(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        id: ZoneId,
        answer: &Answer,
    ) -> Result<Signing, CentralError> {
        let mut zone = lock_visible(tx, cx, id).await?;
        self.allow_zone(cx, Rule::UpdateZoneDnssec, &zone)?;
        writable(&zone)?;
        let hold = key_holds::in_force(tx, id).await?;
        let hold = hold.ok_or_else(|| conflict("The zone is not held back for lost keys"))?;
        let (state, answer) = (dnssec::get(tx, id).await?, current_answer(tx, &zone, answer).await?);
        expect_no(key_check::key_loss(&zone.name, state.as_ref().map(|state| &state.lifecycle), &answer))?;
        let (event, now) = (Some("the owner gave up the keys that the name servers have"), self.clock.now());
        begin_version(tx, &mut zone, event, &author(cx), now).await?;
        newer_copies::confirm(tx, &mut zone, &hold, now).await?;
        Ok(self.signing(tx, &zone).await?)
    }

    async fn change_dnssec(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        zone: &mut Zone,
        request: &Request,
        terms: Terms<'_>,
    ) -> Result<(), CentralError> {
        let at = moment(zone, self.dnssec.policy(), self.clock.now());
        let hold = key_holds::in_force(tx, zone.id).await?;
        let imports =
            matches!(request, Request::Configure { enabled: true, choices } if !choices.keys.is_empty());
        let stored = dnssec::get(tx, zone.id).await?;
        let had_keys = stored.as_ref().is_some_and(|state| !state.lifecycle.keys.is_empty());
        // The missing key may be that of another signer.
        let sets_extra = had_keys
            && matches!(request, Request::Configure { enabled: true, choices } if choices.extra.is_some());
        if let Some(hold) = hold.as_ref().filter(|_| !imports && !sets_extra) {
            // New keys would not help, and a confirmation probably means a step that the restore has lost.
            return Err(conflict(format!("The zone is not published: {}", hold.describe())).into());
        }
        // The keys that a restore has lost replace those of the backup.
        let replaces_keys = hold.is_some() && imports;
        let (state, event) = match (stored, request) {
            (Some(mut state), _) if had_keys && !replaces_keys => {
                let answer = &current_answer(tx, zone, terms.answer).await?;
                let event = apply(&mut state, request, Terms { answer, ..terms }, &zone.name, &at)?;
                (state, event)
            }
            (old, Request::Configure { enabled: true, choices }) => {
                pools::get(tx, zone.pool_id).await?.iter().try_for_each(check_pool)?;
                (start(old, choices, &zone.name, &at)?, Some("switched on"))
            }
            (_, Request::Configure { .. }) => return Ok(()),
            _ => return Err(conflict("The zone is not signed").into()),
        };
        // The producer decides when the next step is due.
        dnssec::put(tx, zone.id, &state, Some(at.now)).await?;
        begin_version(tx, zone, event, &author(cx), at.now).await?;
        let has_keys = !state.lifecycle.keys.is_empty();
        if has_keys != had_keys {
            delegations::update_all(tx, zone, has_keys, at.now).await?;
        }
        if has_keys && !had_keys {
            expect_delegated_children(tx, zone.id).await?;
        }
        Ok(())
    }
}

/// Gives keys to a zone. It has an `old` state until the removal of its previous keys is published.
fn start(old: Option<State>, choices: &Choices, apex: &Name, at: &Moment) -> Result<State, CentralError> {
    let options = old.as_ref().map(|old| old.lifecycle.options).unwrap_or_default();
    let start = choices
        .start(options, Known::without_file(Some(apex), at.now))
        .map_err(|reason| refusals::bad_request(&reason))?;
    let mut state = State::new(Lifecycle::start(start, at)?);
    if let Some(old) = old {
        state.lifecycle.revision += old.lifecycle.revision;
        state.signed = old.signed;
    }
    Ok(state)
}

/// Applies a request to a zone that has keys.
fn apply(
    state: &mut State,
    request: &Request,
    terms: Terms<'_>,
    apex: &Name,
    at: &Moment,
) -> Result<Event, CentralError> {
    let fault = state.fault(apex).filter(|_| state.lifecycle.enabled).cloned();
    let (is_held_up, is_forced) = (state.objection().is_some(), *terms.answer == Answer::Forced);
    let lifecycle = &mut state.lifecycle;
    if let Answer::Found(parent) = terms.answer {
        // One answer only lengthens the assumed TTL, because it says nothing of the DS records that went before.
        let is_longer = |ttl: &u32| u64::from(*ttl) > at.policy.parent_ds_ttl.as_secs();
        lifecycle.saw_ds_ttl(parent.ds_ttl.map(|ttl| ttl.min(MAX_CACHE_SECONDS)).filter(is_longer));
    }
    match (request, fault) {
        (Request::Configure { enabled, choices }, _) => {
            let (options, extra) =
                choices.change(lifecycle, apex, at.now).map_err(|reason| refusals::bad_request(&reason))?;
            let before = lifecycle.clone();
            // First, so that caches drop the extra keys before a rollover starts.
            let changed_extra = lifecycle.set_extra(extra, at);
            let event = lifecycle.configure(*enabled, options, at)?.or(changed_extra);
            expect_no(key_check::immediate_removal(apex, (&before, lifecycle), terms.answer))?;
            Ok(event)
        }
        (_, Some(fault)) => Err(conflict(fault.describe()).into()),
        (Request::RollOver(wanted), None) => {
            if let Some(reason) = lifecycle.pause() {
                return Err(conflict(reason).into());
            } else if !lifecycle.is_stable() || !lifecycle.keys_match_options() {
                return Err(conflict("The zone's keys are already changing; see next_step").into());
            }
            let mut roles = lifecycle.keys.iter().map(|(key, _)| key.role);
            let role = roles.find(|role| wanted.map_or(role.signs_keys(), |wanted| wanted == *role));
            Ok(lifecycle.roll(role.ok_or_else(|| conflict("The zone has no key with this role"))?, at)?)
        }
        (Request::Confirm, None) if lifecycle.wait == Wait::Parent || (is_held_up && is_forced) => {
            expect_step(lifecycle, terms.step)?;
            expect_no(key_check::confirmation(apex, lifecycle, terms.answer))?;
            match lifecycle.wait {
                Wait::Parent => lifecycle.parent_agrees(None, at),
                // The time for caches has already passed.
                wait => lifecycle.begin(wait, at.now),
            }
            state.forced_wait = is_forced.then_some(lifecycle.revision);
            Ok(Some("the owner confirmed the parent's DS records"))
        }
        (Request::Confirm, None) => {
            Err(conflict("The zone is not waiting for its parent; see next_step").into())
        }
    }
}

/// Refuses a confirmation that was meant for another step than the one that the zone waits for.
fn expect_step(waiting: &Lifecycle, NamedStep { adds_ds, key_tag }: NamedStep) -> Result<(), Fault> {
    let is_offered = |tag| waiting.offered().any(|key| key.tag() == tag);
    if adds_ds.is_none_or(|adds| adds == waiting.enabled) && key_tag.is_none_or(is_offered) {
        return Ok(());
    }
    Err(conflict(format!("The confirmation is for another step. The next one is: {}", waiting.next_action())))
}
