//! The second part of a run, in which the database goes back in time or fails over, while zones change and faults continue.
//!
//! Acknowledged changes are lost by design, so the writers keep no model. They read what exists and change it, and the
//! database is the only truth afterwards.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use actix_web::http::Method;
use futures::future::join_all;
use ordain::internal::actors::central::pools::recheck::recheck;
use ordain::testing::Failure;
use ordain_domain::ids::PoolId;
use ordain_store::backup_sqlite;
use ordain_store::repo::recovery;
use rusqlite::Connection;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::faults::FaultInjector;
use super::lost_version::{self, LostVersion};
use super::region::Region;
use super::schedule_rng::ScheduleRng;
use super::signed_zone::{self, SignedZone};
use super::{Repair, fail_over};

/// Gives a zone's next version a date serial, which is ahead of the clock and so only ever grows by one. An import would
/// do that on the blocking pool, whose timing no seed fixes.
const DATE_SERIAL: &str = "INSERT INTO zone_checks (zone_id, base_serial, floor_serial, raises, raises_since) \
    SELECT id, serial, 2026122600, 0, 0 FROM zones WHERE name = 'dated.test.'";
const STEPS: usize = 14;
/// The names that writers use in every zone.
pub(super) const LABELS: [&str; 3] = ["r0", "r1", "r2"];
/// The time without faults at the start. A second deployment needs two heartbeats to be sure of the first.
const CALM_TIME: Duration = Duration::from_secs(22);

/// Runs the phase, and returns the names of the zones that may be left on the servers.
pub(super) async fn run(
    region: &Rc<Region>,
    signed: &Rc<SignedZone>,
    version: &Rc<LostVersion>,
    rng: &mut ScheduleRng,
) -> Result<BTreeSet<String>, Failure> {
    let (api, _) = region.api(0).ok_or("no API is running")?;
    api.create_zone("dated.test.").await?;
    region.operator_store().transact(|tx| Box::pin(tx.run(DATE_SERIAL, Vec::new()))).await?;
    let owner = actix_rt::spawn(Rc::clone(signed).run(rng.fork()));
    sleep(CALM_TIME).await;

    let is_fail_over = rng.percent(30);
    // The time that a restore loses. A long one covers a whole rollover.
    let longest = if rng.percent(40) { 20_000 } else { 4000 };
    let lost = rng.millis(100..=longest);
    let late =
        if is_fail_over { rng.millis(0..=20_000) } else { lost.saturating_sub(Duration::from_secs(2)) };
    let created = Rc::new(RefCell::new(BTreeSet::new()));
    let mut tasks = Vec::new();
    for start in [Duration::ZERO, late] {
        let writer = Writer { region: Rc::clone(region), rng: rng.fork(), created: Rc::clone(&created) };
        tasks.push(actix_rt::spawn(writer.run(start)));
    }
    let faults = rng.below(3);
    for _ in 0..faults {
        let at = late + rng.millis(0..=8000);
        let injector =
            FaultInjector { region: Rc::clone(region), rng: rng.fork(), lost_zones: Rc::default() };
        tasks.push(actix_rt::spawn(async move {
            sleep(at).await;
            injector.inject().await;
        }));
    }
    if is_fail_over {
        // A real step of a rollover takes longer than two primaries run side by side.
        signed.is_resting.set(true);
        fail_over::run(region, version, rng).await?;
    } else if region.without.is_none() && rng.percent(20) {
        return_to_former_primary(region, version, lost, rng).await?;
    } else {
        go_back(region, version, lost, faults > 0, rng).await?;
    }
    join_all(tasks).await;
    signed.is_resting.set(true);
    owner.await?;
    Ok(created.take())
}

/// Takes a backup, and restores it after the time `lost`.
async fn go_back(
    region: &Rc<Region>,
    version: &Rc<LostVersion>,
    lost: Duration,
    has_faults: bool,
    rng: &mut ScheduleRng,
) -> Result<(), Failure> {
    let folder = tempfile::tempdir()?;
    let backup = folder.path().join("backup");
    sleep(rng.millis(500..=3000)).await;
    region.trace.note("the database is backed up");
    backup_sqlite(&region.primary.file, &backup)?;
    version.change();
    sleep(lost).await;

    // A machine's snapshot has the stored identity.
    let is_snapshot = rng.percent(25);
    let is_off = region.without == Some(Repair::Restore);
    if is_snapshot || is_off {
        Connection::open(&backup)?.execute("UPDATE database_identity SET identity = 'sqlite'", [])?;
    }
    // Processes keep running through a fail-over, with all that they have cached.
    let stops = is_snapshot || rng.percent(40);
    region.trace.fault(format_args!("the database goes back (snapshot: {is_snapshot}, stopped: {stops})"));
    if stops {
        region.end();
    }
    // Without the hosts' memories, only the checks of the name servers are left.
    let loses_memories = stops && rng.percent(60);
    if loses_memories {
        region.trace.fault(format_args!("the hosts lose their memories of the database"));
        lose_memories(region)?;
    }
    if !stops && rng.percent(30) {
        region.trace.fault(format_args!("the database is empty until the backup is loaded"));
        region.lead_to(&region.empty);
        sleep(rng.millis(0..=4000)).await;
    }
    region.primary.load(&backup)?;
    region.lead_to(&region.primary);
    version.lose()?;
    if is_snapshot && !is_off && rng.percent(30) {
        recheck(&region.operator_store(), PoolId::DEFAULT).await?;
    } else if (is_snapshot || is_off) && loses_memories && has_faults {
        version.excuse();
    }
    if stops {
        (0..region.nodes.len()).for_each(|at| region.start(at));
    }
    kill_during_recovery(region, rng).await;
    Ok(())
}

