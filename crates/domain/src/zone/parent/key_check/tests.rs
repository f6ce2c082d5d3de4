//! The rules for keys that leave a zone. `tests/in_process/dnssec/parent.rs` has the routes.

use super::*;
use crate::dnssec::given_keys::Known;
use crate::dnssec::lifecycle::{Moment, Policy};
use crate::dnssec::move_in::Choices;
use crate::dnssec::{Denial, Options};
use crate::ids::ZoneId;
use crate::pool::ownership::ADOPT_OPTION;
use crate::zone::generation::Generation;

/// Another signer's key of `example.test.`, and its DS record.
const KEY: &str = "257 3 15 aYJdogBaxm7IusBjA3iG/1J/d4PRquzIB+x+jG3nx/U=";
const DS: &str = "59999 15 2 AAAE588A0D8609DFF3D8B5224CFEDE83A6624AB18B53E516ACF729C5418300B3";
/// Validators ignore this digest type.
const GOST: &str = "4711 15 3 BBAE588A0D8609DFF3D8B5224CFEDE83A6624AB18B53E516ACF729C5418300B3";
const HERE: &str = "ns1.example.org.";
const ELSEWHERE: &str = "ns.example.net.";

fn zone() -> Name {
    Name::parse("example.test.").unwrap()
}

fn found(server: &str, ds: &[&str]) -> Answer {
    Answer::Found(Parent {
        name: Name::parse("test.").unwrap(),
        servers: [(Name::parse(server).unwrap(), [].into())].into(),
        ds: ds.iter().map(ToString::to_string).collect(),
        ds_ttl: None,
        hides_referral: false,
        servers_disagree: false,
    })
}

fn unknown() -> Answer {
    Answer::Unknown("no answer".into())
}

fn exchange() -> Start {
    let choices = Choices { extra: Some(vec![KEY.into()]), ..Choices::default() };
    choices.start(Options::default(), Known::without_file(Some(&zone()), Timestamp::default())).unwrap()
}

/// The keys of a zone, and the DS record of its own key.
fn signed(start: Start) -> (Lifecycle, String) {
    let (now, policy) = (Timestamp::default(), Policy::default());
    let at = Moment { now, zone: ZoneId::random(), generation: Generation::FIRST, policy };
    let keys = Lifecycle::start(start, &at).unwrap();
    let ds = keys.keys[0].0.ds_text(&zone());
    (keys, ds)
}

#[test]
fn new_zone_is_refused_if_a_ds_record_may_name_another_key() {
    let (plain, with_signatures) =
        (Origin::File { has_signatures: false }, Origin::File { has_signatures: true });
    let secondary = Origin::Secondary { has_signatures: true };
    // Each row has the origin, whether keys are exchanged, whether the pool adopts zones, the answer and the verdict.
    for (origin, exchanges, adopts, answer, is_refused) in [
        (Origin::Empty, false, false, found(ELSEWHERE, &[DS]), true),
        (Origin::Empty, false, false, found(HERE, &[]), false),
        (Origin::Empty, false, false, found(HERE, &[GOST]), false),
        (Origin::Empty, false, true, unknown(), false),
        (plain, false, false, unknown(), true),
        (plain, false, false, Answer::NotAsked, false),
        (plain, false, true, unknown(), true),
        (plain, false, true, Answer::NotAsked, false),
        (with_signatures, false, false, found(HERE, &[]), false),
        (with_signatures, false, false, unknown(), true),
        (with_signatures, false, false, Answer::NotAsked, true),
        (with_signatures, false, true, Answer::Forced, false),
        (with_signatures, true, false, found(ELSEWHERE, &[DS]), false),
        (with_signatures, true, false, found(HERE, &[DS]), true),
        (with_signatures, true, false, unknown(), true),
        (with_signatures, true, false, Answer::NotAsked, false),
        (with_signatures, true, true, found(ELSEWHERE, &[DS]), true),
        (with_signatures, true, true, found(ELSEWHERE, &[]), false),
        (with_signatures, true, true, Answer::NotAsked, true),
        (secondary, false, false, Answer::NotAsked, true),
        (secondary, true, false, Answer::NotAsked, true),
    ] {
        let mut pool = ns_addresses::tests::pool("bind9", &["192.0.2.1"]);
        if adopts {
            pool.targets[0].options.insert(ADOPT_OPTION.to_owned(), "192.0.2.9:53".to_owned());
        }
        let start = exchanges.then(exchange);
        let arrival =
            Arrival { zone: &zone(), pool: &pool, start: start.as_ref(), origin, now: Timestamp::default() };
        let objection = arrival.objection(&answer, &Stored::default());
        assert_eq!(
            objection.is_some(),
            is_refused,
            "{origin:?} {exchanges} {adopts} {answer:?}: {objection:?}"
        );
        assert!(objection.is_none_or(|text| text.contains("--force")));
    }
}

#[test]
fn reserved_name_can_be_created_unless_it_is_delegated_here() {
    let zone = Name::parse("example.com.").unwrap();
    let pool = ns_addresses::tests::pool("bind9", &["192.0.2.1"]);
    let arrival =
        Arrival { zone: &zone, pool: &pool, start: None, origin: Origin::Empty, now: Timestamp::default() };
    for (server, is_refused) in [(ELSEWHERE, false), (HERE, true)] {
        assert_eq!(arrival.objection(&found(server, &[DS]), &Stored::default()).is_some(), is_refused);
    }
    let import = Arrival { origin: Origin::File { has_signatures: false }, ..arrival };
    assert_eq!(import.objection(&unknown(), &Stored::default()), None);
}

#[test]
fn exchange_keeps_the_other_key_and_the_old_copy_until_the_parent_names_the_new_key() {
    let (before, own) = signed(exchange());
    let mut after = before.clone();
    after.extra.clear();
    assert!(is_exchanging(&before) && !is_exchanging(&after));
    for (answer, keeps_key, keeps_copy) in [
        (found(ELSEWHERE, &[DS]), true, true),
        (found(ELSEWHERE, &[DS, &own]), false, false),
        (found(ELSEWHERE, &[]), false, false),
        (unknown(), true, true),
        (Answer::NotAsked, false, true),
    ] {
        assert_eq!(immediate_removal(&zone(), (&before, &after), &answer).is_some(), keeps_key, "{answer:?}");
        assert_eq!(takeover(&zone(), &before, &answer).is_some(), keeps_copy, "{answer:?}");
    }
}

#[test]
fn lost_keys_are_not_given_up_while_the_parent_may_name_them() {
    let (keys, own) = signed(Start::with(Denial::Nsec));
    for (answer, is_refused) in [
        (found(HERE, &[DS]), true),
        (found(HERE, &[DS, &own]), false),
        (found(HERE, &[]), false),
        (unknown(), true),
        (Answer::NotAsked, false),
        (Answer::Forced, false),
    ] {
        assert_eq!(key_loss(&zone(), Some(&keys), &answer).is_some(), is_refused, "{answer:?}");
    }
    assert!(key_loss(&zone(), None, &found(HERE, &[&own])).is_some());
}
