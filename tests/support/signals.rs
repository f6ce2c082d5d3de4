//! Sends signals to processes that a test has started.
//!
//! Invariant: sending SIGSTOP returns only after every thread has stopped. The kernel delivers the signal to one
//! thread, and the others keep running until that thread is scheduled, which can take 30 ms on a busy machine.

use std::process::Command;
use std::thread;
use std::time::Duration;

use tokio::time::Instant;

use super::wait::LIMIT;

/// Sends a signal, given as an option of `kill`. Returns whether the process exists.
pub(crate) fn signal(signal: &str, pid: u32) -> bool {
    let there = Command::new("kill").args([signal, &pid.to_string()]).status().unwrap().success();
    if there && signal == "-STOP" {
        let deadline = Instant::now() + LIMIT;
        while runs(pid) {
            assert!(Instant::now() < deadline, "process {pid} did not stop");
            thread::sleep(Duration::from_millis(1));
        }
    }
    there
}

/// Whether any thread of the process is neither stopped nor dead.
pub(crate) fn runs(pid: u32) -> bool {
    let Ok(threads) = std::fs::read_dir(format!("/proc/{pid}/task")) else { return false };
    threads.flatten().any(|thread| {
        // The thread may have exited already.
        let state = std::fs::read_to_string(thread.path().join("stat")).unwrap_or_default();
        state.rsplit_once(") ").is_some_and(|(_, state)| !state.starts_with(['T', 'Z', 'X']))
    })
}
