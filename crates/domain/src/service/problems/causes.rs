//! Completes the list of problems with what a process knows of itself, and leaves out the mere effects of others.
//!
//! The database has most problems. But a process that lacks the database or the broker, or refuses to serve, cannot
//! store that. It only looks stopped there, and so does every process whose heartbeats take the same way.

use crate::service::guards::open_apis;
use crate::service::instances::conditions::{
    AUTHENTICATION, BROKER, CLOCK, DATABASE, DEPLOYMENT, DNS, MEMBERSHIP, SECRETS,
};
use crate::service::problems::check::{Check, Level};
use crate::service::problems::fault_kinds;
use crate::service::problems::finding::Finding;
use crate::service::problems::replication::{Protection, Replication};

const DATABASE_FIX: &str = "start or repair the database, or free space on its disk, and Ordain resumes by itself; \
    if it runs, check that its name resolves, and that `max_connections`, or a pooler's `default_pool_size`, is above \
    the sum of [database] pool_size of all processes; if it refuses the login, correct the password in [database] url, and \
    restart the process once `ordain doctor` reaches the database";
const CLOCK_FIX: &str =
    "synchronize the clocks with NTP (`timedatectl set-ntp true`), and Ordain resumes by itself";
const BROKER_FIX: &str = "start RabbitMQ, or end the alarm that `rabbitmq-diagnostics alarms` shows, and Ordain resumes \
    by itself; `ordain doctor` tests [transport.amqp] urls";

/// The health conditions whose failure stops a whole process, with their checks and remedies.
const CAUSES: [(&str, Check, &str); 6] = [
    (MEMBERSHIP, Check::Waiting, "do what that message says"),
    (DEPLOYMENT, Check::Waiting, "do what that message says"),
    (
        DNS,
        Check::Dns,
        "connect this host to the deployment's database or its masters again, and it resumes by itself",
    ),
    (SECRETS, Check::Waiting, "correct [secrets] keys, and restart the process (`systemctl restart`)"),
    (DATABASE, Check::Database, DATABASE_FIX),
    (BROKER, Check::Broker, BROKER_FIX),
];

/// The finding for a health condition that fails in a process on `host`.
pub(crate) fn condition_finding(process: &str, host: &str, condition: &str, reason: &str) -> Finding {
    let known = CAUSES.iter().find(|(name, ..)| *name == condition);
    let fix = match known {
        Some((.., fix)) => *fix,
        None if condition == AUTHENTICATION => open_apis::FIX,
        None if condition == CLOCK => CLOCK_FIX,
        None => "run `ordain doctor` with its configuration",
    };
    Finding::new(Check::Health, format!("{process} on {host} reports \"{condition}: {reason}\""), fix)
        .about(format!("{host} {condition}"))
}

/// The finding for a database from which the problems could not be read.
pub fn unreadable_database(problem: String) -> Finding {
    Finding::new(Check::Database, problem, DATABASE_FIX)
}

/// The level of these problems if the database was not read. It is unknown if the database is the only critical one.
pub fn level_without_database(found: &[Finding]) -> Level {
    let others = found.iter().filter(|one| one.check != Check::Database).map(|one| one.check.level()).max();
    match others {
        Some(Level::Critical) => Level::Critical,
        _ if found.iter().any(|one| one.check == Check::Database) => Level::Unknown,
        _ => others.unwrap_or(Level::Ok),
    }
}

/// The finding for a database whose commits wait for a standby. The heartbeats cease then, too.
pub fn missing_standby(replication: &Replication) -> Option<Finding> {
    let names = &replication.standby_names;
    let problem =
        format!("writes wait, because too few of synchronous_standby_names ({names}) are connected");
    let fix = "start the PostgreSQL standby, or empty that setting to go on without it; Ordain resumes by itself, and \
               needs no restart";
    (replication.protection() == Protection::Blocked).then(|| Finding::new(Check::Database, problem, fix))
}

