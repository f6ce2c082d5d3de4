//! An ephemeral server as the child of a test runner that is careless with it.

use std::io::{BufRead as _, BufReader};
use std::net::SocketAddr;
use std::process::{Child, Command, Stdio};

use serde_json::Value;

use super::address;
use crate::support::client::Client as _;
use crate::support::signals::signal;
use crate::support::wait::{until, until_some};

const PROGRAM: &str = env!("CARGO_BIN_EXE_ordain");

struct Running(Child);

impl Running {
    /// Nothing reads the pipe of standard error.
    fn start(command: &mut Command) -> (Self, SocketAddr) {
        let mut child =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        let mut line = String::new();
        BufReader::new(child.stdout.as_mut().unwrap()).read_line(&mut line).unwrap();
        let ready: Value = serde_json::from_str(&line).unwrap();
        (Self(child), address(&ready["api_url"]))
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        drop(self.0.kill());
        drop(self.0.wait());
    }
}

#[test]
fn full_pipe_stops_neither_the_api_nor_the_exit() {
    let (mut server, api) = Running::start(Command::new(PROGRAM).args(["dev", "--ephemeral"]));
    // The access log has each path, so these lines are larger than the pipe and the log's own buffer together.
    let path = format!("/v2/{}", "x".repeat(8000));
    for _ in 0..400 {
        api.get(&path).is(404);
    }
    signal("-TERM", server.0.id());
    assert!(until_some("the exit", || server.0.try_wait().unwrap()).success());
}

#[test]
fn server_ends_with_its_parent_and_leaves_no_files() {
    let folder = tempfile::tempdir().unwrap();
    let script = r#""$0" dev --ephemeral --exit-with-parent & read -r line"#;
    let (parent, api) =
        Running::start(Command::new("sh").args(["-c", script, PROGRAM]).env("TMPDIR", folder.path()));
    api.get("/v2/zones").is(200);
    let count_files = || std::fs::read_dir(folder.path()).unwrap().count();
    assert_eq!(count_files(), 1);
    drop(parent);
    until("the server to remove its files", || count_files() == 0);
}

#[test]
fn server_ends_when_its_output_is_closed() {
    // As behind `npm exec`, the server's parent stays.
    let (mut server, api) =
        Running::start(Command::new(PROGRAM).args(["dev", "--ephemeral", "--exit-with-parent"]));
    api.get("/v2/zones").is(200);
    drop(server.0.stdout.take());
    let log = std::io::read_to_string(server.0.stderr.take().unwrap()).unwrap();
    assert!(log.contains("standard output was closed"), "{log}");
    assert!(until_some("the exit", || server.0.try_wait().unwrap()).success());
}
