//! The zone propagation state machine: action and status, driven by generations.
//!
//! ```text
//!   CREATE/any, UPDATE/any ── report Propagated, nothing newer ──► NONE/ACTIVE
//!   CREATE/PENDING, UPDATE/PENDING ── report Failed, nothing newer ──► the same action/ERROR
//!   CREATE/any, UPDATE/any ── report NoZone, nothing newer ──► CREATE/ERROR
//!   CREATE/any, UPDATE/any, NONE/ACTIVE ── change ──► UPDATE/PENDING
//!   any ── delete ──► DELETE/PENDING ◄──► DELETE/ERROR ── report Propagated ──► gone
//!   DELETE/any, gone ── undelete ──► CREATE/PENDING
//! ```
//!
//! Invariants: a zone is ACTIVE only when its newest generation has propagated, so a stale report cannot activate
//! it; a deletion ends only with the zone's removal or undeletion; `generation` only increases.

use serde::{Deserialize, Serialize};

use super::generation::Generation;

/// The pending action of a zone or recordset.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Action {
    /// Not yet created on the name servers.
    Create,
    /// Changed since it was last propagated.
    Update,
    /// Being removed from the name servers.
    Delete,
    None,
}

/// The propagation status of a zone or recordset.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Status {
    /// Propagation is in progress.
    Pending,
    /// The latest change has propagated.
    Active,
    /// The last attempt failed; recovery will retry.
    Error,
    /// Removed from the name servers.
    Deleted,
}

impl Action {
    /// The string used in the API and the database.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Create => "CREATE",
            Self::Update => "UPDATE",
            Self::Delete => "DELETE",
            Self::None => "NONE",
        }
    }

    /// The inverse of [`Self::as_str`].
    #[must_use]
    pub fn from_text(text: &str) -> Option<Self> {
        [Self::Create, Self::Update, Self::Delete, Self::None].into_iter().find(|a| a.as_str() == text)
    }
}

impl Status {
    /// The string used in the API and the database.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Pending => "PENDING",
            Self::Active => "ACTIVE",
            Self::Error => "ERROR",
            Self::Deleted => "DELETED",
        }
    }

    /// The inverse of [`Self::as_str`].
    #[must_use]
    pub fn from_text(text: &str) -> Option<Self> {
        [Self::Pending, Self::Active, Self::Error, Self::Deleted].into_iter().find(|s| s.as_str() == text)
    }
}

/// The propagation state of a zone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    pub action: Action,
    pub status: Status,
    /// The newest accepted change.
    pub generation: Generation,
    /// The newest change that has a serial and is visible in zone transfers.
    pub published: Generation,
    /// The newest change that the name servers confirmed.
    pub propagated: Generation,
    /// The newest change whose propagation failed.
    pub failed: Generation,
}

/// The result of an attempt to propagate one generation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// Enough servers have the change or, for a deletion, have dropped the zone.
    Propagated,
    /// The threshold was not reached before the timeout.
    Failed,
    /// Too many servers do not have the zone at all.
    NoZone,
}

/// The effect of a propagation report on a zone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// The report is stale or changes nothing.
    Unchanged,
    /// The zone moves to this state.
    Stands(Progress),
    /// The deletion is complete.
    Gone(Progress),
}

impl Progress {
    /// The state of a new zone, whose first generation is published with its initial serial.
    #[must_use]
    pub const fn created() -> Self {
        Self {
            action: Action::Create,
            status: Status::Pending,
            generation: Generation::FIRST,
            published: Generation::FIRST,
            propagated: Generation::NEVER,
            failed: Generation::NEVER,
        }
    }

    #[must_use]
    pub fn is_deleting(&self) -> bool {
        self.action == Action::Delete
    }

    /// True if a change has no serial yet.
    #[must_use]
    pub fn is_unpublished(&self) -> bool {
        self.published < self.generation
    }

    /// The state after another change. The action becomes UPDATE even if the zone never reached the servers;
    /// `propagated` records that.
    #[must_use]
    pub fn changed(self) -> Self {
        let action = match self.action {
            Action::Delete => Action::Delete,
            _ => Action::Update,
        };
        Self { action, status: Status::Pending, generation: self.generation.next(), ..self }
    }

