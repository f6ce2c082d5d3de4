//! A small zone in one allocation, which takes about a tenth of the memory of a [`ZoneData`].
//!
//! The octets are a sequence of fields, each prefixed with its 16-bit length: the zone's key, its name if the case
//! differs, and four fields for each node (see [`PackedNode`]). Lookups scan the nodes.
//!
//! Invariants: the apex is the first node, and unpacking gives back the same records with the same case.

use std::borrow::Cow;

use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::ids::{PoolId, ZoneId};
use ordain_domain::zone::generation::Generation;

use super::chain::{self, Denial};
use super::view::{SetView, take_field};
use super::{Node, RrSet, ZoneData, ZoneEdit, ZoneVersion};
use crate::dns::wire::{QName, kind};

/// Limits that keep scanning and repacking cheap.
const MAX_NAMES: usize = 64;
const MAX_RECORDS: usize = 512;
/// A position that no node has.
const NO_NODE: u8 = u8::MAX;

#[derive(Debug)]
pub(crate) struct PackedZone {
    pub(super) id: ZoneId,
    pub(super) pool_id: PoolId,
    generation: Generation,
    pub(super) serial: Serial,
    default_ttl: Ttl,
    pub(super) negative_ttl: u32,
    pub(super) origin_labels: u8,
    pub(super) complete: bool,
    /// The positions of the nodes of [`super::ApexProofs::owners`].
    apex_proofs: [u8; 2],
    octets: Box<[u8]>,
}

/// A name of a [`PackedZone`].
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct PackedNode<'z> {
    origin: &'z [u8],
    /// The key without the zone's name. Empty for a name that only owns an NSEC3 record, so no lookup finds it.
    relative: &'z [u8],
    /// The whole name, unless it is `relative` followed by `origin`.
    spelled: &'z [u8],
    /// Its link in the chain in use, or empty.
    link: &'z [u8],
    /// For each set its type, its TTL and a field with its records.
    pub(super) sets: &'z [u8],
}

impl PackedZone {
    /// `None` if the zone is too large.
    pub(super) fn new(zone: &ZoneData) -> Option<Self> {
        if zone.records > MAX_RECORDS
            || zone.shards.iter().map(|shard| shard.len()).sum::<usize>() > MAX_NAMES
        {
            return None;
        }
        let (version, origin, denial) = (&zone.version, zone.origin_key(), zone.apex_proofs.denial());
        let (mut octets, mut sets) = (Vec::with_capacity(1024), Vec::with_capacity(256));
        let name = version.origin.to_wire();
        put_field(&mut octets, origin)?;
        put_field(&mut octets, if name == origin { &[] } else { &name })?;
        let link = |node: &Node| {
            node.set(denial.kind()).and_then(Denial::of).filter(|own| *own == denial)?;
            Some(denial.link(&QName::read(node.key())?, zone.origin_labels))
        };
        let nodes = || std::iter::once(zone.apex()).chain(zone.nodes().filter(|node| node.key() != origin));
        let position = |owner: &Node| u8::try_from(nodes().position(|node| node.key() == owner.key())?).ok();
        for node in nodes() {
            let is_visible = zone.visible_node(node.key()).is_some();
            put_field(&mut octets, if is_visible { node.key().strip_suffix(origin)? } else { &[] })?;
            put_field(&mut octets, if is_visible && node.cased.is_none() { &[] } else { node.owner() })?;
            put_field(&mut octets, &link(node).unwrap_or_default())?;
            sets.clear();
            for set in node.sets().iter().map(RrSet::view) {
                sets.extend(set.kind.to_be_bytes());
                sets.extend(set.ttl.to_be_bytes());
                put_field(&mut sets, set.packed)?;
            }
            put_field(&mut octets, &sets)?;
        }
        Some(Self {
            id: version.id,
            pool_id: version.pool_id,
            generation: version.generation,
            serial: version.serial,
            default_ttl: version.default_ttl,
            negative_ttl: zone.negative_ttl,
            origin_labels: u8::try_from(zone.origin_labels).ok()?,
            complete: zone.complete,
            apex_proofs: zone.apex_proofs.owners().map(|owner| owner.and_then(position).unwrap_or(NO_NODE)),
            // A copy, because shrinking may keep the larger allocation.
            octets: octets.as_slice().into(),
        })
    }

