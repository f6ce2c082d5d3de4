//! The checks that need only the configuration and the files that it names.

use ordain_config::{AuthStrategy, CoordinatorKind, DatabaseUrl, Settings, StateFolder, TransportKind};
use ordain_domain::service::problems::check::Check;
use ordain_domain::service::problems::setup::on_host;
use ordain_runtime::clock::Clock;

use super::{Report, transfers, with_causes};
use crate::actors::producer::table::recovery_warning;
use crate::actors::sink::Handlers;
use crate::actors::worker::backends::Backends;
use crate::deployment::{
    ServiceName, SinkOptions, StartError, file_warnings, former_defaults, open_api_finding, open_api_warning,
    pools, state_folder,
};

const FILES: Check = Check::Files;
const AUTHENTICATION: Check = Check::Authentication;
const LAYOUT: Check = Check::Layout;

pub(super) fn check(settings: &Settings, services: &[ServiceName]) -> Report {
    let authentication = services.contains(&ServiceName::Api).then(|| authentication(settings));
    // A running producer reports the same with its host's name, and equal problems are listed once.
    let tasks = recovery_warning(&settings.producer)
        .filter(|_| services.contains(&ServiceName::Producer))
        .map(|warning| on_host(warning, &settings.node.host).into());
    [files(settings, services), layout(settings, services), folder(settings, services)]
        .into_iter()
        .chain(authentication)
        .chain(tasks)
        .chain(rate_limit(settings).filter(|_| services.contains(&ServiceName::Mdns)))
        .collect()
}

/// What `ordain config check` warns of. `services` is `None` if the file may be meant for any process.
///
/// # Errors
/// If a policy file or the pool file is unreadable or invalid.
pub fn warnings(settings: &Settings, services: Option<&[ServiceName]>) -> Result<Vec<String>, StartError> {
    let may_run = |service| services.is_none_or(|services| services.contains(&service));
    let mut warnings = file_warnings(settings)?;
    warnings.extend(open_api_warning(settings).filter(|_| may_run(ServiceName::Api)));
    warnings.extend(former_defaults::of_configuration(settings, services));
    let tasks = recovery_warning(&settings.producer).filter(|_| may_run(ServiceName::Producer));
    warnings.extend(tasks.map(|warning| warning.to_string()));
    let mut report = services.map(|services| layout(settings, services)).unwrap_or_default();
    // Without `services`, a file for AMQP may be central's alone, whose `[mdns]` means nothing.
    if services.map_or(settings.transport.kind != TransportKind::Amqp, |_| may_run(ServiceName::Mdns)) {
        for spec in pools::specs(settings, &Backends::standard(Clock::system()))?.unwrap_or_default() {
            let drivers = spec.targets.iter().flatten().map(|target| target.driver.as_str());
            let servers = spec.nameservers.iter().flatten().map(|server| &server.at);
            for server in transfers::native_on_other_port(settings, drivers, servers) {
                report.add(transfers::other_port(settings, &spec.name, server));
            }
        }
    }
    warnings.extend(report.into_findings().iter().map(ToString::to_string));
    Ok(warnings)
}

fn files(settings: &Settings, services: &[ServiceName]) -> Report {
    let read = || {
        if services.contains(&ServiceName::Sink) {
            SinkOptions::new(Handlers::standard()).planner(settings)?;
        }
        file_warnings(settings)
    };
    let fix = "correct it, until `ordain config check` reports nothing";
    let problems = read().unwrap_or_else(|error| vec![with_causes(error)]);
    let report: Report = problems.into_iter().map(|problem| Report::problem(FILES, problem, fix)).collect();
    report.or_passed(FILES, "the configuration is valid, with any policy and pool files that it names")
}

fn folder(settings: &Settings, services: &[ServiceName]) -> Report {
    let has_owner = services.iter().any(|service| service.needs_database());
    if !has_owner || settings.state_folder == StateFolder::Unneeded {
        return Report::default();
    }
    match (state_folder::finding(settings, services), settings.state_folder_path()) {
        // A running process reports the same with its host's name, and equal problems are listed once.
        (Some(finding), _) => on_host(finding, &settings.node.host).into(),
        (None, Some(folder)) => {
            Report::passed(Check::LocalCopy, format!("the state folder {} can be written", folder.display()))
        }
        // This command cannot see the process's unit. A process that runs without a folder reports that itself.
        (None, None) => Report::skipped(
            Check::LocalCopy,
            "no state folder was found; set [coordinator] state_path, unless the unit has a StateDirectory",
        ),
    }
}

