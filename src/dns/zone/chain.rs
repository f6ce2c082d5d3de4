//! The NSEC and NSEC3 owners of a zone in canonical order (RFC 4034, section 6.1), for finding the record that matches
//! or covers a name.
//!
//! An entry, or link, is a label that identifies the chain, followed by the owner's labels from the apex downwards.
//! Several chains exist while a zone changes its kind of denial or its NSEC3 parameters.
//!
//! Each link is an allocation of its own, so a search compares their [heads](head), which are stored in the arrays. It
//! reads a link only if the heads are equal.
//!
//! Invariants: links are sorted and distinct, and no chunk is empty. A change copies one chunk.

use std::cmp::Ordering;
use std::sync::Arc;

use sha1::{Digest as _, Sha1};

use super::node::RrSet;
use crate::dns::wire::{QName, kind};

/// A chunk that grows beyond this is split in two.
const MAX_CHUNK: usize = 512;
/// Every negative answer computes about three hashes, so a master must not choose their cost freely (RFC 9276).
const MAX_ITERATIONS: u16 = 150;
/// The only NSEC3 hash algorithm.
const SHA1: u8 = 1;
/// Sorts after every hashed owner name.
const AFTER_ALL_HASHES: &[u8] = b"\x01\xff";

/// How a zone proves that names and types do not exist.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Denial<'z> {
    Nsec,
    Nsec3 { iterations: u16, salt: &'z [u8] },
}

impl<'z> Denial<'z> {
    /// Reads the parameters at the start of NSEC3 or NSEC3PARAM data. `None` if they are malformed or unsupported.
    pub(super) fn nsec3(data: &'z [u8]) -> Option<Self> {
        let (&[algorithm, _flags, high, low, length], rest) = data.split_first_chunk()?;
        let (iterations, salt) = (u16::from_be_bytes([high, low]), rest.get(..usize::from(length))?);
        (algorithm == SHA1 && iterations <= MAX_ITERATIONS).then_some(Self::Nsec3 { iterations, salt })
    }

    /// The chain that a set belongs to, if any.
    pub(super) fn of(set: &'z RrSet) -> Option<Self> {
        match set.kind() {
            kind::NSEC => Some(Self::Nsec),
            kind::NSEC3 => Self::nsec3(set.records().next()?),
            _ => None,
        }
    }

    /// The type of the chain's records.
    pub(crate) const fn kind(self) -> u16 {
        match self {
            Self::Nsec => kind::NSEC,
            Self::Nsec3 { .. } => kind::NSEC3,
        }
    }

    /// The link of a record at `owner`.
    pub(super) fn link(self, owner: &QName, origin_labels: usize) -> Vec<u8> {
        let mut link = self.label();
        for labels in origin_labels + 1..=owner.labels() {
            let name = owner.last(labels);
            link.extend(name.get(..name.len() - owner.last(labels - 1).len()).unwrap_or_default());
        }
        link
    }

    /// The link of the record that would match a name, given as a key. With NSEC3 that is its hash (RFC 5155, section 5).
    pub(crate) fn link_for(self, key: &[u8], origin_labels: usize) -> Vec<u8> {
        let Self::Nsec3 { iterations, salt } = self else {
            return QName::read(key).map_or_else(|| self.label(), |name| self.link(&name, origin_labels));
        };
        let round = |input: &[u8]| Sha1::new().chain_update(input).chain_update(salt).finalize();
        let hash = (0..iterations).fold(round(key), |hash, _| round(&hash));
        let mut link = self.label();
        link.push(32);
        for group in hash.chunks(5) {
            let bits = group.iter().fold(0_u64, |bits, octet| bits << 8 | u64::from(*octet));
            let digit = |at: u64| char::from_digit((bits >> (5 * at) & 31) as u32, 32);
            link.extend((0..8).rev().filter_map(digit).map(|digit| digit as u8));
        }
        link
    }

    /// The first label of the chain's links: empty for NSEC, and a digest of the parameters for NSEC3.
    fn label(self) -> Vec<u8> {
        let mut label = Vec::with_capacity(64);
        match self {
            Self::Nsec => label.push(0),
            Self::Nsec3 { iterations, salt } => {
                let digest = siphasher::sip::SipHasher13::new_with_keys(iterations.into(), 0).hash(salt);
                label.push(4);
                label.extend(digest.to_be_bytes().into_iter().take(4));
            }
        }
        label
    }
}

/// The links of all chains of a zone.
#[derive(Debug, Clone, Default)]
pub(super) struct Chains {
    chunks: Vec<Chunk>,
}

#[derive(Debug, Clone)]
struct Chunk {
    /// The head of the first entry.
    head: u128,
    entries: Arc<Vec<Entry>>,
}

#[derive(Debug, Clone)]
struct Entry {
    head: u128,
    link: Arc<[u8]>,
}

