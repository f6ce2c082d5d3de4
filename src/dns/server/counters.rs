//! Counts of the name server's responses and zone transfers.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

use ordain_runtime::telemetry::metrics::Samples;

use super::threads::MAX_THREADS;
use crate::dns::authority::TransportProtocol;

/// The response codes that fit into the header. Extended codes are counted by their low four bits.
const RCODES: [&str; 11] = [
    "NOERROR", "FORMERR", "SERVFAIL", "NXDOMAIN", "NOTIMP", "REFUSED", "YXDOMAIN", "YXRRSET", "NXRRSET",
    "NOTAUTH", "NOTZONE",
];

#[derive(Debug, Default)]
pub(crate) struct Counters {
    udp: ByRcode,
    /// What each receiving thread has answered from memory. It is reported together with `udp`.
    udp_by_thread: Box<[CacheAlignedCounts; MAX_THREADS]>,
    tcp: ByRcode,
    rate_limited: AtomicU64,
    overloaded: AtomicU64,
    axfr: Transfers,
    ixfr: Transfers,
}

#[derive(Debug, Default)]
pub(super) struct ByRcode([AtomicU64; RCODES.len()]);

/// Shares no cache line with its neighbours. CPUs fetch lines of 64 bytes in pairs.
#[derive(Debug, Default)]
#[repr(align(128))]
struct CacheAlignedCounts(ByRcode);

#[derive(Debug, Default)]
pub(super) struct Transfers {
    complete: AtomicU64,
    failed: AtomicU64,
    disconnected: AtomicU64,
    refused: AtomicU64,
    octets: AtomicU64,
}

impl ByRcode {
    /// Counts a response by the code in its header.
    pub(super) fn count(&self, message: &[u8]) {
        if let Some(count) = message.get(3).and_then(|flags| self.0.get(usize::from(flags & 0x0f))) {
            count.fetch_add(1, Ordering::Relaxed);
        }
    }

    fn read(&self, rcode: usize) -> u64 {
        self.0.get(rcode).map_or(0, |count| count.load(Ordering::Relaxed))
    }
}

impl Counters {
    pub(super) fn response(&self, protocol: TransportProtocol, message: &[u8]) {
        let by_rcode = if protocol == TransportProtocol::Udp { &self.udp } else { &self.tcp };
        by_rcode.count(message);
    }

    /// The counters of the receiving threads with this number, of which each address has one.
    pub(super) fn of_thread(&self, number: usize) -> &ByRcode {
        self.udp_by_thread.get(number).map_or(&self.udp, |own| &own.0)
    }

    pub(super) fn udp_responses(&self, rcode: usize) -> u64 {
        self.udp.read(rcode) + self.udp_by_thread.iter().map(|own| own.0.read(rcode)).sum::<u64>()
    }

    /// The responses so far over all transports, by the name of their code.
    pub(crate) fn by_rcode(&self) -> BTreeMap<&'static str, u64> {
        let total = |number: usize| self.udp_responses(number) + self.tcp.read(number);
        RCODES.into_iter().enumerate().map(|(number, rcode)| (rcode, total(number))).collect()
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
        for (number, rcode) in RCODES.iter().enumerate() {
            queries.with(&[("transport", "udp"), ("rcode", rcode)], self.udp_responses(number));
        }
        for (number, rcode) in RCODES.iter().enumerate() {
            queries.with(&[("transport", "tcp"), ("rcode", rcode)], self.tcp.read(number));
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
