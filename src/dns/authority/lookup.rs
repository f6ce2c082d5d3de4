//! Name lookup in a zone: RFC 1034, section 4.3.2, steps 3a to 3c, with the closest encloser of RFC 4592, section
//! 3.3.1.
//!
//! Invariant: at most one map lookup per label, stopping at the first name that does not exist.

use crate::dns::wire::{QName, kind};
use crate::dns::zone::{NodeView, ZoneView};

/// The result of a lookup.
#[derive(Debug, Clone, Copy)]
pub(super) enum Found<'z> {
    /// The name exists, perhaps without records of its own.
    Here(NodeView<'z>),
    /// The name does not exist; these records are synthesised for it.
    Wildcard(NodeView<'z>),
    /// The name is at or below a zone cut. The node has the NS records.
    Cut(NodeView<'z>),
    /// The name is below this node's DNAME record.
    Redirect(NodeView<'z>),
    /// Neither the name nor a wildcard for it exists.
    Nowhere,
}

/// Looks up `name`, which must be the zone's own name or below it. Also returns the label count of the last existing
/// name on the way.
pub(super) fn find<'z>(zone: ZoneView<'z>, name: &QName) -> (Found<'z>, usize) {
    let mut here = zone.apex();
    for labels in zone.origin_labels() + 1..=name.labels() {
        if here.set(kind::DNAME).is_some() {
            return (Found::Redirect(here), labels - 1);
        }
        let Some(node) = zone.node(name.last(labels)) else {
            let wildcard = name.with_wildcard(labels - 1, |key| zone.node(key));
            return (wildcard.map_or(Found::Nowhere, Found::Wildcard), labels - 1);
        };
        if node.set(kind::NS).is_some() {
            return (Found::Cut(node), labels);
        }
        here = node;
    }
    (Found::Here(here), name.labels())
}
