//! Runs whole deployments under seeded faults and reports the seeds that fail.
//!
//! ```text
//! cargo run --profile ci --example chaos -- --seeds 0..10000
//! cargo run --profile ci --example chaos -- --seed 17
//! ```
//!
//! `--threads` defaults to the CPU count. `--seed N` prints the trace. `--mutant NAME` injects a defect and stops at
//! the first seed that detects it. `--without restore`, `audit` or `catalog` does the same for a missing repair.
//! `--twice` checks that each seed is deterministic.
#![expect(clippy::unwrap_used, clippy::panic, reason = "a tool may fail by panicking")]
#![expect(clippy::disallowed_methods, reason = "measures real run time")]

use std::ops::Range;
use std::process::ExitCode;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::thread;
use std::time::{Duration, Instant};

use ordain::testing::chaos::{Mutant, Repair, Report, play, play_without};

/// How many failed runs are printed in full.
const PRINTED: usize = 5;
const PROGRESS_INTERVAL: Duration = Duration::from_secs(60);

struct Options {
    seeds: Range<u64>,
    threads: usize,
    mutant: Option<Mutant>,
    without: Option<Repair>,
    trace: bool,
    twice: bool,
}

impl Options {
    fn read() -> Self {
        let threads = thread::available_parallelism().map_or(1, usize::from);
        let mut options =
            Self { seeds: 0..100, threads, mutant: None, without: None, trace: false, twice: false };
        let mut words = std::env::args().skip(1);
        while let Some(word) = words.next() {
            let mut value = || words.next().unwrap_or_else(|| panic!("{word} needs a value"));
            match word.as_str() {
                "--seeds" => {
                    let range = value();
                    let (first, end) = range.split_once("..").unwrap_or_else(|| panic!("--seeds 0..1000"));
                    options.seeds = first.parse().unwrap()..end.parse().unwrap();
                }
                "--seed" => {
                    let seed = value().parse().unwrap();
                    (options.seeds, options.trace) = (seed..seed + 1, true);
                }
                "--threads" => options.threads = value().parse().unwrap(),
                "--mutant" => options.mutant = Some(value().parse().unwrap()),
                "--without" => {
                    let name = value();
                    options.without = Some(Repair::ALL.iter().find(|(known, _)| *known == name).unwrap().1);
                }
                "--twice" => options.twice = true,
                other => panic!("unknown option {other}"),
            }
        }
        options
    }

    fn play(&self, seed: u64) -> Report {
        self.without.map_or_else(|| play(seed, self.mutant), |repair| play_without(seed, repair))
    }
}

#[derive(Default)]
struct Totals {
    runs: usize,
    changes: usize,
    faults: usize,
    messages: usize,
    commits: usize,
    elapsed: Duration,
    failed: Vec<Report>,
}

impl Totals {
    fn add(&mut self, mut report: Report, keep: bool) {
        self.runs += 1;
        self.changes += report.changes;
        self.faults += report.faults;
        self.messages += report.messages;
        self.commits += report.commits;
        self.elapsed += report.elapsed;
        if !report.violations.is_empty() {
            println!("seed {} failed", report.seed);
            if !keep {
                report.trace.clear();
            }
            self.failed.push(report);
        }
    }
}

fn main() -> ExitCode {
    let options = Options::read();
    let (next, stop, totals) =
        (AtomicU64::new(options.seeds.start), AtomicBool::new(false), Mutex::new(Totals::default()));
    let begun = Instant::now();
    thread::scope(|scope| {
        let workers: Vec<_> =
            (0..options.threads).map(|_| scope.spawn(|| work(&options, &next, &stop, &totals))).collect();
        let mut last_progress = Instant::now();
        while !workers.iter().all(thread::ScopedJoinHandle::is_finished) {
            thread::sleep(Duration::from_millis(50));
            if last_progress.elapsed() > PROGRESS_INTERVAL {
                last_progress = Instant::now();
                let totals = totals.lock().unwrap();
                println!("{} runs in {:?}, {} failed", totals.runs, begun.elapsed(), totals.failed.len());
            }
        }
    });
    let mut totals = totals.into_inner().unwrap();
    let time = begun.elapsed().as_secs_f64();
    totals.failed.sort_by_key(|report| report.seed);
    for report in totals.failed.iter().take(PRINTED) {
        print_report(&options, report);
    }
    let rest: Vec<u64> = totals.failed.iter().skip(PRINTED).map(|report| report.seed).collect();
    if !rest.is_empty() {
        println!("and {rest:?}");
    }
    let each = |sum: usize| sum / totals.runs.max(1);
    println!(
        "{} runs in {time:.1} s, {:.1} a second; each {} changes, {} faults, {} messages, {} commits, {:.1} simulated seconds; {} failed",
        totals.runs,
        totals.runs as f64 / time,
        each(totals.changes),
        each(totals.faults),
        each(totals.messages),
        each(totals.commits),
        totals.elapsed.as_secs_f64() / totals.runs.max(1) as f64,
        totals.failed.len(),
    );
    if totals.failed.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn work(options: &Options, next: &AtomicU64, stop: &AtomicBool, totals: &Mutex<Totals>) {
    while !stop.load(SeqCst) {
        let seed = next.fetch_add(1, SeqCst);
        if seed >= options.seeds.end {
            return;
        }
        let mut report = options.play(seed);
        if options.twice {
            let again = options.play(seed);
            if again.hash != report.hash {
                let parts = report.trace.iter().zip(&again.trace).find(|(one, other)| one != other);
                report.violations.push(format!("replay: {parts:?}"));
            }
        }
        if (options.mutant.is_some() || options.without.is_some()) && !report.violations.is_empty() {
            stop.store(true, SeqCst);
        }
        if options.trace && report.violations.is_empty() {
            print_report(options, &report);
        }
        totals.lock().unwrap().add(report, options.trace);
    }
}

fn print_report(options: &Options, report: &Report) {
    if options.trace {
        report.trace.iter().for_each(|line| println!("{line}"));
    }
    println!("seed {} (hash {:016x}):", report.seed, report.hash);
    report.violations.iter().for_each(|violation| println!("  {violation}"));
    if !report.violations.is_empty() {
        let mutant = options.mutant.map_or_else(String::new, |mutant| format!(" --mutant {mutant}"));
        println!("  replay: cargo run --profile ci --example chaos -- --seed {}{mutant}", report.seed);
    }
}
