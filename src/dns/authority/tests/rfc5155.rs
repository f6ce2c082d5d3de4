//! RFC 5155, section 7.2: denials with NSEC3, with the zone name and the parameters of appendix A.

use super::super::*;
use super::rfc4035::{outline, signed, with_do};
use super::support::{authority, name, zone};
use crate::dns::zone::{RrSet, ZoneData, ZoneEdit};

const PARAMETERS: [u8; 9] = [1, 0, 0, 12, 4, 0xaa, 0xbb, 0xcc, 0xdd];
/// The hash of `example.`. That of `c.example.` starts with `4g6p`, and that of `*.example.` with `jhsv`.
const APEX: &str = "0p9mhaveqvm6t7vbl5lop2u3t2rp3tom";

/// Adds an NSEC3 record at a hash that starts with `start`.
fn with_hash(zone: &ZoneData, start: &str, ttl: u32) -> ZoneData {
    let data = [&PARAMETERS[..], &[20], &[0; 20], &[0, 1, 0x40]].concat();
    let mut edit = ZoneEdit::from(zone, zone.version().clone());
    edit.put(&name(&format!("{start:0<32}.example.")), RrSet::new(kind::NSEC3, ttl, [&*data]).unwrap())
        .unwrap();
    edit.finish().unwrap()
}

/// A zone with both kinds of chain, of which NSEC3 is in use.
fn hashed(starts: &[&str]) -> ZoneData {
    let zone = signed(&zone("example.", ""), &["example."], 64);
    let mut edit = ZoneEdit::from(&zone, zone.version().clone());
    edit.put(&name("example."), RrSet::new(kind::NSEC3PARAM, 0, [&PARAMETERS[..]]).unwrap()).unwrap();
    starts.iter().fold(edit.finish().unwrap(), |zone, start| with_hash(&zone, start, 60))
}

/// The first two characters of the owner, the TTL and the type of each record that denies `c.example.`.
fn proofs(zone: &ZoneData) -> Vec<String> {
    let records = outline(&authority([zone.clone()]), &with_do("c.example.", "A"));
    let shorten = |record: &str| format!("{} {}", &record[..2], record.split_once(' ').unwrap().1);
    records.split(", ").filter(|record| record.contains(" NSEC")).map(shorten).collect()
}

#[test]
fn name_error_proves_the_encloser_the_name_and_the_wildcard() {
    assert_eq!(proofs(&hashed(&[APEX, "40", "j0", "v0"])), ["0p 60 NSEC3", "40 60 NSEC3", "j0 60 NSEC3"]);
    assert_eq!(proofs(&hashed(&[APEX])), ["0p 60 NSEC3"], "a record that proves three things is sent once");
    assert_eq!(
        proofs(&hashed(&["00", "40"])),
        ["40 60 NSEC3"],
        "a record that covers the apex proves nothing"
    );
}

#[test]
fn each_version_has_its_own_proofs_of_the_apex() {
    let first = hashed(&[APEX, "40", "j0"]);
    let second = with_hash(&with_hash(&first, "jh", 60), APEX, 30);
    let mut edit = ZoneEdit::from(&second, second.version().clone());
    edit.remove(&name("example."), kind::NSEC3PARAM).unwrap();
    assert_eq!(proofs(&edit.finish().unwrap()), ["ex 300 NSEC"]);
    assert_eq!(proofs(&second), ["0p 30 NSEC3", "40 60 NSEC3", "jh 60 NSEC3"]);
    assert_eq!(proofs(&first), ["0p 60 NSEC3", "40 60 NSEC3", "j0 60 NSEC3"]);
}
