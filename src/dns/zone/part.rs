//! Parts of a zone, for detecting what changed between versions.
//!
//! Invariants: each node of a version is in exactly one part. A mark fits a part only if the part holds the very same
//! nodes.

use std::collections::HashSet;
use std::sync::{Arc, Weak};

use super::node::{Node, NodeRef};
use super::{ZoneData, all_nodes};

/// Shards per part. One change invalidates a whole part.
const SHARDS: usize = 16;

/// Some nodes of a version of a zone.
#[derive(Debug, Clone, Copy)]
pub struct Part<'z> {
    shards: &'z [Arc<HashSet<NodeRef>>],
}

/// Identifies a part without keeping it alive.
#[derive(Debug)]
pub struct PartMark(Box<[Weak<HashSet<NodeRef>>]>);

impl<'z> Part<'z> {
    /// The nodes, in a stable order.
    pub fn nodes(self) -> impl Iterator<Item = &'z Node> + Send {
        all_nodes(self.shards)
    }

    #[must_use]
    pub fn mark(self) -> PartMark {
        PartMark(self.shards.iter().map(Arc::downgrade).collect())
    }
}

impl PartMark {
    /// True if `part` is the marked part, unchanged. The weak pointers keep the shards' addresses from being reused,
    /// and changing a marked shard moves it.
    #[must_use]
    pub fn fits(&self, part: Part<'_>) -> bool {
        self.0.len() == part.shards.len()
            && self
                .0
                .iter()
                .zip(part.shards)
                .all(|(mark, shard)| std::ptr::eq(mark.as_ptr(), Arc::as_ptr(shard)))
    }
}

impl ZoneData {
    /// All parts, starting with the one that holds the apex.
    pub fn parts(&self) -> impl Iterator<Item = Part<'_>> + Send {
        let parts = || self.shards.chunks(SHARDS).map(|shards| Part { shards });
        let first = self.shard_of(&self.origin_key) / SHARDS;
        parts().skip(first).chain(parts().take(first))
    }
}
