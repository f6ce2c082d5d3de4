//! Name lookup in a zone: RFC 1034, section 4.3.2, steps 3a to 3c, with the closest encloser of RFC 4592, section
//! 3.3.1.
//!
//! Invariant: at most one map lookup per label, stopping at the first name that does not exist.

use crate::dns::wire::{QName, kind};
use crate::dns::zone::{Node, ZoneData};

/// The result of a lookup.
#[derive(Debug, Clone, Copy)]
pub enum Located<'z> {
    /// The name exists, perhaps without records of its own.
    Here(&'z Node),
    /// The name does not exist; these records are synthesised for it.
    Wildcard(&'z Node),
    /// The name is at or below a zone cut.
    Cut {
        /// The node with the NS records.
        node: &'z Node,
        /// The label count of the node's name.
        labels: usize,
    },
    /// The name is below a DNAME record.
    Redirect {
        /// The node with the DNAME record.
        node: &'z Node,
        /// The label count of the node's name.
        labels: usize,
    },
    /// Neither the name nor a wildcard for it exists.
    Nowhere,
}

/// Looks up `name`, which must be the zone's own name or below it.
#[must_use]
pub fn locate<'z>(zone: &'z ZoneData, name: &QName) -> Located<'z> {
    let mut here = zone.apex();
    for labels in zone.origin_labels() + 1..=name.labels() {
        if here.set(kind::DNAME).is_some() {
            return Located::Redirect { node: here, labels: labels - 1 };
        }
        let Some(node) = zone.visible_node(name.last(labels)) else {
            let wildcard = name.with_wildcard(labels - 1, |key| zone.node(key));
            return wildcard.map_or(Located::Nowhere, Located::Wildcard);
        };
        if node.set(kind::NS).is_some() {
            return Located::Cut { node, labels };
        }
        here = node;
    }
    Located::Here(here)
}

/// The label count of the longest ancestor of `name` that exists.
pub(super) fn closest_encloser(zone: &ZoneData, name: &QName) -> usize {
    let below = zone.origin_labels() + 1..=name.labels();
    zone.origin_labels() + below.take_while(|labels| zone.visible_node(name.last(*labels)).is_some()).count()
}
