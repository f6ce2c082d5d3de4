//! A whole region and all that may happen to it, played through from one seed.
//!
//! Several processes with one database, one transport and one coordinator run in one thread on a paused clock. While clients
//! change zones, processes die or are told to stop, messages are lost, late, doubled and broken off, the database is slow or does
//! not say what it did, name servers fail. Then all is repaired and has to settle. What must hold is checked with every
//! commit, every transfer and every answer ([`Report::violations`]):
//!
//! | | |
//! |---|---|
//! | S | serials never go back, and each stands for one version |
//! | W | nobody publishes or recovers what another one has taken over |
//! | Z | a zone is ACTIVE only while every server has its newest change |
//! | O | what is acknowledged is done once, what is refused never |
//! | L, E | once repaired, everything settles, and servers, API and clients agree record by record |
//!
//! Invariants: everything that is random follows from the seed ([`Report::hash`]).
#![expect(clippy::indexing_slicing, reason = "places and JSON are what this module makes of them")]

mod clients;
mod commit_oracle;
mod database;
mod faults;
mod final_checks;
mod links;
mod liveness;
mod model;
mod mutants;
mod region;
mod schedule_rng;
mod servers;
mod trace;

use std::cell::RefCell;
use std::ops::RangeInclusive;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use tokio::time::sleep;

use self::clients::Client;
use self::faults::Gremlin;
use self::final_checks::Judge;
use self::model::Zone;
pub use self::mutants::Mutant;
use self::region::Region;
use self::schedule_rng::Dice;
use self::trace::Trace;
use crate::domain::rng;
use crate::testing::Failure;
use crate::transport::run_paused;

/// The zone that all clients change.
const SHARED: &str = "shared.test.";
const CLIENTS: usize = 3;
/// How many things each client does.
const STEPS: usize = 18;
/// When things begin to break, in milliseconds.
const CHAOS: RangeInclusive<u64> = 0..=18_000;

/// What came of one run.
#[derive(Debug, Clone)]
pub struct Report {
    /// What it follows from.
    pub seed: u64,
    /// Over everything that happened, messages and commits included.
    pub hash: u64,
    /// What happened and must not; each begins with the property that it goes against.
    pub violations: Vec<String>,
    /// What happened, in order.
    pub trace: Vec<String>,
    /// What clients asked for.
    pub changes: usize,
    /// What was broken.
    pub faults: usize,
    /// Messages between services.
    pub messages: usize,
    /// Transactions that wrote.
    pub commits: usize,
    /// How long it took, by the simulated clock.
    pub elapsed: Duration,
}

/// Plays the run of a seed, as the product is or with a defect. To be called outside of any runtime.
#[must_use]
pub fn play(seed: u64, mutant: Option<Mutant>) -> Report {
    rng::seeded::seed(Some(seed));
    coordinator::testing::seed(Some(seed));
    let report = run_paused(run(seed, mutant));
    rng::seeded::seed(None);
    coordinator::testing::seed(None);
    report
}

async fn run(seed: u64, mutant: Option<Mutant>) -> Report {
    let trace = Arc::new(Trace::begin());
    if let Err(failure) = course(seed, mutant, &trace).await {
        trace.wrong("A0", failure);
    }
    let elapsed = trace.elapsed();
    let (hash, content) = trace.finish();
    Report {
        seed,
        hash,
        violations: content.violations,
        trace: content.lines.iter().map(|(at, line)| format!("{:>9.3} {line}", at.as_secs_f64())).collect(),
        changes: content.changes,
        faults: content.faults,
        messages: content.messages,
        commits: content.commits,
        elapsed,
    }
}

async fn course(seed: u64, mutant: Option<Mutant>, trace: &Arc<Trace>) -> Result<(), Failure> {
    let mut dice = Dice::new(seed);
    let region = Region::build(trace, mutant, &mut dice).await?;
    region.heal();
    region.all_serve().await;
    let (api, _) = region.api(0).ok_or("there is no API")?;
    let shared = api.create_zone(SHARED).await?;
    let shared = Zone::of(SHARED.to_owned(), shared.id);
    let forgotten = Rc::new(RefCell::new(Vec::new()));

    let clients = (1..=CLIENTS).map(|number| {
        let client = Client::new(&region, number, dice.fork(), &shared, &forgotten);
        actix_rt::spawn(client.run(STEPS))
    });
    let clients: Vec<_> = clients.collect();
    let gremlins = (0..3 + dice.below(5)).map(|_| {
        let (at, dice) = (dice.millis(CHAOS), dice.fork());
        let gremlin = Gremlin { region: Rc::clone(&region), dice, forgotten: Rc::clone(&forgotten) };
        actix_rt::spawn(async move {
            sleep(at).await;
            gremlin.strike().await;
        })
    });
    let gremlins: Vec<_> = gremlins.collect();
    join_all(gremlins).await;
    let mut known = Vec::new();
    for client in join_all(clients).await {
        let client = client?;
        known.push((client.zones, client.requests));
    }

    trace.note("all is repaired");
    region.heal();
    region.all_serve().await;
    let forgotten = forgotten.borrow().clone();
    let judged = Judge { region: &region, known: &known, forgotten: &forgotten }.judge().await;
    region.end();
    judged
}
