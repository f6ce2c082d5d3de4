//! Tests that run only in `scripts/test --full`.

use ordain::testing::chaos::{Repair, play, play_without};

/// The lack of each repair must show within this many seeds.
const CAUGHT_WITHIN: u64 = 100;

#[test]
fn every_repair_is_needed() {
    for (name, repair) in Repair::ALL {
        let caught = (0..CAUGHT_WITHIN).find(|seed| !play_without(*seed, *repair).violations.is_empty());
        let seed = caught.unwrap_or_else(|| panic!("{CAUGHT_WITHIN} seeds pass without the repair {name}"));
        assert_eq!(play(seed, None).violations, [""; 0], "seed {seed} also fails with the repair {name}");
    }
}
