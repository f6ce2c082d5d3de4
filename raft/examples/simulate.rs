//! Runs simulated cluster schedules and reports those that violate an invariant.
//!
//! ```text
//! cargo run --profile ci -p ordain-coordinator --example simulate -- --seeds 0..100000
//! cargo run --profile ci -p ordain-coordinator --example simulate -- --seed 17 --trace
//! ```
//!
//! `--threads` defaults to the number of CPUs. `--mutant NAME` injects a defect and stops at the first schedule that
//! exposes it. `--twice` runs each schedule twice to check determinism. Exits with 1 if any schedule failed.
#![expect(clippy::unwrap_used, clippy::panic, reason = "a tool may fail by panicking")]

mod seeds;

use std::process::ExitCode;

use coordinator::testing::simulation::{Report, simulate};

use self::seeds::{Run, Runner};

const COMMAND: &str = "cargo run --profile ci -p ordain-coordinator --example simulate --";

fn main() -> ExitCode {
    let mut mutant = None;
    let runner = Runner::from_arguments(COMMAND, "schedules", 0..1000, |option, value| {
        match option {
            "--mutant" => mutant = Some(value.parse().unwrap()),
            _ => return false,
        }
        true
    });
    runner.run(|seed| {
        let Report { hash, trace, violations, elapsed, operations, faults, messages, .. } =
            simulate(seed, mutant);
        let counts =
            vec![("operations", operations as u64), ("faults", faults as u64), ("messages", messages)];
        Run { seed, hash: hash.into(), trace, violations, elapsed, counts }
    })
}
