//! Signs a zone, or the part of it that changed.
//!
//! A [`Draft`] works on a partial view: the changed names with their ancestors, and the stored owners around them.
//! Signing a whole zone is the case in which every name changed and nothing is stored. Maps are keyed by
//! [`position`].
//!
//! Invariants:
//! - Incremental signing gives the same chain as signing the whole zone.
//! - A signature is kept while its data and keys are unchanged, unless it is due for renewal.
//! - At a delegation only DS and NSEC are signed. Names below a delegation or a DNAME are not.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ops::Bound;

use ring::digest::{Context, SHA256};

use super::canonical::{hash_of_owner, hashed_owner, name_wire, position};
use super::key::{SigningError, SigningKey};
use super::owner::{NSEC3_HEADER, Owner, SignedSet};
use super::{CDNSKEY, CDS, DNSKEY, Denial, NSEC, NSEC3, NSEC3PARAM, RRSIG};
use crate::dns::name::Name;
use crate::dns::rdata::{lower_names, type_bitmap};
use crate::dns::record_type::RecordType;
use crate::dns::ttl::Ttl;
use crate::dns::zonefile::read_stored;
use crate::time::Timestamp;

const CLASS_IN: u16 = 1;

/// Everything about a signed version except its recordsets.
#[derive(Debug)]
pub struct Parameters {
    pub apex: Name,
    pub denial: Denial,
    /// The TTL of NSEC and NSEC3 records (RFC 9077).
    pub negative_ttl: u32,
    pub key_ttl: u32,
    /// The records of the DNSKEY, CDS and CDNSKEY sets.
    pub key_sets: [(u16, Vec<Vec<u8>>); 3],
    pub keys: Vec<SigningKey>,
    /// Inception and expiration of new signatures.
    pub validity: (Timestamp, Timestamp),
    /// Signatures that expire earlier are replaced.
    pub renew_before: Timestamp,
}

/// A name with all of its recordsets, which may be none.
#[derive(Debug, Clone)]
pub struct Source {
    pub name: Name,
    pub sets: Vec<(RecordType, Ttl, Vec<String>)>,
}

/// An RRset in canonical form and order.
#[derive(Debug)]
struct Set {
    kind: u16,
    ttl: u32,
    records: Vec<Vec<u8>>,
}

/// What an owner should become.
#[derive(Debug)]
struct Wanted {
    name: Name,
    has_data: bool,
    /// The sets to sign, except the link. `None` keeps the stored signatures.
    sets: Option<Vec<Set>>,
    /// The type bitmap, if the owner is part of the chain.
    link: Option<Vec<u8>>,
}

/// A version whose content is decided, but not its links and signatures.
#[derive(Debug)]
pub struct Draft {
    wanted: BTreeMap<String, Wanted>,
    stored: BTreeMap<String, Owner>,
}

/// The signing of one owner. Tasks are independent of each other.
#[derive(Debug)]
pub struct Task {
    position: String,
    wanted: Wanted,
    link: Option<Set>,
    before: Option<Owner>,
}

/// An owner before and after signing.
#[derive(Debug)]
pub struct Change {
    pub position: String,
    pub before: Option<Owner>,
    pub after: Option<Owner>,
}

impl Set {
    fn new(kind: u16, ttl: u32, mut records: Vec<Vec<u8>>) -> Option<Self> {
        records.iter_mut().for_each(|data| lower_names(kind, data));
        records.sort_unstable();
        records.dedup();
        (!records.is_empty()).then_some(Self { kind, ttl, records })
    }

    /// Skips invalid records, as the name server does.
    fn parse((kind, ttl, texts): &(RecordType, Ttl, Vec<String>)) -> Option<Self> {
        let records =
            texts.iter().filter_map(|text| read_stored(*kind, text).ok()).map(|data| data.to_wire());
        Self::new(kind.number(), ttl.seconds(), records.collect())
    }
}

impl Wanted {
    /// An owner that stays as it is stored.
    fn unchanged(name: Name, stored: Option<&Owner>, apex: &Name) -> Self {
        let link = stored.and_then(|owner| owner.link(apex)).map(|(_, types)| types.to_vec());
        Self { name, has_data: stored.is_some_and(|owner| owner.has_data), sets: None, link }
    }
}

