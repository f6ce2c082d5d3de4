//! `[worker]`: batching, propagation and inbound zone transfer settings.
//!
//! Invariants: an initial backoff does not exceed its maximum; `poll_timeout` does not exceed `propagation_timeout`.

use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use crate::parse::network::Network;
use crate::parse::section::section;

/// The port of DNS over TLS (RFC 7858).
const TLS_PORT: u16 = 853;

section! {
    /// `[worker]`
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct WorkerConfig {
        /// How long a change waits for all name servers before threshold_percentage of them are enough. A server
        /// that misses this time is reported until it has the change. With 0s, the threshold applies at once.
        /// Otherwise a zone's deletion needs every target but those of `ordain pool add-server`.
        pub threshold_wait: Duration = get(Duration::ZERO);
        /// Percentage of a pool's targets and name servers that must have a change before the zone becomes
        /// ACTIVE.
        pub threshold_percentage: u8 = within(100, 0..=100);
        /// Window in which changes to a zone are batched into one serial. The first change to an idle zone is
        /// published immediately, unless the worker is under load.
        pub batch_window: Duration = get(Duration::from_millis(100));
        /// Target for the longest time a changed zone waits to be published under load. Must be at least
        /// batch_window.
        pub batch_window_max: Duration = get(Duration::from_secs(10));
        /// Maximum zones per pool being pushed and polled concurrently. Zones waiting for an unreachable name
        /// server are not counted.
        pub max_propagations: usize = within(1000, 1..=usize::MAX);
        /// How long a change may take to propagate before the zone's status becomes ERROR.
        pub propagation_timeout: Duration = get(Duration::from_secs(60));
        /// Delay between a NOTIFY and the first SOA poll. Backs off up to poll_backoff_max.
        pub poll_first_delay: Duration = get(Duration::from_millis(5));
        /// Maximum backoff between SOA polls of a name server.
        pub poll_backoff_max: Duration = get(Duration::from_secs(5));
        /// Timeout for one SOA query to a name server. Must not exceed propagation_timeout.
        pub poll_timeout: Duration = get(Duration::from_secs(2));
        /// Time after which an unanswered NOTIFY is sent again.
        pub notify_timeout: Duration = get(Duration::from_secs(2));
        /// Send NOTIFY messages and SOA queries over TCP only.
        pub all_tcp: bool = get(false);
        /// Timeout for one command to a pool target, including connecting. A target's own timeout option
        /// applies if it is longer.
        pub target_timeout: Duration = get(Duration::from_secs(10));
        /// Delay before a failed command to a pool target is retried. Doubles with each attempt, up to
        /// target_retry_max.
        pub target_retry_first: Duration = get(Duration::from_millis(100));
        /// Maximum backoff between retries of a command to a pool target.
        pub target_retry_max: Duration = get(Duration::from_secs(15));
        /// Inbound transfers of SECONDARY zones from their masters.
        pub xfr: XfrConfig = subsection(XfrConfig::read);
        check("batch_window_max", batch_window <= batch_window_max, "must be at least batch_window");
        check("poll_first_delay", poll_first_delay <= poll_backoff_max, "must not exceed poll_backoff_max");
        check("poll_timeout", poll_timeout <= propagation_timeout, "must not exceed propagation_timeout");
        check("target_retry_first", target_retry_first <= target_retry_max,
            "must not exceed target_retry_max");
        check("threshold_wait", threshold_wait <= propagation_timeout, "must not exceed propagation_timeout");
    }
}

section! {
    /// `[worker.xfr]`
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct XfrConfig {
        /// Timeout for connecting to a master and for each message of a transfer.
        pub timeout: Duration = get(Duration::from_secs(10));
        /// Timeout for a complete zone transfer. Must be at least timeout.
        pub total_timeout: Duration = get(Duration::from_secs(600));
        /// Timeout for an SOA query to a master.
        pub soa_timeout: Duration = get(Duration::from_secs(3));
        /// Maximum size of a transfer in bytes, applied to both its wire and text form. The zone is held in
        /// memory until it is stored.
        pub max_size: usize = within(128 << 20, 65_536..=usize::MAX);
        /// Maximum records in a transferred zone.
        pub max_records: usize = within(500_000, 1..=usize::MAX);
        /// Maximum zones that one worker refreshes concurrently.
        pub max_running: usize = within(16, 1..=100_000);
        /// Minimum interval between refreshes of a zone, regardless of its SOA timers. Also the initial retry
        /// delay for a zone that has never been transferred. Must not be zero.
        pub min_interval: Duration = nonzero(Duration::from_secs(5));
        check("total_timeout", timeout <= total_timeout, "must be at least timeout");
        /// CIDR blocks in which the masters of secondary zones must lie. Central refuses other masters, and
        /// workers do not connect to them, so set it for both. Unset allows all but loopback, link-local and the
        /// deployment's own addresses, which need a block of at most a /8, or a /32 in IPv6.
        pub allow_masters: Option<Vec<Network>> = optional(Vec::from_iter("192.0.2.0/24".parse::<Network>()));
        /// Masters on these ports are reached over TLS only (RFC 9103).
        pub tls_ports: Vec<u16> = get(vec![TLS_PORT]);
        /// PEM authorities for the certificates of those masters, instead of the system's.
        pub tls_ca_file: Option<PathBuf> = optional("/etc/ordain/masters-ca.pem");
    }
}

impl XfrConfig {
    /// True if `allow_masters` is unset, or has a block with this address.
    pub fn lists_master(&self, address: IpAddr) -> bool {
        self.allow_masters.as_ref().is_none_or(|blocks| blocks.iter().any(|block| block.contains(address)))
    }
}
