//! `[producer]`: settings of the periodic tasks.
//!
//! Invariants: intervals and batch sizes are never zero.

use std::time::Duration;

use super::parse::reader::Section;
use super::parse::setting::choices;

choices! {
    /// A periodic task of the producer.
    TaskName {
        /// Wakes workers for zones whose published or propagated generation is behind.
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
    } later {}
}

/// `[producer]`
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProducerConfig {
    /// Periodic tasks to run; all by default.
    pub enabled_tasks: Vec<TaskName>,
    /// Retries zones whose changes are not yet published or propagated, for example after a lost message.
    pub recovery: RecoveryConfig,
    /// Permanently removes deleted zones from the database.
    pub zone_purge: TaskConfig,
    /// Marks services without a recent heartbeat as DOWN.
    pub service_status: TaskConfig,
    /// Removes the status rows of services that no longer send heartbeats.
    pub service_cleanup: TaskConfig,
    /// Removes old zone journal entries.
    pub journal_trim: TaskConfig,
    /// Removes the request outcomes that are stored to make retries idempotent.
    pub inbox_trim: TaskConfig,
    /// Emits an existence notification for every zone once per interval, if notifications are enabled.
    pub periodic_exists: ExistsConfig,
    /// Resumes zone imports and exports that a failed central instance left unfinished.
    pub zone_tasks: ZoneTasksConfig,
    /// Resumes interrupted updates of zone NS records after a pool change.
    pub pool_work: PoolWorkConfig,
    /// Starts the refresh of SECONDARY zones when their SOA timers are due.
    pub secondary_refresh: RefreshConfig,
}

/// `[producer.pool_work]`
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PoolWorkConfig {
    /// Interval between runs.
    pub interval: Duration,
}

/// `[producer.secondary_refresh]`
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RefreshConfig {
    /// Interval between checks for zones that are due.
    pub interval: Duration,
    /// Maximum zones scheduled for refresh per run.
    pub batch_size: u32,
}

/// `[producer.zone_tasks]`
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ZoneTasksConfig {
    /// Interval between runs.
    pub interval: Duration,
    /// Maximum imports and exports resumed per batch.
    pub batch_size: u32,
}

/// `[producer.periodic_exists]`
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ExistsConfig {
    /// The period covered by each notification.
    pub interval: Duration,
    /// Maximum zones processed per transaction.
    pub batch_size: u32,
}

