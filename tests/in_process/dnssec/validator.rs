//! A validating resolver for the world's name server. It follows the chain of trust label by label, from a trust anchor.
//!
//! Signatures and digests are verified with hickory. Of a denial, only the signatures and the proof of an insecure
//! delegation are checked.

use std::net::Ipv4Addr;

use data_encoding::{BASE32_DNSSEC, HEXLOWER};
use hickory_proto::dnssec::rdata::{DNSKEY, DNSSECRData};
use hickory_proto::dnssec::{DigestType, Verifier as _};
use hickory_proto::op::{Edns, Message, Query, ResponseCode};
use hickory_proto::rr::{DNSClass, Name, RData, Record, RecordType};
use ordain::internal::dns::authority::{Peer, TransportProtocol};
use ordain::testing::World;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Verdict {
    Secure,
    /// A signed zone proves that a delegation on the way has no DS records.
    Insecure,
    /// The chain of trust does not lead from this zone, whose keys are trusted, to the next one.
    Unlinked(String, String),
    /// A zone with trusted keys gives an answer that they do not sign.
    Bogus(String),
}

pub(super) struct Validator<'w> {
    pub(super) world: &'w World,
    pub(super) top: &'w str,
    /// The SHA-256 digests of the top zone's DS records, in hex.
    pub(super) anchor: &'w [String],
    /// The true time in seconds, whatever the world's clock shows.
    pub(super) now: i64,
}

/// A zone whose DNSKEY set is validated.
struct Trusted {
    apex: Name,
    keys: Vec<DNSKEY>,
}

fn dnssec(record: &Record) -> Option<&DNSSECRData> {
    if let RData::DNSSEC(data) = &record.data { Some(data) } else { None }
}

/// True if the record is the NSEC or NSEC3 record of `name`, and shows NS records without DS records.
fn proves_insecure(record: &Record, name: &Name) -> bool {
    let types: Vec<RecordType> = match dnssec(record) {
        Some(DNSSECRData::NSEC(nsec)) if record.name == *name => nsec.type_bit_maps().collect(),
        Some(DNSSECRData::NSEC3(nsec3)) => {
            let hash = nsec3.hash_algorithm().hash(nsec3.salt(), name, nsec3.iterations()).unwrap();
            let label = BASE32_DNSSEC.encode(hash.as_ref());
            let matches = record.name.iter().next().unwrap().eq_ignore_ascii_case(label.as_bytes());
            nsec3.type_bit_maps().filter(|_| matches).collect()
        }
        _ => return false,
    };
    types.contains(&RecordType::NS) && !types.contains(&RecordType::DS) && !types.contains(&RecordType::SOA)
}

impl Validator<'_> {
    /// Validates an answer and two denials of the zone `apex`.
    pub(super) async fn zone(&self, apex: &str) -> Verdict {
        let (apex, top) = (Name::from_ascii(apex).unwrap(), Name::from_ascii(self.top).unwrap());
        let Some(mut zone) = self.keys(&top, self.anchor).await else {
            return Verdict::Bogus("the trust anchor matches no key that signs the top zone".into());
        };
        for labels in top.num_labels() + 1..=apex.num_labels() {
            let name = apex.trim_to(labels.into());
            let response = self.query(&name, RecordType::DS).await;
            let unlinked = |why: &str| Verdict::Unlinked(zone.apex.to_ascii(), format!("{name} {why}"));
            if !self.is_signed(&zone, &response) {
                return unlinked("has a DS response that its parent does not sign");
            }
            let digest = |record: &Record| match dnssec(record)? {
                DNSSECRData::DS(ds) if record.name == name => Some(HEXLOWER.encode(ds.digest())),
                _ => None,
            };
            let digests: Vec<String> = response.answers.iter().filter_map(digest).collect();
            if !digests.is_empty() {
                match self.keys(&name, &digests).await {
                    Some(child) => zone = child,
                    None => return unlinked("has no key for its DS records"),
                }
            } else if response.authorities.iter().any(|record| proves_insecure(record, &name)) {
                return Verdict::Insecure;
            }
        }
        if zone.apex != apex {
            return Verdict::Unlinked(zone.apex.to_ascii(), format!("{apex} is not delegated"));
        }
        let below = |label: &str| apex.prepend_label(label).unwrap();
        for (name, kind) in [
            (apex.clone(), RecordType::SOA),
            (apex.clone(), RecordType::MX),
            (below("www"), RecordType::A),
            (below("mail"), RecordType::A),
            (below("none"), RecordType::A),
        ] {
            if !self.is_signed(&zone, &self.query(&name, kind).await) {
                return Verdict::Bogus(format!("{name} {kind} has no valid signature"));
            }
        }
        Verdict::Secure
    }

    async fn query(&self, name: &Name, kind: RecordType) -> Message {
        let (mut query, mut edns) = (Message::query(), Edns::new());
        edns.set_dnssec_ok(true);
        query.add_query(Query::query(name.clone(), kind));
        query.set_edns(edns);
        let peer = Peer { address: (Ipv4Addr::LOCALHOST, 5300).into(), carrier: TransportProtocol::Tcp };
        let responder = self.world.deployment().responder().unwrap();
        Message::from_vec(&responder.exchange(&query.to_vec().unwrap(), &peer).await[0]).unwrap()
    }

    /// The keys of a zone, if one that a digest names signs them.
    async fn keys(&self, apex: &Name, digests: &[String]) -> Option<Trusted> {
        let response = self.query(apex, RecordType::DNSKEY).await;
        let key = |record: &Record| match dnssec(record)? {
            DNSSECRData::DNSKEY(key) => Some(key.clone()),
            _ => None,
        };
        let keys: Vec<DNSKEY> = response.answers.iter().filter_map(key).collect();
        let is_named = |key: &&DNSKEY| {
            digests.contains(&HEXLOWER.encode(key.to_digest(apex, DigestType::SHA256).unwrap().as_ref()))
        };
        let named = Trusted { apex: apex.clone(), keys: keys.iter().filter(is_named).cloned().collect() };
        self.is_signed(&named, &response).then_some(Trusted { keys, ..named })
    }

    /// True if the response is an answer or a denial, and a key of the zone signs each of its RRsets.
    fn is_signed(&self, zone: &Trusted, response: &Message) -> bool {
        let records: Vec<&Record> = response.answers.iter().chain(&response.authorities).collect();
        let has_signature = |record: &&Record| {
            let (name, kind) = (&record.name, record.record_type());
            let at_name = || records.iter().copied().filter(|other| other.name == *name);
            let set = || at_name().filter(|other| other.record_type() == kind);
            at_name().filter_map(dnssec).any(|data| {
                let DNSSECRData::RRSIG(signature) = data else { return false };
                let input = signature.input();
                let validity = i64::from(input.sig_inception.get())..=i64::from(input.sig_expiration.get());
                (input.type_covered, &input.signer_name) == (kind, &zone.apex)
                    && validity.contains(&self.now)
                    && zone
                        .keys
                        .iter()
                        .any(|key| key.verify_rrsig(name, DNSClass::IN, signature, set()).is_ok())
            })
        };
        let has_proof =
            |record: &Record| matches!(record.record_type(), RecordType::NSEC | RecordType::NSEC3);
        matches!(response.metadata.response_code, ResponseCode::NoError | ResponseCode::NXDomain)
            && (!response.answers.is_empty() || response.authorities.iter().any(has_proof))
            && records.iter().filter(|record| record.record_type() != RecordType::RRSIG).all(has_signature)
    }
}
