//! Start time, memory and disk as one SQLite database grows from few zones to a million, and Knot's memory beside it.
//!
//! `ORDAIN_MEASURE_SIZES` lists the zone counts, in ascending order and separated by commas.

use std::net::{SocketAddr, UdpSocket};
use std::ops::Range;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use hickory_proto::op::{Message, Query};
use hickory_proto::rr::{Name, RecordType as QueryType};
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::{RecordsetId, ZoneId};
use ordain_domain::zone::Zone;
use ordain_domain::zone::recordset::Recordset;
use ordain_runtime::clock::Clock;
use ordain_store::StoreError;
use ordain_store::repo::{recordsets, versions, zones};
use rand::RngExt as _;
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use crate::seed;
use crate::support::dns::answer;
use crate::support::ports::free_port;
use crate::support::server::Server;
use crate::table::{Table, millis};

const SIZES: &str = "10000,100000,1000000";
/// Knot is measured up to this size.
const KNOT_ZONES: usize = 100_000;
/// With SOA and NS, ten recordsets per zone.
const ADDRESSES: usize = 8;
const SOA: &str = "ns1.example.org. admin.example.org. 1 3600 600 86400 3600";
const STARTS: usize = 5;
const QUERIES: usize = 300_000;
/// Queries in flight.
const WINDOW: usize = 64;
const LIMIT: Duration = Duration::from_secs(1800);

pub(crate) async fn measure(table: &mut Table) {
    let sizes = std::env::var("ORDAIN_MEASURE_SIZES").unwrap_or_else(|_| SIZES.to_owned());
    let folder = tempfile::tempdir().unwrap();
    let mut server = Server::serve_natively(folder.path(), "mdns.max_memory = \"512MB\"\n");
    table.compare(&[
        "Zones of 10 recordsets",
        "First DNS answer",
        "Directory complete",
        "Cache filled",
        "Zones in the cache",
        "Cache",
        "Process, resident",
        "Process, private",
        "Process after random queries (peak)",
        "Random queries",
        "Knot",
        "Disk",
    ]);
    let mut filled = 0;
    for size in sizes.split(',').map(|size| size.trim().parse::<usize>().unwrap()) {
        server.kill();
        // Ascending ids keep index updates local.
        fill(folder.path(), filled..size, ADDRESSES, || Uuid::now_v7().into()).await;
        filled = size;
        let (first_answer, mut begun, mut quiet) = (&mut Vec::new(), Instant::now(), 0);
        for _ in 0..STARTS {
            server.kill();
            (begun, quiet) = (Instant::now(), server.log().len());
            server.start_again();
            let found = answer(&server.dns(), &host(size - 1, 7), QueryType::A, false).await;
            assert_eq!(found, Ok(vec![address(size - 1, 7)]));
            first_answer.push(begun.elapsed());
        }
        first_answer.sort();
        logged(&server, quiet, "published zones listed").await;
        let listed = begun.elapsed();
        let line = logged(&server, quiet, "published zones loaded").await;
        let (loaded, pid) = (begun.elapsed(), server.pid().unwrap());
        let (cached, cache, process) = (field(&line, "zones"), field(&line, "bytes"), memory(pid, "VmRSS"));
        let private = memory(pid, "RssAnon");
        let rate = random_queries(([127, 0, 0, 1], server.dns().port).into(), size);
        let after = format!("{} ({})", mib(memory(pid, "VmRSS")), mib(memory(pid, "VmHWM")));
        server.kill();
        let knot = if size <= KNOT_ZONES { mib(knot_memory(size).await) } else { String::new() };
        let disk = std::fs::metadata(folder.path().join("ordain.db")).unwrap().len() as usize;
        let each = |bytes: usize, zones: usize| format!("{}, {} B per zone", mib(bytes), bytes / zones);
        table.beside(vec![
            size.to_string(),
            millis(first_answer[STARTS / 2]),
            format!("{:.1} s", listed.as_secs_f64()),
            format!("{:.1} s", loaded.as_secs_f64()),
            cached.to_string(),
            each(cache, cached),
            mib(process),
            mib(private),
            after,
            format!("{rate:.0}/s"),
            knot,
            format!("{}, {} per recordset", each(disk, size), disk / size / (ADDRESSES + 2)),
        ]);
    }
}