impl Draft {
    /// Decides what is signed at each of `names`.
    ///
    /// `names` must include their own ancestors, unless those have no recordsets, and all names below a delegation or
    /// DNAME that came or went. `stored` must have the stored owners of `names` and of their hashes, and below each name
    /// without recordsets one other owner that has data, if there is any.
    pub fn new(
        parameters: &Parameters,
        names: BTreeMap<String, Source>,
        stored: BTreeMap<String, Owner>,
    ) -> Result<Self, SigningError> {
        let apex = &parameters.apex;
        let parse = |(at, source): (String, Source)| {
            (at, (source.name, source.sets.iter().filter_map(Set::parse).collect::<Vec<_>>()))
        };
        let mut names: BTreeMap<_, _> = names.into_iter().map(parse).collect();
        let deep = names.values().filter(|(name, _)| name.label_count() > apex.label_count() + 1);
        for name in deep.map(|(name, _)| name.clone()).collect::<Vec<_>>() {
            for name in name.ancestors().take_while(|name| name.is_below(apex)) {
                // A name that is present has its ancestors, or gets them in its own turn.
                let Entry::Vacant(place) = names.entry(position(&name, apex)) else { break };
                place.insert((name, Vec::new()));
            }
        }
        let has_data_below = |at: &str| {
            below(&names, at).any(|(_, (_, sets))| !sets.is_empty())
                || below(&stored, at).any(|(at, owner)| owner.has_data && !names.contains_key(at))
        };
        let exists: Vec<bool> =
            names.iter().map(|(at, (_, sets))| !sets.is_empty() || has_data_below(at)).collect();

        let (mut wanted, mut hashed, mut cut) = (BTreeMap::new(), Vec::new(), None::<String>);
        for ((at, (name, mut sets)), exists) in names.into_iter().zip(exists) {
            let has = |kind: RecordType| sets.iter().any(|set| set.kind == kind.number());
            let (has_data, is_delegation) = (!sets.is_empty(), !at.is_empty() && has(RecordType::Ns));
            let is_occluded = cut.as_ref().is_some_and(|cut| at.starts_with(cut));
            if !is_occluded && (is_delegation || has(RecordType::DNAME)) {
                cut = Some(at.clone());
            }
            sets.retain(|set| !is_occluded && (!is_delegation || set.kind == RecordType::DS.number()));
            if at.is_empty() {
                sets.extend(parameters.apex_sets());
            }
            let types = sets.iter().map(|set| set.kind).chain(is_delegation.then(|| RecordType::Ns.number()));
            let link = match parameters.denial {
                Denial::Nsec => (has_data && !is_occluded).then(|| type_bitmap(types.chain([RRSIG, NSEC]))),
                Denial::Nsec3 => {
                    let types = types.chain((!sets.is_empty()).then_some(RRSIG));
                    let owner = hashed_owner(&name, apex).ok_or(SigningError::NameTooLong)?;
                    hashed.push((owner, (exists && !is_occluded).then(|| type_bitmap(types))));
                    // The name may also be the hash of another name.
                    Wanted::unchanged(name.clone(), stored.get(&at), apex).link
                }
            };
            wanted.insert(at, Wanted { name, has_data, sets: Some(sets), link });
        }
        for (name, link) in hashed {
            let at = position(&name, apex);
            let unchanged = Wanted::unchanged(name, stored.get(&at), apex);
            wanted.entry(at).or_insert(unchanged).link = link;
        }
        Ok(Self { wanted, stored })
    }

    /// The owners that join or leave the chain. [`Self::tasks`] needs the stored link before each of them.
    pub fn relinked(&self) -> impl Iterator<Item = &str> {
        let was_linked = |at: &str| self.stored.get(at).is_some_and(Owner::is_linked);
        let relinked = self.wanted.iter().filter(move |(at, wanted)| wanted.link.is_some() != was_linked(at));
        relinked.map(|(at, _)| at.as_str())
    }

    /// Closes the chain. Each successor is a new link, a link in view, or the successor that one of those has stored.
    pub fn tasks(self, parameters: &Parameters, predecessors: Vec<(String, Owner)>) -> Vec<Task> {
        let (Self { mut wanted, mut stored }, apex) = (self, &parameters.apex);
        for (at, owner) in predecessors {
            wanted
                .entry(at.clone())
                .or_insert_with(|| Wanted::unchanged(owner.name.clone(), Some(&owner), apex));
            stored.insert(at, owner);
        }
        let successors = stored.values().filter_map(|owner| owner.link(apex));
        let mut chain: BTreeMap<String, Name> =
            successors.map(|(next, _)| (position(&next, apex), next)).collect();
        for (at, wanted) in &wanted {
            match wanted.link {
                Some(_) => chain.insert(at.clone(), wanted.name.clone()),
                None => chain.remove(at),
            };
        }
        let task = |(position, wanted): (String, Wanted)| {
            let later = chain.range::<str, _>((Bound::Excluded(position.as_str()), Bound::Unbounded));
            let next = later.chain(&chain).next().map(|(_, name)| name);
            let link = next.zip(wanted.link.as_ref()).and_then(|(next, types)| parameters.link(next, types));
            Task { before: stored.remove(&position), position, wanted, link }
        };
        wanted.into_iter().map(task).collect()
    }
}

