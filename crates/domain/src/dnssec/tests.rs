//! Tests of canonical forms and of the rules that protect a delegation. Whole zones are verified in `tests/`.

use std::time::Duration;

use proptest::prelude::*;

use super::canonical::{hash_of_owner, hashed_owner, owner_of_hash, position};
use super::key::{Key, SigningKey};
use super::lifecycle::{Lifecycle, Moment, Phase, Policy, Wait};
use super::start::Start;
use super::{Algorithm, Role};
use crate::dns::name::Name;
use crate::dns::rdata::lower_names;
use crate::dns::record_type::RecordType;
use crate::dns::zonefile::read_stored;
use crate::ids::ZoneId;
use crate::time::Timestamp;
use crate::zone::generation::Generation;

fn apex() -> Name {
    Name::parse("example.").unwrap()
}

proptest! {
    #[test]
    fn positions_sort_in_canonical_order(names in prop::collection::vec(
        prop::collection::vec(prop::collection::vec(prop::sample::select(&b"\0 *,-.0AZaz{|\xff"[..]), 1..3), 0..3), 2,
    )) {
        let place = |labels: &Vec<Vec<u8>>| {
            let wire = labels.iter().rev().flat_map(|label| [&[label.len() as u8], &label[..]].concat());
            position(&Name::from_wire(&wire.chain(apex().to_wire()).collect::<Vec<_>>()).unwrap().0, &apex())
        };
        let lower = |labels: &Vec<Vec<u8>>| labels.iter().map(|one| one.to_ascii_lowercase()).collect::<Vec<_>>();
        let (one, other) = (&names[0], &names[1]);
        prop_assert_eq!(place(one).cmp(&place(other)), lower(one).cmp(&lower(other)));
        prop_assert_eq!(place(one).starts_with(&place(other)), lower(one).starts_with(&lower(other)));
    }
}

#[test]
fn hashed_owner_ignores_case_and_round_trips() {
    let owner = hashed_owner(&Name::parse("EXAMPLE.").unwrap(), &apex()).unwrap();
    assert_eq!(owner.as_str(), "3msev9usmd4br9s97v51r2tdvmr9iqo1.example.");
    assert_eq!(owner_of_hash(&hash_of_owner(&owner), &apex()), Some(owner));
}

#[test]
fn only_the_names_of_the_listed_types_are_lowered() {
    for (kind, text, canonical) in [
        (RecordType::Mx, "16705 Mail.Example.", "16705 mail.example."),
        (
            RecordType::Soa,
            "NS.Example. Admin.Example. 65 66 67 68 69",
            "ns.example. admin.example. 65 66 67 68 69",
        ),
        (RecordType::Naptr, "1 1 \"S\" \"SIP\" \"\" Host.Example.", "1 1 \"S\" \"SIP\" \"\" host.example."),
        (RecordType::Https, "1 Host.Example.", "1 Host.Example."),
        (RecordType::Txt, "Text", "Text"),
    ] {
        let mut data = read_stored(kind, text).unwrap().to_wire();
        lower_names(kind.number(), &mut data);
        assert_eq!(data, read_stored(kind, canonical).unwrap().to_wire(), "{text}");
    }
}

#[test]
fn secret_of_another_key_is_refused_and_never_printed() {
    let new = || Key::generate(Role::Csk, Algorithm::Ed25519, &[], Timestamp::default()).unwrap();
    let ((key, secret), (_, other)) = (new(), new());
    assert!(SigningKey::new(&key, Some(&other)).is_err());
    assert!(
        !format!("{secret:?} {:?}", SigningKey::new(&key, Some(&secret)).unwrap()).contains(&secret.0[40..])
    );
}

/// Lets a hundred years pass, in which the name servers have everything and nothing is heard of the parent.
fn wait_out(lifecycle: &mut Lifecycle, at: &mut Moment) {
    for _ in 0..100 {
        if matches!(lifecycle.wait, Wait::Servers { .. }) {
            lifecycle.reached_servers(3600, at);
        }
        at.now = at.now.plus(Duration::from_secs(365 * 86_400));
        lifecycle.advance(at).unwrap();
    }
}

#[test]
fn no_timer_removes_a_key_whose_ds_was_offered() {
    let (zone, policy) = (ZoneId::random(), Policy::default());
    let at = &mut Moment { now: Timestamp::default(), zone, generation: Generation::FIRST, policy };
    let zone = &mut Lifecycle::start(Start::default(), at).unwrap();
    assert_eq!(zone.offered().count(), 0);
    wait_out(zone, at);
    let old = zone.offered().next().unwrap().ds(&apex());

    zone.roll(Role::Csk, at).unwrap();
    wait_out(zone, at);
    assert_eq!((zone.phase, zone.wait, zone.signing_keys().count()), (Phase::ChangeDs, Wait::Parent, 2));
    let new = zone.offered().next().unwrap().ds(&apex());
    let old_by_sha384 = [&old[..3], &[4], &[0; 48]].concat();
    for ds in [vec![], vec![old.clone()], vec![old.clone(), new.clone()], vec![old_by_sha384, new.clone()]] {
        assert!(!zone.accepts(&ds, &apex()), "{ds:?}");
    }
    assert!(zone.accepts(std::slice::from_ref(&new), &apex()));
    zone.parent_agrees(None, at);
    wait_out(zone, at);
    assert_eq!((zone.phase, zone.keys.len()), (Phase::Stable, 1));

    zone.configure(false, zone.options, at).unwrap();
    wait_out(zone, at);
    assert_eq!((zone.keys.len(), &zone.key_sets(&apex())[1].1), (1, &vec![vec![0; 5]]));
    assert!(!zone.accepts(&[new], &apex()) && !zone.accepts(&[old], &apex()) && zone.accepts(&[], &apex()));
    zone.parent_agrees(None, at);
    wait_out(zone, at);
    assert_eq!(zone.keys.len(), 0);
}
