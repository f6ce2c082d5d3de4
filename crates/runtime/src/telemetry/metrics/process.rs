//! The version, and the process's use of memory and CPU under the names that Prometheus's clients share.

use super::Samples;
use crate::clock::Clock;

/// The unit of the times in `/proc`.
const TICKS_PER_SECOND: f64 = 100.0;

pub(super) fn collector() -> impl Fn(&mut Samples) + Send + 'static {
    let started = Clock::system().now().seconds().unsigned_abs();
    move |samples| {
        let version = [("version", env!("CARGO_PKG_VERSION"))];
        samples.gauge("ordain_build_info", "Always 1, labelled with the version.").with(&version, 1);
        samples.gauge("process_start_time_seconds", "Unix time at which the process started.").set(started);
        if let Some(bytes) = read("status").as_deref().and_then(resident_bytes) {
            samples.gauge("process_resident_memory_bytes", "Resident memory.").set(bytes);
        }
        if let Some(seconds) = read("stat").as_deref().and_then(cpu_seconds) {
            samples.counter("process_cpu_seconds", "User and system CPU time.").set_real(seconds);
        }
    }
}

fn read(file: &str) -> Option<String> {
    std::fs::read_to_string(format!("/proc/self/{file}")).ok()
}

fn resident_bytes(status: &str) -> Option<u64> {
    let size = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    size.split_whitespace().next()?.parse::<u64>().ok()?.checked_mul(1024)
}

/// Adds fields 14 and 15. Field 2, the program's name in parentheses, may contain spaces.
fn cpu_seconds(stat: &str) -> Option<f64> {
    let mut ticks = stat.rsplit_once(')')?.1.split_whitespace().skip(11).map(str::parse::<f64>);
    Some((ticks.next()?.ok()? + ticks.next()?.ok()?) / TICKS_PER_SECOND)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proc_files_are_parsed() {
        assert_eq!(resident_bytes("VmHWM:\t 9 kB\nVmRSS:\t    3 kB\n"), Some(3072));
        assert_eq!(cpu_seconds("7 (a) b) S 1 7 7 0 -1 4194304 90 0 0 0 150 25 3 4 20"), Some(1.75));
        assert_eq!((resident_bytes(""), cpu_seconds("7 (a) S")), (None, None));
    }
}
