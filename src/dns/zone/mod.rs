//! One published version of a zone in memory.
//!
//! A zone of up to 64 names and 512 records is one block of bytes (`packed`). A larger one is a sharded hash table,
//! with an ordered index of its NSEC and NSEC3 owners (`chain`). Queries read both forms through `view`.
//!
//! Invariants: a version is immutable and shares unchanged data with its predecessor, so small changes to large zones
//! are cheap. All ancestors of a name exist, up to the apex (RFC 4592, section 2.2.2).

mod apex_proofs;
mod chain;
mod edit;
mod node;
mod packed;
mod part;
mod view;

use std::collections::HashSet;
use std::sync::Arc;

use apex_proofs::ApexProofs;
use chain::Chains;
pub(crate) use chain::Denial;
pub(crate) use edit::EditError;
pub use edit::ZoneEdit;
pub(crate) use node::Node;
use node::NodeRef;
pub use node::RrSet;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::ids::{PoolId, ZoneId};
use ordain_domain::zone::generation::Generation;
pub(crate) use part::{Part, PartMark};
pub(crate) use view::{NodeView, SetView, StoredZone, ZoneView};

use super::wire::kind;

/// Nodes prefetched at a time.
const PREFETCH_BATCH: usize = 32;

/// What identifies a version of a zone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ZoneVersion {
    pub id: ZoneId,
    /// The pool that serves it.
    pub pool_id: PoolId,
    pub origin: Name,
    /// The published generation.
    pub generation: Generation,
    /// The serial of its SOA record.
    pub serial: Serial,
    /// The TTL of sets without one of their own.
    pub default_ttl: Ttl,
}

/// One version of a zone.
#[derive(Debug, Clone)]
pub struct ZoneData {
    version: ZoneVersion,
    origin_key: Box<[u8]>,
    origin_labels: usize,
    apex: NodeRef,
    soa: RrSet,
    negative_ttl: u32,
    records: usize,
    /// An estimate of the allocated bytes.
    memory: usize,
    complete: bool,
    shards: Box<[Arc<HashSet<NodeRef>>]>,
    /// Empty, and without an allocation, in an unsigned zone.
    chains: Chains,
    apex_proofs: ApexProofs,
}

impl ZoneData {
    #[must_use]
    pub const fn version(&self) -> &ZoneVersion {
        &self.version
    }

    /// The zone's name as a key: lower-case wire form.
    #[must_use]
    pub const fn origin_key(&self) -> &[u8] {
        &self.origin_key
    }

    /// How many labels the zone's name has.
    #[must_use]
    pub const fn origin_labels(&self) -> usize {
        self.origin_labels
    }

    /// The node of the zone's own name.
    #[must_use]
    pub fn apex(&self) -> &Node {
        &self.apex
    }

    /// The SOA set: exactly one record.
    #[must_use]
    pub const fn soa(&self) -> &RrSet {
        &self.soa
    }

    /// The TTL of the SOA record in a negative answer: the lesser of its own and the minimum field (RFC 2308,
    /// section 5).
    #[must_use]
    pub const fn negative_ttl(&self) -> u32 {
        self.negative_ttl
    }

    /// How many records it has.
    #[must_use]
    pub const fn records(&self) -> usize {
        self.records
    }

    /// False if only the SOA record is in memory: everything else has to come from the database.
    #[must_use]
    pub const fn is_complete(&self) -> bool {
        self.complete
    }

    /// The node of a name, given as a key; `None` if nothing exists at or below the name.
    #[must_use]
    pub fn node(&self, key: &[u8]) -> Option<&Node> {
        self.shared_node(key).map(|node| &**node)
    }

    fn shared_node(&self, key: &[u8]) -> Option<&NodeRef> {
        self.shards.get(self.shard_of(key))?.get(key)
    }

    /// All nodes, in no particular order.
    pub fn nodes(&self) -> impl Iterator<Item = &Node> + Send {
        all_nodes(&self.shards)
    }

    /// The owner of the record that matches (`true`) or covers (`false`) a name, given as a key.
    fn denial_owner(&self, denial: Denial<'_>, key: &[u8]) -> Option<(&NodeRef, bool)> {
        let wanted = denial.link_for(key, self.origin_labels);
        let found = self.chains.at_or_before(&wanted)?;
        Some((self.shared_node(&chain::owner(found, &self.origin_key))?, *found == *wanted))
    }

    /// Like [`Self::node`], but a name that only owns an NSEC3 record does not exist (RFC 5155, section 7.2.8).
    fn visible_node(&self, key: &[u8]) -> Option<&Node> {
        self.node(key).filter(|node| self.chains.is_empty() || !node.is_only_hashed())
    }

    /// The hash is not keyed: a tenant that provokes collisions only slows down changes to its own zone.
    fn shard_of(&self, key: &[u8]) -> usize {
        if self.shards.len() == 1 {
            return 0;
        }
        let hash = key.iter().fold(0x811c_9dc5_u32, |h, b| (h ^ u32::from(*b)).wrapping_mul(0x0100_0193));
        (hash ^ (hash >> 16)) as usize % self.shards.len().max(1)
    }
}

fn all_nodes(shards: &[Arc<HashSet<NodeRef>>]) -> impl Iterator<Item = &Node> + Send {
    let mut nodes = shards.iter().flat_map(|shard| shard.iter()).map(|node| &**node);
    let mut next = Vec::new().into_iter();
    std::iter::from_fn(move || {
        if next.as_slice().is_empty() {
            let group: Vec<&Node> = nodes.by_ref().take(PREFETCH_BATCH).collect();
            node::warm(&group);
            next = group.into_iter();
        }
        next.next()
    })
}

/// The minimum field, the last four octets of a SOA record's data.
fn soa_minimum(data: &[u8]) -> Option<u32> {
    data.last_chunk().copied().map(u32::from_be_bytes)
}

/// True for types that a zone cannot hold.
const fn is_meta(number: u16) -> bool {
    number == kind::OPT || number >= kind::FIRST_META && number <= kind::ANY || number == 0
}

#[cfg(test)]
mod tests;
