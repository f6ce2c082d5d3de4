//! A region whose database or broker hangs or is down: requests are answered in time, resource use stays bounded, and
//! the region recovers automatically.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::{self, ScopedJoinHandle};
use std::time::Duration;

use crate::support::part::Part;
use crate::support::ports::free_port;
use crate::support::postgres::Postgres;
use crate::support::proxy::Wire;
use crate::support::rabbitmq::{Rabbit, unique_prefix};
use crate::support::signals;
use serde_json::json;
use tokio::time::Instant;

use crate::support::client::Client as _;
use crate::support::reply::Reply;
use crate::support::wait::LIMIT;

/// The deadline of a request.
const DEADLINE: Duration = Duration::from_secs(3);
/// Pause between two liveness probes of the API.
const PROBE_INTERVAL: Duration = Duration::from_millis(100);
/// Probes that the API may answer while one request is pending: 3 s for the deadline and 2 s to spare.
const MAX_PROBES: usize = 50;

/// One process for the API and one for all other services.
struct Region {
    api: SocketAddr,
    front: Part,
    rest: Part,
}

impl Region {
    fn start(folder: &Path, database: &str, broker: &str) -> Self {
        let (api, dns) = (free_port(), free_port());
        let file = folder.join("pools.yaml");
        let pools = format!(
            "- name: default\n  ns_records: [{{hostname: ns1.example.net., priority: 1}}]\n  \
             nameservers: [{{host: 127.0.0.1, port: {}}}]\n  targets: [{{type: native}}]\n",
            dns.port()
        );
        std::fs::write(&file, pools).unwrap();
        let prefix = unique_prefix();
        let common = format!(
            "database.url = \"{database}\"\ndatabase.statement_timeout = \"2s\"\ndatabase.connect_timeout = \"1s\"\n\
             database.acquire_timeout = \"2s\"\ntransport.kind = \"amqp\"\ntransport.amqp.urls = [\"{broker}\"]\n\
             transport.amqp.exchange_prefix = \"{prefix}\"\n\
             transport.amqp.connect_timeout = \"1s\"\ntransport.call_timeout = \"{}s\"\n",
            DEADLINE.as_secs()
        );
        let rest = format!(
            "{common}mdns.listen = [\"{dns}\"]\ncentral.quotas.zones = -1\npools.file = \"{}\"\n",
            file.display()
        );
        let front = format!("{common}api.listen = [\"{api}\"]\n");
        let mut region = Self {
            api,
            front: Part::start(folder, "front", "api", &front),
            rest: Part::start(folder, "rest", "central,worker,mdns,producer", &rest),
        };
        region.until_it_serves("first.example.");
        region
    }

    fn create(&self, name: &str) -> Reply {
        let zone = json!({"name": name, "email": "admin@example.org"});
        self.api.post("/v2/zones", &zone)
    }

    fn until_it_serves(&mut self, name: &str) {
        self.front.until_ready();
        self.rest.until_ready();
        let deadline = Instant::now() + LIMIT;
        loop {
            let answer = self.create(name);
            if matches!(answer.status, 202 | 409) {
                return;
            }
            assert!(Instant::now() < deadline, "{answer:?}\n{}\n{}", self.front.log(), self.rest.log());
        }
    }

    /// Asserts that concurrent clients each get a timely 503 or 504. Writes may still be applied.
    ///
    /// Time is measured in answered liveness probes, so time in which the API got no CPU does not count.
    fn refuses(&self, what: &str, rounds: usize) {
        let probes = &AtomicUsize::new(0);
        let requests = |client: usize| {
            for round in 0..rounds {
                let before = probes.load(Ordering::Relaxed);
                let answer = if client.is_multiple_of(4) {
                    self.api.get("/v2/zones")
                } else {
                    self.create(&format!("{what}-{client}-{round}.example."))
                };
                assert!(matches!(answer.status, 503 | 504), "{answer:?}");
                assert!(answer.status == 504 || answer.header("Retry-After").is_some(), "{answer:?}");
                let waited = probes.load(Ordering::Relaxed) - before;
                assert!(waited <= MAX_PROBES, "{what}: answered after {waited} probes: {answer:?}");
            }
        };
        thread::scope(|scope| {
            let clients: Vec<_> = (0..16).map(|client| scope.spawn(move || requests(client))).collect();
            while !clients.iter().all(ScopedJoinHandle::is_finished) {
                thread::sleep(PROBE_INTERVAL);
                self.api.get("/healthcheck/live").is(200);
                probes.fetch_add(1, Ordering::Relaxed);
            }
        });
    }
}

/// Suspends a process and its children until dropped.
struct Stopped(String);

impl Stopped {
    fn stop(pid: String) -> Self {
        signal("-STOP", &pid);
        Self(pid)
    }
}

impl Drop for Stopped {
    fn drop(&mut self) {
        signal("-CONT", &self.0);
    }
}

fn signal(signal: &str, pid: &str) {
    // Signal the parent first, or it could fork more children.
    signals::signal(signal, pid.parse().unwrap());
    let children = Command::new("pgrep").args(["-P", pid]).output().unwrap().stdout;
    for child in String::from_utf8(children).unwrap().lines() {
        // The child may have exited already.
        signals::signal(signal, child.parse().unwrap());
    }
}

/// Memory in MiB, open files and threads of a process.
fn size(part: &Part) -> (u64, usize, usize) {
    let process = format!("/proc/{}", part.pid());
    let pages = std::fs::read_to_string(format!("{process}/statm")).unwrap();
    let pages: u64 = pages.split(' ').nth(1).unwrap().parse().unwrap();
    let count = |what: &str| std::fs::read_dir(format!("{process}/{what}")).unwrap().count();
    (pages * 4 / 1024, count("fd"), count("task"))
}

#[tokio::test]
async fn requests_fail_by_deadline_when_database_hangs() {
    let (postgres, broker) = (Postgres::start(&["fsync=off"]), Rabbit::shared());
    let database = postgres.database().await;
    let wire = Wire::to(SocketAddr::from(([127, 0, 0, 1], postgres.port())));
    let database = database.replace(&postgres.port().to_string(), &wire.address().port().to_string());
    let folder = tempfile::tempdir().unwrap();
    let mut region = Region::start(folder.path(), &database, &broker.url());

    wire.hold();
    region.refuses("silent", 3);
    wire.mend();
    region.until_it_serves("second.example.");

    let stopped = Stopped::stop(postgres.pid());
    region.refuses("stopped", 3);
    drop(stopped);
    region.until_it_serves("third.example.");
}

#[tokio::test]
async fn broker_outage_fails_writes_in_time_without_leaks() {
    let (postgres, mut broker) = (Postgres::shared(), Rabbit::start());
    let folder = tempfile::tempdir().unwrap();
    let mut region = Region::start(folder.path(), &postgres.database().await, &broker.url());

    broker.pause();
    region.refuses("paused", 3);
    broker.resume();
    region.until_it_serves("second.example.");

    broker.kill();
    region.front.until_health(|report| report.contains("broker"));
    region.refuses("away", 20);
    let before = size(&region.front);
    region.refuses("long-away", 200);
    let after = size(&region.front);
    assert!(after.0 < before.0 + 16, "{before:?} became {after:?}");
    assert!(after.1 < before.1 + 32 && after.2 < before.2 + 16, "{before:?} became {after:?}");
    broker.start_again();
    region.until_it_serves("third.example.");
}
