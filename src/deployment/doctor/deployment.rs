//! Reports the problems of the running deployment, which `ordain status` shows too.

use ordain_domain::page::{Direction, PageRequest, ServiceFilter, ServiceSortKey};
use ordain_domain::service::instances::status::{Health, ServiceStatus};
use ordain_domain::service::problems::causes;
use ordain_domain::service::problems::check::Check;
use ordain_domain::service::problems::finding::Finding;
use ordain_runtime::clock::Clock;
use ordain_store::repo::admin::statuses;

use super::{PROBE_TIMEOUT, Process, Report};
use crate::actors::central::FindingsReader;
use crate::actors::central::api::Central;
use crate::actors::central::api::deployment::GetFindings;
use crate::actors::central::api::services::FindServiceStatuses;
use crate::deployment::status::{Listed, LocalHealth, within_time_limit};
use crate::transport::{Cx, TransportExt as _};

const CHECK: Check = Check::Deployment;

pub(super) async fn check(process: &Process<'_>) -> Report {
    let read = read(process).await;
    // The process is asked afterwards, because it may only just have noticed why the read has timed out.
    let asked = LocalHealth::ask(process.settings).await;
    let local = LocalHealth::conclude(asked, Listed::default(), process.settings).await;
    let mut report = Report::default();
    let (stored, was_started) = match read {
        Ok(Some((stored, instances))) => (stored, was_started(process, &instances)),
        Ok(None) => {
            report.add(Report::skipped(CHECK, "neither a central nor the database can be asked"));
            (Vec::new(), false)
        }
        Err(failure) => (vec![failure], true),
    };
    for finding in local.combine(stored, process.settings) {
        // The command is also run before a start, when it is no problem that services do not run.
        let is_expected =
            !was_started && matches!(finding.check, Check::Service | Check::Instance | Check::Dns);
        report.add(match is_expected {
            true => Report::skipped(CHECK, format!("this process has not been started; {}", finding.problem)),
            false => finding.into(),
        });
    }
    if was_started { report.or_passed(CHECK, "the running processes report no problem") } else { report }
}

/// True if the process runs or has crashed. It has not, if its newest instance was stopped in order.
fn was_started(process: &Process<'_>, on_host: &[ServiceStatus]) -> bool {
    let own =
        on_host.iter().filter(|one| process.services.iter().any(|name| name.as_str() == one.service_name));
    own.max_by_key(|one| one.heartbeated_at).is_some_and(|one| one.health != Health::Stopped)
}

/// Reads the problems and this host's instances. A central is preferred, because that also tries the broker.
async fn read(process: &Process<'_>) -> Result<Option<(Vec<Finding>, Vec<ServiceStatus>)>, Finding> {
    let filter =
        ServiceFilter { hostname: Some(process.settings.node.host.clone()), ..ServiceFilter::default() };
    let page = PageRequest {
        limit: super::cluster::MAX_INSTANCES,
        marker: None,
        sort_key: ServiceSortKey::CreatedAt,
        direction: Direction::Descending,
    };
    if let Some(transport) = &process.transport {
        let (central, cx) = (transport.service_ref::<Central>(), Cx::system(PROBE_TIMEOUT));
        let asked = tokio::try_join!(
            central.call(&cx, GetFindings),
            central.call(&cx, FindServiceStatuses { filter, page })
        );
        return match asked {
            Ok((found, instances)) => Ok(Some((found, instances.items))),
            Err(fault) => {
                Err(causes::failed_request(&fault.kind, format!("a request to central has failed: {fault}")))
            }
        };
    }
    let Some(store) = &process.store else { return Ok(None) };
    let reader = FindingsReader::new(process.settings);
    let read = async {
        let found = reader.read(store, Clock::system().now()).await?;
        Ok(Some((found, store.read(|tx| Box::pin(statuses::find(tx, &filter, &page))).await?.items)))
    };
    within_time_limit(read).await
}
