//! `ordain doctor`: checks what the services of one process need.
//!
//! Invariants:
//! - Nothing is changed: no file, row, queue, zone or Raft member is created.
//! - Every probe has a time limit, and probes that do not depend on each other run concurrently.
//! - A check that applies to the services but cannot run is reported as skipped, with the reason. One that gets no
//!   answer is a problem.
//!
//! A connection has the configured `connect_timeout`, a DNS query three attempts of `[worker] poll_timeout`, and
//! any other probe 15 seconds. Other servers log the probes that they refuse, and a wrong Raft secret adds to the
//! cluster's count of refused connections. Before a process's first start, and after its orderly stop, services
//! that do not run are only skipped. The Raft listener is not checked, and any other port counts as the running
//! service's if a program of the service's user holds it.

mod broker;
mod certificates;
mod cluster;
mod configuration;
mod coordinator;
mod database;
mod database_names;
mod deployment;
mod fail_over;
mod file_access;
mod listeners;
mod ns_names;
pub(super) mod periodic;
mod pools;
mod public_addresses;
mod report;
mod servers;
mod single_sign_on;
mod transfers;
mod user;

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use futures::future::LocalBoxFuture;
use ordain_config::Settings;
use ordain_store::Store;

pub(super) use self::broker::{login_findings as broker_login_findings, outage_finding as broker_outage};
pub(super) use self::certificates::findings as certificate_findings;
pub use self::configuration::warnings;
pub use self::file_access::{UnreadableFiles, check_file_access};
pub(super) use self::listeners::missing_addresses;
pub use self::report::Report;
pub use self::user::become_service_user;
use super::ServiceName;
use crate::transport::Transport;

/// For a probe that has no time limit in the configuration.
const PROBE_TIMEOUT: Duration = Duration::from_secs(15);
/// Per check.
const MAX_CONCURRENT_PROBES: usize = 64;

/// The process that is examined, with the connections that could be opened.
struct Process<'a> {
    settings: &'a Settings,
    services: &'a [ServiceName],
    /// Set if the transport is AMQP, and a central is connected to the broker.
    transport: Option<Arc<dyn Transport>>,
    /// Set if the services use a database, and it is readable and has the current schema.
    store: Option<Store>,
}

impl Process<'_> {
    fn runs(&self, service: ServiceName) -> bool {
        self.services.contains(&service)
    }
}

/// Checks what `services` need to run with `settings`.
pub async fn examine(settings: &Settings, services: &[ServiceName]) -> Report {
    examine_boxed(settings, services).await
}

/// Boxed, so that a calling crate does not compile it again.
#[inline(never)]
fn examine_boxed<'a>(settings: &'a Settings, services: &'a [ServiceName]) -> LocalBoxFuture<'a, Report> {
    Box::pin(run_checks(settings, services))
}

async fn run_checks(settings: &Settings, services: &[ServiceName]) -> Report {
    let connected = async {
        let ((broker, transport), (database, store)) =
            tokio::join!(broker::check(settings, services), database::check(settings, services));
        let process = Process { settings, services, transport, store };
        // The checks that need a connection.
        let (keys, pools, cluster, deployment) = tokio::join!(
            database::check_keys(&process),
            pools::check(&process),
            cluster::check(&process),
            deployment::check(&process)
        );
        if let Some(transport) = &process.transport {
            transport.close().await;
        }
        Report::from_iter([broker, database, keys, pools, cluster, deployment])
    };
    let (connected, coordinator, single_sign_on) =
        tokio::join!(connected, coordinator::check(settings), single_sign_on::check(settings, services));
    let (configuration, certificates) =
        (configuration::check(settings, services), certificates::check(settings, services));
    let listeners = listeners::check(settings, services);
    Report::from_iter([configuration, certificates, listeners, single_sign_on, connected, coordinator])
        .conclude()
}

/// Runs probes concurrently, and joins their reports in order.
async fn all(probes: impl IntoIterator<Item: Future<Output = Report>>) -> Report {
    let reports = futures::stream::iter(probes).buffered(MAX_CONCURRENT_PROBES);
    reports.collect::<Vec<_>>().await.into_iter().collect()
}

/// Limits a probe to [`PROBE_TIMEOUT`], and turns its error into text.
async fn limited<T, E: ToString>(probe: impl Future<Output = Result<T, E>>) -> Result<T, String> {
    match tokio::time::timeout(PROBE_TIMEOUT, probe).await {
        Ok(outcome) => outcome.map_err(|error| error.to_string()),
        Err(_elapsed) => Err(format!("no answer within {} s", PROBE_TIMEOUT.as_secs())),
    }
}

/// Resolves an address or a host name with the system's resolver, as a connection to it would. Only a name without its
/// final dot is looked up in the hosts file.
async fn resolve(host: &str) -> Result<Vec<IpAddr>, String> {
    let found = limited(tokio::net::lookup_host((host.trim_end_matches('.'), 0))).await?;
    Ok(found.map(|address| address.ip()).collect())
}

/// An error with its causes.
fn with_causes(error: impl Into<anyhow::Error>) -> String {
    format!("{:#}", error.into())
}
