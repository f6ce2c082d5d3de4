//! Read access to a zone in either of its forms, so that queries are answered without unpacking.

use std::borrow::Cow;
use std::sync::Arc;

use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::{PoolId, ZoneId};

use super::chain::Denial;
use super::packed::{PackedNode, PackedZone};
use super::{Node, RrSet, ZoneData, ZoneVersion};

/// A version of a zone as it is kept in memory.
#[derive(Debug)]
pub(crate) enum StoredZone {
    Full(Arc<ZoneData>),
    Packed(PackedZone),
}

impl StoredZone {
    /// Packs the zone if it is small.
    pub(crate) fn compact(zone: ZoneData) -> Self {
        PackedZone::new(&zone).map_or_else(|| Self::Full(Arc::new(zone)), Self::Packed)
    }

    pub(crate) fn view(&self) -> ZoneView<'_> {
        match self {
            Self::Full(zone) => ZoneView::Full(zone),
            Self::Packed(zone) => ZoneView::Packed(zone),
        }
    }

    /// The form that transfers and edits need.
    pub(crate) fn unpacked(&self) -> Option<Arc<ZoneData>> {
        match self {
            Self::Full(zone) => Some(Arc::clone(zone)),
            Self::Packed(zone) => zone.unpack().map(Arc::new),
        }
    }

    pub(crate) fn version(&self) -> Option<ZoneVersion> {
        match self {
            Self::Full(zone) => Some(zone.version.clone()),
            Self::Packed(zone) => zone.version(),
        }
    }

    /// The zone's id, pool and serial.
    pub(crate) fn identity(&self) -> (ZoneId, PoolId, Serial) {
        match self {
            Self::Full(zone) => (zone.version.id, zone.version.pool_id, zone.version.serial),
            Self::Packed(zone) => (zone.id, zone.pool_id, zone.serial),
        }
    }

    /// An estimate of the bytes that it has allocated.
    pub(crate) fn memory(&self) -> usize {
        match self {
            Self::Full(zone) => zone.memory,
            // The allocator rounds sizes up.
            Self::Packed(zone) => zone.size() + zone.size() / 8,
        }
    }
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum ZoneView<'z> {
    Full(&'z ZoneData),
    Packed(&'z PackedZone),
}

/// See [`ZoneData`] for the methods.
impl<'z> ZoneView<'z> {
    pub(crate) fn origin_key(self) -> &'z [u8] {
        match self {
            Self::Full(zone) => zone.origin_key(),
            Self::Packed(zone) => zone.origin_key(),
        }
    }

    pub(crate) fn origin_labels(self) -> usize {
        match self {
            Self::Full(zone) => zone.origin_labels,
            Self::Packed(zone) => zone.origin_labels.into(),
        }
    }

    pub(crate) const fn negative_ttl(self) -> u32 {
        match self {
            Self::Full(zone) => zone.negative_ttl,
            Self::Packed(zone) => zone.negative_ttl,
        }
    }

    pub(crate) const fn is_complete(self) -> bool {
        match self {
            Self::Full(zone) => zone.complete,
            Self::Packed(zone) => zone.complete,
        }
    }

    pub(crate) fn apex(self) -> NodeView<'z> {
        match self {
            Self::Full(zone) => NodeView::Full(zone.apex()),
            Self::Packed(zone) => NodeView::Packed(zone.apex()),
        }
    }

    /// See [`ZoneData::visible_node`].
    pub(crate) fn node(self, key: &[u8]) -> Option<NodeView<'z>> {
        match self {
            Self::Full(zone) => zone.visible_node(key).map(NodeView::Full),
            Self::Packed(zone) => zone.node(key).map(NodeView::Packed),
        }
    }

    /// See [`super::ApexProofs::denial`].
    pub(crate) fn denial(self) -> Denial<'z> {
        match self {
            Self::Full(zone) => zone.apex_proofs.denial(),
            Self::Packed(zone) => zone.denial(),
        }
    }

    /// See [`super::ApexProofs::owners`].
    pub(crate) fn apex_proofs(self) -> [Option<NodeView<'z>>; 2] {
        match self {
            Self::Full(zone) => zone.apex_proofs.owners().map(|owner| owner.map(NodeView::Full)),
            Self::Packed(zone) => zone.apex_proofs().map(|owner| owner.map(NodeView::Packed)),
        }
    }

    pub(crate) fn denial_owner(self, denial: Denial<'_>, key: &[u8]) -> Option<(NodeView<'z>, bool)> {
        match self {
            Self::Full(zone) => zone.denial_owner(denial, key).map(|(node, is)| (NodeView::Full(node), is)),
            Self::Packed(zone) => {
                zone.denial_owner(denial, key).map(|(node, is)| (NodeView::Packed(node), is))
            }
        }
    }
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum NodeView<'z> {
    Full(&'z Node),
    Packed(PackedNode<'z>),
}

/// See [`Node`] for the methods.
impl<'z> NodeView<'z> {
    pub(crate) fn owner(self) -> Cow<'z, [u8]> {
        match self {
            Self::Full(node) => Cow::Borrowed(node.owner()),
            Self::Packed(node) => node.owner(),
        }
    }

    pub(crate) fn set(self, kind: u16) -> Option<SetView<'z>> {
        match self {
            Self::Full(node) => node.set(kind).map(RrSet::view),
            Self::Packed(node) => node.sets().find(|set| set.kind == kind),
        }
    }

    pub(crate) fn sets(self) -> impl Iterator<Item = SetView<'z>> {
        let (full, packed) = match self {
            Self::Full(node) => (node.sets(), PackedNode::default()),
            Self::Packed(node) => (&[][..], node),
        };
        full.iter().map(RrSet::view).chain(packed.sets())
    }

    /// Tells the nodes of one zone apart.
    pub(crate) fn address(self) -> usize {
        match self {
            Self::Full(node) => std::ptr::from_ref(node).addr(),
            Self::Packed(node) => node.sets.as_ptr().addr(),
        }
    }
}

/// A borrowed [`RrSet`].
#[derive(Debug, Clone, Copy)]
pub(crate) struct SetView<'z> {
    pub(crate) kind: u16,
    pub(crate) ttl: u32,
    /// Each record's data, prefixed with a 16-bit length.
    pub(crate) packed: &'z [u8],
}

impl<'z> SetView<'z> {
    pub(crate) fn records(self) -> impl Iterator<Item = &'z [u8]> + Send {
        let mut rest = self.packed;
        std::iter::from_fn(move || take_field(&mut rest))
    }

    /// The records after a rotation by `steps`, in two parts. `None` if there are fewer than two records.
    pub(crate) fn rotated(self, steps: u16) -> Option<[Self; 2]> {
        let count = self.records().count();
        if count < 2 {
            return None;
        }
        let skipped = self.records().take(usize::from(steps) % count);
        let offset = skipped.map(|data| size_of::<u16>() + data.len()).sum();
        let (front, back) = self.packed.split_at_checked(offset)?;
        Some([Self { packed: back, ..self }, Self { packed: front, ..self }])
    }
}

/// Splits off a field that is prefixed with its 16-bit length.
pub(super) fn take_field<'z>(rest: &mut &'z [u8]) -> Option<&'z [u8]> {
    let (length, after) = rest.split_first_chunk()?;
    let field;
    (field, *rest) = after.split_at_checked(usize::from(u16::from_be_bytes(*length)))?;
    Some(field)
}
