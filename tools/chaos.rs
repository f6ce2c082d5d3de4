//! Runs whole deployments under seeded faults and reports the seeds that fail.
//!
//! ```text
//! cargo run --profile ci --example chaos -- --seeds 0..10000
//! cargo run --profile ci --example chaos -- --seed 17
//! ```
//!
//! `--threads` defaults to the CPU count. `--seed N` prints the trace. `--mutant NAME` injects a defect and stops at
//! the first seed that detects it. `--without NAME` does the same for a missing repair, one of `Repair::ALL`.
//! `--twice` checks that each seed is deterministic. `--layout hosts` runs three equal hosts without a broker.
//!
//! Those hosts share only the database and the coordinator's log. That layout keeps the threshold at 100, and also
//! cuts single hosts from the database. A test requires that the lack of each repair is detected.
#![expect(clippy::unwrap_used, clippy::panic, reason = "a tool may fail by panicking")]

#[path = "../raft/examples/seeds/mod.rs"]
mod seeds;
#[path = "../tests/suites"]
#[allow(dead_code, reason = "each program uses only a part of the suites")]
#[expect(clippy::indexing_slicing, reason = "node indices are generated, and JSON indexing does not panic")]
mod suites {
    pub(crate) mod chaos;
}

use std::process::ExitCode;

use self::seeds::{Run, Runner};
use crate::suites::chaos::{Repair, Report, play, play_on_hosts, play_without};

const COMMAND: &str = "cargo run --profile ci --example chaos --";
const COMMAND_ON_HOSTS: &str = "cargo run --profile ci --example chaos -- --layout hosts";

fn main() -> ExitCode {
    let mut mutant = None;
    let mut without = None;
    let is_on_hosts = std::env::args().any(|argument| argument == "hosts");
    let command = if is_on_hosts { COMMAND_ON_HOSTS } else { COMMAND };
    let runner = Runner::from_arguments(command, "runs", 0..100, |option, value| {
        match option {
            "--layout" => assert!(is_on_hosts || value == "broker", "the layouts are broker and hosts"),
            "--mutant" => mutant = Some(value.parse().unwrap()),
            "--without" => without = Some(Repair::ALL.iter().find(|(known, _)| *known == value).unwrap().1),
            _ => return false,
        }
        true
    });
    assert!(!is_on_hosts || without.is_none(), "--without needs the layout broker");
    let play = if is_on_hosts { play_on_hosts } else { play };
    runner.run(|seed| {
        let report = without.map_or_else(|| play(seed, mutant), |repair| play_without(seed, repair));
        let Report { hash, trace, violations, elapsed, changes, faults, messages, commits, .. } = report;
        let counts = [("changes", changes), ("faults", faults), ("messages", messages), ("commits", commits)];
        let counts = counts.map(|(name, count)| (name, count as u64)).into();
        Run { seed, hash, trace, violations, elapsed, counts }
    })
}
