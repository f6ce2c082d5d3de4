//! Compares the process with the running deployment.

use std::sync::Arc;

use ordain_domain::page::{Direction, PageRequest, ServiceFilter, ServiceSortKey};
use ordain_domain::service::problems::check::Check;
use ordain_domain::service::problems::differences;
use ordain_domain::service::problems::setup;
use ordain_runtime::clock::Clock;
use ordain_store::repo::admin::statuses;

use super::{PROBE_TIMEOUT, Process, Report, limited};
use crate::actors::central::api::Central;
use crate::actors::central::api::deployment::DescribeDatabase;
use crate::actors::central::api::services::FindServiceStatuses;
use crate::deployment::comparison::{Comparison, own_user};
use crate::deployment::{ServiceName, policy, pool_history, pools, stored_pools};
use crate::transport::{Cx, ServiceRef, TransportExt};

const IDENTITY: Check = Check::DatabaseIdentity;
const CLOCK: Check = Check::Clock;
const POLICY: Check = Check::Policy;
const POOL_FILE: Check = Check::PoolFile;
/// The running instances whose policy is compared.
pub(super) const MAX_INSTANCES: u64 = 1000;

pub(super) async fn check(process: &Process<'_>) -> Report {
    let central = process.transport.as_ref().map(TransportExt::service_ref::<Central>);
    let central = central.as_ref();
    let (identity, clock, policy, pool_file) = tokio::join!(
        identity(process),
        clock(process, central),
        same_policy(process, central),
        pool_file(process),
    );
    Report::from_iter([identity, clock, policy, pool_file])
}

async fn identity(process: &Process<'_>) -> Report {
    let Some(store) = &process.store else { return Report::default() };
    let Some(transport) = &process.transport else {
        return Report::skipped(IDENTITY, "no central can be asked");
    };
    let comparison = Comparison::new(Arc::clone(transport), store, Clock::system());
    let answers = comparison.run(&own_user(process.settings)).await;
    match answers.mismatches.first() {
        Some(mismatch) => mismatch.finding().into(),
        None if answers.agreement => Report::passed(IDENTITY, "the running centrals use the same database"),
        None => match answers.failure {
            Some(failure) => Report::unanswered(IDENTITY, failure),
            None => Report::skipped(IDENTITY, "no central answers"),
        },
    }
}

async fn clock(process: &Process<'_>, central: Option<&ServiceRef<Central>>) -> Report {
    let own = Clock::system();
    let reference = match (process.store.as_ref().filter(|store| store.is_remote()), central) {
        (Some(store), _) => limited(store.read(|tx| Box::pin(statuses::now(tx, own.now())))).await.ok(),
        (None, Some(central)) => central
            .call(&Cx::system(PROBE_TIMEOUT), DescribeDatabase)
            .await
            .ok()
            .and_then(|user| user.state.now),
        (None, None) => None,
    };
    let Some(reference) = reference else {
        return Report::skipped(CLOCK, "there is no other clock to compare with");
    };
    match setup::clock_offset(own.now(), reference) {
        Some(offset) => setup::clock_finding(&process.settings.node.host, offset).into(),
        None => Report::passed(CLOCK, "it agrees with that of the database's host"),
    }
}

async fn same_policy(process: &Process<'_>, central: Option<&ServiceRef<Central>>) -> Report {
    let applies = process.runs(ServiceName::Api) || process.runs(ServiceName::Central);
    // Another check reports an unreadable policy file.
    let (Some(central), true, Ok((_, own))) = (central, applies, policy::load_with_digest(process.settings))
    else {
        return Report::default();
    };
    let filter = ServiceFilter { status: Some(String::from("UP")), ..ServiceFilter::default() };
    let (sort_key, direction) = (ServiceSortKey::Hostname, Direction::Ascending);
    let page = PageRequest { limit: MAX_INSTANCES, marker: None, sort_key, direction };
    let running = match central.call(&Cx::system(PROBE_TIMEOUT), FindServiceStatuses { filter, page }).await {
        Ok(found) => found.items,
        Err(fault) => return Report::unanswered(POLICY, fault.to_string()),
    };
    match running.iter().find(|one| one.reported().policy.is_some_and(|theirs| theirs != own)) {
        Some(other) => Report::problem(
            POLICY,
            format!("this policy differs from that of the {} on {}", other.service_name, other.hostname),
            differences::POLICY_FIX,
        ),
        None => Report::passed(POLICY, "no running process has another"),
    }
}

async fn pool_file(process: &Process<'_>) -> Report {
    let (settings, mut report) = (process.settings, Report::default());
    let (Some(store), Some(file), true) =
        (&process.store, &settings.pools_file, process.runs(ServiceName::Central))
    else {
        return report;
    };
    if limited(stored_pools::ignores_files(store)).await == Ok(true) {
        return Report::skipped(POOL_FILE, "it is ignored, because the database alone keeps the pools");
    }
    // Another check reports an invalid pool file.
    let Some(specs) = std::fs::read_to_string(file).ok().and_then(|text| pools::read(&text).ok()) else {
        return report;
    };
    for spec in &specs {
        match limited(pool_history::is_outdated(store, settings, file, spec)).await {
            Ok(true) => report.add(setup::pool_finding(&settings.node.host, &spec.name).into()),
            Ok(false) => {}
            Err(error) => return Report::unanswered(POOL_FILE, error),
        }
    }
    report.or_passed(POOL_FILE, "no newer file has replaced it")
}
