//! Runs whole regions under fault injection and checks that the oracle detects every mutant. `ORDAIN_SEEDS` sets the
//! number of seeds; `tools/chaos.rs` is the long run.

use ordain::testing::chaos::{Mutant, Report, play};

/// Default number of seeds.
const SEEDS: u64 = 12;
/// Every mutant must be caught within this many seeds.
const CAUGHT_WITHIN: u64 = 60;

/// Runs seeds until one has a violation and returns its report.
fn first_failure(seeds: impl IntoIterator<Item = u64>, mutant: Option<Mutant>) -> Option<Report> {
    seeds.into_iter().map(|seed| play(seed, mutant)).find(|report| !report.violations.is_empty())
}

#[test]
fn seeds_run_without_violations() {
    let seeds = std::env::var("ORDAIN_SEEDS").map_or(SEEDS, |seeds| seeds.parse().unwrap());
    let wrong = first_failure(0..seeds, None);
    assert!(
        wrong.is_none(),
        "{:#?}\nreplay: cargo run --profile ci --example chaos -- --seed {}",
        wrong.as_ref().unwrap().violations,
        wrong.as_ref().unwrap().seed
    );
}

#[test]
fn seed_is_deterministic() {
    let mut hashes = Vec::new();
    for seed in 0..2 {
        let (one, other) = (play(seed, None), play(seed, None));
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

#[test]
fn every_mutant_is_caught() {
    for mutant in Mutant::ALL {
        let caught = first_failure(0..CAUGHT_WITHIN, Some(mutant));
        assert!(caught.is_some(), "{mutant} was not caught in {CAUGHT_WITHIN} seeds");
        let caught = caught.unwrap();
        println!("{mutant}: seed {}: {}", caught.seed, caught.violations[0]);
    }
}
