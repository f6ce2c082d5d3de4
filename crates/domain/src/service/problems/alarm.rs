//! Trouble that periodic checks find: a failing name server, an overdue backup, a disk that is nearly full.
//!
//! - Every two heartbeats, each name server is asked for the SOA of up to three zones of its pool. It is failing if
//!   it returns none of them, until its first good answer or its removal from the pool.
//! - Every six heartbeats, each process reads the certificate files that its configuration names.
//! - A backup's age also counts from a restore and from the first start with a limit. So a timer that has never
//!   worked is noticed, and a server that was just restored raises no alarm.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::service::problems::check::Check;
use crate::service::problems::finding::Finding;
use crate::suggestion::suggest;
use crate::time::Timestamp;

/// The subject of the alarm for an overdue backup.
pub const BACKUP: &str = "backup";
/// The subject of the alarm for a backup that the second server lacks. Only a backup that reaches it ends this one.
pub const BACKUP_COPY: &str = "backup copy";
/// A restart or a reload briefly causes some of the states that are reported as problems. Such a state is reported only
/// after it has lasted this many heartbeat intervals, which is one minute by default.
pub const GRACE_HEARTBEATS: u32 = 6;
/// Signatures are renewed while they have more time left than this.
pub const MIN_VALIDITY: Duration = Duration::from_secs(5 * 86_400);
/// A disk is nearly full below this, unless a tenth of it is free.
const MIN_FREE_BYTES: u64 = 200 << 20;

/// A backup leaves this much free, or a tenth of a small disk. A database on that disk needs room to grow.
const BACKUP_RESERVE_BYTES: u64 = 1 << 30;

/// What a slow or restarting check may take beyond its schedule.
const MAX_DELAY: Duration = Duration::from_secs(120);

/// A failure that a check has seen.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    pub reason: String,
    /// How long failures must last, without any check succeeding, to raise the alarm.
    pub grace: Duration,
    /// The interval of the check.
    pub interval: Duration,
}

impl Failure {
    /// When the failure stops counting, unless a check sees it again.
    pub fn expires_at(&self, now: Timestamp) -> Timestamp {
        expiry(self.interval, now)
    }
}

/// When the result of a check with this interval stops counting.
pub fn expiry(interval: Duration, now: Timestamp) -> Timestamp {
    now.plus(interval.saturating_mul(3).saturating_add(MAX_DELAY))
}

/// A raised alarm.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Alarm {
    pub reason: String,
    pub since: Timestamp,
}

/// The newest backup that has succeeded.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LastBackup {
    pub at: Timestamp,
    pub place: String,
}

pub fn backup_finding(reason: &str) -> Finding {
    let fix = "run `ordain db backup FILE`, and see the log of the timer or job that should do so every night; \
               `systemctl enable --now ordain-db-backup.timer` turns the package's on. If another program makes the \
               backups, set [backup] external = true";
    Finding::new(Check::Backup, reason, fix)
}

pub fn backup_copy_finding(reason: &str) -> Finding {
    let fix = "correct that, and run `systemctl start ordain-db-backup.service` or `ordain db backup FILE --archive`. If \
               another program copies the backups, first set [backup] external = true";
    Finding::new(Check::Backup, reason, fix).about(BACKUP_COPY)
}

/// The finding for the disk of `folder`, if it is nearly full.
pub fn disk_finding(folder: &str, free: u64, size: u64) -> Option<Finding> {
    (free < MIN_FREE_BYTES.min(size / 10)).then(|| {
        let problem = format!("the disk of {folder} is nearly full, with {} MiB free", free >> 20);
        Finding::new(
            Check::Disk,
            problem,
            format!("free space there or enlarge it; `{}` shows it", suggest("df -h {}", &[&folder])),
        )
        .about(folder)
    })
}

/// Says why a disk with `free` of its `size` bytes must not take `needed` more for a backup.
pub fn lacks_room_for_backup(needed: u64, free: u64, size: u64) -> Option<String> {
    let reserve = BACKUP_RESERVE_BYTES.min(size / 10);
    (size > 0 && free < needed.saturating_add(reserve)).then(|| {
        format!(
            "the backup would leave less than {} MiB free on that disk; free space there, as by deleting old backups",
            reserve >> 20
        )
    })
}

/// Describes the lack of a backup, if one is overdue. The age counts from `expected_since` at the earliest.
pub fn overdue_backup(
    last: Option<&LastBackup>,
    expected_since: Timestamp,
    max_age: Duration,
    now: Timestamp,
) -> Option<String> {
    let start = last.map_or(expected_since, |last| last.at.max(expected_since));
    (now.since(start) > max_age).then(|| match last {
        Some(last) => format!("the last backup, of {}, is older than [backup] max_age", last.at.to_text()),
        None => String::from("no backup has been made, although [backup] max_age has passed"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backup_stops_before_the_disk_is_nearly_full() {
        for (needed, free, size, has_room) in [
            (100, 1200, 50_000, true),
            (200, 1200, 50_000, false),
            (10, 70, 500, true),
            (30, 70, 500, false),
            // Some network file systems report no size.
            (10, 0, 0, true),
        ] {
            let [needed, free, size] = [needed, free, size].map(|mebibytes: u64| mebibytes << 20);
            assert_eq!(lacks_room_for_backup(needed, free, size).is_none(), has_room, "{needed} of {free}");
            assert!(!has_room || disk_finding("/", free.saturating_sub(needed), size).is_none());
        }
    }

    #[test]
    fn age_of_a_backup_counts_from_when_it_was_expected_at_the_earliest() {
        let day = |number: i64| Timestamp::from_micros(number * 86_400_000_000);
        for (last, expected_since, is_overdue) in [
            (None, 9, false),
            (None, 7, true),
            (Some(9), 0, false),
            (Some(7), 0, true),
            (Some(1), 9, false),
            (Some(11), 0, false),
        ] {
            let last = last.map(|at| LastBackup { at: day(at), place: String::new() });
            let max_age = Duration::from_secs(2 * 86_400);
            let found = overdue_backup(last.as_ref(), day(expected_since), max_age, day(10));
            assert_eq!(found.is_some(), is_overdue, "{last:?} {expected_since}");
        }
    }
}