fn authentication(settings: &Settings) -> Report {
    if let Some(finding) = open_api_finding(settings) {
        return finding.into();
    }
    match settings.auth.strategy {
        AuthStrategy::None => {
            Report::passed(AUTHENTICATION, "it is off, and the API listens only on loopback")
        }
        AuthStrategy::Keystone => Report::from_iter([
            Report::passed(AUTHENTICATION, "the API requires a Keystone token"),
            Report::skipped(AUTHENTICATION, "the service user's login to Keystone is not tried"),
        ]),
        AuthStrategy::Token => Report::passed(AUTHENTICATION, "the API requires a token"),
    }
}

/// Reports a name server that may face the internet, and answers any number of forged queries.
fn rate_limit(Settings { mdns, .. }: &Settings) -> Option<Report> {
    let is_open =
        mdns.answer_queries && !mdns.query_enforce_tsig && mdns.rate_limit.responses_per_second == 0;
    let address =
        mdns.listen.iter().find(|address| is_open && address.port() == 53 && !address.ip().is_loopback())?;
    Some(Report::problem(
        Check::RateLimit,
        format!(
            "the name server at {address} has no rate limit, so forged queries can make it flood a third party"
        ),
        "set [mdns.rate_limit] responses_per_second = 100, and list your own networks in `exempt`",
    ))
}

/// Whether the transport, the database and the coordinator suit the services.
fn layout(settings: &Settings, services: &[ServiceName]) -> Report {
    let mut report = Report::default();
    let mut found = |problem: &str, fix: &str| report.add(Report::problem(LAYOUT, problem, fix));
    if settings.transport.kind == TransportKind::Amqp {
        let is_sqlite = !matches!(settings.database.url, DatabaseUrl::Postgres(_));
        if is_sqlite && services.iter().any(|service| service.needs_database()) {
            found(
                "the transport is AMQP, but the database is SQLite, which processes on other hosts cannot share",
                "set [database] url, or ORDAIN__DATABASE__URL, to the deployment's PostgreSQL database",
            );
        }
        if services.contains(&ServiceName::Producer) && settings.coordinator.kind != CoordinatorKind::Raft {
            found(
                "the producer coordinates alone, so every further producer would own all shards too",
                "set [coordinator] kind = \"raft\" and [coordinator.raft] peers; a cluster may have one node",
            );
        }
        if settings.transport.amqp.urls.len() > 1 && !settings.transport.amqp.quorum_queues {
            found(
                "there are several brokers, but a service stops while the one with its queue is down",
                "set [transport.amqp] quorum_queues = true",
            );
        }
    } else {
        let needed = [ServiceName::Central, ServiceName::Worker, ServiceName::Producer].into_iter();
        let missing: Vec<_> = needed.filter(|one| !services.contains(one)).map(ServiceName::as_str).collect();
        if !missing.is_empty() {
            let missing = missing.join(", ");
            found(
                &format!("the transport is in-process, so these services cannot be reached: {missing}"),
                "set [transport] kind = \"amqp\", or run them in this process",
            );
        }
    }
    report.or_passed(LAYOUT, "the transport, the database and the coordinator suit the services")
}

#[cfg(test)]
mod tests {
    use ordain_config::TaskName;

    use super::*;

    #[test]
    fn name_server_on_port_53_needs_a_rate_limit() {
        for (listen, limit, is_reported) in [
            ("0.0.0.0:53", 0, true),
            ("0.0.0.0:53", 100, false),
            ("127.0.0.1:53", 0, false),
            ("0.0.0.0:5354", 0, false),
        ] {
            let mut settings = Settings::default();
            settings.mdns.listen = vec![listen.parse().unwrap()];
            settings.mdns.rate_limit.responses_per_second = limit;
            let report = check(&settings, &[ServiceName::Mdns]).to_string();
            assert_eq!(report.contains("has no rate limit"), is_reported, "{listen} {limit}");
        }
    }

    #[test]
    fn list_of_tasks_without_recovery_is_reported_where_a_producer_may_run() {
        const STOPS: &str = "the renewal of DNSSEC signatures";
        let mut settings = Settings::default();
        settings.producer.enabled_tasks = vec![TaskName::ZonePurge];
        let is_warned_of = |services: Option<&[ServiceName]>| {
            warnings(&settings, services).unwrap().iter().any(|warning| warning.contains(STOPS))
        };
        assert!(is_warned_of(None));
        for (service, expected) in [(ServiceName::Producer, true), (ServiceName::Worker, false)] {
            assert_eq!(is_warned_of(Some(&[service])), expected);
            assert_eq!(check(&settings, &[service]).to_string().contains(STOPS), expected);
        }
    }
}
