//! A name of a zone and its records.
//!
//! Invariants: the key is the name's lower-case wire form, and alone decides equality and hash; sets have distinct
//! types; no set is empty.

use std::borrow::Borrow;
use std::collections::HashSet;
use std::hash::{Hash, Hasher};
use std::hint::black_box;
use std::ops::Deref;
use std::sync::Arc;

use ordain_domain::dns::rdata::RDataError;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::dns::zonefile::read_stored;

use super::view::SetView;
use crate::dns::wire::kind;

/// A name that exists: it has records, or a name below it does.
#[derive(Debug, Clone)]
pub struct Node {
    pub(super) key: Box<[u8]>,
    /// The name in its original case, if that differs from the key.
    pub(super) cased: Option<Box<[u8]>>,
    pub(super) sets: Vec<RrSet>,
    /// Nodes exactly one label below.
    pub(super) children: u32,
}

impl Node {
    pub(super) const fn new(key: Box<[u8]>) -> Self {
        Self { key, cased: None, sets: Vec::new(), children: 0 }
    }

    /// The name in uncompressed wire form, in the case it was given.
    #[must_use]
    pub fn owner(&self) -> &[u8] {
        self.cased.as_deref().unwrap_or(&self.key)
    }

    /// The name as a key: lower-case wire form.
    #[must_use]
    pub const fn key(&self) -> &[u8] {
        &self.key
    }

    /// The set of a type.
    #[must_use]
    pub fn set(&self, kind: u16) -> Option<&RrSet> {
        self.sets.iter().find(|set| set.kind == kind)
    }

    /// All sets; none for an empty non-terminal.
    #[must_use]
    pub fn sets(&self) -> &[RrSet] {
        &self.sets
    }

    /// True if the name exists only as the owner of an NSEC3 record.
    pub(super) fn is_only_hashed(&self) -> bool {
        self.children == 0
            && self.set(kind::NSEC3).is_some()
            && self.sets.iter().all(|set| matches!(set.kind, kind::NSEC3 | kind::RRSIG))
    }
}

/// Prefetches the nodes' scattered allocations. The loads are independent, so the CPU overlaps their cache misses.
pub(super) fn warm(nodes: &[&Node]) {
    let octet = |octets: &[u8]| octets.first().copied().map_or(0, usize::from);
    let sets =
        nodes.iter().map(|node| octet(&node.key) + node.sets.first().map_or(0, |set| set.packed.len()));
    black_box(sets.sum::<usize>());
    let records = nodes.iter().filter_map(|node| node.sets.first()).map(|set| octet(&set.packed));
    black_box(records.sum::<usize>());
}

/// A shared node that hashes and compares by its key.
#[derive(Debug, Clone)]
pub(super) struct NodeRef(Arc<Node>);

impl NodeRef {
    pub(super) fn new(node: Node) -> Self {
        Self(Arc::new(node))
    }

    /// The node to change: a copy, if another version of the zone shares it.
    pub(super) fn make_mut(&mut self) -> &mut Node {
        Arc::make_mut(&mut self.0)
    }
}

impl Deref for NodeRef {
    type Target = Node;

    fn deref(&self) -> &Node {
        &self.0
    }
}

impl Borrow<[u8]> for NodeRef {
    fn borrow(&self) -> &[u8] {
        &self.key
    }
}

impl PartialEq for NodeRef {
    fn eq(&self, other: &Self) -> bool {
        self.key == other.key
    }
}

impl Eq for NodeRef {}

impl Hash for NodeRef {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.key.hash(state);
    }
}

/// The records of one name and type.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RrSet {
    kind: u16,
    ttl: u32,
    /// Each record's data, prefixed with a 16-bit length.
    packed: Arc<[u8]>,
}

impl RrSet {
    /// A set of records given as wire data; `None` if there are none or one is longer than 65535 octets.
    pub fn new<'d>(kind: u16, ttl: u32, records: impl IntoIterator<Item = &'d [u8]>) -> Option<Self> {
        let mut packed = Vec::new();
        for data in records {
            packed.extend_from_slice(&u16::try_from(data.len()).ok()?.to_be_bytes());
            packed.extend_from_slice(data);
        }
        (!packed.is_empty()).then(|| Self { kind, ttl, packed: packed.into() })
    }

    /// Parses stored records. Invalid ones are skipped and passed to `bad`; equivalent ones are deduplicated (RFC 2181,
    /// section 5).
    pub fn parse(
        rtype: RecordType,
        ttl: Ttl,
        records: &[String],
        mut bad: impl FnMut(&str, RDataError),
    ) -> Option<Self> {
        let mut read = Vec::with_capacity(records.len());
        let mut seen = HashSet::new();
        for text in records {
            match read_stored(rtype, text) {
                Ok(data) => {
                    let wire = data.to_wire();
                    if records.len() == 1 || seen.insert(data) {
                        read.push(wire);
                    }
                }
                Err(error) => bad(text, error),
            }
        }
        Self::new(rtype.number(), ttl.seconds(), read.iter().map(Vec::as_slice))
    }

    /// An empty placeholder.
    pub(super) fn none(kind: u16) -> Self {
        Self { kind, ttl: 0, packed: Arc::default() }
    }

    #[must_use]
    pub const fn kind(&self) -> u16 {
        self.kind
    }

    /// The time to live, in seconds.
    #[must_use]
    pub const fn ttl(&self) -> u32 {
        self.ttl
    }

    /// The data of each record in wire form, names uncompressed.
    pub fn records(&self) -> impl Iterator<Item = &[u8]> + Send {
        self.view().records()
    }

    pub(crate) fn view(&self) -> SetView<'_> {
        SetView { kind: self.kind, ttl: self.ttl, packed: &self.packed }
    }

    pub(super) fn from_view(SetView { kind, ttl, packed }: SetView<'_>) -> Self {
        Self { kind, ttl, packed: packed.into() }
    }

    /// Octets of all its records' data, their lengths included.
    #[must_use]
    pub fn size(&self) -> usize {
        self.packed.len()
    }
}
