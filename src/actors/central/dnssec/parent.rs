//! Gets the parent's answer for the changes and steps that remove keys from a signed zone.
//!
//! A hosted parent that is signed and delegates the zone speaks for itself, within the transaction. Any other is asked
//! before the transaction.

use std::collections::HashMap;

use ordain_domain::auth::policy::Rule;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::rdata::RData;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dnssec::lifecycle::{Lifecycle, Wait};
use ordain_domain::ids::ZoneId;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::Zone;
use ordain_domain::zone::parent::Parent;
use ordain_domain::zone::parent::key_check::{self, Answer};
use ordain_store::repo::dnssec::{self, State};
use ordain_store::repo::zones;
use ordain_store::{StoreError, Tx};

use super::steps::hosted_parent;
use crate::actors::central::CentralService;
use crate::actors::central::api::parent::MayTakeOver;
use crate::actors::central::api::signing::{Checked, Request};
use crate::actors::central::error::CentralError;
use crate::actors::central::policy::authorize::expect_worker;
use crate::transport::{Cx, Fault, Handle, Open};

impl Handle<MayTakeOver> for CentralService {
    async fn handle(&self, cx: &Cx, MayTakeOver(id): MayTakeOver) -> Result<Open<Option<String>>, Fault> {
        expect_worker(cx)?;
        let found = self.store.read(|tx| {
            Box::pin(async move {
                let state =
                    dnssec::get(tx, id).await?.filter(|state| key_check::is_exchanging(&state.lifecycle));
                let Some(state) = state else { return Ok(None) };
                Ok::<_, StoreError>(zones::get_any(tx, id).await?.map(|zone| (zone.name, state.lifecycle)))
            })
        });
        let Some((name, keys)) = found.await? else { return Ok(Open(None)) };
        Ok(Open(key_check::takeover(&name, &keys, &self.ask_parent(cx, &name, false).await?)))
    }
}

impl CentralService {
    /// Asks the parent if `needs_answer` holds for the zone's keys, and the caller may change them.
    pub(super) async fn ask_before_change(
        &self,
        cx: &Cx,
        id: ZoneId,
        force: bool,
        needs_answer: impl Fn(Option<&Lifecycle>) -> bool + Send,
    ) -> Result<Answer, Fault> {
        if force {
            return Ok(Answer::Forced);
        } else if !self.parents.lookups.has_resolvers() {
            return Ok(Answer::NotAsked);
        }
        let zone = &self.visible_zone(cx, id).await?;
        self.allow_zone(cx, Rule::UpdateZoneDnssec, zone)?;
        let read = self.store.read(|tx| {
            Box::pin(async move {
                Ok::<_, StoreError>((dnssec::get(tx, id).await?, hosted_parent(tx, zone).await?.is_some()))
            })
        });
        let (state, is_hosted) = read.await?;
        let is_needed = !is_hosted && needs_answer(state.as_ref().map(|state| &state.lifecycle));
        if is_needed || !self.parents.lookups.covers(&zone.name) {
            return self.ask_parent(cx, &zone.name, false).await;
        }
        // The transaction uses this answer only if it finds another state.
        Ok(Answer::Unknown(String::from("the zone changed during the request")))
    }

    /// The names of those of these zones whose due step removes keys, and needs a lookup first.
    pub(super) async fn due_removals(
        &self,
        checked: &[Checked],
    ) -> Result<HashMap<ZoneId, Name>, CentralError> {
        if !self.parents.lookups.has_resolvers() {
            return Ok(HashMap::new());
        }
        let now = self.clock.now();
        let read = self.store.read(|tx| {
            Box::pin(async move {
                let mut due = HashMap::new();
                for Checked { id, .. } in checked {
                    // The step reports a damaged state, without holding up the other zones.
                    let state = match dnssec::get(tx, *id).await {
                        Err(StoreError::Corrupt { .. }) => continue,
                        state => state?,
                    };
                    if state.is_some_and(|state| is_removal_due(&state, now))
                        && let Some(zone) = zones::get_any(tx, *id).await?
                        && self.parents.lookups.covers(&zone.name)
                        && hosted_parent(tx, &zone).await?.is_none()
                    {
                        due.insert(zone.id, zone.name);
                    }
                }
                Ok::<_, CentralError>(due)
            })
        });
        read.await
    }

    /// Returns true if the due step must not remove keys yet, and records the reason. `answer` is that of a lookup
    /// for this wait.
    pub(super) async fn holds_removal(
        &self,
        tx: &mut dyn Tx,
        zone: &Zone,
        state: &mut State,
        answer: Option<&Answer>,
        now: Timestamp,
    ) -> Result<bool, StoreError> {
        if !is_removal_due(state, now) {
            return Ok(false);
        }
        let answer = match (hosted_answer(tx, zone).await?, answer) {
            (Some(hosted), _) => hosted,
            (None, Some(answer)) => answer.clone(),
            // If the step became due just now, the next check asks.
            (None, None) => return Ok(self.parents.lookups.covers(&zone.name)),
        };
        let Some(reason) = key_check::timed_removal(&zone.name, &state.lifecycle, &answer) else {
            return Ok(false);
        };
        if matches!(answer, Answer::Found(_)) {
            tracing::warn!(zone = %zone.name, reason, "postponing the removal of a DNSSEC key");
            // Caches keep the DS record for its TTL after the parent has dropped it, so the wait starts again.
            state.lifecycle.begin(Wait::Parent, now);
        }
        state.parent_objection = Some((state.lifecycle.revision, reason));
        Ok(true)
    }
}

/// Whether a request could remove one of these keys, or confirms the step that leads to that.
pub(super) fn may_remove_key(request: &Request, keys: &Lifecycle) -> bool {
    match request {
        Request::Configure { enabled, choices } => {
            (!enabled && !keys.keys.is_empty() && !keys.may_have_ds())
                || (choices.extra.is_some() && !keys.extra.is_empty())
        }
        Request::RollOver(_) => false,
        Request::Confirm => keys.wait == Wait::Parent,
    }
}

/// The answer of a hosted parent, or else `asked`.
pub(super) async fn current_answer(
    tx: &mut dyn Tx,
    zone: &Zone,
    asked: &Answer,
) -> Result<Answer, StoreError> {
    let hosted = if *asked == Answer::Forced { None } else { hosted_answer(tx, zone).await? };
    Ok(hosted.unwrap_or_else(|| asked.clone()))
}

async fn hosted_answer(tx: &mut dyn Tx, zone: &Zone) -> Result<Option<Answer>, StoreError> {
    let text = |data: &Vec<u8>| Some(RData::from_wire(RecordType::DS, data).ok()?.to_string());
    Ok(hosted_parent(tx, zone).await?.map(|(parent, ds)| {
        Answer::Found(Parent {
            name: parent.name,
            servers: [].into(),
            ds: ds.iter().filter_map(text).collect(),
            ds_ttl: None,
            hides_referral: true,
            servers_disagree: false,
        })
    }))
}

/// True if the step that is due by the clock removes keys, and the owner has not forced it.
fn is_removal_due(State { lifecycle, forced_wait, .. }: &State, now: Timestamp) -> bool {
    matches!(lifecycle.wait, Wait::Time(until) if until <= now)
        && (lifecycle.is_about_to_unsign() || lifecycle.is_about_to_remove_old_key())
        && *forced_wait != Some(lifecycle.revision)
}
