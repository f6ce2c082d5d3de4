//! `[mdns]`: settings of the built-in name server and hidden primary.
//!
//! Invariants: there is at least one listen address; message size limits are at least 512 bytes.

use std::net::SocketAddr;
use std::time::Duration;

use super::parse::network::Network;
use super::parse::reader::Section;

/// `[mdns]`
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MdnsConfig {
    /// UDP and TCP addresses the name server listens on, as IP:PORT.
    pub listen: Vec<SocketAddr>,
    /// Answer all authoritative queries.
    pub answer_queries: bool,
    /// CIDR blocks allowed to transfer zones.
    pub allow_transfer: Vec<Network>,
    /// Refuse queries and zone transfers that are not TSIG-signed.
    pub query_enforce_tsig: bool,
    /// Maximum recordset changes in an IXFR response.
    pub ixfr_max_changes: u32,
    /// Memory budget in bytes for all IXFR responses in progress.
    pub ixfr_memory: u32,
    /// Maximum size of one zone transfer message in bytes.
    pub max_message_size: u16,
    /// Maximum UDP response size in bytes, even if the client advertises more.
    pub max_udp_size: u16,
    /// Maximum concurrent TCP connections.
    pub tcp_max_connections: usize,
    /// Timeout for receiving a query over TCP, which is also the idle connection timeout.
    pub tcp_recv_timeout: Duration,
    /// Timeout for sending one message to a client over TCP.
    pub tcp_send_timeout: Duration,
    /// Maximum UDP queries processed concurrently.
    pub udp_max_in_flight: usize,
    /// Maximum concurrent outbound zone transfers.
    pub max_transfers: usize,
    /// Interval between polls for zone changes, which catch changes whose wake-up message was lost.
    pub follow_interval: Duration,
    /// Window in which NOTIFY messages for a SECONDARY zone are coalesced into one refresh.
    pub notify_window: Duration,
}

impl MdnsConfig {
    pub(super) fn read(s: &mut Section<'_>) -> Self {
        let listen = s.get(
            "listen",
            vec![SocketAddr::from(([0, 0, 0, 0], 5354))],
            "UDP and TCP addresses the name server listens on, as IP:PORT.",
        );
        let follow_interval = s.get(
            "follow_interval",
            Duration::from_secs(1),
            "Interval between polls for zone changes, which catch changes whose wake-up message was lost. \
             Must not be zero.",
        );
        s.check("follow_interval", !follow_interval.is_zero(), || String::from("must not be zero"));
        s.check("listen", !listen.is_empty(), || String::from("needs at least one address"));
        Self {
            listen,
            answer_queries: s.get(
                "answer_queries",
                true,
                "Answer all authoritative queries. If false, only SOA queries, zone transfers and NOTIFY \
                 are handled.",
            ),
            allow_transfer: s.get(
                "allow_transfer",
                Network::loopback(),
                "CIDR blocks allowed to transfer zones. Must include the name servers of the pools.",
            ),
            query_enforce_tsig: s.get(
                "query_enforce_tsig",
                false,
                "Refuse queries and zone transfers that are not TSIG-signed. Does not apply to NOTIFY.",
            ),
            ixfr_max_changes: s.within(
                "ixfr_max_changes",
                5000u32,
                1..=1_000_000,
                "Maximum recordset changes in an IXFR response. Beyond it the full zone is sent.",
            ),
            ixfr_memory: s.within(
                "ixfr_memory",
                32u32 << 20,
                65_536..=1 << 30,
                "Memory budget in bytes for all IXFR responses in progress. While it is exhausted, full \
                 zones are sent.",
            ),
            max_message_size: s.within(
                "max_message_size",
                16_384u16,
                512..=u16::MAX,
                "Maximum size of one zone transfer message in bytes. Name compression covers only the \
                 first 16 KiB.",
            ),
            max_udp_size: s.within(
                "max_udp_size",
                1232u16,
                512..=u16::MAX,
                "Maximum UDP response size in bytes, even if the client advertises more.",
            ),
            tcp_max_connections: s.within(
                "tcp_max_connections",
                1000usize,
                1..=usize::MAX,
                "Maximum concurrent TCP connections.",
            ),
            tcp_recv_timeout: s.get(
                "tcp_recv_timeout",
                Duration::from_secs(10),
                "Timeout for receiving a query over TCP, which is also the idle connection timeout.",
            ),
            tcp_send_timeout: s.get(
                "tcp_send_timeout",
                Duration::from_secs(10),
                "Timeout for sending one message to a client over TCP.",
            ),
            udp_max_in_flight: s.within(
                "udp_max_in_flight",
                1000usize,
                1..=usize::MAX,
                "Maximum UDP queries processed concurrently. Further queries are dropped.",
            ),
            max_transfers: s.within(
                "max_transfers",
                100usize,
                1..=usize::MAX,
                "Maximum concurrent outbound zone transfers. Further requests are refused.",
            ),
            follow_interval,
            notify_window: s.get(
                "notify_window",
                Duration::from_millis(500),
                "Window in which NOTIFY messages for a SECONDARY zone are coalesced into one refresh.",
            ),
        }
    }
}
