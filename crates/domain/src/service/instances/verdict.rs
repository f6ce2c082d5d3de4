//! Decides from the heartbeats which services run.

use std::time::Duration;

use serde::Serialize;

use crate::service::instances::capabilities::Capabilities;
use crate::service::instances::places;
use crate::service::instances::status::{Health, ServiceStatus};
use crate::service::problems::check::Check;
use crate::service::problems::finding::Finding;
use crate::time::Timestamp;

/// An instance is DOWN once it has missed this many heartbeats.
pub const MAX_MISSED_HEARTBEATS: u32 = 3;
/// The services that every deployment needs.
const REQUIRED: [&str; 5] = ["api", "central", "mdns", "producer", "worker"];
/// The end of the remedy for a producer that is gone for good.
pub(crate) const REPLACE_VOTER: &str = ", and replace its Raft voter as `ordain status` then says";

/// A service on one host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct HostService {
    pub service: String,
    pub host: String,
    /// That of [`Health::as_str`].
    pub status: &'static str,
    /// The instance has gone, and nothing has taken its place.
    #[serde(skip)]
    pub is_missing: bool,
    /// The instance of a cluster has started so recently that the others may not have checked it again.
    #[serde(skip)]
    pub is_new: bool,
    /// Those of the instance's last heartbeat.
    #[serde(skip)]
    pub capabilities: Capabilities,
}

impl HostService {
    pub fn place(&self) -> String {
        format!("{} on {}", self.service, self.host)
    }

    pub fn is_on_equal_host(&self) -> bool {
        self.capabilities.is_equal_host
    }

    pub fn is(&self, health: Health) -> bool {
        self.status == health.as_str()
    }
}

/// Returns the state of each service on each host: that of a running instance, or else of the last one. It leaves
/// out those that another host has replaced.
pub fn services(statuses: &[ServiceStatus], now: Timestamp, interval: Duration) -> Vec<HostService> {
    // Silence counts from the newest heartbeat of all. If they all stop together, all instances are then DOWN at the
    // same moment, and none is blamed for being the first.
    let silence = interval.saturating_mul(MAX_MISSED_HEARTBEATS);
    let recent =
        statuses.iter().map(|one| one.heartbeated_at).filter(|at| (now.minus(silence)..=now).contains(at));
    let since = recent.max().unwrap_or(now).minus(silence);
    let places = places::of(statuses, since, interval);
    let listed = places.iter().filter(|place| !place.is_replaced).map(|place| HostService {
        service: place.current.service_name.clone(),
        host: place.current.hostname.clone(),
        status: place.health.as_str(),
        is_missing: place.is_missing(now, interval),
        is_new: place.is_new(now, interval),
        capabilities: place.capabilities.clone(),
    });
    listed.collect()
}

/// A service without any instance is critical. An instance that has failed or is missing beside others is a warning.
pub fn service_findings(services: &[HostService], has_broker: bool) -> Vec<Finding> {
    let has = |name: &str, health| services.iter().any(|one| one.service == name && one.is(health));
    let has_unit_per_service = has_broker && !services.iter().any(HostService::is_on_equal_host);
    let start = |name: &str| {
        let unit = if has_unit_per_service { format!("ordain@{name}") } else { String::from("ordain") };
        format!("run `systemctl restart {unit}`, and read `journalctl -u {unit}` if it fails")
    };
    let missing: Vec<&str> = REQUIRED.into_iter().filter(|name| !has(name, Health::Up)).collect();
    if missing.len() == REQUIRED.len() && !has_broker {
        // Heartbeats also cease while another program holds the database's write lock.
        let (or_locked, unlock) = if has("central", Health::Down) {
            (", or its database is locked", "; if the log shows a lock, end the other program's transaction")
        } else {
            ("", "")
        };
        let problem = format!("Ordain is not running{or_locked}: no service is UP");
        return vec![Finding::new(Check::Service, problem, start("central") + unlock)];
    }
    // Central stores the heartbeats, so without it nothing is known of the others.
    if missing.contains(&"central") {
        let (problem, first) = match has_broker && has("central", Health::Down) {
            true => (
                "no central is UP, or its heartbeats cannot pass the broker",
                "if an outage has just ended, wait for the next heartbeats; otherwise ",
            ),
            false => ("no central is UP", ""),
        };
        return vec![Finding::new(Check::Service, problem, format!("{first}{}", start("central")))];
    }
    let mut found: Vec<_> = missing
        .iter()
        .map(|name| Finding::new(Check::Service, format!("no {name} is UP"), start(name)).about(*name))
        .collect();
    for one @ HostService { service, host, status, .. } in services {
        let was_last_sink = service == "sink" && !has("sink", Health::Up);
        let has_failed = one.is_missing || one.is(Health::Warning) || was_last_sink;
        if has_failed && !missing.contains(&service.as_str()) {
            let place = one.place();
            let voter = if service == "producer" { REPLACE_VOTER } else { "" };
            let fix = format!(
                "on {host}, {}; if it is gone for good, run `ordain service clean`{voter}",
                start(service)
            );
            found.push(Finding::new(Check::Instance, format!("{place} is {status}"), fix).about(place));
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::service::problems::check::Level;

    fn instance(service: &str, host: &str, health: Health, at: i64) -> ServiceStatus {
        ServiceStatus::example(service, host, health, (0, at))
    }

    fn findings(statuses: &[ServiceStatus], now: i64) -> Vec<Finding> {
        service_findings(&services(statuses, Timestamp::from_micros(now), Duration::from_micros(2)), true)
    }

    fn worst(statuses: &[ServiceStatus]) -> Option<Level> {
        findings(statuses, 11).into_iter().map(|one| one.check.level()).max()
    }

    #[test]
    fn heartbeats_that_stop_together_blame_no_single_service() {
        let statuses =
            REQUIRED.map(|name| instance(name, "a", Health::Up, if name == "mdns" { 8 } else { 9 }));
        assert_eq!(findings(&statuses, 15), []);
        assert!(matches!(&findings(&statuses, 16)[..], [only] if only.problem.contains("the broker")));
    }

    #[test]
    fn restarted_or_unclustered_instance_is_no_problem_but_a_lost_one_is() {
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
    fn fix_fits_the_silent_service() {
        for (silent, has_other, fix) in [
            ("central", false, "wait for the next heartbeats"),
            ("central", true, "on b, run `systemctl restart ordain@central`"),
            ("producer", true, "replace its Raft voter"),
        ] {
            let mut statuses = REQUIRED.map(|name| instance(name, "a", Health::Up, 9)).to_vec();
            statuses.retain(|one| has_other || one.service_name != silent);
            statuses.push(instance(silent, "b", Health::Up, 1));
            let found = findings(&statuses, 11);
            assert!(matches!(&found[..], [only] if only.fix.contains(fix)), "{found:?}");
        }
    }

    #[test]
    fn service_without_a_heartbeat_is_critical() {
        let statuses =
            REQUIRED.map(|name| instance(name, "a", Health::Up, if name == "mdns" { 1 } else { 9 }));
        assert_eq!([worst(&statuses), worst(&[])], [Some(Level::Critical); 2]);
    }

    #[test]
    fn locked_database_is_named_unless_the_stop_was_orderly() {
        for (health, is_named) in [(Health::Up, true), (Health::Stopped, false)] {
            let statuses = REQUIRED.map(|name| instance(name, "a", health, 1));
            let silent = services(&statuses, Timestamp::from_micros(11), Duration::from_micros(2));
            let found = service_findings(&silent, false);
            assert!(matches!(&found[..], [only] if only.problem.contains("locked") == is_named), "{found:?}");
        }
    }
}