    /// The state of a zone whose newest generation cannot be published. Recovery goes on trying.
    pub fn held(self) -> Self {
        let action = if self.action == Action::None { Action::Update } else { self.action };
        let propagated = self.propagated.min(Generation::new(self.generation.number().saturating_sub(1)));
        Self { action, status: Status::Error, propagated, failed: self.generation, ..self }
    }

    /// The state after a delete request. Repeating the request only resets the status.
    #[must_use]
    pub fn deleting(self) -> Self {
        let generation = if self.is_deleting() { self.generation } else { self.generation.next() };
        Self { action: Action::Delete, status: Status::Pending, generation, ..self }
    }

    /// The state of a deleted zone that is brought back. No version of it counts as published, so none is served.
    #[must_use]
    pub const fn undeleted(self) -> Self {
        Self { generation: self.generation.next(), published: Generation::NEVER, ..Self::created() }
    }

    /// The state after all accepted changes have been assigned a serial.
    #[must_use]
    pub fn published(self) -> Self {
        Self { published: self.generation, ..self }
    }

    /// Applies a propagation report for `generation`.
    #[must_use]
    pub fn reported(self, generation: Generation, outcome: Outcome) -> Verdict {
        if self.status == Status::Deleted || generation > self.generation {
            return Verdict::Unchanged;
        }
        if self.is_deleting() {
            return self.deletion_reported(generation, outcome);
        }
        let next = match outcome {
            Outcome::Propagated => {
                let propagated = self.propagated.max(generation);
                if propagated == self.generation {
                    Self { action: Action::None, status: Status::Active, propagated, ..self }
                } else {
                    Self { propagated, ..self }
                }
            }
            // This generation has already propagated, so the report comes from a stalled worker.
            Outcome::Failed | Outcome::NoZone if generation <= self.propagated => self,
            Outcome::Failed => {
                let failed = self.failed.max(generation);
                let status = if failed == self.generation { Status::Error } else { self.status };
                Self { status, failed, ..self }
            }
            Outcome::NoZone if generation < self.generation => self,
            // The servers lost the zone: recovery must create it again, regardless of earlier propagation.
            Outcome::NoZone => Self {
                action: Action::Create,
                status: Status::Error,
                propagated: Generation::NEVER,
                failed: generation,
                ..self
            },
        };
        if next == self { Verdict::Unchanged } else { Verdict::Stands(next) }
    }

    fn deletion_reported(self, generation: Generation, outcome: Outcome) -> Verdict {
        if generation < self.generation {
            return Verdict::Unchanged;
        }
        match outcome {
            Outcome::Propagated | Outcome::NoZone => Verdict::Gone(Self {
                action: Action::None,
                status: Status::Deleted,
                propagated: generation,
                ..self
            }),
            Outcome::Failed if self.status == Status::Error => Verdict::Unchanged,
            Outcome::Failed => Verdict::Stands(Self { status: Status::Error, failed: generation, ..self }),
        }
    }

    /// The state of a secondary zone after its SOA expire timer has run out.
    #[must_use]
    pub fn expired(self) -> Self {
        if self.is_deleting() { self } else { Self { status: Status::Error, ..self } }
    }

    /// The state after an expired secondary zone reaches a master again and finds no newer serial.
    #[must_use]
    pub fn heard_of_again(self) -> Self {
        if self.is_deleting() || self.status != Status::Error || self.failed == self.generation {
            self
        } else if self.propagated == self.generation {
            Self { action: Action::None, status: Status::Active, ..self }
        } else {
            Self { status: Status::Pending, ..self }
        }
    }

