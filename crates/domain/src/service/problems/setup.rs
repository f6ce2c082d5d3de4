//! Finds the problems that running processes report in the capabilities of their heartbeats.

use std::collections::BTreeMap;
use std::time::Duration;

use data_encoding::HEXLOWER;
use sha2::{Digest as _, Sha256};

use crate::service::guards::{clock, open_apis};
use crate::service::instances::capabilities::{CLOCK, CLOCK_OFFSET, Capabilities};
use crate::service::instances::status::{Health, ServiceStatus};
use crate::service::instances::verdict::MAX_MISSED_HEARTBEATS;
use crate::service::problems::check::Check;
use crate::service::problems::finding::Finding;
use crate::service::problems::{causes, differences};
use crate::time::Timestamp;

/// What makes a node forget its Raft cluster. The rest of that folder must stay: it has the ledger and the local copy.
pub const RAFT_FILES: &str = "the files acknowledged, log-* and snapshot in its state_path";

/// The name of a coordinator that serves only its own process.
pub const SOLO: &str = "solo";
/// Stands for the digest of a pool's definition that was not applied because it is outdated.
pub const OUTDATED: &str = "outdated";
/// Stands for the digest of a definition that was edited although the deployment ignores pool files.
pub const IGNORED: &str = "ignored";

/// Above the longest time that a heartbeat normally takes.
const CLOCK_TOLERANCE: Duration = Duration::from_secs(10);

/// A short digest, for comparing settings.
pub fn digest(text: &str) -> String {
    let mut digest = HEXLOWER.encode(&Sha256::digest(text));
    digest.truncate(12);
    digest
}

/// Replaces the sender's time by its offset from `now`. Reading `now` took the time `waited`, which is no offset.
/// The map is edited in place, so that the keys of a later release are stored too.
pub fn compare_clock(capabilities: &mut BTreeMap<String, String>, now: Timestamp, waited: Duration) {
    let sent = capabilities.remove(CLOCK).and_then(|micros| micros.parse().ok()).map(Timestamp::from_micros);
    if let Some(seconds) = sent.and_then(|sent| clock_offset(sent, sent.clamp(now.minus(waited), now))) {
        capabilities.insert(CLOCK_OFFSET.to_owned(), seconds.to_string());
    }
}

/// The seconds by which `own` is ahead, if that is beyond the tolerance.
pub fn clock_offset(own: Timestamp, reference: Timestamp) -> Option<i64> {
    (own.since(reference).max(reference.since(own)) > CLOCK_TOLERANCE)
        .then(|| own.seconds().saturating_sub(reference.seconds()))
}

pub fn clock_finding(host: &str, offset: i64) -> Finding {
    let (seconds, way) = (offset.unsigned_abs(), if offset > 0 { "ahead of" } else { "behind" });
    Finding::new(
        Check::Clock,
        format!("the clock of {host} is {seconds} s {way} that of the database's host"),
        "synchronize both with NTP (`timedatectl set-ntp true`): serials, DNSSEC signatures and TSIG depend on them",
    ).about(format!("{host} {way}"))
}

/// Blames the clocks that differ from those of most hosts. Without a majority, the database's is the reference.
fn clock_findings(reports: &[(&ServiceStatus, Capabilities)]) -> Vec<Finding> {
    let mut reports = Vec::from_iter(reports);
    reports.sort_by_key(|(one, _)| one.heartbeated_at);
    let mut hosts = BTreeMap::<&str, &Capabilities>::new();
    hosts.extend(reports.into_iter().map(|(one, reported)| (one.hostname.as_str(), reported)));
    let offsets = Vec::from_iter(hosts.values().map(|reported| reported.clock_offset.unwrap_or(0)));
    let majority = clock::majority(&offsets, CLOCK_TOLERANCE).filter(|offset| *offset != 0);
    let mut found = Vec::from_iter(
        majority.map(|offset| outvoted_clock_finding("the database's host", offset.saturating_neg())),
    );
    for (host, reported) in hosts {
        if let Some(majority) = majority {
            let offset = reported.clock_offset.unwrap_or(0).saturating_sub(majority);
            let differs = offset.unsigned_abs() > CLOCK_TOLERANCE.as_secs();
            found.extend(differs.then(|| outvoted_clock_finding(host, offset)));
        } else {
            found.extend(reported.clock_offset.map(|offset| clock_finding(host, offset)));
        }
        let gap = reported.clock_jump.filter(|jump| jump.is_long_gap());
        found.extend(gap.map(|jump| gap_finding(host, jump.seconds)));
    }
    found
}

