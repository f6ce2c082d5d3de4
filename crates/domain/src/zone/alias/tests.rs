//! Tests of the decisions about an alias's addresses.

use std::time::Duration;

use super::refresh::{Alias, Answer, Intervals, Lookup, Phase, State};
use super::*;

const INTERVALS: Intervals = Intervals {
    min: Duration::from_secs(30),
    max: Duration::from_secs(3600),
    rewrite: Duration::from_secs(900),
};

fn answer(addresses: &[&str], ttl: u32) -> Answer {
    Answer { addresses: addresses.iter().map(|text| text.parse().unwrap()).collect(), ttl, chain: Vec::new() }
}

fn found(a: &[&str], aaaa: &[&str]) -> Lookup {
    Lookup { a: Ok(answer(a, 60)), aaaa: Ok(answer(aaaa, 60)) }
}

fn failed() -> Lookup {
    Lookup { a: Err("timeout".into()), aaaa: Err("timeout".into()) }
}

fn alias(addresses: &[&str]) -> Alias {
    let addresses = answer(addresses, 0).addresses;
    Alias { name: Name::root(), target: None, addresses, state: State::default() }
}

/// Applies a lookup at the due time, and returns the seconds until the next.
fn step(alias: &mut Alias, lookup: &Lookup) -> u64 {
    let now = alias.state.due_at;
    *alias = alias.after(lookup, false, &INTERVALS, now, 0.0);
    alias.state.due_at.since(now).as_secs()
}

fn shown(alias: &Alias) -> String {
    alias.addresses.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ")
}

#[test]
fn target_is_one_plain_name_other_than_the_owner() {
    let name = Name::parse("example.org.").unwrap();
    let read = |records: &[&str]| target(&name, &Vec::from_iter(records.iter().map(ToString::to_string)));
    assert_eq!(read(&["a.example."]), Ok(Name::parse("a.example.").unwrap()));
    assert_eq!(read(&["Example.ORG."]), Err(AliasError::OwnName));
    assert_eq!([read(&[]), read(&["a.", "b."])], [Err(AliasError::NotSingle), Err(AliasError::NotSingle)]);
    for text in [".", "a", "\\# 3 016100", "( a. )"] {
        assert_eq!(read(&[text]), Err(AliasError::NotAName), "{text}");
    }
}

#[test]
fn families_are_followed_separately() {
    let mut alias = alias(&["192.0.2.1", "2001:db8::1"]);
    step(&mut alias, &Lookup { a: Ok(answer(&["192.0.2.3", "192.0.2.2", "192.0.2.3"], 60)), ..failed() });
    assert_eq!(shown(&alias), "192.0.2.2 192.0.2.3 2001:db8::1");
    assert_eq!(alias.state.error.as_deref(), Some("The AAAA lookup failed: timeout"));
    for _ in 0..5 {
        step(&mut alias, &Lookup { a: Ok(answer(&[], 60)), ..failed() });
    }
    assert_eq!(shown(&alias), "192.0.2.2 192.0.2.3 2001:db8::1");
    step(&mut alias, &found(&[], &["2001:db8::2"]));
    assert_eq!((shown(&alias).as_str(), &alias.state.error), ("2001:db8::2", &None));
}

#[test]
fn intervals_follow_the_ttl_and_back_off_after_failures() {
    let mut alias = alias(&[]);
    let with_ttl = |ttl| Lookup { a: Ok(answer(&["192.0.2.1"], ttl)), aaaa: Ok(answer(&[], u32::MAX)) };
    assert_eq!([0, 100, 90_000].map(|ttl| step(&mut alias, &with_ttl(ttl))), [30, 100, 3600]);
    assert_eq!([(); 6].map(|()| step(&mut alias, &failed())), [30, 60, 120, 240, 300, 300]);
    assert_eq!(shown(&alias), "192.0.2.1");
}

#[test]
fn only_a_targets_addresses_go_and_only_after_three_empty_answers_in_a_row() {
    let (mut alias, empty) = (alias(&["192.0.2.1"]), found(&[], &[]));
    for _ in 0..10 {
        step(&mut alias, &empty);
    }
    assert_eq!(shown(&alias), "192.0.2.1");
    for lookup in [&found(&["192.0.2.2"], &[]), &empty, &empty, &failed(), &empty, &empty] {
        step(&mut alias, lookup);
        assert_eq!(shown(&alias), "192.0.2.2");
    }
    step(&mut alias, &empty);
    assert_eq!(shown(&alias), "");
}

#[test]
fn changing_target_is_written_once_per_rewrite_interval_after_a_burst() {
    let (mut alias, mut writes) = (alias(&[]), 0);
    while alias.state.due_at.seconds() < 86_400 {
        let (before, address) = (shown(&alias), format!("2001:db8::{:x}", alias.state.revision + 1));
        step(&mut alias, &found(&[], &[&address]));
        assert_eq!(alias.state.is_delayed, shown(&alias) == before);
        writes += u32::from(!alias.state.is_delayed);
    }
    assert!((96..=96 + 5).contains(&writes), "{writes}");

    // No stored time can cost more than one interval.
    alias.state.rewrite_at = Timestamp::from_micros(i64::MAX);
    for _ in 0..16 {
        step(&mut alias, &found(&["192.0.2.1"], &[]));
    }
    assert_eq!(shown(&alias), "192.0.2.1");
}

#[test]
fn clock_that_was_ahead_neither_uses_up_nor_renews_the_burst() {
    for hours_ahead in [1, 2, 9600] {
        let mut alias = alias(&[]);
        alias.state.due_at = Timestamp::default().plus(Duration::from_secs(hours_ahead * 3600));
        step(&mut alias, &found(&["192.0.2.1"], &[]));
        alias.state.due_at = Timestamp::default();
        let delays = [2, 3, 4, 5, 6].map(|last| {
            step(&mut alias, &found(&[&format!("192.0.2.{last}")], &[]));
            alias.state.is_delayed
        });
        assert_eq!(delays, [false, false, false, false, true], "{hours_ahead} hours ahead");
    }
}

#[test]
fn large_answer_is_cut_to_the_lowest_addresses() {
    let texts: Vec<String> = (1..=200).rev().map(|last| format!("192.0.2.{last}")).collect();
    let mut alias = alias(&[]);
    step(&mut alias, &found(&Vec::from_iter(texts.iter().map(String::as_str)), &[]));
    assert!(alias.addresses.len() == MAX_ADDRESSES && shown(&alias).ends_with(" 192.0.2.64"));
}

#[test]
fn overdue_alias_is_not_shown_as_resolved() {
    let mut alias = alias(&[]);
    assert_eq!(alias.clone().status(None, Timestamp::default()).phase, Phase::Pending);
    step(&mut alias, &found(&["192.0.2.1"], &[]));
    let after = |late| alias.clone().status(None, alias.state.due_at.plus(Duration::from_secs(late))).phase;
    assert_eq!([after(300), after(301)], [Phase::Resolved, Phase::Failing]);
}
