//! Real BIND 9 servers, private to one test: own folder, own free ports on 127.0.0.1, own control key.
//!
//! Invariants: a started server is stopped by its pid when the value is dropped; it serves once `start` returns; every
//! wait is bounded. A test fails if `named` is missing.

use std::fs::File;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStderr, Command, Stdio};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use ordain::internal::dns::client::{PollAnswer, SocketExchange, poll_serial};
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;

use super::ports::free_port;
use super::wait::{LIMIT, pause_since};

/// Name of the control key; its algorithm is hmac-sha256.
pub(crate) const KEY_NAME: &str = "ordain";

const START_TRIES: usize = 5;

/// A BIND 9 server private to one test.
#[derive(Debug)]
pub(crate) struct Bind {
    folder: tempfile::TempDir,
    dns: SocketAddr,
    rndc: SocketAddr,
    named: Option<Child>,
}

impl Bind {
    pub(crate) fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let mut failure = String::new();
        // Another process may take a free port before named binds it.
        for _ in 0..START_TRIES {
            let (dns, rndc) = (free_port(), free_port());
            match run(folder.path(), dns, rndc) {
                Ok(named) => return Self { folder, dns, rndc, named: Some(named) },
                Err(log) => failure = log,
            }
        }
        panic!("named does not start (run scripts/test once to install it):\n{failure}");
    }

    /// Starts `count` servers.
    pub(crate) fn start_many(count: usize) -> Vec<Self> {
        (0..count).map(|_| Self::start()).collect()
    }

    /// The DNS address, for UDP and TCP.
    pub(crate) fn dns(&self) -> SocketAddr {
        self.dns
    }

    /// The TCP address of the control channel.
    pub(crate) fn rndc(&self) -> SocketAddr {
        self.rndc
    }

    /// The control key file, for the `rndc_key_file` option.
    pub(crate) fn key_file(&self) -> PathBuf {
        self.folder.path().join("rndc.key")
    }

    /// The control key's secret in base64.
    pub(crate) fn secret(&self) -> String {
        let text = std::fs::read_to_string(self.key_file()).unwrap();
        text.split('"').nth(3).unwrap().to_owned()
    }

    /// The log since the first start.
    pub(crate) fn log(&self) -> String {
        std::fs::read_to_string(self.log_file()).unwrap()
    }

    /// Polls a zone's SOA until the answer satisfies `wanted`.
    pub(crate) async fn until_answer(&self, zone: &Name, wanted: impl Fn(&PollAnswer) -> bool) {
        let (exchange, at) = (SocketExchange::default(), HostPort::new("127.0.0.1", self.dns.port()));
        let poll = || poll_serial(&exchange, &at, zone, false, Duration::from_secs(1));
        let begun = tokio::time::Instant::now();
        let polls = async {
            while !wanted(&poll().await) {
                tokio::time::sleep(pause_since(begun)).await;
            }
        };
        assert!(tokio::time::timeout(LIMIT, polls).await.is_ok(), "{}", self.log());
    }

    pub(crate) async fn until_serial(&self, zone: &str, serial: u32) {
        let has_serial =
            |answer: &PollAnswer| matches!(answer, PollAnswer::Serial(shown) if shown.number() == serial);
        self.until_answer(&Name::parse(zone).unwrap(), has_serial).await;
    }

    /// Waits until `text` appears `times` times in the log, which is written with a short delay.
    pub(crate) async fn until_logged(&self, text: &str, times: usize) {
        let logged = async {
            while self.log().matches(text).count() < times {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        assert!(tokio::time::timeout(LIMIT, logged).await.is_ok(), "{text}: {}", self.log());
    }

    pub(crate) fn log_file(&self) -> PathBuf {
        log_file(self.folder.path())
    }

    /// The directory with the configuration and zone files.
    pub(crate) fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// The process id, if the server is running.
    pub(crate) fn pid(&self) -> Option<u32> {
        self.named.as_ref().map(Child::id)
    }

    /// Kills the server if it is running. Its ports are free when this returns.
    pub(crate) fn stop(&mut self) {
        if let Some(mut named) = self.named.take() {
            let _ = named.kill();
            let _ = named.wait();
        }
    }

    /// Restarts the server with the same ports and zones.
    pub(crate) fn start_again(&mut self) {
        self.stop();
        match run(self.folder.path(), self.dns, self.rndc) {
            Ok(named) => self.named = Some(named),
            Err(log) => panic!("named does not start again:\n{log}"),
        }
    }

    /// Runs `rndc`. Returns its stdout, or its stderr on failure.
    pub(crate) fn control(&self, arguments: &[&str]) -> Result<String, String> {
        let output = Command::new("rndc")
            .env("PATH", path_with_sbin())
            .arg("-c")
            .arg(self.folder.path().join("rndc.conf"))
            .args(arguments)
            .output()
            .unwrap();
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
    }
}

impl Drop for Bind {
    fn drop(&mut self) {
        self.stop();
    }
}

/// A pool file for these servers, with mdns instances on the `masters` ports as their masters.
pub(crate) fn pool_of(binds: &[Bind], masters: &[u16]) -> String {
    let masters: Vec<String> =
        masters.iter().map(|port| format!("{{host: 127.0.0.1, port: {port}}}")).collect();
    let masters = masters.join(", ");
    let nameservers: String = binds
        .iter()
        .map(|bind| format!("    - {{host: 127.0.0.1, port: {}}}\n", bind.dns().port()))
        .collect();
    let target = |bind: &Bind| {
        format!(
            "    - type: bind9\n      masters: [{masters}]\n      options: {{host: 127.0.0.1, port: {}, rndc_host: 127.0.0.1, rndc_port: {}, rndc_key_file: '{}'}}\n",
            bind.dns().port(),
            bind.rndc().port(),
            bind.key_file().display()
        )
    };
    let targets: String = binds.iter().map(target).collect();
    format!(
        "- name: default\n  id: 794ccc2c-d751-44fe-b57f-8894c9f5c842\n  ns_records: [{{hostname: ns1.example.org., priority: 1}}]\n  nameservers:\n{nameservers}  targets:\n{targets}"
    )
}

fn path_with_sbin() -> String {
    format!("{}:/usr/sbin:/sbin", std::env::var("PATH").unwrap_or_default())
}

fn log_file(folder: &Path) -> PathBuf {
    folder.join("named.log")
}

/// Starts named and waits until it is running. Returns its log on failure.
fn run(folder: &Path, dns: SocketAddr, rndc: SocketAddr) -> Result<Child, String> {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts/lib/named.sh");
    let mut named = Command::new(script)
        .arg(folder)
        .args([dns.port().to_string(), rndc.port().to_string()])
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let (tell, told) = mpsc::channel();
    let lines = named.stderr.take().unwrap();
    let log = File::options().create(true).append(true).open(log_file(folder)).unwrap();
    thread::spawn(move || keep_log(lines, log, &tell));
    if told.recv_timeout(LIMIT) == Ok(true) {
        return Ok(named);
    }
    let _ = named.kill();
    let _ = named.wait();
    Err(std::fs::read_to_string(log_file(folder)).unwrap_or_default())
}

/// Copies the log to a file until named exits, and reports whether named started with both ports bound.
fn keep_log(lines: ChildStderr, mut log: File, tell: &mpsc::Sender<bool>) {
    let mut ports_taken = false;
    for line in BufReader::new(lines).lines().map_while(Result::ok) {
        let _ = writeln!(log, "{line}");
        ports_taken |= line.contains("address in use");
        if line.ends_with(" running") {
            let _ = tell.send(!ports_taken);
        }
    }
}
