//! The versions that name servers have served, and a check of everything that a cache may have held together.
//!
//! Signatures are verified with hickory, which shares no code with the signer but ring.

use std::collections::{BTreeMap, BTreeSet};

use hickory_proto::dnssec::Verifier as _;
use hickory_proto::dnssec::rdata::{DNSKEY, DNSSECRData};
use hickory_proto::rr::{DNSClass, Name, RData, Record, RecordType};

/// From and until when something is valid or held, in seconds.
type Span = (i64, i64);

/// A DS set by key tags, and when a cache may hold it.
pub(super) type Delegation = (Span, BTreeSet<u16>);

/// One zone over time.
#[derive(Default)]
pub(super) struct Served(BTreeMap<u32, (Span, Vec<Record>)>);

/// An RRset in a cache, with the tags of the keys whose signatures verify.
struct Held {
    what: String,
    span: Span,
    signers: BTreeSet<u16>,
}

fn overlap(one: Span, other: Span) -> Option<Span> {
    Some((one.0.max(other.0), one.1.min(other.1))).filter(|(from, until)| from <= until)
}

fn dnssec(record: &Record) -> Option<&DNSSECRData> {
    if let RData::DNSSEC(data) = &record.data { Some(data) } else { None }
}

fn keys(records: &[Record]) -> impl Iterator<Item = (u16, &DNSKEY)> {
    let keys = records.iter().filter_map(|record| match dnssec(record)? {
        DNSSECRData::DNSKEY(key) => Some(key),
        _ => None,
    });
    keys.map(|key| (key.calculate_key_tag().unwrap(), key))
}

/// The TTL of a negative answer.
fn negative_ttl(records: &[Record]) -> i64 {
    let ttl = |record: &Record| {
        if let RData::SOA(soa) = &record.data { Some(soa.minimum.min(record.ttl)) } else { None }
    };
    records.iter().find_map(ttl).unwrap().into()
}

impl Served {
    /// Notes that a server had these records at some time in `span`.
    pub(super) fn saw(&mut self, records: &[Record], span: Span) {
        let serial =
            |record: &Record| if let RData::SOA(soa) = &record.data { Some(soa.serial) } else { None };
        if let Some(serial) = records.iter().find_map(serial) {
            let (known, same) = self.0.entry(serial).or_insert_with(|| (span, records.to_vec()));
            assert_eq!(same.len(), records.len(), "serial {serial} has two contents");
            known.1 = span.1;
        }
    }

    pub(super) fn distinct_keys(&self) -> usize {
        self.0
            .values()
            .flat_map(|(_, records)| keys(records))
            .map(|(tag, _)| tag)
            .collect::<BTreeSet<_>>()
            .len()
    }

    /// The DS sets that the zone has had for a child.
    pub(super) fn delegations(&self, child: &str) -> Vec<Delegation> {
        let of = |((from, until), records): &(Span, Vec<Record>)| {
            let set = records
                .iter()
                .filter(|one| one.name.to_ascii() == child && one.record_type() == RecordType::DS);
            let tag =
                |record| if let DNSSECRData::DS(ds) = dnssec(record)? { Some(ds.key_tag()) } else { None };
            Some(((*from, until + i64::from(set.clone().next()?.ttl)), set.filter_map(tag).collect()))
        };
        self.0.values().filter_map(of).collect()
    }

    /// Asserts that no signature expires while it is held, and that each DS set, DNSKEY set and RRset that are held at one
    /// time form a chain of trust. Returns the number of such combinations.
    pub(super) fn check(&self, delegations: &[Delegation]) -> usize {
        let all_keys: Vec<_> = self.0.values().flat_map(|(_, records)| keys(records)).collect();
        let (mut key_sets, mut data) = (Vec::new(), Vec::new());
        for (serial, ((from, until), records)) in &self.0 {
            let mut sets: BTreeMap<(&Name, RecordType), Vec<&Record>> = BTreeMap::new();
            for record in records.iter().filter(|record| record.record_type() != RecordType::RRSIG) {
                sets.entry((&record.name, record.record_type())).or_default().push(record);
            }
            let apex = &records[0].name;
            sets.retain(|(name, kind), _| *kind != RecordType::NS || *name == apex);
            sets.entry((apex, RecordType::DNSKEY)).or_default();
            for ((name, kind), set) in sets {
                let ttl = set.first().map_or_else(|| negative_ttl(records), |record| record.ttl.into());
                let mut held = Held {
                    what: format!("{name} {kind} of {serial}"),
                    span: (*from, until + ttl),
                    signers: [].into(),
                };
                for data in records.iter().filter(|record| record.name == *name).filter_map(dnssec) {
                    let DNSSECRData::RRSIG(signature) = data else { continue };
                    let input = signature.input();
                    if input.type_covered == kind {
                        let valid =
                            (i64::from(input.sig_inception.get()), i64::from(input.sig_expiration.get()));
                        assert_eq!(
                            overlap(valid, held.span),
                            Some(held.span),
                            "{} is held outside {valid:?}",
                            held.what
                        );
                        // A key of a new algorithm signs before it is published.
                        let mut named = all_keys.iter().filter(|(tag, _)| *tag == input.key_tag).peekable();
                        let verifies = |(_, key): &(u16, &DNSKEY)| {
                            key.verify_rrsig(name, DNSClass::IN, signature, set.iter().copied()).is_ok()
                        };
                        assert!(named.peek().is_none() || named.any(verifies), "{}", held.what);
                        held.signers.insert(input.key_tag);
                    }
                }
                match kind {
                    RecordType::DNSKEY => {
                        key_sets.push((held, keys(records).map(|(tag, _)| tag).collect::<BTreeSet<_>>()));
                    }
                    _ => data.push(held),
                }
            }
        }
        let mut combinations = 0;
        for (span, named) in delegations {
            for (key_set, published) in &key_sets {
                let Some(span) = overlap(*span, key_set.span) else { continue };
                assert!(
                    !(named & published).is_disjoint(&key_set.signers),
                    "DS {named:?} and {}",
                    key_set.what
                );
                for set in data.iter().filter(|set| overlap(span, set.span).is_some()) {
                    assert!(!set.signers.is_disjoint(published), "{} and {}", key_set.what, set.what);
                    combinations += 1;
                }
            }
        }
        combinations
    }
}