    /// Derives the action and status of a recordset whose last change, of kind `change`, was in `generation`.
    #[must_use]
    pub fn of_recordset(
        &self,
        generation: Generation,
        change: Action,
        has_records: bool,
    ) -> (Action, Status) {
        if !has_records || generation <= self.propagated {
            (Action::None, Status::Active)
        } else if generation <= self.failed {
            (change, Status::Error)
        } else {
            (change, Status::Pending)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn active() -> Progress {
        match Progress::created().reported(Generation::FIRST, Outcome::Propagated) {
            Verdict::Stands(p) => p,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn new_zone_becomes_active_after_propagation() {
        assert_eq!((active().action, active().status), (Action::None, Status::Active));
    }

    #[test]
    fn stale_report_does_not_activate_changed_zone() {
        let changed = active().changed().changed();
        let Verdict::Stands(p) = changed.reported(Generation::new(2), Outcome::Propagated) else { panic!() };
        assert_eq!((p.action, p.status, p.propagated), (Action::Update, Status::Pending, Generation::new(2)));
        assert_eq!(changed.reported(Generation::FIRST, Outcome::Failed), Verdict::Unchanged);
    }

    #[test]
    fn change_before_first_propagation_is_an_update() {
        assert_eq!(Progress::created().changed().action, Action::Update);
        assert_eq!(active().changed().action, Action::Update);
    }

    #[test]
    fn failure_sets_error_and_success_clears_it() {
        let Verdict::Stands(failed) = active().changed().reported(Generation::new(2), Outcome::Failed) else {
            panic!()
        };
        assert_eq!((failed.action, failed.status), (Action::Update, Status::Error));
        let Verdict::Stands(recovered) = failed.reported(Generation::new(2), Outcome::Propagated) else {
            panic!()
        };
        assert_eq!((recovered.action, recovered.status), (Action::None, Status::Active));
    }

    #[test]
    fn older_failure_leaves_newer_generation_pending() {
        let Verdict::Stands(p) = active().changed().changed().reported(Generation::new(2), Outcome::Failed)
        else {
            panic!()
        };
        assert_eq!(p.status, Status::Pending);
        assert_eq!(p.of_recordset(Generation::new(2), Action::Update, true), (Action::Update, Status::Error));
        assert_eq!(
            p.of_recordset(Generation::new(3), Action::Create, true),
            (Action::Create, Status::Pending)
        );
        assert_eq!(p.of_recordset(Generation::FIRST, Action::Create, true), (Action::None, Status::Active));
    }

    #[test]
    fn missing_zone_is_recreated() {
        let changed = active().changed();
        let Verdict::Stands(p) = changed.reported(changed.generation, Outcome::NoZone) else { panic!() };
        assert_eq!((p.action, p.status, p.propagated), (Action::Create, Status::Error, Generation::NEVER));
    }

    #[test]
    fn stale_failure_after_propagation_is_ignored() {
        for outcome in [Outcome::NoZone, Outcome::Failed] {
            assert_eq!(active().reported(Generation::FIRST, outcome), Verdict::Unchanged);
            assert_eq!(active().changed().reported(Generation::FIRST, outcome), Verdict::Unchanged);
        }
    }

    #[test]
    fn deletion_persists_until_confirmed() {
        let deleting = active().deleting();
        assert_eq!(deleting.reported(Generation::FIRST, Outcome::Propagated), Verdict::Unchanged);
        let Verdict::Stands(p) = deleting.reported(Generation::new(2), Outcome::Failed) else { panic!() };
        assert_eq!((p.action, p.status), (Action::Delete, Status::Error));
        assert_eq!(p.deleting().status, Status::Pending);
        assert_eq!(p.changed().action, Action::Delete);
        let Verdict::Gone(gone) = p.reported(Generation::new(2), Outcome::Propagated) else { panic!() };
        assert_eq!(gone.status, Status::Deleted);
        assert_eq!(gone.reported(Generation::new(2), Outcome::Failed), Verdict::Unchanged);
    }

    #[test]
    fn late_report_of_the_deletion_neither_removes_nor_activates_an_undeleted_zone() {
        let deleting = active().deleting();
        let Verdict::Stands(p) = deleting.undeleted().reported(deleting.generation, Outcome::Propagated)
        else {
            panic!()
        };
        assert_eq!((p.action, p.status, p.published), (Action::Create, Status::Pending, Generation::NEVER));
    }

    #[test]
    fn expired_zone_recovers_when_master_responds() {
        let expired = active().expired();
        assert_eq!((expired.action, expired.status), (Action::None, Status::Error));
        assert_eq!(expired.heard_of_again(), active());
        let changed = active().changed();
        assert_eq!(changed.expired().heard_of_again(), changed);
        let Verdict::Stands(failed) = changed.reported(Generation::new(2), Outcome::Failed) else { panic!() };
        assert_eq!(
            failed.expired().heard_of_again().status,
            Status::Error,
            "the propagation failure remains"
        );
        let deleting = active().deleting();
        assert_eq!((deleting.expired(), deleting.heard_of_again()), (deleting, deleting));
    }

    #[test]
    fn report_for_future_generation_is_ignored() {
        assert_eq!(active().reported(Generation::new(9), Outcome::Propagated), Verdict::Unchanged);
    }
}
