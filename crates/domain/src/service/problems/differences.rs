//! Finds the settings that differ between running instances, from the capabilities in their heartbeats.
//!
//! Invariants:
//! - An instance that does not report a setting, such as one of an earlier release, agrees with all others.
//! - Two instances conflict only if both have run at the same time, so a crashed one does not conflict with its successor.
//! - Nothing is reported while one of the compared instances has just changed, because the others may be about to follow.

use std::collections::{BTreeMap, BTreeSet};

use crate::service::instances::capabilities::Capabilities;
use crate::service::instances::status::ServiceStatus;
use crate::service::problems::check::Check;
use crate::service::problems::finding::Finding;

pub const POLICY_FIX: &str =
    "give every api and central the same [policy] section and files, and reload them";
/// The heartbeat intervals that a rolling change may take from one host to the next.
pub const ROLLING_HEARTBEATS: u32 = 30;

type Values = BTreeMap<String, String>;

/// Returns a problem for each key that differs, and one for the policy.
pub(crate) fn findings(running: &[(&ServiceStatus, Capabilities)]) -> Vec<Finding> {
    // Some keys belong to several groups, and each counts once.
    let mut found = BTreeMap::new();
    for group in BTreeSet::from_iter(running.iter().flat_map(|(_, reported)| reported.settings.keys())) {
        let members = settled(running, |reported| reported.settings.get(group));
        for path in BTreeSet::from_iter(members.iter().flat_map(|(_, values)| values.keys())) {
            let values = members
                .iter()
                .map(|(one, values)| (*one, values.get(path).map_or("the default", String::as_str)));
            if let Some(hosts) = conflict(&Vec::from_iter(values), |a, b| a != b) {
                found.insert(path.clone(), key_finding(path, &hosts, &members));
            }
        }
    }
    let policy =
        conflict(&settled(running, |reported| reported.policy.as_deref()), |a, b| a != b).map(|hosts| {
            Finding::new(Check::Policy, format!("the policy differs between processes: {hosts}"), POLICY_FIX)
        });
    found.into_values().chain(policy).collect()
}

fn key_finding(path: &str, hosts: &str, members: &[(&ServiceStatus, &Values)]) -> Finding {
    let (section, key) = path.rsplit_once('.').unwrap_or_default();
    let services = BTreeSet::from_iter(members.iter().map(|(one, _)| one.service_name.as_str()));
    let services = Vec::from_iter(services).join(", ");
    Finding::new(
        Check::Settings,
        format!("[{section}] {key} differs between hosts: {hosts}"),
        format!(
            "give it the same value on those hosts, and restart each changed process that runs {services}"
        ),
    )
    .about(path)
}

/// The instances that report a value, each with it. The list is empty during a rolling change of those instances.
fn settled<'a, T>(
    running: &'a [(&'a ServiceStatus, Capabilities)],
    value_of: impl Fn(&'a Capabilities) -> Option<T>,
) -> Vec<(&'a ServiceStatus, T)> {
    if running.iter().any(|(_, reported)| reported.has_recently_changed && value_of(reported).is_some()) {
        return Vec::new();
    }
    running.iter().filter_map(|(one, reported)| Some((*one, value_of(reported)?))).collect()
}

/// If the values of any instances conflict, lists their hosts by value.
pub(crate) fn conflict(
    values: &[(&ServiceStatus, &str)],
    conflicts: fn(&str, &str) -> bool,
) -> Option<String> {
    let mut hosts: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for (one, value) in values {
        if values.iter().any(|(other, theirs)| one.has_run_beside(other) && conflicts(value, theirs)) {
            hosts.entry(value).or_default().insert(&one.hostname);
        }
    }
    let group =
        |(value, hosts): (&str, BTreeSet<&str>)| format!("{value} on {}", Vec::from_iter(hosts).join(", "));
    (!hosts.is_empty()).then(|| hosts.into_iter().map(group).collect::<Vec<_>>().join(" and "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::service::instances::status::Health;

    #[test]
    fn key_differs_only_within_a_group_that_has_settled() {
        const POLICY: &str = "policy";
        const GROUP: &str = "settings.central";
        const FIVE: &str = r#"{"central.quotas.zones": "5"}"#;
        const NINE: &str = r#"{"central.quotas.zones": "9"}"#;
        let on = |host| ServiceStatus::example("central", host, Health::Up, (0, 9));
        let first = on("a").with(GROUP, FIVE).with(POLICY, "1");
        for (other, expected) in [
            (on("b").with(GROUP, FIVE), None),
            (on("b").with(GROUP, NINE), Some("5 on a and 9 on b")),
            (on("b").with(GROUP, "{}"), Some("5 on a and the default on b")),
            (on("b").with(GROUP, NINE).with(POLICY, "2").with("recently_changed", "true"), None),
            (on("b").with("settings.other", NINE), None),
            (on("earlier release"), None),
        ] {
            let found = findings(&[&first, &other].map(|one| (one, one.reported())));
            let expected =
                expected.map(|hosts| format!("[central.quotas] zones differs between hosts: {hosts}"));
            assert_eq!(Vec::from_iter(found.into_iter().map(|one| one.problem)), Vec::from_iter(expected));
        }
    }
}
