//! Decides from the rows of all instances where a service is missing. A place is one service on one host.
//!
//! A place whose instance has gone stays missing until the instance returns, the operator removes it, or a new place
//! replaces it. For example, a pod's successor has a new host name. Each new place replaces at most one.
//!
//! A successor may start up to two minutes before an orderly stop. An equal host is not replaced in this way.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::ids::ServiceStatusId;
use crate::service::instances::capabilities::Capabilities;
use crate::service::instances::status::{Health, ServiceStatus};
use crate::service::problems::alarm::GRACE_HEARTBEATS;
use crate::time::Timestamp;

/// The heartbeat intervals for which a successor may run before its predecessor is stopped, as in a rolling update.
const OVERLAP_HEARTBEATS: u32 = 12;

#[derive(Debug)]
pub(crate) struct Place<'a> {
    /// The instance that started first.
    first: &'a ServiceStatus,
    /// A running instance, or else the last one.
    pub current: &'a ServiceStatus,
    /// Those of `current`.
    pub capabilities: Capabilities,
    /// The health of `current`. A silent instance is DOWN, also if no producer is left to mark it so.
    pub health: Health,
    pub(crate) is_replaced: bool,
}

impl Place<'_> {
    const fn is_gone(&self) -> bool {
        matches!(self.health, Health::Down | Health::Stopped)
    }

    fn is_expected(&self) -> bool {
        self.capabilities.is_clustered && !self.is_replaced
    }

    /// True if the instance has crashed, or has been stopped for longer than a restart takes.
    pub(crate) fn is_missing(&self, now: Timestamp, interval: Duration) -> bool {
        match self.health {
            Health::Down => !self.is_replaced,
            Health::Stopped => {
                self.is_expected()
                    && now.since(self.current.heartbeated_at) > interval.saturating_mul(GRACE_HEARTBEATS)
            }
            Health::Up | Health::Warning => false,
        }
    }

    /// True during the first heartbeats of a cluster's instance.
    pub(crate) fn is_new(&self, now: Timestamp, interval: Duration) -> bool {
        let age = now.since(self.current.created_at);
        self.is_expected() && self.health == Health::Up && age < interval.saturating_mul(GRACE_HEARTBEATS)
    }

    /// True if the place that began with the instance `new` can be this one's successor.
    fn is_followed_by(&self, new: &ServiceStatus, interval: Duration) -> bool {
        // An equal host keeps its name when it is rebuilt.
        if self.capabilities.is_equal_host {
            return false;
        }
        let overlap = self.current.heartbeated_at.since(new.created_at);
        let time_before = new.created_at.since(self.first.created_at);
        // A crash is not planned, so only an instance that starts after it can be the successor.
        let allowed = if self.health == Health::Stopped { OVERLAP_HEARTBEATS } else { 0 };
        // The hosts of a new cluster start at about the same time, and do not replace each other.
        let is_much_newer = time_before > overlap.saturating_mul(2);
        new.service_name == self.current.service_name
            && is_much_newer
            && overlap <= interval.saturating_mul(allowed)
    }
}

/// Returns the places, sorted by host. Instances without a heartbeat since `since` are DOWN.
pub(crate) fn of(statuses: &[ServiceStatus], since: Timestamp, interval: Duration) -> Vec<Place<'_>> {
    let rank =
        |one: &ServiceStatus, health| (health == Health::Up, health == Health::Warning, one.heartbeated_at);
    let mut found = BTreeMap::new();
    for one in statuses {
        let is_silent = one.health != Health::Stopped && one.heartbeated_at < since;
        let health = if is_silent { Health::Down } else { one.health };
        let new = Place {
            first: one,
            current: one,
            capabilities: Capabilities::default(),
            health,
            is_replaced: false,
        };
        let place = found.entry((&one.hostname, &one.service_name)).or_insert(new);
        if one.created_at < place.first.created_at {
            place.first = one;
        }
        if rank(one, health) >= rank(place.current, place.health) {
            place.current = one;
            place.capabilities = one.reported();
            place.health = health;
        }
    }
    let mut places = Vec::from_iter(found.into_values());
    let mut starts = Vec::from_iter(places.iter().map(|place| place.first));
    starts.sort_by_key(|one| one.created_at);
    for new in starts {
        let gone = places.iter_mut().filter(|place| place.is_gone() && !place.is_replaced);
        let followed = gone.filter(|place| place.is_followed_by(new, interval));
        if let Some(place) = followed.min_by_key(|place| place.current.heartbeated_at) {
            place.is_replaced = true;
        }
    }
    places
}

