//! Tests that run Ordain inside the test process and need no server. Most use a paused clock.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, clippy::panic, reason = "tests may panic")]

mod alarms;
mod alias;
mod batches;
mod catalogs;
mod chaos;
mod dnssec;
mod edge;
mod engine;
mod first_start;
mod http_listener;
mod lifecycle;
#[path = "../support/lists/mod.rs"]
mod lists;
mod manual;
mod ns_addresses;
mod outbox;
mod ownership;
mod policy_matrix;
mod pools;
mod read_back;
mod repair;
mod secondary;
mod services;
mod shared_world;
mod sink;
mod store_sqlite;
#[path = "../suites"]
#[allow(dead_code, reason = "each program uses only a part of the suites")]
mod suites {
    pub(crate) mod chaos;
    pub(crate) mod store;
    pub(crate) mod transport;
}
#[path = "../support/mod.rs"]
mod support;
mod transport_suite;
mod user_crate;
mod wire_frames;
mod wire_shapes;
mod world;
mod world_checks;
mod world_cluster;
mod world_time;

/// Tests that run only in `scripts/test --full`.
mod slow {
    use crate::chaos::{SEEDS, assert_no_violations, first_failure};
    use crate::suites::chaos::{Mutant, Repair, play, play_without};

    /// Every mutant must be caught within this many seeds.
    const CAUGHT_WITHIN: u64 = 60;

    #[test]
    fn more_chaos_seeds_run_without_violations() {
        assert_no_violations(SEEDS..12);
    }

    #[test]
    fn more_chaos_seeds_run_on_equal_hosts() {
        crate::chaos::assert_no_violations_on_hosts(1..8);
    }

    #[tokio::test]
    async fn sixty_four_worlds_run_under_a_soft_limit_of_1024_files() -> anyhow::Result<()> {
        crate::shared_world::run_under_file_limit(64, 1024).await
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

    #[test]
    fn chaos_runs_fail_without_each_repair() {
        for (name, repair) in Repair::ALL {
            let caught = (0..100).find(|seed| !play_without(*seed, *repair).violations.is_empty());
            let seed = caught.unwrap_or_else(|| panic!("100 seeds pass without the repair {name}"));
            assert_eq!(play(seed, None).violations, [""; 0], "seed {seed} also fails with the repair {name}");
        }
    }

    #[test]
    fn a_year_of_dnssec_rollovers_and_crashes_stays_valid() {
        crate::dnssec::timeline::simulate(365, 12);
    }

    #[test]
    fn ten_thousand_aliases_with_unchanged_targets_cause_no_serial_in_a_day() {
        crate::alias::scale::unchanged_targets_cause_no_serial(10_000, 24);
    }

    #[test]
    fn zones_validate_under_many_mixes_of_features() {
        let accepted = crate::dnssec::model::run_seeds(2..104);
        assert!(accepted.values().all(|count| *count > 0), "an operation never took effect: {accepted:?}");
    }
}