impl Chunk {
    fn new(entries: Vec<Entry>) -> Self {
        Self { head: entries.first().map_or(0, |first| first.head), entries: Arc::new(entries) }
    }

    /// Changes the entries, after copying them if another version shares them.
    fn change<T>(&mut self, change: impl FnOnce(&mut Vec<Entry>) -> T) -> T {
        let result = change(Arc::make_mut(&mut self.entries));
        self.head = self.entries.first().map_or(0, |first| first.head);
        result
    }
}

impl Chains {
    pub(super) fn is_empty(&self) -> bool {
        self.chunks.is_empty()
    }

    /// True if the chain has any link.
    pub(super) fn has(&self, denial: Denial<'_>) -> bool {
        self.at_or_before(&denial.label()).is_some()
    }

    pub(super) fn insert(&mut self, link: &[u8]) {
        let (at, Err(position)) = self.search(link) else { return };
        let entry = Entry { head: head(link), link: link.into() };
        let Some(chunk) = self.chunks.get_mut(at) else { return self.chunks.push(Chunk::new(vec![entry])) };
        let upper = chunk.change(|entries| {
            entries.insert(position, entry);
            (entries.len() > MAX_CHUNK).then(|| {
                let upper = entries.split_off(MAX_CHUNK / 2);
                entries.shrink_to_fit();
                upper
            })
        });
        if let Some(upper) = upper {
            self.chunks.insert(at + 1, Chunk::new(upper));
        }
    }

    pub(super) fn remove(&mut self, link: &[u8]) {
        let (at, Ok(position)) = self.search(link) else { return };
        let Some(chunk) = self.chunks.get_mut(at) else { return };
        chunk.change(|entries| entries.remove(position));
        if chunk.entries.is_empty() {
            self.chunks.remove(at);
        }
    }

    /// The link that equals `link` or precedes it in its chain. The last one precedes the first.
    pub(super) fn at_or_before(&self, link: &[u8]) -> Option<&[u8]> {
        let chain = labels(link).next()?;
        let find = |link: &[u8]| {
            let (at, position) = self.search(link);
            let position = position.map_or_else(|next| next.checked_sub(1), Some)?;
            let found = &*self.chunks.get(at)?.entries.get(position)?.link;
            (labels(found).next() == Some(chain)).then_some(found)
        };
        find(link).or_else(|| find(&[link.get(..=chain.len())?, AFTER_ALL_HASHES].concat()))
    }

    /// The last chunk that does not start after `link`, or else the first, and where in it the link is or belongs.
    fn search(&self, link: &[u8]) -> (usize, Result<usize, usize>) {
        let head = head(link);
        let compare = |entry: &Entry| entry.head.cmp(&head).then_with(|| order(&entry.link, link));
        let starts_by = |chunk: &Chunk| match chunk.head.cmp(&head) {
            Ordering::Equal => chunk.entries.first().is_some_and(|first| compare(first).is_le()),
            unequal => unequal.is_lt(),
        };
        let at = self.chunks.partition_point(starts_by).saturating_sub(1);
        (at, self.chunks.get(at).map_or(Err(0), |chunk| chunk.entries.binary_search_by(compare)))
    }
}

/// The key of a link's owner.
pub(super) fn owner(link: &[u8], origin: &[u8]) -> Vec<u8> {
    let below: Vec<&[u8]> = labels(link).skip(1).collect();
    let mut key = Vec::with_capacity(link.len() + origin.len());
    for label in below.into_iter().rev() {
        key.push(u8::try_from(label.len()).unwrap_or(0));
        key.extend(label);
    }
    key.extend(origin);
    key
}

/// The first 16 octets of a link, encoded so that a link with a lesser head is the lesser link.
fn head(link: &[u8]) -> u128 {
    let mut octets = [0; size_of::<u128>()];
    let mut slots = octets.iter_mut();
    let mut push = |octet| slots.next().map(|slot| *slot = octet);
    // A label sorts before the longer ones that start with it. So 0 ends a label, and the octets 0 and 1 are escaped.
    let _none_if_full = labels(link).try_for_each(|label| {
        for &octet in label {
            if octet < 2 {
                push(1)?;
            }
            push(octet)?;
        }
        push(0)
    });
    u128::from_be_bytes(octets)
}

pub(super) fn order(one: &[u8], other: &[u8]) -> Ordering {
    labels(one).cmp(labels(other))
}

