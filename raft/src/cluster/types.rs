//! Types that parameterize openraft.
//!
//! Invariants: cloning a [`Batch`] shares its commands. These types are stored and sent as bincode, so adding a field
//! requires a new [`SCHEMA`].
use std::{fmt, sync::Arc};

use openraft::{OptionalSend, RaftTypeConfig, impls};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use uuid::Uuid;

use super::apply::Machine;
use super::runtime::Runtime;
use crate::{
    Index,
    command::{Entry, Reply},
};

/// Format version of this module's types. Increment it with every change.
pub const SCHEMA: u16 = 1;

/// Id of a node. Generated at random when its disk is first used, and never reused.
pub type NodeId = u64;
/// A term and the node that leads or wants to lead in it.
pub type LeaderId = impls::leader_id_adv::LeaderId<u64, NodeId>;
/// openraft's log id with our node ids.
pub type LogId = openraft::LogId<LeaderId>;
/// openraft's vote with our node ids.
pub type Vote = openraft::Vote<LeaderId>;
/// The voters and learners.
pub type Membership = openraft::Membership<NodeId, Peer>;
/// A membership and the entry that holds it.
pub type StoredMembership = openraft::StoredMembership<LeaderId, Membership>;
/// Handle to the openraft instance.
pub type Raft = openraft::Raft<TypeConfig, Machine>;
/// openraft's description of a snapshot.
pub(crate) type EngineMeta = openraft::SnapshotMeta<LeaderId, Membership>;
/// An encoded state with its description.
pub(crate) type EngineSnapshot = openraft::Snapshot<LeaderId, Membership, Vec<u8>>;

/// Id of a cluster, generated at random during bootstrap.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ClusterId(pub Uuid);

impl fmt::Display for ClusterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Name and address of a node.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Peer {
    /// Display name.
    pub name: String,
    /// `host:port`. The host is resolved for each connection.
    pub address: String,
}

impl fmt::Display for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.name, self.address)
    }
}

/// openraft's type configuration.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct TypeConfig;

impl RaftTypeConfig for TypeConfig {
    type D = Batch;
    type R = BatchReply;
    type NodeId = NodeId;
    type Node = Peer;
    type Term = u64;
    type LeaderId = LeaderId;
    type Vote = Vote;
    type Membership = Membership;
    type MembershipEdit = openraft::ChangeMembers<NodeId, Peer>;
    type Payload = openraft::EntryPayload<Batch, Membership>;
    type Entry = openraft::Entry<LeaderId, Self::Payload>;
    type Responder<T: OptionalSend + 'static> = impls::ProgressResponder<Self, T>;
    type Batch<T: OptionalSend + 'static> = impls::InlineBatch<T>;
    type AsyncRuntime = Runtime;
    type ErrorSource = impls::BoxedErrorSource;
}

/// Commands that commit as one log entry and are applied in order.
#[derive(Clone, PartialEq, Eq)]
pub struct Batch(Arc<[Entry]>);

impl Batch {
    /// The commands, in order.
    #[must_use]
    pub fn entries(&self) -> &[Entry] {
        &self.0
    }
}

impl From<Vec<Entry>> for Batch {
    fn from(entries: Vec<Entry>) -> Self {
        Self(entries.into())
    }
}

impl FromIterator<Entry> for Batch {
    fn from_iter<I: IntoIterator<Item = Entry>>(entries: I) -> Self {
        Self(entries.into_iter().collect())
    }
}

impl fmt::Debug for Batch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.0.iter().map(|entry| entry.command.name())).finish()
    }
}

impl fmt::Display for Batch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

impl Serialize for Batch {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.as_ref().serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Batch {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Vec::<Entry>::deserialize(deserializer).map(Self::from)
    }
}

/// Result of applying a [`Batch`]: one reply per command. Empty for a blank or membership entry.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Answer")]
pub struct BatchReply {
    /// Index of the first command. The others follow consecutively.
    pub first: Index,
    /// In the order of the commands.
    pub replies: Vec<Reply>,
}

/// Compile-time check of the bounds that openraft requires.
const _: () = {
    const fn check<T: OptionalSend + Sync + 'static>() {}
    check::<Batch>();
    check::<BatchReply>();
};
