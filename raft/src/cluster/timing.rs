//! Raft timeouts and snapshot settings.
//!
//! Invariant: the minimum election timeout spans several heartbeats, so one lost heartbeat does not cause an election.
use std::{io, time::Duration};

use openraft::{Config, SnapshotPolicy};

use crate::ClockRate;

/// Timeouts and snapshot settings of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Timing {
    /// Interval between the leader's heartbeats.
    pub heartbeat: Duration,
    /// Minimum and maximum election timeout.
    pub election: (Duration, Duration),
    /// Timeout of one write or read.
    pub limit: Duration,
    /// Number of commands between snapshots.
    pub snapshot_after: usize,
    /// Entries retained after a snapshot, so that slightly lagging followers can catch up from the log.
    pub keep: u64,
    /// Clock rate used for session leases.
    pub pace: ClockRate,
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            heartbeat: Duration::from_millis(150),
            election: (Duration::from_millis(500), Duration::from_secs(1)),
            limit: Duration::from_secs(5),
            snapshot_after: 20_000,
            keep: 1000,
            pace: ClockRate::default(),
        }
    }
}

impl Timing {
    /// The leader lease: how long a voter rejects other candidates after hearing from the leader.
    #[must_use]
    pub const fn lease(&self) -> Duration {
        self.election.1
    }

    pub(crate) fn config(&self) -> io::Result<Config> {
        let millis = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
        let config = Config {
            cluster_name: "coordinator".to_owned(),
            heartbeat_interval: millis(self.heartbeat),
            election_timeout_min: millis(self.election.0),
            election_timeout_max: millis(self.election.1),
            install_snapshot_timeout: millis(self.limit),
            max_payload_entries: 64,
            replication_lag_threshold: self.keep.saturating_add(self.snapshot_after as u64 * 2),
            // The node triggers snapshots by command count; openraft can only count entries.
            snapshot_policy: SnapshotPolicy::Never,
            max_in_snapshot_log_to_keep: self.keep,
            // The frames have no message for it.
            enable_pre_vote: Some(false),
            ..Config::default()
        };
        config.validate().map_err(io::Error::other)
    }
}
