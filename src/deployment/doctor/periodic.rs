//! The checks of the pools that a running process repeats, because their problems would otherwise show only at the
//! next change.

use std::sync::Arc;

use ordain_config::Settings;
use ordain_domain::pool::survey::PoolSurvey;
use ordain_domain::service::problems::check::Check;
use ordain_domain::service::problems::finding::Finding;
use ordain_store::Store;

use super::{Process, Report, all, ns_names, pools, public_addresses, servers, transfers};
use crate::deployment::ServiceName;
use crate::transport::Transport;

/// Returns `None` if the pools cannot be read. Each finding has its problem as its subject.
pub(in crate::deployment) async fn findings(
    settings: &Settings,
    services: &[ServiceName],
    store: Option<Store>,
    transport: Arc<dyn Transport>,
) -> Option<Vec<Finding>> {
    let process = Process { settings, services, transport: Some(transport), store };
    let mut report = Report::default();
    for survey in pools::stored(&process).await.ok()? {
        report.add(check_pool(&process, &survey).await);
    }
    let watched = |one: Finding| Finding { check: Check::PoolProbe, subject: one.problem.clone(), ..one };
    Some(report.into_findings().into_iter().map(watched).collect())
}

async fn check_pool(process: &Process<'_>, survey: &PoolSurvey) -> Report {
    let surveys = std::slice::from_ref(survey);
    let mut report = Report::default();
    if process.runs(ServiceName::Worker) {
        let polled =
            survey.pool.nameservers.iter().map(|server| servers::name_server(process, survey, server));
        // The workers' own probes report a server that is down, and the other checks would only repeat that.
        if all(polled).await.is_clean() {
            report.add(servers::check_targets(process, survey).await);
            report.add(public_addresses::check(process, surveys).await);
        }
    }
    if process.runs(ServiceName::Mdns) {
        report.add(transfers::check_targets(process.settings, surveys).await);
    }
    // A deployment that checks no delegations looks up no names by itself.
    if process.runs(ServiceName::Central) && !process.settings.delegation.check_interval.is_zero() {
        report.add(ns_names::check_elsewhere(process, &survey.pool).await);
    }
    report
}
