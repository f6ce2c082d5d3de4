//! The keys of a zone over time: switching on, rollovers (RFC 6781, RFC 7583) and switching off.
//!
//! ```text
//!   switch on    Introduce ► Stable
//!   ZSK          Stable ► PublishZsk ► SwapZsk ► Stable
//!   KSK, CSK     Stable ► PublishKeys ► ChangeDs ► Stable
//!   algorithm    Stable ► SignFirst ► PublishKeys ► ChangeDs ► WithdrawKeys ► Stable
//!   extra keys   Stable ► ChangeExtraKeys ► Stable
//!   switch off   any phase ► DS removed ► no keys
//! ```
//!
//! Invariants:
//! - A phase ends only after all name servers have its version, and caches have dropped the versions before it.
//! - A key whose DS was offered is removed only after the parent was seen to drop it, or the owner has said so.
//! - While another signer's keys are published, no key is replaced and no CDS record speaks for both signers.
//! - No timer replaces an imported key, because the old signer may still serve the zone, or get it back.

mod published;

use std::time::Duration;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::key::{Dnskey, Key, Secret, SigningError};
use super::schedule::CLOCK_TOLERANCE;
use super::start::{ImportedKeys, Start};
use super::{Options, Role};
use crate::dns::name::Name;
use crate::ids::ZoneId;
use crate::time::Timestamp;
use crate::zone::generation::Generation;

const MINUTE: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Phase {
    /// The zone is signed, but caches may hold its unsigned version.
    Introduce,
    Stable,
    /// The new ZSK is published and does not sign yet.
    PublishZsk,
    /// The old ZSK is still published and no longer signs.
    SwapZsk,
    /// The keys of a new algorithm sign and are not published yet.
    SignFirst,
    /// Old and new keys are published and sign.
    PublishKeys,
    /// As before, with the DS of the new key on offer.
    ChangeDs,
    /// The keys of the old algorithm still sign and are no longer published.
    WithdrawKeys,
    /// Caches may hold the DNSKEY set with the previous extra keys.
    ChangeExtraKeys,
}

/// A key's part in the current rollover.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Cohort {
    Current,
    Incoming,
    Outgoing,
}

/// What must happen next.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Wait {
    Nothing,
    /// All name servers of `zone` must serve `generation`. It is this zone, or its parent if that is hosted here.
    Servers {
        zone: ZoneId,
        generation: Generation,
    },
    /// The parent must have the DS records on offer, and no others of this zone's keys.
    Parent,
    Time(Timestamp),
}

/// The operator's settings.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Policy {
    pub zsk_lifetime: Option<Duration>,
    /// Also of combined keys.
    pub ksk_lifetime: Option<Duration>,
    /// Assumed if the TTL of the DS set was never seen.
    pub parent_ds_ttl: Duration,
    /// Added to every wait for caches.
    pub margin: Duration,
}

/// The circumstances of a step.
#[derive(Debug, Clone, Copy)]
pub struct Moment {
    pub now: Timestamp,
    pub zone: ZoneId,
    /// The generation that will publish the step.
    pub generation: Generation,
    pub policy: Policy,
}

/// A change that needs a new version of the zone, as a sentence for its history.
pub type Event = Option<&'static str>;

/// The keys of one zone and the step that they are at. Without keys, the next version is unsigned.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lifecycle {
    pub enabled: bool,
    pub options: Options,
    pub keys: Vec<(Key, Cohort)>,
    pub phase: Phase,
    pub wait: Wait,
    /// When the wait began.
    pub since: Timestamp,
    /// Counts the waits, so that an observation made for an earlier one is ignored.
    pub revision: u64,
    /// The parent is known to have a DS record of this zone.
    pub(crate) is_delegated: bool,
    /// The greatest TTL seen on the parent's DS set, in seconds.
    ds_ttl: Option<u32>,
    /// Public keys of another signer, which are published with the zone's own.
    #[serde(default)]
    pub extra: Vec<Dnskey>,
    /// The zone came signed from elsewhere, so its parent has had a DS record from the start.
    #[serde(default)]
    pub(crate) has_moved_in: bool,
    /// Private keys that are not stored yet.
    #[serde(skip)]
    pub new_secrets: Vec<(Uuid, Secret)>,
}