fn outvoted_clock_finding(host: &str, offset: i64) -> Finding {
    let (seconds, way) = (offset.unsigned_abs(), if offset > 0 { "ahead of" } else { "behind" });
    let problem = format!("the clock of {host} is {seconds} s {way} those of most hosts");
    Finding::new(Check::Clock, problem, "synchronize it with NTP (`timedatectl set-ntp true`)")
        .about(format!("{host} {way}"))
}

fn gap_finding(host: &str, seconds: i64) -> Finding {
    let hours = seconds / 3600;
    let problem =
        format!("the clock of {host} has skipped {hours} hours, so purges and key rollovers wait for a day");
    let fix =
        "correct the clock if `timedatectl` shows a wrong time; after a long stop or a restore, do nothing";
    Finding::new(Check::Clock, problem, fix).about(format!("{host} gap"))
}

pub fn pool_finding(host: &str, pool: &str) -> Finding {
    Finding::new(
        Check::PoolFile,
        format!("the [pools] file on {host} has an outdated definition of the pool {pool}"),
        "copy the current file there (`ordain pool generate` prints it), or apply that file with `ordain pool \
         update`; then reload central there",
    ).about(format!("{host} {pool}"))
}

pub fn ignored_file_finding(host: &str, pool: &str) -> Finding {
    Finding::new(
        Check::PoolFile,
        format!("the [pools] file on {host} has a change of the pool {pool}, but the database alone keeps the pools"),
        "run `ordain pool generate --file FILE`, make the change there, and run `ordain pool update --file FILE`; then \
         remove [pools] from that host's configuration, and restart it",
    ).about(format!("{host} {pool}"))
}

/// Says on which host a process has found a problem with its own files.
pub fn on_host(finding: Finding, host: &str) -> Finding {
    Finding::new(finding.check, format!("on {host}, {}", finding.problem), finding.fix)
        .about(format!("{host} {}", finding.subject))
}

