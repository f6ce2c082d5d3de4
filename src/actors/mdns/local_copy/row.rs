//! The stored form of one zone: a header with a checksum, and the RRsets in DNS wire format.
//!
//! Invariant: the header names the zone and has the digest of its RRsets, so damaged or misplaced bytes never decode.

use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::ids::{PoolId, ZoneId};
use ordain_domain::zone::generation::Generation;
use ordain_store::repo::published::PublishedZone;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::dns::wire::{kind, rrsig};
use crate::dns::zone::{RrSet, SetView, ZoneData, ZoneEdit, ZoneVersion};

/// SQLite takes no value of a gigabyte.
const MAX_SIZE: usize = 900_000_000;

type Digest = [u8; 8];

/// A zone's entry in the directory.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Entry {
    pub(super) id: ZoneId,
    pub(super) pool_id: PoolId,
    pub(super) name: Name,
    serial: Serial,
    pub(super) generation: Generation,
    default_ttl: Ttl,
    /// The zone cannot be served, and its parent must not deny its names.
    pub(super) is_missing: bool,
}

impl From<ZoneVersion> for Entry {
    fn from(ZoneVersion { id, pool_id, origin, generation, serial, default_ttl }: ZoneVersion) -> Self {
        Self { id, pool_id, name: origin, serial, generation, default_ttl, is_missing: false }
    }
}

impl From<PublishedZone> for Entry {
    fn from(
        PublishedZone { id, pool_id, name, ttl, serial, generation, missing, .. }: PublishedZone,
    ) -> Self {
        Self { id, pool_id, name, serial, generation, default_ttl: ttl, is_missing: missing }
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Header {
    pub(super) entry: Entry,
    /// The bytes of the RRsets.
    pub(super) size: usize,
    digest: Digest,
}

impl Header {
    pub(super) fn encode(&self) -> Option<Vec<u8>> {
        bincode::serde::encode_to_vec(self, bincode::config::standard()).ok().map(with_checksum)
    }

    pub(super) fn decode(stored: &[u8]) -> Option<Self> {
        let decoded = bincode::serde::decode_from_slice(verified(stored)?, bincode::config::standard());
        decoded.ok().map(|(header, _)| header)
    }

    pub(super) fn fits(&self, sets: &[u8]) -> bool {
        digest(sets) == self.digest
    }

    /// Builds the zone from its stored RRsets. With `only_soa`, the others are left out.
    pub(super) fn zone(&self, sets: &[u8], only_soa: bool) -> Option<ZoneData> {
        let Entry { id, pool_id, name, serial, generation, default_ttl, .. } = self.entry.clone();
        let mut edit =
            ZoneEdit::new(ZoneVersion { id, pool_id, origin: name, generation, serial, default_ttl }, 0);
        let mut rest = self.fits(sets).then_some(sets)?;
        while !rest.is_empty() {
            let (owner, set) = take_set(&mut rest)?;
            if !only_soa || set.kind() == kind::SOA {
                edit.put(&owner, set).ok()?;
            }
        }
        if only_soa {
            edit.only_soa();
        }
        edit.finish().ok()
    }
}

#[derive(Debug)]
pub(super) struct Row {
    pub(super) header: Header,
    pub(super) sets: Vec<u8>,
    /// When the first of its signatures expires, in seconds since 1970.
    pub(super) signed_until: Option<u32>,
}

impl Row {
    pub(super) fn of(zone: &ZoneData) -> Self {
        let entry = Entry::from(zone.version().clone());
        let mut sets = Vec::new();
        let mut signed_until = None;
        for node in zone.nodes() {
            for set in node.sets() {
                sets.extend_from_slice(node.owner());
                sets.extend_from_slice(&set.kind().to_be_bytes());
                sets.extend_from_slice(&set.ttl().to_be_bytes());
                sets.extend_from_slice(&u32::try_from(set.size()).unwrap_or(u32::MAX).to_be_bytes());
                sets.extend_from_slice(set.view().packed);
            }
            let signatures = node.set(kind::RRSIG).into_iter().flat_map(RrSet::records);
            signed_until = signatures.filter_map(rrsig::expiration).chain(signed_until).min();
        }
        if sets.len() > MAX_SIZE {
            return Self::missing(entry);
        }
        Self { header: Header { entry, size: sets.len(), digest: digest(&sets) }, sets, signed_until }
    }

    pub(super) fn missing(entry: Entry) -> Self {
        let header = Header { entry: Entry { is_missing: true, ..entry }, size: 0, digest: digest(&[]) };
        Self { header, sets: Vec::new(), signed_until: None }
    }
}

fn take_set(rest: &mut &[u8]) -> Option<(Name, RrSet)> {
    let (owner, length) = Name::from_wire(rest).ok()?;
    let (kind, after) = rest.get(length..)?.split_first_chunk()?;
    let (ttl, after) = after.split_first_chunk()?;
    let (size, after) = after.split_first_chunk()?;
    let (packed, after) = after.split_at_checked(usize::try_from(u32::from_be_bytes(*size)).ok()?)?;
    *rest = after;
    let set = SetView { kind: u16::from_be_bytes(*kind), ttl: u32::from_be_bytes(*ttl), packed };
    Some((owner, RrSet::new(set.kind, set.ttl, set.records())?))
}

pub(super) fn with_checksum(mut bytes: Vec<u8>) -> Vec<u8> {
    bytes.extend(digest(&bytes));
    bytes
}

/// The bytes before the checksum, if that is right.
pub(super) fn verified(stored: &[u8]) -> Option<&[u8]> {
    let (bytes, checksum) = stored.split_last_chunk()?;
    (digest(bytes) == *checksum).then_some(bytes)
}

fn digest(bytes: &[u8]) -> Digest {
    Sha256::digest(bytes).first_chunk().copied().unwrap_or_default()
}