impl Lifecycle {
    /// The state of a zone that is being switched on.
    pub fn start(Start { options, imported, extra }: Start, at: &Moment) -> Result<Self, SigningError> {
        let mut new = Self {
            enabled: true,
            options,
            keys: Vec::new(),
            phase: Phase::Introduce,
            wait: Wait::Nothing,
            since: at.now,
            revision: 0,
            is_delegated: false,
            ds_ttl: None,
            has_moved_in: imported.is_some() || !extra.is_empty(),
            extra,
            new_secrets: Vec::new(),
        };
        match imported {
            None => new.add_keys(options.scheme.roles(), Cohort::Current, at)?,
            Some(ImportedKeys { algorithm, pairs, idle, .. }) => {
                for (record, role, secret) in pairs {
                    let key = Key::imported(record, role, algorithm, at.now);
                    new.new_secrets.push((key.id, secret));
                    new.keys.push((key, Cohort::Current));
                }
                new.extra.splice(..0, idle);
            }
        }
        new.extra = new.foreign(new.extra.clone());
        new.enter(Phase::Introduce, at);
        Ok(new)
    }

    /// Applies the owner's choices to a zone that has keys. Another algorithm or key scheme takes a rollover, after any
    /// that is in progress.
    pub fn configure(&mut self, enabled: bool, options: Options, at: &Moment) -> Result<Event, SigningError> {
        let old = (self.enabled, std::mem::replace(&mut self.options, options));
        self.enabled = enabled;
        Ok(match (old, enabled) {
            ((false, _), true) => {
                self.is_delegated = false;
                self.enter(self.phase, at);
                Some("switched on again")
            }
            ((true, _), false) if !self.may_have_ds() => {
                self.remove_keys(at);
                Some("switched off")
            }
            ((true, _), false) => {
                self.begin(Wait::Parent, at.now);
                Some("switched off; the zone stays signed until its DS records are gone")
            }
            ((true, before), true) if before != options => {
                self.start_due_rollover(at)?.or(Some("changed the options"))
            }
            _ => None,
        })
    }

    /// Replaces the other signer's keys. They come from [`super::move_in::Choices::change`].
    pub fn set_extra(&mut self, extra: Vec<Dnskey>, at: &Moment) -> Event {
        if extra == self.extra {
            return None;
        }
        self.has_moved_in |= !extra.is_empty();
        self.extra = extra;
        match self.phase {
            _ if !self.enabled => {}
            Phase::Introduce => self.enter(Phase::Introduce, at),
            _ => self.enter(Phase::ChangeExtraKeys, at),
        }
        Some("changed the extra keys")
    }

    /// `keys` without duplicates and without the zone's own, which the other signer's DNSKEY set contains too.
    pub(super) fn foreign(&self, keys: Vec<Dnskey>) -> Vec<Dnskey> {
        let mut foreign = Vec::new();
        for key in keys {
            if !foreign.contains(&key) && self.keys.iter().all(|(own, _)| own.record() != key) {
                foreign.push(key);
            }
        }
        foreign
    }

    /// True if the parent may have a DS record that needs the zone's signatures.
    pub fn may_have_ds(&self) -> bool {
        !self.keys.is_empty() && (self.phase != Phase::Introduce || self.has_moved_in)
    }

    pub(crate) fn is_rolling(&self) -> bool {
        self.keys.iter().any(|(_, cohort)| *cohort != Cohort::Current)
    }

