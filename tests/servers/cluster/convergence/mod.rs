//! Makes random changes while processes are killed. Afterwards every name server must match the API's export, the
//! export must match the acknowledged changes, nothing may be stuck, and no serial may have decreased.
//!
//! `ORDAIN_CONVERGENCE_CHANGES` sets the number of changes. `ORDAIN_CONVERGENCE_SEED` seeds the changes and kills, but
//! not their relative timing. `scripts/convergence` does a long run.

mod content;
mod draw;
mod fleet;
mod http;
mod operator;
mod serials;

use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::{self, ScopedJoinHandle};
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use tokio::time::Instant;

use fleet::Fleet;
use operator::Operator;
use serials::Serials;

/// Number of concurrent clients. Each changes only its own zones.
const OPERATORS: usize = 4;
/// Number of changes between two kills.
const CHANGES_PER_KILL: usize = 15;
const LOOK: Duration = Duration::from_millis(2);

fn number(variable: &str, otherwise: usize) -> usize {
    std::env::var(variable).map_or(otherwise, |text| text.parse().unwrap())
}

#[test]
fn one_process_on_sqlite_converges() {
    let fleet = Fleet::one();
    converges("one process on SQLite", fleet, number("ORDAIN_CONVERGENCE_CHANGES", 120));
}

#[test]
fn many_processes_on_postgresql_and_rabbitmq_converge() {
    let fleet = Fleet::many();
    converges("many processes on PostgreSQL and RabbitMQ", fleet, number("ORDAIN_CONVERGENCE_CHANGES", 60));
}

fn converges(what: &str, mut fleet: Fleet, changes: usize) {
    let seed = number("ORDAIN_CONVERGENCE_SEED", 1) as u64;
    println!("{what}: {changes} changes, seed {seed}");
    let (api, nameservers, watched) = (fleet.api(), fleet.nameservers(), fleet.watched());
    let (done, serials, begun) = (AtomicUsize::new(0), Serials::default(), Instant::now());
    let operators: Vec<Operator> = thread::scope(|scope| {
        let working: Vec<_> = (0..OPERATORS)
            .map(|at| {
                let random = StdRng::seed_from_u64(seed * 1000 + at as u64);
                let (done, serials) = (&done, &serials);
                scope.spawn(move || {
                    let mut operator = Operator::new(at, api, random);
                    while done.fetch_add(1, Ordering::Relaxed) < changes {
                        operator.change();
                        serials.watch(operator.names());
                    }
                    operator
                })
            })
            .collect();
        let watcher = scope.spawn(|| serials.look_at(&watched));
        let mut random = StdRng::seed_from_u64(seed * 1000 + 999);
        for kill in 1..=changes / CHANGES_PER_KILL {
            while done.load(Ordering::Relaxed) < kill * CHANGES_PER_KILL
                && !working.iter().all(ScopedJoinHandle::is_finished)
            {
                thread::sleep(LOOK);
            }
            let pause = Duration::from_millis(random.random_range(0..500));
            fleet.kill_one_for(pause, &mut random);
        }
        let operators = working.into_iter().map(|one| one.join().unwrap()).collect();
        serials.stop();
        watcher.join().unwrap();
        operators
    });
    println!("{:.1?} for the changes; killed: {}", begun.elapsed(), fleet.killed());

    let (begun, mut zones, mut records) = (Instant::now(), 0, 0);
    for mut operator in operators {
        println!("{operator}");
        for zone in operator.settled() {
            records += content::is_the_same_everywhere(api, &zone, &nameservers, &fleet);
            zones += 1;
        }
    }
    operator::nothing_is_stuck(api);
    serials.never_went_back();
    println!("{:.1?} until {zones} zones with {records} records were the same everywhere", begun.elapsed());
}
