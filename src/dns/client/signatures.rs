//! Checks that a name server serves a zone with the expected keys, and with signatures that verify.
//!
//! Invariant: signatures are verified by hickory, which shares no code with the signer.

use std::time::Duration;

use hickory_proto::dnssec::Verifier as _;
use hickory_proto::dnssec::rdata::{DNSSECRData, RRSIG};
use hickory_proto::op::{Edns, Message, Query, ResponseCode};
use hickory_proto::rr::{self, DNSClass, RData, Record, RecordType};
use hickory_proto::serialize::binary::{BinDecoder, BinEncodable as _, Restrict};
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::dnssec::newer_copy::ServedKeys;
use ordain_domain::dnssec::served::{Discrepancy, Expected};
use ordain_domain::time::Timestamp;

use super::exchange::{DnsRequest, Exchange};
use super::wire_name;
use crate::dns::tsig::SignedBy;

/// The size that resolvers ask for, which avoids fragments.
const UDP_PAYLOAD: u16 = 1232;
/// Signatures of one RRset that are tried.
const MAX_SIGNATURES: usize = 32;

/// An RRset as a server answered it.
struct Answer {
    name: rr::Name,
    records: Vec<Record>,
    signatures: Vec<RRSIG>,
}

/// Asks `server` for the SOA, DNSKEY and any DS records. `timeout` applies to each query.
pub(crate) async fn check_served(
    exchange: &dyn Exchange,
    (server, signed_by): (&HostPort, Option<SignedBy>),
    expected: &Expected,
    tcp: bool,
    timeout: Duration,
) -> Result<(), Discrepancy> {
    let ask = async |name: &Name, kind: RecordType| {
        let name = wire_name(name).map_err(|_| Discrepancy::NotServed)?;
        let request = DnsRequest { message: query(&name, kind), tcp, signed_by: signed_by.clone(), timeout };
        Answer::of(name, kind, &exchange.exchange(server, &request).await.map_err(|_| Discrepancy::Silent)?)
    };
    // The SOA record comes first, so that the other answers are of at least its version.
    let soa = ask(&expected.zone, RecordType::SOA).await?;
    let Some(RData::SOA(data)) = soa.records.first().map(|record| &record.data) else {
        return Err(Discrepancy::NotServed);
    };
    if !Serial::new(data.serial).is_at_least(expected.serial) {
        return Err(Discrepancy::Behind);
    } else if expected.dnskeys.is_empty() {
        return Ok(());
    } else if soa.signatures.is_empty() {
        return Err(Discrepancy::Unsigned);
    }
    let keys = ask(&expected.zone, RecordType::DNSKEY).await?;
    if keys.data() != expected.dnskeys {
        return Err(Discrepancy::OtherKeys);
    }
    // The times of signatures are serial numbers, which wrap.
    let now = Serial::new(expected.now.seconds() as u32);
    keys.verify(&expected.key_signers, now)?;
    soa.verify(&expected.data_signers, now)?;
    let Some((child, wanted)) = &expected.delegation else { return Ok(()) };
    let ds = ask(child, RecordType::DS).await?;
    if ds.data() != *wanted {
        return Err(Discrepancy::OtherDs);
    }
    if wanted.is_empty() { Ok(()) } else { ds.verify(&expected.data_signers, now) }
}

/// Asks `server` for a zone's DNSKEY set. Returns `None` without an authoritative answer.
pub(crate) async fn served_keys(
    exchange: &dyn Exchange,
    (server, signed_by): (&HostPort, Option<SignedBy>),
    zone: &Name,
    tcp: bool,
    timeout: Duration,
) -> Option<ServedKeys> {
    let name = wire_name(zone).ok()?;
    let request = DnsRequest { message: query(&name, RecordType::DNSKEY), tcp, signed_by, timeout };
    let keys = Answer::of(name, RecordType::DNSKEY, &exchange.exchange(server, &request).await.ok()?).ok()?;
    let expiry = keys.signatures.iter().map(|signature| signature.input().sig_expiration.get()).min();
    let expires_at = expiry.map(|seconds| Timestamp::from_micros(i64::from(seconds) * 1_000_000));
    let signers = keys.data().into_iter().filter(|key| keys.has_signature_of(key)).collect();
    Some(ServedKeys { dnskeys: keys.data(), signers, expires_at })
}

fn query(name: &rr::Name, kind: RecordType) -> Message {
    let (mut message, mut edns) = (Message::query(), Edns::new());
    edns.set_dnssec_ok(true).set_max_payload(UDP_PAYLOAD);
    message.add_query(Query::query(name.clone(), kind));
    message.set_edns(edns);
    message
}

fn decode(kind: RecordType, data: &[u8]) -> Option<DNSSECRData> {
    let length = Restrict::new(u16::try_from(data.len()).ok()?);
    match RData::read(&mut BinDecoder::new(data), kind, length).ok()? {
        RData::DNSSEC(data) => Some(data),
        _ => None,
    }
}

impl Answer {
    fn of(name: rr::Name, kind: RecordType, message: &Message) -> Result<Self, Discrepancy> {
        let code = message.metadata.response_code;
        if !message.metadata.authoritative || !matches!(code, ResponseCode::NoError | ResponseCode::NXDomain)
        {
            return Err(Discrepancy::NotServed);
        }
        let of_type = |kind: RecordType| {
            let name = &name;
            message.answers.iter().filter(move |record| record.name == *name && record.record_type() == kind)
        };
        let signature = |record: &Record| match decode(RecordType::RRSIG, &record.data.to_bytes().ok()?)? {
            DNSSECRData::RRSIG(signature) if signature.input().type_covered == kind => Some(signature),
            _ => None,
        };
        let signatures = of_type(RecordType::RRSIG).filter_map(signature).take(MAX_SIGNATURES).collect();
        let records = of_type(kind).cloned().collect();
        Ok(Self { name, records, signatures })
    }

    /// The data of the records, sorted.
    fn data(&self) -> Vec<Vec<u8>> {
        let mut data: Vec<_> = self.records.iter().filter_map(|record| record.data.to_bytes().ok()).collect();
        data.sort_unstable();
        data
    }

    /// Whether a signature has the tag of the key with this DNSKEY data.
    fn has_signature_of(&self, key: &[u8]) -> bool {
        let Some(DNSSECRData::DNSKEY(key)) = decode(RecordType::DNSKEY, key) else { return false };
        let tag = key.calculate_key_tag().ok();
        self.signatures.iter().any(|signature| Some(signature.input().key_tag) == tag)
    }

    /// Requires a valid signature by each of the keys.
    fn verify(&self, keys: &[Vec<u8>], now: Serial) -> Result<(), Discrepancy> {
        if self.signatures.is_empty() {
            return Err(Discrepancy::Unsigned);
        }
        for key in keys {
            let Some(DNSSECRData::DNSKEY(key)) = decode(RecordType::DNSKEY, key) else {
                return Err(Discrepancy::OtherKeys);
            };
            let tag = key.calculate_key_tag().ok();
            let verifies = |signature: &&RRSIG| {
                Some(signature.input().key_tag) == tag
                    && key.verify_rrsig(&self.name, DNSClass::IN, signature, self.records.iter()).is_ok()
            };
            let input = self.signatures.iter().find(verifies).ok_or(Discrepancy::BadSignature)?.input();
            let [from, until] =
                [input.sig_inception, input.sig_expiration].map(|time| Serial::new(time.get()));
            if !now.is_at_least(from) || !until.is_at_least(now) {
                return Err(Discrepancy::Untimely);
            }
        }
        Ok(())
    }
}
