//! Builds a version of a zone, from scratch or from an earlier version.
//!
//! Invariants: the earlier version is not modified. A finished version has exactly one SOA record, at the apex, and no
//! out-of-zone names.

use std::collections::HashSet;
use std::sync::Arc;

use ordain_domain::dns::name::Name;
use thiserror::Error;

use super::apex_proofs::ApexProofs;
use super::chain::{Chains, Denial};
use super::node::{Node, NodeRef, RrSet};
use super::{ZoneData, ZoneVersion, is_meta, soa_minimum};
use crate::dns::wire::{QName, kind};

/// The target number of names per shard. A change copies one shard.
const SHARD_NAMES: usize = 256;
/// The average shard size above which a zone is resharded.
const SHARD_NAMES_MAX: usize = 2048;
const MAX_SHARDS: usize = 1 << 14;
/// Estimated bytes beyond the names and data, for a zone, a node, a set and a denial record's place in its chain.
const ZONE_MEMORY: usize = 512;
const NODE_MEMORY: usize = 112;
const SET_MEMORY: usize = 56;
const LINK_MEMORY: usize = 64;

/// Why a set cannot be in the zone, or the zone cannot be served.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum EditError {
    /// The owner is neither the zone's name nor below it.
    #[error("{name} is not in zone {origin}")]
    OutOfZone { name: Name, origin: Name },
    /// A meta-type, or a SOA record below the apex.
    #[error("{name} cannot have records of type {kind}")]
    Misplaced { name: Name, kind: u16 },
    /// There is not exactly one SOA record, or it is cut short.
    #[error("zone {origin} has no proper SOA record")]
    NoSoa { origin: Name },
}

/// A version being built.
#[derive(Debug)]
pub struct ZoneEdit {
    pub(super) data: ZoneData,
}

impl ZoneEdit {
    /// Starts an empty version; `expected` is about how many names it will have.
    #[must_use]
    pub fn new(version: ZoneVersion, expected: usize) -> Self {
        let origin = version.origin.to_wire();
        let mut apex = Node::new(origin.to_ascii_lowercase().into());
        apex.cased = cased(&origin, &apex.key);
        let apex = NodeRef::new(apex);
        let mut data = ZoneData {
            origin_key: apex.key.clone(),
            origin_labels: version.origin.label_count(),
            version,
            soa: RrSet::none(kind::SOA),
            negative_ttl: 0,
            records: 0,
            memory: ZONE_MEMORY,
            complete: true,
            shards: empty_shards(expected),
            apex: apex.clone(),
            chains: Chains::default(),
            apex_proofs: ApexProofs::default(),
        };
        insert(&mut data, apex);
        Self { data }
    }

    /// Starts from an earlier version of the same zone.
    #[must_use]
    pub fn from(earlier: &ZoneData, version: ZoneVersion) -> Self {
        Self { data: ZoneData { version, ..earlier.clone() } }
    }

    /// Marks the version as holding only its SOA; the other records stay in the database.
    pub fn only_soa(&mut self) {
        self.data.complete = false;
    }

    /// Replaces the set of a name and type.
    ///
    /// # Errors
    /// If the zone cannot have such a set.
    pub fn put(&mut self, name: &Name, set: RrSet) -> Result<(), EditError> {
        let path = self.path(name)?;
        let kind = set.kind();
        if is_meta(kind) || kind == kind::SOA && path.depth > 0 {
            return Err(EditError::Misplaced { name: name.clone(), kind });
        }
        for depth in 0..=path.depth {
            self.ensure(&path.name, self.data.origin_labels + depth);
        }
        self.relink(&path.name, kind, Some(&set));
        self.data.records += set.records().count();
        self.data.memory += SET_MEMORY + set.size();
        let owner = name.to_wire();
        let removed = self.change(path.name.key(), |node| {
            if node.sets.is_empty() {
                node.cased = cased(&owner, &node.key);
            }
            let removed = take(node, kind);
            node.sets.reserve_exact(1);
            node.sets.push(set);
            removed
        });
        self.uncount(removed);
        Ok(())
    }

    /// Removes an RRset, and any names that become empty. Fails if the name is outside the zone.
    pub fn remove(&mut self, name: &Name, kind: u16) -> Result<(), EditError> {
        let path = self.path(name)?;
        if self.data.node(path.name.key()).and_then(|node| node.set(kind)).is_none() {
            return Ok(());
        }
        self.relink(&path.name, kind, None);
        let removed = self.change(path.name.key(), |node| take(node, kind));
        self.uncount(removed);
        for depth in (1..=path.depth).rev() {
            let labels = self.data.origin_labels + depth;
            let key = path.name.last(labels);
            let vanishes = self.data.node(key).is_some_and(|n| n.sets.is_empty() && n.children == 0);
            if !vanishes {
                break;
            }
            self.shard(key, |shard| shard.remove(key));
            self.data.memory = self.data.memory.saturating_sub(NODE_MEMORY + key.len());
            self.change(path.name.last(labels - 1), |parent| {
                parent.children = parent.children.saturating_sub(1);
            });
        }
        Ok(())
    }