    /// Why no key can be replaced by one of the same kind, and what the owner can do.
    pub const fn pause(&self) -> Option<&'static str> {
        if !self.extra.is_empty() {
            Some("Rollovers and CDS records are paused until extra_dnskeys is empty")
        } else if self.options.algorithm.is_rsa() {
            Some("Rollovers are paused until the algorithm is changed, because RSA keys cannot be generated")
        } else {
            None
        }
    }

    /// Corrects the times that were taken from a clock that was ahead.
    pub fn rewind(&mut self, now: Timestamp) {
        let limit = now.plus(CLOCK_TOLERANCE);
        if self.since > limit {
            if let Wait::Time(until) = &mut self.wait {
                *until = now.plus(until.since(self.since));
            }
            self.since = now;
        }
        for (key, _) in self.keys.iter_mut().filter(|(key, _)| key.created_at > limit) {
            key.created_at = now;
        }
    }

    /// True if only time must pass before the keys are removed.
    pub const fn is_about_to_unsign(&self) -> bool {
        !self.enabled && matches!(self.wait, Wait::Time(_))
    }

    /// True if the parent's new DS record counts as published, and only time must pass before the old key is removed.
    pub const fn is_about_to_remove_old_key(&self) -> bool {
        self.enabled && matches!((self.phase, self.wait), (Phase::ChangeDs, Wait::Time(_)))
    }

    /// Starts replacing the key with this role. The caller checks [`Self::is_stable`] and [`Self::pause`].
    pub fn roll(&mut self, role: Role, at: &Moment) -> Result<Event, SigningError> {
        let (phase, event) = match role {
            Role::Zsk => (Phase::PublishZsk, "published a new ZSK"),
            Role::Ksk => (Phase::PublishKeys, "published a new KSK"),
            Role::Csk => (Phase::PublishKeys, "published a new combined key"),
        };
        self.replace(&[role], |key| key.role == role, phase, at)?;
        Ok(Some(event))
    }

    pub fn is_stable(&self) -> bool {
        self.enabled && self.phase == Phase::Stable
    }

    /// All name servers have what [`Wait::Servers`] names. `ttl` is the greatest TTL of that zone.
    pub fn reached_servers(&mut self, ttl: u32, at: &Moment) {
        let mut ttl = Duration::from_secs(ttl.into());
        // Caches may hold the previous signer's DNSKEY set, whose TTL is not known.
        if self.keys.iter().any(|(key, cohort)| key.is_imported() && *cohort == Cohort::Outgoing) {
            ttl = ttl.max(at.policy.parent_ds_ttl);
        }
        self.begin(Wait::Time(at.now.plus(ttl + at.policy.margin)), at.now);
    }

    /// True if `ds`, the data of the parent's DS records, is what [`Wait::Parent`] waits for.
    pub fn accepts(&self, ds: &[Vec<u8>], apex: &Name) -> bool {
        let is_named = |key: &Key| ds.iter().any(|ds| key.is_named_by(ds, apex));
        let offered: Vec<&Key> = self.offered().collect();
        (self.enabled || ds.is_empty())
            && self.keys.iter().all(|(key, _)| is_named(key) == offered.contains(&key))
    }

    /// Remembers the TTL of the parent's DS set.
    pub fn saw_ds_ttl(&mut self, ttl: Option<u32>) {
        self.ds_ttl = self.ds_ttl.max(ttl);
    }

    /// The parent has the right DS records: on all of its servers, or from the given generation of a hosted parent on.
    pub fn parent_agrees(&mut self, hosted: Option<(ZoneId, Generation)>, at: &Moment) {
        self.is_delegated = self.enabled;
        let ttl = self.ds_ttl.map_or(at.policy.parent_ds_ttl, |ttl| Duration::from_secs(ttl.into()));
        let wait = match hosted {
            _ if self.is_stable() => Wait::Nothing,
            Some((zone, generation)) => Wait::Servers { zone, generation },
            None => Wait::Time(at.now.plus(ttl + at.policy.margin)),
        };
        self.begin(wait, at.now);
    }

    /// Takes the step that is due by the clock, if any.
    pub fn advance(&mut self, at: &Moment) -> Result<Event, SigningError> {
        if !matches!(self.wait, Wait::Time(until) if until <= at.now) {
            return self.start_due_rollover(at);
        }
        if !self.enabled {
            self.remove_keys(at);
            return Ok(Some("removed the keys and signatures"));
        }
        let (phase, event) = match self.phase {
            Phase::Introduce if !self.extra.is_empty() => (Phase::Stable, "offered the DS record"),
            Phase::Introduce | Phase::Stable => (Phase::Stable, "published CDS and CDNSKEY"),
            Phase::ChangeExtraKeys => (Phase::Stable, "finished changing the extra keys"),
            Phase::PublishZsk => (Phase::SwapZsk, "signed with the new ZSK"),
            Phase::SignFirst => (Phase::PublishKeys, "published the keys of the new algorithm"),
            Phase::PublishKeys => (Phase::ChangeDs, "published CDS and CDNSKEY of the new key"),
            Phase::ChangeDs if self.has_two_algorithms() => {
                (Phase::WithdrawKeys, "withdrew the keys of the old algorithm")
            }
            Phase::SwapZsk | Phase::ChangeDs | Phase::WithdrawKeys => {
                (Phase::Stable, "finished the rollover")
            }
        };
        if phase == Phase::Stable {
            self.keys.retain(|(_, cohort)| *cohort != Cohort::Outgoing);
            self.keys.iter_mut().for_each(|(_, cohort)| *cohort = Cohort::Current);
        }
        self.enter(phase, at);
        Ok(Some(event))
    }

    /// When to look at the zone again. Checks become rarer the longer they are in vain.
    pub fn next_check(&self, now: Timestamp, policy: &Policy) -> Option<Timestamp> {
        let backoff =
            |min: Duration, max: Duration| Some(now.plus((now.since(self.since) / 4).clamp(min, max)));
        let check = match self.wait {
            Wait::Nothing => None,
            Wait::Servers { .. } => backoff(Duration::from_secs(1), 5 * MINUTE),
            Wait::Parent if self.is_stable() => backoff(Duration::from_secs(5), 1440 * MINUTE),
            Wait::Parent => backoff(Duration::from_secs(5), 60 * MINUTE),
            // A name server holds up the step.
            Wait::Time(until) if until <= now => {
                Some(now.plus((now.since(until) / 4).clamp(Duration::from_secs(1), 5 * MINUTE)))
            }
            Wait::Time(until) => Some(until),
        };
        let rollover = self.next_rollover(policy).map(|(_, at)| at);
        let replacement = self.must_replace_keys().then_some(now);
        [check, rollover, replacement].into_iter().flatten().min()
    }

    /// The next generated key to reach its lifetime.
    pub fn next_rollover(&self, policy: &Policy) -> Option<(Role, Timestamp)> {
        let may_roll = self.is_stable() && self.pause().is_none();
        let timed = self.keys.iter().map(|(key, _)| key).filter(|key| may_roll && !key.is_imported());
        let end = |key: &Key| Some((key.role, key.created_at.plus(self.lifetime(key.role, policy)?)));
        timed.filter_map(end).min_by_key(|(_, at)| *at)
    }

    /// A key that a DS would name has no lifetime before the parent has one.
    fn lifetime(&self, role: Role, policy: &Policy) -> Option<Duration> {
        match role {
            Role::Zsk => policy.zsk_lifetime,
            Role::Ksk | Role::Csk => policy.ksk_lifetime.filter(|_| self.is_delegated),
        }
    }

    pub fn begin(&mut self, wait: Wait, now: Timestamp) {
        (self.wait, self.since) = (wait, now);
        self.revision += 1;
    }

    fn enter(&mut self, phase: Phase, at: &Moment) {
        self.phase = phase;
        let wait = match phase {
            Phase::Stable if self.is_delegated => Wait::Nothing,
            Phase::Stable | Phase::ChangeDs => Wait::Parent,
            _ => Wait::Servers { zone: at.zone, generation: at.generation },
        };
        self.begin(wait, at.now);
    }

    fn start_due_rollover(&mut self, at: &Moment) -> Result<Event, SigningError> {
        if self.must_replace_keys() {
            let is_same = self.keys.iter().all(|(key, _)| key.algorithm == self.options.algorithm);
            let phase = if is_same { Phase::PublishKeys } else { Phase::SignFirst };
            self.replace(self.options.scheme.roles(), |_| true, phase, at)?;
            return Ok(Some("started replacing all keys"));
        }
        match self.next_rollover(&at.policy) {
            Some((role, due)) if due <= at.now => self.roll(role, at),
            _ => Ok(None),
        }
    }

    fn must_replace_keys(&self) -> bool {
        self.is_stable() && !self.keys_match_options() && self.pause().is_none()
    }

    pub fn keys_match_options(&self) -> bool {
        self.keys_match(self.options)
    }

    pub(super) fn keys_match(&self, Options { algorithm, scheme, .. }: Options) -> bool {
        self.keys.iter().all(|(key, _)| key.algorithm == algorithm && scheme.roles().contains(&key.role))
    }

    fn has_two_algorithms(&self) -> bool {
        self.keys
            .iter()
            .zip(self.keys.iter().skip(1))
            .any(|((one, _), (other, _))| one.algorithm != other.algorithm)
    }

    fn replace(
        &mut self,
        roles: &[Role],
        is_replaced: impl Fn(&Key) -> bool,
        phase: Phase,
        at: &Moment,
    ) -> Result<(), SigningError> {
        for (_, cohort) in self.keys.iter_mut().filter(|(key, _)| is_replaced(key)) {
            *cohort = Cohort::Outgoing;
        }
        self.add_keys(roles, Cohort::Incoming, at)?;
        self.enter(phase, at);
        Ok(())
    }

    fn add_keys(&mut self, roles: &[Role], cohort: Cohort, at: &Moment) -> Result<(), SigningError> {
        for role in roles {
            let own = self.keys.iter().map(|(key, _)| key.tag());
            let taken: Vec<u16> = own.chain(self.extra.iter().map(Dnskey::tag)).collect();
            let (key, secret) = Key::generate(*role, self.options.algorithm, &taken, at.now)?;
            self.new_secrets.push((key.id, secret));
            self.keys.push((key, cohort));
        }
        Ok(())
    }

    fn remove_keys(&mut self, at: &Moment) {
        self.keys.clear();
        self.extra.clear();
        self.begin(Wait::Nothing, at.now);
    }
}
