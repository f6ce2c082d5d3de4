//! More simulated schedules, and the check that the simulation detects injected defects (mutants). Only
//! `scripts/test --full` runs them.

use coordinator::testing::simulation::Mutant;

use crate::simulation::{SEEDS, assert_no_violations, first_failure};

/// Every mutant must be caught within this many schedules.
const CAUGHT_WITHIN: u64 = 400;

#[test]
fn more_schedules_violate_no_invariants() {
    assert_no_violations(SEEDS..200);
}

#[test]
fn every_mutant_is_caught() {
    for mutant in Mutant::ALL {
        let caught = first_failure(0..CAUGHT_WITHIN, Some(mutant));
        assert!(caught.is_some(), "{mutant} was not caught in {CAUGHT_WITHIN} schedules");
        println!("{mutant}: seed {}", caught.unwrap().seed);
    }
}
