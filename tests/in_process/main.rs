//! Tests that run Ordain inside the test process and need no server. Most use a paused clock.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, clippy::panic, reason = "tests may panic")]

mod catalogs;
mod chaos;
mod dnssec;
mod engine;
mod http_listener;
mod lifecycle;
#[path = "../support/lists/mod.rs"]
mod lists;
mod outbox;
mod policy_matrix;
mod pools;
mod propagation_status;
mod repair;
mod secondary;
mod services;
mod sink;
mod slow;
mod status;
mod store_sqlite;
#[path = "../support/mod.rs"]
mod support;
mod transport_suite;
mod wire_frames;
mod wire_shapes;

/// Tests that run only in `scripts/test --full`.
mod slow {
    #[test]
    fn a_year_of_dnssec_rollovers_and_crashes_stays_valid() {
        crate::dnssec::timeline::simulate(365, 12);
    }
}
