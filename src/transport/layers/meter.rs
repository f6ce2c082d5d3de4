//! Per-instance message counters.
//!
//! Invariants: every message is counted once as offered and once as finished.

use std::sync::atomic::{AtomicU64, Ordering};

use ordain_runtime::telemetry::metrics::Samples;

use crate::transport::fault::{Fault, FaultCode};

#[derive(Debug, Default)]
pub(in crate::transport) struct Meter {
    offered: AtomicU64,
    finished: AtomicU64,
    running: AtomicU64,
    faulted: AtomicU64,
    overloaded: AtomicU64,
    expired: AtomicU64,
    panicked: AtomicU64,
    replaced: AtomicU64,
}

/// A snapshot of an instance's counters.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Reading {
    /// Messages received.
    pub offered: u64,
    /// Messages completed, with a reply or a fault.
    pub finished: u64,
    /// Messages completed with a fault.
    pub faulted: u64,
    /// Faults caused by overload.
    pub overloaded: u64,
    /// Timeout faults, almost always because the deadline passed before the handler started.
    pub expired: u64,
    /// Handlers that panicked.
    pub panicked: u64,
    /// Actor restarts.
    pub replaced: u64,
}

impl Meter {
    pub(in crate::transport) fn offered(&self) {
        self.offered.fetch_add(1, Ordering::Relaxed);
    }

    pub(in crate::transport) fn begun(&self) {
        self.running.fetch_add(1, Ordering::Relaxed);
    }

    pub(in crate::transport) fn finished(&self, was_begun: bool, fault: Option<&Fault>) {
        self.running.fetch_sub(u64::from(was_begun), Ordering::Relaxed);
        self.finished.fetch_add(1, Ordering::Relaxed);
        if let Some(fault) = fault {
            self.faulted.fetch_add(1, Ordering::Relaxed);
            match fault.code {
                FaultCode::Overloaded => self.overloaded.fetch_add(1, Ordering::Relaxed),
                FaultCode::Timeout => self.expired.fetch_add(1, Ordering::Relaxed),
                _ => 0,
            };
        }
    }

    pub(in crate::transport) fn panicked(&self) {
        self.panicked.fetch_add(1, Ordering::Relaxed);
    }

    pub(in crate::transport) fn replaced(&self) {
        self.replaced.fetch_add(1, Ordering::Relaxed);
    }

    pub(in crate::transport) fn collect(&self, service: &str, samples: &mut Samples) {
        let (reading, running, of) =
            (self.read(), self.running.load(Ordering::Relaxed), [("service", service)]);
        let queued = reading.offered.saturating_sub(reading.finished + running);
        samples.gauge("ordain_messages_queued", "Messages that wait for a handler.").with(&of, queued);
        samples.gauge("ordain_messages_running", "Messages in a handler.").with(&of, running);
        for (name, help, count) in [
            ("ordain_messages_overloaded", "Messages refused because of overload.", reading.overloaded),
            ("ordain_messages_expired", "Messages that missed their deadline.", reading.expired),
            (
                "ordain_panics",
                "Handlers that panicked and actors that died.",
                reading.panicked + reading.replaced,
            ),
        ] {
            samples.counter(name, help).with(&of, count);
        }
    }

    pub(in crate::transport) fn read(&self) -> Reading {
        Reading {
            offered: self.offered.load(Ordering::Relaxed),
            finished: self.finished.load(Ordering::Relaxed),
            faulted: self.faulted.load(Ordering::Relaxed),
            overloaded: self.overloaded.load(Ordering::Relaxed),
            expired: self.expired.load(Ordering::Relaxed),
            panicked: self.panicked.load(Ordering::Relaxed),
            replaced: self.replaced.load(Ordering::Relaxed),
        }
    }
}