/// Checks the instances that have sent a heartbeat since `since`. `pools` has the digest in force for each pool.
pub fn findings(
    statuses: &[ServiceStatus],
    since: Timestamp,
    pools: &BTreeMap<String, String>,
) -> Vec<Finding> {
    let is_running = |one: &&ServiceStatus| {
        matches!(one.health, Health::Up | Health::Warning) && one.heartbeated_at >= since
    };
    let mut running: Vec<&ServiceStatus> = statuses.iter().filter(is_running).collect();
    running.sort_by_key(|one| (&one.service_name, one.heartbeated_at));
    let reports = Vec::from_iter(running.iter().map(|one| (*one, one.reported())));
    // The services of one process report the same, and so may several processes. Each problem counts once.
    let mut found = BTreeMap::new();
    let mut add = |finding: Finding| found.insert((finding.check, finding.subject.clone()), finding);
    for finding in clock_findings(&reports) {
        add(finding);
    }
    for (one, reported) in &reports {
        let host = one.hostname.as_str();
        for (subject, finding) in &reported.findings {
            add(finding.clone().about(subject));
        }
        for (pool, digest) in &reported.pools {
            if digest == IGNORED {
                add(ignored_file_finding(host, pool));
            } else if digest == OUTDATED || pools.get(pool).is_some_and(|current| current != digest) {
                add(pool_finding(host, pool));
            }
        }
        for (condition, reason) in &reported.problems {
            let reporting = reports
                .iter()
                .filter(|(other, theirs)| other.hostname == host && theirs.problems.contains_key(condition));
            let process = if reporting.count() > 1 { "the process" } else { one.service_name.as_str() };
            add(causes::condition_finding(process, host, condition, reason));
        }
    }
    let mut found: Vec<Finding> = found.into_values().collect();
    found.extend(differences::findings(&reports));
    found.extend(open_apis::finding(&running));
    found.extend(open_apis::all_closed(&running));
    let coordinators =
        reports.iter().filter_map(|(one, reported)| Some((*one, reported.coordinator.as_deref()?)));
    if let Some(hosts) = differences::conflict(&Vec::from_iter(coordinators), are_separate) {
        // The tasks of the producers with the lower fencing tokens fail because of this.
        found.retain(|one| one.check != Check::Task);
        found.push(Finding::new(
            Check::Coordinator,
            format!("producers do not share one coordinator, so several own the same shards: {hosts}"),
            format!("stop a process that was started by mistake, such as `ordain serve` without --services. Otherwise set \
             [coordinator] kind = \"raft\" and the same [coordinator.raft] peers for all producers; if one has formed \
             a Raft cluster of its own, also stop it, delete {RAFT_FILES} and start it"),
        ));
    }
    found
}

/// True if the producers that still send heartbeats do not share one coordinator.
pub fn has_several_coordinators(producers: &[ServiceStatus], interval: Duration) -> bool {
    let newest = producers.iter().map(|one| one.heartbeated_at).max().unwrap_or_default();
    let since = newest.minus(interval.saturating_mul(MAX_MISSED_HEARTBEATS));
    // A producer that is marked DOWN counts, because each Raft cluster marks the members of another that way.
    let running = producers.iter().filter(|one| one.health != Health::Stopped && one.heartbeated_at >= since);
    let mut names = running.filter_map(|one| one.reported().coordinator);
    names.next().is_some_and(|first| names.any(|other| are_separate(&first, &other)))
}

fn are_separate(coordinator: &str, other: &str) -> bool {
    coordinator != other || coordinator == SOLO
}

#[cfg(test)]
mod tests {
    use super::*;

    const COORDINATOR: &str = "coordinator";
    const POLICY: &str = "policy";

    fn instance(host: &str, times: (i64, i64), key: &str, value: &str) -> ServiceStatus {
        ServiceStatus::example("producer", host, Health::Up, times).with(key, value)
    }

    fn problems(statuses: &[ServiceStatus]) -> Vec<String> {
        let pools = BTreeMap::from([(String::from("default"), String::from("new"))]);
        findings(statuses, Timestamp::from_micros(5), &pools).into_iter().map(|one| one.problem).collect()
    }

    #[test]
    fn clock_finding_stays_the_same_while_its_offset_varies() {
        assert!(clock_finding("a", 30).is_same_problem(&clock_finding("a", 31)));
        assert!(!clock_finding("a", 30).is_same_problem(&clock_finding("a", -30)));
        assert!(!clock_finding("a", 30).is_same_problem(&clock_finding("b", 30)));
        assert!(!pool_finding("a", "pool1").is_same_problem(&pool_finding("a", "pool2")));
    }

    #[test]
    fn clocks_that_differ_from_most_hosts_are_blamed() {
        let database = "the clock of the database's host is 600 s behind those of most hosts";
        for (offsets, expected) in [
            (vec![0, 0, 0], vec![]),
            (vec![600], vec!["the clock of a is 600 s ahead of that of the database's host"]),
            (vec![0, 0, -600], vec!["the clock of c is 600 s behind that of the database's host"]),
            (vec![600, 601, 600], vec![database]),
            (vec![0, 600, 600], vec!["the clock of a is 600 s behind those of most hosts", database]),
        ] {
            let report = |(host, offset): (&str, &i64)| {
                instance(host, (0, 9), if *offset == 0 { "other" } else { CLOCK_OFFSET }, &offset.to_string())
            };
            let statuses = Vec::from_iter(["a", "b", "c"].into_iter().zip(&offsets).map(report));
            assert_eq!(problems(&statuses), expected, "{offsets:?}");
        }
    }

