//! Deterministic fault-injection simulation of a whole deployment, driven by one seed.
//!
//! Several processes share a database, a transport and a coordinator, on one thread with a paused clock. While clients
//! change zones, processes are killed or stopped; messages are dropped, delayed, duplicated or interrupted; the
//! database is slow or loses COMMIT responses; and name servers fail, lose zones or miss changes of the catalog. Then
//! all faults are healed and the system must converge. It must do so again after a second part, in which the database
//! goes back, fails over or returns to a former primary, a recovery is killed, keys are replaced, and a second deployment runs on a backup. In half of the runs,
//! the database is then emptied, or one host gets a wrong clock. In others, hosts restart without the database. These
//! properties are checked on every commit, transfer and response ([`Report::violations`]):
//!
//! | Code | Property |
//! |---|---|
//! | S | Serials never decrease, and each identifies one version of the zone. |
//! | W | No process publishes or recovers a zone after another has taken it over. |
//! | Z | A zone is ACTIVE only while every server has its latest change. |
//! | O | Acknowledged changes are applied exactly once, rejected ones never. |
//! | L, E | After healing, all zones settle, and servers, API and clients agree on every record. |
//! | R | An alias follows its target, and no transfer lacks addresses while a name switches between A and ALIAS. |
//! | F, C | A foreign zone stays as it is, and the second deployment touches no name server. |
//! | D | A zone that validates does not stop, unless its owner confirms that. |
//! | N | A change that the name servers had when the database went back is recovered, or saved. |
//! | H | No process stops serving in favour of an old primary, and none holds back after healing. |
//! | T | Of three equal hosts, one on an old primary takes no write, and one without its database has no shards. |
//! | U | An empty database is left alone and ends no DNS. A wrong clock makes no invalid signature, and stops no change. |
//! | P | A name server that restarts without the database serves the same records as before, within 5 s. |
//!
//! Clocks differ by up to 1.5 s, and after a fail-over some hosts keep the old primary for up to 30 s. After the
//! faults, no process may hold back for more than 35 s, and every zone must be ACTIVE or deleted within 60 s. After
//! one more audit interval, which starts no earlier than 60 s after a worker's death, the servers and every mdns must
//! have the API's records.
//!
//! All randomness derives from the seed, so runs are reproducible ([`Report::hash`]).
//! Replay is exact only if all randomness comes from `domain::rng` and no order depends on a hash map or an
//! unbiased `select!`; `--twice` finds violations. Database statements never interleave here, so races between
//! transactions are tested in `tests/servers/postgres`. Adding a fault (`faults.rs`) or a mutant (`mutants.rs`) changes
//! what each seed does.

mod aliases;
mod catalog_consumer;
mod clients;
mod commit_oracle;
mod database;
mod database_server;
mod fail_over;
mod faults;
mod final_checks;
mod foreign_zone;
mod layout;
mod links;
mod lost_version;
mod model;
mod mutants;
mod power_cut;
mod region;
mod rollback;
mod schedule_rng;
mod second_deployment;
mod servers;
mod signed_zone;
mod trace;
mod unfit;

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use ordain::testing::Failure;
use ordain::transport::run_paused;
use ordain_domain::rng;
use tokio::time::sleep;
use tokio_util::task::AbortOnDropHandle;

use self::clients::Client;
use self::faults::FaultInjector;
use self::final_checks::FinalChecks;
use self::layout::Layout;
use self::lost_version::LostVersion;
use self::model::Zone;
pub(crate) use self::mutants::{Mutant, Repair};
use self::region::Region;
use self::schedule_rng::ScheduleRng;
use self::signed_zone::SignedZone;
use self::trace::Trace;

const SHARED_ZONE: &str = "shared.test.";
const CLIENTS: usize = 3;
/// Operations per client.
const STEPS: usize = 18;
/// Range of fault start times, in milliseconds.
const FAULT_START_MS: RangeInclusive<u64> = 0..=18_000;

/// The result of one run.
#[derive(Debug, Clone)]
pub(crate) struct Report {
    /// The seed of the run.
    pub(crate) seed: u64,
    /// Hash of all events, including messages and commits.
    pub(crate) hash: u64,
    /// Property violations, each prefixed with the property's code.
    pub(crate) violations: Vec<String>,
    /// The event log, in order.
    pub(crate) trace: Vec<String>,
    /// Number of write requests sent by clients.
    pub(crate) changes: usize,
    /// Number of faults injected.
    pub(crate) faults: usize,
    /// Number of messages between services.
    pub(crate) messages: usize,
    /// Number of write transactions committed.
    pub(crate) commits: usize,
    /// Simulated duration.
    pub(crate) elapsed: Duration,
}

