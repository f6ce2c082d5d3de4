//! Startup time and memory use of an idle server.

use tokio::time::Instant;

use crate::support::server::Server;
use crate::table::{Table, millis};

/// The process is killed first, so the time includes WAL recovery.
pub(crate) fn measure(table: &mut Table) {
    let folder = tempfile::tempdir().unwrap();
    let mut server = Server::dev(folder.path());
    server.kill();
    let begun = Instant::now();
    server.start_again();
    table.row("start without zones, until it answers", millis(begun.elapsed()));
    memory_rows(table, server.pid().unwrap());
}

/// Resident memory includes the pages of the binary, which processes share and the kernel can drop. Private memory
/// does not.
pub(crate) fn memory_rows(table: &mut Table, pid: u32) {
    table.row("… resident memory", memory(pid, "VmRSS"));
    table.row("… private memory", memory(pid, "RssAnon"));
}

/// Formats a memory field of `/proc/PID/status`, such as `VmRSS`.
pub(crate) fn memory(pid: u32, figure: &str) -> String {
    format!("{:.0} MB", memory_kib(pid, figure) as f64 / 1024.0)
}

pub(crate) fn memory_kib(pid: u32, figure: &str) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix(figure)).unwrap();
    line.trim_matches([':', '\t', ' ']).trim_end_matches(" kB").parse().unwrap()
}
