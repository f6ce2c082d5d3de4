//! A private HAProxy in front of some servers, on loopback.
//!
//! Invariants: it is stopped by its pid when the value is dropped; every wait is bounded. A test fails if HAProxy
//! is missing.

use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::Duration;

use tokio::time::Instant;

use super::http::try_request;
use super::ports::free_port;
use super::wait::LIMIT;

#[derive(Debug)]
pub(crate) struct Haproxy {
    at: SocketAddr,
    stats: SocketAddr,
    process: Child,
}

impl Haproxy {
    /// Starts HAProxy with these backend servers and health checks on `/healthcheck/traffic`.
    pub(crate) fn start(folder: &Path, servers: &[(&str, SocketAddr)]) -> Self {
        let (at, stats) = (free_port(), free_port());
        let mut config = format!(
            "defaults\n  mode http\n  timeout connect 20s\n  timeout client 60s\n  timeout server 60s\n  \
             timeout check 10s\n  option forwardfor\n\
             frontend in\n  bind {at}\n  default_backend api\n\
             frontend stats\n  bind {stats}\n  stats enable\n  stats uri /\n\
             backend api\n  balance roundrobin\n  option httpchk GET /healthcheck/traffic\n  \
             default-server check inter 100ms fall 2 rise 1\n"
        );
        for (name, address) in servers {
            writeln!(config, "  server {name} {address}").unwrap();
        }
        Self::run(folder, &config, at, stats)
    }

    /// Starts HAProxy with the file of `examples/split`, without TLS and without statistics.
    pub(crate) fn of_example(folder: &Path, apis: [SocketAddr; 2]) -> Self {
        let at = free_port();
        let config = include_str!("../../examples/split/haproxy.cfg")
            .replace(":443 ssl crt /etc/haproxy/dns-api.pem", &at.to_string())
            .replace("192.0.2.17:9001", &apis[0].to_string())
            .replace("192.0.2.18:9001", &apis[1].to_string());
        assert!(!config.contains("192.0.2.") && !config.contains("bind :"), "{config}");
        Self::run(folder, &config, at, at)
    }

    fn run(folder: &Path, config: &str, at: SocketAddr, stats: SocketAddr) -> Self {
        let file = folder.join("haproxy.cfg");
        std::fs::write(&file, config).unwrap();
        let path = format!("{}:/usr/sbin:/sbin", std::env::var("PATH").unwrap_or_default());
        let process = Command::new("haproxy")
            .args(["-db", "-f", &file.to_string_lossy()])
            .env("PATH", path)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn();
        let Ok(process) = process else {
            panic!("haproxy is missing (scripts/lib/install.sh installs it)");
        };
        Self { at, stats, process }
    }

    /// The frontend address.
    pub(crate) fn address(&self) -> SocketAddr {
        self.at
    }

    /// Waits until HAProxy reports `server` as UP.
    pub(crate) fn until_up(&self, server: &str) {
        let deadline = Instant::now() + LIMIT;
        let wanted = format!("api,{server},");
        loop {
            let shown =
                try_request(self.stats, "GET", "/;csv", "").map(|answer| answer.text).unwrap_or_default();
            let line = shown.lines().find(|line| line.starts_with(&wanted));
            if line.is_some_and(|line| line.contains(",UP,")) {
                return;
            }
            assert!(Instant::now() < deadline, "{server} is not up: {shown}");
            thread::sleep(Duration::from_millis(20));
        }
    }
}

impl Drop for Haproxy {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
