//! Log levels as priorities of systemd's journal.

use std::fs::File;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::process::Command;

use crate::support::part::program;
use crate::support::server::Server;
use crate::support::wait::until;

/// The value of `JOURNAL_STREAM` by which this file stands for the journal.
fn stream(file: &Path) -> String {
    let metadata = file.metadata().unwrap();
    format!("{}:{}", metadata.dev(), metadata.ino())
}

#[test]
fn log_has_priorities_only_if_stderr_is_the_journal() {
    let folder = tempfile::tempdir().unwrap();
    let mut server = Server::serve_natively(folder.path(), "");
    let log = folder.path().join("ordain.log");
    for (journal, start) in [(folder.path(), "{"), (log.as_path(), "<6>{")] {
        server.kill();
        std::fs::write(&log, "").unwrap();
        server.set("JOURNAL_STREAM", stream(journal));
        server.start_again();
        let info = || server.log().lines().find(|line| line.contains("\"INFO\"")).map(str::to_owned);
        until("a line of the log", || info().is_some());
        assert!(info().unwrap().starts_with(start), "{}", server.log());
    }
}

#[test]
fn failed_start_is_an_error_in_the_journal() {
    let folder = tempfile::tempdir().unwrap();
    let log = folder.path().join("journal");
    let stderr = File::create(&log).unwrap();
    let mut command = Command::new(program());
    command.args(["serve", "--config"]).arg(folder.path().join("missing.toml"));
    assert!(!command.env("JOURNAL_STREAM", stream(&log)).stderr(stderr).status().unwrap().success());
    let text = std::fs::read_to_string(&log).unwrap();
    assert!(text.contains("<3>ordain: "), "{text}");
}
