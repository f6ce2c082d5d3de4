//! Runs a simulation for a range of seeds on several threads. Ordain's `tools/chaos.rs` includes this file too.
#![expect(clippy::disallowed_methods, reason = "measures real run time")]

use std::ops::Range;
use std::process::ExitCode;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::thread;
use std::time::{Duration, Instant};

/// Maximum number of failed runs printed in full.
const MAX_PRINTED_FAILURES: usize = 5;
const PROGRESS_INTERVAL: Duration = Duration::from_secs(60);

/// The result of one seed.
pub(crate) struct Run {
    pub(crate) seed: u64,
    pub(crate) hash: u64,
    pub(crate) trace: Vec<String>,
    pub(crate) violations: Vec<String>,
    /// Simulated time.
    pub(crate) elapsed: Duration,
    /// What the summary averages, by name.
    pub(crate) counts: Vec<(&'static str, u64)>,
}

pub(crate) struct Runner {
    /// The command that runs this program.
    command: &'static str,
    /// The plural noun for runs in the output.
    noun: &'static str,
    seeds: Range<u64>,
    threads: usize,
    /// The options that inject a defect. With any, the first failure ends the search.
    defect: String,
    trace: bool,
    twice: bool,
}

#[derive(Default)]
struct Totals {
    runs: u64,
    counts: Vec<(&'static str, u64)>,
    elapsed: Duration,
    failed: Vec<Run>,
}

impl Totals {
    fn add(&mut self, run: Run) {
        self.runs += 1;
        self.elapsed += run.elapsed;
        self.counts.resize(run.counts.len(), ("", 0));
        for (total, (name, count)) in self.counts.iter_mut().zip(&run.counts) {
            *total = (name, total.1 + count);
        }
        if !run.violations.is_empty() {
            println!("seed {} failed", run.seed);
            self.failed.push(run);
        }
    }
}

impl Runner {
    /// Reads the arguments. `defect` gets each other option with its value, and returns whether it knows it.
    pub(crate) fn from_arguments(
        command: &'static str,
        noun: &'static str,
        seeds: Range<u64>,
        mut defect: impl FnMut(&str, &str) -> bool,
    ) -> Self {
        let threads = thread::available_parallelism().map_or(1, usize::from);
        let mut runner =
            Self { command, noun, seeds, threads, defect: String::new(), trace: false, twice: false };
        let mut words = std::env::args().skip(1);
        while let Some(word) = words.next() {
            let mut value = || words.next().unwrap_or_else(|| panic!("{word} is unknown or needs a value"));
            match word.as_str() {
                "--seeds" => {
                    let range = value();
                    let (first, end) = range.split_once("..").unwrap_or_else(|| panic!("--seeds 0..1000"));
                    runner.seeds = first.parse().unwrap()..end.parse().unwrap();
                }
                "--seed" => {
                    let seed = value().parse().unwrap();
                    runner.seeds = seed..seed + 1;
                    runner.trace = true;
                }
                "--threads" => runner.threads = value().parse().unwrap(),
                "--trace" => runner.trace = true,
                "--twice" => runner.twice = true,
                option => {
                    let value = value();
                    assert!(defect(option, &value), "unknown option {option}");
                    // The command has the layout already, and a run on it must not end at its first failure.
                    if option != "--layout" {
                        runner.defect += &format!(" {option} {value}");
                    }
                }
            }
        }
        runner
    }

    /// Runs the seeds and prints the failures and a summary.
    pub(crate) fn run(&self, simulate: impl Fn(u64) -> Run + Sync) -> ExitCode {
        let next = AtomicU64::new(self.seeds.start);
        let stop = AtomicBool::new(false);
        let totals = Mutex::new(Totals::default());
        let work = || {
            let seeds = std::iter::repeat_with(|| next.fetch_add(1, SeqCst));
            for seed in seeds.take_while(|seed| *seed < self.seeds.end && !stop.load(SeqCst)) {
                let run = self.run_one(seed, &simulate);
                stop.fetch_or(!self.defect.is_empty() && !run.violations.is_empty(), SeqCst);
                totals.lock().unwrap().add(run);
            }
        };
        let begun = Instant::now();
        thread::scope(|scope| {
            let workers: Vec<_> = (0..self.threads).map(|_| scope.spawn(work)).collect();
            let mut last_progress = Instant::now();
            while !workers.iter().all(thread::ScopedJoinHandle::is_finished) {
                thread::sleep(Duration::from_millis(50));
                if last_progress.elapsed() > PROGRESS_INTERVAL {
                    last_progress = Instant::now();
                    let totals = totals.lock().unwrap();
                    println!(
                        "{} {} in {:?}, {} failed",
                        totals.runs,
                        self.noun,
                        begun.elapsed(),
                        totals.failed.len()
                    );
                }
            }
        });
        self.summarize(totals.into_inner().unwrap(), begun.elapsed().as_secs_f64())
    }

    fn run_one(&self, seed: u64, simulate: impl Fn(u64) -> Run) -> Run {
        let mut run = simulate(seed);
        if let Some(again) = self.twice.then(|| simulate(seed)).filter(|again| again.hash != run.hash) {
            let parts = run.trace.iter().zip(&again.trace).find(|(one, other)| one != other);
            run.violations.push(format!("replay: {parts:?}"));
        }
        if !self.trace {
            run.trace.clear();
        } else if run.violations.is_empty() {
            self.print(&run);
        }
        run
    }

    fn summarize(&self, mut totals: Totals, seconds: f64) -> ExitCode {
        totals.failed.sort_by_key(|run| run.seed);
        totals.failed.iter().take(MAX_PRINTED_FAILURES).for_each(|run| self.print(run));
        let rest: Vec<u64> = totals.failed.iter().skip(MAX_PRINTED_FAILURES).map(|run| run.seed).collect();
        if !rest.is_empty() {
            println!("and {rest:?}");
        }
        let runs = totals.runs.max(1);
        let each: Vec<_> = totals.counts.iter().map(|(name, sum)| format!("{} {name}", sum / runs)).collect();
        println!(
            "{} {} in {seconds:.1} s, {:.1} a second; each {}, {:.1} simulated seconds; {} failed",
            totals.runs,
            self.noun,
            totals.runs as f64 / seconds,
            each.join(", "),
            totals.elapsed.as_secs_f64() / runs as f64,
            totals.failed.len(),
        );
        if totals.failed.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
    }

    fn print(&self, run: &Run) {
        run.trace.iter().for_each(|line| println!("{line}"));
        println!("seed {} (hash {:08x}):", run.seed, run.hash);
        run.violations.iter().for_each(|violation| println!("  {violation}"));
        if !run.violations.is_empty() {
            println!("  replay: {} --seed {}{}", self.command, run.seed, self.defect);
        }
    }
}
