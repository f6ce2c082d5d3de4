//! The API's maintenance mode and rate limit, which its heartbeats carry to every mdns for dynamic updates.
//!
//! Invariants:
//! - The strictest running API decides, so a limit applies from the first API's restart until the last one's.
//! - Stopping the APIs, or losing their heartbeats, releases no limit.

use std::time::Duration;

use crate::service::instances::capabilities::Capabilities;
use crate::service::instances::status::{Health, ServiceStatus};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct UpdateLimits {
    pub maintenance: bool,
    pub rate: Option<Rate>,
}

/// The limit for each project. The stricter one sorts first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rate {
    pub per_second: u32,
    pub burst: u32,
}

impl UpdateLimits {
    /// A `per_second` of zero is no limit.
    pub fn new(maintenance: bool, per_second: u32, burst: u32) -> Self {
        Self { maintenance, rate: (per_second > 0).then_some(Rate { per_second, burst }) }
    }

    /// Adds the limits that are set to an api's capabilities.
    pub fn report(self, capabilities: &mut Capabilities) {
        capabilities.is_in_maintenance = self.maintenance;
        capabilities.rate_limit = self.rate.map(|rate| rate.per_second);
        capabilities.rate_burst = self.rate.map(|rate| rate.burst);
    }

    fn reported_by(status: &ServiceStatus) -> Self {
        let Capabilities { is_in_maintenance, rate_limit, rate_burst, .. } = status.reported();
        Self::new(is_in_maintenance, rate_limit.unwrap_or(0), rate_burst.unwrap_or(0))
    }

    fn strictest(self, other: Self) -> Self {
        let rate = self.rate.into_iter().chain(other.rate).min();
        Self { maintenance: self.maintenance || other.maintenance, rate }
    }

    /// The limits of the running `apis`, and of an API in this process, or else those of the last one that ran. An API
    /// has crashed if its heartbeat is `silence` behind the latest, or if another has since started on its host.
    pub fn in_force(apis: &[ServiceStatus], own: Option<Self>, silence: Duration) -> Option<Self> {
        let Some(latest) = apis.iter().max_by_key(|api| api.heartbeated_at) else { return own };
        let is_running = |api: &&ServiceStatus| {
            let is_successor = |other: &ServiceStatus| {
                other.hostname == api.hostname && other.created_at > api.heartbeated_at
            };
            matches!(api.health, Health::Up | Health::Warning)
                && latest.heartbeated_at.since(api.heartbeated_at) <= silence
                && !apis.iter().any(is_successor)
        };
        let running = apis.iter().filter(is_running).map(Self::reported_by).chain(own);
        Some(running.reduce(Self::strictest).unwrap_or_else(|| Self::reported_by(latest)))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::ids::{InstanceId, ServiceStatusId};
    use crate::time::Timestamp;

    const OFF: UpdateLimits = UpdateLimits { maintenance: false, rate: None };
    const PAUSED: UpdateLimits = UpdateLimits { maintenance: true, rate: None };

    /// An API that has run between two seconds.
    fn api(host: &str, (from, to): (i64, i64), health: Health, limits: UpdateLimits) -> ServiceStatus {
        let mut capabilities = Capabilities::default();
        limits.report(&mut capabilities);
        ServiceStatus {
            id: ServiceStatusId::random(),
            service_name: String::from("api"),
            hostname: host.to_owned(),
            instance: InstanceId::random(),
            health,
            stats: BTreeMap::new(),
            capabilities: capabilities.to_map(),
            heartbeated_at: Timestamp::from_micros(to * 1_000_000),
            created_at: Timestamp::from_micros(from * 1_000_000),
            updated_at: None,
        }
    }

    fn in_force(apis: &[ServiceStatus], own: Option<UpdateLimits>) -> Option<UpdateLimits> {
        UpdateLimits::in_force(apis, own, Duration::from_secs(30))
    }

    #[test]
    fn strictest_running_api_decides() {
        let all = [UpdateLimits::new(false, 9, 1), UpdateLimits::new(false, 2, 5), OFF];
        let apis = all.map(|limits| api("a", (0, 50), Health::Up, limits));
        assert_eq!(in_force(&apis, None), Some(UpdateLimits::new(false, 2, 5)));
        assert_eq!(in_force(&apis, Some(PAUSED)), Some(UpdateLimits::new(true, 2, 5)));
        assert_eq!((in_force(&[], None), in_force(&[], Some(PAUSED))), (None, Some(PAUSED)));
    }

    #[test]
    fn api_that_has_ended_counts_only_while_no_other_runs() {
        for (host, until, health, expected) in [
            ("b", 80, Health::Up, PAUSED),
            ("b", 60, Health::Up, OFF),
            ("b", 99, Health::Stopped, OFF),
            ("b", 99, Health::Down, OFF),
            ("a", 80, Health::Up, OFF),
            ("a", 95, Health::Up, PAUSED),
        ] {
            let apis = [api(host, (0, until), health, PAUSED), api("a", (90, 100), Health::Up, OFF)];
            assert_eq!(in_force(&apis, None), Some(expected), "{host} {until} {health:?}");
            assert_eq!(in_force(&apis[..1], None), Some(PAUSED));
        }
    }
}
