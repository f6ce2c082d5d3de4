//! Runs whole regions under fault injection. `ORDAIN_SEEDS` sets the number of seeds. The module `slow` runs more seeds
//! and the mutants, and `tools/chaos.rs` is the long run.

use std::ops::Range;

use crate::suites::chaos::{Mutant, Report, play, play_on_hosts};

/// Default number of seeds.
pub(crate) const SEEDS: u64 = 4;
/// The first seeds run twice, in a test of their own.
const REPLAYED: u64 = 2;

/// Runs seeds until one has a violation and returns its report.
pub(crate) fn first_failure(seeds: impl IntoIterator<Item = u64>, mutant: Option<Mutant>) -> Option<Report> {
    seeds.into_iter().map(|seed| play(seed, mutant)).find(|report| !report.violations.is_empty())
}

#[test]
fn seeds_run_without_violations() {
    assert_no_violations(
        REPLAYED..std::env::var("ORDAIN_SEEDS").map_or(SEEDS, |seeds| seeds.parse().unwrap()),
    );
}

#[test]
fn equal_hosts_run_without_violations() {
    assert_no_violations_on_hosts(0..1);
}

pub(crate) fn assert_no_violations_on_hosts(seeds: Range<u64>) {
    for seed in seeds {
        let violations = play_on_hosts(seed, None).violations;
        assert!(violations.is_empty(), "--layout hosts --seed {seed}: {violations:#?}");
    }
}

pub(crate) fn assert_no_violations(seeds: Range<u64>) {
    let wrong = first_failure(seeds, None);
    assert!(
        wrong.is_none(),
        "{:#?}\nreplay: cargo run --profile ci --example chaos -- --seed {}",
        wrong.as_ref().unwrap().violations,
        wrong.as_ref().unwrap().seed
    );
}

#[test]
fn first_seeds_run_without_violations_and_replay_exactly() {
    let mut hashes = Vec::new();
    for seed in 0..REPLAYED {
        let (one, other) = (play(seed, None), play(seed, None));
        assert!(one.violations.is_empty(), "seed {seed}: {:#?}", one.violations);
        assert_eq!(one.trace, other.trace);
        assert_eq!((one.hash, one.messages, one.commits), (other.hash, other.messages, other.commits));
        assert!(
            one.changes > 20 && one.faults > 2 && one.messages > 100,
            "seed {seed} has too little activity"
        );
        hashes.push(one.hash);
    }
    assert_ne!(hashes[0], hashes[1]);
}
