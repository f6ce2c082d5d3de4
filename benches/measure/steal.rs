//! Processor time that a virtual machine wanted and its host gave to others («steal» in proc(5)).
//!
//! Invariant: where the system does not tell, none was stolen.

/// What the kernel has counted since it started, in its ticks.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Ticks {
    stolen: u64,
    all: u64,
}

impl Ticks {
    pub(crate) fn now() -> Self {
        let stat = std::fs::read_to_string("/proc/stat").unwrap_or_default();
        // user, nice, system, idle, iowait, irq, softirq, steal; what follows is contained in the first two.
        let ticks: Vec<u64> = stat.split_whitespace().skip(1).take(8).flat_map(str::parse).collect();
        Self { stolen: ticks.get(7).copied().unwrap_or(0), all: ticks.iter().sum() }
    }

    /// The share of all processor time since then that was stolen, in percent.
    pub(crate) fn stolen_since(self) -> u64 {
        let now = Self::now();
        100 * now.stolen.saturating_sub(self.stolen) / now.all.saturating_sub(self.all).max(1)
    }
}