/// The finding for a database without a schema. It advises no migration: in the replacement of a lost database, that
/// would stop the name servers that still answer from memory.
pub fn empty_database() -> Finding {
    Finding::new(
        Check::Database,
        String::from("cannot read the database: it is empty"),
        "correct [database] url; if it replaces a lost database, restore a backup before you restart or migrate \
         anything, or give up its zones with `ordain db accept-empty`; in a new deployment, start Ordain",
    )
}

/// The finding for a database whose schema is older than this binary's, as it is early in an upgrade.
pub fn old_schema(found: u32, wanted: u32) -> Finding {
    Finding::new(
        Check::Database,
        format!("cannot read the database: its schema version is {found}, but this release needs {wanted}"),
        "restart Ordain (central first) with this release, which saves and migrates it; with \
         [database] migrate = false, run `ordain db migrate`",
    )
}

pub fn newer_schema(found: u32, wanted: u32) -> Finding {
    Finding::new(
        Check::Database,
        format!(
            "cannot read the database: a later release has migrated its schema from version {wanted} to {found}"
        ),
        "upgrade this host too",
    )
}

/// The finding for a request for the problems that has failed with this type of error.
pub fn failed_request(kind: &str, problem: String) -> Finding {
    let ask_there = "run `ordain status` on the server, or on a host of central, which shows the cause";
    match kind {
        fault_kinds::DATABASE_UNAVAILABLE => unreadable_database(problem),
        fault_kinds::BROKER_AWAY | fault_kinds::BROKER_BLOCKED | fault_kinds::CONNECTION_LOST => {
            Finding::new(Check::Broker, problem, BROKER_FIX)
        }
        fault_kinds::HELD_BACK => Finding::new(Check::Waiting, problem, ask_there),
        fault_kinds::IDENTITY_UNAVAILABLE | fault_kinds::POLICY_UNAVAILABLE => {
            Finding::new(Check::Service, problem, "start that service; the API's log has its error")
        }
        _ => Finding::new(Check::Service, problem, ask_there),
    }
}

/// The findings for the lesser conditions of a process that has just started. [`combine`] leaves those to the
/// heartbeats, which report only a lasting one. But right after a start, a wrong setting is the likely cause, and the
/// operator is about to restart the next host.
pub fn after_start(stored: &[Finding], host: &str, failing: &[(String, String)]) -> Vec<Finding> {
    let lesser = failing.iter().filter(|(condition, _)| CAUSES.iter().all(|(name, ..)| name != condition));
    let found = lesser.map(|(condition, reason)| condition_finding("the process", host, condition, reason));
    found.filter(|own| !stored.iter().any(|one| one.is_same_problem(own))).collect()
}

/// Returns the whole list, the gravest first. `stored` is `None` for a process that does not read the database.
/// `failing` has the health conditions that fail in the process on `host`, with their reasons.
pub fn combine(
    stored: Option<Vec<Finding>>,
    host: &str,
    failing: &[(impl AsRef<str>, String)],
) -> Vec<Finding> {
    let (mut causes, mut lesser) = (Vec::new(), Vec::new());
    for (condition, reason) in failing {
        let finding = condition_finding("the process", host, condition.as_ref(), reason);
        match CAUSES.iter().find(|(name, ..)| *name == condition.as_ref()) {
            Some((_, check, _)) => causes.push(Finding { check: *check, ..finding }),
            None => lesser.push(finding),
        }
    }
    // Heartbeats bring the lesser conditions into the database once they have lasted, if all services run.
    let has_heartbeats =
        stored.as_ref().is_some_and(|stored| stored.iter().all(|one| one.check != Check::Service));
    let mut found = stored.unwrap_or_default();
    if !causes.is_empty() {
        found.retain(|one| !causes.iter().any(|cause| cause.check == one.check));
        found.extend(causes);
    } else if !has_heartbeats {
        lesser.retain(|own| !found.iter().any(|one| one.is_same_problem(own)));
        found.extend(lesser);
    }
    let checks: Vec<Check> = found.iter().map(|one| one.check).collect();
    found.retain(|one| !checks.iter().any(|cause| explains(*cause, one.check)));
    found.sort_by_key(|one| one.check);
    found
}

