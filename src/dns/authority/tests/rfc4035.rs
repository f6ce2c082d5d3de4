//! RFC 4035, section 3.1: signed responses. The signatures are placeholders; `tests/servers/nameservers/presigned.rs` validates real
//! ones.

use hickory_proto::op::Message;

use super::super::*;
use super::support::{TCP, UDP, authority, exchange, name, question, with_edns, zone};
use crate::dns::zone::{RrSet, ZoneData, ZoneEdit};

/// Adds an NSEC chain through `owners`, and a signature of `size` octets for each of their sets.
pub(super) fn signed(zone: &ZoneData, owners: &[&str], size: usize) -> ZoneData {
    let mut edit = ZoneEdit::from(zone, zone.version().clone());
    for (owner, next) in owners.iter().zip(owners.iter().cycle().skip(1)) {
        let nsec = [name(next).to_wire(), vec![0, 1, 0x40]].concat();
        let nsec = RrSet::new(kind::NSEC, 300, [&*nsec]).unwrap();
        let sign = |set: &RrSet| {
            let (kind, ttl, signer) = (set.kind().to_be_bytes(), set.ttl().to_be_bytes(), zone.origin_key());
            [&kind[..], &[13, 2], &ttl, &[0; 10], signer, &vec![7; size]].concat()
        };
        let sets = zone.node(&name(owner).to_wire()).unwrap().sets().iter();
        let signatures: Vec<_> = sets.filter(|set| set.kind() != kind::NS).chain([&nsec]).map(sign).collect();
        let signatures = RrSet::new(kind::RRSIG, 1, signatures.iter().map(Vec::as_slice)).unwrap();
        edit.put(&name(owner), signatures).unwrap();
        edit.put(&name(owner), nsec).unwrap();
    }
    edit.finish().unwrap()
}

fn parent(size: usize) -> ZoneData {
    let lines = "www 60 A 192.0.2.1\nkid 70 NS ns.example.net.\nkid 80 DS 1 13 99 00\nup 60 CNAME org.";
    signed(&zone("org.", lines), &["org.", "kid.org.", "up.org.", "www.org."], size)
}

pub(super) fn with_do(qname: &str, qtype: &str) -> Message {
    let mut message = with_edns(question(qname, qtype), 1232);
    message.edns.as_mut().unwrap().set_dnssec_ok(true);
    message
}

/// Owner, TTL and type of the records in the answer and authority sections.
pub(super) fn outline(server: &Authority, query: &Message) -> String {
    let response = exchange(server, query, &UDP);
    let records = response.answers.iter().chain(&response.authorities);
    records.map(|r| format!("{} {} {}", r.name, r.ttl, r.record_type())).collect::<Vec<_>>().join(", ")
}

#[test]
fn signatures_need_the_do_bit_and_take_their_own_ttl() {
    let server = authority([parent(64)]);
    assert_eq!(outline(&server, &with_edns(question("www.org.", "A"), 1232)), "www.org. 60 A");
    assert_eq!(outline(&server, &question("no.org.", "A")), "org. 300 SOA");
    for qtype in ["A", "ANY"] {
        assert_eq!(outline(&server, &with_do("www.org.", qtype)), "www.org. 60 A, www.org. 60 RRSIG");
    }
    assert_eq!(outline(&server, &question("www.org.", "RRSIG")), "www.org. 60 RRSIG, www.org. 300 RRSIG");
    assert_eq!(
        outline(&server, &with_do("www.org.", "TXT")),
        "org. 300 SOA, org. 300 RRSIG, www.org. 300 NSEC, www.org. 300 RRSIG"
    );
}

#[test]
fn do_and_cd_are_copied_and_ad_is_not() {
    let mut query = with_do("www.org.", "A");
    (query.metadata.checking_disabled, query.metadata.authentic_data) = (true, true);
    let response = exchange(&authority([parent(64)]), &query, &UDP);
    assert!(response.metadata.checking_disabled && !response.metadata.authentic_data);
    assert!(response.edns.unwrap().flags().dnssec_ok);
}

#[test]
fn response_is_truncated_if_a_signature_does_not_fit() {
    let server = authority([parent(1300)]);
    for (qname, qtype) in [("www.org.", "A"), ("no.org.", "A"), ("kid.org.", "NS")] {
        let [udp, tcp] = [UDP, TCP].map(|peer| exchange(&server, &with_do(qname, qtype), &peer));
        assert!(udp.metadata.truncation && udp.answers.is_empty() && udp.authorities.is_empty(), "{qname}");
        assert!(!tcp.metadata.truncation);
        assert_eq!(udp.metadata.response_code, tcp.metadata.response_code, "{qname}");
    }
}

#[test]
fn ds_comes_from_the_parent_when_both_zones_are_served() {
    let server = authority([parent(64), signed(&zone("kid.org.", ""), &["kid.org."], 64)]);
    assert_eq!(outline(&server, &with_do("kid.org.", "DS")), "kid.org. 80 DS, kid.org. 80 RRSIG");
    assert_eq!(outline(&server, &with_do("kid.org.", "SOA")), "kid.org. 3600 SOA, kid.org. 3600 RRSIG");
    let alias = outline(&server, &with_do("up.org.", "DS"));
    assert_eq!(alias, "up.org. 60 CNAME, up.org. 60 RRSIG", "a zone cannot deny its own DS");
}

/// Section 2.5: RRSIG and NSEC records belong to the name of a CNAME, not to its target.
#[test]
fn nsec_and_rrsig_queries_do_not_follow_a_cname() {
    let signed = authority([parent(64)]);
    assert_eq!(outline(&signed, &with_do("up.org.", "NSEC")), "up.org. 300 NSEC, up.org. 300 RRSIG");
    let unsigned = authority([zone("org.", "up 60 CNAME org.")]);
    for qtype in ["NSEC", "RRSIG"] {
        assert_eq!(outline(&unsigned, &with_do("up.org.", qtype)), "org. 300 SOA", "{qtype}");
    }
}

#[test]
fn proofs_follow_edits_and_earlier_versions_keep_theirs() {
    let before = parent(64);
    let mut edit = ZoneEdit::from(&before, before.version().clone());
    for kind in [kind::CNAME, kind::NSEC, kind::RRSIG] {
        edit.remove(&name("up.org."), kind).unwrap();
    }
    for (version, covering) in [(edit.finish().unwrap(), "kid.org."), (before, "up.org.")] {
        let denial = outline(&authority([version]), &with_do("v.org.", "A"));
        assert!(denial.contains(&format!("RRSIG, {covering} 300 NSEC")), "{denial}");
    }
}

/// Section 3.1.3.2: the second record proves that no wildcard matches.
#[test]
fn name_error_denies_the_wildcard_of_the_closest_encloser() {
    let server = authority([parent(64)]);
    let soa_and = |owners: &[&str]| {
        let proofs = owners.iter().map(|owner| format!(", {owner} 300 NSEC, {owner} 300 RRSIG"));
        proofs.fold(String::from("org. 300 SOA, org. 300 RRSIG"), |records, proof| records + &proof)
    };
    assert_eq!(outline(&server, &with_do("v.org.", "A")), soa_and(&["up.org.", "org."]));
    assert_eq!(outline(&server, &with_do("a.org.", "A")), soa_and(&["org."]));
    assert_eq!(outline(&server, &with_do("a.www.org.", "A")), soa_and(&["www.org."]));
}
