//! Ordain restarts while BIND, which has no other master, is about to transfer zones.
//!
//! After two refused connections, BIND 9.18 skips a master for ten minutes, which is longer than these tests wait.

use std::io::Read as _;
use std::net::{TcpListener, TcpStream, UdpSocket};
use std::slice;

use serde_json::json;

use crate::support::bind::{Bind, pool_of};
use crate::support::client::Client as _;
use crate::support::ports::free_port;
use crate::support::server::{Server, run};
use crate::support::signals::{runs, signal};
use crate::support::update::create_zone;
use crate::support::wait::{LIMIT, until, until_some};

const ZONES: usize = 4;
const SKIPPED: &str = "unreachable (cached)";

struct Site {
    server: Server,
    bind: Bind,
    zones: Vec<String>,
    folder: tempfile::TempDir,
}

impl Site {
    /// Starts a BIND that runs one transfer at a time, and has all zones.
    fn start(settings: &str) -> Self {
        let bind = Bind::start();
        let file = bind.folder().join("named.conf");
        let text = std::fs::read_to_string(&file).unwrap();
        // As in production, BIND must depend on NOTIFY after a failed transfer.
        let text = text.replace("max-retry-time 1;", "");
        std::fs::write(file, text.replace("transfers-in 100;", "transfers-in 1;")).unwrap();
        bind.control(&["reconfig"]).unwrap();
        let folder = tempfile::tempdir().unwrap();
        let server = Server::serve(folder.path(), settings, |mdns| pool_of(slice::from_ref(&bind), &[mdns]));
        let zones =
            (0..ZONES).map(|number| create_zone(&server, &format!("zone{number}.example."))).collect();
        let site = Self { server, bind, zones, folder };
        site.until_active();
        site
    }

    /// Changes each zone. BIND reads the new serials, but transfers only once the returned connection is closed.
    fn queue_transfers(&self) -> TcpStream {
        let other_master = free_port();
        let udp = UdpSocket::bind(other_master).unwrap();
        let tcp = TcpListener::bind(other_master).unwrap();
        udp.set_read_timeout(Some(LIMIT)).unwrap();
        tcp.set_nonblocking(true).unwrap();
        let clause =
            format!("{{ type secondary; primaries {{ 127.0.0.1 port {}; }}; }};", other_master.port());
        self.bind.control(&["addzone", "slow.example", &clause]).unwrap();
        let mut message = [0; 1232];
        let (length, client) = udp.recv_from(&mut message).unwrap();
        // The flags QR and TC: a truncated answer makes BIND start a transfer.
        message[2] |= 0x82;
        udp.send_to(&message[..length], client).unwrap();
        let (slow_transfer, _) = until_some("the other zone's transfer", || tcp.accept().ok());
        for zone in &self.zones {
            self.server.patch(zone, json!({"ttl": 301})).is(202);
        }
        self.until_queued(ZONES);
        slow_transfer
    }

    fn until_queued(&self, transfers: usize) {
        let line = format!("xfers deferred: {transfers}\n");
        until(&line, || self.bind.control(&["status"]).unwrap().contains(&line));
    }

    fn until_active(&self) {
        for zone in &self.zones {
            self.server.until_status(zone, "ACTIVE");
        }
    }
}

#[test]
fn remedy_of_status_works_after_a_crash() {
    let mut site = Site::start("heartbeat.interval = \"1s\"\nworker.propagation_timeout = \"10s\"\n");
    let slow_transfer = site.queue_transfers();
    site.server.kill();
    drop(slow_transfer);
    until("BIND to skip its master", || site.bind.log().contains(SKIPPED));
    site.server.start_again();

    let remedy = "restart BIND; then run `ordain pool recheck`";
    site.server.until("/v2/status/findings", |_, found| found.to_string().contains(remedy));
    site.bind.start_again();
    run(&["pool", "recheck", "--config", &site.folder.path().join("ordain.toml").to_string_lossy()]).unwrap();
    site.until_active();
}

mod latency {
    use std::time::Duration;

    use tokio::time::Instant;

    use super::*;

    #[test]
    fn bind_follows_within_seconds_after_an_orderly_restart() {
        let mut site = Site::start("api.drain_delay = \"0s\"\n");
        let slow_transfer = site.queue_transfers();
        let pid = site.server.pid().unwrap();

        // An idle connection ends when mdns stops answering.
        let mut idle = TcpStream::connect(("127.0.0.1", site.server.dns().port)).unwrap();
        idle.set_read_timeout(Some(LIMIT)).unwrap();
        assert!(signal("-TERM", pid));
        drop(idle.read_to_end(&mut Vec::new()));
        drop(slow_transfer);
        site.until_queued(0);
        until("Ordain to exit", || !runs(pid));
        site.server.kill();

        site.server.start_again();
        let restarted = Instant::now();
        assert!(!site.bind.log().contains(SKIPPED), "{}", site.bind.log());
        site.until_active();
        assert!(restarted.elapsed() < Duration::from_secs(30), "{}", site.bind.log());
    }
}
