//! Membership of a group.
//!
//! Invariants:
//! - The membership is renewed for as long as it exists. Once lost it is never regained; the member must rejoin.
//! - A member works only on its [`Membership::holdings`] and checks the holding's token in every guarded write.
//! - To release shards, a member first stops working on them and then calls [`Membership::hand_over`].
use std::sync::Arc;

use tokio::{sync::watch, time::Instant};

use crate::client::session::Session;
use crate::client::submit;
use crate::command::{Command, Reply};
use crate::{CoordError, Epoch, Group, Holding, Lost, Member, SessionId, View};

/// A group membership, held until it is left, dropped or lost.
#[derive(Debug)]
#[must_use = "a membership ends when it is dropped"]
pub struct Membership {
    session: Session,
    group: Group,
    member: Member,
    since: Epoch,
    view: watch::Receiver<Arc<View>>,
}

impl Membership {
    pub(crate) fn new(session: Session, group: &Group, member: Member, since: Epoch) -> Self {
        session.keep_alive();
        let view = session.replica().ledger().watch(group.name());
        Self { session, group: group.clone(), member, since, view }
    }

    /// The group that was joined.
    #[must_use]
    pub const fn group(&self) -> &Group {
        &self.group
    }

    /// The member that joined.
    #[must_use]
    pub const fn member(&self) -> &Member {
        &self.member
    }

    /// The session that identifies this member in views.
    #[must_use]
    pub const fn session(&self) -> SessionId {
        self.session.id()
    }

    /// The first epoch that includes this member.
    #[must_use]
    pub const fn since(&self) -> Epoch {
        self.since
    }

    /// Watches the group's view.
    #[must_use]
    pub fn watch(&self) -> watch::Receiver<Arc<View>> {
        self.view.clone()
    }

    /// The latest local view.
    #[must_use]
    pub fn view(&self) -> Arc<View> {
        self.view.borrow().clone()
    }

    /// The shards on which this member may start work at `now`. Empty unless [`Self::is_safe`].
    #[must_use]
    pub fn holdings(&self, now: Instant) -> Vec<Holding> {
        if self.is_safe(now) { self.view.borrow().holdings(self.session()) } else { Vec::new() }
    }

    /// Confirms that work has stopped on the shards that views up to `epoch` marked for release.
    ///
    /// # Errors
    /// [`CoordError::Refused`] if the session has ended. After any other error the call can be retried.
    pub async fn hand_over(&self, epoch: Epoch) -> Result<(), CoordError> {
        let (session, group) = (self.session(), self.group.name().clone());
        let command = Command::HandOver { session, group, epoch };
        match submit(&**self.session.replica(), command).await? {
            Reply::Done => Ok(()),
            Reply::Refused(refusal) => Err(refusal.into()),
            _ => Err(CoordError::Mismatch { command: "hand_over" }),
        }
    }

    /// Whether this member's shards are guaranteed to have no other owner at `now`.
    #[must_use]
    pub fn is_safe(&self, now: Instant) -> bool {
        self.session.is_safe(now)
    }

    /// Resolves once the membership has, or may have, ended.
    pub async fn lost(&self) -> Lost {
        self.session.lost().await
    }

    /// Leaves the group. Stop all work on the shards first: on return they belong to the other members.
    ///
    /// # Errors
    /// If the leave was not confirmed. It is then retried in the background, or the session expires.
    pub async fn leave(self) -> Result<(), CoordError> {
        self.session.close().await
    }

    /// Stops renewing, to simulate a partition from the coordinator.
    #[cfg(feature = "testing")]
    pub fn silence(&self) {
        self.session.silence();
    }
}
