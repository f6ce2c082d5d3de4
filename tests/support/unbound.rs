//! Unbound as a validating resolver that reaches only the given servers, on loopback.

use std::net::{SocketAddr, TcpStream};
use std::process::{Child, Command, Stdio};

use tokio::time::Instant;

use super::dnssec::output;
use super::ports::free_port;
use super::wait::LIMIT;

/// A cache of size 0 still keeps its newest entry, and one with a TTL of 0 lasts until the end of the second.
/// The least timeout is long, because mdns may wait a second for its database before it answers.
const WITHOUT_CACHE: &str = " cache-max-ttl: 0\n aggressive-nsec: no\n msg-cache-size: 0\n msg-cache-slabs: 1\n \
    key-cache-size: 0\n key-cache-slabs: 1\n qname-minimisation: no\n trust-anchor-signaling: no\n \
    infra-cache-min-rtt: 3000\n log-servfail: yes\n verbosity: 0\n";

pub(crate) struct Unbound(Child, u16, tempfile::TempDir);

impl Unbound {
    /// Starts it with `server` for `zones` and for everything else.
    pub(crate) fn start(server: u16, anchor: &str, zones: &[&str]) -> Self {
        Self::start_with(([127, 0, 0, 1], server).into(), &[anchor.to_owned()], zones, "")
    }

    /// Like `start`, but it asks the server for each answer and each key, so that no cache hides a fault.
    pub(crate) fn without_cache(server: SocketAddr, anchors: &[String], zones: &[&str]) -> Self {
        Self::start_with(server, anchors, zones, WITHOUT_CACHE)
    }

    fn start_with(server: SocketAddr, anchors: &[String], zones: &[&str], options: &str) -> Self {
        let (folder, at) = (tempfile::tempdir().unwrap(), free_port());
        let server = format!("{}@{}", server.ip(), server.port());
        let anchors: String = anchors.iter().map(|anchor| format!(" trust-anchor: \"{anchor}\"\n")).collect();
        let stub = |zone: &&str| format!("stub-zone:\n name: {zone}\n stub-addr: {server}\n");
        let config = format!(
            "server:\n interface: 127.0.0.1@{}\n outgoing-interface: 127.0.0.1\n do-ip6: no\n do-not-query-localhost: no\n \
             username: \"\"\n chroot: \"\"\n pidfile: \"\"\n use-syslog: no\n val-log-level: 2\n{anchors}{options}\
             remote-control:\n control-enable: yes\n control-interface: {}\n\
             forward-zone:\n name: .\n forward-addr: {server}\n{}",
            at.port(),
            folder.path().join("control").display(),
            zones.iter().map(stub).collect::<String>()
        );
        let file = folder.path().join("unbound.conf");
        std::fs::write(&file, config).unwrap();
        let process =
            Command::new("/usr/sbin/unbound").arg("-dc").arg(file).stdin(Stdio::null()).spawn().unwrap();
        let (unbound, deadline) = (Self(process, at.port(), folder), Instant::now() + LIMIT);
        while TcpStream::connect(at).is_err() {
            assert!(Instant::now() < deadline, "Unbound does not start");
            std::thread::sleep(std::time::Duration::from_millis(10));
        }
        unbound
    }

    pub(crate) const fn port(&self) -> u16 {
        self.1
    }

    /// Sends it a signal, given as an option of `kill`.
    pub(crate) fn signal(&self, signal: &str) {
        output("kill", &format!("{signal} {}", self.0.id()));
    }

    /// Asks another server for a zone from now on, and keeps the cache.
    pub(crate) fn delegate(&self, zone: &str, server: u16) {
        let config = self.2.path().join("unbound.conf");
        output(
            "/usr/sbin/unbound-control",
            &format!("-c {} stub_add {zone} 127.0.0.1@{server}", config.display()),
        );
    }

    /// The response code, followed by `ad` if the response is validated.
    pub(crate) fn verdict(&self, query: &str) -> String {
        let text = output("dig", &format!("@127.0.0.1 -p {} +dnssec +time=30 {query}", self.1));
        let status = text.split("status: ").nth(1).unwrap().split(',').next().unwrap();
        format!("{status}{}", if text.contains(" ad;") { " ad" } else { "" })
    }
}

impl Drop for Unbound {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
