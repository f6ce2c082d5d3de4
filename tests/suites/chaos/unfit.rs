//! The last part of a run, in which the database is emptied, or one host has a wrong clock.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use actix_web::http::Method;
use hickory_proto::dnssec::rdata::DNSSECRData;
use hickory_proto::rr::{RData, RecordType};
use ordain::deployment::ServiceName;
use ordain::internal::deployment::backups::accept_empty;
use ordain::internal::testing::liveness::Liveness;
use ordain::testing::Failure;
use ordain_domain::dns::name::Name;
use ordain_store::repo::admin::deployment;
use serde_json::json;
use tokio::time::{Instant, sleep};
use tokio_util::task::AbortOnDropHandle;

use super::power_cut::transfers;
use super::region::{Region, SERVERS};
use super::rollback::kill_during_recovery;
use super::schedule_rng::ScheduleRng;

pub(super) const ZONE: &str = "clock.test.";
const CHANGES: usize = 4;
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Longer than a name server takes to yield to a newer one.
const EMPTY_TIME: Duration = Duration::from_secs(50);
/// With a broker, each attempt to sign may reach the central with the wrong clock again.
const ACTIVE_TIMEOUT: Duration = Duration::from_secs(180);
/// In seconds.
const CLOCK_ERRORS: [i64; 2] = [-30 * 86_400, 2 * 3600];

pub(super) async fn run(region: &Rc<Region>, rng: &mut ScheduleRng) -> Result<(), Failure> {
    let centrals =
        (0..region.nodes.len()).filter(|at| region.nodes[*at].services.contains(&ServiceName::Central));
    let centrals = Vec::from_iter(centrals);
    let at = centrals[rng.below(centrals.len())];
    if rng.percent(50) { empty_database(region, at, rng).await } else { wrong_clock(region, at, rng).await }
}

/// Replaces the database by an empty one, restarts a process beside it, and brings the database back or
/// accepts the empty one.
async fn empty_database(region: &Rc<Region>, at: usize, rng: &mut ScheduleRng) -> Result<(), Failure> {
    let former = region.current_server();
    let zones = Vec::from_iter(region.server(1).zones().into_keys());
    let mut before = Vec::new();
    for other in (0..region.nodes.len()).filter(|other| *other != at) {
        if let Some(responder) = region.responder_of(other) {
            before.push((other, transfers(Some(Arc::clone(&responder)), &zones).await, responder));
        }
    }

    region.trace.fault(format_args!("the database is emptied, and {} restarts", region.nodes[at].name));
    region.lead_to(&region.empty);
    sleep(rng.millis(0..=5000)).await;
    region.kill(at);
    region.start(at);
    sleep(rng.millis(3000..=8000)).await;
    let store = region.store_on(&region.empty, "operator", &Liveness::default());
    if store.schema_version().await?.is_some() {
        region.trace.violation("U1", "a process has migrated the empty database");
    } else if rng.percent(50) {
        region.trace.note("an operator migrates the empty database");
        region.empty.load(&region.blank_file())?;
    }
    sleep(EMPTY_TIME).await;
    if store.read(|tx| Box::pin(deployment::is_used(tx, true))).await == Ok(true) {
        region.trace.violation("U1", "a process has used the empty database");
    }
    for (other, zones_before, responder) in before {
        let served = transfers(Some(responder), &zones).await;
        if let Some(zone) = zones_before.keys().find(|zone| !served.contains_key(*zone)) {
            region
                .trace
                .violation("U2", format_args!("{} no longer serves {zone}", region.nodes[other].name));
        }
    }
    if rng.percent(50) {
        region.trace.note("the database is back");
        region.lead_to(&former);
        return Ok(());
    }
    region.trace.fault(format_args!("an operator accepts the empty database"));
    region.empty.load(&region.blank_file())?;
    let mut settings = region.config.clone();
    settings.coordinator.state_path = Some(region.folder.path().join(&region.nodes[at].name));
    accept_empty(&settings, &store, &[], &|_| {}).await?;
    kill_during_recovery(region, rng).await;
    Ok(())
}

/// Restarts a process with a wrong clock, and changes a signed zone through every API meanwhile.
async fn wrong_clock(region: &Rc<Region>, at: usize, rng: &mut ScheduleRng) -> Result<(), Failure> {
    let (api, _) = region.api(0).ok_or("no API is running")?;
    let path = format!("/v2/zones/{}", api.create_zone(ZONE).await?.id);
    region.call("owner", 0, Method::PUT, &format!("{path}/dnssec"), Some(&json!({ "enabled": true }))).await;
    await_active(region, &path).await;
    let _validator =
        AbortOnDropHandle::new(actix_rt::spawn(watch_signatures(Rc::clone(region), Name::parse(ZONE)?)));

    let restart_with = async |error: i64| {
        region.kill(at);
        region.nodes[at].clock_error.set(error);
        region.start(at);
        region.wait_all_serving().await;
    };
    let error = CLOCK_ERRORS[rng.below(CLOCK_ERRORS.len())];
    region.trace.fault(format_args!("{} restarts with its clock off by {error} s", region.nodes[at].name));
    restart_with(error).await;
    for number in 0..CHANGES {
        sleep(rng.millis(0..=4000)).await;
        let set = json!({ "name": format!("r{number}.{ZONE}"), "type": "A", "records": ["192.0.2.1"] });
        region.call("owner", number, Method::POST, &format!("{path}/recordsets"), Some(&set)).await;
    }
    await_active(region, &path).await;
    restart_with(0).await;
    Ok(())
}

async fn await_active(region: &Region, path: &str) {
    let end = Instant::now() + ACTIVE_TIMEOUT;
    while region.call("owner", 0, Method::GET, path, None).await.is_none_or(|zone| zone["status"] != "ACTIVE")
    {
        if Instant::now() >= end {
            return region.trace.violation("U3", format_args!("{ZONE} does not become ACTIVE"));
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Checks that every server has valid signatures at the apex by the true time, until one does not.
async fn watch_signatures(region: Rc<Region>, zone: Name) {
    loop {
        let now = region.clock(Duration::ZERO).now().seconds();
        let is_valid = |data: &RData| match data {
            RData::DNSSEC(DNSSECRData::RRSIG(signature)) => {
                let input = signature.input();
                (i64::from(input.sig_inception.get())..i64::from(input.sig_expiration.get())).contains(&now)
            }
            _ => false,
        };
        for server in 1..=SERVERS {
            let signatures = region.server(server).records(&zone, &zone, RecordType::RRSIG);
            if signatures.is_empty() || !signatures.iter().all(|record| is_valid(&record.data)) {
                return region
                    .trace
                    .violation("U4", format_args!("server {server} has {signatures:?} at {now}"));
            }
        }
        sleep(POLL_INTERVAL).await;
    }
}
