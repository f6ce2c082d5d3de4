//! Counts of the name server's responses and zone transfers.

use std::sync::atomic::{AtomicU64, Ordering};

use crate::dns::authority::TransportProtocol;
use crate::telemetry::metrics::Samples;

/// The response codes that fit into the header. Extended codes are counted by their low four bits.
const RCODES: [&str; 11] = [
    "NOERROR", "FORMERR", "SERVFAIL", "NXDOMAIN", "NOTIMP", "REFUSED", "YXDOMAIN", "YXRRSET", "NXRRSET",
    "NOTAUTH", "NOTZONE",
];

#[derive(Debug, Default)]
pub(crate) struct Counters {
    udp: [AtomicU64; RCODES.len()],
    tcp: [AtomicU64; RCODES.len()],
    rate_limited: AtomicU64,
    overloaded: AtomicU64,
    axfr: Transfers,
    ixfr: Transfers,
}

#[derive(Debug, Default)]
pub(super) struct Transfers {
    complete: AtomicU64,
    failed: AtomicU64,
    disconnected: AtomicU64,
    refused: AtomicU64,
    octets: AtomicU64,
}

impl Counters {
    /// Counts a response by the code in its header.
    pub(super) fn response(&self, carrier: TransportProtocol, message: &[u8]) {
        let by_rcode = if carrier == TransportProtocol::Udp { &self.udp } else { &self.tcp };
        if let Some(count) = message.get(3).and_then(|flags| by_rcode.get(usize::from(flags & 0x0f))) {
            count.fetch_add(1, Ordering::Relaxed);
        }
    }

    pub(super) fn rate_limited(&self) {
        self.rate_limited.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn overloaded(&self) {
        self.overloaded.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) const fn transfers(&self, incremental: bool) -> &Transfers {
        if incremental { &self.ixfr } else { &self.axfr }
    }

    pub(crate) fn collect(&self, samples: &mut Samples) {
        let read = |count: &AtomicU64| count.load(Ordering::Relaxed);
        let queries = samples.counter("ordain_dns_queries", "DNS requests answered, except by a transfer.");
        for (transport, by_rcode) in [("udp", &self.udp), ("tcp", &self.tcp)] {
            for (rcode, count) in RCODES.iter().zip(by_rcode) {
                queries.with(&[("transport", transport), ("rcode", rcode)], read(count));
            }
        }
        let dropped =
            samples.counter("ordain_dns_dropped", "DNS requests that a limit left without their answer.");
        for (reason, count) in [("rate_limit", &self.rate_limited), ("overload", &self.overloaded)] {
            dropped.with(&[("reason", reason)], read(count));
        }
        for (kind, Transfers { complete, failed, disconnected, refused, octets }) in
            [("axfr", &self.axfr), ("ixfr", &self.ixfr)]
        {
            let transfers = samples.counter("ordain_dns_transfers", "Outbound zone transfers.");
            for (outcome, count) in [
                ("complete", complete),
                ("failed", failed),
                ("disconnected", disconnected),
                ("refused", refused),
            ] {
                transfers.with(&[("kind", kind), ("outcome", outcome)], read(count));
            }
            let bytes = samples.counter("ordain_dns_transfer_bytes", "Size of the complete zone transfers.");
            bytes.with(&[("kind", kind)], read(octets));
        }
    }
}

impl Transfers {
    pub(super) fn complete(&self, octets: usize) {
        self.complete.fetch_add(1, Ordering::Relaxed);
        self.octets.fetch_add(octets as u64, Ordering::Relaxed);
    }

    pub(super) fn failed(&self) {
        self.failed.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn refused(&self) {
        self.refused.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn disconnected(&self) {
        self.disconnected.fetch_add(1, Ordering::Relaxed);
    }
}