/// Returns the rows that the periodic clean-up must leave. While a service has a place that is gone or has just
/// restarted, each of its places keeps its first and last row. Otherwise a restarted place would look new.
pub fn rows_to_keep(statuses: &[ServiceStatus], now: Timestamp, interval: Duration) -> Vec<ServiceStatusId> {
    let places = of(statuses, Timestamp::default(), interval);
    let recently = now.minus(interval.saturating_mul(OVERLAP_HEARTBEATS));
    let is_unsettled =
        |place: &&Place<'_>| place.is_expected() && (place.is_gone() || place.current.created_at >= recently);
    let services =
        Vec::from_iter(places.iter().filter(is_unsettled).map(|place| &place.current.service_name));
    let kept = places.iter().filter(|place| services.contains(&&place.current.service_name));
    kept.flat_map(|place| [place.first.id, place.current.id]).collect()
}

#[cfg(test)]
mod tests {
    use super::Health::{Down, Stopped, Up};
    use super::*;

    const INTERVAL: Duration = Duration::from_micros(1);

    fn now() -> Timestamp {
        Timestamp::from_micros(100)
    }

    fn missing(rows: &[ServiceStatus]) -> String {
        let places = of(rows, Timestamp::from_micros(97), INTERVAL);
        places
            .iter()
            .filter(|one| one.is_missing(now(), INTERVAL))
            .map(|one| one.current.hostname.as_str())
            .collect()
    }

    #[test]
    fn place_is_missing_until_it_returns_or_is_replaced_whatever_the_clean_up_does() {
        for (case, rows, expected) in [
            ("stopped", vec![("a", Stopped, 0, 50), ("b", Up, 1, 100)], "a"),
            ("crashed", vec![("a", Down, 0, 50), ("b", Up, 1, 100)], "a"),
            ("restarting", vec![("a", Stopped, 0, 96)], ""),
            ("returned", vec![("a", Stopped, 0, 50), ("a", Up, 60, 100)], ""),
            ("replaced after a crash", vec![("a", Down, 0, 50), ("b", Up, 60, 100)], ""),
            ("replaced ahead of its stop", vec![("a", Stopped, 0, 50), ("b", Up, 45, 100)], ""),
            ("crashed beside a new host", vec![("a", Down, 0, 50), ("b", Up, 45, 100)], "a"),
            ("stopped in a new cluster", vec![("a", Stopped, 0, 9), ("b", Up, 2, 100)], "a"),
            ("one of two replaced", vec![("a", Down, 0, 50), ("b", Down, 0, 51), ("c", Up, 60, 100)], "b"),
            ("successor gone too", vec![("a", Down, 0, 50), ("b", Stopped, 60, 70)], "b"),
            (
                "rolling update",
                vec![("a", Stopped, 0, 50), ("b", Stopped, 0, 55), ("c", Up, 48, 100), ("d", Up, 53, 100)],
                "",
            ),
            (
                "another has restarted",
                vec![("a", Stopped, 0, 50), ("b", Stopped, 0, 55), ("b", Up, 56, 100)],
                "a",
            ),
        ] {
            let mut rows = Vec::from_iter(rows.into_iter().map(|(host, health, from, to)| {
                ServiceStatus::example("worker", host, health, (from, to)).with("clustered", "true")
            }));
            assert_eq!(missing(&rows), expected, "{case}");
            let kept = rows_to_keep(&rows, now(), INTERVAL);
            assert_eq!(kept.is_empty(), expected.is_empty() && case != "restarting", "{case}");
            rows.retain(|row| row.health == Up || kept.contains(&row.id));
            assert_eq!(missing(&rows), expected, "{case}, after the clean-up");
        }
    }

    #[test]
    fn stopped_instance_of_a_lone_server_or_an_earlier_release_is_forgotten() {
        let rows = [ServiceStatus::example("worker", "a", Stopped, (0, 50))];
        assert_eq!(missing(&rows), "");
        assert_eq!(rows_to_keep(&rows, now(), INTERVAL), []);
    }

    #[test]
    fn new_host_does_not_replace_an_equal_host() {
        let lost = ServiceStatus::example("worker", "a", Down, (0, 50)).with("equal_host", "true");
        assert_eq!(missing(&[lost, ServiceStatus::example("worker", "b", Up, (60, 100))]), "a");
    }
}
