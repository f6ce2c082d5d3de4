//! What the signer stores for one owner name.
//!
//! The stored form is a sequence of sets: type (2 octets), TTL (4), digest (16), then the generated records and the
//! signatures, each as a count (2) of items with a length (2) in front.

use super::canonical::{owner_of_hash, push_hex};
use super::{NSEC, NSEC3, RRSIG};
use crate::dns::name::Name;
use crate::dns::record_type::RecordType;
use crate::dns::ttl::Ttl;
use crate::time::Timestamp;

/// Offset of the expiration in RRSIG data.
const EXPIRATION_AT: usize = 8;
/// NSEC3 data up to the next hash: SHA-1, no flags, no further iterations, no salt, and the hash's length.
pub(super) const NSEC3_HEADER: [u8; 6] = [1, 0, 0, 0, 0, 20];

/// The signatures of one RRset.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SignedSet {
    pub kind: u16,
    pub ttl: u32,
    /// Identifies the signed data and the keys, so that unchanged signatures are kept.
    pub(super) digest: [u8; 16],
    /// The records, if the signer generates them. Empty for a recordset of the zone.
    pub generated: Vec<Vec<u8>>,
    /// RRSIG data.
    pub signatures: Vec<Vec<u8>>,
}

/// A name that has recordsets or an NSEC3 record. Names below a delegation are included, without signatures.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Owner {
    pub name: Name,
    /// The zone has recordsets at this name.
    pub has_data: bool,
    pub sets: Vec<SignedSet>,
}

impl SignedSet {
    pub(super) fn expiry(&self) -> Option<Timestamp> {
        let seconds =
            |data: &Vec<u8>| data.get(EXPIRATION_AT..)?.first_chunk().copied().map(u32::from_be_bytes);
        let seconds = self.signatures.iter().filter_map(seconds).min()?;
        Some(Timestamp::from_micros(i64::from(seconds) * 1_000_000))
    }
}

impl Owner {
    /// When its first signature expires.
    pub fn expiry(&self) -> Option<Timestamp> {
        self.sets.iter().filter_map(SignedSet::expiry).min()
    }

    /// True if it has an NSEC or NSEC3 record.
    pub fn is_linked(&self) -> bool {
        self.sets.iter().any(|set| matches!(set.kind, NSEC | NSEC3))
    }

    /// The next owner and the type bitmap of its NSEC or NSEC3 record.
    pub(super) fn link(&self, apex: &Name) -> Option<(Name, &[u8])> {
        let set = self.sets.iter().find(|set| matches!(set.kind, NSEC | NSEC3))?;
        let data = set.generated.first()?;
        if set.kind == NSEC {
            let (next, length) = Name::from_wire(data).ok()?;
            return Some((next, data.get(length..)?));
        }
        let (hash, types) = data.strip_prefix(&NSEC3_HEADER)?.split_at_checked(20)?;
        Some((owner_of_hash(hash, apex)?, types))
    }

    /// The RRsets to serve, with records in the generic text form. All signatures form one RRSIG set, whose TTL has no
    /// meaning: each is served with its Original TTL.
    pub fn served(&self) -> impl Iterator<Item = (RecordType, Ttl, Vec<String>)> {
        let text = |data: &Vec<u8>| {
            let mut text = format!("\\# {} ", data.len());
            push_hex(&mut text, data);
            text
        };
        let signatures = self.sets.iter().flat_map(|set| &set.signatures).map(text).collect();
        let generated =
            self.sets.iter().map(move |set| (set.kind, set.ttl, set.generated.iter().map(text).collect()));
        let sets = generated.chain([(RRSIG, 0, signatures)]);
        sets.filter(|(_, _, records): &(_, _, Vec<_>)| !records.is_empty())
            .map(|(kind, ttl, records)| (RecordType::from_number(kind), Ttl::from_wire(ttl), records))
    }

    pub fn encode_sets(&self) -> Vec<u8> {
        let mut out = Vec::new();
        let length = |length: usize| u16::try_from(length).unwrap_or(u16::MAX).to_be_bytes();
        for set in &self.sets {
            out.extend(set.kind.to_be_bytes());
            out.extend(set.ttl.to_be_bytes());
            out.extend(set.digest);
            for items in [&set.generated, &set.signatures] {
                out.extend(length(items.len()));
                for item in items {
                    out.extend(length(item.len()));
                    out.extend_from_slice(item);
                }
            }
        }
        out
    }

    /// The inverse of [`Self::encode_sets`].
    pub fn decode_sets(mut octets: &[u8]) -> Option<Vec<SignedSet>> {
        let (rest, mut sets) = (&mut octets, Vec::new());
        while !rest.is_empty() {
            sets.push(SignedSet {
                kind: u16::from_be_bytes(take(rest)?),
                ttl: u32::from_be_bytes(take(rest)?),
                digest: take(rest)?,
                generated: take_items(rest)?,
                signatures: take_items(rest)?,
            });
        }
        Some(sets)
    }
}

fn take<const N: usize>(rest: &mut &[u8]) -> Option<[u8; N]> {
    rest.split_off(..N)?.try_into().ok()
}

fn take_items(rest: &mut &[u8]) -> Option<Vec<Vec<u8>>> {
    let count = u16::from_be_bytes(take(rest)?);
    let item = |_| {
        let length = u16::from_be_bytes(take(rest)?);
        rest.split_off(..usize::from(length)).map(<[u8]>::to_vec)
    };
    (0..count).map(item).collect()
}