fn labels(mut link: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let (length, rest) = link.split_first()?;
        let label;
        (label, link) = rest.split_at_checked(usize::from(*length))?;
        Some(label)
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use ordain_domain::dns::name::Name;
    use rand::{RngExt as _, SeedableRng as _};

    use super::*;

    fn nsec(name: &Name) -> Vec<u8> {
        Denial::Nsec.link_for(&name.to_wire(), 1)
    }

    #[test]
    fn hash_matches_rfc_5155_appendix_a() {
        let denial = Denial::nsec3(&[1, 0, 0, 12, 4, 0xaa, 0xbb, 0xcc, 0xdd]).unwrap();
        let link = denial.link_for(b"\x07example\x00", 1);
        assert_eq!(owner(&link, b"\x00"), b"\x200p9mhaveqvm6t7vbl5lop2u3t2rp3tom\x00");
    }

    #[test]
    fn costly_and_malformed_parameters_are_unsupported() {
        assert!(Denial::nsec3(&[1, 0, 0, 150, 0]).is_some());
        for data in [&[1, 0, 0, 151, 0][..], &[2, 0, 0, 0, 0], &[1, 0, 0, 0, 1], &[1, 0]] {
            assert_eq!(Denial::nsec3(data), None, "{data:?}");
        }
    }

    #[test]
    fn each_chain_wraps_around_on_its_own() {
        let denials = [0, 1, 2].map(|iterations| Denial::Nsec3 { iterations, salt: &[] });
        let link = |denial: Denial<'_>, label: u8| denial.link(&QName::read(&[1, label, 0]).unwrap(), 0);
        let mut chains = Chains::default();
        for denial in &denials[..2] {
            chains.insert(&link(*denial, b'c'));
            chains.insert(&link(*denial, b'k'));
        }
        for denial in &denials[..2] {
            for (wanted, found) in [(b'a', b'k'), (b'c', b'c'), (b'd', b'c'), (b'v', b'k')] {
                assert_eq!(chains.at_or_before(&link(*denial, wanted)), Some(&*link(*denial, found)));
            }
        }
        assert_eq!(chains.at_or_before(&link(denials[2], b'd')), None);
    }

    #[test]
    fn heads_never_contradict_the_order_of_links() {
        let labels: [&[u8]; 10] =
            [b"\0", b"\0\0", b"\x01", b"\x02", b"a", b"a\0", b"a\x01", b"\xff", &[b'a'; 14], &[b'a'; 20]];
        let labels = labels.map(|label| [&[u8::try_from(label.len()).unwrap()][..], label].concat());
        let mut links = vec![vec![0]];
        for upper in &labels {
            links.push([&[0][..], upper].concat());
            links.extend(labels.iter().map(|lower| [&[0][..], upper, lower].concat()));
        }
        links.sort_by(|one, other| order(one, other));
        assert!(links.iter().map(|link| head(link)).is_sorted());
        links.retain(|link| link.len() < 10);
        assert!(
            links.iter().map(|link| head(link)).is_sorted_by(|one, other| one < other),
            "short links differ"
        );
    }

    #[test]
    fn links_with_equal_heads_are_found_across_chunks() {
        let link = |n: usize| nsec(&Name::parse(&format!("a-long-common-prefix-{n:04}.example.")).unwrap());
        let mut chains = Chains::default();
        for n in (0..3000).step_by(2).rev() {
            chains.insert(&link(n));
        }
        assert!(chains.chunks.len() > 2 && head(&link(0)) == head(&link(2999)));
        for n in 0..3000 {
            assert_eq!(chains.at_or_before(&link(n)), Some(&*link(n / 2 * 2)));
        }
    }

    /// `Name` is ordered canonically, which makes a set of names the model.
    #[test]
    fn random_changes_keep_canonical_order_and_copy_one_chunk() {
        let mut random = rand::rngs::StdRng::seed_from_u64(1);
        let mut name = || {
            let labels = ["a", "b", "Z", "*", "a-", "aa", "\\000", "a\\000", "\\200"];
            let below: String = (0..random.random_range(1..6))
                .map(|_| format!("{}.", labels[random.random_range(0..9)]))
                .collect();
            Name::parse(&format!("{below}example.")).unwrap()
        };
        let apex = Name::parse("example.").unwrap();
        let (mut chains, mut model) = (Chains::default(), BTreeSet::from([apex.clone()]));
        chains.insert(&nsec(&apex));
        for step in 0..6000 {
            let (changed, wanted, before) = (name(), name(), chains.clone());
            if step % 4 == 0 {
                chains.remove(&nsec(&changed));
                model.remove(&changed);
            } else {
                chains.insert(&nsec(&changed));
                model.insert(changed);
            }
            let found = owner(chains.at_or_before(&nsec(&wanted)).unwrap(), &apex.to_wire());
            assert_eq!(&Name::from_wire(&found).unwrap().0, model.range(..=wanted).next_back().unwrap());
            let is_new =
                |chunk: &&Chunk| !before.chunks.iter().any(|old| Arc::ptr_eq(&old.entries, &chunk.entries));
            assert!(chains.chunks.iter().filter(is_new).count() <= 2, "one chunk, or its two halves");
        }
        assert!(chains.chunks.len() > 2);
    }
}
