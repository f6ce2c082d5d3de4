//! Runs simulated schedules. The module `slow` runs more of them, and the mutants.
//!
//! `COORDINATOR_SEEDS` sets the number of schedules. Use `examples/simulate.rs` for long runs.
#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::{
    ops::Range,
    sync::{
        Mutex,
        atomic::{AtomicU64, Ordering::SeqCst},
    },
    thread,
};

use coordinator::testing::simulation::{Mutant, Report, simulate};

/// Default number of schedules.
pub(crate) const SEEDS: u64 = 20;
const THREADS: u64 = 2;

/// Runs schedules until one violates an invariant, and returns its report.
pub(crate) fn first_failure(seeds: impl IntoIterator<Item = u64>, mutant: Option<Mutant>) -> Option<Report> {
    let seeds: Vec<u64> = seeds.into_iter().collect();
    let (next, wrong) = (AtomicU64::new(0), Mutex::new(None));
    thread::scope(|scope| {
        for _ in 0..THREADS {
            scope.spawn(|| {
                while wrong.lock().unwrap().is_none() {
                    let at = usize::try_from(next.fetch_add(1, SeqCst)).unwrap();
                    let Some(&seed) = seeds.get(at) else { return };
                    let report = simulate(seed, mutant);
                    if !report.violations.is_empty() {
                        *wrong.lock().unwrap() = Some(report);
                    }
                }
            });
        }
    });
    wrong.into_inner().unwrap()
}

#[test]
fn schedules_violate_no_invariants() {
    assert_no_violations(0..std::env::var("COORDINATOR_SEEDS").map_or(SEEDS, |seeds| seeds.parse().unwrap()));
}

pub(crate) fn assert_no_violations(seeds: Range<u64>) {
    let wrong = first_failure(seeds, None);
    assert!(
        wrong.is_none(),
        "{:#?}\nreplay: cargo run -p ordain-coordinator --features testing --example simulate -- --seed {}",
        wrong.as_ref().unwrap().violations,
        wrong.as_ref().unwrap().seed
    );
}

/// Extra seeds that once showed defects. A code change alters what a seed runs, so `regressions.rs` tests each defect directly.
#[test]
fn regression_seeds_pass() {
    // The defects:
    // - A candidate that announced a vote before casting it considered itself the leader.
    // - A restarted leader served reads before it knew the commit index.
    // - A restarted leader resumed its term without the entries it had sent but not yet persisted.
    let wrong = first_failure([10, 24, 59, 1025, 752, 780, 784], None);
    assert!(wrong.is_none(), "{:#?}", wrong.unwrap().violations);
}

#[test]
fn simulation_is_deterministic() {
    let mut hashes = Vec::new();
    for seed in 0..4 {
        let (one, other) = (simulate(seed, None), simulate(seed, None));
        assert_eq!(one.trace, other.trace);
        assert_eq!((one.hash, one.messages), (other.hash, other.messages));
        assert!(
            one.operations > 50 && one.faults > 2 && one.messages > 500,
            "seed {seed} exercises too little"
        );
        hashes.push(one.hash);
    }
    assert_ne!(hashes[0], hashes[1]);
}
