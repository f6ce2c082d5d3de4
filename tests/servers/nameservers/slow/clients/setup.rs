//! A deployment with the keys or the token of one recipe, and a folder in which its client runs.
//!
//! Invariants:
//! - Recipes point at the deployment, on loopback, and clients inherit no environment but `PATH`.
//! - Only `assert_publishes` waits: an acknowledged update must be visible immediately.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use serde_json::Value;
use tempfile::TempDir;

use crate::support::dnssec::output;
use crate::support::nameserver::snippet;
use crate::support::part::program;
use crate::support::powerdns::{self, KeyHolder};
use crate::support::server::Server;
use crate::support::update::create_zone;
use crate::support::wait::until;

pub(super) struct Setup {
    pub(super) server: Server,
    /// The API paths of the zones.
    pub(super) zones: Vec<String>,
    pub(super) secret: String,
    pub(super) key_name: String,
    /// The project's owner, if the client uses the PowerDNS API.
    owner: Option<KeyHolder>,
    folder: TempDir,
}

impl Setup {
    /// Creates the zones, and runs the manual's commands that create the client's keys.
    pub(super) fn start(client: &str, zones: &[&str], settings: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let server = Server::serve_natively(folder.path(), settings);
        let zones = zones.iter().map(|zone| create_zone(&server, zone)).collect();
        let mut setup =
            Self { server, zones, secret: String::new(), key_name: String::new(), owner: None, folder };
        let key = setup.run_ordain(&format!("{client}-key"));
        [setup.key_name, setup.secret] =
            ["name", "secret"].map(|field| key[field].as_str().unwrap().to_owned());
        for zone in &setup.zones {
            setup.server.until_status(zone, "ACTIVE");
        }
        setup
    }

    /// Like `start`, for a client of the PowerDNS API. Also returns a client with its token, which is `$SECRET`.
    pub(super) fn with_token(client: &str, zones: &[&str], settings: &str) -> (Self, KeyHolder) {
        let folder = tempfile::tempdir().unwrap();
        let (server, owner) = powerdns::serve(folder.path(), None, settings);
        for zone in zones {
            owner.create(zone);
        }
        owner.until_active();
        let (at, secret, owner) = (owner.at, owner.key.clone(), Some(owner));
        let mut setup = Self { server, zones: Vec::new(), secret, key_name: String::new(), owner, folder };
        let key = setup.run_ordain(&format!("{client}-token"))["token"].as_str().unwrap().to_owned();
        setup.secret.clone_from(&key);
        (setup, KeyHolder { at, key })
    }

    /// Runs a recipe of `ordain` commands, and returns the output of the first.
    fn run_ordain(&self, tag: &str) -> Value {
        let ordain =
            format!("ordain() {{ ORDAIN_TOKEN=$SECRET '{}' \"$@\" --json --url \"$API\"; }}", program());
        let output = self.run(&format!("{ordain}\n{}", self.recipe(tag)));
        serde_json::Deserializer::from_str(&output).into_iter().next().unwrap().unwrap()
    }

    /// The manual's code block with this tag, with the addresses of this deployment.
    pub(super) fn recipe(&self, tag: &str) -> String {
        let text = |page| snippet(page, tag).unwrap_or_else(|| panic!("no recipe {tag}"));
        if self.owner.is_none() {
            let port = self.server.dns().port.to_string();
            return text("../update-clients").replace("192.0.2.53", "127.0.0.1").replace("5354", &port);
        }
        // The deployment has no TLS.
        let port = self.server.api().port();
        text("../reference/powerdns-api")
            .replace("https://dns.example.org", &format!("http://127.0.0.1:{port}"))
            .replace("scheme: https", "scheme: http")
            .replace("host: dns.example.org", "host: 127.0.0.1")
            .replace("port: 443", &format!("port: {port}"))
    }

    /// The shell command that runs the client with these arguments.
    pub(super) fn ordain(&self, arguments: &str) -> String {
        format!("ORDAIN_TOKEN=$SECRET '{}' {arguments} --url \"$API\"", program())
    }

    pub(super) fn path(&self) -> &Path {
        self.folder.path()
    }

    pub(super) fn write(&self, file: &str, text: &str) {
        std::fs::write(self.path().join(file), text).unwrap();
    }

    fn shell(&self, script: &str) -> Command {
        let mut shell = Command::new("sh");
        shell.args(["-ec", script]).current_dir(self.path()).stdin(Stdio::null()).env_clear();
        shell.env("PATH", format!("{}:/usr/sbin", std::env::var("PATH").unwrap())).env("HOME", self.path());
        shell.env("SECRET", &self.secret).env("API", format!("http://{}", self.server.api()));
        shell
    }

