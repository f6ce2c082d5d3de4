//! Whole regions under chaos, and that the oracle notices what it is there for. The long run is `tools/chaos.rs`;
//! `ORDAIN_SEEDS` says how many seeds are played here.

use ordain::testing::chaos::{Mutant, Report, play};

/// Seeds played when nobody says otherwise.
const SEEDS: u64 = 12;
/// Every mutant shows within so many.
const CAUGHT_WITHIN: u64 = 60;

/// Plays seeds until one goes wrong; says which.
fn first_wrong(seeds: impl IntoIterator<Item = u64>, mutant: Option<Mutant>) -> Option<Report> {
    seeds.into_iter().map(|seed| play(seed, mutant)).find(|report| !report.violations.is_empty())
}

#[test]
fn nothing_goes_wrong() {
    let seeds = std::env::var("ORDAIN_SEEDS").map_or(SEEDS, |seeds| seeds.parse().unwrap());
    let wrong = first_wrong(0..seeds, None);
    assert!(
        wrong.is_none(),
        "{:#?}\nreplay: cargo run --profile ci --example chaos -- --seed {}",
        wrong.as_ref().unwrap().violations,
        wrong.as_ref().unwrap().seed
    );
}

#[test]
fn a_seed_always_goes_the_same_way() {
    let mut hashes = Vec::new();
    for seed in 0..2 {
        let (one, other) = (play(seed, None), play(seed, None));
        assert_eq!(one.trace, other.trace);
        assert_eq!((one.hash, one.messages, one.commits), (other.hash, other.messages, other.commits));
        assert!(one.changes > 20 && one.faults > 2 && one.messages > 100, "{seed} is no test of anything");
        hashes.push(one.hash);
    }
    assert_ne!(hashes[0], hashes[1]);
}

#[test]
fn every_mutant_is_caught() {
    for mutant in Mutant::ALL {
        let caught = first_wrong(0..CAUGHT_WITHIN, Some(mutant));
        assert!(caught.is_some(), "{mutant} is not noticed in {CAUGHT_WITHIN} seeds");
        let caught = caught.unwrap();
        println!("{mutant}: seed {}: {}", caught.seed, caught.violations[0]);
    }
}