    #[test]
    fn gap_of_a_day_is_reported_while_it_holds_the_purges() {
        for (jump, count) in [("86400 0", 1), ("86399 0", 0), ("86400 86400", 0), ("-86400 0", 0)] {
            assert_eq!(problems(&[instance("a", (0, 9), "clock_jump", jump)]).len(), count, "{jump}");
        }
    }

    #[test]
    fn problem_that_several_processes_report_is_listed_once() {
        let mut reported = Capabilities::default();
        reported.add_finding(Finding::new(Check::Coordinator, "no leader", "").about("leader"));
        let (key, value) = reported.to_map().pop_first().unwrap();
        assert_eq!(problems(&["a", "b"].map(|host| instance(host, (0, 9), &key, &value))), ["no leader"]);
    }

    #[test]
    fn only_instances_that_run_together_conflict() {
        for (key, first, second, end, expected) in [
            (COORDINATOR, SOLO, SOLO, 20, Some("solo on a, b")),
            (COORDINATOR, SOLO, SOLO, 9, None),
            (COORDINATOR, "1", "1", 20, None),
            (COORDINATOR, "1", "2", 20, Some("1 on a and 2 on b")),
            (POLICY, "1", "1", 20, None),
            (POLICY, "1", "2", 20, Some("1 on a and 2 on b")),
            (POLICY, "1", "2", 9, None),
        ] {
            let silent = instance("old", (0, 20), "lease", "held");
            let found = problems(&[
                instance("a", (0, end), key, first),
                instance("b", (10, 20), key, second),
                silent,
            ]);
            assert_eq!(found.first().and_then(|one| Some(one.split_once(": ")?.1)), expected, "{key} {end}");
        }
    }

    #[test]
    fn stray_producer_counts_until_it_stops_or_falls_silent() {
        for (health, last_heartbeat, counts) in [
            (Health::Up, 19, true),
            (Health::Down, 19, true),
            (Health::Stopped, 19, false),
            (Health::Up, 9, false),
        ] {
            let stray = ServiceStatus { health, ..instance("b", (5, last_heartbeat), COORDINATOR, SOLO) };
            let producers = [instance("a", (0, 20), COORDINATOR, "1"), stray];
            assert_eq!(
                has_several_coordinators(&producers, Duration::from_micros(2)),
                counts,
                "{producers:?}"
            );
        }
    }

    #[test]
    fn each_host_is_named_once_and_only_while_it_reports() {
        let outdated = |host, to| instance(host, (0, to), "pool.default", "old");
        let current = instance("c", (0, 9), "pool.default", "new");
        let found = problems(&[outdated("a", 9), outdated("a", 9), outdated("b", 4), current]);
        assert_eq!(found, ["the [pools] file on a has an outdated definition of the pool default"]);
    }

    #[test]
    fn clock_offset_is_kept_only_beyond_the_tolerance() {
        for (seconds, waited, expected) in [
            (1000, 0, None),
            (991, 0, None),
            (1600, 0, Some("600")),
            (400, 0, Some("-600")),
            (985, 15, None),
            (400, 15, Some("-585")),
        ] {
            let mut capabilities = BTreeMap::from([(CLOCK.to_owned(), format!("{seconds}000000"))]);
            compare_clock(
                &mut capabilities,
                Timestamp::from_micros(1_000_000_000),
                Duration::from_secs(waited),
            );
            assert_eq!(capabilities.into_values().next().as_deref(), expected);
        }
    }
}