    pub(super) fn unpack(&self) -> Option<ZoneData> {
        let mut edit = ZoneEdit::new(self.version()?, 0);
        if !self.complete {
            edit.only_soa();
        }
        for node in self.nodes() {
            let (owner, _) = Name::from_wire(&node.owner()).ok()?;
            for set in node.sets() {
                edit.put(&owner, RrSet::from_view(set)).ok()?;
            }
        }
        edit.finish().ok()
    }

    pub(super) fn version(&self) -> Option<ZoneVersion> {
        let (key, name, _) = self.parts();
        let (origin, _) = Name::from_wire(if name.is_empty() { key } else { name }).ok()?;
        let Self { id, pool_id, generation, serial, default_ttl, .. } = *self;
        Some(ZoneVersion { id, pool_id, origin, generation, serial, default_ttl })
    }

    pub(super) fn size(&self) -> usize {
        self.octets.len()
    }

    pub(super) fn origin_key(&self) -> &[u8] {
        self.parts().0
    }

    pub(super) fn apex(&self) -> PackedNode<'_> {
        self.nodes().next().unwrap_or_default()
    }

    /// See [`ZoneData::visible_node`].
    pub(super) fn node(&self, key: &[u8]) -> Option<PackedNode<'_>> {
        let relative = key.strip_suffix(self.origin_key())?;
        self.nodes().find(|node| node.relative == relative)
    }

    /// See [`super::ApexProofs::denial`].
    pub(super) fn denial(&self) -> Denial<'_> {
        // The links of the NSEC chain start with an empty label.
        let hashed =
            self.nodes().find(|node| !node.link.is_empty()).filter(|node| !node.link.starts_with(&[0]));
        let set = hashed.and_then(|node| node.sets().find(|set| set.kind == kind::NSEC3));
        set.and_then(|set| Denial::nsec3(set.records().next()?)).unwrap_or(Denial::Nsec)
    }

    /// See [`super::ApexProofs::owners`].
    pub(super) fn apex_proofs(&self) -> [Option<PackedNode<'_>>; 2] {
        self.apex_proofs.map(|at| (at != NO_NODE).then(|| self.nodes().nth(at.into())).flatten())
    }

    /// See [`ZoneData::denial_owner`].
    pub(super) fn denial_owner(&self, denial: Denial<'_>, key: &[u8]) -> Option<(PackedNode<'_>, bool)> {
        let wanted = denial.link_for(key, self.origin_labels.into());
        let linked = || self.nodes().filter(|node| !node.link.is_empty());
        let order = |one: &PackedNode<'_>, other: &PackedNode<'_>| chain::order(one.link, other.link);
        let before = linked().filter(|node| chain::order(node.link, &wanted).is_le()).max_by(order);
        before.or_else(|| linked().max_by(order)).map(|node| (node, node.link == wanted))
    }

    fn nodes(&self) -> impl Iterator<Item = PackedNode<'_>> {
        let (origin, _, mut rest) = self.parts();
        std::iter::from_fn(move || {
            let mut field = || take_field(&mut rest);
            Some(PackedNode { origin, relative: field()?, spelled: field()?, link: field()?, sets: field()? })
        })
    }

    /// The zone's key, its name and its nodes.
    fn parts(&self) -> (&[u8], &[u8], &[u8]) {
        let mut rest = &*self.octets;
        (take_field(&mut rest).unwrap_or_default(), take_field(&mut rest).unwrap_or_default(), rest)
    }
}

impl<'z> PackedNode<'z> {
    pub(super) fn owner(self) -> Cow<'z, [u8]> {
        match (self.spelled, self.relative) {
            ([], []) => Cow::Borrowed(self.origin),
            ([], relative) => Cow::Owned([relative, self.origin].concat()),
            (spelled, _) => Cow::Borrowed(spelled),
        }
    }

    pub(super) fn sets(self) -> impl Iterator<Item = SetView<'z>> {
        let mut rest = self.sets;
        std::iter::from_fn(move || {
            let (kind, after) = rest.split_first_chunk()?;
            let ttl;
            (ttl, rest) = after.split_first_chunk()?;
            let (kind, ttl) = (u16::from_be_bytes(*kind), u32::from_be_bytes(*ttl));
            Some(SetView { kind, ttl, packed: take_field(&mut rest)? })
        })
    }
}

fn put_field(octets: &mut Vec<u8>, field: &[u8]) -> Option<()> {
    octets.extend(u16::try_from(field.len()).ok()?.to_be_bytes());
    octets.extend_from_slice(field);
    Some(())
}