/// Fails over, loses the promoted server after the time `lost`, and goes on with the former primary. Only PostgreSQL's
/// driver refuses such a server, so here the operator accepts it at once.
async fn return_to_former_primary(
    region: &Rc<Region>,
    version: &Rc<LostVersion>,
    lost: Duration,
    rng: &mut ScheduleRng,
) -> Result<(), Failure> {
    sleep(rng.millis(500..=3000)).await;
    region.trace.fault(format_args!("the standby is promoted"));
    region.standby.load(&region.primary.file)?;
    region.lead_to(&region.standby);
    version.change();
    sleep(lost).await;

    region.trace.fault(format_args!("the power fails, and only the former primary returns"));
    region.end();
    region.lead_to(&region.primary);
    version.lose()?;
    let now = region.clock(Duration::ZERO).now();
    region.operator_store().transact(|tx| Box::pin(recovery::accept(tx, now))).await?;
    (0..region.nodes.len()).for_each(|at| region.start(at));
    kill_during_recovery(region, rng).await;
    Ok(())
}

/// In half of the runs, kills a process within the time that the recovery takes, and starts it again.
pub(super) async fn kill_during_recovery(region: &Rc<Region>, rng: &mut ScheduleRng) {
    let at = rng.below(region.nodes.len());
    if rng.percent(50) {
        let longest = if rng.percent(50) { 50 } else { 2500 };
        sleep(rng.millis(0..=longest)).await;
        region.trace.fault(format_args!("{} is killed during the recovery", region.nodes[at].name));
        region.kill(at);
        region.start(at);
    }
}

/// Takes from each stopped node what would let it repair the database.
fn lose_memories(region: &Region) -> Result<(), Failure> {
    region.has_lost_ledgers.set(true);
    for node in region.folder.path().read_dir()? {
        let folder = node?.path();
        for file in ["database.json", "ledger.db"] {
            // A node without central and mdns has neither.
            drop(std::fs::remove_file(folder.join(file)));
        }
    }
    Ok(())
}

struct Writer {
    region: Rc<Region>,
    rng: ScheduleRng,
    created: Rc<RefCell<BTreeSet<String>>>,
}

impl Writer {
    async fn run(mut self, start: Duration) {
        sleep(start).await;
        for _ in 0..STEPS {
            let longest = if self.rng.percent(50) { 150 } else { 2000 };
            sleep(self.rng.millis(0..=longest)).await;
            self.step().await;
        }
    }

    async fn step(&mut self) -> Option<Value> {
        let kind = self.rng.below(100);
        let number = self.rng.below(1 << 16);
        if kind < 15 {
            let name = format!("late{}.test.", self.rng.below(2));
            self.created.borrow_mut().insert(name.clone());
            // The address tells the zones of one name apart.
            let zone = json!({ "name": name, "email": format!("owner{number}@example.org") });
            return self.call(Method::POST, "/v2/zones", Some(&zone)).await;
        }
        let filter = if kind >= 50 { "?name=dated.test." } else { "" };
        let zones = self.call(Method::GET, &format!("/v2/zones{filter}"), None).await?;
        let zones = zones["zones"].as_array()?;
        let zone =
            zones.get(self.rng.below(zones.len())).filter(|zone| zone["name"] != lost_version::ZONE)?;
        let target = format!("/v2/zones/{}", zone["id"].as_str()?);
        if kind < 23 && zone["name"] != "dated.test." && zone["name"] != signed_zone::ZONE {
            // The other primary still has the zone, and may add it to the servers again.
            if self.region.has_two_primaries.get() {
                self.created.borrow_mut().insert(zone["name"].as_str()?.to_owned());
            }
            return self.call(Method::DELETE, &target, None).await;
        }
        let name = format!("{}.{}", LABELS[self.rng.below(LABELS.len())], zone["name"].as_str()?);
        let records = json!([format!("10.9.{}.{}", number / 256, number % 256)]);
        let found = self.call(Method::GET, &format!("{target}/recordsets?name={name}"), None).await?;
        match found["recordsets"][0]["id"].as_str() {
            Some(id) if kind.is_multiple_of(4) => {
                self.call(Method::DELETE, &format!("{target}/recordsets/{id}"), None).await
            }
            Some(id) => {
                let change = json!({ "records": records });
                self.call(Method::PUT, &format!("{target}/recordsets/{id}"), Some(&change)).await
            }
            None => {
                let set = json!({ "name": name, "type": "A", "records": records });
                self.call(Method::POST, &format!("{target}/recordsets"), Some(&set)).await
            }
        }
    }

    async fn call(&mut self, method: Method, target: &str, body: Option<&Value>) -> Option<Value> {
        self.region.call("writer", self.rng.below(16), method, target, body).await
    }
}
