//! The updates that Ordain and BIND treat differently, as named in `docs/reference/dynamic-updates.md`.

use std::collections::BTreeSet;

use super::{FORMERR, NOERROR, NXDOMAIN, Pair, REFUSED, lines};

/// Each difference, an update that shows it, and the response codes of Ordain and BIND.
const DIFFERENCES: &[(&str, &str, [u8; 2])] = &[
    ("Another TTL or serial at the apex", "add @ 60 NS ns1.example.net.", [NOERROR, NOERROR]),
    ("Another TTL or serial at the apex", "add @ 60 SOA {soa}", [NOERROR, NOERROR]),
    ("Other apex NS or SOA data", "add @ 3600 NS ns3.example.net.", [REFUSED, NOERROR]),
    ("Other apex NS or SOA data", "add @ 3600 SOA a. b. {serial} 2 3 4 5", [REFUSED, NOERROR]),
    ("DNSSEC types", "add key 60 DNSKEY 256 3 13 AAAA", [REFUSED, NOERROR]),
    ("DNSSEC types", "del key NSEC", [NOERROR, REFUSED]),
    ("Records that name servers do not load", "add * 60 NS ns.example.net.", [REFUSED, NOERROR]),
    ("Records that name servers do not load", "add @ 60 DS 1 13 9 00", [REFUSED, NOERROR]),
    ("Records that name servers do not load", "add ssh 60 SSHFP 1 1 00", [REFUSED, FORMERR]),
    ("A DNAME conflict", "add old 60 DNAME example.net.|add a.old 60 A 192.0.2.1", [REFUSED, NOERROR]),
    ("A wildcard DNAME", "add *.w 60 DNAME example.net.", [NOERROR, NOERROR]),
    ("DS without NS", "add cut 60 DS 1 13 9 00", [NOERROR, NOERROR]),
    ("KEY beside a CNAME", "add alias 60 CNAME a.|add alias 60 KEY 256 3 13 AAAA", [NOERROR, NOERROR]),
    ("LP records that differ only in case", "add lp 60 LP 1 a.|add lp 60 LP 1 A.", [NOERROR, NOERROR]),
    ("A TTL above 2147483647", "add ttl 2147483653 A 192.0.2.1", [NOERROR, NOERROR]),
    ("A malformed prerequisite after a failed one", "yx none|prerequisite www 1 255 60", [FORMERR, NXDOMAIN]),
];

#[test]
fn differences_are_those_of_the_manual() {
    let manual = include_str!("../../../../docs/reference/dynamic-updates.md");
    let section = manual.split("\n## ").find(|section| section.starts_with("Differences from BIND")).unwrap();
    let stated: BTreeSet<&str> =
        section.lines().filter_map(|row| row.strip_prefix("| ")?.split(" |").next()).skip(1).collect();
    assert_eq!(stated, DIFFERENCES.iter().map(|(name, ..)| *name).collect());

    let pair = Pair::start(false);
    let mut soa: Vec<String> = pair.data("SOA").split(' ').map(str::to_owned).collect();
    let serial: u32 = soa[2].parse().unwrap();
    soa[2] = (serial + 100_000).to_string();
    let mut wrong = Vec::new();
    for (name, update, expected) in DIFFERENCES {
        let update =
            update.replace("{soa}", &soa.join(" ")).replace("{serial}", &(serial + 200_000).to_string());
        let (before, codes, after) = (pair.contents(), pair.send(&lines(&update)), pair.contents());
        let [ours, theirs] = [0, 1].map(|side| super::changes(&before[side], &after[side]));
        if codes != *expected
            || codes[0] == codes[1] && ours == theirs
            || codes[0] != NOERROR && !ours.is_empty()
        {
            wrong.push(format!("{name}: {update}: {codes:?}, Ordain {ours:?}, BIND {theirs:?}"));
        }
        assert!(!name.contains("apex") || ours.is_empty(), "{update}: {ours:?}");
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}
