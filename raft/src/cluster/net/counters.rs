//! Peer network counters and rate-limited logging of rejected peers.
//!
//! Invariant: every rejection is counted, but each kind is logged at most once per [`LOG_INTERVAL`], so an
//! unauthenticated peer cannot flood the log.
use std::{
    fmt,
    sync::{
        Mutex, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use serde::{Deserialize, Serialize};
use tokio::time::Instant;

/// Minimum interval between log lines for one kind of rejection.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// Why a connection or message was rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, thiserror::Error)]
pub enum Refused {
    /// The peer belongs to another cluster.
    #[error("cluster mismatch")]
    Cluster,
    /// The peer does not have the shared secret.
    #[error("wrong secret")]
    Secret,
    /// Either side's certificate failed verification.
    #[error("certificate not accepted")]
    Certificate,
    /// No common handshake version.
    #[error("no common protocol version")]
    Version,
    /// The peer's node id is not the expected one.
    #[error("unexpected node id")]
    Node,
    /// The peer violated the protocol.
    #[error("protocol violation")]
    Malformed,
    /// The handshake timed out.
    #[error("handshake timed out")]
    Slow,
    /// A connection limit was reached.
    #[error("too many connections")]
    Busy,
    /// One side cannot read the format versions that the other writes.
    #[error("no common frame, log entry or snapshot format version")]
    Shapes,
}

impl Refused {
    const ALL: [Self; 9] = [
        Self::Cluster,
        Self::Secret,
        Self::Certificate,
        Self::Version,
        Self::Node,
        Self::Malformed,
        Self::Slow,
        Self::Busy,
        Self::Shapes,
    ];
}

/// A snapshot of the network counters.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counts {
    /// Inbound connections accepted.
    pub accepted: u64,
    /// Outbound connections established.
    pub connected: u64,
    /// Failed connection attempts.
    pub unreachable: u64,
    /// Peers rejected for belonging to another cluster.
    pub refused_cluster: u64,
    /// Peers rejected for a missing or wrong secret.
    pub refused_secret: u64,
    /// Certificate verification failures.
    pub refused_certificate: u64,
    /// Peers rejected for an incompatible handshake or format version.
    pub refused_version: u64,
    /// Peers rejected for an unexpected node id.
    pub refused_node: u64,
    /// Protocol violations, during or after the handshake.
    pub malformed: u64,
    /// Handshake timeouts.
    pub refused_slow: u64,
    /// Connections rejected by a connection limit.
    pub refused_busy: u64,
    /// Requests rejected because a queue was full.
    pub overloaded: u64,
    /// Connections closed by the idle timeout.
    pub silent: u64,
    pub frames_in: u64,
    pub frames_out: u64,
    pub bytes_in: u64,
    pub bytes_out: u64,
}

/// The counters of one node.
#[derive(Default)]
pub(crate) struct Counters {
    pub(crate) accepted: AtomicU64,
    pub(crate) connected: AtomicU64,
    pub(crate) unreachable: AtomicU64,
    refused: [AtomicU64; Refused::ALL.len()],
    pub(crate) overloaded: AtomicU64,
    pub(crate) silent: AtomicU64,
    pub(crate) frames_in: AtomicU64,
    pub(crate) frames_out: AtomicU64,
    pub(crate) bytes_in: AtomicU64,
    pub(crate) bytes_out: AtomicU64,
    logged: Mutex<[Option<Instant>; Refused::ALL.len()]>,
}

pub(crate) fn increment(counter: &AtomicU64) {
    counter.fetch_add(1, Ordering::Relaxed);
}

impl Counters {
    /// Counts a rejection and logs it, subject to the rate limit.
    pub(crate) fn refused(&self, why: Refused, remote: &dyn fmt::Display) {
        let slot = Refused::ALL.iter().position(|known| *known == why).unwrap_or_default();
        let Some(counter) = self.refused.get(slot) else { return };
        let count = counter.fetch_add(1, Ordering::Relaxed) + 1;
        let now = Instant::now();
        let should_log = {
            let mut logged = self.logged.lock().unwrap_or_else(PoisonError::into_inner);
            match logged.get_mut(slot) {
                Some(last) if last.is_none_or(|last| now.duration_since(last) >= LOG_INTERVAL) => {
                    *last = Some(now);
                    true
                }
                _ => false,
            }
        };
        if should_log {
            tracing::warn!(peer = %remote, reason = %why, count, "peer rejected");
        }
    }

    pub(crate) fn read(&self) -> Counts {
        let get = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        let [cluster, secret, certificate, version, node, malformed, slow, busy, shapes] = &self.refused;
        Counts {
            accepted: get(&self.accepted),
            connected: get(&self.connected),
            unreachable: get(&self.unreachable),
            refused_cluster: get(cluster),
            refused_secret: get(secret),
            refused_certificate: get(certificate),
            refused_version: get(version) + get(shapes),
            refused_node: get(node),
            malformed: get(malformed),
            refused_slow: get(slow),
            refused_busy: get(busy),
            overloaded: get(&self.overloaded),
            silent: get(&self.silent),
            frames_in: get(&self.frames_in),
            frames_out: get(&self.frames_out),
            bytes_in: get(&self.bytes_in),
            bytes_out: get(&self.bytes_out),
        }
    }
}

impl fmt::Debug for Counters {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.read().fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn rejections_are_counted_by_kind() {
        let counters = Counters::default();
        for (times, why) in Refused::ALL.into_iter().enumerate() {
            for _ in 0..=times {
                counters.refused(why, &"peer");
            }
        }
        let counts = counters.read();
        assert_eq!(
            [
                counts.refused_cluster,
                counts.refused_secret,
                counts.refused_certificate,
                counts.refused_version,
                counts.refused_node,
                counts.malformed,
                counts.refused_slow,
                counts.refused_busy
            ],
            [1, 2, 3, 4 + 9, 5, 6, 7, 8]
        );
    }
}
