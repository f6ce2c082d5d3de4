//! Benchmarks this coordinator against etcd and ZooKeeper and prints a table. Each runs three nodes on 127.0.0.1 with
//! every write synced to disk, under the same workloads. `scripts/bench-coordinators` sets up the prerequisites.
//!
//! `coordinator-bench [ours] [etcd] [zookeeper] [--seconds N] [--goes N]`; the default is all three.
//!
//! Invariants:
//! - Results are checked: a lock with two holders or a missed group change aborts the run.
//! - Child processes end with this process, and their files are removed.
mod etcd;
mod etcd_rpc;
mod load;
mod ours;
mod process;
mod system;
mod zookeeper;
mod zookeeper_rpc;

use std::{path::Path, time::Duration};

use load::Entrant;
use mimalloc::MiMalloc;
use system::System;

#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

/// Command-line options.
struct Wanted {
    systems: Vec<String>,
    /// Duration of each workload.
    run: Duration,
    /// Number of leader kills.
    goes: usize,
}

fn wanted(arguments: &[String]) -> Wanted {
    let mut wanted = Wanted { systems: Vec::new(), run: Duration::from_secs(5), goes: 5 };
    let mut rest = arguments.iter();
    while let Some(argument) = rest.next() {
        let mut number = || rest.next().and_then(|text| text.parse().ok()).expect("a number");
        match argument.as_str() {
            "--seconds" => wanted.run = Duration::from_secs(number()),
            "--goes" => wanted.goes = usize::try_from(number()).expect("a small number"),
            "ours" | "etcd" | "zookeeper" => wanted.systems.push(argument.clone()),
            other => panic!("unknown argument {other}"),
        }
    }
    if wanted.systems.is_empty() {
        wanted.systems = ["ours", "etcd", "zookeeper"].map(str::to_owned).to_vec();
    }
    wanted
}

fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    // One thread per process, clients included: on few cores, more threads would mostly add wake-up overhead.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    match arguments.as_slice() {
        [mode, folder, address] if mode == "node" => runtime.block_on(ours::node(Path::new(folder), address)),
        _ => runtime.block_on(compare(&wanted(&arguments))),
    }
}

async fn compare(wanted: &Wanted) {
    let folder = tempfile::Builder::new().prefix("coordinators-").tempdir().expect("a folder");
    let mut entrants = Vec::new();
    for name in &wanted.systems {
        let folder = folder.path().join(name);
        std::fs::create_dir(&folder).expect("a folder");
        let system: Box<dyn System> = match name.as_str() {
            "ours" => Box::new(ours::Ours::start(&folder).await),
            "etcd" => Box::new(etcd::Etcd::start(&folder).await),
            _ => Box::new(zookeeper::ZooKeeper::start(&folder).await),
        };
        entrants.push(Entrant::new(system).await);
        eprintln!("{name}: started");
    }
    load::measure(&mut entrants, wanted.run, wanted.goes).await;
    table(&entrants);
}

fn table(entrants: &[Entrant]) {
    let names: Vec<&str> = entrants.iter().map(Entrant::name).collect();
    println!("| | {} |", names.join(" | "));
    println!("|---|{}", "---|".repeat(entrants.len()));
    let rows = entrants.first().map_or(&[][..], |first| &first.rows);
    for (row, (what, _)) in rows.iter().enumerate() {
        let cells: Vec<&str> = entrants.iter().map(|entrant| entrant.rows[row].1.as_str()).collect();
        println!("| {what} | {} |", cells.join(" | "));
    }
}
