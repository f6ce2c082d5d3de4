//! Decides how well a deployment is, in the four levels of a Nagios plugin.

use std::collections::BTreeMap;

use serde::Serialize;

use super::alarm;
use super::finding::Finding;
use super::status::{Health, ServiceStatus};
use crate::domain::dnssec::newer_copy;
use crate::domain::time::Timestamp;

/// The services that every deployment needs.
const REQUIRED: [&str; 5] = ["api", "central", "mdns", "producer", "worker"];

/// The value is the exit code.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "UPPERCASE")]
pub(crate) enum Level {
    Ok = 0,
    Warning = 1,
    Critical = 2,
    Unknown = 3,
}

impl Level {
    pub(crate) const fn as_str(self) -> &'static str {
        match self {
            Self::Ok => "OK",
            Self::Warning => "WARNING",
            Self::Critical => "CRITICAL",
            Self::Unknown => "UNKNOWN",
        }
    }

    pub(crate) fn of(finding: &Finding) -> Self {
        let is_critical = [alarm::NAME_SERVER, newer_copy::CHECK].contains(&finding.check.as_str());
        if is_critical { Self::Critical } else { Self::Warning }
    }
}

/// A service on one host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct HostService {
    pub(crate) service: String,
    pub(crate) host: String,
    /// That of [`Health::as_str`].
    pub(crate) status: &'static str,
}

impl HostService {
    pub(crate) fn is(&self, health: Health) -> bool {
        self.status == health.as_str()
    }
}

/// Returns the state of each service on each host: that of a running instance, or else of the last one. An instance
/// without a heartbeat since `since` is DOWN, also if no producer is left to mark it so.
pub(crate) fn services(statuses: &[ServiceStatus], since: Timestamp) -> Vec<HostService> {
    let mut instances = Vec::new();
    for one in statuses {
        let is_silent = one.health != Health::Stopped && one.heartbeated_at < since;
        let health = if is_silent { Health::Down } else { one.health };
        instances.push((one, health));
    }
    instances
        .sort_by_key(|(one, health)| (*health == Health::Up, *health == Health::Warning, one.heartbeated_at));
    let mut found = BTreeMap::new();
    for (one, health) in instances {
        found.insert((one.hostname.clone(), one.service_name.clone()), health.as_str());
    }
    found.into_iter().map(|((host, service), status)| HostService { service, host, status }).collect()
}

/// A service without any instance is critical. An instance that has failed beside others is a warning.
pub(crate) fn service_problems(services: &[HostService]) -> Vec<(Level, String)> {
    let is_up = |name: &str| services.iter().any(|one| one.service == name && one.is(Health::Up));
    let missing: Vec<&str> = REQUIRED.into_iter().filter(|name| !is_up(name)).collect();
    if missing.len() == REQUIRED.len() {
        return vec![(Level::Critical, String::from("Ordain is not running: no service is UP"))];
    }
    let mut problems: Vec<_> =
        missing.iter().map(|name| (Level::Critical, format!("no {name} is UP"))).collect();
    for one in services.iter().filter(|one| one.is(Health::Down) || one.is(Health::Warning)) {
        problems.push((Level::Warning, format!("{} on {} is {}", one.service, one.host, one.status)));
    }
    problems
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::domain::ids::{InstanceId, ServiceStatusId};

    fn instance(service: &str, host: &str, health: Health, at: i64) -> ServiceStatus {
        ServiceStatus {
            id: ServiceStatusId::random(),
            service_name: service.to_owned(),
            hostname: host.to_owned(),
            instance: InstanceId::random(),
            health,
            stats: BTreeMap::new(),
            capabilities: BTreeMap::new(),
            heartbeated_at: Timestamp::from_micros(at),
            created_at: Timestamp::default(),
            updated_at: None,
        }
    }

    fn worst(statuses: &[ServiceStatus]) -> Option<Level> {
        let problems = service_problems(&services(statuses, Timestamp::from_micros(5)));
        problems.into_iter().map(|(level, _)| level).max()
    }

    #[test]
    fn replaced_or_stopped_instance_is_no_problem_but_a_lost_one_is() {
        for (host, health, at, expected) in [
            ("a", Health::Down, 1, None),
            ("a", Health::Stopped, 10, None),
            ("b", Health::Stopped, 1, None),
            ("b", Health::Up, 1, Some(Level::Warning)),
            ("b", Health::Warning, 9, Some(Level::Warning)),
        ] {
            let mut statuses = REQUIRED.map(|name| instance(name, "a", Health::Up, 9)).to_vec();
            statuses.push(instance("worker", host, health, at));
            assert_eq!(worst(&statuses), expected, "{host} {health:?} {at}");
        }
    }

    #[test]
    fn service_without_a_heartbeat_is_critical() {
        let statuses =
            REQUIRED.map(|name| instance(name, "a", Health::Up, if name == "mdns" { 1 } else { 9 }));
        assert_eq!([worst(&statuses), worst(&[])], [Some(Level::Critical); 2]);
    }
}
