//! A fail-over with late fencing: some hosts go on with the old primary for a while. Also checks who holds back.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ordain::actors::central::api::Central;
use ordain::actors::central::api::deployment::DescribeDatabase;
use ordain::deployment::ServiceName;
use ordain::testing::Failure;
use ordain::transport::{Cx, ServiceRef};
use tokio::time::{Instant, sleep, timeout};

use super::database::DbFaults;
use super::layout::Layout;
use super::lost_version::LostVersion;
use super::region::Region;
use super::schedule_rng::ScheduleRng;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The time for an equal host to notice that another has followed a fail-over.
const NOTICE_TIMEOUT: Duration = Duration::from_secs(8);
/// The time for every process to resume once all faults are healed. A separate central may first wait 30 s for an mdns.
const RESUME_TIMEOUT: Duration = Duration::from_secs(35);
/// The time for a process to notice that its database has gone back.
const COMPARISON_TIME: Duration = Duration::from_secs(2);

pub(super) async fn run(
    region: &Region,
    version: &Rc<LostVersion>,
    rng: &mut ScheduleRng,
) -> Result<(), Failure> {
    sleep(rng.millis(500..=3000)).await;
    region.trace.note("the standby receives its last changes");
    region.standby.load(&region.primary.file)?;
    version.change();
    if rng.percent(50) {
        sleep(rng.millis(0..=3000)).await;
    }
    version.lose()?;
    let follow = |at: usize| *region.nodes[at].route.lock() = Arc::clone(&region.standby);
    let first: Vec<usize> = (0..region.nodes.len()).filter(|_| rng.percent(50)).collect();
    let names: Vec<_> = first.iter().map(|at| &region.nodes[*at].name).collect();
    region.trace.fault(format_args!("the standby is promoted, and {names:?} follow"));
    region.has_two_primaries.set(true);
    first.iter().copied().for_each(follow);
    let fenced_at = Instant::now() + rng.millis(0..=30_000);
    let mut disturbed_at = Instant::now();
    while Instant::now() < fenced_at {
        sleep(POLL_INTERVAL).await;
        let is_calm =
            |at: usize| region.is_connected(at) && *region.nodes[at].db_faults.lock() == DbFaults::CALM;
        if first.is_empty() || !(0..region.nodes.len()).all(is_calm) {
            disturbed_at = Instant::now();
        }
        if region.layout == Layout::Hosts && disturbed_at.elapsed() >= NOTICE_TIMEOUT {
            for at in (0..region.nodes.len()).filter(|at| !first.contains(at)) {
                check_takes_no_write(region, at).await;
            }
        }
        // A process pauses while it gives the standby what that lacks, or waits for a host with a local copy to do so.
        let yields =
            |at: &&usize| region.holds_back(**at).is_some_and(|reason| !reason.contains("has gone back"));
        if let Some(at) = first.iter().find(yields) {
            let name = &region.nodes[*at].name;
            region.trace.violation("H1", format_args!("{name} stops serving in favour of the old primary"));
        }
    }
    region.trace.note("the old primary is fenced");
    (0..region.nodes.len()).for_each(follow);
    region.has_two_primaries.set(false);
    Ok(())
}

async fn check_takes_no_write(region: &Region, at: usize) {
    let Some(api) = region.api_of(at) else { return };
    if let Ok(Ok(_)) = timeout(POLL_INTERVAL, api.create_zone("old-primary.test.")).await {
        region
            .trace
            .violation("T1", format_args!("{} has written to the old primary", region.nodes[at].name));
    }
}

/// Waits until no process holds back, and every central takes requests.
pub(super) async fn check_resumed(region: &Region) {
    sleep(COMPARISON_TIME).await;
    let end = Instant::now() + RESUME_TIMEOUT;
    for (at, node) in region.nodes.iter().enumerate() {
        while region.holds_back(at).is_some()
            || node.services.contains(&ServiceName::Central) && !answers(region, at).await
        {
            if Instant::now() >= end {
                return region.trace.violation("H2", format_args!("{} still holds back", node.name));
            }
            sleep(POLL_INTERVAL).await;
        }
    }
}

async fn answers(region: &Region, at: usize) -> bool {
    let central = ServiceRef::<Central>::new(Arc::new(region.transport_of(at)));
    for instance in region.instances(at) {
        if central.at(instance).call(&Cx::system(POLL_INTERVAL), DescribeDatabase).await.is_ok() {
            return true;
        }
    }
    false
}