    /// Completes the version.
    ///
    /// # Errors
    /// If the apex has not exactly one SOA record.
    pub fn finish(mut self) -> Result<ZoneData, EditError> {
        let data = &mut self.data;
        let no_soa = || EditError::NoSoa { origin: data.version.origin.clone() };
        let apex = data.shared_node(&data.origin_key).cloned().ok_or_else(no_soa)?;
        let soa = apex.set(kind::SOA).cloned().ok_or_else(no_soa)?;
        let minimum = match (soa.records().next(), soa.records().nth(1)) {
            (Some(only), None) => soa_minimum(only).ok_or_else(no_soa)?,
            _ => return Err(no_soa()),
        };
        data.negative_ttl = minimum.min(soa.ttl());
        data.soa = soa;
        data.apex = apex;
        data.apex_proofs = ApexProofs::of(data);
        let names: usize = data.shards.iter().map(|s| s.len()).sum();
        if names > data.shards.len() * SHARD_NAMES_MAX && data.shards.len() < MAX_SHARDS {
            reshard(data, names);
        }
        Ok(self.data)
    }

    fn path(&self, name: &Name) -> Result<Path, EditError> {
        let out = || EditError::OutOfZone { name: name.clone(), origin: self.data.version.origin.clone() };
        let key = QName::read(&name.to_wire()).ok_or_else(out)?;
        let depth = key.labels().checked_sub(self.data.origin_labels).ok_or_else(out)?;
        if key.last(self.data.origin_labels) != &*self.data.origin_key {
            return Err(out());
        }
        Ok(Path { name: key, depth })
    }

    fn uncount(&mut self, removed: Option<RrSet>) {
        let Some(set) = removed else { return };
        self.data.records = self.data.records.saturating_sub(set.records().count());
        self.data.memory = self.data.memory.saturating_sub(SET_MEMORY + set.size());
    }

    /// Updates the order of denial records before a set is replaced by `new`.
    fn relink(&mut self, owner: &QName, kind: u16, new: Option<&RrSet>) {
        if !matches!(kind, kind::NSEC | kind::NSEC3) {
            return;
        }
        let link = |set| Some(Denial::of(set)?.link(owner, self.data.origin_labels));
        let old = self.data.node(owner.key()).and_then(|node| node.set(kind)).and_then(link);
        let new = new.and_then(link);
        if old == new {
            return;
        }
        if let Some(old) = old {
            self.data.chains.remove(&old);
            self.data.memory = self.data.memory.saturating_sub(LINK_MEMORY + old.len());
        }
        if let Some(new) = new {
            self.data.chains.insert(&new);
            self.data.memory += LINK_MEMORY + new.len();
        }
    }

    /// Creates the node for the name's last `labels` labels. Its parent must exist.
    fn ensure(&mut self, name: &QName, labels: usize) {
        let key = name.last(labels);
        if self.data.node(key).is_some() {
            return;
        }
        insert(&mut self.data, NodeRef::new(Node::new(key.into())));
        self.data.memory += NODE_MEMORY + key.len();
        self.change(name.last(labels.saturating_sub(1)), |parent| parent.children += 1);
    }

    /// Changes a node; one that is not there is left alone.
    fn change<T: Default>(&mut self, key: &[u8], change: impl FnOnce(&mut Node) -> T) -> T {
        self.shard(key, |shard| {
            let Some(mut node) = shard.take(key) else { return T::default() };
            let result = change(node.make_mut());
            shard.insert(node);
            result
        })
        .unwrap_or_default()
    }

    fn shard<T>(&mut self, key: &[u8], change: impl FnOnce(&mut HashSet<NodeRef>) -> T) -> Option<T> {
        let at = self.data.shard_of(key);
        self.data.shards.get_mut(at).map(|shard| change(Arc::make_mut(shard)))
    }
}

/// A name of the zone; `depth` labels below the apex.
struct Path {
    name: QName,
    depth: usize,
}

fn insert(data: &mut ZoneData, node: NodeRef) {
    let at = data.shard_of(&node.key);
    if let Some(shard) = data.shards.get_mut(at) {
        Arc::make_mut(shard).insert(node);
    }
}

fn empty_shards(expected: usize) -> Box<[Arc<HashSet<NodeRef>>]> {
    let count = (expected / SHARD_NAMES).next_power_of_two().clamp(1, MAX_SHARDS);
    (0..count).map(|_| Arc::default()).collect()
}

fn reshard(data: &mut ZoneData, names: usize) {
    let old = std::mem::replace(&mut data.shards, empty_shards(names));
    for node in old.iter().flat_map(|shard| shard.iter()) {
        insert(data, node.clone());
    }
}

fn take(node: &mut Node, kind: u16) -> Option<RrSet> {
    let at = node.sets.iter().position(|set| set.kind() == kind)?;
    Some(node.sets.remove(at))
}

fn cased(owner: &[u8], key: &[u8]) -> Option<Box<[u8]>> {
    (owner != key).then(|| owner.into())
}
