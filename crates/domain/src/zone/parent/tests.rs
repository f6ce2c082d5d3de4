//! Verdicts for the states in which a parent can be.

use super::*;
use crate::time::Timestamp;

/// A key of `example.test.`, and the DS records that `dnssec-dsfromkey` computes for it.
const KEY: &str = "257 3 15 aYJdogBaxm7IusBjA3iG/1J/d4PRquzIB+x+jG3nx/U=";
const DS: &str = "59999 15 2 AAAE588A0D8609DFF3D8B5224CFEDE83A6624AB18B53E516ACF729C5418300B3";
const SHA1: &str = "59999 15 1 E87EA780C3D8C95FC3A9CC9E0C6E557543E3BC53";
const SHA384: &str = "59999 15 4 3AF77735A79AAA5E246E721ABE4599864457FC6A22FA178F596C0A391851517ACA893B1E37754C7AE578A780D931E746";
const MISTYPED: &str = "59999 15 1 E87EA780C3D8C95FC3A9CC9E0C6E557543E3BC54";
const STALE: &str = "4711 15 2 BBAE588A0D8609DFF3D8B5224CFEDE83A6624AB18B53E516ACF729C5418300B3";
const GOST: &str = "4711 15 3 BBAE588A0D8609DFF3D8B5224CFEDE83A6624AB18B53E516ACF729C5418300B3";
const DSA: &str = "4711 3 2 BBAE588A0D8609DFF3D8B5224CFEDE83A6624AB18B53E516ACF729C5418300B3";
const OWN: &str = "ns1.example.test. 192.0.2.1 2001:db8::1,ns.partner.test.";
const OLD_GLUE: &str = "ns1.example.test. 192.0.2.9,ns.partner.test.";

fn name(text: &str) -> Name {
    Name::parse(text).unwrap()
}

fn servers(text: &str) -> Servers {
    let server = |entry: &str| {
        let mut words = entry.split(' ');
        (name(words.next().unwrap()), words.map(|word| word.parse().unwrap()).collect())
    };
    text.split_terminator(',').map(server).collect()
}

/// The state, whether there is an alarm, the faults and the notes.
fn judge(listed: &str, ds: &[&str], is_signed: bool) -> String {
    let mut child = Child { servers: servers(OWN), ..Child::default() };
    if is_signed {
        (child.keys, child.offered) = (vec![KEY.into()], vec![(KEY.into(), DS.into())]);
    }
    judge_child(&child, listed, ds)
}

fn verdict(child: &Child, listed: &str, ds: &[&str]) -> Verdict {
    let (servers, ds) = (servers(listed), ds.iter().map(ToString::to_string).collect());
    let parent = Parent {
        name: name("test."),
        servers,
        ds,
        ds_ttl: None,
        hides_referral: false,
        servers_disagree: false,
    };
    compare(&name("Example.test."), child, parent)
}

fn judge_child(child: &Child, listed: &str, ds: &[&str]) -> String {
    let Verdict { state, faults, notes, alarm, .. } = verdict(child, listed, ds);
    format!("{state:?} {} {faults:?} {notes:?}", alarm.is_some())
}

#[test]
fn name_servers_and_glue_are_compared() {
    for (listed, start, advice) in [
        (OWN, "Here false [] []", ""),
        (
            "",
            "NotDelegated false",
            "ns1.example.test (with the glue 192.0.2.1, 2001:db8::1), ns.partner.test.",
        ),
        ("ns.old.test.", "Elsewhere false", "The parent lists ns.old.test. At the registrar"),
        ("ns.old.test.,NS.partner.test.", "PartlyHere false", "set the name servers"),
        ("ns.old.test.,ns.partner.test.", "PartlyHere false", "zone ns ZONE --add"),
        ("dns.example.test. 192.0.2.1", "Here false", "zone ns ZONE --add"),
        ("ns.partner.test.", "Here false", "set the name servers"),
        ("dns.example.test. 192.0.2.1,ns.partner.test.", "Here false []", "the same servers"),
        ("dns.example.test. 192.0.2.1 192.0.2.9,ns.partner.test.", "Here false", "set the name servers"),
        ("dns.example.test. 192.0.2.1", "Here false", "set the name servers"),
        ("ns1.example.test. 192.0.2.9,ns.partner.test.", "Here true", "wrong address 192.0.2.9"),
        ("ns1.example.test.,ns.partner.test.", "Here true", "is missing"),
        ("ns1.example.test. 192.0.2.1,ns.partner.test. 192.0.2.7", "Here false []", "lacks 2001:db8::1"),
    ] {
        let found = judge(listed, &[], false);
        assert!(found.starts_with(start) && found.contains(advice), "{listed}: {found}");
    }
}

