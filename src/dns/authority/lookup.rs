//! Name lookup in a zone: RFC 1034, section 4.3.2, steps 3a to 3c, with the closest encloser of RFC 4592, section
//! 3.3.1.
//!
//! Invariant: at most one map lookup per label, stopping at the first name that does not exist.

use crate::dns::wire::{QName, kind};
use crate::dns::zone::{Node, NodeView, ZoneData, ZoneView};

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
    match find(ZoneView::Full(zone), name) {
        (Found::Here(NodeView::Full(node)), _) => Located::Here(node),
        (Found::Wildcard(NodeView::Full(node)), _) => Located::Wildcard(node),
        (Found::Cut(NodeView::Full(node)), labels) => Located::Cut { node, labels },
        (Found::Redirect(NodeView::Full(node)), labels) => Located::Redirect { node, labels },
        _ => Located::Nowhere,
    }
}

/// [`Located`] for a zone in either form.
#[derive(Debug, Clone, Copy)]
pub(super) enum Found<'z> {
    Here(NodeView<'z>),
    Wildcard(NodeView<'z>),
    Cut(NodeView<'z>),
    Redirect(NodeView<'z>),
    Nowhere,
}

/// Like [`locate`]. Also returns the label count of the last existing name on the way.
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