/// Runs one seed, optionally with an injected bug. Must be called outside any async runtime.
#[must_use]
pub(crate) fn play(seed: u64, mutant: Option<Mutant>) -> Report {
    play_with(seed, Layout::Broker, mutant, None)
}

/// Like [`play`], on three equal hosts that have no broker between them.
#[must_use]
pub(crate) fn play_on_hosts(seed: u64, mutant: Option<Mutant>) -> Report {
    play_with(seed, Layout::Hosts, mutant, None)
}

/// Like [`play`], with one repair switched off.
#[must_use]
pub(crate) fn play_without(seed: u64, repair: Repair) -> Report {
    play_with(seed, Layout::Broker, None, Some(repair))
}

fn play_with(seed: u64, layout: Layout, mutant: Option<Mutant>, without: Option<Repair>) -> Report {
    rng::seeded::seed(Some(seed));
    coordinator::testing::seed(Some(seed));
    let report = run_paused(run(seed, layout, mutant, without));
    rng::seeded::seed(None);
    coordinator::testing::seed(None);
    report
}

async fn run(seed: u64, layout: Layout, mutant: Option<Mutant>, without: Option<Repair>) -> Report {
    let trace = Arc::new(Trace::begin());
    if let Err(failure) = simulate(seed, layout, mutant, without, &trace).await {
        trace.violation("A0", failure);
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

async fn simulate(
    seed: u64,
    layout: Layout,
    mutant: Option<Mutant>,
    without: Option<Repair>,
    trace: &Arc<Trace>,
) -> Result<(), Failure> {
    let mut rng = ScheduleRng::new(seed);
    let region = Region::build(trace, layout, mutant, without, &mut rng).await?;
    region.heal();
    region.wait_all_serving().await;
    let (api, _) = region.api(0).ok_or("no API is running")?;
    let shared = api.create_zone(SHARED_ZONE).await?;
    let shared = Zone::of(SHARED_ZONE.to_owned(), shared.id);
    let alias_zone = aliases::prepare(&region, &api).await?;
    let lost_zones = Rc::new(RefCell::new(Vec::new()));

    let clients = (1..=CLIENTS).map(|number| {
        let client = Client::new(&region, number, rng.fork(), &shared, &lost_zones);
        actix_rt::spawn(client.run(STEPS))
    });
    let clients: Vec<_> = clients.collect();
    let injectors = (0..3 + rng.below(5)).map(|_| {
        let (at, rng) = (rng.millis(FAULT_START_MS), rng.fork());
        let injector = FaultInjector { region: Rc::clone(&region), rng, lost_zones: Rc::clone(&lost_zones) };
        actix_rt::spawn(async move {
            sleep(at).await;
            injector.inject().await;
        })
    });
    let injectors: Vec<_> = injectors.collect();
    let alias_client = actix_rt::spawn(aliases::run(Rc::clone(&region), alias_zone, rng.fork()));
    let tenant = actix_rt::spawn(foreign_zone::run(Rc::clone(&region), rng.fork()));
    sleep(rng.millis(FAULT_START_MS)).await;
    second_deployment::back_up(&region)?;
    join_all(injectors).await;
    tenant.await?;
    alias_client.await?;
    let mut known = Vec::new();
    for client in join_all(clients).await {
        let client = client?;
        known.push((client.zones, client.requests));
    }

    let checked = async {
        FinalChecks { region: &region, known: &known, left_behind: &BTreeSet::new() }.check_all().await?;
        // The mutants are defects of the first part.
        if mutant.is_none() {
            let _second = rng.percent(40).then(|| second_deployment::start(&region));
            let signed = SignedZone::create(&region).await?;
            let _validator = AbortOnDropHandle::new(actix_rt::spawn(Rc::clone(&signed).watch()));
            let version = LostVersion::create(&region).await?;
            let left_behind = &rollback::run(&region, &signed, &version, &mut rng).await?;
            let _owner = AbortOnDropHandle::new(actix_rt::spawn(signed.give_up_lost_keys()));
            FinalChecks { region: &region, known: &[], left_behind }.check_all().await?;
            version.check().await?;
            if without.is_none() && rng.percent(50) {
                unfit::run(&region, &mut rng).await?;
                FinalChecks { region: &region, known: &[], left_behind }.check_all().await?;
            }
            if without.is_none() && rng.percent(35) {
                power_cut::run(&region, &mut rng).await;
                FinalChecks { region: &region, known: &[], left_behind }.check_all().await?;
            }
        }
        Ok(())
    };
    let checked = checked.await;
    region.end();
    checked
}