fn origin(zone: usize) -> String {
    format!("zone{zone:07}.example.")
}

pub(crate) fn host(zone: usize, host: usize) -> String {
    format!("host-{host}.{}", origin(zone))
}

fn address(zone: usize, host: usize) -> String {
    let [_, high, middle, low] = ((zone * ADDRESSES + host) as u32).to_be_bytes();
    format!("10.{high}.{middle}.{low}")
}

/// Writes zones as if one had been created every second, years ago.
pub(crate) async fn fill(folder: &Path, numbers: Range<usize>, addresses: usize, new_id: fn() -> ZoneId) {
    let (store, begun) = (seed::database(folder).await, Instant::now());
    let long_ago = Clock::system().now().minus(Duration::from_secs(100_000_000));
    for numbers in Vec::from_iter(numbers).chunks(2000) {
        let (mut new, mut sets) = (Vec::new(), Vec::new());
        for &number in numbers {
            let created_at = long_ago.plus(Duration::from_secs(number as u64));
            let zone = Zone { id: new_id(), created_at, ..seed::new_zone(&origin(number), addresses, true) };
            let mut add = |name: &str, kind, data: &str| {
                let set = seed::set(&zone, name, kind, data, kind != RecordType::A);
                sets.push(Recordset { id: RecordsetId::from(Uuid::now_v7()), ..set });
            };
            add(&origin(number), RecordType::Soa, SOA);
            add(&origin(number), RecordType::Ns, "ns1.example.org.");
            (0..addresses).for_each(|n| add(&host(number, n), RecordType::A, &address(number, n)));
            new.push(zone);
        }
        let (new, sets) = (&Vec::from_iter(&new), &sets);
        let written: Result<(), StoreError> = store
            .transact(|tx| {
                Box::pin(async move {
                    for some in new.chunks(16) {
                        zones::add(tx, some, some[0].created_at).await?;
                    }
                    for zone in new {
                        versions::record(tx, zone.id, zone.serial, zone.progress.generation, zone.created_at)
                            .await?;
                    }
                    recordsets::insert_many(tx, sets).await
                })
            })
            .await;
        written.unwrap();
    }
    drop(store);
    let database = rusqlite::Connection::open(folder.join("ordain.db")).unwrap();
    database.busy_timeout(LIMIT).unwrap();
    database.query_row("PRAGMA wal_checkpoint(TRUNCATE)", [], |_| Ok(())).unwrap();
    eprintln!("zones written in {:?}", begun.elapsed());
}

/// Waits for a log line after offset `from`.
pub(crate) async fn logged(server: &Server, from: usize, message: &str) -> String {
    logged_in(|| server.log(), from, message).await
}

/// Like [`logged`], for the log that `read` returns.
pub(crate) async fn logged_in(read: impl Fn() -> String, from: usize, message: &str) -> String {
    let begun = Instant::now();
    loop {
        let log = read();
        if let Some(line) =
            log[from..].split_inclusive('\n').find(|line| line.contains(message) && line.ends_with('\n'))
        {
            return line.to_owned();
        }
        assert!(begun.elapsed() < LIMIT, "never logged: {message}\n{}", &log[from..]);
        sleep(Duration::from_millis(20)).await;
    }
}

/// A number in a JSON log line.
pub(crate) fn field(line: &str, name: &str) -> usize {
    let (_, rest) = line.split_once(&format!("\"{name}\":")).unwrap_or_else(|| panic!("no {name} in {line}"));
    rest.split([',', '}']).next().unwrap().parse().unwrap()
}

/// A field of `/proc/PID/status` in bytes.
pub(crate) fn memory(pid: u32, figure: &str) -> usize {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix(figure)).unwrap();
    line.split_whitespace().nth(1).unwrap().parse::<usize>().unwrap() * 1024
}

fn mib(bytes: usize) -> String {
    format!("{} MiB", bytes >> 20)
}

