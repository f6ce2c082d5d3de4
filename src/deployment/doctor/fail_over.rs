//! Checks whether a fail-over of PostgreSQL can lose acknowledged changes, and how far the standbys lag.

use ordain_domain::service::problems::check::Check;
use ordain_domain::service::problems::replication::{Protection, Replication};
use ordain_store::{Store, replication};

use super::{Report, limited};

const CHECK: Check = Check::FailOver;
const STANDBY: Check = Check::Standby;

/// `role` is the one that `store` connects as.
pub(super) async fn check(store: &Store, role: &str) -> Report {
    let found = match limited(replication::of(store)).await {
        Ok(Some(found)) => found,
        Ok(None) => return Report::skipped(CHECK, "the server that answers is a standby"),
        Err(error) => return Report::skipped(CHECK, format!("the replication could not be read: {error}")),
    };
    let mut report = verdict(&found);
    for standby in &found.standbys {
        report.add(if standby.missing_bytes.is_none() && standby.sync_state.is_none() {
            Report::skipped(STANDBY, format!("{standby}; to see its lag, run `GRANT pg_monitor TO {role}`"))
        } else {
            Report::passed(STANDBY, standby.to_string())
        });
    }
    report
}

fn verdict(found: &Replication) -> Report {
    let Replication { standby_names: names, synchronous_commit: level, .. } = found;
    match found.protection() {
        Protection::SingleServer if level == "off" => Report::problem(
            CHECK,
            "a crash of PostgreSQL can lose acknowledged changes, because synchronous_commit is off",
            "set it to on, for the server and for Ordain's database and role",
        ),
        Protection::SingleServer => Report::skipped(
            CHECK,
            "no standby is connected, so the loss of this server can lose all changes since the last backup",
        ),
        Protection::NoneNamed => Report::problem(
            CHECK,
            "a fail-over can lose acknowledged changes, because synchronous_standby_names is empty",
            "set it; with Patroni, turn on synchronous_mode and synchronous_mode_strict instead",
        ),
        Protection::NotAwaited => Report::problem(
            CHECK,
            format!("a fail-over can lose acknowledged changes, because synchronous_commit is {level}"),
            "set it to on, for the server and for Ordain's database and role",
        ),
        Protection::Blocked => Report::problem(
            CHECK,
            format!("writes wait, because too few of synchronous_standby_names ({names}) are connected"),
            "start a standby, or correct its application_name",
        ),
        Protection::ConfirmedByTools => Report::problem(
            CHECK,
            format!(
                "a fail-over can lose acknowledged changes, because synchronous_standby_names ({names}) lets a \
                 backup tool or a logical subscriber confirm a commit"
            ),
            "name only the standbys that can be promoted",
        ),
        Protection::Quorum => Report::passed(
            CHECK,
            format!(
                "promoting the most advanced standby loses no acknowledged change, but promoting another can: \
                 commits wait for {names}"
            ),
        ),
        Protection::Synchronous => Report::passed(
            CHECK,
            format!("promoting a synchronous standby loses no acknowledged change: commits wait for {names}"),
        ),
    }
}