#[test]
fn one_matching_ds_record_is_enough() {
    for (listed, ds, is_signed, start, advice) in [
        (OWN, &[DS][..], true, "Here false [] []", ""),
        (OWN, &[SHA1, SHA384], true, "Here false [] []", ""),
        (OWN, &[DS, MISTYPED], true, "Here false []", "once no other signer needs it"),
        (
            OWN,
            &[],
            true,
            "Here false []",
            "add the DS record: key tag 59999, algorithm 15, digest type 2, digest AA",
        ),
        (OWN, &[MISTYPED], true, "Here true", "replace it by: key tag 59999"),
        (OWN, &[SHA1, STALE], true, "Here true", "key tag 4711 names no key"),
        (OWN, &[SHA1, GOST, DSA], true, "Here false []", "Remove it"),
        (OWN, &[GOST], false, "Here false []", "Remove it"),
        (OWN, &[DS], false, "Here true", "Bring the old signer's keys"),
        ("ns.old.test.", &[MISTYPED], true, "Elsewhere false", "Otherwise remove it"),
        ("ns.old.test.", &[], true, "Elsewhere false", "] []"),
        (OLD_GLUE, &[MISTYPED], true, "Here true", "Otherwise remove it"),
        (OLD_GLUE, &[], true, "Here true", "] []"),
    ] {
        let found = judge(listed, ds, is_signed);
        assert!(found.starts_with(start) && found.contains(advice), "{ds:?}: {found}");
    }
}

#[test]
fn ds_record_of_only_the_old_key_is_a_fault_once_the_rollover_is_confirmed() {
    const OTHER_KEY: &str = "257 3 15 bYJdogBaxm7IusBjA3iG/1J/d4PRquzIB+x+jG3nx/U=";
    for (new_key, is_confirmed, listed, ds, is_fault, advice) in [
        (OTHER_KEY, true, OWN, &[DS][..], true, "add the DS record now: key tag 4711"),
        (OTHER_KEY, true, "ns.old.test.,ns.partner.test.", &[DS], true, "Correct the delegation"),
        (OTHER_KEY, false, OWN, &[DS], false, "add the DS record: key tag 4711"),
        (OTHER_KEY, true, OWN, &[], false, "add the DS record: key tag 4711"),
        (KEY, true, OWN, &[DS], false, "[] []"),
    ] {
        let child = Child {
            servers: servers(OWN),
            keys: vec![KEY.into(), OTHER_KEY.into()],
            offered: vec![(new_key.into(), STALE.into())],
            is_about_to_remove_old_key: is_confirmed,
            ..Child::default()
        };
        let found = judge_child(&child, listed, ds);
        assert!(found.contains(advice), "{found}");
        let last = LastVerdict::after(None, &verdict(&child, listed, ds), Timestamp::default());
        assert_eq!(last.problem.as_deref(), is_fault.then_some("wrong_ds"), "{found}");
    }
}

#[test]
fn ds_record_of_another_signer_is_kept() {
    let child =
        Child { servers: servers(OWN), keys: vec![KEY.into()], has_extra_keys: true, ..Child::default() };
    for listed in ["ns.old.test.", OLD_GLUE, OWN] {
        let found = judge_child(&child, listed, &[MISTYPED]);
        assert!(
            found.contains("add beside it") && !found.to_lowercase().contains("remove"),
            "{listed}: {found}"
        );
    }
}

#[test]
fn internal_view_has_no_faults() {
    let child = Child { servers: servers(OWN), may_be_internal: true, ..Child::default() };
    for (listed, start) in [("ns.old.test.", "Elsewhere false [] [\"The zone is outside"), (OWN, "Here true")]
    {
        let found = judge_child(&child, listed, &[DS]);
        assert!(found.starts_with(start), "{listed}: {found}");
    }
}

#[test]
fn private_names_are_recognised() {
    for zone in [
        "lan.",
        "a.test.",
        "64.100.in-addr.arpa.",
        "a.Internal.",
        "home.arpa.",
        "10.in-addr.arpa.",
        "1.31.172.in-addr.arpa.",
        "0.d.f.ip6.arpa.",
    ] {
        assert!(is_private(&name(zone)), "{zone}");
    }
    for zone in ["local.org.", "128.100.in-addr.arpa.", "32.172.in-addr.arpa.", "64/26.2.0.192.in-addr.arpa."]
    {
        assert!(!is_private(&name(zone)), "{zone}");
    }
}

#[test]
fn only_a_zone_that_was_delegated_here_has_problems() {
    let child = Child { servers: servers(OWN), ..Child::default() };
    let mut previous = None;
    for (listed, ds, problem) in [
        ("ns.old.test.", &[DS][..], None),
        ("", &[], None),
        (OWN, &[], None),
        ("", &[], Some("delegation_lost")),
        ("ns.old.test.", &[], Some("delegation_lost")),
        ("ns.old.test.,ns.partner.test.", &[], None),
        (OLD_GLUE, &[DS], Some("wrong_ds")),
        (OLD_GLUE, &[], Some("wrong_glue")),
        (OWN, &[], None),
    ] {
        let last = LastVerdict::after(previous.as_ref(), &verdict(&child, listed, ds), Timestamp::default());
        assert_eq!(last.problem.as_deref(), problem, "{listed} {ds:?}");
        previous = Some(last);
    }
}
