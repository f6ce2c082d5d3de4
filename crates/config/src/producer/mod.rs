//! `[producer]`: settings of the periodic tasks.
//!
//! Invariants: intervals and batch sizes are never zero.

pub(super) mod audit;
pub(super) mod coordinator;

use std::time::Duration;

use self::audit::AuditConfig;
use crate::parse::reader::Section;
use crate::parse::section::section;
use crate::parse::setting::choices;

const DAY: Duration = Duration::from_secs(86_400);
const HOUR: Duration = Duration::from_secs(3600);
const UNUSED: &str = "Accepted but not used by this task.";

choices! {
    /// A periodic task of the producer.
    TaskName {
        /// Wakes workers for zones whose published or propagated generation is behind. It also turns on the
        /// renewal of DNSSEC signatures, ALIAS lookups and the serial check.
        Recovery = "recovery",
        /// Permanently removes deleted zones.
        ZonePurge = "zone_purge",
        /// Marks services without a heartbeat as DOWN.
        ServiceStatus = "service_status",
        /// Removes the status rows of services that no longer send heartbeats.
        ServiceCleanup = "service_cleanup",
        /// Removes old zone journal entries.
        JournalTrim = "journal_trim",
        /// Removes old request outcomes stored for idempotent retries.
        InboxTrim = "inbox_trim",
        /// Emits periodic zone existence notifications.
        PeriodicExists = "periodic_exists",
        /// Resumes abandoned zone imports and exports.
        ZoneTasks = "zone_tasks",
        /// Resumes interrupted updates of zone NS records after a pool change.
        PoolWork = "pool_work",
        /// Starts the refresh of secondary zones that are due.
        SecondaryRefresh = "secondary_refresh",
    }
}

section! {
    /// `[producer]`
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct ProducerConfig {
        /// Periodic tasks to run; all by default. Keep recovery, which also runs the renewal of DNSSEC signatures,
        /// ALIAS lookups and the serial check.
        pub enabled_tasks: Vec<TaskName> = get(TaskName::ALL.to_vec());
        /// Retries zones whose changes are not yet published or propagated, for example after a lost message.
        pub recovery: RecoveryConfig = subsection(RecoveryConfig::read);
        /// Permanently removes deleted zones from the database.
        pub zone_purge: TaskConfig = subsection(|s| TaskConfig::read(
            s,
            HOUR,
            (100, "Maximum zones purged per batch."),
            (DAY * 7, "Time after its deletion at which a zone is purged."),
        ));
        /// Marks services without a recent heartbeat as DOWN.
        pub service_status: TaskConfig = subsection(|s| TaskConfig::read(
            s,
            Duration::from_secs(5),
            (100, UNUSED),
            (Duration::from_secs(30), "Time without a heartbeat after which a service is marked DOWN. \
                A value below three heartbeat intervals is raised to that, and this task then runs at most \
                twice per heartbeat."),
        ));
        /// Removes old zone journal entries.
        pub journal_trim: TaskConfig = subsection(|s| TaskConfig::read(
            s,
            HOUR,
            (1000, "Maximum journal entries removed per batch."),
            (DAY * 7, "Age at which a journal entry is removed."),
        ));
        /// Removes the request outcomes that are stored to make retries idempotent.
        pub inbox_trim: TaskConfig = subsection(|s| TaskConfig::read(
            s,
            HOUR / 60,
            (2000, "Maximum outcomes removed per batch."),
            (HOUR / 6, "Age at which a request outcome is removed."),
        ));
        /// Emits an existence notification for every zone once per interval, if notifications are enabled.
        pub periodic_exists: ExistsConfig = subsection(ExistsConfig::read);
        /// Resumes zone imports and exports that a failed central instance left unfinished.
        pub zone_tasks: ZoneTasksConfig = subsection(ZoneTasksConfig::read);
        /// Resumes interrupted updates of zone NS records after a pool change.
        pub pool_work: PoolWorkConfig = subsection(PoolWorkConfig::read);
        /// Starts the refresh of SECONDARY zones when their SOA timers are due.
        pub secondary_refresh: RefreshConfig = subsection(RefreshConfig::read);
        /// Removes the status rows of services that no longer send heartbeats, except a cluster's missing instances.
        pub service_cleanup: TaskConfig = subsection(|s| TaskConfig::read(
            s,
            DAY * 2,
            (100, UNUSED),
            (DAY * 7, "Time without a heartbeat after which a status row is removed."),
        ));
        /// Compares the serial of every zone with its name servers, and repairs differences. It runs wherever the
        /// task recovery does.
        pub audit: AuditConfig = subsection(AuditConfig::read);
    }
}

section! {
    /// `[producer.pool_work]`
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub struct PoolWorkConfig {
        /// Interval between runs of this task. Must not be zero.
        pub interval: Duration = nonzero(Duration::from_secs(5));
    }
}

section! {
    /// `[producer.secondary_refresh]`
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub struct RefreshConfig {
        /// Interval between runs of this task. Must not be zero.
        pub interval: Duration = nonzero(Duration::from_secs(1));
        /// Maximum zones scheduled for refresh per run.
        pub batch_size: u32 = within(500, 1..=10_000);
    }
}

section! {
    /// `[producer.zone_tasks]`
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub struct ZoneTasksConfig {
        /// Interval between runs of this task. Must not be zero.
        pub interval: Duration = nonzero(Duration::from_secs(10));
        /// Maximum imports and exports resumed per batch.
        pub batch_size: u32 = within(10, 1..=1000);
    }
}

section! {
    /// `[producer.periodic_exists]`
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub struct ExistsConfig {
        /// Interval between runs of this task. Must not be zero.
        pub interval: Duration = nonzero(HOUR);
        /// Maximum zones processed per transaction.
        pub batch_size: u32 = within(100, 1..=10_000);
    }
}

section! {
    /// `[producer.recovery]`
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub struct RecoveryConfig {
        /// Interval between runs of this task. Must not be zero.
        pub interval: Duration = nonzero(Duration::from_secs(1));
        /// Maximum zones retried per run.
        pub batch_size: u32 = within(1000, 1..=100_000);
        /// Time without progress after which a zone is retried. Doubles with each failed attempt, up to
        /// retry_max.
        pub retry_first: Duration = get(Duration::from_secs(5));
        /// Maximum backoff between retries of a failing zone.
        pub retry_max: Duration = get(Duration::from_secs(120));
        check("retry_first", retry_first <= retry_max, "must not exceed retry_max");
    }
}

/// The settings shared by cleanup tasks such as `[producer.zone_purge]`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TaskConfig {
    /// Interval between runs.
    pub interval: Duration,
    /// Maximum rows per batch.
    pub batch_size: u32,
    /// Minimum age of the rows that the task processes.
    pub time_threshold: Duration,
}

impl TaskConfig {
    /// `batch` and `threshold` are each a default value and the key's description.
    fn read(
        s: &mut Section<'_>,
        every: Duration,
        batch: (u32, &'static str),
        threshold: (Duration, &'static str),
    ) -> Self {
        Self {
            interval: s.nonzero("interval", every, "Interval between runs of this task. Must not be zero."),
            batch_size: s.within("batch_size", batch.0, 1..=100_000, batch.1),
            time_threshold: s.get("time_threshold", threshold.0, threshold.1),
        }
    }
}