    /// Runs a shell script with `$SECRET` and `$API`. Returns its stdout, or all its output if it fails.
    pub(super) fn try_run(&self, script: &str) -> Result<String, String> {
        let done = self.shell(script).output().unwrap();
        let [out, error] = [done.stdout, done.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
        if done.status.success() { Ok(out) } else { Err(out + &error) }
    }

    /// Like `try_run`, for a script that must succeed.
    pub(super) fn run(&self, script: &str) -> String {
        self.try_run(script).unwrap_or_else(|output| panic!("{script}\n{output}\n{}", self.server.log()))
    }

    /// Starts a command in the background, and waits until it logs `ready`.
    pub(super) fn spawn(&self, command: &str, ready: &str) -> Daemon {
        let log = self.path().join("daemon.log");
        let file = File::create(&log).unwrap();
        let mut shell = self.shell(&format!("exec env {command}"));
        let process = shell.stdout(file.try_clone().unwrap()).stderr(file).spawn().unwrap();
        let mut daemon = Daemon { process, log };
        until(ready, || {
            assert!(daemon.process.try_wait().unwrap().is_none(), "{command}: {}", daemon.log());
            daemon.log().contains(ready)
        });
        daemon
    }

    /// Sends one update with nsupdate, which verifies the response's signature and does not repeat the request.
    pub(super) fn update(&self, options: &str, zone: &str, commands: &[String]) -> Result<String, String> {
        let (port, commands) = (self.server.dns().port, commands.join("\n"));
        self.write("update", &format!("server 127.0.0.1 {port}\nzone {zone}\n{commands}\nsend\n"));
        self.try_run(&format!("nsupdate -t 60 -u 60 -r 0 {options} -y {} update", self.key()))
    }

    fn key(&self) -> String {
        format!("hmac-sha256:{}:{}", self.key_name, self.secret)
    }

    /// The answers to one or more queries, as sorted lines of `NAME TTL TYPE DATA`.
    pub(super) fn dig(&self, queries: &str) -> Vec<String> {
        let options = "+noall +answer +noidnin +noidnout +nosplit +time=30";
        let text = output("dig", &format!("@127.0.0.1 -p {} {options} {queries}", self.server.dns().port));
        let line =
            |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ").replacen(" IN ", " ", 1);
        let mut lines: Vec<String> = text.lines().map(line).collect();
        lines.sort();
        lines
    }

    /// Asserts that an AXFR with the key has these records and only Ordain's own besides, and that unsigned queries
    /// return them.
    #[track_caller]
    pub(super) fn assert_serves(&self, zone: &str, records: &[impl ToString]) {
        let field = |line: &str, index| line.split(' ').nth(index).unwrap_or_default().to_owned();
        let mut expected: Vec<String> = records.iter().map(ToString::to_string).collect();
        expected.sort();
        let signed = if self.owner.is_some() { String::new() } else { format!("-y {}", self.key()) };
        let mut transfer = self.dig(&format!("{signed} {zone} AXFR"));
        transfer.retain(|line| match field(line, 2).as_str() {
            "NS" => field(line, 0) != zone,
            "SOA" | "DNSKEY" | "CDS" | "CDNSKEY" | "RRSIG" | "NSEC" | "NSEC3" | "NSEC3PARAM" => false,
            _ => true,
        });
        assert_eq!(transfer, expected, "AXFR of {zone}");

        // A delegation is not an answer.
        expected.retain(|line| field(line, 2) != "NS");
        let mut queries: Vec<_> =
            expected.iter().map(|line| format!("{} {}", field(line, 0), field(line, 2))).collect();
        queries.dedup();
        if !queries.is_empty() {
            assert_eq!(self.dig(&queries.join(" ")), expected, "queries");
        }
    }

    /// Like `assert_serves`, once the changes that were made through the PowerDNS API are published.
    #[track_caller]
    pub(super) fn assert_publishes(&self, zone: &str, records: &[impl ToString]) {
        self.owner.as_ref().unwrap().until_active();
        self.assert_serves(zone, records);
    }

    #[track_caller]
    pub(super) fn assert_empty(&self, zone: &str) {
        self.assert_serves(zone, &[""; 0]);
    }
}

/// A background process, killed on drop.
pub(super) struct Daemon {
    process: Child,
    log: PathBuf,
}

impl Daemon {
    pub(super) fn log(&self) -> String {
        std::fs::read_to_string(&self.log).unwrap()
    }
}

impl Drop for Daemon {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// Runs an installer of `scripts/lib`, and returns the folder that it prints.
pub(super) fn installed(script: &str) -> String {
    let done = Command::new(format!("{}/scripts/lib/{script}", env!("CARGO_MANIFEST_DIR"))).output().unwrap();
    assert!(done.status.success(), "{script}: {}", String::from_utf8_lossy(&done.stderr));
    String::from_utf8(done.stdout).unwrap().trim().to_owned()
}
