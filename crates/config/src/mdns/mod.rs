//! `[mdns]`: settings of the built-in name server and hidden primary.
//!
//! Invariants: there is at least one listen address; message size limits are at least 512 bytes.

pub(super) mod tls;
pub(super) mod values;

use std::net::SocketAddr;
use std::time::Duration;

use self::tls::MdnsTlsConfig;
use self::values::{Bytes, CookieSecret};
use crate::parse::network::Network;
use crate::parse::section::section;

section! {
    /// `[mdns]`
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct MdnsConfig {
        /// UDP and TCP addresses the name server listens on, as IP:PORT.
        pub listen: Vec<SocketAddr> = get(vec![SocketAddr::from(([0, 0, 0, 0], 5354))]);
        /// Interval between polls for zone changes, which catch changes whose wake-up message was lost. Must
        /// not be zero.
        pub follow_interval: Duration = nonzero(Duration::from_secs(1));
        check("listen", !listen.is_empty(), "needs at least one address");
        /// Answer all authoritative queries. If false, only SOA queries, zone transfers and NOTIFY are
        /// handled.
        pub answer_queries: bool = get(true);
        /// CIDR blocks allowed to transfer zones without a TSIG key.
        pub allow_transfer: Vec<Network> = get(Network::loopback());
        /// Also allow transfers to the hosts in the nameservers, targets and also_notifies of the visible pools.
        pub allow_pool_servers: bool = get(false);
        /// Refuse queries and zone transfers that are not TSIG-signed. Does not apply to NOTIFY.
        pub query_enforce_tsig: bool = get(false);
        /// Maximum recordset changes in an IXFR response. Beyond it the full zone is sent.
        pub ixfr_max_changes: u32 = within(5000, 1..=1_000_000);
        /// Memory budget in bytes for all IXFR responses in progress. While it is exhausted, full zones are
        /// sent.
        pub ixfr_memory: u32 = within(32 << 20, 65_536..=1 << 30);
        /// Maximum size of one zone transfer message in bytes. Name compression covers only the first 16 KiB.
        pub max_message_size: u16 = within(16_384, 512..=u16::MAX);
        /// Maximum UDP response size in bytes, even if the client advertises more.
        pub max_udp_size: u16 = within(1232, 512..=u16::MAX);
        /// Maximum concurrent TCP connections. Listed workers and secondaries have as many of their own.
        pub tcp_max_connections: usize = within(1000, 1..=usize::MAX);
        /// Timeout for receiving a query over TCP, which is also the idle connection timeout.
        pub tcp_recv_timeout: Duration = get(Duration::from_secs(10));
        /// Timeout for sending one message to a client over TCP.
        pub tcp_send_timeout: Duration = get(Duration::from_secs(10));
        /// UDP requests that may wait for the database. Signed requests and listed workers and secondaries have
        /// as many of their own, and each group has a reserve of this size for its other clients and zones.
        /// Further requests are dropped. A request counts once for every 4096 bytes.
        pub udp_max_in_flight: usize = within(1000, 1..=usize::MAX);
        /// Maximum concurrent outbound zone transfers, of which one client may run three quarters. Further
        /// requests wait for up to 10s.
        pub max_transfers: usize = within(100, 1..=usize::MAX);
        /// Window in which NOTIFY messages for a SECONDARY zone are coalesced into one refresh.
        pub notify_window: Duration = get(Duration::from_millis(500));
        /// Memory budget for zones, in bytes or with a unit such as MB or GiB. Zones that do not fit are read
        /// from the database when they are queried.
        pub max_memory: usize = custom(|s, key, about| s.get(key, Bytes(1 << 30), about).0);
        check("max_memory", max_memory >= 1 << 16, "must be at least 64KiB");
        /// On PostgreSQL, keep a copy of all zones in the state folder, and answer from it while the
        /// database is down.
        pub local_copy: bool = get(true);
        /// Names or ids of the pools whose zones requests without TSIG see, or "*" for all. If unset, the
        /// pool of [central] default_pool_id and the native pools whose nameservers name this mdns at every address of listen.
        pub pools: Option<Vec<String>> = optional([String::from("default")]);
        /// How long the response to a dynamic update waits until this server serves the change. After that, an
        /// update that is stored gets NOERROR all the same. Keep it below the clients' timeout, which is often 2s.
        pub update_wait: Duration = get(Duration::from_millis(1500));
        /// Answer DNS cookies (RFC 7873).
        pub cookies: bool = get(true);
        /// Secrets for server cookies, each 32 hexadecimal digits (openssl rand -hex 16). The first makes
        /// cookies, all verify them. Servers behind one address need the same secrets. If empty, each process
        /// uses a random one.
        pub cookie_secrets: Vec<CookieSecret> = get(Vec::new());
        /// This server's identifier, for clients that send the EDNS option NSID (RFC 5001), such as dig +nsid.
        /// It tells apart the servers behind one address. If unset, none is sent.
        pub nsid: Option<String> = optional(String::from("ns1-fra"));
        check("nsid", nsid.as_ref().is_none_or(|nsid| (1..=128).contains(&nsid.len())), "must have 1 to 128 bytes");
        /// Response rate limiting over UDP.
        pub rate_limit: RateLimitConfig = subsection(RateLimitConfig::read);
        /// DNS over TLS, HTTPS and QUIC.
        pub tls: MdnsTlsConfig = subsection(|s| MdnsTlsConfig::read(s).checked(s));
    }
}

section! {
    /// `[mdns.rate_limit]`
    #[derive(Debug, Clone, PartialEq, Eq)]
    #[non_exhaustive]
    pub struct RateLimitConfig {
        /// Equivalent responses per second to one IPv4 /24 or IPv6 /56; 0 disables limiting. TCP, correctly
        /// signed queries and valid cookies are never limited.
        pub responses_per_second: u32 = get(0);
        /// One in this many limited responses is sent empty and truncated, so that real clients retry; the
        /// others are dropped. 0 drops all.
        pub slip: u32 = get(2);
        /// CIDR blocks that are never limited. List the workers and the pools' name servers. They also get a
        /// share of the database of their own, even if limiting is disabled.
        pub exempt: Vec<Network> = get(Vec::new());
    }
}