/// Queries random hosts of all zones, checks each address, and returns the answers per second.
fn random_queries(to: SocketAddr, zones: usize) -> f64 {
    let mut random = rand::rng();
    let query = |_| {
        let (zone, number) = (random.random_range(0..zones), random.random_range(0..ADDRESSES));
        let mut message = Message::query();
        message.add_query(Query::query(Name::from_ascii(host(zone, number)).unwrap(), QueryType::A));
        (message.to_vec().unwrap(), address(zone, number).parse::<std::net::Ipv4Addr>().unwrap().octets())
    };
    let queries: Vec<(Vec<u8>, [u8; 4])> = (0..QUERIES).map(query).collect();
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    socket.connect(to).unwrap();
    socket.set_read_timeout(Some(Duration::from_secs(10))).unwrap();
    // The id is a slot of the window.
    let send =
        |slot: usize, at: usize| socket.send(&[&[0, slot as u8], &queries[at].0[2..]].concat()).unwrap();
    let (mut window, mut response, begun) = (Vec::from_iter(0..WINDOW), [0; 512], Instant::now());
    window.iter().for_each(|slot| _ = send(*slot, *slot));
    for next in WINDOW..QUERIES {
        let length = socket.recv(&mut response).unwrap();
        let slot = usize::from(response[1]);
        assert!(
            response[..length].ends_with(&queries[window[slot]].1),
            "wrong answer: {:?}",
            &response[..length]
        );
        window[slot] = next;
        send(slot, next);
    }
    (QUERIES - WINDOW) as f64 / begun.elapsed().as_secs_f64()
}

struct Knot(Child);

impl Drop for Knot {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Knot's resident memory once it serves as many zones of the same shape.
async fn knot_memory(zones: usize) -> usize {
    let (folder, port) = (tempfile::tempdir().unwrap(), free_port().port());
    let hosts: String = (0..ADDRESSES).map(|n| format!("host-{n} A {}\n", address(0, n))).collect();
    let zone = format!("$TTL 3600\n@ SOA {SOA}\n@ NS ns1.example.org.\n{hosts}");
    std::fs::write(folder.path().join("any.zone"), zone).unwrap();
    let domains: String = (0..zones).map(|zone| format!("  - domain: {}\n", origin(zone))).collect();
    let at = folder.path().display();
    let config = format!(
        "server:\n  listen: 127.0.0.1@{port}\n  rundir: {at}\ndatabase:\n  storage: {at}\nlog:\n  - target: stderr\n    \
         any: error\ntemplate:\n  - id: default\n    storage: {at}\n    file: any.zone\n    zonefile-sync: -1\n    \
         journal-content: none\nzone:\n{domains}"
    );
    std::fs::write(folder.path().join("knot.conf"), config).unwrap();
    let path = format!("{}:/usr/sbin", std::env::var("PATH").unwrap_or_default());
    let mut command = Command::new("knotd");
    command.env("PATH", path).arg("-c").arg(folder.path().join("knot.conf")).stdin(Stdio::null());
    let (mut knot, begun) = (Knot(command.spawn().unwrap()), Instant::now());
    let server = HostPort::new("127.0.0.1", port);
    // It listens before it answers, and loads zones in no fixed order.
    for zone in (0..zones).step_by(zones.div_ceil(200)).chain([zones - 1]) {
        while !is_answered(&server, &host(zone, 7)) {
            assert!(knot.0.try_wait().unwrap().is_none() && begun.elapsed() < LIMIT, "Knot does not start");
            sleep(Duration::from_millis(100)).await;
        }
    }
    memory(knot.0.id(), "VmRSS")
}

pub(crate) fn is_answered(server: &HostPort, name: &str) -> bool {
    let mut query = Message::query();
    query.add_query(Query::query(Name::from_ascii(name).unwrap(), QueryType::A));
    let (socket, mut response) = (UdpSocket::bind("127.0.0.1:0").unwrap(), [0; 512]);
    socket.set_read_timeout(Some(Duration::from_secs(2))).unwrap();
    // A connected socket reports a closed port without waiting for the timeout.
    socket.connect((server.host.as_str(), server.port)).unwrap();
    socket.send(&query.to_vec().unwrap()).unwrap();
    socket
        .recv(&mut response)
        .is_ok_and(|length| !Message::from_vec(&response[..length]).unwrap().answers.is_empty())
}
