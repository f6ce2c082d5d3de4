//! Decides whether a fail-over of PostgreSQL can lose acknowledged changes, or has become impossible.

use std::fmt;

use crate::service::problems::check::Check;
use crate::service::problems::finding::Finding;

/// The replication of a primary.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Replication {
    /// `synchronous_standby_names`.
    pub standby_names: String,
    /// `synchronous_commit` in Ordain's sessions.
    pub synchronous_commit: String,
    pub standbys: Vec<Standby>,
}

/// A connected standby. A part is `None` if it is unknown, or hidden from the role.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Standby {
    /// Its `application_name`.
    pub name: String,
    /// It is a backup tool or a logical subscriber, and so cannot be promoted.
    pub is_tool: bool,
    /// `sync_state` in `pg_stat_replication`.
    pub sync_state: Option<String>,
    /// The WAL that is not yet on its disk.
    pub missing_bytes: Option<i64>,
    pub replay_lag_millis: Option<i64>,
}

/// What a fail-over means for acknowledged changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Protection {
    /// No standby is connected or required.
    SingleServer,
    /// Commits wait for no standby, because none is named.
    NoneNamed,
    /// Commits wait for no standby, because of `synchronous_commit`.
    NotAwaited,
    /// Commits wait for standbys that are not connected.
    Blocked,
    /// Receivers that cannot be promoted can confirm a commit in place of the standbys.
    ConfirmedByTools,
    /// Commits wait for any few of the standbys, so only the most advanced one is sure to have them all.
    Quorum,
    Synchronous,
}

impl Replication {
    /// True if a server that can be promoted is connected.
    pub fn has_standby(&self) -> bool {
        self.standbys.iter().any(|standby| !standby.is_tool)
    }

    /// The problem of a primary that has had a standby, and goes on without one. Waiting commits have their own finding.
    pub fn lost_standby(&self, has_had_standby: bool) -> Option<Finding> {
        (has_had_standby && !self.has_standby() && self.protection() != Protection::Blocked).then(|| {
            Finding::new(
                Check::Standby,
                "PostgreSQL's standby has gone, so the loss of the primary can lose all changes since the last backup",
                "start or set up a standby; to go on without one, leave only the primary in [database] url, and \
                 restart each host in turn",
            )
        })
    }

    /// The problem of a standby that commits do not wait for.
    pub fn unawaited_standby(&self) -> Option<Finding> {
        let is_unawaited = matches!(
            self.protection(),
            Protection::NoneNamed | Protection::NotAwaited | Protection::ConfirmedByTools
        );
        (is_unawaited && self.has_standby()).then(|| {
            Finding::new(
                Check::Standby,
                "commits do not wait for PostgreSQL's standby, so a fail-over can lose acknowledged changes",
                "make replication synchronous; `ordain doctor` names the setting",
            )
        })
    }

    pub fn protection(&self) -> Protection {
        if self.standby_names.trim().is_empty() {
            return if self.standbys.is_empty() { Protection::SingleServer } else { Protection::NoneNamed };
        }
        if matches!(self.synchronous_commit.as_str(), "off" | "local") {
            return Protection::NotAwaited;
        }
        let (required, names) = parse_names(&self.standby_names);
        let is_named = |name: &str| names.iter().any(|one| *one == "*" || one.eq_ignore_ascii_case(name));
        let named = || self.standbys.iter().filter(|standby| is_named(&standby.name));
        let is_quorum =
            self.standby_names.split_whitespace().next().is_some_and(|word| word.eq_ignore_ascii_case("ANY"));
        if named().count() < required {
            Protection::Blocked
        } else if self.has_standby() && named().filter(|standby| standby.is_tool).count() >= required {
            Protection::ConfirmedByTools
        } else if is_quorum && named().count() > required {
            Protection::Quorum
        } else {
            Protection::Synchronous
        }
    }
}

/// Reads `a, b` or `[FIRST | ANY] N (a, b)`. Returns how many standbys a commit waits for, and their names.
fn parse_names(setting: &str) -> (usize, Vec<&str>) {
    let counted = setting.split_once('(').and_then(|(head, list)| {
        let count = head.split_whitespace().next_back()?.parse::<usize>().ok()?;
        Some((count, list.trim_end().strip_suffix(')')?))
    });
    let (count, list) = counted.unwrap_or((1, setting));
    (count, list.split(',').map(|name| name.trim().trim_matches('"')).collect())
}

impl fmt::Display for Standby {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name)?;
        if let Some(state) = &self.sync_state {
            write!(f, " ({state})")?;
        }
        match self.missing_bytes {
            Some(bytes) => write!(f, " lacks {} bytes of WAL", bytes.max(0))?,
            None => f.write_str(" is connected")?,
        }
        self.replay_lag_millis.map_or(Ok(()), |millis| write!(f, ", and replays {millis} ms behind"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn protection_follows_from_the_settings_and_the_connected_standbys() {
        for (names, commit, connected, expected) in [
            ("", "on", "", Protection::SingleServer),
            ("", "off", "", Protection::SingleServer),
            ("", "on", "a", Protection::NoneNamed),
            ("a", "local", "a", Protection::NotAwaited),
            ("*", "on", "", Protection::Blocked),
            ("a, b", "on", "c", Protection::Blocked),
            ("2 (a,b)", "on", "a c", Protection::Blocked),
            ("*", "remote_write", "a", Protection::Synchronous),
            ("\"db-1\"", "on", "DB-1", Protection::Synchronous),
            ("ANY 2 (a, \"b\", c)", "remote_apply", "b c", Protection::Synchronous),
            ("any 1 (a, b)", "on", "a b", Protection::Quorum),
            ("FIRST 1 (a, b)", "on", "a b", Protection::Synchronous),
            ("*", "on", "a tool", Protection::ConfirmedByTools),
            ("a", "on", "a tool", Protection::Synchronous),
        ] {
            let standby =
                |name: &str| Standby { name: name.to_owned(), is_tool: name == "tool", ..Standby::default() };
            let replication = Replication {
                standby_names: names.to_owned(),
                synchronous_commit: commit.to_owned(),
                standbys: connected.split_whitespace().map(standby).collect(),
            };
            assert_eq!(replication.protection(), expected, "{replication:?}");
        }
    }

    #[test]
    fn standby_is_missed_only_where_there_was_one_and_commits_go_on() {
        for (names, is_tool, has_had_standby, is_missed) in [
            ("", None, false, false),
            ("", None, true, true),
            ("", Some(false), true, false),
            ("*", Some(true), true, true),
            ("*", None, true, false),
        ] {
            let replication = Replication {
                standby_names: names.to_owned(),
                synchronous_commit: String::from("on"),
                standbys: Vec::from_iter(is_tool.map(|is_tool| Standby { is_tool, ..Standby::default() })),
            };
            assert_eq!(replication.lost_standby(has_had_standby).is_some(), is_missed, "{replication:?}");
            let is_unawaited = (names, is_tool) == ("", Some(false));
            assert_eq!(replication.unawaited_standby().is_some(), is_unawaited, "{replication:?}");
        }
    }
}
