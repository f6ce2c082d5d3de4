//! A group's members and shard assignment at one epoch.
//!
//! Invariant: spans are sorted and cover every shard exactly once. An empty group has none.
use serde::{Deserialize, Serialize};

use crate::{Epoch, GroupName, Member, SessionId, Token};

/// One member's entry in a group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Seat")]
pub struct GroupMember {
    /// The member's session.
    pub session: SessionId,
    pub member: Member,
    /// The epoch at which it joined.
    pub since: Epoch,
}

/// A range of adjacent shards with the same owner, token and release state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Span {
    /// First shard.
    pub first: u16,
    /// Last shard, inclusive.
    pub last: u16,
    pub owner: SessionId,
    /// Fencing token, from the command that assigned the shards to the owner.
    pub token: Token,
    /// If a release is pending: the next owner and the epoch that requested it.
    pub releasing: Option<(SessionId, Epoch)>,
}

/// A range of shards that a member may work on under one token.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Holding {
    /// First shard.
    pub first: u16,
    /// Last shard, inclusive.
    pub last: u16,
    /// Fencing token to check in the transaction of every guarded write.
    pub token: Token,
}

/// A group at one epoch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct View {
    pub group: GroupName,
    /// Identifies the command that produced this view.
    pub epoch: Epoch,
    /// The members, in join order.
    pub members: Vec<GroupMember>,
    /// The shard assignment.
    pub spans: Vec<Span>,
}

impl View {
    /// The view of a group that has never had a member.
    #[must_use]
    pub(crate) const fn empty(group: GroupName) -> Self {
        Self { group, epoch: Epoch::ZERO, members: Vec::new(), spans: Vec::new() }
    }

    /// Whether `session` is a member.
    #[must_use]
    pub fn has(&self, session: SessionId) -> bool {
        self.members.iter().any(|entry| entry.session == session)
    }

    /// The span that contains `shard`. `None` if the group is empty or has no such shard.
    #[must_use]
    pub fn span_of(&self, shard: u16) -> Option<&Span> {
        let at = self.spans.partition_point(|span| span.last < shard);
        self.spans.get(at).filter(|span| span.first <= shard)
    }

    /// The shard ranges that `session` owns and is not releasing.
    #[must_use]
    pub fn holdings(&self, session: SessionId) -> Vec<Holding> {
        self.spans
            .iter()
            .filter(|span| span.owner == session && span.releasing.is_none())
            .map(|&Span { first, last, token, .. }| Holding { first, last, token })
            .collect()
    }

    /// Whether `session` has a pending release.
    #[must_use]
    pub fn must_hand_over(&self, session: SessionId) -> bool {
        self.spans.iter().any(|span| span.owner == session && span.releasing.is_some())
    }
}