/// The entries for the names below a position.
fn below<'m, T>(map: &'m BTreeMap<String, T>, at: &'m str) -> impl Iterator<Item = (&'m String, &'m T)> {
    map.range::<str, _>((Bound::Excluded(at), Bound::Unbounded))
        .take_while(move |(other, _)| other.starts_with(at))
}

impl Task {
    /// Returns `None` if the owner stays as it is.
    pub fn sign(self, parameters: &Parameters) -> Result<Option<Change>, SigningError> {
        let Self { position, wanted: Wanted { name, has_data, sets, .. }, link, before } = self;
        let old = before.as_ref().map_or(&[][..], |owner| &owner.sets);
        let mut signed: Vec<SignedSet> = match sets {
            Some(_) => Vec::new(),
            None => old.iter().filter(|set| !matches!(set.kind, NSEC | NSEC3)).cloned().collect(),
        };
        for set in sets.into_iter().flatten().chain(link) {
            signed.push(parameters.sign(&name, set, old)?);
        }
        signed.sort_by_key(|set| set.kind);
        let after = (has_data || !signed.is_empty()).then_some(Owner { name, has_data, sets: signed });
        Ok((before != after).then_some(Change { position, before, after }))
    }
}

impl Parameters {
    fn apex_sets(&self) -> impl Iterator<Item = Set> {
        let hashing = NSEC3_HEADER.split_last().filter(|_| self.denial == Denial::Nsec3);
        let hashing = (NSEC3PARAM, Vec::from_iter(hashing.map(|(_, parameters)| parameters.to_vec())));
        let sets = self.key_sets.iter().cloned().chain([hashing]);
        sets.filter_map(|(kind, records)| Set::new(kind, self.key_ttl, records))
    }

    fn link(&self, next: &Name, types: &[u8]) -> Option<Set> {
        let (kind, data) = match self.denial {
            Denial::Nsec => (NSEC, [&name_wire(next), types].concat()),
            Denial::Nsec3 => (NSEC3, [&NSEC3_HEADER, hash_of_owner(next).as_slice(), types].concat()),
        };
        Set::new(kind, self.negative_ttl, vec![data])
    }

    /// Signs a set (RFC 4034, section 3.1.8.1), unless `old` has signatures that can stay.
    fn sign(&self, name: &Name, set: Set, old: &[SignedSet]) -> Result<SignedSet, SigningError> {
        let Set { kind, ttl, records } = set;
        let is_key_set = matches!(kind, DNSKEY | CDS | CDNSKEY);
        let signs =
            |key: &&SigningKey| if is_key_set { key.role.signs_keys() } else { key.role.signs_data() };
        let (owner, mut data) = (name_wire(name), Vec::new());
        for record in &records {
            data.extend_from_slice(&owner);
            data.extend(
                kind.to_be_bytes().into_iter().chain(CLASS_IN.to_be_bytes()).chain(ttl.to_be_bytes()),
            );
            data.extend(u16::try_from(record.len()).unwrap_or(u16::MAX).to_be_bytes());
            data.extend_from_slice(record);
        }
        let mut hash = Context::new(&SHA256);
        self.keys.iter().filter(signs).for_each(|key| hash.update(key.id.as_bytes()));
        hash.update(&data);
        let digest = hash.finish().as_ref().first_chunk().copied().unwrap_or_default();
        if let Some(same) =
            old.iter().find(|old| old.digest == digest && old.expiry() >= Some(self.renew_before))
        {
            return Ok(same.clone());
        }
        let labels = u8::try_from(name.label_count() - usize::from(name.is_wildcard())).unwrap_or(u8::MAX);
        let (inception, expiration) = self.validity;
        let signature = |key: &SigningKey| {
            let mut rrsig = Vec::with_capacity(128);
            rrsig.extend(kind.to_be_bytes().into_iter().chain([key.algorithm.number(), labels]));
            // The times are serial numbers, which wrap.
            let numbers = [ttl, expiration.seconds() as u32, inception.seconds() as u32];
            rrsig.extend(numbers.into_iter().flat_map(u32::to_be_bytes).chain(key.tag.to_be_bytes()));
            rrsig.extend(name_wire(&self.apex));
            rrsig.extend(key.sign(&[rrsig.as_slice(), &data].concat())?);
            Ok(rrsig)
        };
        let signatures = self.keys.iter().filter(signs).map(signature).collect::<Result<_, _>>()?;
        let generated = if RecordType::from_number(kind).is_signing_data() { records } else { Vec::new() };
        Ok(SignedSet { kind, ttl, digest, generated, signatures })
    }
}
