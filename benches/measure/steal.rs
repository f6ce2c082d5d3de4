//! CPU steal time of a virtual machine (see proc(5)). Reported as zero if the system does not provide it.

/// CPU time since boot, in clock ticks.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Ticks {
    stolen: u64,
    all: u64,
}

impl Ticks {
    pub(crate) fn now() -> Self {
        let stat = std::fs::read_to_string("/proc/stat").unwrap_or_default();
        // user, nice, system, idle, iowait, irq, softirq, steal. Later fields are included in the first two.
        let ticks: Vec<u64> = stat.split_whitespace().skip(1).take(8).flat_map(str::parse).collect();
        Self { stolen: ticks.get(7).copied().unwrap_or(0), all: ticks.iter().sum() }
    }

    /// Steal time since this sample, as a percentage of all CPU time.
    pub(crate) fn stolen_since(self) -> u64 {
        let now = Self::now();
        100 * now.stolen.saturating_sub(self.stolen) / now.all.saturating_sub(self.all).max(1)
    }
}
