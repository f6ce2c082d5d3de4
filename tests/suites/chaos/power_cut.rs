//! The last part of a run, in which the hosts of mdns restart while the database is away.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ordain::deployment::{Deployment, StartError};
use ordain::internal::dns::fake_server::TransferSource as _;
use ordain::internal::dns::server::Responder;
use ordain::internal::testing::net::MdnsHandle;
use ordain_domain::dns::name::Name;
use tokio::time::{sleep, timeout};

use super::database::DbFaults;
use super::region::{Node, Region};
use super::schedule_rng::ScheduleRng;

/// Longer than the probe takes to notice the outage, and the copy to get the last changes.
const NOTICE_TIME: Duration = Duration::from_secs(10);
const FIRST_ANSWER_TIME: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Waits until the process is ready, and meanwhile shows its name server.
pub(super) async fn await_ready(deployment: &mut Deployment, node: &Node) -> Result<(), StartError> {
    loop {
        *node.early_responder.borrow_mut() = deployment.responder();
        if let Ok(ready) = timeout(POLL_INTERVAL, deployment.ready()).await {
            node.early_responder.take();
            return ready;
        }
    }
}

/// Takes the database away, and restarts some or all hosts of mdns. Each must then serve what it served before.
pub(super) async fn run(region: &Rc<Region>, rng: &mut ScheduleRng) {
    let zones = Vec::from_iter(region.server(1).zones().into_keys());
    region.trace.fault("the database is away");
    for node in &region.nodes {
        *node.db_faults.lock() = DbFaults { refuses: 100, ..DbFaults::CALM };
    }
    sleep(NOTICE_TIME).await;
    let restarts_all = rng.percent(50);
    let mut restarted = Vec::new();
    for at in 0..region.nodes.len() {
        if let Some(responder) = region.responder_of(at).filter(|_| restarts_all || restarted.is_empty()) {
            restarted.push((at, transfers(Some(responder), &zones).await));
            region.kill(at);
        }
    }
    for (at, before) in restarted {
        let node = &region.nodes[at];
        sleep(rng.millis(0..=60_000)).await;
        region.start(at);
        sleep(FIRST_ANSWER_TIME).await;
        let responder = node.early_responder.borrow().clone();
        let after = transfers(responder, &zones).await;
        if let Some(zone) = zones.iter().find(|zone| before.get(*zone) != after.get(*zone)) {
            let difference = format_args!("{:?} instead of {:?}", after.get(zone), before.get(zone));
            region.trace.violation("P", format_args!("{} serves {zone} as {difference}", node.name));
        }
    }
    region.trace.note("the database is back");
    region.heal();
    region.wait_all_serving().await;
}

/// The sorted records of those of the zones that a name server transfers.
pub(super) async fn transfers(
    responder: Option<Arc<Responder>>,
    zones: &[Name],
) -> BTreeMap<Name, Vec<String>> {
    let mdns = MdnsHandle::default();
    mdns.put(responder);
    let mut found = BTreeMap::new();
    for zone in zones {
        if let Some(records) = mdns.transfer(zone).await {
            let mut records = Vec::from_iter(records.iter().map(ToString::to_string));
            records.sort();
            found.insert(zone.clone(), records);
        }
    }
    found
}