/// `[producer.recovery]`
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecoveryConfig {
    /// Interval between runs.
    pub interval: Duration,
    /// Maximum zones retried per run.
    pub batch_size: u32,
    /// Time without progress after which a zone is retried.
    pub retry_first: Duration,
    /// Maximum backoff between retries of a failing zone.
    pub retry_max: Duration,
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

const DAY: Duration = Duration::from_secs(86_400);
const HOUR: Duration = Duration::from_secs(3600);
const UNUSED: &str = "Accepted but not used by this task.";

impl ProducerConfig {
    pub(super) fn read(s: &mut Section<'_>) -> Self {
        Self {
            enabled_tasks: s.get(
                "enabled_tasks",
                TaskName::ALL.to_vec(),
                "Periodic tasks to run; all by default.",
            ),
            recovery: s.section(
                "recovery",
                "Retries zones whose changes are not yet published or propagated, for example after a lost \
                 message.",
                RecoveryConfig::read,
            ),
            zone_purge: s.section(
                "zone_purge",
                "Permanently removes deleted zones from the database.",
                |s| {
                    TaskConfig::read(
                        s,
                        HOUR,
                        (100, "Maximum zones purged per batch."),
                        (DAY * 7, "Time after its deletion at which a zone is purged."),
                    )
                },
            ),
            service_status: s.section(
                "service_status",
                "Marks services without a recent heartbeat as DOWN.",
                |s| {
                    TaskConfig::read(
                        s,
                        Duration::from_secs(5),
                        (100, UNUSED),
                        (
                            Duration::from_secs(30),
                            "Time without a heartbeat after which a service is marked DOWN. A value below three \
                             heartbeat intervals is raised to that, and this task then runs at most twice per \
                             heartbeat.",
                        ),
                    )
                },
            ),
            journal_trim: s.section("journal_trim", "Removes old zone journal entries.", |s| {
                TaskConfig::read(
                    s,
                    HOUR,
                    (1000, "Maximum journal entries removed per batch."),
                    (DAY * 7, "Age at which a journal entry is removed."),
                )
            }),
            inbox_trim: s.section(
                "inbox_trim",
                "Removes the request outcomes that are stored to make retries idempotent.",
                |s| {
                    TaskConfig::read(
                        s,
                        HOUR / 60,
                        (2000, "Maximum outcomes removed per batch."),
                        (HOUR / 6, "Age at which a request outcome is removed."),
                    )
                },
            ),
            periodic_exists: s.section(
                "periodic_exists",
                "Emits an existence notification for every zone once per interval, if notifications are \
                 enabled.",
                |s| ExistsConfig {
                    interval: interval(s, HOUR),
                    batch_size: s.within(
                        "batch_size",
                        100u32,
                        1..=10_000,
                        "Maximum zones processed per transaction.",
                    ),
                },
            ),
            zone_tasks: s.section(
                "zone_tasks",
                "Resumes zone imports and exports that a failed central instance left unfinished.",
                |s| ZoneTasksConfig {
                    interval: interval(s, Duration::from_secs(10)),
                    batch_size: s.within(
                        "batch_size",
                        10u32,
                        1..=1000,
                        "Maximum imports and exports resumed per batch.",
                    ),
                },
            ),
            pool_work: s.section(
                "pool_work",
                "Resumes interrupted updates of zone NS records after a pool change.",
                |s| PoolWorkConfig { interval: interval(s, Duration::from_secs(5)) },
            ),
            secondary_refresh: s.section(
                "secondary_refresh",
                "Starts the refresh of SECONDARY zones when their SOA timers are due.",
                |s| RefreshConfig {
                    interval: interval(s, Duration::from_secs(1)),
                    batch_size: s.within(
                        "batch_size",
                        500u32,
                        1..=10_000,
                        "Maximum zones scheduled for refresh per run.",
                    ),
                },
            ),
            service_cleanup: s.section(
                "service_cleanup",
                "Removes the status rows of services that no longer send heartbeats.",
                |s| {
                    TaskConfig::read(
                        s,
                        DAY * 2,
                        (100, UNUSED),
                        (DAY * 7, "Time without a heartbeat after which a status row is removed."),
                    )
                },
            ),
        }
    }
}

fn interval(s: &mut Section<'_>, default: Duration) -> Duration {
    let interval = s.get("interval", default, "Interval between runs of this task. Must not be zero.");
    s.check("interval", !interval.is_zero(), || String::from("must not be zero"));
    interval
}

impl RecoveryConfig {
    fn read(s: &mut Section<'_>) -> Self {
        let recovery = Self {
            interval: interval(s, Duration::from_secs(1)),
            batch_size: s.within("batch_size", 1000u32, 1..=100_000, "Maximum zones retried per run."),
            retry_first: s.get(
                "retry_first",
                Duration::from_secs(5),
                "Time without progress after which a zone is retried. Doubles with each failed attempt, up \
                 to retry_max.",
            ),
            retry_max: s.get(
                "retry_max",
                Duration::from_secs(120),
                "Maximum backoff between retries of a failing zone.",
            ),
        };
        s.check("retry_first", recovery.retry_first <= recovery.retry_max, || {
            String::from("must not exceed retry_max")
        });
        recovery
    }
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
            interval: interval(s, every),
            batch_size: s.within("batch_size", batch.0, 1..=100_000, batch.1),
            time_threshold: s.get("time_threshold", threshold.0, threshold.1),
        }
    }
}