/// True if problems of the check `effect` are to be expected while there is one of `cause`.
const fn explains(cause: Check, effect: Check) -> bool {
    use Check::{
        Broker, Database, Dns, Health, Host, Instance, Overdue, Propagation, Service, Task, Waiting,
    };
    matches!(
        (cause, effect),
        (Waiting | Database | Broker, Service | Host | Instance | Health | Task | Propagation | Overdue)
            | (Service, Task | Propagation | Overdue)
            | (Waiting, Dns)
    )
}

#[cfg(test)]
mod tests {
    use super::Check::{Backup, Broker, Database, Health, Instance, Overdue, Propagation, Service, Waiting};
    use super::*;

    #[test]
    fn lesser_condition_counts_at_once_after_a_start_and_only_once() {
        let failing = ["raft peers", DATABASE].map(|name| (name.to_owned(), String::from("refused")));
        let found = after_start(&[], "a", &failing);
        assert!(matches!(&found[..], [only] if only.problem.contains("raft peers: refused")), "{found:?}");
        assert_eq!(after_start(&found, "a", &failing), []);
    }

    #[test]
    fn missing_standby_explains_the_missing_heartbeats() {
        for (names, expected) in [("*", Database), ("", Service)] {
            let replication = Replication {
                standby_names: names.into(),
                synchronous_commit: "on".into(),
                standbys: Vec::new(),
            };
            let stored = [Finding::new(Service, "", "")].into_iter().chain(missing_standby(&replication));
            let found = combine(Some(stored.collect()), "a", &Vec::<(&str, String)>::new());
            assert_eq!(Vec::from_iter(found.iter().map(|one| one.check)), [expected], "{names}");
        }
    }

    #[test]
    fn critical_problem_outranks_an_unreadable_database() {
        for (checks, expected) in [
            (vec![Database], Level::Unknown),
            (vec![Database, Check::LocalCopy], Level::Unknown),
            (vec![Database, Check::Signatures], Level::Critical),
            (vec![Check::Dns, Database], Level::Critical),
            (vec![Database, Broker], Level::Critical),
            (vec![Backup], Level::Warning),
        ] {
            let found = Vec::from_iter(checks.iter().map(|check| Finding::new(*check, "", "")));
            assert_eq!(level_without_database(&found), expected, "{checks:?}");
        }
    }

    #[test]
    fn cause_replaces_its_effects() {
        for (stored, failing, expected) in [
            (Some(vec![]), vec![], vec![]),
            (Some(vec![Backup, Instance]), vec![], vec![Instance, Backup]),
            (Some(vec![Service, Overdue, Backup]), vec!["broker", "central"], vec![Broker, Backup]),
            (Some(vec![Database]), vec!["database"], vec![Database]),
            (Some(vec![Service]), vec!["secrets"], vec![Waiting]),
            // A clone of a running server has fresh heartbeats.
            (Some(vec![]), vec![DEPLOYMENT], vec![Waiting]),
            (Some(vec![Propagation, Service]), vec![], vec![Service]),
            (Some(vec![Check::Task, Service]), vec![], vec![Service]),
            (Some(vec![]), vec!["coordinator"], vec![]),
            (Some(vec![Service]), vec!["coordinator"], vec![Service, Health]),
            (None, vec!["central"], vec![Health]),
            (Some(vec![Database]), vec![DATABASE, DNS], vec![Check::Dns, Database]),
            (Some(vec![Check::Host, Instance]), vec![MEMBERSHIP], vec![Waiting]),
            // A disk that is nearly full harms nothing yet, so it does not say that the copy is frozen.
            (Some(vec![Check::LocalCopy, Check::Disk]), vec![], vec![Check::Disk, Check::LocalCopy]),
            (Some(vec![Check::Dns]), vec![DEPLOYMENT], vec![Waiting]),
        ] {
            let findings =
                stored.as_ref().map(|all| all.iter().map(|check| Finding::new(*check, "", "")).collect());
            let conditions: Vec<_> = failing.iter().map(|name| (name, String::new())).collect();
            let found: Vec<_> = combine(findings, "a", &conditions).iter().map(|one| one.check).collect();
            assert_eq!(found, expected, "{stored:?} {failing:?}");
        }
    }
}
