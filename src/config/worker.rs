//! `[worker]`: batching, propagation and inbound zone transfer settings.
//!
//! Invariants: an initial backoff does not exceed its maximum; `poll_timeout` does not exceed `propagation_timeout`.

use std::time::Duration;

use super::MastersConfig;
use super::parse::reader::Section;

/// `[worker]`
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WorkerConfig {
    /// Percentage of a pool's targets and name servers that must have a change before the zone becomes ACTIVE.
    pub threshold_percentage: u8,
    /// Window in which changes to a zone are batched into one serial.
    pub batch_window: Duration,
    /// Target for the longest time a changed zone waits to be published under load.
    pub batch_window_max: Duration,
    /// Maximum zones per pool being pushed and polled concurrently.
    pub max_propagations: usize,
    /// How long a change may take to propagate before the zone's status becomes ERROR.
    pub propagation_timeout: Duration,
    /// Delay between a NOTIFY and the first SOA poll.
    pub poll_first_delay: Duration,
    /// Maximum backoff between SOA polls of a name server.
    pub poll_backoff_max: Duration,
    /// Timeout for one SOA query to a name server.
    pub poll_timeout: Duration,
    /// Time after which an unanswered NOTIFY is sent again.
    pub notify_timeout: Duration,
    /// Send NOTIFY messages and SOA queries over TCP only.
    pub all_tcp: bool,
    /// Timeout for one command to a pool target, including connecting.
    pub target_timeout: Duration,
    /// Delay before a failed command to a pool target is retried.
    pub target_retry_first: Duration,
    /// Maximum backoff between retries of a command to a pool target.
    pub target_retry_max: Duration,
    /// Inbound transfers of SECONDARY zones from their masters.
    pub xfr: XfrConfig,
}

/// `[worker.xfr]`
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct XfrConfig {
    /// Timeout for connecting to a master and for each message of a transfer.
    pub timeout: Duration,
    /// Timeout for a complete zone transfer.
    pub total_timeout: Duration,
    /// Timeout for an SOA query to a master.
    pub soa_timeout: Duration,
    /// Maximum size of a transfer in bytes, applied to both its wire and text form.
    pub max_size: usize,
    /// Maximum records in a transferred zone.
    pub max_records: usize,
    /// Maximum zones that one worker refreshes concurrently.
    pub max_running: usize,
    /// Minimum interval between refreshes of a zone, regardless of its SOA timers.
    pub min_interval: Duration,
}

impl WorkerConfig {
    pub(super) fn read(s: &mut Section<'_>) -> (Self, MastersConfig) {
        let masters;
        let millis = Duration::from_millis;
        let seconds = Duration::from_secs;
        let worker = Self {
            threshold_percentage: s.within(
                "threshold_percentage",
                100u8,
                0..=100,
                "Percentage of a pool's targets and name servers that must have a change before the zone \
                 becomes ACTIVE.",
            ),
            batch_window: s.get(
                "batch_window",
                millis(100),
                "Window in which changes to a zone are batched into one serial. The first change to an \
                 idle zone is published immediately.",
            ),
            batch_window_max: s.get(
                "batch_window_max",
                seconds(10),
                "Target for the longest time a changed zone waits to be published under load. Must be at \
                 least batch_window.",
            ),
            max_propagations: s.within(
                "max_propagations",
                1000usize,
                1..=usize::MAX,
                "Maximum zones per pool being pushed and polled concurrently. Zones waiting for an \
                 unreachable name server are not counted.",
            ),
            propagation_timeout: s.get(
                "propagation_timeout",
                seconds(60),
                "How long a change may take to propagate before the zone's status becomes ERROR.",
            ),
            poll_first_delay: s.get(
                "poll_first_delay",
                millis(5),
                "Delay between a NOTIFY and the first SOA poll. Backs off up to poll_backoff_max.",
            ),
            poll_backoff_max: s.get(
                "poll_backoff_max",
                seconds(5),
                "Maximum backoff between SOA polls of a name server.",
            ),
            poll_timeout: s.get(
                "poll_timeout",
                seconds(2),
                "Timeout for one SOA query to a name server. Must not exceed propagation_timeout.",
            ),
            notify_timeout: s.get(
                "notify_timeout",
                seconds(2),
                "Time after which an unanswered NOTIFY is sent again.",
            ),
            all_tcp: s.get("all_tcp", false, "Send NOTIFY messages and SOA queries over TCP only."),
            target_timeout: s.get(
                "target_timeout",
                seconds(10),
                "Timeout for one command to a pool target, including connecting.",
            ),
            target_retry_first: s.get(
                "target_retry_first",
                millis(100),
                "Delay before a failed command to a pool target is retried. Doubles with each attempt, up \
                 to target_retry_max.",
            ),
            target_retry_max: s.get(
                "target_retry_max",
                seconds(15),
                "Maximum backoff between retries of a command to a pool target.",
            ),
            xfr: {
                let xfr;
                (xfr, masters) =
                    s.section("xfr", "Inbound transfers of SECONDARY zones from their masters.", |s| {
                        (XfrConfig::read(s), MastersConfig::read(s))
                    });
                xfr
            },
        };
        s.check("batch_window_max", worker.batch_window <= worker.batch_window_max, || {
            String::from("must be at least batch_window")
        });
        s.check("poll_first_delay", worker.poll_first_delay <= worker.poll_backoff_max, || {
            String::from("must not exceed poll_backoff_max")
        });
        s.check("poll_timeout", worker.poll_timeout <= worker.propagation_timeout, || {
            String::from("must not exceed propagation_timeout")
        });
        s.check("target_retry_first", worker.target_retry_first <= worker.target_retry_max, || {
            String::from("must not exceed target_retry_max")
        });
        (worker, masters)
    }
}

impl XfrConfig {
    fn read(s: &mut Section<'_>) -> Self {
        let seconds = Duration::from_secs;
        let xfr = Self {
            timeout: s.get(
                "timeout",
                seconds(10),
                "Timeout for connecting to a master and for each message of a transfer.",
            ),
            total_timeout: s.get(
                "total_timeout",
                seconds(600),
                "Timeout for a complete zone transfer. Must be at least timeout.",
            ),
            soa_timeout: s.get("soa_timeout", seconds(3), "Timeout for an SOA query to a master."),
            max_size: s.within(
                "max_size",
                128usize << 20,
                65_536..=usize::MAX,
                "Maximum size of a transfer in bytes, applied to both its wire and text form. The zone is \
                 held in memory until it is stored.",
            ),
            max_records: s.within(
                "max_records",
                500_000usize,
                1..=usize::MAX,
                "Maximum records in a transferred zone.",
            ),
            max_running: s.within(
                "max_running",
                16usize,
                1..=100_000,
                "Maximum zones that one worker refreshes concurrently.",
            ),
            min_interval: s.get(
                "min_interval",
                seconds(5),
                "Minimum interval between refreshes of a zone, regardless of its SOA timers. Also the \
                 initial retry delay for a zone that has never been transferred. Must not be zero.",
            ),
        };
        s.check("min_interval", !xfr.min_interval.is_zero(), || String::from("must not be zero"));
        s.check("total_timeout", xfr.timeout <= xfr.total_timeout, || {
            String::from("must be at least timeout")
        });
        xfr
    }
}
